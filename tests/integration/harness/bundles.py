"""Clusters from `dkvctl init` and `dkvd --setup --root`, below the current directory.

`dkvctl bundle` connects to the hosts of the nodes, so tests name only loopback addresses.
"""
import contextlib
import http.client
import json
import os
import signal
import ssl
import subprocess
import tempfile
import threading
from pathlib import Path

from daemons import Daemon
from nodes import PATIENCE_S, WORK, Tap, end_strictly, equal, free_port, note, tests_of, wait_for

DKVD, DKVCTL = os.environ["TEST_DKVD"], os.environ["TEST_DKVCTL"]
HTTP, ETCD, PEER = [free_port() for _ in range(15)][::5]
THREE = ("n1=127.0.0.1", "n2=127.0.0.2", "n3=127.0.0.3")
HOSTS = tuple(operand.split("=")[1] for operand in THREE)
WRITES_PER_LINK = 10
running = {}


def attempt(*command, **options):
    return subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE_S, **options)


def run(*command, **options):
    result = attempt(*command, **options)
    assert result.returncode == 0, result
    return result.stdout


def until_done(*command, **options):
    def output():
        result = attempt(*command, **options)
        return result.returncode == 0 and [result.stdout]
    return wait_for(output, command)[0]


def tree():
    """All files but those that running nodes write."""
    busy = tuple(name + rest for name in running for rest in (".log", "/var/"))
    return {path: (path.stat().st_mode, path.is_file() and path.read_bytes())
            for path in Path().rglob("*") if not str(path).startswith(busy)}


def refused(code, cause, *command):
    before = tree()
    result = attempt(*command)
    assert result.returncode == code and cause in result.stderr, result
    assert tree() == before, "a refused command has changed files"


def init(*words, directory="prod", **options):
    return run(DKVCTL, "init", "--dir", directory, f"--http-port={HTTP}", f"--etcd-port={ETCD}",
               f"--peer-port={PEER}", *words, **options)


def bundle(*words):
    return until_done(DKVCTL, "bundle", *words, "--dir", "prod", "--yes")


def admin(*words):
    return until_done(DKVCTL, "--config", "prod/admin.conf", "--yes", *words)


def setup_command(name, source=None):
    return DKVD, "--setup", source or f"prod/{name}.bundle", "--root", name


def start(name, **options):
    running[name] = Daemon([DKVD, "--config", name + "/etc/dkv/dkv.conf"], name + ".log", **options)


def stop(name):
    running[name].terminate()
    equal(running.pop(name).wait(PATIENCE_S), 0)


def install(*names):
    """Does what systemd would do, too."""
    for name in names:
        run(*setup_command(name))
        if name in running:
            running[name].send_signal(signal.SIGHUP)
        else:
            start(name)


def post(host, port, path, body="{}", context=None):
    context = context or ssl.create_default_context(cafile="prod/ca/ca.pem")
    with contextlib.closing(http.client.HTTPSConnection(host, port, context=context, timeout=PATIENCE_S)) as link:
        link.request("POST", path, body)
        return link.getresponse().status


def await_voters(count):
    def are_there():
        rows = [line.split()[1:3] for line in admin("members").splitlines()[1:]]
        return sorted(rows) == [["leader", "ok"]] + [["voter", "ok"]] * (count - 1)
    wait_for(are_there, f"{count} voters")


def start_three(*flags):
    init(*THREE, *flags)
    install("n1", "n2", "n3")
    await_voters(3)


def bundle_exits(code, text, *words, **options):
    """Runs `dkvctl bundle` once."""
    result = attempt(DKVCTL, "bundle", *words, "--dir=prod", "--yes", **options)
    assert result.returncode == code and text in result.stdout + result.stderr, result


def plan():
    return json.loads(Path("prod/cluster.json").read_text())


def context_of(client):
    """Has the client's files as they are now."""
    context = ssl.create_default_context(cafile=f"prod/clients/{client}/ca.pem")
    context.load_cert_chain(f"prod/clients/{client}/client.pem", f"prod/clients/{client}/client.key")
    return context


def is_refused(context, host):
    """Whether a node that serves others ends the connection of this certificate."""
    try:
        post(host, HTTP, "/txn")
    except OSError:
        return False
    try:
        post(host, HTTP, "/txn", context=context)
    except (ssl.SSLError, ConnectionError) as error:
        assert not isinstance(error, ssl.SSLCertVerificationError), error
        return True
    return False


class Load:
    """A client that writes and reads on each host, over old and new connections, and never retries."""

    def __init__(self, client, hosts=HOSTS):
        self.client, self.context = client, context_of(client)
        self.written, self.failures = dict.fromkeys(hosts, 0), []
        self.pause_s = 0
        self.stopped = threading.Event()

    def __enter__(self):
        for host in self.written:
            wait_for(lambda: post(host, HTTP, "/txn", context=self.context) not in (401, 503), "the token")
        self.stopped.clear()
        self.threads = [threading.Thread(target=self.work, args=(host,)) for host in self.written]
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.stopped.set()
        for thread in self.threads:
            thread.join()
        equal(self.failures, [])

    def reload(self):
        """Restarts with its new files.  If both certificates overlap, the old one counts as used for minutes."""
        self.__exit__()
        self.context = context_of(self.client)
        self.__enter__()

    def await_progress(self):
        """Waits until each host has served a new connection."""
        before = dict(self.written)
        wait_for(lambda: self.failures or all(self.written[host] > before[host] + WRITES_PER_LINK for host in before))
        equal(self.failures, [])

    def write_and_read(self, link, host):
        value = str(self.written[host] + 1).encode()
        for method, body in (("PUT", value), ("GET", None)):
            link.request(method, "/kv/load/" + host, body)
            answer = link.getresponse()
            content = answer.read()
            assert answer.status < 300 and (body or content == value), (method, answer.status, content)
        self.written[host] += 1

    def work(self, host):
        try:
            while not self.stopped.is_set():
                link = http.client.HTTPSConnection(host, HTTP, context=self.context, timeout=PATIENCE_S)
                with contextlib.closing(link):
                    for _ in range(WRITES_PER_LINK):
                        self.write_and_read(link, host)
                        self.stopped.wait(self.pause_s)
        except Exception as error:
            self.failures.append((host, repr(error)))


def rotate_ca(*loads, operands=()):
    """Takes the running nodes through the rest of a rotation."""
    bundle("rotate-ca", *operands)
    while step := plan()["rotation"]:
        if step != 2:
            install(*running)
        for load in loads:
            if step == 2:
                load.reload()
            load.await_progress()
        bundle("rotate-ca")


def in_own_directory(test):
    os.chdir(tempfile.mkdtemp(dir=WORK))
    try:
        test()
        end_strictly()
    except Exception:
        end_strictly(has_failed=True)
        for log in Path().glob("*.log"):
            note(f"{log}:\n{log.read_text()[-1500:]}")
        raise
    finally:
        while running:
            _, process = running.popitem()
            process.kill()
            process.wait()


def run_tests(names):
    tap = Tap()
    for case in tests_of(dict(names)):
        tap.run(in_own_directory, case, name=case.__name__)
    tap.finish()
