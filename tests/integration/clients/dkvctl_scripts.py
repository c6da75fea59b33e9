"""dkvctl in scripts: its configuration file, pipes, and the command of a watch."""
# stages: gcc full:asan tsan
import base64
import json
import os
import pathlib
import random
import signal
import subprocess

import dkvctl
from nodes import PATIENCE_S, Cluster, Tap, equal, free_port, tests_of, wait_for

BINARY = random.Random(1).randbytes(2 << 20)


class Shell:
    """A home directory whose configuration file is a link to the admin's."""

    def __init__(self, cluster):
        self.cluster, self.node, self.home = cluster, cluster.leader(), pathlib.Path(cluster.directory)
        self.address = f"endpoints = 127.0.0.1:{self.node.port}\ncacert = certs/ca.pem\n"
        (self.home / ".config/dkv").mkdir(parents=True)
        (self.home / ".config/dkv/dkvctl.conf").symlink_to(self.file("admin.conf", self.address + "token_file = token"))

    def file(self, name, text, encoding="utf-8"):
        (self.home / name).write_bytes(text.encode(encoding))
        return self.home / name

    def run(self, *args, code=0, says="", stdin=b"", stdout=subprocess.PIPE, **variables):
        environment = dkvctl.environment() | dict(HOME=self.home, XDG_CONFIG_HOME="", DKVCTL_CONFIG="") | variables
        result = subprocess.run([os.environ["TEST_DKVCTL"], *args], input=stdin, env=environment, stdout=stdout,
                                stderr=subprocess.PIPE, timeout=PATIENCE_S)
        self.errors = result.stderr.decode()
        assert result.returncode == code and says in self.errors, (args, result.returncode, self.errors)
        assert self.cluster.token not in self.errors
        return result.stdout

    def token(self, name, *rules):
        return self.node.ask("PUT", "/access/tokens/" + name, {"rules": rules}).json()["token"]


def revision_of(node):
    return str(node.ask_settled("GET", "/kv/?count=1").json()["revision"])


def test_the_file_is_found_and_yields_to_flags_and_variables(shell):
    shell.run("put", "a", "1")
    equal(shell.run("get", "a", HOME="/nonexistent", XDG_CONFIG_HOME=shell.home / ".config"), b"1")
    text = f'# prod\n{shell.address}token = "{shell.cluster.token}" ; root\noutput = json\n'
    windows = shell.file("windows.conf", text.replace("\n", "\r\n"), "utf-16")
    equal(json.loads(shell.run("--config", windows, "--debug", "get", "a"))["value"], "1")
    equal(shell.run("get", "a", DKVCTL_CONFIG=windows, DKVCTL_OUTPUT="raw"), b"1")
    shell.run("get", "a", DKVCTL_TOKEN=shell.token("none"), code=8)
    user = shell.file("user.conf", shell.address + "user = absent\npassword_file = absent")
    shell.run("--config", user, "--token-file", shell.home / "token", "get", "a")


def test_credentials_go_only_to_the_endpoints_of_their_file(shell):
    shell.run("--endpoints", shell.node.url, "count")
    other, plain = f"https://127.0.0.1:{free_port()}", f"http://127.0.0.1:{shell.node.port}"
    for args, variables in ((["--config", shell.home / "admin.conf", "--endpoints", f"{other},{shell.node.url}"], {}),
                            ([], {"DKVCTL_ENDPOINTS": other}), (["--endpoints", plain], {})):
        shell.run("--debug", *args, "count", code=6, says="does not list these endpoints", **variables)
        assert "curl" in shell.errors and "Authorization" not in shell.errors, shell.errors
    shell.run("--debug", "snapshot", "from-etcd", other, shell.home / "etcd", code=6)
    assert "curl" in shell.errors and "ca.pem" not in shell.errors, shell.errors
    credentials = shell.file("credentials.conf", "cacert = certs/ca.pem\ntoken-file = ~/token")
    shell.run("--config", credentials, "--endpoints", shell.node.url, "count")


def test_a_bad_file_is_refused_with_its_line(shell):
    for text, says in (("tokn = x", ":3: unknown setting; did you mean token?"), ("[node]", ":3: dkvctl's file has no"),
                       (shell.cluster.token, ":3: expected NAME"), ("cacert = b", "already set in line 2"),
                       ("output = yaml", ":3: output"), ("user = 'a'", "quotes"), ("cert = absent", ":3: cannot read"),
                       ("user = a\ntoken = b", "exclude each other"), ("#" * 70000, "more than")):
        shell.run("--config", shell.file("bad.conf", shell.address + text), "count", code=2, says=says)
    shell.run("--config", shell.home / "absent", "--endpoints", shell.node.url, "count", code=2, says="No such file")


