"""A cluster of the previous release upgrades node by node, and each version leads the other on the way.

The arguments are that release, and the prefix where it is installed. If it is not there, it is built from git.
The clients of tests/blackbox run transactions, contend for a lock, watch and use etcd's API on all nodes meanwhile.
Peers and clients use TLS, and sessions begin and end. The cluster goes back before its last node, and is then upgraded
completely. In another one, appends begin with the last upgrade.
"""
# needs: module:grpc module:etcd3 openssl plugin:tls plugin:lmdb
import contextlib
import functools
import itertools
import os
import pathlib
import re
import subprocess
import sys

import grpc

import buckets
from client import Grpc, Status
from etcd_cluster import EtcdNode
from intruder import intruding
from lone_node import SHORT_LOG, log_base
from mixed_cluster import log_of
from nodes import BUILDDIR, PATIENCE_S, SRCDIR, WORK, Cluster, Tap, equal, note, wait_for
from releases import release_of_arguments
from session_load import SessionLoad
from text_values import backup_of, document, stores_compressed, version_of

VERSION, RELEASE = release_of_arguments()
STORAGES = {"n1": "lmdb", "n2": "memory", "n3": "trie", "n4": "memory"}
NEW_REQUESTS = (("POST", "/kv/new/?append=1", b"x"), ("DELETE", "/kv/?prefix=new/&locks=end"),
                ("POST", "/txn", {"then": [{"append": {"prefix": "new/", "value": "x"}}]}))
serial = itertools.count()
texts = {}


class OldCluster(Cluster):
    node_class = EtcdNode

    def configuration(self, node):
        self.storage = STORAGES[node.name]
        return super().configuration(node) + f"[etcd]\nlisten = {node.etcd}\n"

    def __enter__(self):
        for node in self.nodes:
            node.start(release=RELEASE)
        return super().__enter__()


class Load:
    """Clients of tests/blackbox. `progress` says how many more of each text their history must get."""

    def __init__(self, cluster, program, *arguments):
        self.history = pathlib.Path(WORK, program + ".history")
        # The previous release does not protect a held lock.
        variables = {**os.environ, "SPARE_LOCK": "1"}
        trust = {"TEST_CA": cluster.certs + "/ca.pem"} if cluster.certs else {}
        with self.history.open("w") as output:
            self.process = subprocess.Popen([sys.executable, "-uB", f"{SRCDIR}/tests/blackbox/{program}", *arguments],
                                            stdout=output, env={**variables, **trust})

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()

    def count(self, text):
        return self.history.read_text().count(text)

    def await_progress(self):
        goals = {text: self.count(text) + more for text, more in self.progress.items()}
        wait_for(lambda: all(self.count(text) >= goal for text, goal in goals.items()), "progress of the clients")

    def check(self):
        self.process.terminate()
        equal(self.process.wait(PATIENCE_S), 0)
        result = subprocess.run([*self.checker, self.history], capture_output=True, text=True)
        note(result.stdout + result.stderr)
        equal(result.returncode, 0)


class RestLoad(Load):
    claim = "transactions, watches and locks agree with one log"
    checker = [sys.executable, SRCDIR + "/tests/blackbox/txn_check.py"]
    progress = {'"kind": "txn"': 30, '"kind": "lock"': 3, '"kind": "watch"': 30}

    def __init__(self, cluster):
        super().__init__(cluster, "txn_clients.py", "100", *(f"127.0.0.1:{node.port}" for node in cluster.nodes))


class EtcdLoad(Load):
    claim = "the history of etcd's API is linearizable"
    checker = [BUILDDIR + "/tests/blackbox/lincheck"]
    progress = {" get ": 10, " done": 10}

    def __init__(self, cluster):
        super().__init__(cluster, "grpc_clients.py", "3", "50", "10", *(node.etcd for node in cluster.nodes))


