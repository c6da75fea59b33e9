"""With the defaults, no restore, save, purge or missing volume loses data or a backup unasked."""
# needs: plugin:lmdb plugin:rocksdb strace namespace:mount
import contextlib
import json
import os
import re
import shlex
import shutil
import subprocess
from pathlib import Path

from buckets import Archive, dkvctl, expect, flush, new_directory, new_file, run
from mixed_cluster import log_of
from nodes import BUILDDIR, PATIENCE_S, SRCDIR, Cluster, Tap, equal, tests_of, wait_for

FAILED, DATA, DAMAGE, CONFIG = 1, 65, 70, 78


def save(node, path=None):
    path = path or new_directory() / "backup"
    expect(dkvctl(node, "snapshot", "save", path), 0)
    return path


def lose(node):
    node.stop()
    shutil.rmtree(node.path)


def assert_waits(node, *texts):
    wait_for(lambda: all(text in dkvctl(node, "status", "-o", "json")[1] for text in texts), texts[0])
    equal(node.ask("GET", "/kv/key").status, 503)


def unmount(directory):
    """Leaves an empty directory, as a mount point is, and returns what mounts the volume again."""
    volume = directory.rename(f"{directory}.volume")
    directory.mkdir()
    return lambda: volume.replace(directory)


@contextlib.contextmanager
def bound(source, target):
    subprocess.run(["mount", "--bind", source, target], check=True)
    try:
        yield
    finally:
        subprocess.run(["umount", "--lazy", target], check=True)


def test_a_restore_is_refused_while_a_lock_is_held():
    with Cluster(2) as cluster:
        node = cluster.follower()
        node.put("price", "old")
        backup = save(node)
        node.put("price", "new")
        lease = node.ask_settled("PUT", "/kv/service?ttl=1h", "no lock").headers["dkv-lease"]
        fence = node.ask_settled("POST", "/lock/job?ttl=1h", "").json()["fence"]
        expect(dkvctl(node, "snapshot", "restore", "--yes", backup), FAILED, '"job"', "--end-locks")
        equal(node.ask_settled("DELETE", f"/lock/job?fence={fence}").status, 204)

        ticket = f"/kv/elected/{int(lease, 16):x}"
        node.ask_settled("PUT", f"{ticket}?lease={lease}", "as etcd's clients lock")
        assert "elected/" in node.ask_settled("PUT", "/snapshot", backup.read_bytes()).json()["detail"]
        equal((node.get("price"), json.loads(dkvctl(node, "snapshot", "list", "-o", "json")[1])), (b"new", []))
        node.ask_settled("DELETE", ticket)
        expect(dkvctl(node, "snapshot", "restore", "--yes", backup), 0)

        node.ask_settled("POST", "/lock/job?ttl=1h", "")
        expect(dkvctl(node, "snapshot", "restore", "--yes", "--end-locks", backup), 0)
        equal((node.get("price"), node.ask_settled("GET", "/kv/job").status), (b"old", 404))

        # The lock comes back with the replaced data, and is still known as one.
        newest = json.loads(dkvctl(node, "snapshot", "list", "-o", "json")[1])
        replaced = max(newest, key=lambda entry: entry["revision"])["file"]
        expect(dkvctl(node, "snapshot", "restore", "--yes", replaced), 0)
        expect(dkvctl(node, "snapshot", "restore", "--yes", backup), FAILED, '"job"')