def test_import_adds_a_prefix_before_it_checks(shell):
    table, token = b"key,value\nb,2\n", shell.token("staging", "allow write staging/")
    shell.run("import", "--prefix", "staging/", "-", stdin=table, DKVCTL_TOKEN=token)
    equal((shell.node.get("staging/b"), shell.node.get("b")), (b"2", None))
    shell.run("import", "-", "--prefix=prod/", stdin=table, DKVCTL_TOKEN=token, code=8, says="line 2")
    shell.run("import", "-", "--prefix", "p" * 4096, stdin=table, code=1, says="line 2: with --prefix")


def test_lease_show(shell):
    token = shell.token("web", "allow write *")
    lease = shell.node.ask("POST", "/leases", {"ttl": "1h"}, token=token).json()["id"]
    for key in b"held", b"\xff":
        shell.node.put(key, "", "?lease=" + lease)
    equal(shell.run("lease", "show", lease).splitlines()[1].split()[-2:], [b"web", b"2"])
    equal(shell.run("lease", "show", "-o", "raw", lease), b"held\n\xff\n")
    equal(json.loads(shell.run("lease", "show", "-o", "json", lease))["ttl_ms"], 3600000)
    shell.run("lease", "show", "00000000000000ff", code=3)


def test_the_command_of_a_watch_gets_exact_bytes(shell):
    since, key, zero = revision_of(shell.node), b"w/$(echo no) '\xff", base64.b64encode(b"w/\0")
    shell.node.put(key, BINARY)
    equal(shell.node.ask("POST", "/txn", {"then": [{"put": {"key_b64": zero.decode(), "value": "z"}}]}).status, 200)
    shell.node.ask("DELETE", "/kv/?prefix=w/$")
    script = 'printf "<%s %s %s>" "$DKVCTL_WATCH_TYPE" "${DKVCTL_WATCH_KEY-unset}" "$DKVCTL_WATCH_KEY_B64"; cat'
    output = shell.run("watch", "--since", since, "--count", "3", "--prefix", "w/", "--", "sh", "-c", script,
                       DKVCTL_WATCH_KEY="inherited")
    both = key + b" " + base64.b64encode(key)
    equal(output, b"<put %s>%s<put unset %s>z<delete %s>" % (both, BINARY, zero, both))


def test_a_watch_runs_a_script_without_an_interpreter_line(shell):
    watch = ["watch", "--since", revision_of(shell.node), "plain", "--"]
    shell.node.put("plain", "value")
    script = shell.file("a script", 'echo "$DKVCTL_WATCH_KEY $1 $(cat)"; exit 42')
    script.chmod(0o700)
    for name in (script, script.name):
        output = shell.run(*watch, name, "$HOME; *", code=42, PATH=f"{shell.home}:{os.environ['PATH']}")
        equal(output, b"plain $HOME; * value\n")


def test_a_command_that_fails_ends_the_watch(shell):
    watch = ["watch", "--since", revision_of(shell.node)]
    revision = int(shell.node.ask("PUT", "/kv/-k", "v" * 100000).headers["ETag"].strip('"'))
    shell.node.put("-k", "later")
    equal(shell.run(*watch, "--count", "2", "-o", "raw", "--", "-k")[-8:], b"v\nlater\n")
    watch += ["--", "-k", "--"]
    output = shell.run(*watch, "sh", "-c", "echo $DKVCTL_WATCH_REVISION; exit 42", code=42,
                       says=f"--since {revision - 1} ")
    equal(int(output), revision)
    shell.run(*watch, "sh", "-c", "kill -PIPE $$", code=128 + signal.SIGPIPE)
    shell.run(*watch, "/nonexistent", code=127, says="cannot run")