class AddLoad(Load):
    claim = "each add has counted once"
    checker = [sys.executable, "-B", SRCDIR + "/tests/blackbox/add_check.py"]
    progress = {'"kind": "add"': 10, '"kind": "refusal"': 1}

    def __init__(self, cluster):
        super().__init__(cluster, "add_clients.py", "20", *(f"127.0.0.1:{node.port}" for node in cluster.nodes))


class AppendLoad(Load):
    checker = [sys.executable, "-B", SRCDIR + "/tests/blackbox/append_check.py"]
    progress = {'"kind": "append"': 30, '"kind": "read"': 30}

    def __init__(self, cluster, nodes):
        super().__init__(cluster, "append_clients.py", "50", *(f"127.0.0.1:{node.port}" for node in nodes))


def expect(status, node, *request):
    answer = node.ask_settled(*request)
    assert answer.status == status, f"{node.name}: {request[:2]}: {answer.status} {answer.body}"
    return answer


class Session:
    """A lease with a key and a lock, and the receipt of that key's write."""

    def __init__(self, node):
        self.name = f"session{next(serial)}"
        self.lease = expect(201, node, "POST", "/leases", {"ttl": "1h"}).json()["id"]
        self.fence, self.etag = self.lock(node), self.write(node)

    def lock(self, node):
        return expect(200, node, "POST", f"/lock/{self.name}/lock?lease={self.lease}", b"").json()["fence"]

    def write(self, node):
        path = f"/kv/{self.name}/key?lease={self.lease}"
        return expect(201, node, "PUT", path, b"x", {"Idempotency-Key": self.name}).headers["ETag"]

    def check(self, node):
        expect(200, node, "POST", f"/leases/{self.lease}/renew")
        expect(409, node, "POST", f"/lock/{self.name}/lock?ttl=1h", b"")
        equal((self.lock(node), self.write(node)), (self.fence, self.etag))

    def revoke(self, node):
        node.ask_settled("DELETE", f"/leases/{self.lease}")
        equal(node.get(self.name + "/key"), None)
        assert expect(200, node, "POST", f"/lock/{self.name}/lock?ttl=1h", b"",
                      {"Idempotency-Key": self.name + "-next"}).json()["fence"] > self.fence


def connect(node):
    trust = grpc.ssl_channel_credentials(pathlib.Path(node.cluster.certs, "ca.pem").read_bytes())
    return Grpc(node.etcd, credentials=trust)


def call_settled(client, method, **fields):
    """Repeats the call while there is no leader, as Node.ask_settled does."""
    def attempt():
        try:
            return client.call(method, **fields)
        except Status as status:
            assert status.code == grpc.StatusCode.UNAVAILABLE.value[0], status
    return wait_for(attempt, f"an answer to {method}")


class EtcdSession:
    """A lease of etcd's API with a key, and the watch event of that key's write."""

    def __init__(self, node):
        self.key = b"etcd%d" % next(serial)
        with connect(node) as client:
            self.lease = call_settled(client, "LeaseGrant", TTL=3600).ID
            call_settled(client, "Put", key=self.key, value=b"x", lease=self.lease)
            self.record, = call_settled(client, "Range", key=self.key).kvs

    def check(self, node):
        with connect(node) as client:
            equal(list(call_settled(client, "Range", key=self.key).kvs), [self.record])
            equal(list(call_settled(client, "LeaseTimeToLive", ID=self.lease, keys=True).keys), [self.key])
            with contextlib.closing(client.watch(key=self.key, start_revision=self.record.mod_revision)) as watch:
                assert watch.receive().created
                equal([event.kv for event in watch.receive().events], [self.record])

    def revoke(self, node):
        with connect(node) as client:
            call_settled(client, "LeaseRevoke", ID=self.lease)
            equal(call_settled(client, "Range", key=self.key).count, 0)


def digests(cluster):
    return {node.ask("GET", "/node").json()["digest"] for node in cluster.nodes}


def upgrade(cluster, node):
    assert node.process.args[0].startswith(RELEASE)
    node.put("brief", b"x", "?ttl=1s")
    node.stop()
    cluster.start()
    assert not node.process.args[0].startswith(RELEASE)
    wait_for(lambda: node.get("brief") is None, "the expiry of a key")


