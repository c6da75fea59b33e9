"""Reads and watches that reach the history's files agree with a model that forgets nothing."""
# needs: module:grpc module:etcd3 plugin:lmdb
import collections
import concurrent.futures
import glob
import json
import os
import random

import client
import nodes
from etcd_cluster import EtcdCluster
from etcd_restarts import THREADS, outcome
from nodes import equal, wait_for

SMALL_WINDOW = "[history]\nmax_size = 64KiB\ndisk_size = 64MiB\n[http]\nrequest_timeout = 2m\n"
KEYS = [f"k/{folder}/{number:02}" for folder in "abc" for number in range(40)]
PREFIXES = ["k/", "k/a/", "k/b/1", "k/c/07"]
COMPACTED = client.etcd_error(11, "mvcc: required revision has been compacted")
Record = collections.namedtuple("Record", "value revision")
Event = collections.namedtuple("Event", "revision key value previous")


class Model:
    def __init__(self, node):
        self.node, self.random = node, random.Random(1)
        self.state, self.states, self.events = {}, {}, []
        self.first = self.write({"k/unchanged": "first"})

    def write(self, values):
        """None deletes a key."""
        ops = [{"delete": {"key": key}} if value is None else {"put": {"key": key, "value": value}}
               for key, value in values.items()]
        answer = self.node.ask_settled("POST", "/txn", {"then": ops}, {"Idempotency-Key": f"w{len(self.states)}"})
        revision = answer.json()["revision"]
        for key, value in values.items():
            previous = self.state.pop(key, None)
            if value is not None:
                self.state[key] = Record(value, revision)
            if value is not None or previous:
                self.events.append(Event(revision, key, value, previous))
        self.states[revision] = dict(self.state)
        return revision

    def churn(self, count):
        def value():
            return None if self.random.random() < 0.3 else self.random.randbytes(self.random.choice([0, 8, 300])).hex()
        for _ in range(count):
            self.write({key: value() for key in self.random.sample(KEYS, self.random.choice([1, 5, 40]))})

    def items(self, revision, prefix):
        return sorted(item for item in self.states[revision].items() if item[0].startswith(prefix))

    def events_after(self, revision, prefix):
        return [event for event in self.events if event.revision > revision and event.key.startswith(prefix)]


def record_of(kv):
    return Record(kv.value.decode(), kv.mod_revision)


def items_of(answer):
    return [(kv.key.decode(), record_of(kv)) for kv in answer.kvs]


def check_rest_reads(node, model, revision, prefix):
    for key in model.random.sample(KEYS, 3) + ["k/unchanged"]:
        answer, record = node.ask_settled("GET", f"/kv/{key}?revision={revision}"), model.states[revision].get(key)
        equal(answer.body.decode() if answer.status == 200 else answer.status, record.value if record else 404)
    query, wanted = f"/kv/?prefix={prefix}&revision={revision}", model.items(revision, prefix)
    equal(node.ask_settled("GET", query + "&count=1").json()["count"], len(wanted))
    for at in range(0, len(wanted) + 1, 25):
        page = node.ask_settled("GET", query + "&limit=25" + (f"&after={wanted[at - 1][0]}" if at else "")).json()
        equal([(item["key"], (item["value"], item["revision"])) for item in page["items"]], wanted[at:at + 25])


def check_etcd_reads(grpc, model, revision, prefix, limit=25):
    request = {**client.prefix(prefix.encode()), "revision": revision, "serializable": True}
    wanted = model.items(revision, prefix)
    equal(items_of(grpc.call("Txn", success=[{"request_range": request}]).responses[0].response_range), wanted)
    for at in range(0, len(wanted), limit):
        page = grpc.call("Range", **request, limit=limit)
        equal((items_of(page), page.count), (wanted[at:at + limit], len(wanted) - at))
        request["key"] = page.kvs[-1].key + b"\0"


def check_rest_watch(node, model, revision, prefix):
    wanted = sorted(model.events_after(revision, prefix))
    count = len({event.revision for event in wanted})

    def attempt():
        body = node.ask_settled("GET", f"/watch?prefix={prefix}&since={revision}&previous=1", lines=1 + count).body
        lines = [json.loads(line) for line in body.splitlines()]
        # A progress notice may take the place of a line.
        return all(line["events"] for line in lines[1:]) and lines
    equal([Event(line["revision"], e["key"], e.get("value"), e.get("previous") and Record(**e["previous"]))
           for line in wait_for(attempt) for e in line["events"]], wanted)


def open_watches(grpc, starts):
    stream = grpc.stream("Watch")
    for revision, prefix in starts:
        stream.send(client.pb.WatchRequest(
            create_request={**client.prefix(prefix.encode()), "start_revision": revision + 1, "prev_kv": True}))
    return stream


