"""The commands that dkvctl run and watch --batch start."""
import json
import os
import random
import re
import signal
import socket
import subprocess
import tempfile
import threading
import time
from pathlib import Path

import dkvctl
from nodes import PATIENCE_S, WORK, Cluster, Tap, equal, tests_of, wait_for


def write(node, pairs):
    body = {"then": [{"put": {"key": key, "value": value}} for key, value in pairs.items()]}
    return node.ask_settled("POST", "/txn", body, {"Idempotency-Key": os.urandom(8).hex()}).json()["revision"]


def refused(node, *prefixes, code, says):
    result = dkvctl.run([node], "run", *prefixes, "--", "echo", "ran", code=code)
    assert result.stdout == "" and says in result.stderr, result


def test_keys_become_variables(node):
    exact = b" $(echo no) '\"\\\n\xff="
    write(node, {"a/db/host": "1", "a/log-level": "2", "a/": "", "a/db/": "", "a/lower": "", "a/2fa": "3",
                 "a/größe": "4", "b/DB_HOST": "5", "b/TMPDIR": "6", "b/ENV": "prod", "b/LD_SDK_KEY": "7"})
    node.put("b/EXACT", exact)
    output = subprocess.check_output(dkvctl.command([node], "run", "a/", "b/", "--", "env", "-0"),
                                     env=dkvctl.environment())
    wanted = dkvctl.environment() | dict(DB_HOST="5", LOG_LEVEL="2", lower="", _2FA="3", GR__E="4", TMPDIR="6",
                                         ENV="prod", LD_SDK_KEY="7", EXACT=os.fsdecode(exact))
    equal(sorted(output.split(b"\0")[:-1]), sorted(os.fsencode(f"{name}={value}") for name, value in wanted.items()))


def test_the_command_replaces_dkvctl(node):
    node.put("exec/A", "1")
    command = ["sh", "-c", "echo $$; ls /proc/self/fd; grep -E 'Sig(Ign|Blk)' /proc/self/status; exit 42"]
    direct = subprocess.run(command, capture_output=True, text=True).stdout.split()
    with dkvctl.started([node], "run", "exec/", "--", *command) as process:
        equal((process.stdout.read().split(), process.wait(PATIENCE_S)), ([str(process.pid), *direct[1:]], 42))
    for args, code in ("exec/ -- /no/x", 127), ("exec/ -- /", 126), ("exec/ true", 2), ("exec/ --", 2), ("-- true", 2):
        dkvctl.run([node], "run", *args.split(), code=code)


def test_commands_get_the_descriptors_that_dkvctl_got(node):
    node.put("fd/A", "1")
    command = ["sh", "-c", "ls /proc/self/fd; exit 42"]
    with open(os.devnull) as file:
        options = dict(stdin=subprocess.DEVNULL, capture_output=True, pass_fds=[file.fileno()],
                       env=dkvctl.environment(), timeout=PATIENCE_S)
        direct = subprocess.run(command, **options)
        for words in "run fd/", "watch --initial fd/A", "watch --prefix --batch --initial fd/", "lock fd-lock":
            result = subprocess.run(dkvctl.command([node], *words.split(), "--", *command), **options)
            equal((result.stdout, result.returncode), (direct.stdout, 42), words)


def test_only_a_value_of_one_line_loses_its_line_end(node):
    write(node, {"lf/log-level": "debug\n", "lf/DOS": "a\r\n", "lf/PEM": "a\nb\n", "lf/BARE": "a ", "lf/NONE": "\n"})
    result = dkvctl.run([node], "run", "lf/", "--", "printenv", "-0", "LOG_LEVEL", "DOS", "PEM", "BARE", "NONE")
    equal((result.stdout.split("\0"), result.stderr), (["debug", "a", "a\nb\n", "a ", "", ""], ""))
    equal(node.get("lf/log-level"), b"debug\n")