@contextlib.contextmanager
def job(node, name, code=0):
    """Yields a shell that runs under the lock, which has to end with that code."""
    process = subprocess.Popen([BUILDDIR + "/dkvctl", "lock", "--ttl", "4m", name, "--", "sh"], text=True,
                               env={**os.environ, "DKVCTL_ENDPOINTS": node.url, "DKVCTL_TIMEOUT": "2m"},
                               stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def under_lock(*words):
        print(shlex.join(map(str, words)), '2>&1; echo "exit $?"', file=process.stdin, flush=True)
        printed = ""
        while not (line := process.stdout.readline()).startswith("exit "):
            assert line, printed
            printed += line
        return int(line.split()[1]), printed

    try:
        yield under_lock
    finally:
        process.communicate("")
    equal(process.returncode, code)


def lock_of(node, name):
    answer = node.ask_settled("GET", "/kv/" + name)
    return answer.status, answer.body, answer.headers["etag"], answer.headers["dkv-lease"]


def test_a_restore_keeps_the_lock_that_it_runs_under():
    restore = BUILDDIR + "/dkvctl", "snapshot", "restore", "--yes"
    with Cluster(1) as production, Cluster(2, "lmdb") as staging:
        source, node = production.nodes[0], staging.follower()
        source.put("price", "of production")
        source.ask_settled("POST", "/lock/refresh?ttl=1h", "production")
        backup = save(source)
        with contextlib.ExitStack() as later, job(node, "refresh") as run:
            run("true")
            held = lock_of(node, "refresh")
            run_next = later.enter_context(job(staging.leader(), "refresh"))
            wait_for(lambda: node.ask_settled("GET", "/locks").json()["locks"][0]["waiter_count"] == 1)
            printed = expect(run(*restore, backup), 0, 'Kept the lock "refresh"')
            equal((node.get("price"), lock_of(node, "refresh")), (b"of production", held), printed)

            # This backup has the same lock, and another key on its lease.
            node.put("status", "running", "?lease=" + held[3])
            expect(run(*restore, save(node)), 0)
            equal((node.get("status"), lock_of(node, "refresh")), (b"running", held))

            node.ask_settled("POST", "/lock/other?ttl=1h", "")
            expect(run(*restore, backup), FAILED, '"other"', "--end-locks")
            expect(run(*restore, "--end-locks", backup), 0)
            for each in staging.nodes:
                each.kill()
            staging.start()
            equal((node.get("other"), node.get("status"), lock_of(node, "refresh")), (None, None, held))
            equal(node.ask_settled("POST", f"/leases/{held[3]}/renew").status, 200)
            fence = int(run("printenv", "DKVCTL_FENCE")[1])
            staging_jobs = later.pop_all()
        with staging_jobs:
            assert int(run_next("printenv", "DKVCTL_FENCE")[1]) > fence


def test_a_restore_keeps_only_a_lock_that_its_client_holds():
    restore = BUILDDIR + "/dkvctl", "snapshot", "restore", "--yes"
    with Cluster(1) as production, Cluster(1) as staging:
        source, node = production.nodes[0], staging.nodes[0]
        source.put("price", "of production")
        backup = save(source)
        with job(source, "refresh") as run:
            assert "Kept" not in expect(run(*restore, "--endpoints", node.url, backup), 0)
        node.ask_settled("DELETE", "/kv/price")
        with job(node, "price") as run:
            expect(run(*restore, backup), FAILED, "permanent key", "another name")

        fence = node.ask_settled("POST", "/lock/job?ttl=1h", "").json()["fence"]
        data = node.ask_settled("PUT", "/kv/session?ttl=1h", "").headers["etag"].strip('"')
        for query, status in (("keep_lock=job", 400), (f"fence={fence}", 400), (f"keep_lock=%00l&fence={fence}", 400),
                              (f"keep_lock=job&fence={fence + 1}&locks=end", 412),
                              (f"keep_lock=absent&fence={fence}&locks=end", 412),
                              (f"keep_lock=session&fence={data}&locks=end", 412)):
            equal(node.ask_settled("PUT", "/snapshot?" + query, backup.read_bytes()).status, status, query)
        path = f"/snapshot?keep_lock=job&fence={fence}"
        equal(node.ask_settled("PUT", path, backup.read_bytes()[:-1]).status, 400)
        equal(node.get("price"), None)
        answer = node.ask_settled("PUT", path, backup.read_bytes()).json()
        assert answer["backup"]["revision"] < fence and answer["keys"] == 2, answer
        equal(node.ask_settled("DELETE", f"/lock/job?fence={fence}").status, 204)


def test_a_restore_that_cannot_keep_its_lock_goes_on_as_without_one():
    restore = BUILDDIR + "/dkvctl", "snapshot", "restore", "--yes"
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        node.put("price", "saved")
        backup = save(node)
        node.ask_settled("DELETE", "/kv/price")
        with job(node, "price", FAILED) as run:
            assert "Kept" not in expect(run(*restore, "--end-locks", backup), 0, "permanent key")
        equal(node.get("price"), b"saved")

        node.put("price", "changed")
        with job(node, "refresh", FAILED) as run:
            run("true")
            node.ask_settled("DELETE", "/kv/refresh")
            node.ask_settled("POST", "/lock/refresh?ttl=1h", "the next job")
            expect(run(*restore, backup), FAILED, "is not held", "--end-locks")
            node.ask_settled("DELETE", "/kv/refresh")
            equal(node.get("price"), b"changed")
            expect(run(*restore, backup), 0, "is not held")
        equal((node.get("price"), node.get("refresh")), (b"saved", None))


def test_a_restore_is_refused_while_a_granted_lease_has_keys():
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        backup = save(node)
        node.put("session", "", "?ttl=1h")
        node.ask_settled("POST", "/leases", {"ttl": "1h"})
        expect(dkvctl(node, "snapshot", "restore", "--yes", backup), 0)
        leases = [node.ask_settled("POST", "/leases", {"ttl": "1h"}).json()["id"] for _ in range(5)]
        node.put("leader", "first", "?lease=" + leases[3])
        expect(dkvctl(node, "snapshot", "restore", "--yes", backup), FAILED, leases[3], "--end-locks")
        equal(node.get("leader"), b"first")
        expect(dkvctl(node, "snapshot", "restore", "--yes", "--end-locks", backup), 0)


def test_a_restore_opens_no_closed_keys_unasked():
    closed = SRCDIR + "/tests/integration/samples/users_0.4.backup"
    with Cluster(1) as cluster, Cluster(1, tokens=True) as guarded:
        node = cluster.nodes[0]
        expect(dkvctl(node, "snapshot", "restore", "--yes", closed), FAILED, "--with-tokens", "--without-tokens")
        expect(dkvctl(node, "snapshot", "restore", "--yes", "--without-tokens", closed), 0, "were kept")
        expect(dkvctl(node, "snapshot", "restore", "--yes", "--with-tokens", closed), 0)
        wait_for(lambda: node.ask("GET", "/kv/key").status == 401, "the closed cluster")
        expect(dkvctl(guarded.nodes[0], "snapshot", "restore", "--yes", closed), 0, "were kept")


def files_beside(path):
    return {each.name: each.read_bytes() for each in path.parent.iterdir()}


def save_traced(node, path, injection):
    return subprocess.Popen(["strace", "-o", os.devnull, "-e", f"inject={injection}", BUILDDIR + "/dkvctl",
                             "--endpoints", node.url, "--timeout", "2m", "snapshot", "save", path],
                            env={**os.environ, "LSAN_OPTIONS": "detect_leaks=0"}, text=True,
                            stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)


def outcome(process):
    printed = process.communicate()[1]
    return process.returncode, printed


def test_the_backup_of_another_cluster_is_kept():
    archive = Archive()
    with Cluster(1, conf=archive.conf(restore="if-present")) as cluster:
        node = cluster.nodes[0]
        node.put("key", "value")
        backup = save(node, save(node, new_file("")))
        flush(node)
        expect(archive.dkvd("--archive-extract", backup), 0)
        lost = backup.read_bytes()
        equal(files_beside(backup), {backup.name: lost})
        lose(node)
        cluster.start()
        flush(node)
        for write, refusal in ((lambda *words: dkvctl(node, "snapshot", "save", *words), FAILED),
                               (lambda *words: archive.dkvd("--archive-extract", *words), DATA)):
            path = new_directory() / "b"
            path.write_bytes(lost)
            expect(write(path), 0, "another cluster", f"{path}.kept-1")
            assert "kept" not in expect(write(path), 0)
            files = files_beside(path)
            assert files.pop("b") != lost
            equal(files, {"b.kept-1": lost})

            for number in range(2, 7):
                path.with_name(f"b.kept-{number}").write_text("older")
            path.write_bytes(lost)
            expect(write(path), 0, "b.kept-7")
            for content, why in (lost, "7 such files are kept"), (b"notes", "no intact backup"):
                path.write_bytes(content)
                files = files_beside(path)
                expect(write(path), refusal, why, "--overwrite")
                equal(files_beside(path), files)
                expect(write(path, "--overwrite"), 0)
                equal(files_beside(path).keys(), files.keys())
            path.write_bytes(lost)
            path.with_name("b.kept-3").unlink()
            expect(write(path), 0, "b.kept-3")


def test_no_failure_and_no_second_job_loses_the_backup_of_another_cluster():
    with Cluster(1) as first, Cluster(1) as second:
        path = save(first.nodes[0])
        old = files_beside(path)
        for injection in "syncfs:error=EIO", "/^rename:error=EIO:when=1":
            expect(outcome(save_traced(second.nodes[0], path, injection)), FAILED, "cannot write")
            equal(files_beside(path), old)
        expect(outcome(save_traced(second.nodes[0], path, "/^link:error=EPERM")), 0, "kept-1")
        equal(files_beside(path)["backup.kept-1"], old["backup"])

        # The slow job has judged the file, but has not replaced it yet, when the other one comes.
        slow = save_traced(second.nodes[0], path, "/^rename:delay_enter=1s")
        wait_for(lambda: path.with_name("backup.part-lock").exists() or slow.poll() is not None)
        first.nodes[0].put("only-in-the-first", "value")
        save(first.nodes[0], path)
        expect(outcome(slow), 0)
        assert any(b"only-in-the-first" in content for content in files_beside(path).values())


def test_a_lock_file_that_cannot_be_opened_stops_no_save():
    with Cluster(1) as first, Cluster(1) as second:
        path = save(first.nodes[0])
        lock = path.with_name("backup.part-lock")
        # Unlike another user's file, a link cannot be opened even by root.
        lock.symlink_to("absent")
        expect(dkvctl(second.nodes[0], "snapshot", "save", path), 0, "kept-1")
        lock.unlink()
        lock.touch()
        save(second.nodes[0], path)
        equal(sorted(files_beside(path)), ["backup", "backup.kept-1"])


def test_a_forgotten_source_does_not_beat_the_archive():
    source = Archive()
    with Cluster(1, conf=source.conf()) as first:
        first.nodes[0].put("key", "old")
        backup = f"[backup]\nrestore_from = {save(first.nodes[0])}\n"
        flush(first.nodes[0])
    timeline = next(source.directory.glob("*/base")).parent.name
    archive = Archive()
    for own, conf, why in (
            (archive, archive.conf(restore="if-present") + backup, "the archive has later writes"),
            (copy := Archive(), copy.conf(restore_from=source["url"]), "data of its own"),
            (source, source.conf(restore="required", restore_from=f"{source['url']}/{timeline}"), "continues it")):
        with Cluster(1, conf=conf) as cluster:
            node = cluster.nodes[0]
            equal(node.get("key"), b"old")
            node.put("key", "new")
            flush(node)
            lose(node)
            node.start()
            assert_waits(node, why, "restore_from")
            node.stop()
            cluster.conf = own.conf(restore="required")
            cluster.start()
            equal(node.get("key"), b"new")
    with Cluster(1, conf=archive.conf(restore="no") + backup) as cluster:
        equal(cluster.nodes[0].get("key"), b"old")


def test_new_nodes_do_not_pass_over_scheduled_backups():
    def start_with(conf, *why):
        for node in cluster.nodes:
            if node.process:
                node.stop()
        cluster.conf = schedule + conf
        if not why:
            return cluster.start()
        for node in cluster.nodes:
            node.start()
        return assert_waits(cluster.nodes[0], *why)

    def lose_all():
        for node in cluster.nodes:
            node.stop()
        for node in cluster.nodes:
            shutil.rmtree(node.path)

    backups = new_directory()
    schedule = f"[backup]\ndir = {backups}\ninterval = 1h\n"
    with Cluster(2) as cluster:
        node = cluster.nodes[0]
        node.put("key", "old")
        old = f"restore_from = {save(node)}\n"
        node.put("key", "new")
        equal([each.get("key") for each in cluster.nodes], [b"new"] * 2)
        start_with("")
        wait_for(lambda: len(list(backups.glob("*.backup"))) == 2, "the backups")
        newest = max(backups.glob("*.backup"), key=lambda path: int(path.stem.rpartition("-r")[2]))
        lose_all()
        start_with("", "it has backups", "backup.restore_from", "archive.restore = no")
        start_with(old, "has a newer one", "archive.restore = no")
        start_with(f"restore_from = {newest}\n")
        equal(node.get("key"), b"new")
        for conf, value in (old, b"old"), ("", None):
            lost = node.ask("GET", "/node").json()["identity"]
            lose_all()
            start_with(conf + f"[archive]\nrestore = no\npass_over = {lost}\n")
            equal(node.get("key"), value)


def test_the_scheduled_backups_of_any_one_member_count():
    backups = new_directory()
    with Cluster(2, conf=f"[backup]\ndir = {backups}\ninterval = 1h\n") as cluster:
        wait_for(lambda: len(list(backups.glob("*.backup"))) == 2, "the backups")
        kept = {path: path.read_bytes() for path in backups.glob("*.backup")}
        for holder, other in cluster.nodes, cluster.nodes[::-1]:
            for node in cluster.nodes:
                node.stop()
            for node in cluster.nodes:
                shutil.rmtree(node.path)
            for path, data in kept.items():
                path.write_bytes(data)
                if f"-{other.name}-" in path.name:
                    path.unlink()
            for node in cluster.nodes:
                node.start()
            assert_waits(other, f"with these names on {holder.name}", "archive.restore = no")


def test_an_archive_does_not_begin_anew_by_itself():
    def assert_no_upload():
        node.put("key", "value")
        wait_for(lambda: b"is empty now" in node.ask("GET", "/node").body)
        equal(os.listdir(archive.directory), [])
        wait_for(lambda: "run: dkvctl archive takeover --endpoints" in " ".join(dkvctl(node, "status")[1].split()))

    archive = Archive(interval="100ms")
    with Cluster(1, conf=archive.conf()) as cluster:
        node = cluster.nodes[0]
        flush(node)
        node.stop()
        mount = unmount(archive.directory)
        cluster.start()
        assert_no_upload()
        mount()
        flush(node)
        unmount(archive.directory)
        assert_no_upload()
        expect(dkvctl(node, "archive", "takeover", "--yes"), 0)
    expect(archive.dkvd("--archive-extract", new_directory() / "backup"), 0, ", 1 keys")


def test_an_archive_starts_over_on_a_new_volume_as_advised():
    point = new_directory()
    archive = Archive(url=f"file://{point}/dkv", interval="100ms")
    with Cluster(1, conf=archive.conf(restore="no")) as cluster:
        node = cluster.nodes[0]
        for is_first in True, False:
            with new_volume(point):
                node.put("key", "value")
                wait_for(lambda: b"mount or create it" in node.ask("GET", "/node").body)
                (point / "dkv").mkdir()
                if not is_first:
                    wait_for(lambda: b"dkvctl archive takeover" in node.ask("GET", "/node").body)
                    expect(dkvctl(node, "archive", "takeover", "--yes"), 0)
                flush(node)
                expect(archive.dkvd("--archive-extract", new_directory() / "backup"), 0, ", 1 keys")


def test_an_exposed_key_leaves_no_gap_in_the_archive():
    archive = Archive(interval="100ms")
    with Cluster(1, conf=archive.conf()) as cluster:
        node = cluster.nodes[0]
        # A new cluster claims again after its first base, and makes no check until that has succeeded.
        wait_for(lambda: len(list(archive.directory.glob("writer/*"))) > 1, "the second claim")
        node.put("key", "archived")
        flush(node)
        archive["key_file"].chmod(0o644)
        revision = expect(dkvctl(node, "put", "-o", "raw", "key", "first"), 0).strip()
        wait_for(lambda: node.ask("GET", "/node").json()["archive"]["recoverable"] is False, "the failed check")
        node.put("key", "second")
        archive["key_file"].chmod(0o600)
        flush(node)
        assert "event=archive.gap" not in log_of(node)
    expect(archive.dkvd("--archive-extract", new_directory() / "backup", "--revision", revision), 0)


def test_no_archive_begins_in_a_mount_point():
    archive = Archive()
    subprocess.run(["mount", "-t", "tmpfs", "none", archive.directory], check=True)
    try:
        expect(archive.dkvd("--archive-check"), CONFIG, "is a mount point")
        with Cluster(1, conf=archive.conf(restore="no")) as cluster:
            wait_for(lambda: b"is a mount point" in cluster.nodes[0].ask("GET", "/node").body)
        (archive.directory / "dkv").mkdir()
        expect(archive.dkvd("--archive-check", url=archive["url"] + "/dkv"), 0)
    finally:
        subprocess.run(["umount", archive.directory], check=True)


def test_a_bind_mount_is_a_mount_point_unless_it_hides_nothing():
    archive = Archive()
    with bound(new_directory(), archive.directory):
        expect(archive.dkvd("--archive-check"), CONFIG, "is a mount point")
        with bound(archive.directory, archive.directory):
            expect(archive.dkvd("--archive-check"), CONFIG, "is a mount point")
    # ReadWritePaths= of systemd does this.
    with bound(archive.directory, archive.directory):
        expect(archive.dkvd("--archive-check"), 0)


def new_volume(point):
    volume = new_directory()
    (volume / "lost+found").mkdir()
    return bound(volume, point)


def backup_of(node):
    return node.ask("GET", "/node").json()["backup"]


def assert_awaits_volume(node, path):
    """Returns the file whose removal lets the node go on without the volume."""
    known = len(log_of(node))
    node.start()
    advice = rf"{path} was on a volume that is not mounted now.* remove (\S+PLACE-\w+)"
    return wait_for(lambda: re.search(advice, log_of(node)[known:]), "the wait for the volume")[1]


class StorageOnVolume(Cluster):
    """The last node keeps its storage in `path`."""

    def __init__(self, count, storage, path):
        super().__init__(count, storage, "[snapshot]\nlog_size = 64KiB\nkeep_size = 0\n")
        self.own = f'[storage "{storage}"]\npath = {path}\n'

    def configuration(self, node):
        text = super().configuration(node).replace("segment_size = 8MiB", "segment_size = 4MiB")
        return text + (self.own if node is self.nodes[-1] else "")

    def put_only_in_storage(self, key, value):
        node = self.nodes[-1]
        node.put(key, value)
        first = min(Path(node.path).glob("wal/*.seg"))
        wait_for(lambda: node.put("filler", os.urandom(500_000)) or not first.exists(), "the compaction of the log")


def test_the_log_follows_its_volume():
    for below in "", "/var/dkv":
        point = new_directory()
        cluster = Cluster(1, conf=f"[log]\nfile = {point}{below}/dkv.log\n")
        node = cluster.nodes[0]
        with contextlib.ExitStack() as stack:
            with new_volume(point):
                os.makedirs(f"{point}{below}", exist_ok=True)
                stack.enter_context(cluster)
                node.stop()
            assert_awaits_volume(node, f"{point}{below}")
            equal(os.listdir(point), [])
            with new_volume(point):
                cluster.start()
                wait_for(lambda: os.path.getsize(f"{point}{below}/dkv.log"), "the log")
                node.stop()
            if below:
                # LogsDirectory= of systemd does this.
                os.makedirs(f"{point}{below}")
                cluster.start()


def test_backups_follow_their_volume():
    for below in "", "/nightly/dkv":
        point = new_directory()
        cluster = Cluster(1, conf=f"[backup]\ndir = {point}{below}\ninterval = 1h\n")
        node = cluster.nodes[0]
        with contextlib.ExitStack() as stack:
            with new_volume(point):
                os.makedirs(f"{point}{below}", exist_ok=True)
                stack.enter_context(cluster)
                wait_for(lambda: backup_of(node)["file"], "the first backup")
            wait_for(lambda: "not mounted now" in (backup_of(node)["error"] or ""), "the refusal")
            with new_volume(point):
                wait_for(lambda: list(point.glob("**/*.backup")), "a backup on the new volume")
                node.stop()
            cluster.start()
            error = wait_for(lambda: backup_of(node)["error"], "the refusal after a restart")
            assert b"not mounted now" in node.ask("PUT", "/snapshot", save(node).read_bytes()).body
            equal(os.listdir(point), [])
            os.remove(re.search(r"remove (\S+)", error)[1])
            os.makedirs(f"{point}{below}", exist_ok=True)
            wait_for(lambda: list(point.glob("**/*.backup")), "a backup without a volume")


def test_plain_directories_may_be_replaced_or_become_volumes():
    backups, storage, logs = new_directory(), new_directory(), new_directory()
    with Cluster(1, "lmdb", f'[backup]\ndir = {backups}\ninterval = 1h\n[storage "lmdb"]\npath = {storage}\n'
                 f"[log]\nfile = {logs}/dkv.log\n") as cluster:
        node = cluster.nodes[0]
        node.put("key", "value")
        wait_for(lambda: backup_of(node)["file"], "the first backup")
        node.stop()
        for directory in backups, storage, logs:
            unmount(directory)
        cluster.start()
        equal(node.get("key"), b"value")
        wait_for(lambda: list(backups.glob("*.backup")), "a backup in the new directory")
        with new_volume(backups):
            wait_for(lambda: list(backups.glob("*.backup")), "a backup on the late volume")


def test_the_storage_is_rebuilt_on_a_new_volume():
    for plugin, below in ("lmdb", ""), ("rocksdb", "/dkv/store"):
        point = new_directory()
        cluster = StorageOnVolume(3, plugin, f"{point}{below}")
        node = cluster.nodes[2]
        with contextlib.ExitStack() as stack:
            with new_volume(point):
                os.makedirs(f"{point}{below}", exist_ok=True)
                stack.enter_context(cluster)
                cluster.put_only_in_storage("key", "value")
                node.stop()
            assert_awaits_volume(node, f"{point}{below}")
            equal(os.listdir(point), [])
            with new_volume(point):
                cluster.start()
                equal(node.ask("GET", "/kv/key?consistency=stale").body, b"value")


def test_a_single_node_serves_no_empty_store_from_a_new_volume():
    for plugin in "lmdb", "rocksdb":
        point, first = new_directory(), new_directory()
        cluster = StorageOnVolume(1, plugin, point)
        node = cluster.nodes[0]
        with bound(first, point), cluster:
            cluster.put_only_in_storage("key", "value")
            node.stop()
            with new_volume(point):
                node.start()
                equal(node.process.wait(PATIENCE_S), DAMAGE)
                assert "the data is incomplete" in log_of(node)
                node.process = None
            cluster.start()
            equal(node.get("key"), b"value")


def on_volume(point):
    """Returns a cluster that names its storage, backups and log by links to directories below the point."""
    links = new_directory()
    (links / "store").symlink_to(point / "dkv/store")
    (links / "backups").symlink_to(os.path.relpath(point / "backups", links) + "/")
    (links / "volume").symlink_to(point / "var")
    for name in "dkv/store", "backups", "var/log":
        os.makedirs(point / name)
    return Cluster(1, "lmdb", f'[storage "lmdb"]\npath = {links}/store\n[log]\nfile = {links}/volume/log/dkv.log\n'
                   f"[backup]\ndir = {links}/backups/\ninterval = 1h\n")


def check_config(node):
    return run(os.environ["TEST_DKVD"], "--config", node.path + ".conf", "--check-config")


def test_links_lead_to_a_new_volume():
    point = new_directory()
    with contextlib.ExitStack() as stack:
        with new_volume(point):
            cluster = stack.enter_context(on_volume(point))
            node = cluster.nodes[0]
            node.put("key", "value")
            wait_for(lambda: backup_of(node)["file"], "the first backup")
            node.stop()
        assert_awaits_volume(node, "/volume/log")
        equal(os.listdir(point), [])
        node.stop()
        with new_volume(point):
            expect(check_config(node), 0)
            cluster.start()
            equal(node.get("key"), b"value")
            for name in "dkv/store/data.mdb", "backups/*.backup", "var/log/dkv.log":
                wait_for(lambda: list(point.glob(name)), name)


def test_a_new_volume_that_cannot_be_written_is_named():
    point = new_directory()
    with contextlib.ExitStack() as stack:
        with new_volume(point):
            cluster = stack.enter_context(on_volume(point))
            node = cluster.nodes[0]
            wait_for(lambda: backup_of(node)["file"], "the first backup")
        with new_volume(point):
            subprocess.run(["mount", "-o", "remount,bind,ro", point], check=True)
            wait_for(lambda: "mount it writable" in (backup_of(node)["error"] or ""), "the cause")
            node.stop()
            expect(check_config(node), 0, "a start would wait", "mount it writable")
            node.start()
            wait_for(lambda: "mount it writable" in log_of(node), "the wait")
            subprocess.run(["mount", "-o", "remount,bind,rw", point], check=True)
            cluster.start()


def root_leaves_nothing_on_the_new_volume_of_another_user():
    point = new_directory()
    with new_volume(point), on_volume(point) as cluster:
        node = cluster.nodes[0]
    subprocess.run(["chown", "-R", "65534", node.path], check=True)
    with new_volume(point):
        node.start()
        assert node.process.wait(PATIENCE_S) != 0
        equal(os.listdir(point), ["lost+found"])


def test_a_directory_is_remembered_from_its_first_backup():
    point = new_directory()
    with contextlib.ExitStack() as stack:
        with new_volume(point):
            cluster = stack.enter_context(Cluster(1, conf=f"[backup]\ndir = {point}\n"))
            node = cluster.nodes[0]
            backup = save(node)
        expect(dkvctl(node, "snapshot", "restore", "--yes", backup), 0)
        for file in point.iterdir():
            file.unlink()
        with new_volume(point):
            expect(dkvctl(node, "snapshot", "restore", "--yes", backup), 0)
            wait_for(lambda: any(str(point) in place.read_text() for place in Path(node.path).glob("PLACE-*[0-9a-f]")))
        assert b"not mounted now" in node.ask("PUT", "/snapshot", backup.read_bytes()).body


def test_a_directory_without_backups_is_not_made_again_below_its_volume():
    point = new_directory()
    with contextlib.ExitStack() as stack:
        with new_volume(point):
            (point / "dkv").mkdir()
            node = stack.enter_context(Cluster(1, conf=f"[backup]\ndir = {point}/dkv\n")).nodes[0]
            save(node)
        wait_for(lambda: backup_of(node)["error"], "the refusal")
        equal(os.listdir(point), [])
        with new_volume(point):
            wait_for((point / "dkv").exists, "the directory on a new volume")


def test_backups_go_to_a_new_volume_at_the_parent_of_the_old_one():
    backups = new_directory() / "backups"
    backups.mkdir()
    with contextlib.ExitStack() as stack:
        with new_volume(backups):
            node = stack.enter_context(Cluster(1, conf=f"[backup]\ndir = {backups}\ninterval = 1h\n")).nodes[0]
            wait_for(lambda: backup_of(node)["file"], "the first backup")
        wait_for(lambda: backup_of(node)["error"], "the refusal")
        with new_volume(backups.parent):
            wait_for(lambda: list(backups.glob("*.backup")), "a backup on the new volume")
        wait_for(lambda: backup_of(node)["error"], "the refusal without the new volume")
        equal(os.listdir(backups), [])


def test_a_save_fails_if_its_directory_cannot_be_synced():
    with Cluster(1) as cluster:
        process = save_traced(cluster.nodes[0], new_directory() / "backup", "fsync:error=EIO:when=2")
        expect(outcome(process), FAILED, "cannot sync its directory")


def test_a_purge_fails_while_the_archive_is_away():
    archive = Archive()
    with Cluster(1, conf=archive.conf()) as cluster:
        node = cluster.nodes[0]
        flush(node)
        expect(dkvctl(node, "purge", "--yes"), FAILED, "may still hold old values")
        unmount(archive.directory)
        answer = node.ask("GET", "/purge/archive")
        assert answer.status == 503 and b"is empty now" in answer.body, answer.body


def test_a_purge_fails_while_a_backup_may_have_the_secret():
    with Cluster(1, conf="[backup]\ninterval = 1h\n") as cluster:
        node = cluster.nodes[0]
        first = wait_for(lambda: node.ask("GET", "/node").json()["backup"]["file"])
        expect(dkvctl(node, "purge", "--yes"), FAILED, "All members have purged", first)
        node.stop()
        cluster.conf += f"dir = {new_directory()}\n"
        cluster.start()
        second = wait_for(lambda: node.ask("GET", "/node").json()["backup"]["file"])
        expect(dkvctl(node, "purge", "--yes"), FAILED, os.path.basename(first), second)
        os.remove(first)
        os.remove(second)
        wait_for(lambda: dkvctl(node, "purge", "status")[0] == 0, "the purge")


tap = Tap()
for test in tests_of(dict(globals())):
    tap.run(test)
# A user namespace that maps only root has no other user.
if Path("/proc/self/uid_map").read_text().split()[2] != "1":
    tap.run(root_leaves_nothing_on_the_new_volume_of_another_user)
tap.finish()
