"""dkvctl export --dir with kills, full disks, mounts and a second user."""
# needs: strace setpriv namespace:mount
# stages: full:gcc full:asan
import contextlib
import itertools
import os
import shutil
import signal
import struct
import subprocess
import tempfile
from pathlib import Path

from exported import Exported
from nodes import WORK, Cluster, Tap, equal, tests_of

OLD, NEW = {b"a": b"1", b"gone/b": b"2"}, {b"a": b"3", b"sub/c": b"4"}
NOBODY = 65534
# The user keeps only the right to find dkvctl, wherever that was built.
AS_NOBODY = ["setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups",
             "--inh-caps=+dac_read_search", "--ambient-caps=+dac_read_search"]


@contextlib.contextmanager
def mounted(path, *args):
    subprocess.run(["mount", *args, path], check=True)
    try:
        yield Path(path)
    finally:
        subprocess.run(["umount", path], check=True)


def injecting(call, fault):
    """LeakSanitizer does not work in a traced process."""
    return ["env", "LSAN_OPTIONS=detect_leaks=0", "strace", "-o", os.devnull, "-e", f"inject={call}:{fault}"]


def test_a_kill_at_any_step_leaves_all_old_or_all_new_files(node):
    e, outcomes = Exported(node, OLD), []
    for check, call in itertools.product(("true", "false"), ("mkdirat", "write", "/^renameat$", "symlinkat",
                                                             "fsync", "unlinkat")):
        for number in itertools.count(1):
            e.set_keys(OLD)
            e.export()
            e.expect(OLD)
            e.set_keys(NEW)
            if e.export(check, through=injecting(call, f"signal=KILL:when={number}"),
                        code=None).returncode != -signal.SIGKILL:
                break
            outcomes.append(e.files())
            if check == "false":
                e.export(check, code=1)
                e.expect(OLD)
    equal(set(map((OLD, NEW).index, outcomes)), {0, 1})


def test_a_kill_while_a_directory_of_0_10_is_taken_over_leaves_all_files(node):
    e = Exported(node, NEW)
    for call in "/^renameat$", "renameat2", "symlinkat", "unlinkat":
        for number in itertools.count(1):
            e.write_as_0_10(OLD)
            if e.export(through=injecting(call, f"signal=KILL:when={number}"), code=None).returncode == 0:
                break
            assert e.files() in (OLD, NEW), e.files()
            e.export()
            e.expect(NEW)


def test_a_full_disk_leaves_the_old_files(node):
    with mounted(tempfile.mkdtemp(dir=WORK), "-t", "tmpfs", "-o", "size=256k", "none") as disk:
        e = Exported(node, OLD, disk)
        e.export()
        e.set_keys(NEW | {"large": bytes(300_000)})
        e.export(code=9, says="No space left")
        e.expect(OLD)


def test_a_mount_point_gets_the_files(node):
    for source in ["-t", "tmpfs", "none"], ["--bind", tempfile.mkdtemp(dir=WORK)]:
        e = Exported(node, OLD)
        e.path.mkdir()
        with mounted(e.path, *source):
            for pairs in OLD, NEW:
                e.set_keys(pairs)
                e.export("true")
                e.expect(pairs)


def test_a_mount_in_the_directory_keeps_its_files(node):
    e, mine = Exported(node, OLD), Path(tempfile.mkdtemp(dir=WORK))
    e.export()
    (mine / "b").write_text("mine")
    e.set_keys(NEW)
    with mounted(e.path / "gone", "--bind", mine):
        e.export(code=1, says="conf/gone/ is not from an export")
    equal((mine / "b").read_text(), "mine")
    e.expect(OLD)


def test_an_empty_directory_of_an_image_is_filled(node):
    with mounted(tempfile.mkdtemp(dir=WORK), "-t", "tmpfs", "none") as disk:
        for name in "lower/conf", "upper", "work", "merged":
            (disk / name).mkdir(0o710, parents=True)
        layers = f"userxattr,lowerdir={disk}/lower,upperdir={disk}/upper,workdir={disk}/work"
        with mounted(disk / "merged", "-t", "overlay", "-o", layers, "none") as merged:
            e = Exported(node, OLD, merged)
            before = e.path.stat().st_mode
            e.export("false", code=1, says="as it was before")
            e.expect({})
            e.export("true")
            e.expect(OLD)
            equal(e.path.stat().st_mode, before)


