"""Clusters whose nodes each have a small file system. A test needs namespace:mount for them."""
import json
import os
import random
import re
import shutil
import subprocess
import time

import dkvctl
from nodes import Cluster, Node, free_port, wait_for
from users_lib import Gateway

MIB = 1 << 20
VALUE_BYTES = 100_000
SMALL_FILES = """
[node]
allow_any_filesystem = yes
[cluster]
value_max = 128KiB
[snapshot]
log_size = 2MiB
keep_size = 1MiB
[history]
max_size = 1MiB
"""
_random = random.Random(1)


def value(size=VALUE_BYTES):
    """It cannot be compressed."""
    return _random.randbytes(size)


class SmallNode(Node):
    def __init__(self, cluster, name):
        super().__init__(cluster, name)
        self.etcd = Gateway(free_port())
        os.mkdir(self.path)
        subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={cluster.disk_mib}m,mode=700", "none", self.path],
                       check=True)

    def info(self):
        return self.ask("GET", "/node").json()

    def answers(self):
        try:
            return self.ask("GET", "/node").status == 200
        except OSError:
            return False

    def log(self):
        with open(self.path + ".log", errors="replace") as file:
            return file.read()

    def percent_used(self):
        disk = shutil.disk_usage(self.path)
        return 100 * disk.used / disk.total

    def leave_free(self, size):
        """Another file takes the rest. The node can allocate between the measurement and the allocation."""
        def fill():
            with open(self.path + "/filler", "ab") as file:
                if shutil.disk_usage(self.path).free <= size:
                    return True
                try:
                    os.posix_fallocate(file.fileno(), file.tell(), max(shutil.disk_usage(self.path).free - size, 1))
                except OSError:
                    return False
            return True
        wait_for(fill, "the filler")

    def free(self, size):
        """Shortens that file."""
        os.truncate(self.path + "/filler", os.path.getsize(self.path + "/filler") - size)

    def missing_mib(self):
        """What the node's own warning says that a snapshot lacks, or 0."""
        texts = [warning["text"] for warning in self.info()["warnings"]
                 if (warning["member"], warning["kind"]) == (self.name, "snapshot_lacks_space")]
        return int(re.search(r"lacks (\d+) MiB", texts[0])[1]) if texts else 0

    def fill(self, prefix, count, size=VALUE_BYTES):
        """A burst can fill so small a disk with the log, until compaction has caught up."""
        for i in range(count):
            body = value(size)
            wait_for(lambda: self.ask_settled("PUT", f"/kv/{prefix}{i}", body).status in (201, 204), "space")

    def fill_disk(self, prefix):
        """Writes until the refusals last. A full node first makes some space by itself."""
        count = refusals = 0
        while refusals < 40:
            if self.ask_settled("PUT", f"/kv/{prefix}{count}", value()).status == 507:
                refusals += 1
                time.sleep(0.05)
            else:
                count, refusals = count + 1, 0

    def defragment(self):
        """Gives {}, or the status and the text of an error."""
        return self.etcd.call("maintenance/defragment")


class SmallCluster(Cluster):
    node_class = SmallNode

    def __init__(self, count, disk_mib, storage="lmdb", conf="", has_etcd=False):
        self.disk_mib, self.has_etcd = disk_mib, has_etcd
        super().__init__(count, storage, SMALL_FILES + conf)

    def configuration(self, node):
        text = super().configuration(node).replace("segment_size = 8MiB", "segment_size = 1MiB")
        text = text.replace(f"data_dir = {node.path}", f"data_dir = {node.path}/data")
        return text + (f"[etcd]\nlisten = 127.0.0.1:{node.etcd.port}\n" if self.has_etcd else "")

    def __exit__(self, *failure):
        try:
            super().__exit__(*failure)
        finally:
            for node in self.nodes:
                subprocess.run(["umount", "-l", node.path], check=True)

    def add_node(self):
        """It is not started."""
        self.nodes.append(SmallNode(self, f"n{len(self.nodes) + 1}"))
        return self.nodes[-1]

    def status(self):
        result = subprocess.run(dkvctl.command([node for node in self.nodes if node.process], "status", "-o", "json"),
                                env=dkvctl.environment(), capture_output=True, text=True)
        return json.loads(result.stdout)
