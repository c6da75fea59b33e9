"""A dkvd that was configured --without-etcd. DKV_BUILDDIR names that build."""
# needs: readelf
import os
import subprocess

from daemons import Daemon
from nodes import PATIENCE_S, WORK, Cluster, Tap, end_strictly, equal, tests_of, wait_for

DKVD = os.environ["TEST_DKVD"]


def test_it_serves_rest():
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        node.put("key", b"value")
        equal(node.get("key"), b"value")
        node.stop()


def test_it_refuses_etcd_listen():
    start = [DKVD, "--dev", "--set", "http.listen=127.0.0.1:0", "--set", "etcd.listen=127.0.0.1:0"]
    for command in (start, start + ["--check-config"]):
        result = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE_S)
        equal(result.returncode, os.EX_CONFIG)
        assert "etcd.listen: this dkvd was built with --without-etcd" in result.stderr, result.stderr


def test_dev_starts_and_says_in_one_line_what_it_lacks():
    node = Daemon([DKVD, "--dev", "--set", "http.listen=127.0.0.1:0"], WORK + "/dev.log")
    wait_for(lambda: "node.started" in node.log.read_text(), "the start")
    [line] = [line for line in node.log.read_text().splitlines() if "--without-etcd" in line]
    assert "node.etcd_off" in line, line
    end_strictly()


def test_it_needs_neither_nghttp2_nor_protobuf():
    needed = subprocess.check_output(["readelf", "--dynamic", DKVD], text=True)
    equal([name for name in ("libevent", "libnghttp2", "libprotobuf") if name in needed], ["libevent"])


tap = Tap()
for test in tests_of(dict(globals())):
    tap.run(test)
tap.finish()