def check_etcd_watches(stream, model, starts):
    wanted = [collections.deque(model.events_after(*start)) for start in starts]
    while any(wanted):
        answer = stream.receive()
        assert not answer.canceled, answer
        for e in answer.events:
            equal(Event(e.kv.mod_revision, e.kv.key.decode(), None if e.type == e.DELETE else e.kv.value.decode(),
                        record_of(e.prev_kv) if e.HasField("prev_kv") else None), wanted[answer.watch_id].popleft())
    stream.close()


def check_all(node, model):
    revisions = list(model.states)
    starts = [(model.first, "k/")] + [(model.random.choice(revisions), prefix) for prefix in PREFIXES]
    with client.Grpc(node.etcd) as grpc:
        for start in starts:
            check_rest_reads(node, model, *start)
            check_etcd_reads(grpc, model, *start)
            check_rest_watch(node, model, *start)
        starts += [(model.random.choice(revisions), key) for key in KEYS[::4] * 2]
        stream = open_watches(grpc, starts)
        model.churn(5)
        check_etcd_watches(stream, model, starts)


def files_of(node):
    return sorted(glob.glob(node.path + "/history/*-*"))


def through_restarts(storage, conf):
    with EtcdCluster(1, storage, SMALL_WINDOW + conf) as cluster:
        node, = cluster.nodes
        model = Model(node)
        for end in node.stop, node.kill:
            model.churn(40)
            end()
            cluster.start()
            model.churn(20)
            check_all(node, model)
        assert len(files_of(node)) > 3
        node.stop()


def test_through_a_stop_and_a_crash_on_lmdb():
    through_restarts("lmdb", "")


def test_through_a_stop_and_a_crash_in_memory_with_threads():
    through_restarts("trie", THREADS + "[snapshot]\nlog_size = 64KiB\nkeep_size = 0\n")


def test_more_than_one_query_holds():
    with EtcdCluster(1, "lmdb", SMALL_WINDOW) as cluster:
        node, = cluster.nodes
        model = Model(node)
        for fill in "xy":
            for number in range(6):
                model.write({f"k/large/{number}{half}": fill * 150_000 for half in "ab"})
        for batch in range(20):
            full = model.write({f"k/many/{number:03}/{batch}": "v" for number in range(120)})
        for batch in range(1, 20):
            model.write({f"k/many/{number:03}/{batch}": None for number in range(120)})
        model.write({key: None for key in model.state if key.startswith("k/large/") and key.endswith("a")})
        node.stop()
        cluster.start()
        with client.Grpc(node.etcd) as grpc, concurrent.futures.ThreadPoolExecutor(12) as pool:
            starts = [(model.first, "k/"), (model.first, "k/large/"), (full, "k/many/")]
            check_etcd_watches(open_watches(grpc, starts), model, starts)
            check_etcd_reads(grpc, model, full, "k/", limit=1100)
            list(pool.map(lambda tens: check_etcd_reads(grpc, model, full, f"k/many/{tens:02}", 100), range(12)))
            # The node stops while these are served.
            assert open_watches(grpc, starts).receive().created
            node.stop()


def test_compacted_names_the_oldest_revision():
    with EtcdCluster(1, "lmdb", SMALL_WINDOW) as cluster, client.Grpc(cluster.nodes[0].etcd) as grpc:
        node, = cluster.nodes
        model = Model(node)
        model.churn(60)
        kept = list(model.states)[20]
        grpc.call("Compact", revision=kept)
        equal(grpc.outcome("Range", key=b"k", revision=kept - 1), COMPACTED)
        stream = grpc.watch(key=b"k", start_revision=kept - 1)
        equal((stream.receive().created, stream.receive().compact_revision), (True, kept))
        path = f"/kv/?revision={model.first}"
        wait_for(lambda: node.ask("GET", path).json().get("oldest_revision") == kept - 1, "the compaction")
        check_rest_reads(node, model, kept, "k/")
        check_etcd_watches(open_watches(grpc, [(kept - 1, "k/")]), model, [(kept - 1, "k/")])
        node.stop()


def test_in_a_gap_reads_are_retried_and_watches_wait():
    with EtcdCluster(2, "lmdb", SMALL_WINDOW) as cluster:
        node, other = cluster.nodes
        model = Model(node)
        model.churn(60)
        node.get("k/unchanged")
        node.stop()
        other.stop()
        os.remove(files_of(node)[1])
        node.start()
        old = {**client.prefix(b"k/"), "revision": model.first, "serializable": True}
        equal(outcome(node, "Range", **old).code, 14)
        equal(node.ask("GET", f"/kv/?revision={model.first}&consistency=stale").status, 503)
        with client.Grpc(node.etcd) as grpc:
            check_etcd_reads(grpc, model, list(model.states)[-2], "k/")
            stream = open_watches(grpc, [(model.first, "k/")])
            assert stream.receive().created
            cluster.start()
            check_etcd_watches(stream, model, [(model.first, "k/")])
        check_rest_reads(node, model, model.first, "k/")


if __name__ == "__main__":
    tap = nodes.Tap()
    for test in nodes.tests_of(dict(globals())):
        tap.run(test)
    tap.finish()
