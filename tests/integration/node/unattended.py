"""What an orchestrator needs of the daemon: a safe bootstrap, rejoining, probes, and changing secrets and addresses."""
# needs: plugin:lmdb plugin:tls plugin:redis openssl redis-server namespace:mount
# stages: full:gcc full:asan
import contextlib
import http.client
import json
import os
import shutil
import subprocess
import time
import unittest.mock
from pathlib import Path

from clocks import shifted_clock
from nodes import BUILDDIR, PATIENCE_S, Cluster, Node, Tap, equal, free_port, tests_of, wait_for

DKVD = os.environ["TEST_DKVD"]
# With cluster.bootstrap = yes, a majority has a leader by then.
BOOTSTRAP_S = 5


class Replica(Node):
    def __init__(self, cluster, name):
        super().__init__(cluster, name)
        self.metrics = free_port()

    def probe(self, path):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.metrics, timeout=PATIENCE_S)) as client:
            try:
                client.request("GET", path)
                return client.getresponse().status
            except OSError:
                return None

    def is_ready(self):
        return self.probe("/readyz") == 200

    def log(self):
        return Path(self.path + ".log").read_text()

    def await_log(self, text):
        wait_for(lambda: text in self.log(), text)

    def lose_disk(self):
        self.kill()
        shutil.rmtree(self.path)
        os.remove(self.path + ".log")


class Replicas(Cluster):
    """As in a StatefulSet, cluster.peers names the replicas that are wanted when a node starts."""
    node_class = Replica

    def __init__(self, count, storage="lmdb", archive=False, **options):
        super().__init__(count, storage, "[raft]\nelection_timeout = 1s\n", **options)
        if archive:
            os.mkdir(self.directory + "/archive")
            self.conf += f"[archive]\nurl = file://{self.directory}/archive\nencrypt = no\nrestore = if-present\n"

    def configuration(self, node):
        text = super().configuration(node).replace("[cluster]\n", "[cluster]\nbootstrap = all\nauto_join = yes\n")
        return text.replace("@NAME@", node.name) + f"[metrics]\nlisten = 127.0.0.1:{node.metrics}\n"

    def __enter__(self):
        return self

    def scale(self, count):
        wanted = self.nodes[:count]
        self.peers = ", ".join(f"{node.name}={node.peer}" for node in wanted)
        for node in wanted:
            if not node.process:
                node.start()
        wait_for(lambda: all(node.is_ready() for node in wanted), "ready nodes")
        wait_for(lambda: len(wanted[0].ask_settled("GET", "/cluster").json()["members"]) == count, "the members")
        return wanted

    def remove(self, node):
        path = "/cluster/members/" + node.name
        wait_for(lambda: self.nodes[0].ask("DELETE", path).status in (200, 204, 404), "the removal")
        if node.process:
            equal(node.process.wait(PATIENCE_S), 0)
            node.process = None


def run(*command, **options):
    return subprocess.run(command, check=True, capture_output=True, text=True, **options).stdout


def status(*nodes, **environment):
    command = [BUILDDIR + "/dkvctl", "--endpoints", ",".join(node.url for node in nodes), "status", "-o", "json"]
    return json.loads(subprocess.run(command, capture_output=True, env=os.environ | environment).stdout or "{}")


def check_that_they_wait(*nodes):
    wait_for(lambda: all(node.probe("/livez") == 200 for node in nodes), "live nodes")
    time.sleep(BOOTSTRAP_S)
    for node in nodes:
        equal((node.probe("/readyz"), node.ask("GET", "/node").json()["leader"]), (503, None))


