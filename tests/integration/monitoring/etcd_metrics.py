"""etcd's series in /metrics. With REFERENCE, the program of an etcd 3.7, they are compared with its own."""
# needs: module:grpc module:etcd3 plugin:lmdb
import json
import os
import pathlib
import re
import urllib.error
import urllib.request

from client import Grpc
from etcd_cluster import EtcdCluster, real_etcd
from messages import pb
from nodes import PATIENCE_S, SRCDIR, Tap, equal, free_port, tests_of, wait_for


def ask(address, path, body=None, token=None):
    request = urllib.request.Request(f"http://{address}{path}", None if body is None else json.dumps(body).encode(),
                                     {"Authorization": "Bearer " + token} if token else {})
    try:
        with urllib.request.urlopen(request, timeout=PATIENCE_S) as response:
            return response.status, response.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, ""


class Scrape:
    """Only the series with etcd's names."""

    def __init__(self, address, token=None):
        status, text = ask(address, "/metrics", token=token)
        equal(status, 200)
        self.types = dict(re.findall(r"^# TYPE ((?:etcd|grpc)_\w+) (\w+)$", text, re.M))
        self.values = {name: float(value) for name, value in re.findall(r"^((?:etcd|grpc)_\S+) (\S+)$", text, re.M)}

    def sum(self, name, **labels):
        values = [value for series, value in self.values.items() if series.split("{")[0] == name and
                  all(f'{label}="{text}"' in series for label, text in labels.items())]
        assert values, f"there is no {name} with {labels}"
        return sum(values)

    def open_calls(self):
        return self.sum("grpc_server_started_total") - self.sum("grpc_server_handled_total")


def make_calls(address):
    with Grpc(address) as client:
        client.call("Put", pb.PutRequest(key=b"key", value=b"v" * 1000))
        client.call("Range", pb.RangeRequest(key=b"key"))
    # The gateway admits a call with a long body twice.
    equal(ask(address, "/v3/kv/put", {"key": "bG9uZw==", "value": "AAAA" * 100_000})[0], 200)
    equal(ask(address, "/v3/kv/range", {})[0], 400)
    equal(ask(address, "/version")[0], 200)
    with urllib.request.urlopen(f"http://{address}/v3/watch", b'{"create_request":{"key":"a2V5"}}') as watch:
        watch.readline()
        equal(Scrape(address).open_calls(), 1)
    wait_for(lambda: Scrape(address).open_calls() == 0, "the end of the watch")
    return Scrape(address)


def test_calls_are_counted_once_by_all_threads():
    with EtcdCluster(1, "lmdb", "[threads]\nworkers = 2") as cluster:
        address = cluster.nodes[0].etcd
        scrape = make_calls(address)
        equal(scrape.sum("grpc_server_started_total", grpc_type="unary"), 4)
        equal(scrape.sum("grpc_server_handled_total", grpc_method="Range", grpc_code="InvalidArgument"), 1)
        equal(scrape.sum("grpc_server_handled_total", grpc_method="Watch", grpc_code="Canceled"), 1)
        equal(scrape.sum("grpc_server_handled_total", grpc_code="Unavailable"), 0)
        equal(scrape.sum("grpc_server_handling_seconds_count", grpc_method="Put"), 2)
        assert 301_000 < scrape.sum("etcd_network_client_grpc_received_bytes_total") < 301_100
        assert 1000 < scrape.sum("etcd_network_client_grpc_sent_bytes_total") < 1200
        equal(ask(address, "/v3/kv/unknown", {})[0], 404)
        equal(Scrape(address).values.keys(), scrape.values.keys())
        reference = pathlib.Path(SRCDIR, "docs/reference/etcd-metrics.md").read_text().split("\n## ")[0]
        equal(set(re.findall(r"`((?:etcd|grpc_server)_\w+)", reference)) ^ set(scrape.types), set())


