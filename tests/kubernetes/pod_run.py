"""When a pod stops, and what its liveness probe says. The last node runs under dkv-pod, and has the chart's ports."""
# needs: plugin:lmdb openssl namespace:mount namespace:net
# stages: full:gcc full:asan
import os
import subprocess
import time
from pathlib import Path

from nodes import BUILDDIR, PATIENCE_S, WORK, Cluster, Node, Tap, equal, tests_of, wait_for
from pod_api import DKV_POD, environment, objects, serve

SCALE = "statefulsets/dkv/scale"
WAITS, GIVES_UP = "until the other members are a quorum", "the grace period ends"


class Pod(Node):
    def start(self):
        is_last = self is self.cluster.nodes[-1]
        variables = environment(
            DKV_NODE_NAME=self.name, DKV_NODE_DATA_DIR=self.path, DKV_HTTP_TRANSPORT="tcp", DKV_PEER_INSECURE="yes",
            DKV_HTTP_LISTEN=f"127.0.0.1:{self.port}, {self.host}:8500", DKV_PEER_LISTEN=self.host + ":8300",
            DKV_ETCD_LISTEN=self.host + ":2379", DKV_METRICS_LISTEN=self.host + ":9500", DKV_HTTP_ALLOWED_HOSTS="*",
            DKV_CLUSTER_PEERS=self.cluster.peers, DKV_RAFT_ELECTION_TIMEOUT="3s", DKV_ACCESS_MODE="off",
            DKVCTL_CONFIG=self.path + ".dkvctl", PATH=f"{BUILDDIR}:{os.environ['PATH']}")
        self.spawn([DKV_POD, "run"] if is_last else ["dkvd"], env=variables)

    def log(self):
        return Path(self.path + ".log").read_text()

    def begin_waiting(self):
        self.process.terminate()
        wait_for(lambda: WAITS in self.log(), "a pod that waits")

    def await_exit(self):
        equal(self.process.wait(2 * PATIENCE_S), 0)


class Pods(Cluster):
    node_class = Pod

    def __init__(self, count):
        super().__init__(count)
        for i, node in enumerate(self.nodes):
            node.name, node.host = f"dkv-{i}", f"127.0.0.{count - i}"
        self.peers = ", ".join(f"{node.name}={node.name}.dkv-peers:8300" for node in self.nodes)
        Path(WORK, "hosts").write_text("127.0.0.1 localhost\n" + "".join(
            f"{node.host} {node.name}.dkv-peers {node.name}.dkv-peers.db.svc\n" for node in self.nodes))
        objects[SCALE] = {"kind": "Scale", "spec": {"replicas": count}}

    def __exit__(self, *failure):
        # A killed dkv-pod would leave its dkvd behind.
        objects[SCALE] = 404
        if self.nodes[-1].process:
            self.nodes[-1].stop()
        super().__exit__(*failure)


def test_a_needed_pod_serves_until_the_other_is_back():
    with Pods(3) as pods:
        away, staying, stopping = pods.nodes
        away.kill()
        stopping.begin_waiting()
        staying.put("key", "value")
        away.start()
        stopping.await_exit()
        assert GIVES_UP not in stopping.log()
        equal(away.get("key"), b"value")


def test_a_hung_member_and_a_failing_api_take_the_grace_period():
    with Pods(3) as pods:
        pods.nodes[0].pause()
        objects[SCALE], began = 503, time.monotonic()
        pods.nodes[2].begin_waiting()
        pods.nodes[2].await_exit()
        assert GIVES_UP in pods.nodes[2].log() and time.monotonic() - began >= 100


def test_the_end_of_the_release_ends_the_wait():
    for answer in {"kind": "Scale", "spec": {}}, 401:
        with Pods(3) as pods:
            pods.nodes[0].kill()
            pods.nodes[2].begin_waiting()
            objects[SCALE] = answer
            pods.nodes[2].await_exit()
            assert GIVES_UP not in pods.nodes[2].log()


def test_a_pod_does_not_wait_in_vain():
    for count, away in (2, 0), (3, 2), (5, 1):
        with Pods(count) as pods:
            for node in pods.nodes[:away]:
                node.kill()
            pods.nodes[-1].stop()
            assert GIVES_UP not in pods.nodes[-1].log()


def test_the_endpoints_replace_no_special_file():
    pods = Pods(1)
    path = Path(pods.nodes[0].path + ".dkvctl")
    os.mkfifo(path)
    with pods:
        assert path.is_fifo()


def test_the_probe_fails_only_for_a_node_that_hangs():
    def probe():
        return subprocess.run([DKV_POD, "probe"], capture_output=True).returncode

    equal(probe(), 0, "a node that starts does not listen")
    with Cluster(1, conf="[metrics]\nlisten = 127.0.0.1:9500\n") as cluster:
        cluster.nodes[0].pause()
        equal(probe(), 5)
        cluster.nodes[0].resume()
        wait_for(lambda: probe() == 0)


serve()
Path(WORK, "hosts").touch()
subprocess.run(["mount", "--bind", WORK + "/hosts", "/etc/hosts"], check=True)
tap = Tap()
for test in tests_of(dict(globals())):
    tap.run(test)
tap.finish()
