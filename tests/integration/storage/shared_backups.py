"""Staging shares a backup directory and an archive with production, and has the same names."""
import contextlib
import glob
import os
import subprocess

import dkvctl
from mixed_cluster import log_of
from nodes import WORK, Cluster, Tap, equal, tests_of, wait_for

SHARED = (f"[backup]\ndir = {WORK}/backups\ninterval = 1h\n"
          f"[archive]\nurl = file://{WORK}/archive\nencrypt = no\n")


def ctl(cluster, *words, code=0):
    done = subprocess.run([os.environ["TEST_DKVCTL"], "--endpoints", cluster.nodes[0].url, *words],
                          env=dkvctl.environment(cluster.token), stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    equal(done.returncode, code, done.stdout)
    return done.stdout


def test_a_purge_does_not_tell_to_delete_the_other_clusters_copies():
    identity = production.nodes[0].ask("GET", "/node").json()["identity"]
    printed = ctl(staging, "purge", "--yes", code=1)
    assert "the archive belongs to another cluster" in printed
    paragraphs = [text for text in printed.split("\n\n") if text.startswith("These") and identity[:12] in text]
    equal([("another cluster" in text, "delete" in text) for text in paragraphs], [(True, False)] * 2, paragraphs)


def test_a_restore_takes_the_other_clusters_tokens_only_on_request():
    def warns(*flags):
        return "tokens and users will open this cluster" in ctl(staging, "snapshot", "restore", *flags, path, code=2)

    path = WORK + "/production.backup"
    ctl(production, "snapshot", "save", path)
    assert not warns()
    ctl(production, "token", "create", "app", "allow read *")
    ctl(production, "snapshot", "save", path)
    equal((warns(), warns("--with-tokens")), (False, True))
    assert "tokens were kept" in ctl(staging, "snapshot", "restore", "--yes", path)
    with open(path, "rb") as file:
        equal(staging.nodes[0].ask_settled("PUT", "/snapshot", file.read()).json()["tokens"], "kept")
    assert "app" not in ctl(staging, "token", "list")
    ctl(staging, "snapshot", "restore", "--yes", "--with-tokens", path)
    assert "app" in ctl(staging, "token", "list")


def test_a_backup_that_loses_its_unfinished_file_names_the_cause():
    def is_named():
        # The file lasts too briefly for a real purge to hit it.
        for _ in range(2000):
            for path in glob.glob(WORK + "/often/*.tmp"):
                with contextlib.suppress(FileNotFoundError):
                    os.remove(path)
        return "purge of a cluster with the same names" in log_of(often.nodes[0])

    with Cluster(1, conf=f"[backup]\ndir = {WORK}/often\ninterval = 1s\n") as often:
        for key in "abcdefgh":
            often.nodes[0].put(key, os.urandom(500_000))
        wait_for(is_named)


tap = Tap()
os.mkdir(WORK + "/archive")
with Cluster(1, conf=SHARED, tokens=True) as production:
    ctl(production, "archive", "flush")
    wait_for(lambda: glob.glob(WORK + "/backups/*.backup"), "a backup")
    with Cluster(1, conf=SHARED + "restore = no\n", tokens=True) as staging:
        for test in tests_of(dict(globals())):
            tap.run(test)
tap.finish()
