"""The machines of one recovery drill, and the ways to set up a cluster on them.

Each machine is a directory below the current one, and an address in the drill's own network namespace.
"""
import contextlib
import functools
import http.client
import os
import secrets
import shutil
import signal
import socket
import ssl
import subprocess
import tempfile
from pathlib import Path

from daemons import Daemon
from nodes import BUILDDIR, PATIENCE_S, Answer, equal, wait_for

RELEASE = os.environ.get("RELEASE")
DKVD = RELEASE + "/sbin/dkvd" if RELEASE else os.environ["TEST_DKVD"]
DKVCTL = RELEASE + "/bin/dkvctl" if RELEASE else os.environ["TEST_DKVCTL"]
if RELEASE:
    os.environ["DKV_PLUGIN_PATH"] = RELEASE + "/lib/dkv/plugins"
EXIT_FOREIGN_DATA = 65
VOLUMES = {"data": "var/lib/dkv", "storage": "mnt/storage", "backups": "mnt/backups"}


def attempt(*command, **options):
    return subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE_S, **options)


def run(*command, codes=(0,), **options):
    result = attempt(*command, **options)
    assert result.returncode in codes, result
    return result.stdout


def until_done(*command, codes=(0,)):
    """On a busy machine, any request can meet an election."""
    results = []

    def has_ended():
        results.append(attempt(*command))
        return results[-1].returncode not in (5, 6, 7)
    wait_for(has_ended, command)
    assert results[-1].returncode in codes, results[-1]
    return results[-1].stdout