def test_a_lost_majority_waits_and_status_names_the_step():
    with Replicas(3) as cluster:
        n1, n2, n3 = cluster.scale(3)
        n3.put("key", "old")
        wait_for(Path(n3.path, "IDENTITY").exists)
        n3.kill()
        n1.lose_disk()
        n2.lose_disk()
        n1.start()
        n2.start()
        check_that_they_wait(n1, n2)
        assert "have no data" in status(n1)["next_steps"][0]
        n3.start()
        for node in n1, n2:
            node.await_log("node.joining")
        wait_for(lambda: [m["state"] for m in status(n1, n2, n3).get("members", ())][:2] == ["empty", "empty"])
        step, = status(n1, n2, n3)["next_steps"]
        assert "let n3 go on alone" in step and "--recover-alone" in step
        assert status(n1, n2, n3, DKVCTL_RECOVER_COMMAND="do {node}")["next_steps"][0].endswith("do n3")
        steps = " ".join(status(n3)["next_steps"])
        assert "give all nodes in --endpoints" in steps and "go on alone" not in steps, steps
        n3.stop()
        run(DKVD, "--recover-alone", n3.path, input="yes\n")
        cluster.scale(3)
        equal(n1.get("key"), b"old")


def test_disks_that_are_lost_one_by_one_end_in_the_archive():
    with Replicas(3, archive=True) as cluster:
        n1, n2, n3 = cluster.scale(3)
        n1.put("key", "old")
        equal(n1.ask_settled("POST", "/archive/flush").status, 200)
        n1.lose_disk()
        n2.lose_disk()
        for node in n1, n2:
            node.start()
            node.await_log("node.joining")
        n3.lose_disk()
        cluster.scale(3)
        equal(n1.get("key"), b"old")


def test_waiting_nodes_take_a_shorter_line():
    for count in 1, 2:
        with Replicas(3) as cluster:
            for node in cluster.nodes[:count]:
                node.start()
                node.await_log("node.awaits_peers")
                node.stop()
            cluster.scale(count)[0].put("key", "value")


def test_a_node_that_is_down_for_the_first_election_follows():
    with Replicas(3) as cluster:
        n1, n2, n3 = cluster.nodes
        for node in cluster.nodes:
            node.start()
        wait_for(lambda: all(node.log().count("net.connected") >= 2 for node in cluster.nodes), "all links")
        n1.kill()
        wait_for(lambda: n2.is_ready() and n3.is_ready(), "the bootstrap")
        n2.put("key", "value")
        cluster.scale(3)
        equal(n1.get("key"), b"value")


def test_the_first_of_a_grown_cluster_asks_all_replicas():
    with Replicas(5) as cluster:
        n1, *others = cluster.nodes
        cluster.scale(1)
        n1.put("key", "old")
        cluster.scale(3)
        cluster.scale(5)
        for node in others:
            node.kill()
        n1.lose_disk()
        n1.start()
        check_that_they_wait(n1)
        cluster.scale(5)
        equal(n1.get("key"), b"old")


def test_three_to_one_and_back_on_the_old_disks():
    with Replicas(3) as cluster:
        n1, n2, n3 = cluster.scale(3)
        n1.put("key", "leaked-secret")
        equal(n3.get("key"), b"leaked-secret")
        cluster.remove(n3)
        removed_at = time.time()
        cluster.remove(n2)
        n1.put("key", "new")
        cluster.scale(3)
        assert time.time() - removed_at >= 29
        equal(n3.get("key"), b"new")
        run(DKVD, "--check-recovery", n3.path + "/removed")
        assert "/removed/" in run("grep", "-rl", "leaked-secret", n3.path)
        n1.ask_settled("POST", "/purge")
        wait_for(lambda: n1.ask_settled("GET", "/purge").json()["done"], "the purge")
        equal(subprocess.run(["grep", "-rls", "leaked-secret", n3.path], capture_output=True).stdout, b"")


def rejoin_twice(cluster):
    n1, _, n3 = cluster.scale(3)
    for value in "first", "second":
        before = Path(n3.path, "NODE").read_text()
        n3.kill()
        cluster.remove(n3)
        n1.put("key", value)
        cluster.scale(3)
        equal(n3.get("key"), value.encode())
        equal([copy.read_text() for copy in Path(n3.path).glob("*/**/NODE")], [before])


def test_a_node_that_was_removed_while_down_keeps_one_copy():
    with Replicas(3) as cluster:
        rejoin_twice(cluster)


