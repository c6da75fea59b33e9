"""In a real Prometheus, alerts on etcd's series fire when their fault happens to dkv, and not before."""
# needs: prometheus cc plugin:lmdb namespace:mount
import contextlib
import json
import os
import pathlib
import subprocess
import tempfile
import time
import urllib.parse
import urllib.request
from unittest import mock

from etcd_cluster import EtcdCluster, EtcdNode
from nodes import PATIENCE_S, SRCDIR, WORK, Tap, equal, free_port, tests_of, wait_for

MIB = 1 << 20
ALERTS = {
    "NoLeader": "max_over_time(etcd_server_has_leader[10s]) < 1",
    "MemberDown": "sum by (To) (increase(etcd_network_peer_sent_failures_total[10s])) > 0",
    "SlowSyncs": "histogram_quantile(0.5, increase(etcd_disk_wal_fsync_duration_seconds_bucket[15s])) > 0.512",
    "SlowCommits": "histogram_quantile(0.5, increase(etcd_disk_backend_commit_duration_seconds_bucket[15s])) > 0.512",
    "NearlyFull": "etcd_mvcc_db_total_size_in_bytes > 0.8 * etcd_server_quota_backend_bytes",
}


class Prometheus:
    def __init__(self):
        self.address = f"127.0.0.1:{free_port()}"

    def query(self, text):
        url = f"http://{self.address}/api/v1/query?" + urllib.parse.urlencode({"query": text})
        time.sleep(0.2)
        with urllib.request.urlopen(url, timeout=PATIENCE_S) as response:
            return [row["metric"] for row in json.load(response)["data"]["result"]]

    def is_ready(self):
        with contextlib.suppress(OSError):
            return self.query("up")

    def firing(self, alert, label="instance"):
        return {row[label] for row in self.query(f'ALERTS{{alertname="{alert}",alertstate="firing"}}')}

    def check_that_none_has_fired(self, alerts=".+"):
        """The rules first get time to see the present state."""
        later = time.time() + 6
        wait_for(lambda: self.query(f"newest_scrape > {later}"), "evaluations")
        equal(self.query(f'count_over_time(ALERTS{{alertname=~"{alerts}",alertstate="firing"}}[1h])'), [])


@contextlib.contextmanager
def scraping(cluster):
    directory, server = pathlib.Path(tempfile.mkdtemp(dir=WORK)), Prometheus()
    rules = [{"alert": name, "expr": query, "for": "3s"} for name, query in ALERTS.items()]
    rules.append({"record": "newest_scrape", "expr": "min(timestamp(etcd_server_has_leader))"})
    (directory / "rules.yml").write_text(json.dumps({"groups": [{"name": "etcd", "rules": rules}]}))
    (directory / "prometheus.yml").write_text(json.dumps({
        "global": {"scrape_interval": "1s", "evaluation_interval": "1s"}, "rule_files": ["rules.yml"],
        "scrape_configs": [{"job_name": "etcd", "static_configs": [{"targets": [n.etcd for n in cluster.nodes]}]}]}))
    wait_for(lambda: all(peer["connected"] for n in cluster.nodes for peer in n.ask("GET", "/node").json()["peers"]))
    with subprocess.Popen(["prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=data",
                           "--log.level=error", "--web.listen-address=" + server.address], cwd=directory) as process:
        try:
            wait_for(server.is_ready, "Prometheus")
            wait_for(lambda: len(server.query("etcd_server_has_leader")) == len(cluster.nodes), "scrapes")
            yield server
        finally:
            process.kill()


def test_a_member_that_is_down_and_then_a_lost_leader():
    with EtcdCluster(3, "lmdb") as cluster, scraping(cluster) as prometheus:
        prometheus.check_that_none_has_fired()
        follower = cluster.follower()
        member, = prometheus.query(f'last_over_time(etcd_server_id{{instance="{follower.etcd}"}}[1h])')
        follower.kill()
        wait_for(lambda: prometheus.firing("MemberDown", "To") == {member["server_id"]}, "MemberDown")
        prometheus.check_that_none_has_fired("NoLeader")
        cluster.leader().kill()
        survivors = {node.etcd for node in cluster.nodes if node.process}
        wait_for(lambda: prometheus.firing("NoLeader") == survivors, "NoLeader")
        cluster.start()
        wait_for(lambda: not prometheus.query("ALERTS"), "the end of both alerts")


