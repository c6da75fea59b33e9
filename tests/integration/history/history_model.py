"""Times, writers and reverts agree with a model on all nodes, through kills, snapshots and wrong clocks.

TEST_SEED chooses the run. With the prefix of an installed release 0.4 as its argument, the cluster begins with that
release, and all its nodes are then stopped and upgraded.
"""
# needs: plugin:lmdb
import collections
import datetime
import json
import os
import random
import subprocess
import sys
import time
import unittest.mock

import dkvctl
from mixed_cluster import MixedCluster, log_of, must, once
from nodes import SRCDIR, WORK, Tap, equal, note, quote, wait_for

RELEASE = os.path.realpath(sys.argv.pop(1)) if sys.argv[1:] else None
SEED = int(os.environ.get("TEST_SEED") or 1)
ROUNDS = 3 if os.environ.get("TEST_FULL") else 1
KEYS = [f"model/{folder}/{number}" for folder in "ab" for number in range(4)]
ROOT, EXPIRY, UNKNOWN = ("token_file", "root"), ("expiry", None), (None, None)
# The log's resolution, and the rounding to milliseconds.
PRECISION_S = 0.102
# Release 0.4 notes when it applies a change, and admits only a longer delay.
OLD_PRECISION_S = 1.5
SETTINGS = {"snapshot.log_size": "64KiB", "snapshot.keep_size": 0, "snapshot.catch_up_size": 0,
            "cluster.value_max": "16KiB", "wal.segment_size": "128KiB", "http.request_timeout": "5s",
            "cluster.idempotency_ttl": "1h", "raft.election_timeout": "1s"}

# The change was made between `sent` and `answered`. Unless it `is_timed`, the cluster need not know when.
Change = collections.namedtuple("Change", "revision key value has_ttl writer sent answered is_timed")


def seconds_of(text):
    return datetime.datetime.fromisoformat(text.replace("Z", "+00:00")).timestamp()


def text_of(seconds):
    return datetime.datetime.fromtimestamp(seconds, datetime.timezone.utc).isoformat(timespec="milliseconds")


def history_of(node, query=""):
    found, page = [], {"next": ""}
    while "next" in page:
        after = page["next"] and "&after=" + quote(page["next"])
        page = must(node, "GET", f"/history/?prefix=model/&limit=40{query}{after}").json()
        found += page["changes"]
    return sorted(found, key=lambda change: (change["revision"], change["key"]))


class Model:
    def __init__(self):
        self.changes = []

    def last(self, key, revision=float("inf")):
        absent = Change(0, key, None, False, *[None] * 4)
        return next((c for c in reversed(self.changes) if c.key == key and c.revision <= revision), absent)

    def plan(self, past, writer):
        """Returns the values that a revert writes, the keys that it skips, and its exit code."""
        later = [change for change in self.changes if change.revision > past]
        writes, skipped, conflicts = {}, set(), set()
        if writer and any(change.writer == UNKNOWN for change in later):
            return {}, None, 1
        if writer and not any(change.writer == writer for change in later):
            return {}, set(), 3
        for key in KEYS:
            own = [c.revision for c in later if c.key == key and c.writer == writer]
            others = [c.revision for c in later if c.key == key and c.writer not in (writer, EXPIRY)]
            if writer and not own:
                continue
            run = [revision for revision in own if not any(revision < other < own[-1] for other in others)]
            target = self.last(key, run[0] - 1 if writer else past)
            if target.value == self.last(key).value:
                continue
            if writer and others and others[-1] > own[-1]:
                conflicts.add(key)
            elif target.has_ttl:
                skipped.add(key)
            else:
                writes[key] = target.value
        return writes, skipped | conflicts, 4 if conflicts else 3 if skipped and not writes else 0


