"""Runs dkvctl against the nodes of nodes.py."""
import contextlib
import os
import subprocess

from nodes import PATIENCE_S, WORK


def command(nodes, *args):
    return [os.environ["TEST_DKVCTL"], "--endpoints", ",".join(node.url for node in nodes), "--yes", *args]


def environment(token=None):
    return dict(os.environ, TMPDIR=WORK, DKVCTL_TIMEOUT=f"{PATIENCE_S}s", **({"DKVCTL_TOKEN": token} if token else {}))


def run(nodes, *args, code=0, stdin="", token=None):
    result = subprocess.run(command(nodes, *args), input=stdin, env=environment(token), capture_output=True, text=True)
    assert result.returncode == code, (result.returncode, result.stderr)
    return result


@contextlib.contextmanager
def started(nodes, *args, **options):
    options = dict(stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE) | options
    with subprocess.Popen(command(nodes, *args), env=environment(), text=True, **options) as process:
        try:
            yield process
        finally:
            process.kill()
