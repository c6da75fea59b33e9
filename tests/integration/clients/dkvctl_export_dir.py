"""dkvctl export --dir."""
# stages: gcc full:asan
import contextlib
import ctypes
import os
import random
import signal
import stat
import subprocess

import dkvctl
from exported import Exported
from nodes import PATIENCE_S, Cluster, Tap, equal, tests_of

OLD, NEW = {"a": "1", "gone/b": "2"}, {"a": "3", "sub/deep/c": b"\0\xff\n", "sub/empty": ""}


def changed(node):
    """The directory has OLD, and the prefix NEW."""
    e = Exported(node, OLD)
    e.export()
    e.set_keys(NEW)
    return e


@contextlib.contextmanager
def checking(e):
    """An export whose check waits for its exit code on standard input."""
    with dkvctl.started([e.node], *e.arguments("sh", "-c", 'echo; read code; exit "${code:-1}"')) as process:
        equal(process.stdout.readline(), "\n")
        yield process


def test_the_files_follow_the_keys(node):
    e = changed(node)
    e.expect(OLD)
    revision = node.ask_settled("GET", "/revision").json()["revision"]
    e.export(says="Exported 3 keys", path=f"{e.path}/")
    e.expect(NEW)
    assert not (e.path / "gone").exists()
    for damage in ((e.path / "a").unlink, lambda: (e.path / "a").write_text("3 "),
                   lambda: subprocess.run(["sed", "-i", "s/3/4/", e.path / "a"], check=True)):
        damage()
        e.export(says="Exported", path="conf", cwd=e.parent)
        e.expect(NEW)
    e.set_keys({"a": "3", "": "", "marker/": ""})
    e.export()
    e.expect({"a": "3"})
    e.export(flags=["--stale", f"--revision={revision}"])
    e.expect(NEW)


def test_without_a_difference_nothing_is_touched(node):
    def facts():
        return {path: (path.stat().st_ino, path.stat().st_ctime_ns) for path in (e.parent, *e.parent.rglob("*"))}

    e = Exported(node, NEW)
    e.export()
    before = facts()
    e.export("true", says="Nothing differs in 3 keys")
    e.export("sh", "-c", "exit 42", code=42)
    equal(facts(), before)


def test_a_failed_check_brings_back_what_was_there(node):
    e = changed(node)
    inode = e.path.stat().st_ino
    equal(e.export("sh", "-c", f"cat {e.path}/a; exit 42", code=42, says="as it was before").stdout, "3")
    e.export("/no/such/check", code=127)
    e.expect(OLD)
    equal(e.path.stat().st_ino, inode)
    e.export("true")
    e.expect(NEW)
    first = Exported(node, OLD)
    first.export("false", code=1)
    equal(os.listdir(first.parent), [])
    first.path.mkdir()
    first.export("false", code=1)
    first.expect({})


def test_a_directory_that_vanishes_during_the_check_is_not_called_restored(node):
    e = changed(node)
    errors = e.export("sh", "-c", f"rm -r {e.path}; exit 42", code=42, says="was removed or replaced").stderr
    assert "as it was before" not in errors, errors


def test_a_signal_during_the_check_brings_back_the_old_files(node):
    e = changed(node)
    with checking(e) as process:
        process.terminate()
        equal(process.wait(PATIENCE_S), -signal.SIGTERM)
    e.expect(OLD)
    with checking(e) as process:
        process.kill()
    equal(e.files().keys(), set(map(os.fsencode, NEW)))
    e.export("false", code=1, says="killed during its check")
    e.expect(OLD)


def test_two_exports_take_turns(node):
    e = changed(node)
    with checking(e) as first, dkvctl.started([node], *e.arguments()) as second:
        assert "Waiting for another export" in second.stderr.readline()
        e.set_keys({"a": "newest"})
        first.communicate("7\n", timeout=PATIENCE_S)
        equal((first.returncode, second.wait(PATIENCE_S)), (7, 0))
    e.expect({"a": "newest"})


def test_an_export_within_its_own_check_ends(node):
    e = changed(node)
    e.export("env", "-i", *dkvctl.command([node], "--timeout=2s", *e.arguments()), code=1, says="still in its check")
    e.expect(OLD)


