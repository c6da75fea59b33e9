"""Members outlast their DNS, and a node names the ports that it was given."""
# needs: namespace:net namespace:mount
import json
import os
import socket
import subprocess
import urllib.request
from pathlib import Path

from daemons import Daemon
from nodes import BUILDDIR, WORK, Cluster, Tap, end_strictly, equal, tests_of, wait_for

HOSTS, RESOLVER = Path(WORK, "hosts"), Path(WORK, "resolv.conf")
HASTY = "nameserver 127.0.0.1\noptions timeout:2 attempts:1\n"


def named_pair():
    """Both have names, or one would reach the other, which then dials back."""
    HOSTS.write_text("127.0.0.1 localhost peer.example\n")
    cluster = Cluster(2, conf="[peer]\ninsecure = yes\n[raft]\nelection_timeout = 1s")
    cluster.peers = cluster.peers.replace("127.0.0.1", "peer.example")
    return cluster


def outlasts_dns():
    """The first member must dial the second again after its restart."""
    with named_pair() as cluster:
        first, second = cluster.nodes
        HOSTS.write_text("127.0.0.1 localhost\n")
        second.kill()
        second.start()
        wait_for(second.listens)
        second.put("key", "value")
        equal(first.get("key"), b"value")


def test_a_peer_is_dialed_at_its_last_address_if_the_resolver_refuses():
    outlasts_dns()


def test_a_peer_is_dialed_at_its_last_address_if_the_resolver_is_silent():
    with socket.socket(type=socket.SOCK_DGRAM) as silent:
        silent.bind(("127.0.0.1", 53))
        outlasts_dns()


def test_a_peer_that_was_away_is_dialed_again_while_a_lookup_hangs():
    """The lookup would outlast the patience of this test."""
    with socket.socket(type=socket.SOCK_DGRAM) as silent, named_pair() as cluster:
        first, second = cluster.nodes
        silent.bind(("127.0.0.1", 53))
        HOSTS.write_text("127.0.0.1 localhost\n")
        RESOLVER.write_text("nameserver 127.0.0.1\n" * 3 + "options timeout:30 attempts:5\n")
        second.kill()
        wait_for(lambda: "the resolver does not answer" in Path(first.path + ".log").read_text())
        second.start()
        wait_for(second.listens)
        second.put("key", "value")
        equal(first.get("key"), b"value")
        first.kill()
        second.kill()
    RESOLVER.write_text(HASTY)


def test_the_log_names_the_port_that_port_0_has_got():
    has_etcd = "#define HAVE_ETCD" in Path(BUILDDIR, "config.h").read_text()
    for workers in (0, 2):
        log = Path(WORK, f"dev{workers}.log")
        settings = ["http.listen=127.0.0.1:0,127.0.0.2:0", "metrics.listen=127.0.0.1:0",
                    f"threads.workers={workers}", "log.format=json"]
        settings += ["etcd.listen=127.0.0.1:0,127.0.0.1:0"] if has_etcd else []
        Daemon([os.environ["TEST_DKVD"], "--dev", *(word for each in settings for word in ("--set", each))], str(log))
        started = wait_for(lambda: [json.loads(line) for line in log.read_text().splitlines(True)
                                    if '"node.started"' in line and line.endswith("\n")])[0]
        addresses = {*started["http_listen"].split(","), started["http"], started["metrics_listen"]}
        urls = {f"http://{address}/livez" for address in addresses}
        if has_etcd:
            urls |= {f"http://{address}/version" for address in started["etcd_listen"].split(",")}
            urls.add(started["etcd"] + "/version")
        equal(len(urls), 5 if has_etcd else 3)
        for url in urls:
            with urllib.request.urlopen(url) as answer:
                equal(answer.status, 200)
        end_strictly()


HOSTS.touch()
RESOLVER.write_text(HASTY)
for file in (HOSTS, RESOLVER):
    subprocess.run(["mount", "--bind", file, "/etc/" + file.name], check=True)
tap = Tap()
for test in tests_of(dict(globals())):
    tap.run(test)
tap.finish()