def test_a_removed_node_empties_its_redis():
    with Replicas(3, "redis") as cluster:
        socket = cluster.directory + "/s"
        cluster.conf += f'[storage "redis"]\nserver = {socket}\nprefix = @NAME@:\n'
        with subprocess.Popen(["redis-server", "--port", "0", "--unixsocket", socket, "--save", ""],
                              stdout=subprocess.DEVNULL) as server:
            try:
                rejoin_twice(cluster)
            finally:
                server.kill()


def test_a_removed_node_returns_after_all_others_were_replaced():
    with Replicas(4) as cluster:
        *others, n4 = cluster.scale(4)
        n4.put("key", "old")
        n4.kill()
        cluster.remove(n4)
        for node in others:
            node.lose_disk()
            cluster.scale(3)
        cluster.scale(4)
        equal(n4.get("key"), b"old")


def test_a_move_that_was_interrupted_is_finished():
    with Replicas(3) as cluster:
        n3 = cluster.scale(3)[2]
        n3.put("key", "old")
        n3.kill()
        cluster.remove(n3)
        obstacle = Path(n3.path, "removed.tmp/store/obstacle")
        obstacle.mkdir(parents=True)
        n3.start()
        assert n3.process.wait(PATIENCE_S) != 0 and "move its data to removed/" in n3.log()
        assert Path(n3.path, "removed.tmp/wal").exists()
        obstacle.rmdir()
        n3.start()
        cluster.scale(3)
        equal(n3.get("key"), b"old")
        run(DKVD, "--check-recovery", n3.path + "/removed")


def test_a_removed_node_joins_with_a_full_disk():
    with Replicas(3) as cluster, contextlib.ExitStack() as stack:
        n1, _, n3 = cluster.nodes
        cluster.conf += "[node]\nallow_any_filesystem = yes\n"
        os.mkdir(n3.path)
        run("mount", "-t", "tmpfs", "-o", "size=400m,mode=700", "none", n3.path)
        stack.callback(run, "umount", "--lazy", n3.path)
        cluster.scale(3)
        n3.put("key", "old")
        n3.stop()
        cluster.remove(n3)
        # This stands for data that the cluster has deleted since.
        subprocess.run(["cp", "/dev/zero", n3.path + "/store/filler"], capture_output=True)
        equal(shutil.disk_usage(n3.path).free, 0)
        n1.put("key", "new")
        cluster.scale(3)
        equal(n3.get("key"), b"new")
        assert not Path(n3.path, "removed").exists()


def lose_the_last_member(cluster):
    n1, n2 = cluster.nodes
    cluster.remove(n2)
    n1.put("key", "new")
    n1.ask_settled("POST", "/archive/flush")
    n1.lose_disk()
    n1.start()
    # A clock that was set back does not prolong the wait after a removal.
    with unittest.mock.patch.dict(os.environ, shifted_clock(-3600)):
        n2.start()
    n2.await_log("node.rejoins")


def test_a_removed_node_lets_its_lost_cluster_start_from_the_archive():
    with Replicas(2, archive=True) as cluster:
        n1, _ = cluster.scale(2)
        lose_the_last_member(cluster)
        cluster.scale(2)
        equal(n1.get("key"), b"new")


def test_a_removed_node_starts_no_empty_cluster():
    with Replicas(2) as cluster:
        n1, n2 = cluster.scale(2)
        lose_the_last_member(cluster)
        check_that_they_wait(n1, n2)
        run(DKVD, "--check-recovery", n2.path + "/removed")


def test_removed_nodes_start_no_second_cluster_from_the_archive():
    with Replicas(2, archive=True) as cluster:
        first = cluster.scale(2)
        n3 = cluster.start_joining()
        wait_for(n3.is_ready)
        cluster.nodes = [n3, *first]
        for node in first:
            cluster.remove(node)
        with unittest.mock.patch.dict(os.environ, shifted_clock(3600)):
            for node in first:
                node.start()
        check_that_they_wait(*first)


