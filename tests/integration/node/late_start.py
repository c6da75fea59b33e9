"""A node waits for files, mounts and the clock, and goes on by itself."""
# needs: plugin:lmdb plugin:tls openssl
# stages: gcc full:asan tsan
import contextlib
import os
import select
import shutil
import signal
import socket
import subprocess
import time
from pathlib import Path

from clocks import YEAR_S, shifted_clock
from nodes import PATIENCE_S, SRCDIR, WORK, Cluster, Tap, equal, tests_of, wait_for


def start(node, *arguments, prefix=(), **environment):
    """Unlike Node.start, this creates no data directory."""
    Path(node.path + ".conf").write_text(node.cluster.configuration(node))
    if "--config" not in arguments:
        arguments = "--config", node.path + ".conf", *arguments
    Path(node.path + ".log").write_text("")
    node.spawn([*prefix, os.environ["TEST_DKVD"], *arguments], env=os.environ | environment)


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


@contextlib.contextmanager
def service_manager():
    """Yields its socket, and the value for NOTIFY_SOCKET."""
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind("")
        systemd.settimeout(PATIENCE_S)
        yield systemd, "@" + systemd.getsockname()[1:].decode()


def await_attempts(systemd):
    """Returns the messages, once a whole attempt has followed the call."""
    heard = []
    while select.select([systemd], [], [], 0)[0]:
        heard.append(systemd.recv(1000))
    known = len(heard)
    while sum(text.startswith(b"STATUS=waiting: ") for text in heard[known:]) < 2:
        heard.append(systemd.recv(1000))
        assert heard[-1] != b"READY=1"
    return heard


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


def test_plugins_that_are_missing_or_half_written():
    folder, archive = Path(WORK, "plugins"), Path(WORK, "archive")
    archive.mkdir()
    conf = f"[archive]\nurl = file://{archive}\nencrypt = no"
    with stopped_node(conf=conf) as node, service_manager() as (systemd, address):
        start(node, "--check-config", DKV_PLUGIN_PATH=str(folder))
        equal(node.process.wait(PATIENCE_S), 78)
        start(node, DKV_PLUGIN_PATH=str(folder))
        await_waiting(node, "cannot read the plugin directory")
        node.stop()
        folder.mkdir(0o755)
        start(node, DKV_PLUGIN_PATH=str(folder))
        await_waiting(node, "no such storage plugin")
        node.stop()
        shutil.copytree(os.environ["DKV_PLUGIN_PATH"], folder, dirs_exist_ok=True)
        for name in "trie", "tcp", "file":
            path = folder / f"{name}.so"
            whole = path.read_bytes()
            path.unlink()
            start(node, DKV_PLUGIN_PATH=str(folder))
            equal(node.process.wait(PATIENCE_S), 78, "a name that the folder lacks is mistyped")
            for size in 0, 30, 5000:
                path.touch(0o644)
                path.write_bytes(whole[:size])
                start(node, DKV_PLUGIN_PATH=str(folder))
                await_waiting(node, f"{name}.so: the file is incomplete")
                node.stop()
            path.write_bytes(b"This is no library.\n")
            start(node, DKV_PLUGIN_PATH=str(folder))
            equal(node.process.wait(PATIENCE_S), 78)
            path.write_bytes(whole)
        (folder / "new").write_bytes(whole)
        (folder / "new").chmod(0o644)
        path.write_bytes(whole[:30])
        start(node, DKV_PLUGIN_PATH=str(folder), NOTIFY_SOCKET=address)
        await_attempts(systemd)
        await_attempts(systemd)
        # A descriptor for each attempt would end a long wait.
        held = [os.path.realpath(link) for link in Path(f"/proc/{node.process.pid}/fd").iterdir()]
        assert held.count(os.path.realpath(folder / "trie.so")) <= 1, held
        (folder / "new").rename(path)
        await_data(node)


