"""RabbitMQ brokers find each other through dkv, under a lock of v3lock.

One joins after dkv's leader was killed, and one after a restart of all nodes.
"""
# needs: epmd /usr/lib/rabbitmq/bin/rabbitmq-server namespace:net
import contextlib
import json
import os
import pathlib
import subprocess

from background import Background
from etcd_cluster import EtcdCluster
from nodes import PATIENCE_S, WORK, Tap, equal, free_port, wait_for

BIN = "/usr/lib/rabbitmq/bin/"
# Idle schedulers would spin on a small machine.
ERLANG_FLAGS = "+S 1:1 +sbwt none +sbwtdcpu none +sbwtdio none"
ENVIRONMENT = {
    "PATH": os.environ["PATH"], "HOME": WORK, "LANG": "C.UTF-8", "ERL_EPMD_PORT": str(free_port()),
    "ERL_FLAGS": ERLANG_FLAGS, "RABBITMQ_CONF_ENV_FILE": "/dev/null", "RABBITMQ_CONFIG_FILE": WORK + "/rabbitmq.conf",
    "RABBITMQ_ENABLED_PLUGINS_FILE": WORK + "/plugins", "RABBITMQ_MNESIA_BASE": WORK + "/mnesia",
    "RABBITMQ_LOG_BASE": WORK, "RABBITMQ_LOGS": "-",
}


class Brokers(contextlib.ExitStack):
    def __init__(self, cluster):
        super().__init__()
        self.cluster, self.running = cluster, {}
        lines = ["listeners.tcp = none", "cluster_formation.peer_discovery_backend = etcd"]
        lines += [f"cluster_formation.etcd.endpoints.{i} = {node.etcd}" for i, node in enumerate(cluster.nodes, 1)]
        pathlib.Path(WORK, "rabbitmq.conf").write_text("\n".join(lines) + "\n")
        pathlib.Path(WORK, "plugins").write_text("[rabbitmq_peer_discovery_etcd].\n")
        cookie = pathlib.Path(WORK, ".erlang.cookie")
        cookie.write_text(os.urandom(16).hex())
        cookie.chmod(0o400)
        # Erlang would otherwise start an epmd that outlives the test.
        self.enter_context(Background("epmd", ["epmd", "-d", "-address", "127.0.0.1"], ENVIRONMENT)).await_output(
            "epmd running")

    def start(self, *names):
        for name in names:
            own = {"RABBITMQ_NODENAME": name + "@localhost", "RABBITMQ_DIST_PORT": str(free_port())}
            self.running[name] = self.enter_context(Background(name, [BIN + "rabbitmq-server"], ENVIRONMENT | own))
        for name in names:
            self.running[name].await_output("Server startup complete")

    def keys(self, kind):
        answer = self.cluster.leader().ask_settled("GET", f"/kv/?prefix=/rabbitmq/{kind}/")
        return [item["key"].rsplit("/", 1)[1] for item in answer.json()["items"]]

    def check_cluster(self, newest):
        status = subprocess.run([BIN + "rabbitmqctl", "-n", newest + "@localhost", "cluster_status", "--formatter",
                                 "json"], env=ENVIRONMENT, check=True, capture_output=True, timeout=PATIENCE_S)
        equal(sorted(json.loads(status.stdout)["running_nodes"]), [name + "@localhost" for name in self.running])
        wait_for(lambda: newest + "@localhost" in self.keys("discovery"), "the broker's registration")
        wait_for(lambda: not self.keys("locks"), "the release of the lock")


def two_that_start_together_form_one_cluster(brokers):
    brokers.start("a", "b")
    brokers.check_cluster("b")


def one_joins_after_the_leader_was_killed(brokers):
    brokers.cluster.leader().kill()
    brokers.cluster.leader()
    brokers.start("c")
    brokers.check_cluster("c")
    brokers.cluster.start()


def one_joins_after_a_restart_of_all_nodes(brokers):
    brokers.cluster.restart()
    brokers.start("d")
    brokers.check_cluster("d")


def a_dead_one_loses_its_registration(brokers):
    brokers.running.pop("d").kill()
    wait_for(lambda: "d@localhost" not in brokers.keys("discovery"), "the end of its lease")
    equal(brokers.keys("discovery"), [name + "@localhost" for name in brokers.running])


def main():
    tap = Tap()
    with EtcdCluster(3, "lmdb") as cluster, Brokers(cluster) as brokers:
        for test in (two_that_start_together_form_one_cluster, one_joins_after_the_leader_was_killed,
                     one_joins_after_a_restart_of_all_nodes, a_dead_one_loses_its_registration):
            tap.run(test, brokers, name="RabbitMQ: " + test.__name__)
    tap.finish()


main()