def test_who_holds_or_watches_the_directory_sees_the_new_files(node):
    moved_to, libc, e = 0x80, ctypes.CDLL(None), changed(node)
    held, events = os.open(e.path, os.O_RDONLY), libc.inotify_init1(os.O_NONBLOCK)
    assert libc.inotify_add_watch(events, os.fsencode(e.path), moved_to) > 0
    e.export(path=".", cwd=e.path)
    assert b"..data" in os.read(events, 4096)
    with open(os.open("a", os.O_RDONLY, dir_fd=held)) as file:
        equal(file.read(), "3")
    os.close(held)
    os.close(events)


def modes(e, *names):
    return [stat.S_IMODE((e.path / name).stat().st_mode) & 0o1777 for name in names]


def test_a_new_directory_is_private_and_an_empty_one_keeps_its_mode(node):
    new, empty = Exported(node, OLD), Exported(node, OLD)
    empty.path.mkdir(0o711)
    for e, wanted in (new, [0o700, 0o700, 0o600]), (empty, [0o711, 0o750, 0o640]):
        e.export(umask=0o027)
        equal(modes(e, ".", "gone", "a"), wanted)


def test_files_and_folders_keep_their_modes_and_new_ones_are_like_the_rest(node):
    e = Exported(node, OLD)
    e.export()
    subprocess.run("chmod -R g=rX . && chmod 700 gone && chmod 744 a", shell=True, cwd=e.path, check=True)
    for umask in 0o077, 0:
        e.set_keys(OLD | {f"new{umask}/c": "", f"gone/new{umask}/c": ""})
        e.export(umask=umask)
        equal(modes(e, ".", "a", "gone", "gone/b", f"new{umask}", f"new{umask}/c", f"gone/new{umask}"),
              [0o750, 0o744, 0o700, 0o640, 0o750, 0o644, 0o700])


def test_a_new_file_is_as_open_as_all_files_beside_it(node):
    rng = random.Random(int(os.environ.get("TEST_SEED", "1")))
    for number in range(100 if os.environ.get("TEST_FULL") else 6):
        old = dict.fromkeys(["a", "m", "k/a", "k/b", "k/empty/x/a"], "1")
        e = Exported(node, old)
        e.export(umask=rng.choice([0, 0o022, 0o077]))
        equal(modes(e, ".", "k", *old), [0o700] * 2 + [0o600] * len(old))
        given = {name: rng.choice([0o600, 0o640, 0o644, 0o664, 0o755]) if number else 0o644 for name in old}
        given |= {name: rng.choice([0o700, 0o750, 0o755]) for name in (".", "k")}
        for name, mode in given.items():
            (e.path / name).chmod(mode)
        top, inner = given["a"] & given["m"] & 0o666, given["k/a"] & given["k/b"] & 0o666
        new = {"b": top, "k/c": inner, "k/empty/c": inner, "k/new/c": inner, "new/c": top, "z": top}
        e.set_keys(old | dict.fromkeys(new, "2"))
        e.export(umask=rng.choice([0, 0o022, 0o077]))
        wanted = given | new | {"new": given["."], "k/new": given["k"]}
        equal(dict(zip(wanted, modes(e, *wanted))), wanted)


def test_a_directory_of_0_10_is_taken_over(node):
    e, old = Exported(node, OLD | {"a": "3"}), {name.encode(): value.encode() for name, value in OLD.items()}
    e.write_as_0_10(old)
    (e.path / "gone").chmod(0o710)
    (e.path / "gone/mine").touch()
    e.export(code=1, says="conf/gone/mine is not from an export")
    (e.path / "gone/mine").unlink()
    e.export("false", code=1)
    e.expect(OLD)
    e.export()
    e.expect(OLD | {"a": "3"})
    equal(modes(e, "gone"), [0o710])


def test_a_file_of_the_user_is_never_deleted(node):
    e = Exported(node, OLD)
    e.path.mkdir()
    for name, shown in ("a", "a"), (".dkv-export", ".dkv-export"), ("a\nb", "a\\nb"):
        (e.path / name).write_text("1")
        e.export(code=1, says=f"conf/{shown} is not from an export")
        (e.path / name).unlink()
    e.export()
    e.set_keys(NEW)
    mine = e.path / "gone/.mine"
    for make, remove in (mine.touch, mine.unlink), (mine.mkdir, mine.rmdir), (lambda: os.mkfifo(mine), mine.unlink):
        make()
        e.export(code=1, says="conf/gone/.mine")
        remove()
    e.expect(OLD)
    for name in "added", "sub/added":
        e.export("sh", "-c", f"echo mine >{e.path}/{name}; false", code=1)
        e.export(code=1, says="added is not from an export")
        kept, = e.parent.rglob("added")
        kept.unlink()
    e.export()
    e.expect(NEW)


