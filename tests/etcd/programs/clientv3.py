"""Watches, leases, locks, elections and writes of etcd's Go client outlast changes of authentication.

REFERENCE may name an etcd 3.7 that must pass too.
"""
# needs: CLIENTV3=clientv3
import os
import subprocess

from etcd_cluster import EtcdCluster, real_etcd
from nodes import PATIENCE_S, Tap, equal


def run_client(*endpoints):
    done = subprocess.run([os.environ["CLIENTV3"], *endpoints], capture_output=True, text=True, timeout=5 * PATIENCE_S)
    assert done.returncode == 0, done.stdout + done.stderr[-3000:]
    equal(done.stdout.split()[1::2], ["enable", "role", "password", "disable"])


def clients_go_on_with_etcd():
    with real_etcd(os.environ["REFERENCE"]) as address:
        run_client(address)


def clients_go_on_with_three_nodes():
    with EtcdCluster(3, conf="[http]\nrequest_timeout = 1m\n[threads]\nworkers = 1\n") as cluster:
        run_client(*(node.etcd for node in cluster.nodes))
        cluster.stop()


def main():
    tap = Tap()
    if os.environ.get("REFERENCE"):
        tap.run(clients_go_on_with_etcd)
    tap.run(clients_go_on_with_three_nodes)
    tap.finish()


main()
