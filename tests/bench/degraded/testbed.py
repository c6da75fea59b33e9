"""A cluster of dkv or etcd with default settings, whose lines and disks can be slowed.

The data lies on a tmpfs, so that a sync takes only the time that it is given. The caller must be in private network
and mount namespaces.
"""
import contextlib
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import time
from typing import Any, Optional

import grpc

from client import METHODS
from network import Network, client_host, peer_host
from nodes import BUILDDIR, PATIENCE_S, SRCDIR, WORK, equal, note, wait_for

SLOW_SYNC = BUILDDIR + "/tests/bench/degraded/slow_sync"
# With this configuration, a node that has missed a few megabytes needs a snapshot.
SHORT_LOG = "[wal]\nsegment_size = 4MiB\n[snapshot]\nlog_size = 1MiB\nkeep_size = 0\ncatch_up_size = 4MiB\n"
CHANNEL_OPTIONS = [("grpc.enable_http_proxy", 0), ("grpc.use_local_subchannel_pool", 1), ("grpc.enable_retries", 0),
                   ("grpc.initial_reconnect_backoff_ms", 250), ("grpc.max_reconnect_backoff_ms", 250)]


def stub(kind: Any, name: str) -> Any:
    """`kind` is a method of a channel, such as unary_unary."""
    method = METHODS[name]
    return kind(method.path, lambda fields: method.request(**fields).SerializeToString(), method.response.FromString)


class Server:
    def __init__(self, bed: "Testbed", number: int) -> None:
        self.bed, self.number, self.name = bed, number, f"n{number + 1}"
        self.host, self.peer = client_host(number), peer_host(number) + ":2380"
        self.path = f"{bed.directory}/{self.name}"
        self.cert, self.key = (f"{bed.certs}/{self.name}.{suffix}" for suffix in ("pem", "key"))
        self.process: Optional[subprocess.Popen] = None
        self.channel: Optional[grpc.Channel] = None
        self.delay_syncs(0)

    def command(self) -> list[str]:
        raise NotImplementedError

    def stop(self) -> None:
        raise NotImplementedError

    def start(self) -> None:
        command = [*self.bed.network.inside(self.number), SLOW_SYNC, self.path + ".sync", *self.command()]
        with open(self.path + ".log", "a") as log:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self.channel = self.channel or self.connect()

    def end(self, how: signal.Signals) -> int:
        process, self.process = self.process, None
        process.send_signal(how)
        try:
            return process.wait(PATIENCE_S)
        finally:
            process.kill()

    def kill(self) -> None:
        equal(self.end(signal.SIGKILL), -signal.SIGKILL, f"{self.name} had ended by itself")

    def delay_syncs(self, ms: int) -> None:
        pathlib.Path(self.path + ".new").write_text(str(ms))
        os.replace(self.path + ".new", self.path + ".sync")

    def log(self) -> str:
        return pathlib.Path(self.path + ".log").read_text(errors="replace")

    def connect(self) -> grpc.Channel:
        target = f"ipv4:{self.host}:2379"
        if self.bed.tls:
            trust = grpc.ssl_channel_credentials(pathlib.Path(self.bed.ca).read_bytes())
            channel = grpc.secure_channel(target, trust, CHANNEL_OPTIONS)
        else:
            channel = grpc.insecure_channel(target, CHANNEL_OPTIONS)
        return self.bed.cleanup.enter_context(channel)

    def call(self, name: str, deadline_s: float = 5, **fields: Any) -> Any:
        """The answer, or None."""
        try:
            return stub(self.channel.unary_unary, name)(fields, deadline_s, wait_for_ready=True)
        except grpc.RpcError:
            assert self.process.poll() is None, f"{self.name} has exited with {self.process.returncode}"
            return None

    def leads(self) -> bool:
        status = self.call("Status")
        return bool(status) and status.leader == status.header.member_id


class Dkv(Server):
    def command(self) -> list[str]:
        peers = ", ".join(f"{node.name}={node.peer}" for node in self.bed.nodes)
        lines = ["[node]", f"name = {self.name}", f"data_dir = {self.path}", "[cluster]", f"peers = {peers}",
                 "[http]", f"listen = {self.host}:8500", "[etcd]", f"listen = {self.host}:2379",
                 "[access]", "mode = off", "[log]", "format = text", "[peer]", f"listen = {self.peer}"]
        if self.bed.tls:
            lines += ["[transport]", "plugin = tls", '[transport "tls"]', f"ca = {self.bed.ca}",
                      f"cert = {self.cert}", f"key = {self.key}"]
        else:
            lines += ["insecure = yes"]
        pathlib.Path(self.path + ".conf").write_text("\n".join([*lines, self.bed.conf, ""]))
        return [os.environ["TEST_DKVD"], "--config", self.path + ".conf"]

    def stop(self) -> None:
        equal(self.end(signal.SIGTERM), 0, f"the exit code of {self.name}")