def downgrade(cluster, node):
    """After a crash, the old release has to replay the log that the new one wrote."""
    assert not node.process.args[0].startswith(RELEASE)
    node.kill()
    node.start(release=RELEASE)
    cluster.start()


def make_leader(leader, cluster):
    wait_for(lambda: leader.ask("POST", "/cluster/leader", {"name": leader.name}) and cluster.leader() is leader,
             f"{leader.name} to lead")


def write_texts(cluster):
    for node in cluster.nodes:
        key = f"text{next(serial)}"
        texts[key] = document(key)
        wait_for(functools.partial(stores_compressed, node, key, texts[key]), f"{node.name} to compress")
        assert version_of(backup_of(node)) >= 2
    check_texts(cluster)


def check_texts(cluster):
    for node, key in itertools.product(cluster.nodes, texts):
        equal(node.get(key), texts[key], f"{key} on {node.name}")


def serve_under(leader, cluster, loads, sessions):
    make_leader(leader, cluster)
    for load in loads:
        load.await_progress()
    write_texts(cluster)
    sessions.extend(Session(node) for node in cluster.nodes)
    sessions.append(EtcdSession(cluster.follower()))
    for session, node in itertools.product(sessions, cluster.nodes):
        session.check(node)


def a_lock_from_before_the_upgrade_is_protected(node, session):
    equal(expect(409, node, "PUT", f"/kv/{session.name}/lock", b"x").json()["code"], "locked")


def sessions_survive_a_crash_and_end_with_their_leases(cluster, sessions):
    for node in cluster.nodes:
        node.kill()
    cluster.start()
    for session, node in zip(sessions, itertools.cycle(cluster.nodes)):
        session.check(node)
        session.revoke(node)


def all_nodes_have_the_same_content(cluster):
    wait_for(lambda: len(digests(cluster)) == 1, "equal digests")
    for node in cluster.nodes:
        log = pathlib.Path(node.path + ".log").read_text()
        equal(re.findall(r"event=(?:digest\.|storage\.damaged|storage\.lost).*", log), [])


def a_time_means_the_same_on_all_nodes(cluster):
    cluster.nodes[0].put("timed", b"x")
    change = expect(200, cluster.nodes[0], "GET", "/history/timed").json()["changes"][0]
    path = "/revision?time=" + change["time"]
    for node in cluster.nodes:
        equal(expect(200, node, "GET", "/history/timed").json()["changes"][0], change)
        assert expect(200, node, "GET", path).json()["revision"] >= change["revision"]


def check_new_requests_are_refused(cluster: Cluster, nodes: list[EtcdNode]) -> None:
    for node in nodes:
        for request in NEW_REQUESTS:
            equal(expect(501, node, *request).json()["code"], "upgrade_first")
        equal(expect(200, node, "GET", "/kv/?prefix=new/&count=1").json()["count"], 0)
    cluster.leader().put("other", b"x")


def check_the_old_release_is_refused(cluster: Cluster) -> None:
    """A durable storage shows the new version at the start. A node without one has to be told."""
    durable, _, volatile = cluster.nodes
    durable.stop()
    durable.start(release=RELEASE)
    equal(durable.process.wait(PATIENCE_S), 65)
    durable.kill()
    cluster.start()
    wait_for(lambda: all(node.get("count") for node in cluster.nodes))
    volatile.stop()
    for node in volatile, EtcdNode(cluster, "n4"):
        node.start(release=RELEASE)
        wait_for(lambda: f"node {node.name} runs a release before" in log_of(node), "the refusal of the old release")
        expect(200, durable, "POST", "/kv/count?add=0")
        node.stop()
    cluster.start()


