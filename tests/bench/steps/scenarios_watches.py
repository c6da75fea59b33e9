"""Watches of each shape, from their creation to each way in which they end."""
import contextlib
import os
import random
import subprocess
import time
from unittest import mock

import client
import nodes
import raw
from messages import pb

CHANGED_KEYS = 10_000
# Where each watch gets thousands of events, only so many responses are read.
SAMPLE = 100


class Watches(raw.Connection):
    """Streams of watches on one connection, whose responses are only counted."""

    def __init__(self, address, streams=1, token=None):
        self.responses = 0
        super().__init__(address)
        self.calls = [self.open("Watch", end=False, headers={"token": token}) for _ in range(streams)]

    def take(self, kind, flags, number, payload):
        super().take(kind, flags, number, payload)
        if kind != raw.DATA:
            return
        data, at = self.streams[number].data, 0
        while (end := at + 5 + int.from_bytes(data[at + 1:at + 5], "big")) <= len(data):
            at = end
            self.responses += 1
        del data[:at]

    def expect(self, count):
        self.read_until(lambda: self.responses >= count or self.calls[0].ended)
        assert self.responses >= count, f"{self.responses} of {count} responses, and {self.calls[0].status()}"
        self.responses -= count

    def request(self, kind, requests):
        """Deals them out to the streams, and awaits as many responses."""
        messages = [raw.framed(pb.WatchRequest(**{kind + "_request": request})) for request in requests]
        for i, call in enumerate(self.calls):
            self.send(call, b"".join(messages[i::len(self.calls)]))
        self.expect(len(messages))


def key(number):
    return b"w/%07d" % number


def await_none_left(node):
    nodes.wait_for(lambda: b"\ndkv_watchers 0\n" in node.ask("GET", "/metrics").body, "the end of all watches")


def prepare_change(bench):
    """Returns a function that deletes keys all over the watched ones in one revision."""
    lease = bench.grpc.call("LeaseGrant", TTL=3600).ID
    bench.put_all([key(i * bench.watches // CHANGED_KEYS) for i in range(CHANGED_KEYS)], lease=lease)
    return lambda: bench.grpc.call("LeaseRevoke", ID=lease)


def run_shape(bench, what, shape, responses, streams=1):
    change = prepare_change(bench)
    with Watches(bench.address, streams) as watches:
        with bench.measure(f"create {bench.watches:,} watches of {what}"):
            watches.request("create", map(shape, range(bench.watches)))
        with bench.measure("  answer progress requests"):
            watches.request("progress", [{}] * streams)
        with bench.measure(f"  deliver a change of {CHANGED_KEYS:,} keys"):
            change()
            watches.expect(responses)
        with bench.measure("  close their connection"):
            watches.__exit__()
            await_none_left(bench.node)


def scenario_one_key(bench):
    run_shape(bench, "one key", lambda i: {"key": key(0)}, bench.watches)


def scenario_distinct_keys(bench):
    run_shape(bench, "distinct keys on 1,000 streams", lambda i: {"key": key(i)}, CHANGED_KEYS, streams=1000)


def scenario_prefixes(bench):
    run_shape(bench, "prefixes of 499 lengths", lambda i: client.prefix(key(i).ljust(499, b"x")[:1 + i % 499]), SAMPLE)


def scenario_overlapping_ranges(bench):
    def shape(_):
        first, end = sorted(rng.sample(range(bench.watches), 2))
        return {"key": key(first), "range_end": key(end), "prev_kv": True}
    rng = random.Random(1)
    run_shape(bench, "overlapping ranges", shape, SAMPLE)


def scenario_old_revision(bench):
    revision = prepare_change(bench)().header.revision
    with Watches(bench.address) as watches:
        with bench.measure(f"create {bench.watches:,} watches from before a change of {CHANGED_KEYS:,} keys"):
            watches.request("create", ({"key": key(i), "start_revision": revision} for i in range(bench.watches)))
        with bench.measure("  compact while they catch up"):
            bench.grpc.call("Compact", revision=bench.grpc.revision())
            time.sleep(1)
    await_none_left(bench.node)


def scenario_ids_and_notices(bench):
    ids = range(1, bench.watches - 1)
    with Watches(bench.address) as watches:
        with bench.measure(f"create {len(ids):,} watches with their own ids, and two without"):
            watches.request("create", ({"key": key(i), "watch_id": i, "progress_notify": True} for i in [*ids, 0, 0]))
        with bench.measure("  send periodic progress notices"):
            watches.expect(bench.watches)
        with bench.measure("  cancel each by its id"):
            watches.request("cancel", ({"watch_id": i} for i in ids))
    await_none_left(bench.node)


@contextlib.contextmanager
def node_with_tokens(bench):
    """A second node, which may be restored and stopped. It reports to the same meter."""
    storage, address = bench.node.cluster.storage, f"127.0.0.1:{nodes.free_port()}"
    cluster = nodes.Cluster(1, storage, f"[etcd]\nlisten = {address}\n", tokens=True)
    with mock.patch.dict(os.environ, LD_PRELOAD=f"{nodes.WORK}/meter.so", STEP_METER=f"{nodes.WORK}/{storage}.meter"):
        cluster.nodes[0].start()
    with cluster:
        yield cluster.nodes[0], address


def dkvctl(node, *arguments):
    command = [nodes.BUILDDIR + "/dkvctl", "--endpoints", node.url, "--token-file", node.cluster.directory + "/token"]
    return subprocess.run([*command, *arguments], check=True, capture_output=True, text=True).stdout.strip()


def scenario_tokens_restore_and_stop(bench):
    def watch_with(token):
        watches = Watches(address, token=token)
        watches.request("create", ({"key": key(i), "progress_notify": True} for i in range(bench.watches)))
        return watches

    with node_with_tokens(bench) as (node, address):
        with watch_with(dkvctl(node, "token", "create", "app", "allow read w/")):
            with bench.measure(f"check the rights of {bench.watches:,} watches after a change of tokens"):
                dkvctl(node, "token", "create", "other", "allow read x/")
                time.sleep(3)
            with bench.measure("  revoke their token"):
                dkvctl(node, "token", "revoke", "--yes", "app")
                await_none_left(node)
        dkvctl(node, "snapshot", "save", node.path + ".backup")
        with watch_with(node.cluster.token) as watches, bench.measure("  cancel them by a restore"):
            dkvctl(node, "snapshot", "restore", "--yes", "--end-locks", node.path + ".backup")
            watches.expect(bench.watches)
        with watch_with(node.cluster.token) as watches, bench.measure("  send each a notice when the node stops"):
            node.put("other", "")
            node.process.terminate()
            watches.expect(bench.watches)
