"""This version lists, extracts and continues the sample of each version of the archive's format.

A sample has two encrypted timelines.  The second continues the first, and deletes a key.
Sample 1 is from release 0.4, sample 2 also has claims, and sample 3 has its times in the entries.
The arguments `make FILE` write a new sample.
"""
# stages: gcc full:asan tsan
import contextlib
import os
import re
import shutil
import subprocess
import sys
import tarfile
import time
from datetime import datetime
from pathlib import Path
from unittest import mock

from buckets import Archive, dkvctl, expect, flush, new_directory, run
from clocks import HOUR_S, shifted_clock
from nodes import SRCDIR, Cluster, Tap, equal, tests_of, wait_for

ONCE = {"Idempotency-Key": "once"}


def found(archive, restore, count=1):
    return Cluster(count, conf=archive.conf(restore=restore) + "[raft]\nelection_timeout = 1s\n")


def make(path):
    def anonymous(member):
        member.uid, member.gid, member.uname, member.gname = 0, 0, "", ""
        return member

    archive = Archive()
    with found(archive, "no") as cluster:
        node = cluster.nodes[0]
        flush(node)
        node.put("deleted", "old")
        node.put("leased", "held", "?ttl=24h")
        node.stop()
    with found(archive, "required") as cluster:
        node = cluster.nodes[0]
        equal(node.ask("PUT", "/kv/plain", "new", ONCE).status, 201)
        equal(node.ask("DELETE", "/kv/deleted").status, 204)
        node.stop()
    with tarfile.open(path, "w:xz") as sample:
        sample.add(archive.directory, ".", filter=anonymous)


def unpack(sample):
    archive = Archive()
    expect(run("tar", "-C", archive.directory, "--no-same-owner", "-xJf", sample), 0)
    return archive


def test_a_parent_is_pruned_once_its_child_is_old_enough(sample):
    archive = unpack(sample)
    with found(archive, "required") as cluster:
        node = cluster.nodes[0]
        wait_for(lambda: node.put("plain", "newer") or flush(node) and
                 archive.dkvd("--archive-prune", retain="1s")[1].count("objects") == 2)
    expect(archive.dkvd("--archive-prune", "--yes", retain="1s"), 0, "removed 2 of 3")
    expect(archive.dkvd("--archive-extract", new_directory() / "backup"), 0, " keys")


def test_the_listed_revisions_and_times_are_extracted(sample):
    archive, file = unpack(sample), new_directory() / "backup"
    listing = expect(archive.dkvd("--archive-list"), 0, "(latest)")
    parent = re.search(r"continues (\w+)", listing)[1]
    old, new = re.findall(r"revisions (\d+) to (\d+), (\S+) to (\S+)", listing)
    for flags, result in (([], f"revision {new[1]}, 2 keys"),
                          (["--revision", str(int(new[1]) - 1)], ", 3 keys"),
                          (["--revision", old[0]], ", 0 keys"),
                          (["--time", old[3]], f"revision {old[1]}, 2 keys"),
                          (["--timeline", parent], f"revision {old[1]}, 2 keys")):
        expect(archive.dkvd("--archive-extract", file, "--overwrite", *flags), 0, "loading the base", result)
    before = file.read_bytes()
    for flags, code, error in ((["--revision", new[1] + "0"], 65, "the last good revision is " + new[1]),
                               (["--time", "2001-01-01T00:00:00Z"], 65, "does not reach back"),
                               (["--timeline", "0" * 32], 65, "no timeline"),
                               (["--revision", "-1"], 64, "--revision"),
                               (["--time", "noon"], 64, "--time")):
        expect(archive.dkvd("--archive-extract", file, *flags), code, error)
    equal((os.listdir(file.parent), file.read_bytes()), ([file.name], before))