@contextlib.contextmanager
def in_an_image(node, build):
    """Gives the directory that `build` has filled with OLD in a lower layer, and whose keys are NEW."""
    with mounted(tempfile.mkdtemp(dir=WORK), "-t", "tmpfs", "none") as disk:
        for name in "lower", "upper", "work", "merged":
            (disk / name).mkdir()
        build(Exported(node, OLD, disk / "lower"))
        layers = f"userxattr,lowerdir={disk}/lower,upperdir={disk}/upper,workdir={disk}/work"
        with mounted(disk / "merged", "-t", "overlay", "-o", layers, "none") as merged:
            yield Exported(node, NEW, merged)


def test_an_export_in_a_layer_of_an_image_is_refreshed(node):
    with in_an_image(node, Exported.export) as e:
        e.export("false", code=1, says="as it was before")
        e.expect(OLD)
        for pairs in NEW, OLD:
            e.set_keys(pairs)
            assert "warning" not in e.export().stderr
            e.expect(pairs)


def test_the_advice_for_a_folder_of_0_10_in_an_image_works(node):
    with in_an_image(node, lambda e: e.write_as_0_10(OLD)) as e:
        e.export(code=1, says="remove it and export again")
        equal(e.files(), OLD)
        shutil.rmtree(e.path / "gone")
        e.export()
        e.expect(NEW)


def acl_for(user_rights):
    """The owner has all rights, this user's id has the given ones, and nobody else has any."""
    entries = (0x01, 7, -1), (0x02, user_rights, os.getuid()), (0x04, 0, -1), (0x10, user_rights, -1), (0x20, 0, -1)
    return struct.pack("=I", 2) + b"".join(struct.pack("=HHi", *entry) for entry in entries)


def test_the_acls_of_the_directory_stay(node):
    def acls():
        return e.path.stat().st_mode, {name: os.getxattr(e.path, name) for name in os.listxattr(e.path)}

    e = Exported(node, OLD)
    e.path.mkdir(0o700)
    for rights, (path, kind) in enumerate([(e.parent, "default"), (e.path, "access"), (e.path, "default")], 4):
        os.setxattr(path, "system.posix_acl_" + kind, acl_for(rights))
        before = acls()
        e.set_keys({"a": str(rights)})
        e.export()
        equal(acls(), before)


def test_the_owner_is_not_locked_out_of_its_folders(node):
    e, unprivileged = Exported(node, OLD), ["setpriv", "--bounding-set=-dac_override,-dac_read_search"]
    for umask, mode in (0o177, 0o600), (0o277, 0o400), (0o222, 0o444):
        shutil.rmtree(e.path, ignore_errors=True)
        e.path.mkdir()
        e.export("true", through=unprivileged, umask=umask)
        equal((e.path / "gone/b").stat().st_mode & 0o777, mode)
    (e.path / "gone").chmod(0o555)
    e.set_keys(NEW)
    e.export(through=unprivileged)
    e.expect(NEW)


def parent_gives_a_group_that_the_user_lacks(node):
    for kind in "new", "empty", "without setgid":
        e = Exported(node, OLD)
        os.chown(e.parent, NOBODY, 33)
        e.parent.chmod(0o2750)
        if kind != "new":
            subprocess.run([*AS_NOBODY, "mkdir", e.path], check=True, umask=0o027)
        for pairs in OLD, NEW, OLD:
            e.set_keys(pairs)
            e.export(through=AS_NOBODY, umask=0o022 if kind == "without setgid" else 0o027)
            e.expect(pairs)
            if kind == "without setgid":
                e.path.chmod(0o755)
            else:
                files = [path.stat() for path in e.path.rglob("*") if path.is_file()]
                equal({(file.st_gid, file.st_mode & 0o777) for file in files},
                      {(33, 0o600 if kind == "new" else 0o640)})
    e.path.chmod(0o750)
    e.set_keys(NEW)
    e.export(through=AS_NOBODY)
    equal((e.path / "sub").stat().st_mode & 0o777, 0o755)
    subprocess.run("chgrp 33 a && chmod 640 a", shell=True, cwd=e.path, check=True)
    e.set_keys(OLD)
    e.export(through=AS_NOBODY, code=1, says="chmod g+s")
    e.path.chmod(0o2750)
    e.export(through=AS_NOBODY)
    equal((e.path / "a").stat().st_gid, 33)


