"""Debian's package index outlives all nodes, through an archive in S3.

The steps build on each other.  STANZAS limits the number of packages.
"""
# needs: curl apt-cache module:swift
import itertools
import json
import os
import shutil
import subprocess
import threading
import time
from http.client import HTTPException

from buckets import Archive, Server, dkvctl, expect, flush, new_directory, new_file
from nodes import Cluster, Tap, equal, note, wait_for

INTERVAL_S = 1
# An upload gets so long, on a machine that runs other tests too.
UPLOAD_S = 10


def read_index():
    stanzas = subprocess.check_output(["apt-cache", "dumpavail"], text=True).strip().split("\n\n")
    assert len(stanzas) > 1000, "the package lists are empty; run apt-get update"
    return {"packages/" + stanza.split()[1]: stanza for stanza in stanzas[:int(os.environ.get("STANZAS", 1e9))]}


def export(node, prefix):
    lines = expect(dkvctl(node, "export", "--leased", prefix), 0).split("\n")
    return {item["key"]: item["value"] for item in (json.loads(line) for line in lines if line.startswith("{"))}


def revision_of(answer):
    return int(answer.headers["ETag"].strip('"'))


class Writer(threading.Thread):
    """Writes to all nodes in turn, and notes the time and revision of each acknowledged key."""

    def __init__(self, cluster, token, prefix):
        super().__init__(daemon=True)
        self.cluster, self.token, self.prefix = cluster, token, prefix
        self.acknowledged, self.ending = {}, threading.Event()
        self.start()

    def run(self):
        for number, node in enumerate(itertools.cycle(self.cluster.nodes)):
            if self.ending.wait(0.01):
                return
            key = f"{self.prefix}{number}"
            try:
                answer = node.ask("PUT", f"/kv/{key}{'?ttl=1h' if number % 2 else ''}", key, token=self.token)
            except (OSError, HTTPException):
                continue
            if answer.status == 201:
                self.acknowledged[key] = time.monotonic(), revision_of(answer)

    def finish(self):
        self.ending.set()
        self.join()
        return self.acknowledged


class Story:
    def __init__(self, cluster, archive):
        self.cluster, self.archive, self.node, self.index = cluster, archive, cluster.nodes[0], read_index()
        self.token = self.node.ask_settled("PUT", "/access/tokens/app", {"rules": ["allow write app/"]}).json()["token"]
        self.lease = self.node.ask_settled("POST", "/leases", {"ttl": "2h"}).json()["id"]
        self.node.put("leased", "value", "?lease=" + self.lease)

    def kill_leader(self):
        self.cluster.leader().kill()
        self.cluster.leader()
        self.cluster.start()

    def lose_all_nodes(self):
        for node in self.cluster.nodes:
            node.process.kill()
        for node in self.cluster.nodes:
            node.kill()
            shutil.rmtree(node.path)

    def check_new_cluster(self, acknowledged, due):
        """Returns the keys that were lost, none of which was acknowledged before `due`."""
        self.cluster.start()
        assert export(self.node, "packages/") == self.index
        found = export(self.node, "app/")
        lost = [key for key in acknowledged if found.get(key) != key]
        equal([key for key in lost if acknowledged[key][0] < due], [])
        equal(self.node.ask_settled("GET", "/kv/leased").headers["Dkv-Lease"], self.lease)
        equal(self.node.ask_settled("POST", f"/leases/{self.lease}/renew").status, 200)
        answer = self.node.ask_settled("PUT", "/kv/app/next", "", token=self.token)
        assert revision_of(answer) > max(revision for _, revision in acknowledged.values())
        return lost

    def a_crash_of_all_nodes_loses_only_the_last_interval(self):
        writer = Writer(self.cluster, self.token, "app/crash/")
        lines = [json.dumps({"key": key, "value": value}) for key, value in self.index.items()]
        for part in range(3):
            expect(dkvctl(self.node, "import", new_file("\n".join(lines[part::3]))), 0)
            self.kill_leader()
        time.sleep(INTERVAL_S + UPLOAD_S + 2)
        crash = time.monotonic()
        self.lose_all_nodes()
        acknowledged = writer.finish()
        lost = self.check_new_cluster(acknowledged, crash - INTERVAL_S - UPLOAD_S)
        note(f"{len(self.index)} packages; {len(lost)} of {len(acknowledged)} other writes were lost, the oldest "
             f"{max((crash - acknowledged[key][0] for key in lost), default=0):.2f} s before the crash")

    def after_a_flush_it_loses_nothing(self):
        writer = Writer(self.cluster, self.token, "app/flush/")
        self.kill_leader()
        wait_for(lambda: len(writer.acknowledged) > 200)
        acknowledged = writer.finish()
        flush(self.cluster.follower())
        self.lose_all_nodes()
        self.check_new_cluster(acknowledged, time.monotonic())

    def an_extraction_undoes_a_mistaken_delete(self):
        backup = new_directory() / "backup"
        before = revision_of(self.node.ask_settled("PUT", "/kv/before", ""))
        expect(dkvctl(self.node, "del", "--yes", "--prefix", "packages/"), 0)
        expect(dkvctl(self.node, "export", "packages/"), 3)
        flush(self.node)
        note(expect(self.archive.dkvd("--archive-list"), 0))
        expect(self.archive.dkvd("--archive-extract", backup, "--revision", str(before)), 0)
        expect(dkvctl(self.node, "snapshot", "restore", "--yes", "--end-locks", backup), 0)
        assert export(self.node, "packages/") == self.index


def main():
    tap = Tap()
    with Server() as server:
        archive = Archive(server, interval=f"{INTERVAL_S}s", restore="if-present")
        with Cluster(3, "lmdb", archive.conf(), tokens=True) as cluster:
            story = Story(cluster, archive)
            tap.run(story.a_crash_of_all_nodes_loses_only_the_last_interval)
            tap.run(story.after_a_flush_it_loses_nothing)
            tap.run(story.an_extraction_undoes_a_mistaken_delete)
    tap.finish()


main()
