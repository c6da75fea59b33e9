"""A cluster of nodes.py that serves etcd's API, and a real etcd to compare it with."""
import contextlib
import http.client
import subprocess
import tempfile

from nodes import PATIENCE_S, WORK, Cluster, Node, free_port, wait_for


class EtcdNode(Node):
    def __init__(self, cluster, name):
        super().__init__(cluster, name)
        self.etcd_port = free_port()

    @property
    def etcd(self):
        return f"127.0.0.1:{self.etcd_port}"


class EtcdCluster(Cluster):
    """Each node has that API at `node.etcd`."""
    node_class = EtcdNode

    def configuration(self, node):
        return super().configuration(node) + f"[etcd]\nlisten = {node.etcd}\n"

    def restart(self):
        """All nodes are down at once: one has crashed, and the others have stopped."""
        self.nodes[0].kill()
        self.stop()
        self.start()

    def stop(self):
        for node in self.nodes:
            if node.process:
                node.stop()


@contextlib.contextmanager
def real_etcd(program, *flags, tls_address=None):
    """Yields the plain address of a new etcd of one member."""
    def serves():
        assert process.poll() is None, "etcd has exited"
        connection = http.client.HTTPConnection(address, timeout=PATIENCE_S)
        with contextlib.suppress(OSError), contextlib.closing(connection):
            connection.request("GET", "/health")
            return b'"health":"true"' in connection.getresponse().read()

    address, peer = f"127.0.0.1:{free_port()}", f"http://127.0.0.1:{free_port()}"
    command = [program, "--data-dir", tempfile.mkdtemp(dir=WORK), "--initial-cluster", "default=" + peer,
               "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
               "--listen-client-urls", "http://" + address + (f",https://{tls_address}" if tls_address else ""),
               "--advertise-client-urls", "http://" + address, *flags]
    # The help of 3.4 leaves this flag out, but flags are parsed before the version is printed.
    if subprocess.run([program, "--unsafe-no-fsync", "--version"], capture_output=True).returncode == 0:
        command.append("--unsafe-no-fsync")
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
        try:
            wait_for(serves, "etcd")
            yield address
        finally:
            process.kill()