def new_file_beside_files_of_several_groups_is_private(node):
    e = Exported(node, {"a": "1", "b": "1"})
    e.export()
    subprocess.run("chmod 640 a b && chgrp 33 a", shell=True, cwd=e.path, check=True)
    e.set_keys({"a": "1", "b": "1", "c": "1"})
    e.export()
    equal((e.path / "c").stat().st_mode & 0o777, 0o600)


def second_user_takes_turns_with_root(node):
    e = Exported(node, OLD)
    e.path.mkdir()
    os.chown(e.path, NOBODY, NOBODY)
    e.export(umask=0o077)
    equal({path.stat().st_uid for path in e.parent.rglob("*")}, {NOBODY})
    subprocess.run(["chgrp", "-R", str(NOBODY), e.path], check=True)
    e.set_keys(NEW)
    e.export("sh", "-c", "kill -9 $PPID", through=AS_NOBODY, code=-signal.SIGKILL)
    e.export(code=1, says="run the export as that user")
    e.export("false", through=AS_NOBODY, code=1, says="killed during its check")
    os.chown(e.path / "a", -1, 0)
    (e.path / "a").chmod(0o640)
    e.export(through=AS_NOBODY, code=1, says="run the export as root")
    os.chown(e.path / "a", -1, NOBODY)
    e.export()
    equal({(e.path / name).stat().st_gid for name in ("a", "sub", "sub/c")}, {NOBODY})
    e.expect(NEW)
    e.set_keys(OLD)
    os.chown(e.path, 0, 0)
    e.export(through=AS_NOBODY, code=1, says="Permission denied")
    e.path.chmod(0o777)
    e.export(through=AS_NOBODY)
    e.expect(OLD)


def volume_of_root_takes_the_exports_of_a_user(node):
    for group, mode in (0, 0o777), (0, 0o1777), (NOBODY, 0o2775), (NOBODY, 0o770):
        e = Exported(node, OLD)
        e.path.mkdir()
        os.chown(e.path, 0, group)
        e.path.chmod(mode)
        for pairs in OLD, NEW:
            e.set_keys(pairs)
            e.export(through=AS_NOBODY)
            e.expect(pairs)
        equal((e.path.stat().st_uid, e.path.stat().st_mode & 0o7777), (0, mode))


def export_of_root_is_refreshed_by_a_user(node):
    e = Exported(node, OLD)
    e.path.mkdir()
    e.path.chmod(0o777)
    e.export(umask=0o002)
    for pairs in OLD | NEW, NEW:
        e.set_keys(pairs)
        e.export(through=AS_NOBODY, says="only its owner may remove")
        equal((e.files(), (e.path / "a").stat().st_mode & 0o777), (pairs, 0o644))
    e.export(through=AS_NOBODY, says="Nothing differs")
    e.set_keys(OLD)
    e.export()
    e.expect(OLD)


def main():
    tap = Tap()
    with Cluster(1) as cluster:
        for test in tests_of(globals()):
            tap.run(test, cluster.leader())
        for test in (second_user_takes_turns_with_root, parent_gives_a_group_that_the_user_lacks,
                     new_file_beside_files_of_several_groups_is_private, volume_of_root_takes_the_exports_of_a_user,
                     export_of_root_is_refreshed_by_a_user):
            if Path("/proc/self/uid_map").read_text().split()[2] != "1":
                tap.run(test, cluster.leader())
            else:
                tap.skip(test.__name__.replace("_", " "), "it needs root")
    tap.finish()


main()
