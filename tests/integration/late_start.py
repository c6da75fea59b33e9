"""A node waits for files and mounts, and goes on by itself."""
# needs: plugin:lmdb plugin:tls openssl
import contextlib
import os
import signal
import socket
import subprocess
from pathlib import Path

from nodes import PATIENCE_S, WORK, Cluster, Tap, equal, tests_of, wait_for


def start(node, *arguments, prefix=(), **environment):
    """Unlike Node.start, this creates no data directory."""
    Path(node.path + ".conf").write_text(node.cluster.configuration(node))
    with open(node.path + ".log", "w") as log:
        node.process = subprocess.Popen([*prefix, os.environ["TEST_DKVD"], "--config", node.path + ".conf", *arguments],
                                        env=os.environ | environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log)


def await_waiting(node, cause):
    def says_it():
        equal(node.process.poll(), None)
        lines = Path(node.path + ".log").read_text().splitlines()
        return any("node.waiting" in line and cause in line for line in lines)
    wait_for(says_it, cause)


def await_data(node):
    wait_for(node.is_ready)
    equal(node.get("key"), b"kept")
    node.stop()


def exit_code(node, *arguments):
    start(node, *arguments)
    return node.process.wait(PATIENCE_S)


@contextlib.contextmanager
def stopped_node(*args, **kwargs):
    with Cluster(1, *args, **kwargs) as cluster:
        node, = cluster.nodes
        node.put("key", "kept")
        node.stop()
        yield node


def test_files_that_are_missing_empty_or_half_written():
    with stopped_node(tls=True, tokens=True) as node:
        certs = node.cluster.certs
        files = [Path(certs, name) for name in ("n1.pem", "n1.key", "ca.pem", "../token")]
        for path in files:
            whole = path.read_bytes()
            for size in None, 0, 30:
                path.unlink(missing_ok=True)
                if size is not None:
                    path.touch(0o600)
                    path.write_bytes(whole[:size])
                start(node)
                await_waiting(node, path.name)
                node.stop()
            path.write_bytes(whole)
        files[1].chmod(0o644)
        equal(exit_code(node, "--check-config"), 78)
        start(node)
        await_waiting(node, "others can use this key")
        node.process.send_signal(signal.SIGHUP)
        node.process.send_signal(signal.SIGUSR1)
        files[1].chmod(0o600)
        await_data(node)


def test_a_mistake_beside_a_late_file_ends_the_start():
    with stopped_node() as node:
        late = "--set", f"access.jwt_key_file={node.path}.late"
        start(node, *late)
        await_waiting(node, "jwt_key_file")
        node.stop()
        equal(exit_code(node, *late, "--set", "raft.election_timeout=5"), 78)


def test_the_file_of_a_variable_and_what_systemd_hears():
    with stopped_node() as node, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        name = f"dkv-test-{os.getpid()}"
        systemd.bind("\0" + name)
        systemd.settimeout(PATIENCE_S)
        start(node, DKV_NODE_NAME_FILE=node.path + ".name", NOTIFY_SOCKET="@" + name)
        heard = []
        while sum(text.startswith(b"STATUS=waiting: cannot open") for text in heard) < 2:
            heard.append(systemd.recv(1000))
        assert b"READY=1" not in heard and any(text.startswith(b"EXTEND_TIMEOUT") for text in heard), heard
        assert Path(node.path + ".log").read_text().count("node.waiting") == 1 or not os.environ.get("TEST_FULL")
        Path(node.path + ".name").write_text("n1\n")
        await_data(node)


def test_a_mount_point_that_appears_is_not_taken_for_the_volume():
    with stopped_node() as node:
        volume = Path(node.path + ".volume")
        start(node, "--set", f"node.data_dir={volume}/data")
        await_waiting(node, "may not be mounted")
        volume.mkdir()
        # Each signal ends one pause, so the second is taken after a whole attempt.
        for _ in range(2):
            node.process.send_signal(signal.SIGUSR1)
            wait_for(lambda: "ShdPnd:\t" + "0" * 16 in Path(f"/proc/{node.process.pid}/status").read_text())
        equal(os.listdir(volume), [])
        os.rename(node.path, volume / "data")
        await_data(node)


def test_the_volume_of_the_storage():
    volume = Path(WORK, "store")
    volume.mkdir()
    with stopped_node("lmdb", f'[storage "lmdb"]\npath = {volume}/lmdb') as node:
        volume.rename(f"{volume}.away")
        start(node)
        await_waiting(node, f"{volume}/lmdb")
        os.rename(f"{volume}.away", volume)
        await_data(node)


def test_a_node_that_may_not_bootstrap_waits_for_its_data():
    with stopped_node() as node:
        os.rename(node.path, node.path + ".away")
        text = node.cluster.configuration(node)
        node.cluster.configuration = lambda _: text.replace(f"listen = {node.peer}", "").replace("peers =", "#")
        start(node, "--set", "cluster.bootstrap=no")
        await_waiting(node, "cluster.bootstrap = no forbids")
        assert not os.path.exists(node.path)
        node.stop()


def with_fstab():
    with stopped_node() as node:
        volume, table = node.path + ".volume", Path(node.path + ".fstab")
        os.mkdir(volume)
        table.write_text(f"/dev/root / ext4 defaults 0 1\n{node.path} {volume}/ none bind,nofail 0 0\n")
        start(node, "--set", "node.data_dir=" + volume,
              prefix=["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/fstab && exec "$@"', table])
        await_waiting(node, "of /etc/fstab is not mounted")
        equal(os.listdir(volume), [])
        subprocess.run(["nsenter", "--mount", f"--target={node.process.pid}", "mount", "--bind", node.path, volume],
                       check=True)
        await_data(node)


if __name__ == "__main__":
    tap = Tap()
    for test in tests_of(dict(globals())):
        tap.run(test)
    may_mount = subprocess.run(["unshare", "--mount", "true"], capture_output=True).returncode == 0
    if may_mount and os.path.exists("/etc/fstab"):
        tap.run(with_fstab, name="an empty mount point of /etc/fstab")
    tap.finish()
