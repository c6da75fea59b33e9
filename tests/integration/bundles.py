"""Clusters from `dkvctl init` and `dkvd --setup --root`, below the current directory.

`dkvctl bundle` connects to the hosts of the nodes, so tests name only loopback addresses.
"""
import contextlib
import http.client
import os
import signal
import ssl
import subprocess
import tempfile
from pathlib import Path

from nodes import PATIENCE_S, WORK, Tap, equal, free_port, note, tests_of, wait_for

DKVD, DKVCTL = os.environ["TEST_DKVD"], os.environ["TEST_DKVCTL"]
HTTP, ETCD, PEER = [free_port() for _ in range(15)][::5]
THREE = ("n1=127.0.0.1", "n2=127.0.0.2", "n3=127.0.0.3")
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
    return {path: (path.stat().st_mode, path.is_file() and path.read_bytes()) for path in Path().rglob("*")}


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
    with open(name + ".log", "a") as log:
        running[name] = subprocess.Popen([DKVD, "--config", name + "/etc/dkv/dkv.conf"], stdout=log, stderr=log,
                                         **options)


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


def in_own_directory(test):
    os.chdir(tempfile.mkdtemp(dir=WORK))
    try:
        test()
    except Exception:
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