class Etcd(Server):
    def command(self) -> list[str]:
        scheme = "https://" if self.bed.tls else "http://"
        flags = {"name": self.name, "data-dir": self.path,
                 "initial-cluster": ",".join(f"{node.name}={scheme}{node.peer}" for node in self.bed.nodes)}
        flags |= dict.fromkeys(["listen-peer-urls", "initial-advertise-peer-urls"], scheme + self.peer)
        flags |= dict.fromkeys(["listen-client-urls", "advertise-client-urls"], f"{scheme}{self.host}:2379")
        if self.bed.tls:
            flags |= {"cert-file": self.cert, "key-file": self.key, "peer-cert-file": self.cert,
                      "peer-key-file": self.key, "peer-trusted-ca-file": self.bed.ca, "peer-client-cert-auth": "true"}
        return [os.environ["ETCD"], *(f"--{name}={value}" for name, value in flags.items())]

    def stop(self) -> None:
        self.kill()


def pause(seconds: float, *nodes: Server) -> None:
    for node in nodes:
        node.process.send_signal(signal.SIGSTOP)
    time.sleep(seconds)
    for node in nodes:
        node.process.send_signal(signal.SIGCONT)


class Testbed:
    """A context manager. The first node leads at the start. `logs` is a directory that gets the nodes' logs."""

    def __init__(self, count: int = 3, system: type[Server] = Dkv, tls: bool = False, conf: str = "",
                 logs: Optional[str] = None) -> None:
        self.count, self.system, self.tls, self.conf, self.logs = count, system, tls, conf, logs
        self.directory = tempfile.mkdtemp(dir=WORK)
        self.certs = self.directory + "/certs"
        self.ca = self.certs + "/ca.pem"
        self.cleanup = contextlib.ExitStack()

    def __enter__(self) -> "Testbed":
        with self.cleanup:
            subprocess.run(["mount", "-t", "tmpfs", "-o", "mode=700,size=4g", "tmpfs", self.directory], check=True)
            self.cleanup.callback(subprocess.run, ["umount", "--lazy", self.directory], check=True)
            self.network = Network(self.count)
            self.cleanup.callback(self.network.close)
            self.nodes = [self.system(self, number) for number in range(self.count)]
            self.cleanup.push(self.end_nodes)
            self.start()
            self.cleanup = self.cleanup.pop_all()
        return self

    def __exit__(self, *failure: Any) -> None:
        if failure[0]:
            self.cleanup.__exit__(*failure)
            return
        with self.cleanup:
            self.heal()
            for node in self.running():
                node.stop()

    def end_nodes(self, failure: Any, *_: Any) -> None:
        for node in self.running():
            node.end(signal.SIGKILL)
        for path in sorted(pathlib.Path(self.directory).glob("*.log")):
            if self.logs:
                os.makedirs(self.logs, exist_ok=True)
                shutil.copy(path, self.logs)
            if failure:
                note("\n".join(path.read_text(errors="replace").splitlines()[-8:]))

    def start(self) -> None:
        if self.tls:
            names = [f"{node.name}={node.host},{peer_host(node.number)}" for node in self.nodes]
            subprocess.run([SRCDIR + "/scripts/make-certs", self.certs, *names], check=True, stdout=subprocess.DEVNULL)
        for node in self.nodes:
            node.start()
        self.await_writes()
        wait_for(self.arrange, "n1 to lead")
        self.await_writes()

    def arrange(self) -> bool:
        first, leader = self.nodes[0], self.leader()
        if leader is not first and (status := first.call("Status")):
            leader.call("MoveLeader", targetID=status.header.member_id)
        return first.leads()

    def await_writes(self) -> None:
        for node in self.running():
            wait_for(lambda: node.call("Put", 30, key=b"read", value=b"x"), f"a write through {node.name}")

    def running(self) -> list[Server]:
        return [node for node in self.nodes if node.process]

    def find_leader(self) -> Optional[Server]:
        return next(filter(Server.leads, self.running()), None)

    def leader(self) -> Server:
        return wait_for(self.find_leader, "a leader")

    def term(self) -> int:
        return max(wait_for(lambda: node.call("Status"), "a status").raftTerm for node in self.running())

    def delay_syncs(self, ms: int) -> None:
        for node in self.nodes:
            node.delay_syncs(ms)

    def heal(self) -> None:
        self.network.heal()
        self.delay_syncs(0)
