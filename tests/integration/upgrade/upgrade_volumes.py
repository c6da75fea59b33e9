"""The files PLACE-* of each version guard their volumes. --make-sample VERSION [PREFIX] writes a sample."""
# needs: plugin:lmdb namespace:mount
import contextlib
import os
import subprocess
import sys
from pathlib import Path

from mixed_cluster import log_of
from nodes import SRCDIR, Cluster, Tap, equal, wait_for

# The files are named after these paths, whose parent is hidden during the test.
STORE, BACKUPS, LOGS = Path("/var/opt/store"), Path("/var/opt/backups"), Path("/var/opt/logs")
CONF = (f'[storage "lmdb"]\npath = {STORE}/dkv/n1/lmdb\n[backup]\ndir = {BACKUPS}/dkv/n1\ninterval = 1h\n'
        f"[log]\nfile = {LOGS}/dkv.log\n")


def sample(version):
    return f"{SRCDIR}/tests/integration/samples/places_{version}.tar.xz"


def mount(point):
    point.mkdir(exist_ok=True)
    subprocess.run(["mount", "-t", "tmpfs", "none", point], check=True)


@contextlib.contextmanager
def own_mount_points():
    mount(STORE.parent)
    for point in STORE, BACKUPS, LOGS:
        point.mkdir()
    try:
        yield
    finally:
        subprocess.run(["umount", "--lazy", STORE.parent], check=True)


def backup_of(node):
    return node.ask("GET", "/node").json()["backup"]


def test_only_absent_volumes_are_refused(version):
    cluster = Cluster(1, "lmdb", CONF)
    node, = cluster.nodes
    subprocess.run(["tar", "-C", cluster.directory, "--no-same-owner", "-xJf", sample(version)], check=True)
    equal([place.read_text()[0] for place in Path(node.path).glob("PLACE-*")], [version] * 3)
    with own_mount_points():
        node.start()
        wait_for(lambda: f"{LOGS} was on a volume" in log_of(node), "the wait for the log's volume")
        node.stop()
        mount(LOGS)
        node.start()
        log = LOGS / "dkv.log"
        wait_for(lambda: log.exists() and f"{STORE}/dkv/n1/lmdb was on a volume" in log.read_text(), "the next wait")
        equal(os.listdir(STORE), [])
        mount(STORE)
        with cluster:
            equal(node.get("key"), b"value")
            assert f"{BACKUPS}/dkv/n1 was on a volume" in wait_for(lambda: backup_of(node)["error"], "the refusal")
            equal(os.listdir(BACKUPS), [])
            mount(BACKUPS)
            wait_for(lambda: backup_of(node)["file"], "a backup on the new volume")


def make_sample(version, release=None):
    cluster = Cluster(1, "lmdb", CONF)
    node, = cluster.nodes
    with own_mount_points():
        for point in STORE, BACKUPS, LOGS:
            mount(point)
        for point in STORE, BACKUPS:
            os.makedirs(point / "dkv/n1")
        node.start(release)
        with cluster:
            node.put("key", "value")
            wait_for(lambda: len(list(Path(node.path).glob("PLACE-" + "?" * 16))) == 3, "all three files")
    subprocess.run(["tar", "-C", cluster.directory, "--numeric-owner", "-ScJf", sample(version), "n1"], check=True)


if sys.argv[1:2] == ["--make-sample"]:
    make_sample(*sys.argv[2:])
else:
    tap = Tap()
    for version in "1", "2":
        tap.run(test_only_absent_volumes_are_refused, version, name=f"version_{version}_refuses_only_absent_volumes")
    tap.finish()