def write(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.touch(0o600)
    path.write_text(text)


class Machine:
    def __init__(self, site, number):
        self.site, self.name = site, f"n{number}"
        self.root = Path(self.name).absolute()
        self.conf = self.root / "etc/dkv/dkv.conf"
        self.loopback, self.host = f"127.0.0.{number}", site.new_address()
        self.process = None
        self.is_installed = False
        # A lost machine may have no successor until the cluster serves again.
        self.is_missing = False
        # These are the acknowledged keys in the data directory, or None if it has been lost.
        self.keys = None
        self.has_orphaned_storage = False

    def drop_in(self, name):
        return self.conf.parent / "conf.d" / name

    def backup_dir(self):
        return self.root / (VOLUMES["backups"] + "/dkv" if "backups" in self.site.volumes else "var/lib/dkv/backup")

    def mount_new(self, volume):
        point, disk = self.root / VOLUMES[volume], Path(tempfile.mkdtemp(prefix="disk", dir="."))
        point.mkdir(parents=True, exist_ok=True)
        (disk / "lost+found").mkdir(0o700)
        run("mount", "--bind", disk, point)

    def install(self):
        if not self.is_installed:
            for volume in self.site.volumes:
                self.mount_new(volume)
            write(self.drop_in("local.conf"), self.site.local_settings(self))
        self.site.configure(self)
        self.is_installed = True
        if self.process:
            self.process.send_signal(signal.SIGHUP)

    def start(self):
        if not self.process:
            self.process = Daemon([DKVD, "--config", self.conf], self.name + ".log")

    def has_started(self):
        """A node exits if its storage belongs to a data directory that is lost."""
        if self.has_orphaned_storage and self.process.poll() is not None:
            equal(self.process.wait(), EXIT_FOREIGN_DATA)
            self.process = None
            return True
        with socket.socket() as probe:
            return probe.connect_ex((self.host, 8500)) == 0

    def stop(self):
        if self.process:
            self.process.terminate()
            assert self.process.wait(PATIENCE_S) in (0, -signal.SIGTERM), self.name + " has failed"
        self.process = None

    def kill(self):
        if self.process:
            equal(self.process.poll(), None, self.name + " has exited")
            self.process.kill()
            self.process.wait()
        self.process = None

    def set_storage_aside(self):
        storage = self.root / VOLUMES["storage"] / "lmdb"
        if storage.exists():
            shutil.move(storage, tempfile.mkdtemp(prefix="aside", dir=storage.parent))
        self.has_orphaned_storage = False

    def lose_volume(self, volume):
        self.kill()
        if volume == "data":
            self.keys, self.has_orphaned_storage = None, "storage" in self.site.volumes
        if volume in self.site.volumes:
            run("umount", self.root / VOLUMES[volume])
            self.mount_new(volume)
        else:
            shutil.rmtree(self.root / VOLUMES[volume])
            (self.root / VOLUMES[volume]).mkdir(0o700)

    def lose_disk(self):
        """Only the configuration and a volume for backups survive."""
        for volume in {"data"} | {"storage"} & self.site.volumes:
            self.lose_volume(volume)
        self.has_orphaned_storage = False

    def lose(self, is_missing=False):
        self.kill()
        for volume in self.site.volumes:
            run("umount", self.root / VOLUMES[volume])
        shutil.rmtree(self.root)
        self.keys, self.is_installed, self.is_missing = None, False, is_missing


class Site:
    """A cluster with its machines, its archive, and the files on the operator's workstation."""

    def __init__(self, setup, volumes, has_grown):
        self.setup, self.volumes = setup, volumes
        self.addresses = (f"192.0.2.{number}" for number in range(1, 255))
        self.machines = [Machine(self, i + 1) for i in range(setup.size + (setup.files == "revoked"))]
        self.prod, self.archive = Path("prod").absolute(), Path("archive").absolute()
        self.admin_conf = self.prod / "admin.conf"
        self.archive.mkdir()
        # These nodes join after the others have formed the cluster.
        self.added = self.machines[setup.size // 2 + 1:] if has_grown and setup.files == "bundles" else []

    def new_address(self):
        address = next(self.addresses)
        run("ip", "address", "add", address + "/32", "dev", "lo")
        return address

    def running(self):
        return [machine for machine in self.machines if machine.process]

    def named(self, name):
        return next(machine for machine in self.machines if machine.name == name)

    def local_settings(self, machine):
        text = "[log]\nformat = text\n[wal]\nsegment_size = 1MiB\n[cluster]\nvalue_max = 16KiB\n"
        text += f"[backup]\ninterval = 1s\nkeep = 2\ndir = {machine.backup_dir()}\n"
        if "storage" in self.volumes:
            text += f'[storage "lmdb"]\npath = {machine.root / VOLUMES["storage"]}/lmdb\n'
        # Only a flush uploads, so the drill decides whether the archive or a backup is the newer one.
        return text + ("[archive]\ninterval = 1h\n" if self.setup.archive else "")

    def credentials(self):
        return ([f"--cacert={self.prod}/ca/ca.pem"] if self.setup.tls else []) + \
            ([f"--token-file={self.prod}/root.token"] if self.setup.tokens else [])

    def url(self, machine):
        return f"{'https' if self.setup.tls else 'http'}://{machine.host}:8500"

    def ctl_command(self, machines=None):
        endpoints = ",".join(map(self.url, machines or self.running()))
        return DKVCTL, "--endpoints=" + endpoints, *self.credentials(), "--yes"

    def ctl(self, *words, machines=None):
        return until_done(*self.ctl_command(machines), *words)

    @functools.cached_property
    def tls_context(self):
        return ssl.create_default_context(cafile=self.prod / "ca/ca.pem")

    def ask(self, machine, method, path, body=None, token_file="root.token"):
        """Gives the response, once the node has a leader. Starting dkvctl would take most of a drill's CPU time."""
        headers = {}
        if self.setup.tokens:
            headers["Authorization"] = "Bearer " + (self.prod / token_file).read_text().strip()

        def answer():
            link = http.client.HTTPSConnection(machine.host, 8500, timeout=PATIENCE_S, context=self.tls_context) \
                if self.setup.tls else http.client.HTTPConnection(machine.host, 8500, timeout=PATIENCE_S)
            with contextlib.closing(link):
                link.request(method, path, body, headers)
                response = link.getresponse()
                reply = Answer(response, response.read())
            assert reply.status in (200, 201, 204, 503, 504), (machine.name, method, path, reply.body)
            return reply.status < 300 and reply
        return wait_for(answer, f"an answer of {machine.name}")

    def await_ports(self):
        wait_for(lambda: all(machine.has_started() for machine in self.running()), "the start of the nodes")

    def await_health(self):
        self.ctl("status")

    def install_all(self):
        for machine in self.machines:
            machine.install()
            machine.start()
        self.await_ports()

    def begin(self):
        self.prepare()
        self.install_all()
        self.await_health()


class HandWrittenSite(Site):
    def prepare(self):
        self.prod.mkdir()
        settings = ["endpoints = " + ",".join(map(self.url, self.machines))]
        if self.setup.tls:
            run(BUILDDIR + "/dkv-make-certs", self.prod / "ca",
                *(f"{machine.name}={machine.host},{machine.loopback}" for machine in self.machines))
            settings.append("cacert = ca/ca.pem")
        if self.setup.tokens:
            run(DKVD, "--make-token", self.prod / "root.token")
            settings.append("token_file = root.token")
        write(self.prod / "archive.key", secrets.token_hex(32) + "\n")
        write(self.admin_conf, "\n".join(settings) + "\n")

    def configure(self, machine):
        peers = ", ".join(f"{peer.name}={peer.host}:8300" for peer in self.machines)
        text = (f"[node]\nname = {machine.name}\ndata_dir = {machine.root}/var/lib/dkv\n[cluster]\npeers = {peers}\n"
                f"[http]\nlisten = {machine.host}:8500, {machine.loopback}:8500\n[storage]\nplugin = lmdb\n"
                f"[peer]\nlisten = {machine.host}:8300\n")
        if self.setup.tls:
            text += (f'[transport]\nplugin = tls\n[transport "tls"]\nca = {self.prod}/ca/ca.pem\n'
                     f"cert = {self.prod}/ca/{machine.name}.pem\nkey = {self.prod}/ca/{machine.name}.key\n")
        else:
            text += "insecure = yes\n"
        text += "[access]\n" + (f"mode = token\ntoken_file = {self.prod}/root.token\n" if self.setup.tokens
                                else "mode = off\n")
        if self.setup.archive:
            text += f"[archive]\nurl = file://{self.archive}\nkey_file = {self.prod}/archive.key\n"
        write(machine.conf, text)
        (machine.root / "var/lib/dkv").mkdir(0o700, parents=True, exist_ok=True)

    def bare_address(self, machine):
        return machine.loopback + ":8500"


class BundledSite(Site):
    def prepare(self):
        archive = [f"--archive=file://{self.archive}"] if self.setup.archive else []
        run(DKVCTL, "init", "--dir=prod", *archive, *(f"{machine.name}={machine.host}" for machine in self.machines))

    def configure(self, machine):
        run(DKVD, "--setup", f"{self.prod}/{machine.name}.bundle", "--root", machine.root)

    def bare_address(self, machine):
        return machine.host + ":8500"

    def bundle(self, *words, codes=(0,)):
        until_done(DKVCTL, "bundle", *words, "--dir=prod", "--yes", codes=codes)

    def give_new_address(self, machine, command="move"):
        machine.host = self.new_address()
        self.bundle(command, f"{machine.name}={machine.host}")

    def let_in(self, machine, command):
        others = self.machines[:-1]
        wait_for(lambda: "joining" in attempt(*self.ctl_command(others), "members").stdout, "the request to join")
        self.ctl("members", command, machine.name, machines=others)

    def add(self, machine):
        self.machines.append(machine)
        self.bundle("add", f"{machine.name}={machine.host}")
        machine.install()
        machine.start()
        self.let_in(machine, "add")
        self.await_health()

    def move(self, machine):
        machine.stop()
        self.give_new_address(machine)
        self.install_all()
        self.ctl("members", "add", machine.name, f"--peer={machine.host}:8300")

    def replace(self, machine):
        machine.lose()
        self.give_new_address(machine, "replace")
        self.install_all()
        self.let_in(machine, "replace")

    def revoke(self, machine):
        self.machines.remove(machine)
        until_done(*self.ctl_command(), "members", "remove", machine.name, codes=(0, 3))
        machine.stop()
        # The exit code 4 asks for a new root token, which the drill does not need.
        self.bundle("revoke", machine.name, codes=(4,))
        self.install_all()

    def begin(self):
        for machine in self.added:
            self.machines.remove(machine)
        super().begin()
        for machine in self.added:
            self.add(machine)
        change = {"moved": self.move, "replaced": self.replace, "revoked": self.revoke}.get(self.setup.files)
        if change:
            change(self.machines[-1])
            self.await_health()