class Run:
    def __init__(self, cluster):
        self.cluster, self.model, self.random = cluster, Model(), random.Random(SEED)
        self.is_old = RELEASE is not None
        self.tokens = {ROOT: cluster.token}
        rules = {"rules": ["allow write *", "allow list *"]}
        for name in "first", "second":
            self.tokens["token", name] = must(self.any_node(), "PUT", "/access/tokens/" + name, rules).json()["token"]

    def any_node(self):
        nodes = self.cluster.running()
        return nodes[int(self.random.random() * len(nodes))]

    # --- clients ---

    def record(self, revision, values, writer, sent, has_ttl=False):
        for key, value in sorted(values.items()):
            if value is not None or self.model.last(key).value is not None:
                self.model.changes.append(Change(revision, key, value, has_ttl, UNKNOWN if self.is_old else writer,
                                                 sent, time.time(), not self.is_old))

    def transact(self, operations, values, has_ttl=False):
        writer, sent = self.random.choice(list(self.tokens)), time.time()
        answer = must(self.any_node(), "POST", "/txn", {"then": operations}, headers=once(), token=self.tokens[writer])
        self.record(answer.json()["revision"], values, writer, sent, has_ttl)

    def newest_revision(self):
        return must(self.any_node(), "GET", "/history/?prefix=model/&limit=1").json()["changes"][0]["revision"]

    def write(self, count=8):
        for _ in range(count):
            dice, keys = self.random.random(), self.random.sample(KEYS, self.random.randint(1, 2))
            if dice < 0.25:
                prefix = keys[0][:-1] if dice < 0.08 else keys[0]
                self.transact([{"delete": {"prefix": prefix}}], {key: None for key in KEYS if key.startswith(prefix)})
            else:
                values = {key: self.random.randbytes(6).hex() for key in keys}
                self.transact([{"put": {"key": key, "value": value}} for key, value in values.items()], values)
            # Pauses give some changes times of their own.
            time.sleep(self.random.choice([0, 0, 0, 0.03, 0.25]))

    def expire(self):
        key, sent, node = self.random.choice(KEYS), time.time(), self.any_node()
        self.transact([{"put": {"key": key, "value": "brief", "ttl": "1s"}}], {key: "brief"}, has_ttl=True)
        wait_for(lambda: node.get(key) is None, "the expiry")
        self.record(self.newest_revision(), {key: None}, EXPIRY, sent)

    def revert(self, writer):
        node = self.any_node()
        change = self.random.choice(self.model.changes[-40:])
        past, moment = change.revision, ["--revision", str(change.revision)]
        if self.random.random() < 0.5 and change.is_timed:
            past, moment = self.revision_at(node, change.answered), ["--time", text_of(change.answered)]
        if past is None:
            return
        writes, skipped, code = self.model.plan(past, writer)
        sent = time.time()
        result = dkvctl.run([node], "revert", "--prefix", "model/", "-o", "json", *moment,
                            *(["--by", writer[1]] if writer else []), token=self.cluster.token, code=code)
        if code == 1:
            assert "is unknown" in result.stderr, result.stderr
        else:
            rows = map(json.loads, result.stdout.splitlines())
            equal({row["key"] for row in rows if row["action"] == "skip"}, skipped)
        self.record(self.newest_revision(), writes, ROOT, sent)

    # --- checks ---

    def revision_at(self, node, moment):
        """Returns None if the node says that it does not know."""
        answer = node.ask_settled("GET", "/revision?time=" + quote(text_of(moment)))
        if answer.status in (409, 410):
            return None
        equal(answer.status, 200, answer.body)
        revision = answer.json()["revision"]
        for change in self.model.changes:
            lag_s = PRECISION_S if change.is_timed else OLD_PRECISION_S
            is_right = change.sent <= moment + PRECISION_S if change.revision <= revision else \
                change.answered >= moment - lag_s
            assert is_right, f"{node.name} gives revision {revision} for {moment}, against {change}"
        return revision

    def check_history(self, node):
        found = history_of(node)
        equal(len(found), len(self.model.changes), node.name)
        for got, change in zip(found, self.model.changes):
            equal((got["revision"], got["key"], got.get("value"), (got.get("by_kind"), got.get("by"))),
                  (change.revision, change.key, change.value, change.writer), node.name)
            if change.is_timed:
                shown = seconds_of(got["time"]) if "time" in got else 0
                assert change.sent - PRECISION_S <= shown <= change.answered + PRECISION_S, (node.name, got, change)
        name = self.random.choice(list(self.tokens))[1]
        equal(history_of(node, "&by=" + name), [change for change in found if change.get("by") == name])
        times = [change["time"] for change in found if "time" in change and "by_kind" in change]
        equal(times, sorted(times), node.name)
        return times

    def check(self):
        nodes, changes = self.cluster.running(), self.model.changes
        first, *others = map(self.check_history, nodes)
        for times in others:
            equal(times, first, "the times of two nodes")
        for _ in range(12):
            at = self.random.randrange(len(changes) - 1)
            moment = self.random.uniform(changes[at].answered, changes[at + 1].answered)
            wait_for(lambda: time.time() > moment + PRECISION_S)
            revisions = {self.revision_at(node, moment) for node in nodes}
            is_timed = all(change.is_timed for change in changes[max(at - 1, 0):at + 2])
            if is_timed and moment > changes[0].answered + PRECISION_S:
                assert None not in revisions, (moment, changes[at])
            if changes[at].writer != UNKNOWN:
                equal(len(revisions), 1, f"the revisions of {moment} are {revisions}")

    def exercise(self):
        self.write()
        self.check()
        self.revert(self.random.choice(list(self.tokens)))
        self.write(3)
        self.revert(self.random.choice([None, *self.tokens]))
        self.check()

    # --- faults ---

    def lead(self, node):
        wait_for(lambda: node.ask("POST", "/cluster/leader", {"name": node.name}).status < 300, "a transfer")

    def kill_the_leader(self):
        self.cluster.leader().kill()
        self.write()
        self.cluster.start()

    def kill_all_nodes(self):
        self.expire()
        self.cluster.restart(crash=True)

    def catch_up_by_snapshot(self):
        def attempt():
            node.kill()
            self.write()
            for _ in range(40):
                self.cluster.leader().put("filler", bytes(16000))
            self.write(3)
            self.cluster.start()
            node.get("filler")
            return log_of(node).count("snapshot.installed") > installed

        node = self.any_node()
        installed = log_of(node).count("snapshot.installed")
        wait_for(attempt, "a snapshot")

    def lead_with_a_wrong_clock(self, shift_s):
        node = self.any_node()
        node.stop()
        with unittest.mock.patch.dict(os.environ, LD_PRELOAD=WORK + "/wrong_clock.so", WRONG_CLOCK_S=str(shift_s),
                                      ASAN_OPTIONS=os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"):
            self.cluster.start()
        self.lead(node)
        logged = seconds_of(log_of(node).split("\n")[-2].split()[0])
        assert abs(logged - shift_s - time.time()) < 600, "the node's clock is not shifted"
        self.write()
        self.check()
        node.kill()
        self.write(3)
        self.cluster.start()

    def lead_with_a_clock_that_is_ahead(self):
        self.lead_with_a_wrong_clock(self.random.choice([5, 3600, 10 ** 8]))

    def lead_with_a_clock_that_is_behind(self):
        self.lead_with_a_wrong_clock(-self.random.choice([5, 3600, 10 ** 8]))

    def upgrade(self):
        self.write()
        self.cluster.await_agreement()
        self.cluster.restart()
        self.is_old = False


def survive(run, fault):
    fault()
    run.exercise()
    run.cluster.await_agreement()


def locks_of_the_old_release_stay_released(node):
    past = must(node, "GET", "/revision").json()["revision"]
    equal(must(node, "DELETE", "/kv/?prefix=lock/").json()["deleted"], 3)
    dkvctl.run([node], "revert", "--prefix", "lock/", "--leased", "--revision", str(past), token=node.cluster.token,
               code=3)


def upgrade(tap, run):
    lease = must(run.any_node(), "POST", "/leases", {"ttl": "1h"}).json()["id"]
    for node in run.cluster.nodes:
        must(node, "POST", f"/lock/lock/{node.name}?lease={lease}", "")
    tap.run(survive, run, run.upgrade, name="upgrade all nodes")
    tap.run(locks_of_the_old_release_stay_released, run.any_node())


def main():
    if RELEASE and not os.path.exists(RELEASE + "/sbin/dkvd"):
        print(f"1..0 # SKIP {RELEASE} has no release")
        return
    tap, cluster = Tap(), MixedCluster(3, SETTINGS, {"n3": {"storage.plugin": "trie"}}, tokens=True)
    note(f"TEST_SEED={SEED}")
    subprocess.run(["cc", "-shared", "-fPIC", "-o", WORK + "/wrong_clock.so",
                    SRCDIR + "/tests/integration/harness/wrong_clock.c"], check=True)
    for node in cluster.nodes:
        node.start(release=RELEASE)
    with cluster:
        run = Run(cluster)
        run.write()
        if RELEASE:
            upgrade(tap, run)
        faults = ROUNDS * [run.kill_the_leader, run.kill_all_nodes, run.catch_up_by_snapshot,
                           run.lead_with_a_clock_that_is_ahead, run.lead_with_a_clock_that_is_behind]
        for fault in run.random.sample(faults, len(faults)):
            if not tap.failed:
                tap.run(survive, run, fault, name=fault.__name__)
    tap.finish()


main()