def test_any_value_loses_at_most_the_end_of_its_only_line(node):
    rng = random.Random(int(os.environ.get("TEST_SEED", "1")))
    pairs = {f"V{i}": "".join(rng.choices(["a", " ", "é", "\r", "\n", "\n"], k=rng.randrange(5))) for i in range(100)}
    write(node, {"ends/" + name: value for name, value in pairs.items()})
    output = subprocess.check_output(dkvctl.command([node], "run", "ends/", "--", "printenv", "-0", *pairs),
                                     env=dkvctl.environment())
    equal(output.decode().split("\0")[:-1], [re.sub(r"\A(.*?)\r?\n\Z", r"\1", value) for value in pairs.values()])


def test_stale_keys_are_read_only_without_a_quorum(_):
    with Cluster(2) as cluster:
        leader, follower = cluster.leader(), cluster.follower()
        write(leader, {"s/A": "1", "t/B": "2"})
        command = ["s/", "t/", "--", "printenv", "A", "B"]
        result = dkvctl.run([follower], "run", "--stale", *command)
        equal((result.stdout, result.stderr), ("1\n2\n", ""))
        leader.kill()
        result = dkvctl.run([leader, follower], "run", "--stale", *command)
        equal(result.stdout, "1\n2\n")
        assert f"may be stale; they are those of {follower.url} " in result.stderr, result.stderr
        result = subprocess.run(dkvctl.command([follower], "run", "--timeout=200ms", *command), capture_output=True)
        assert result.returncode in (5, 6) and not result.stdout, result


def test_after_an_error_the_command_does_not_run(node):
    longest = 32 * os.sysconf("SC_PAGESIZE") - len("V=\0")
    write(node, {"good/V": "v" * longest, "twice/db/host": "1", "twice/DB_HOST": "2", "folder/": ""})
    equal(dkvctl.run([node], "run", "good/", "--", "printenv", "V").stdout, "v" * longest + "\n")
    refused(node, "twice/", code=1, says='"twice/DB_HOST" and "twice/db/host"')
    for prefix, code in ("absent/", 3), ("folder/", 3), ("", 2), ("good", 2), ("goo", 2):
        refused(node, "good/", prefix, code=code, says=prefix)
    for i, (name, value, code) in enumerate([("V", "v" * (longest + 1), 9), ("V", "a\0", 1), ("", "1", 1),
                                             ("PATH", "", 1), ("ld/preload", "x", 1), ("BASH_ENV", "x", 1),
                                             ("ENV", "$(x)", 1)]):
        node.put(f"bad{i}/{name}", value)
        refused(node, f"bad{i}/", "good/", code=code, says=f'"bad{i}/{name}"')
    for i in range(66):
        node.put(f"sum/{i % 2}/V{i}", "v" * (100000 + i))
    refused(node, "sum/", code=9, says='"sum/')
    refused(node, "sum/0/", "sum/1/", code=9, says='"sum/1/V65"')


def test_all_prefixes_have_one_revision(node):
    def change():
        while not done.is_set():
            write(node, dict.fromkeys(["x/A", "y/B"], os.urandom(4).hex()))

    write(node, {"x/A": "0", "y/B": "0"})
    done, writer = threading.Event(), threading.Thread(target=change)
    writer.start()
    try:
        for _ in range(15):
            equal(*dkvctl.run([node], "run", "x/", *["y/"] * 10, "--", "printenv", "A", "B").stdout.split())
    finally:
        done.set()
        writer.join()


def test_run_waits_for_a_node_that_does_not_listen_yet(_):
    with Cluster(1) as cluster:
        node, password = cluster.leader(), Path(cluster.directory, "password")
        node.put("boot/A", "up")
        password.write_text("unused")
        for login in [], ["--user", "shop", "--password-file", password]:
            node.stop()
            refused(node, "--timeout=200ms", "boot/", code=6, says="refused")
            with dkvctl.started([node], "run", "--debug", *login, "boot/", "--", "printenv", "A") as process:
                for _ in range(2):
                    assert any("refused" in line for line in process.stderr)
                node.start()
                equal(process.communicate(timeout=PATIENCE_S)[0], "up\n")