def test_commits_of_the_backend_are_timed():
    name = "etcd_disk_backend_commit_duration_seconds"
    with EtcdCluster(1, "lmdb") as cluster:
        node, = cluster.nodes
        before = Scrape(node.etcd)
        node.put("key", "value")
        wait_for(lambda: Scrape(node.etcd).sum(name + "_count") > before.sum(name + "_count"), "a commit")
        assert Scrape(node.etcd).sum(name + "_sum") > before.sum(name + "_sum")


def test_peers_have_the_ids_of_the_member_list():
    with EtcdCluster(2) as cluster:
        address = cluster.nodes[0].etcd
        members = json.loads(ask(address, "/v3/cluster/member/list", {})[1])["members"]
        ids = {member["name"]: f"{int(member['ID']):x}" for member in members}
        wait_for(lambda: Scrape(address).sum("etcd_network_peer_round_trip_time_seconds_bucket", le="3.2768"))
        scrape = Scrape(address)
        equal(scrape.sum("etcd_network_active_peers", Local=ids["n1"], Remote=ids["n2"]), 1)
        assert scrape.sum("etcd_network_peer_sent_bytes_total", To=ids["n2"]) > 0
        assert scrape.sum("etcd_network_peer_received_bytes_total", From=ids["n2"]) > 0
        assert "etcd_server_quota_backend_bytes" not in scrape.types, "a storage in memory has no quota"
        assert "etcd_disk_backend_commit_duration_seconds" not in scrape.types, "and no commits"


def test_which_ports_have_the_series_and_need_a_token():
    address = f"127.0.0.1:{free_port()}"
    with EtcdCluster(1, conf=f"[metrics]\nlisten = {address}", tokens=True) as cluster:
        node, = cluster.nodes
        equal(ask(node.etcd, "/metrics")[0], 401)
        equal(ask(node.etcd, "/v3/kv/range", {"key": "a2V5"})[0], 400)
        equal(Scrape(node.etcd, cluster.token).open_calls(), 0)
        equal(Scrape(address).types, {})
        cluster.conf += "[metrics]\netcd = on\n"
        cluster.restart()
        equal(Scrape(address).types, Scrape(node.etcd, cluster.token).types)
        equal(Scrape(f"127.0.0.1:{node.port}", cluster.token).types, {})


def enable_auth(address):
    for path, body in (("user/add", {"name": "root", "password": "secret"}), ("role/add", {"name": "root"}),
                       ("user/grant", {"user": "root", "role": "root"}), ("enable", {})):
        equal(ask(address, "/v3/auth/" + path, body)[0], 200, path)


def compare_with_etcd():
    with EtcdCluster(1, "lmdb") as cluster, real_etcd(os.environ["REFERENCE"], "--metrics", "extensive") as etcd:
        ours, theirs = make_calls(cluster.nodes[0].etcd), make_calls(etcd)
        # A single etcd has no series about peers, and none about locks and elections before their first call.
        equal({name for name, kind in ours.types.items() if theirs.types.get(name) != kind and "_peer" not in name},
              set())
        equal({name for name in ours.values.keys() - theirs.values.keys()
               if not re.search("server_id|v3lockpb|v3electionpb", name)}, set())
        for name, value in theirs.values.items():
            if re.match(r"grpc_server_(started|handled)|.*(mvcc_keys_total|s_leader$)", name):
                equal(ours.values.get(name, 0), value, name)
            if re.match(r'etcd_disk_(wal_fsync|backend_commit)|grpc_server_handling.*"Put"', name):
                assert name in ours.values, name
        # The gateways encode lengths differently, and the ids in headers differ.
        for name in "etcd_network_client_grpc_received_bytes_total", "etcd_network_client_grpc_sent_bytes_total":
            assert abs(ours.sum(name) - theirs.sum(name)) < 50, name
        for address in cluster.nodes[0].etcd, etcd:
            enable_auth(address)
            equal(Scrape(address).sum("etcd_server_has_leader"), 1)


tap = Tap()
for test in tests_of(dict(globals())):
    tap.run(test)
if "REFERENCE" in os.environ:
    tap.run(compare_with_etcd)
tap.finish()
