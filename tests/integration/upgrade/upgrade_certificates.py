"""A node reads the file CERTIFICATES of 0.5, and the revocations in a backup of 0.5.

The keys in the sample protect nothing.  The arguments `make FILE` write a new sample.
"""
# needs: openssl plugin:lmdb
import os
import shutil
import subprocess
import sys
import tarfile
import time
from pathlib import Path

from clocks import shifted_clock
from nodes import SRCDIR, Tap, equal, tests_of, wait_for
from revocations import Secure, accepts, known

SAMPLE = SRCDIR + "/tests/integration/samples/certificates_1.tar.xz"


def make(sample):
    with Secure(1) as cluster:
        node = cluster.nodes[0]
        assert accepts(node, cluster.client("app")) and accepts(node, cluster.client("stolen"))
        cluster.revoke("stolen")
        wait_for(lambda: known(node)["replicated"], "the record")
        Path(cluster.directory, "backup").write_bytes(node.ask_settled("GET", "/snapshot").body)
        node.stop()
        subprocess.run(["tar", "--owner=0", "--group=0", "-cJf", sample, "-C", cluster.directory, "certs", "backup",
                        "-C", node.path, "CERTIFICATES"], check=True)


def unpack():
    cluster = Secure(1)
    subprocess.run(["tar", "--no-same-owner", "-xmf", SAMPLE, "-C", cluster.directory], check=True)
    cluster.first_list = Path(cluster.certs, "crl.pem").read_text()
    return cluster


def test_the_file_is_read():
    with unpack() as cluster:
        node = cluster.nodes[0]
        assert accepts(node, cluster.context("stolen"))
        node.stop()
        shutil.copy(cluster.directory + "/CERTIFICATES", node.path)
        cluster.start()
        equal({client["name"]: client["state"] for client in known(node)["clients"]},
              {"app": "ok", "stolen": "revoked"})
        assert accepts(node, cluster.context("app")) and not accepts(node, cluster.context("stolen"))


def test_the_backup_is_read():
    with unpack() as cluster:
        node = cluster.nodes[0]
        equal(node.ask_settled("PUT", "/snapshot", Path(cluster.directory, "backup").read_bytes()).status, 200)
        wait_for(lambda: not accepts(node, cluster.context("stolen")), "the refusal")
        assert accepts(node, cluster.context("app"))


if sys.argv[1:2] == ["make"]:
    make(sys.argv[2])
elif "WRONG_CLOCK_S" not in os.environ:
    # The test and its nodes run on the sample's day, so that its certificates never expire.
    with tarfile.open(SAMPLE) as files:
        shift_s = int(files.getmember("backup").mtime - time.time())
    os.execve(sys.executable, [sys.executable, "-B", *sys.argv], shifted_clock(shift_s))
else:
    tap = Tap()
    for test in tests_of(dict(globals())):
        tap.run(test)
    tap.finish()
