"""The root token and the archive's keys of the clusters of bundles.py."""
import contextlib
import http.client
import os
import shutil
import ssl
from pathlib import Path

from bundles import DKVCTL, HTTP, admin, attempt, running
from nodes import PATIENCE_S


def text(*path):
    return Path(*path).read_text()


def archive_flag():
    os.makedirs("bucket", exist_ok=True)
    return f"--archive=file://{Path.cwd()}/bucket"


def records(*names):
    return [name + "/etc/dkv/installed.bundle" for name in names]


def restore_directory(backup):
    shutil.rmtree("prod")
    shutil.copytree(backup, "prod")


def write_and_flush(key):
    admin("put", key, "v")
    admin("archive", "flush")


def status_text():
    result = attempt(DKVCTL, "--config=prod/admin.conf", "status")
    return " ".join((result.stdout + result.stderr).split())


def get(host, path, token=None, client=None):
    """The status and the body for a token or a client's directory; both are None without a connection."""
    context = ssl.create_default_context(cafile="prod/ca/ca.pem")
    if client:
        context.load_cert_chain(client + "/client.pem", client + "/client.key")
    link = http.client.HTTPSConnection(host, HTTP, context=context, timeout=PATIENCE_S)
    with contextlib.closing(link), contextlib.suppress(OSError):
        link.request("GET", path, headers={"Authorization": "Bearer " + token.strip()} if token else {})
        answer = link.getresponse()
        return answer.status, answer.read()
    return None, None


def answer_to(host, token=None, client=None):
    return get(host, "/kv/first", token, client)[0]


def lose_machines(*names):
    for name in names:
        if process := running.pop(name, None):
            process.kill()
            process.wait()
        shutil.rmtree(name)
