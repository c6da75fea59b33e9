"""A log that ends before the old values of a recycled file opens whole. --make-sample writes it."""
import pathlib
import subprocess
import sys

from nodes import SRCDIR, Cluster, Tap, equal

SAMPLE = SRCDIR + "/tests/integration/samples/data_recycled_1.tar.xz"
CONF = "[cluster]\nvalue_max = 16KiB\n[snapshot]\nlog_size = 256KiB\nkeep_size = 0\n"
PUTS = 1000


class SmallCluster(Cluster):
    def configuration(self, node):
        return super().configuration(node).replace("segment_size = 8MiB", "segment_size = 128KiB")


def ends_with_fingerprint(node):
    zone = max(pathlib.Path(node.path, "wal").glob("*.seg")).read_bytes()[8 << 10:40 << 10]
    last = (len(zone.rstrip(b"\0")) - 1) // 64 * 64
    return any(zone[last + 14:last + 16])


def test_a_killed_node_has_no_torn_end():
    cluster = SmallCluster(1, "memory", CONF)
    node, = cluster.nodes
    subprocess.run(["tar", "-C", cluster.directory, "--no-same-owner", "-xJf", SAMPLE], check=True)
    assert ends_with_fingerprint(node)
    with cluster:
        equal(node.get("key"), str(PUTS).encode())
        node.stop()
        assert "wal.torn_end" not in pathlib.Path(node.path + ".log").read_text()


def make_sample():
    with SmallCluster(1, "memory", CONF) as cluster:
        node, = cluster.nodes
        for i in range(PUTS):
            node.put("key", str(i + 1))
        node.kill()
        assert ends_with_fingerprint(node), "the log ends before zeros by chance; try again"
        subprocess.run(["tar", "-C", cluster.directory, "--numeric-owner", "-ScJf", SAMPLE, "n1"], check=True)


if sys.argv[1:] == ["--make-sample"]:
    make_sample()
else:
    tap = Tap()
    tap.run(test_a_killed_node_has_no_torn_end)
    tap.finish()
