"""A cluster of nodes.py that serves etcd's API."""
from nodes import Cluster, free_port


class EtcdCluster(Cluster):
    """Each node has that API at `node.etcd`."""

    def configuration(self, node):
        if not hasattr(node, "etcd"):
            node.etcd = f"127.0.0.1:{free_port()}"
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