def test_the_command_runs_once_across_a_failover_and_gets_signals(_):
    script = ('trap "echo stopped; exit" TERM; value=$(cat); echo $value; '
              'while [ $value = last ] && kill -0 $PPID; do sleep 0.1; done')
    with Cluster(3) as cluster:
        leader, follower = cluster.leader(), cluster.follower()
        with dkvctl.started([follower, leader], "watch", "--since", revision_of(follower), "k", "--", "sh", "-c",
                            script) as watch:
            for value in "first", "second", "last":
                leader.put("k", value)
                equal(watch.stdout.readline(), value + "\n")
                follower.kill()
            watch.terminate()
            equal((watch.wait(PATIENCE_S), watch.stdout.read()), (-signal.SIGTERM, "stopped\n"))


def test_backups_pass_through_pipes_and_need_only_their_right(shell):
    only = {"DKVCTL_TOKEN": shell.token("backups", "allow backup *")}
    shell.node.put("kept", BINARY[:600000])
    backup = shell.run("snapshot", "save", "-o", "json", "-", **only)
    for command in "get kept", "put a 1", "export", "lease list", "token list", "snapshot restore --yes -":
        shell.run(*command.split(), stdin=backup, code=8, **only)
    for command in "list", "save -":
        equal(shell.run("snapshot", *command.split(), code=8, DKVCTL_TOKEN=shell.token("r", "allow read *")), b"")
    with open("/dev/full", "wb") as full:
        shell.run("snapshot", "save", "-", stdout=full, code=9, says="No space")
    terminal = os.openpty()
    shell.run("snapshot", "save", "-", stdout=terminal[1], code=2, says="binary")

    shell.node.put("kept", "changed")
    shell.run("snapshot", "restore", "-", stdin=backup, code=2, says="--yes")
    shell.run("snapshot", "restore", "--yes", "-", stdin=backup[:-1], code=1, says="truncated")
    shell.run("snapshot", "restore", "--yes", "-", stdin=backup, TMPDIR="/nonexistent", code=1, says="TMPDIR")
    equal(shell.node.get("kept"), b"changed")
    restored = json.loads(shell.run("snapshot", "restore", "--yes", "--end-locks", "-o", "json", "-", stdin=backup))
    equal(shell.node.get("kept"), BINARY[:600000])
    wait_for(shell.node.is_ready)
    row = shell.run("snapshot", "list", **only).decode().splitlines()[1]
    equal(row.split()[-2:], [restored["replaced"]["file"], "replaced"])


def test_a_backup_is_downloaded_while_its_reader_pauses(_):
    with Cluster(1) as cluster:
        node, log = cluster.leader(), pathlib.Path(cluster.directory, "save.log")
        node.put("large", BINARY[:600000])
        with log.open("w") as errors, dkvctl.started([node], "snapshot", "save", "--debug", "-", stderr=errors) as save:
            wait_for(lambda: "# 200 after" in log.read_text(), "the end of the download")
            node.kill()
            with dkvctl.started([node], "snapshot", "verify", "-", stdin=save.stdout) as verify:
                equal((verify.wait(PATIENCE_S), save.wait(PATIENCE_S)), (0, 0))


def test_closed_streams_and_a_limit_on_files_are_errors(shell):
    shell.node.put("small", "v" * 5000)
    environment = dkvctl.environment() | dict(DKVCTL_CONFIG=shell.home / "admin.conf")
    for script, says in (('"$0" snapshot save - >&-', "cannot write the output"),
                         ('"$0" get small >&-', "cannot write the output"),
                         ('"$0" put small <&-', "Bad file descriptor"),
                         ('ulimit -f 1; "$0" snapshot save - | "$0" snapshot restore --yes -', "cannot keep a copy")):
        result = subprocess.run(["sh", "-c", script, os.environ["TEST_DKVCTL"]], env=environment, text=True,
                                capture_output=True, timeout=PATIENCE_S)
        assert result.returncode != 0 and says in result.stderr, result


def test_a_piped_backup_that_breaks_off_says_so(_):
    with Cluster(1) as cluster:
        node = cluster.leader()
        # The backup must exceed the buffers of both sockets.
        for number in range(24):
            node.put(f"large/{number}", BINARY[:900000])
        with dkvctl.started([node], "snapshot", "save", "-", encoding="latin-1") as save:
            save.stdout.read(1)
            node.kill()
            errors = save.communicate(timeout=PATIENCE_S)[1]
            equal((save.returncode, "output is incomplete" in errors), (6, True))


def main():
    tap = Tap()
    with Cluster(1, tokens=True, tls=True) as cluster:
        shell = Shell(cluster)
        for test in tests_of(globals()):
            tap.run(test, shell)
    tap.finish()


main()