def test_a_configuration_that_is_missing_or_half_written():
    with stopped_node() as node:
        path, whole = Path(node.path + ".late"), node.cluster.configuration(node)
        node.cluster.configuration = lambda _: f"include = {path}\n"
        for arguments in ("--config", path), ():
            for text in None, whole[:whole.index("data_dir") + 4]:
                path.unlink(missing_ok=True)
                if text is not None:
                    path.write_text(text)
                    # However slow the machine is, the file is still new at the start.
                    os.utime(path, (time.time() + PATIENCE_S,) * 2)
                equal(exit_code(node, *arguments, "--check-config"), 78)
                if arguments and text is None:
                    equal(exit_code(node, *arguments), 78, "a mistyped main file")
                    continue
                start(node, *arguments)
                await_waiting(node, "")
                node.stop()
            os.utime(path, (0, 0))
            equal(exit_code(node, *arguments), 78)
        path.unlink()
        start(node)
        await_waiting(node, path.name)
        path.write_text(whole)
        await_data(node)


def test_a_mistake_beside_a_late_file_ends_the_start():
    with stopped_node() as node:
        late = "--set", f"access.jwt_key_file={node.path}.late"
        start(node, *late)
        await_waiting(node, "jwt_key_file")
        node.stop()
        equal(exit_code(node, *late, "--set", "raft.election_timeout=5"), 78)


def test_the_file_of_a_variable_and_what_systemd_hears():
    with stopped_node() as node, service_manager() as (systemd, address):
        start(node, DKV_NODE_NAME_FILE=node.path + ".name", NOTIFY_SOCKET=address)
        heard = b"\n".join(await_attempts(systemd))
        assert b"STATUS=waiting: cannot open" in heard and b"EXTEND_TIMEOUT" in heard, heard
        assert Path(node.path + ".log").read_text().count("node.waiting") == 1 or not os.environ.get("TEST_FULL")
        Path(node.path + ".name").write_text("n1\n")
        await_data(node)


def test_a_mount_point_that_appears_is_not_taken_for_the_volume():
    with stopped_node() as node, service_manager() as (systemd, address):
        volume = Path(node.path + ".volume")
        start(node, "--set", f"node.data_dir={volume}/data", NOTIFY_SOCKET=address)
        await_waiting(node, "may not be mounted")
        volume.mkdir()
        await_attempts(systemd)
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


def test_a_certificate_that_is_not_valid_now():
    with stopped_node(tls=True) as node:
        certs = node.cluster.certs
        os.rename(certs, certs + ".good")
        for years, cause in (-20, "expired"), (1, "not valid before"):
            subprocess.run([SRCDIR + "/scripts/make-certs", certs, "n1=127.0.0.1"], env=shifted_clock(years * YEAR_S),
                           check=True, capture_output=True)
            node.kill()
            start(node)
            await_waiting(node, cause)
            shutil.rmtree(certs)
        os.rename(certs + ".good", certs)
        await_data(node)


def with_fstab():
    with stopped_node() as node:
        volume, table = node.path + ".volume", Path(node.path + ".fstab")
        os.mkdir(volume)
        Path(volume, "NOT_MOUNTED").touch()
        table.write_text(f"/dev/root / ext4 defaults 0 1\n{node.path} {volume}/ none bind,nofail 0 0\n")
        start(node, "--set", "node.data_dir=" + volume,
              prefix=["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/fstab && exec "$@"', table])
        await_waiting(node, "of /etc/fstab is not mounted")
        equal(os.listdir(volume), ["NOT_MOUNTED"])
        subprocess.run(["nsenter", "--mount", f"--target={node.process.pid}", "mount", "--bind", node.path, volume],
                       check=True)
        await_data(node)


if __name__ == "__main__":
    tap = Tap()
    for test in tests_of(dict(globals())):
        tap.run(test)
    may_mount = subprocess.run(["unshare", "--mount", "true"], capture_output=True).returncode == 0
    if may_mount and os.path.exists("/etc/fstab"):
        tap.run(with_fstab, name="a mount point of /etc/fstab")
    tap.finish()
