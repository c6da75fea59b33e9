"""A real etcd of one member, for tests of its files. ETCD, ETCDCTL and ETCDUTL name the programs."""
import contextlib
import os
import subprocess
import tempfile
from pathlib import Path

from nodes import PATIENCE_S, WORK, free_port, wait_for
from users_lib import Gateway


class EtcdMember:
    """A context manager."""

    def __init__(self, *flags):
        self.flags, self.process, self.api = flags, None, Gateway(free_port())
        self.url, self.peer = f"http://127.0.0.1:{self.api.port}", f"http://127.0.0.1:{free_port()}"
        self.directory = Path(tempfile.mkdtemp(dir=WORK), "data")
        self.database = self.directory / "member/snap/db"
        self.identity = ["--data-dir", self.directory, "--initial-cluster", "default=" + self.peer,
                         "--initial-advertise-peer-urls", self.peer]

    def __enter__(self):
        try:
            self.start()
        except BaseException:
            self.kill()
            raise
        return self

    def __exit__(self, *_):
        self.kill()

    def start(self):
        def serves():
            assert self.process.poll() is None, "etcd has exited"
            with contextlib.suppress(OSError):
                return isinstance(self.api.once("kv/range", key=b"a"), dict)

        self.process = subprocess.Popen(
            [os.environ["ETCD"], *self.identity, "--listen-peer-urls", self.peer, "--listen-client-urls", self.url,
             "--advertise-client-urls", self.url, *self.flags], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        wait_for(serves, "etcd")

    def stop(self):
        self.process.terminate()
        self.process.wait(PATIENCE_S)

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()

    def save(self, *flags):
        """Returns the path of a new snapshot."""
        path = Path(tempfile.mkdtemp(dir=WORK), "etcd.db")
        subprocess.run([os.environ["ETCDCTL"], "--endpoints", self.url, "--dial-timeout", "2m", *flags,
                        "snapshot", "save", path], check=True, capture_output=True)
        return path

    def restore(self, snapshot, *flags):
        subprocess.run([os.environ["ETCDUTL"], "snapshot", "restore", snapshot, *self.identity, *flags],
                       check=True, capture_output=True)