class BadDiskNode(EtcdNode):
    def start(self):
        with mock.patch.dict(os.environ, LD_PRELOAD=WORK + "/bad_disk.so", BAD_DISK=self.path + ".fault"):
            super().start()


class BadDiskCluster(EtcdCluster):
    node_class = BadDiskNode


def test_slow_syncs():
    def after_a_write(query):
        cluster.nodes[0].put("key", "value")
        return {row["instance"] for row in prometheus.query(query)}

    subprocess.run(["cc", "-shared", "-fPIC", "-o", WORK + "/bad_disk.so",
                    SRCDIR + "/tests/integration/harness/bad_disk.c"],
                   check=True)
    conf = '[storage "lmdb"]\ncommit_interval = 1s'  # The alerts here look back only 15 s.
    with BadDiskCluster(3, "lmdb", conf) as cluster, scraping(cluster) as prometheus:
        wait_for(lambda: len(after_a_write("increase(etcd_disk_wal_fsync_duration_seconds_count[1h]) > 20")) == 3)
        prometheus.check_that_none_has_fired()
        slow, alert = cluster.follower(), 'ALERTS{alertname="SlowSyncs",alertstate="firing"}'
        # The node must never see the file empty, which means that syncs fail.
        pathlib.Path(slow.path + ".new").write_text("slow 700")
        os.rename(slow.path + ".new", slow.path + ".fault")
        wait_for(lambda: after_a_write(alert) == {slow.etcd}, "SlowSyncs")
        wait_for(lambda: after_a_write(alert.replace("Syncs", "Commits")) == {slow.etcd}, "SlowCommits")
        os.remove(slow.path + ".fault")
        wait_for(lambda: not after_a_write(alert), "the end of the alert")


def fill(node, mebibytes):
    for i in mebibytes:
        for half in "ab":
            node.put(f"{i}{half}", os.urandom(MIB // 2))


def test_a_store_near_its_limit():
    with EtcdCluster(1, "lmdb", '[storage "lmdb"]\nmap_size = 64M') as cluster, scraping(cluster) as prometheus:
        node, = cluster.nodes
        fill(node, range(45))
        wait_for(lambda: prometheus.query(f"etcd_mvcc_db_total_size_in_bytes > {45 * MIB}"), "a commit")
        prometheus.check_that_none_has_fired("NearlyFull")
        fill(node, range(45, 55))
        wait_for(lambda: prometheus.firing("NearlyFull") == {node.etcd}, "NearlyFull")
        node.put("still", "writable")


def check_a_small_disk(cluster, path):
    node, = cluster.nodes
    os.mkdir(path)
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=512m,mode=700", "tmpfs", path], check=True)
    try:
        with cluster, scraping(cluster) as prometheus:
            fill(node, range(64))
            wait_for(lambda: prometheus.query(f"etcd_mvcc_db_total_size_in_bytes > {64 * MIB}"), "a commit")
            assert prometheus.query(f"etcd_server_quota_backend_bytes < {600 * MIB}"), "the quota exceeds the disk"
            prometheus.check_that_none_has_fired("NearlyFull")
            disk = os.statvfs(path)
            with open(path + "/ballast", "wb") as ballast:
                os.posix_fallocate(ballast.fileno(), 0, disk.f_bavail * disk.f_frsize - 8 * MIB)
            wait_for(lambda: prometheus.firing("NearlyFull") == {node.etcd}, "NearlyFull")
            os.remove(path + "/ballast")
            wait_for(lambda: not prometheus.firing("NearlyFull"), "the end of the alert")
    finally:
        subprocess.run(["umount", path], check=True)


def test_a_store_whose_disk_is_smaller_than_its_limit():
    cluster = EtcdCluster(1, "lmdb")
    check_a_small_disk(cluster, cluster.nodes[0].path)


def test_a_store_on_a_disk_of_its_own():
    check_a_small_disk(EtcdCluster(1, "lmdb", f'[storage "lmdb"]\npath = {WORK}/disk/lmdb'), WORK + "/disk")


tap = Tap()
for test in tests_of(dict(globals())):
    tap.run(test)
tap.finish()