def appends_wait_for_the_last_upgrade_and_then_keep_the_old_release_out() -> None:
    with OldCluster(3, conf="[cluster]\nidempotency_ttl = 1h\nauto_join = yes\n") as cluster:
        *upgraded, last = cluster.nodes
        for node in upgraded:
            upgrade(cluster, node)
        with AppendLoad(cluster, upgraded) as load:
            for leader in last, upgraded[0]:
                make_leader(leader, cluster)
                check_new_requests_are_refused(cluster, upgraded)
            equal(last.get("other"), b"x")
            last.stop()
            check_new_requests_are_refused(cluster, upgraded)
            equal(load.count('"kind"'), 0)
            cluster.start()
            load.await_progress()
            load.check()
        equal([expect(200, node, "POST", "/kv/count?add=2").body.strip() for node in cluster.nodes], [b"2", b"4", b"6"])
        check_the_old_release_is_refused(cluster)
        equal([node.get("count") for node in cluster.nodes], [b"6"] * 3)
        all_nodes_have_the_same_content(cluster)


def the_releases_take_each_others_snapshots_and_history():
    def write_and_see_compacted(index):
        text = document(next(serial))
        past[other.ask_settled("PUT", "/kv/text", text).headers["ETag"].strip('"')] = text
        return all(log_base(node) > index for node in cluster.nodes if node.process)

    past = {}
    conf = SHORT_LOG + "catch_up_size = 0\n[history]\nmax_size = 64KiB\n"
    with OldCluster(3, conf=conf) as cluster:
        for follower_release, others_release in (None, RELEASE), (RELEASE, None):
            follower, other, _ = cluster.nodes
            applied = expect(200, follower, "GET", "/node").json()["applied_index"]
            for node in cluster.nodes:
                node.stop()
            for node in cluster.nodes[1:]:
                node.start(release=others_release)
            wait_for(other.is_ready, "a quorum")
            # The follower's log may be a few entries ahead of what it had applied.
            wait_for(functools.partial(write_and_see_compacted, applied + 30), "the compaction")
            installed = log_of(follower).count("snapshot.installed")
            follower.start(release=follower_release)
            cluster.start()
            wait_for(lambda: log_of(follower).count("snapshot.installed") > installed, "the snapshot")
            for revision, text in past.items():
                equal(expect(200, follower, "GET", f"/kv/text?revision={revision}").body, text)


def either_release_recognizes_a_request_that_the_other_has_answered() -> None:
    put = {"put": {"key": "a/1", "value": "v"}}
    requests = [("PUT", "/kv/a/1", b"v"), ("PUT", "/kv/a/2?ttl=1h", b"v"), ("DELETE", "/kv/a/2", None),
                ("POST", "/txn", {"then": [put, {"put": {"key": "a/3", "value": "v", "ttl": "1h"}}]}),
                ("POST", "/txn", {"if": [{"key": "a/1", "value": "v"}], "then": [put],
                                  "else": [{"get": {"prefix": "a/"}}, {"delete": {"prefix": "a/"}}]}),
                ("POST", "/kv/a/4?add=1&ttl=1h", None), ("POST", "/lock/a/lock?ttl=1h", b""),
                ("DELETE", "/kv/?prefix=a/", None)]
    with OldCluster(2, conf="[cluster]\nidempotency_ttl = 1h\n") as cluster:
        upgrade(cluster, cluster.nodes[0])
        for nodes, request in itertools.product(itertools.permutations(cluster.nodes), requests):
            once = {"Idempotency-Key": f"once{next(serial)}"}
            first, second = (node.ask_settled(*request, once) for node in nodes)
            assert first.status < 300 and second.status == first.status, (request, first.body, second.body)


def a_node_without_leases_goes_back_after_its_upgrade():
    with OldCluster(1) as cluster:
        [node] = cluster.nodes
        node.stop()
        cluster.start()
        expect(200, node, "POST", "/kv/count?add=7", None, {"Idempotency-Key": "add"})
        downgrade(cluster, node)
        equal(node.get("count"), b"7")