def test_lost_and_found_of_a_new_file_system_is_left_alone(node):
    e = Exported(node, OLD)
    found = e.path / "lost+found/#12"
    found.parent.mkdir(parents=True)
    found.write_text("found")
    e.export()
    e.export(says="Nothing differs")
    dkvctl.run([node], "diff", "--prune", "--prefix", e.prefix, e.path)
    e.set_keys({"lost+found/#12": "key"})
    e.export(code=1, says="lost+found is not from an export")
    equal(e.files(), {b"a": b"1", b"gone/b": b"2", b"lost+found/#12": b"found"})


def test_a_link_to_the_directory_stays(node):
    e = Exported(node, OLD)
    link = e.parent.with_suffix(".link")
    link.symlink_to(e.path)
    e.export(path=f"{link}/", code=1, says="without a target")
    e.path.mkdir()
    e.export(path=link)
    e.expect(OLD)
    assert link.is_symlink()


def test_a_key_that_can_be_no_file_is_named(node):
    e = changed(node)
    for name, why in (("../out", '".."'), ("b/./c", '"."'), ("/out", "empty"), ("b//c", "empty"), ("b/", "empty"),
                      ("", "empty"), ("b" * 256, "too long"), ("b/" * 101 + "c", "too long"),
                      (("b" * 250 + "/") * 16 + "c" * 70, "too long"), ("sub", "also the folder"),
                      ("b\0", "control"), ("b\n", "control"), (".dkv-export", "lists its files"),
                      ("..data/a", "keeps its files"), ("..dkv-1", "keeps its files")):
        e.set_keys(NEW | {"sub.x": "", name: "value"})
        shown = name.replace("\0", "\\x00").replace("\n", "\\n")
        assert f'"{e.prefix}{shown}"' in e.export(code=1, says=why).stderr
        e.expect(OLD)
    e.set_keys({"": ""})
    e.export(code=3, says="no keys")
    e.expect(OLD)


def test_wrong_uses_are_refused(node):
    e = changed(node)
    e.export(path=e.path / "a", code=1, says="Not a directory")
    e.export(path=e.parent / "no/conf", code=1, says="the parent of")
    for args in ([], [e.prefix[:-1]], [e.prefix, "true"], ["--format=json", e.prefix], ["--typed", e.prefix]):
        dkvctl.run([node], "export", "--dir", e.path, *args, code=2)
    dkvctl.run([node], "export", e.prefix, "--", "true", code=2)
    e.expect(OLD)


def test_the_advice_for_a_binary_value_copies_an_environment(node):
    pairs = NEW | {".htpasswd": "user:hash", ".well-known/a": "1"}
    source, copy = Exported(node, pairs), Exported(node, OLD)
    assert "With --dir DIR" in dkvctl.run([node], "export", "--format=json", source.prefix, code=1).stderr
    source.export()
    dkvctl.run([node], "apply", "--prune", "--prefix", copy.prefix, source.path)
    copy.export()
    copy.expect(pairs)


def random_pairs(rng):
    def part():
        start = rng.choice([b"k", b"k", b".k", b"..k", b".git"])
        return start + b"".join(rng.choices([b"a", b"B", b".", b" ", b"-", b"\xff", "é".encode()], k=rng.randrange(3)))

    names = {b"/".join(part() for _ in range(rng.randint(1, 3))) for _ in range(rng.choice([1, 5, 40, 150]))}
    return {name: rng.choice([b"", b"1", b"two\n", rng.randbytes(700)]) for name in sorted(names)
            if not any(other.startswith(name + b"/") for other in names)}


def test_after_any_export_diff_finds_nothing(node):
    rng, e = random.Random(int(os.environ.get("TEST_SEED", "1"))), Exported(node, OLD)
    for _ in range(200 if os.environ.get("TEST_FULL") else 8):
        pairs = random_pairs(rng)
        e.set_keys(pairs)
        e.export()
        e.expect(pairs)
        result = dkvctl.run([node], "diff", "--prune", "--prefix", e.prefix, e.path)
        assert f"Nothing differs in {len(pairs)} key" in result.stderr and not result.stdout, result
        assert "warning" not in result.stderr, result


def main():
    tap = Tap()
    with Cluster(1) as cluster:
        for test in tests_of(globals()):
            tap.run(test, cluster.leader())
    tap.finish()


main()