def test_an_earlier_state_replaces_only_an_extraction_of_the_same_cluster(sample):
    archive, file = unpack(sample), new_directory() / "backup"
    newest = re.search(r"revision (\d+), 2 keys", expect(archive.dkvd("--archive-extract", file), 0))[1]
    expect(archive.dkvd("--archive-extract", file, "--revision", str(int(newest) - 1)), 0, ", 3 keys")
    parent = re.search(r"continues (\w+)", archive.dkvd("--archive-list")[1])[1]
    replaced = file.read_bytes()
    expect(archive.dkvd("--archive-extract", file, "--timeline", parent), 0, "another cluster")
    equal(file.with_name("backup.kept-1").read_bytes(), replaced)


def test_a_key_has_the_rest_of_its_ttl_soon_after_the_sample_was_made(sample):
    archive = unpack(sample)
    last = re.findall(r"revisions \d+ to \d+, \S+ to (\S+)", expect(archive.dkvd("--archive-list"), 0))[-1]
    shift_s = int(datetime.fromisoformat(last).timestamp() + 4 * HOUR_S - time.time())
    with mock.patch.dict(os.environ, shifted_clock(shift_s)), found(archive, "required") as cluster:
        answer = cluster.nodes[0].ask_settled("GET", "/kv/leased")
        equal((answer.body, round(int(answer.headers["Dkv-Expires-In"]) / 1000 / HOUR_S)), (b"held", 20))


def test_clusters_continue_it_also_after_recover_alone(sample):
    archive = unpack(sample)
    with found(archive, "required", 2) as cluster:
        node = cluster.nodes[0]
        # Each sample is older than the TTL of its key.
        equal([node.get(key) for key in ("deleted", "leased", "plain")], [None, None, b"new"])
        equal(node.ask_settled("PUT", "/kv/plain", "new", ONCE).headers["dkv-replayed"], "true")
        flush(cluster.leader())
        for member in cluster.nodes:
            member.stop()
        subprocess.run([os.environ["TEST_DKVD"], "--recover-alone", node.path], input=b"yes\n", check=True,
                       capture_output=True)
        cluster.nodes = [node]
        cluster.start()
        node.put("alone", "yes")
        wait_for(lambda: "dkvctl archive takeover" in dkvctl(node, "status")[1], "the advice")
        expect(archive.dkvd("--archive-extract", new_directory() / "backup"), 0, ", 1 keys")
        expect(dkvctl(node, "archive", "takeover", "--yes"), 0)
    with found(archive, "required") as cluster:
        joiner = cluster.start_joining()
        equal(cluster.nodes[0].get("alone"), b"yes")
        wait_for(lambda: cluster.nodes[0].ask("POST", "/cluster/members", {"name": "n2"}).status < 300, "a join")
        cluster.start()
        flush(joiner)


def check_data_directory(sample):
    """The file has a hash of the URL, so that must be the same wherever the sample is unpacked."""
    def check():
        with contextlib.ExitStack() as stack:
            stack.callback(os.chdir, os.getcwd())
            os.chdir(archive.directory)
            return archive.dkvd("--archive-check", "--set", f"node.data_dir={data}", url="file:///proc/self/cwd")

    archive, data = unpack(sample.with_suffix(".tar.xz")), new_directory()
    shutil.copy(sample, data / "ARCHIVE")
    expect(check(), 0, "compare ok")
    max(archive.directory.glob(sample.read_text().split()[0] + "/log/*")).unlink()
    expect(check(), 70, "has lost all after revision")


if sys.argv[1:2] == ["make"]:
    make(sys.argv[2])
else:
    tap = Tap()
    for path in sorted(Path(SRCDIR, "tests/integration/samples").glob("archive_*.tar.xz")):
        for test in tests_of(globals()):
            tap.run(test, path, name=f"{test.__name__}: {path.name}")
    tap.run(check_data_directory, Path(SRCDIR, "tests/integration/samples/archive_2.ARCHIVE"),
            name="the file ARCHIVE is read")
    assert tap.count > 0, "there is no sample"
    tap.finish()
