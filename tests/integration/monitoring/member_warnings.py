"""The warnings of one member show on all nodes, in the metric and in dkvctl."""
import json
import os
import pathlib
import subprocess

from nodes import PATIENCE_S, Cluster, Tap, equal, tests_of, wait_for


class BackupCluster(Cluster):
    """Only n3 has a backup directory, whose name is no plain text.  Only n1 has workers."""

    def backups(self):
        return pathlib.Path(self.directory, "<b>\u202ebackups")

    def configuration(self, node):
        own = {"n1": "[threads]\nworkers = 2\n", "n2": "[threads]\nworkers = 0\n",
               "n3": f"[backup]\ninterval = 1h\ndir = {self.backups()}\n"}
        return super().configuration(node) + own[node.name]


def backup_warnings(owner):
    """A busy or full machine may cause warnings of other kinds."""
    return [(w["member"], w["kind"], w["stale"]) for w in owner["warnings"] if w["kind"].startswith("backup")]


def wait_for_warnings(node, path, wanted):
    wait_for(lambda: backup_warnings(node.ask_settled("GET", path).json()) == wanted, f"{wanted} in {path}")


def check_metric(node, source, value):
    line = f'dkv_warnings{{member="n3",kind="backup_dir_missing",source="{source}"}} {value}\n'
    wait_for(lambda: line.encode() in node.ask("GET", "/metrics").body, line)


def status(node, *words):
    command = [os.environ["TEST_DKVCTL"], "--endpoints", node.url, "--timeout", f"{PATIENCE_S}s", "status", *words]
    return subprocess.run(command, capture_output=True, text=True).stdout


def test_a_warning_spreads_turns_stale_and_ends():
    fresh, stale = [("n3", "backup_dir_missing", False)], [("n3", "backup_dir_missing", True)]
    cluster = BackupCluster(3)
    disk, away = pathlib.Path(cluster.directory, "disk"), pathlib.Path(cluster.directory, "away")
    disk.mkdir(0o700)
    cluster.backups().symlink_to(disk)
    with cluster:
        n1, n2, n3 = cluster.nodes
        check_metric(n3, "self", 0)
        disk.rename(away)
        for node in cluster.nodes:
            wait_for_warnings(node, "/node", fresh)
            wait_for_warnings(node, "/cluster", fresh)
            check_metric(node, "self" if node is n3 else "peer", 1)
        wait_for(lambda: all(m["timing"] for m in n1.ask_settled("GET", "/cluster").json()["members"]), "timings")
        wait_for(lambda: b'dkv_member_sync_seconds{member="n3"}' in n1.ask("GET", "/metrics").body, "their metric")
        equal([backup_warnings(row) for row in json.loads(status(n1, "-o", "json"))["members"]], [[], [], fresh])
        text = status(n1)
        equal((text.count("Warning: n3 cannot save backups"), "\u202e" in text), (1, False), text)

        n3.stop()
        wait_for_warnings(n1, "/node", stale)
        wait_for_warnings(n2, "/node", stale)
        check_metric(n1, "stale", 1)
        assert "Warning: Last heard from n3 " in status(n1)

        away.rename(disk)
        n3.start()
        wait_for_warnings(n1, "/node", [])


def text_of(node, kind):
    return "".join(w["text"] for w in node.ask("GET", "/node").json()["warnings"] if w["kind"] == kind)


def test_unwritable_and_corrupted_state_files_are_named():
    with Cluster(1, conf="[cluster]\nauto_join = yes") as cluster:
        n1 = cluster.nodes[0]
        obstacle, path = pathlib.Path(n1.path, "NODE.tmp", "obstacle"), pathlib.Path(n1.path, "NODE")
        n1.stop()
        path.write_text(path.read_text().replace("n1", "n3", 1))
        cluster.start()
        assert "state file NODE corrupted" in text_of(n1, "state_file_corrupted")
        obstacle.mkdir(parents=True)
        n2 = cluster.start_joining()
        wait_for(n2.is_ready, "the new member")
        wait_for(lambda: "n1 cannot write its state file NODE" in text_of(n2, "state_file_failing"), "the warning")


tap = Tap()
for test in tests_of(dict(globals())):
    tap.run(test)
tap.finish()