def the_old_release_restores_a_new_backup():
    with Cluster(1) as new, OldCluster(1) as old:
        wait_for(lambda: stores_compressed(new.leader(), "text", document(0)))
        expect(200, new.leader(), "POST", "/kv/count?add=7", None, {"Idempotency-Key": "add"})
        expect(200, old.leader(), "PUT", "/snapshot", backup_of(new.leader()))
        equal((old.leader().get("text"), old.leader().get("count")), (document(0), b"7"))


def a_recovery_has_every_flushed_write(cluster, archive):
    key, path = f"flushed{next(serial)}", buckets.new_directory() / "backup"
    leader = cluster.leader()
    leader.put(key, b"x")
    revision = int(leader.ask_settled("GET", "/kv/" + key).headers["ETag"].strip('"'))
    buckets.flush(leader)
    output = buckets.expect(archive.dkvd("--archive-extract", path), 0)
    assert int(re.findall(r"revision (\d+), \d+ keys", output)[-1]) >= revision, output


def a_new_member_without_a_mode_opens_no_old_cluster(rules):
    with OldCluster(1, conf="[cluster]\nauto_join = yes", tokens=True) as cluster:
        [old] = cluster.nodes
        old.put("secret", "value")
        if rules:
            expect(201, old, "PUT", "/access/tokens/shop", {"rules": rules})
        cluster.conf = ""
        new = cluster.start_joining()
        with intruding(new) as statuses:
            wait_for(lambda: 401 in statuses and new.is_ready())
        assert statuses <= {401, 503, 504}, statuses
        equal(old.get("secret"), b"value")


def main():
    tap, sessions, archive = Tap(), [], buckets.Archive()
    tap.run(the_releases_take_each_others_snapshots_and_history)
    tap.run(a_node_without_leases_goes_back_after_its_upgrade)
    tap.run(the_old_release_restores_a_new_backup)
    tap.run(either_release_recognizes_a_request_that_the_other_has_answered)
    tap.run(appends_wait_for_the_last_upgrade_and_then_keep_the_old_release_out)
    for rules in ([], ["allow read a/"]):
        tap.run(a_new_member_without_a_mode_opens_no_old_cluster, rules)
    conf = "[cluster]\nidempotency_ttl = 1h\n" + archive.conf()
    with OldCluster(3, conf=conf, tls=True) as cluster, contextlib.ExitStack() as clients:
        loads = [clients.enter_context(kind(cluster)) for kind in (RestLoad, EtcdLoad, AddLoad, SessionLoad)]
        *others, last = cluster.nodes
        for node in others:
            tap.run(serve_under, last, cluster, loads, sessions, name=f"an old leader serves before {node.name} stops")
            tap.run(upgrade, cluster, node, name=f"{node.name} is upgraded, and a TTL from before runs out")
            tap.run(serve_under, node, cluster, loads, sessions, name=f"{node.name} serves as the leader")
            tap.run(a_recovery_has_every_flushed_write, cluster, archive, name=f"{node.name} continues the archive")
        for node in others:
            tap.run(downgrade, cluster, node, name=f"{node.name} crashes, and goes back")
        tap.run(serve_under, last, cluster, loads, sessions, name="the old release serves again")
        tap.run(a_recovery_has_every_flushed_write, cluster, archive, name="it continues the archive")
        for node in cluster.nodes:
            tap.run(upgrade, cluster, node, name=f"{node.name} is upgraded in the second attempt")
        tap.run(serve_under, others[0], cluster, loads, sessions, name="the new release serves alone")
        tap.run(a_lock_from_before_the_upgrade_is_protected, last, sessions[0])
        tap.run(a_recovery_has_every_flushed_write, cluster, archive, name="the archive has the new commands")
        for load in loads:
            tap.run(load.check, name=load.claim)
        # A restart would hide a difference, because the new version then applies the log again.
        tap.run(all_nodes_have_the_same_content, cluster)
        tap.run(a_time_means_the_same_on_all_nodes, cluster)
        tap.run(sessions_survive_a_crash_and_end_with_their_leases, cluster, sessions)
        tap.run(check_texts, cluster, name="large values from all stages survive the crash")
    tap.finish()


main()