def test_only_a_voter_is_ready_on_the_metrics_port():
    with Replicas(3, tokens=True, tls=True) as cluster:
        cluster.conf += "[threads]\nworkers = 2\n"
        n1, _, n3 = cluster.scale(3)
        assert n1.ask_settled("POST", "/cluster/members/n3/demote").status < 300
        wait_for(lambda: n3.probe("/readyz/voter") == 503 and n3.probe("/readyz?exclude=voter") == 200)
        equal([n3.probe(path) for path in ("/readyz", "/livez", "/metrics", "/node", "/kv/k")],
              [503, 200, 200, 404, 404])
        equal(n3.ask_settled("GET", "/readyz").status, 200)
        n3.stop()


def test_the_root_token_follows_its_file():
    with Replicas(1, tokens=True) as cluster:
        node, = cluster.scale(1)
        file, token = Path(cluster.directory, "token"), run(DKVD, "--make-token").strip()
        file.write_text(token + "\r\n")
        node.await_log("access.reloaded")
        equal([node.ask("GET", "/node", token=t).status for t in (token, cluster.token)], [200, 401])
        file.write_text("")
        node.await_log("access.reload_failed")
        equal(node.ask("GET", "/node", token=token).status, 200)


def issue(cluster, node, name):
    """As cert-manager does, this gives the certificate neither a subject nor a URI."""
    run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/", "-CA", "ca.pem", "-CAkey", "ca.key",
        "-keyout", node.name + ".key", "-out", node.name + ".pem", "-addext", "basicConstraints=CA:FALSE",
        "-addext", "extendedKeyUsage=serverAuth,clientAuth",
        "-addext", f"subjectAltName=critical,DNS:{name},IP:127.0.0.1", cwd=cluster.certs)


def test_names_in_node_domain_identify_nodes():
    with Replicas(2, tls=True) as cluster:
        n1, n2 = cluster.nodes
        cluster.conf = "node_domain = peers.db.svc\n" + cluster.conf
        for name in ("n1", "n2.peers.db.svc", "n1.peers.other.svc", "*.db.svc", "n1.peers.db.svc.test",
                     "n11.peers.db.svc"):
            issue(cluster, n1, name)
            Path(n1.path + ".conf").write_text(cluster.configuration(n1))
            check = subprocess.run([DKVD, "-c", n1.path + ".conf", "--check-config"], capture_output=True)
            assert check.returncode != 0 and b"the certificate" in check.stderr, name
        issue(cluster, n1, "n1.peers.db.svc")
        issue(cluster, n2, "*.peers.db.svc")
        cluster.scale(2)
        n1.put("key", "value")


def test_a_member_is_reached_although_its_name_is_stale():
    for host in "127.0.0.1", "[::1]":
        with Replicas(2, tls=True) as cluster:
            n1, n2 = cluster.nodes
            hosts = Path(cluster.directory, "hosts")
            hosts.write_text("127.0.0.9 stale.test\n")
            for node in n1, n2:
                node.peer = node.peer.replace("127.0.0.1", host)
            cluster.peers = f"n1={n1.peer}, n2={n2.peer.replace(host, 'stale.test')}"
            for node in n1, n2:
                Path(node.path + ".conf").write_text(cluster.configuration(node))
                node.spawn(["unshare", "-rm" if os.getuid() else "-m", "sh", "-ec",
                            'mount --bind "$0" /etc/hosts; exec "$@"', hosts, DKVD, "-c", node.path + ".conf"])
            cluster.start()
            n2.put("key", "value")
            n1.stop()


def test_a_moved_leader_uploads_at_once_beside_a_node_that_stayed():
    with Replicas(3, archive=True) as cluster:
        cluster.scale(3)
        moved, stayed = cluster.leader(), cluster.follower()
        equal(moved.ask_settled("POST", "/archive/flush").status, 200)
        wait_for(lambda: all(Path(node.path, "ARCHIVE").exists() for node in cluster.nodes))
        stayed.kill()
        # With the longer log, the moved node is the only one that can be elected.
        moved.put("key", "value")
        for node in cluster.nodes:
            node.kill()
        os.rename(moved.path, moved.path + ".old")
        shutil.copytree(moved.path + ".old", moved.path)
        moved.start()
        stayed.start()
        wait_for(lambda: moved.is_ready() and moved.ask("POST", "/archive/flush").status == 200, "an upload")


tap = Tap()
for test in tests_of(dict(globals())):
    tap.run(test)
tap.finish()