def test_a_last_attempt_without_time_hides_no_cause(_):
    node = Cluster(1).nodes[0]
    address = "127.0.0.1", node.port
    with dkvctl.started([node], "run", "--debug", "--timeout=5s", "boot/", "--", "true") as process:
        assert any("refused" in line for line in process.stderr)
        process.send_signal(signal.SIGSTOP)
        # The timeout must pass while the process is stopped, and nothing outside it shows that.
        time.sleep(5)
        # A full backlog keeps the attempt after the deadline from ending at once.
        with socket.create_server(address, backlog=0), socket.create_connection(address):
            process.send_signal(signal.SIGCONT)
            last_line = process.stderr.readlines()[-1]
        equal(process.wait(PATIENCE_S), 6)
        assert "connection refused" in last_line, last_line


class Batches:
    """A command that saves its input, prints its revision, and waits to be released."""

    def __init__(self, nodes, *args):
        self.folder = Path(tempfile.mkdtemp(dir=WORK))
        script = "cat >input; echo $DKVCTL_WATCH_REVISION; until rm go 2>&-; do kill -0 $PPID || exit; sleep 0.02; done"
        self.started = dkvctl.started(nodes, "watch", "--batch", *args, "--", "sh", "-c", script, cwd=self.folder)

    def __enter__(self):
        self.process = self.started.__enter__()
        return self

    def __exit__(self, *failure):
        self.started.__exit__(*failure)

    def current(self):
        revision = int(self.process.stdout.readline())
        return revision, [json.loads(line) for line in (self.folder / "input").read_text().splitlines()]

    def next(self):
        (self.folder / "go").touch()
        return self.current()


def puts(revision, pairs):
    return [dict(revision=revision, type="put", key=key, value=value) for key, value in pairs.items()]


def test_a_batch_has_all_that_changed_while_the_command_ran(_):
    with Cluster(3) as cluster:
        leader, follower = cluster.leader(), cluster.follower()
        with Batches([leader, follower], "--initial", "--prefix", "w/") as watch:
            equal(watch.current()[1], [])
            pairs = {f"w/{i:02}": "\0\u2028" for i in range(43)}
            revision = write(leader, pairs)
            equal(watch.next(), (revision, puts(revision, pairs)))
            for kills_leader in False, True:
                changes = []
                for i in range(8):
                    if kills_leader and i == 4:
                        leader.kill()
                    pairs = {"w/large": str(i) * 200000}
                    changes += puts(write(follower, pairs), pairs)
                    follower.put("elsewhere", "")
                equal(watch.next(), (changes[-1]["revision"], changes))


def test_initial_is_one_batch_and_so_is_a_restore(_):
    with Cluster(1) as cluster:
        node, backup = cluster.leader(), cluster.directory + "/backup"
        pairs = {f"i/{i:02}": "v" * 5000 for i in range(50)}
        first = write(node, pairs)
        dkvctl.run([node], "snapshot", "save", backup)
        second = write(node, {"i/new": "1"})
        with Batches([node], "--initial", "--prefix", "i/") as watch:
            revision, changes = watch.current()
            equal((revision >= second, changes), (True, puts(first, pairs) + puts(second, {"i/new": "1"})))
            dkvctl.run([node], "snapshot", "restore", backup)
            wait_for(node.is_ready)
            revision, changes = watch.next()
            equal(changes[-1], dict(revision=revision, type="delete", key="i/new"))


def test_a_batch_need_not_be_read_and_its_failure_ends_the_watch(node):
    first, last = write(node, {"f": "v" * 1000000}), write(node, {"f": "2"})
    watch = ["watch", "--batch", "--since", str(first - 1), "f"]
    equal(dkvctl.run([node], *watch, "--count=2", "--", "printenv", "DKVCTL_WATCH_REVISION").stdout, f"{last}\n")
    assert f"--since {first - 1} " in dkvctl.run([node], *watch, "--", "sh", "-c", "exit 42", code=42).stderr
    assert "needs a command" in dkvctl.run([node], *watch, code=2).stderr


def main():
    tap = Tap()
    with Cluster(1) as cluster:
        for test in tests_of(globals()):
            tap.run(test, cluster.leader())
    tap.finish()


main()
