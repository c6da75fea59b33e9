"""v3lock, v3election, hashes, probes and gzip.

The functions common_* hold for etcd 3.7 too, which REFERENCE may name. node_* share one node, and cluster_* three.
"""
# needs: module:grpc module:etcd3 module:hpack
import concurrent.futures
import gzip
import json
import os
import ssl
import subprocess
import threading

import election_messages
from client import METHODS, Gateway, Grpc, Status, etcd_error, prefix
from etcd_cluster import EtcdCluster, real_etcd
from messages import pb
from nodes import BUILDDIR, PATIENCE_S, SRCDIR, WORK, Tap, equal, wait_for
from raw import Connection, framed

DKVCTL = os.environ.get("DKVCTL", BUILDDIR + "/dkvctl")
NOT_LEADER = Status(2, "election: not leader")
EXPIRED = Status(2, "mutex: session is expired")
OK = Status(0, "")
FAILED_PRECONDITION = 9


def settled(client, method, **fields):
    """Repeats a call while there is no leader."""
    def attempt():
        outcome = client.outcome(method, **fields)
        return getattr(outcome, "code", 0) != 14 and outcome
    return wait_for(attempt, method)


def grant(client, **fields):
    return settled(client, "LeaseGrant", **{"TTL": 3600, **fields}).ID


def queue(client, name):
    return list(settled(client, "Range", **prefix(name + b"/"), sort_target="CREATE", sort_order="ASCEND").kvs)


def start(client, method, **fields):
    """Starts a call without waiting for it; close() cancels it."""
    request = METHODS[method].request(**fields)
    if isinstance(client, Grpc):
        stream = client.stream(method, request)
        stream.send(None)
        return stream
    connection = client.connect()
    connection.request("POST", "/v3/" + METHODS[method].gateway, client.to_json(request), client.headers)
    return connection


class Waiter:
    """A Lock or Campaign on a thread, whose key has been written."""

    def __init__(self, client, name, method="Lock", lease=None, **fields):
        self.lease, self.future = lease or grant(client), concurrent.futures.Future()
        self.key = b"%s/%x" % (name, self.lease)
        before = settled(client, "Range", key=self.key).header.revision
        own = client if isinstance(client, Grpc) else Gateway(client.address, client.headers)
        threading.Thread(target=lambda: self.future.set_result(
            own.outcome(method, name=name, lease=self.lease, **fields)), daemon=True).start()
        wait_for(lambda: settled(client, "Range", key=self.key, min_mod_revision=before + 1).kvs, "a waiter's key")

    def outcome(self):
        return self.future.result(PATIENCE_S)

    def wins_after(self, release):
        equal(self.outcome().key, self.key)
        assert self.outcome().header.revision >= release.header.revision, "it won before the release"


def get(address, path):
    with Gateway(address) as gateway:
        return gateway.http("GET", path)


# --- as on etcd ---

def common_locks_share_a_queue_with_plain_keys(client, name):
    holder = client.call("Lock", name=name, lease=grant(client))
    first = Waiter(client, name)
    client.call("Put", key=name + b"/0")
    second, third = Waiter(client, name), Waiter(client, name)
    first.wins_after(client.call("Unlock", key=holder.key))
    client.call("Unlock", key=first.key)
    client.call("Put", key=name + b"/0", value=b"written again")
    second.wins_after(client.call("DeleteRange", key=name + b"/0"))
    equal(client.call("Lock", name=name, lease=second.lease).key, second.key)
    third.wins_after(client.call("LeaseRevoke", ID=second.lease))


def common_leases_of_locks(client, name):
    key = client.call("Lock", name=name).key
    (record,) = queue(client, name)
    equal((key, client.call("LeaseTimeToLive", ID=record.lease).grantedTTL), (b"%s/%x" % (name, record.lease), 60))
    equal(client.outcome("Lock", name=name, lease=77), etcd_error(2, "requested lease not found"))
    waiter = Waiter(client, name)
    client.call("LeaseRevoke", ID=waiter.lease)
    client.call("LeaseRevoke", ID=record.lease)
    equal(waiter.outcome(), EXPIRED)
    equal(client.call("Lock", lease=grant(client, ID=-26)).key, b"/-1a")
    client.call("LeaseRevoke", ID=-26)
    equal(client.outcome("Unlock"), etcd_error(2, "key is not provided"))


def common_a_waiter_that_leaves_loses_its_key(client, name):
    client.call("Lock", name=name, lease=grant(client))
    for method in "Lock", "Campaign":
        call = start(client, method, name=name, lease=grant(client))
        wait_for(lambda: len(queue(client, name)) == 2)
        call.close()
        wait_for(lambda: len(queue(client, name)) == 1)


def common_elections(client, name):
    equal(client.outcome("Leader", name=name), Status(2, "election: no leader"))
    leader = client.call("Campaign", name=name, lease=grant(client), value=b"a").leader
    record = client.call("Leader", name=name).kv
    equal((leader.name, leader.key, leader.rev, leader.lease), (name, record.key, record.create_revision, record.lease))
    observer = (start(client, "Observe", name=name) if isinstance(client, Grpc)
                else client.stream("Observe", METHODS["Observe"].request(name=name)))
    equal(observer.receive().kv.value, b"a")
    waiter = Waiter(client, name, "Campaign", value=b"d")
    stale = {"name": name, "key": leader.key, "rev": leader.rev + 1, "lease": leader.lease}
    equal(client.outcome("Proclaim", leader=stale, value=b"x"), NOT_LEADER)
    client.call("Resign", leader=stale)
    client.call("Proclaim", leader=leader, value=b"b")
    equal(client.call("Campaign", name=name, lease=leader.lease, value=b"c").leader, leader)
    assert not waiter.future.done()
    client.call("Resign", leader=leader)
    equal([observer.receive().kv.value for _ in range(3)], [b"b", b"c", b"d"])
    equal(client.outcome("Proclaim", leader=leader), NOT_LEADER)
    client.call("Resign", leader=waiter.outcome().leader)
    client.call("Campaign", name=name, lease=leader.lease, value=b"e" * 100_000)
    equal(observer.receive().kv.value, b"e" * 100_000)
    observer.close()
    for method in "Proclaim", "Resign":
        equal(client.outcome(method), Status(2, '"leader" field must be provided'))


def common_hashes(client, name):
    revision = client.call("Put", key=name, value=b"a").header.revision
    old = client.call("HashKV")
    later = client.call("Put", key=name, value=b"b").header.revision
    assert client.call("HashKV").hash != old.hash and client.call("Hash").hash != 0
    again = client.call("HashKV", revision=revision)
    equal((again.hash, again.hash_revision, again.header.revision >= later), (old.hash, revision, True))
    equal(client.outcome("HashKV", revision=later + 10**6).code, 11)
    client.call("Compact", revision=later)
    equal(client.outcome("HashKV", revision=revision), etcd_error(11, "mvcc: required revision has been compacted"))
    equal(client.call("HashKV").compact_revision, later)


def common_leases_are_listed_by_expiry(client, _):
    leases = [(ttl, grant(client, TTL=ttl)) for ttl in (9000, 5000, 7000) * 3 + (6000,) * 8]
    wanted = [lease for _, lease in sorted(leases, key=lambda pair: pair[0])]
    equal([lease.ID for lease in client.call("LeaseLeases").leases if lease.ID in wanted], wanted)


def probes(address):
    for path in "/livez", "/readyz", "/readyz/data_corruption", "/livez/serializable_read", "/readyz?other=1":
        equal((path, get(address, path)), (path, (200, b"ok\n")))
    equal(sorted(get(address, "/readyz?verbose&exclude=non_learner&exclude=data_corruption")[1].splitlines()),
          [b"[+]linearizable_read ok", b"[+]serializable_read ok", b"ok"])
    equal(get(address, "/readyz/other")[0], 404)
    equal(json.loads(get(address, "/health?exclude=NOSPACE&serializable=true")[1])["health"], "true")
    assert b"\nprocess_resident_memory_bytes " in get(address, "/metrics")[1]
    with Gateway(address) as gateway:
        equal(gateway.http("POST", "/livez")[0], 405)
        status = json.loads(gateway.http("POST", "/v3/maintenance/status", "{}")[1])
        assert int(status["dbSizeQuota"]) > int(status["dbSize"])


def range_stream_with_a_target_and_no_order(address):
    with Grpc(address) as client:
        for key in b"s/b", b"s/c", b"s/a":
            client.call("Put", key=key, value=bytes(600_000))
        pieces = client.pieces("RangeStream", **prefix(b"s/"), sort_target="MOD")
        equal([kv.key for piece in pieces for kv in piece.range_response.kvs], [b"s/b", b"s/c", b"s/a"])


def send_gzip(connection, method, *bodies):
    return connection.call(method, b"".join(framed(body, 1) for body in bodies), headers={"grpc-encoding": "gzip"})


def compressed_requests(address):
    value = b"0123456789" * 90_000
    put = pb.PutRequest(key=b"gzip", value=value).SerializeToString()
    with Connection(address) as connection, Grpc(address) as client:
        equal(send_gzip(connection, "Put", gzip.compress(put[:9]) + gzip.compress(put[9:])).status(), OK)
        equal(client.call("Range", key=b"gzip").kvs[0].value, value)
        for bad in put[:50], gzip.compress(put)[:-1], gzip.compress(put) + b"more":
            equal(send_gzip(connection, "Put", bad).status().code, 13)


def run_common(tap, address, store):
    for kind in Grpc, Gateway:
        with kind(address) as client:
            for name, test in functions("common_"):
                tap.run(test, client, (name + kind.kind).encode(), name=f"{name}, on {store} over {kind.kind}")
    for test in probes, range_stream_with_a_target_and_no_order, compressed_requests:
        tap.run(test, address, name=f"{test.__name__}, on {store}")


# --- one node ---

def node_inflation_is_bounded(node, client):
    with Connection(node.etcd) as connection:
        equal(send_gzip(connection, "Put", gzip.compress(bytes(1 << 20)) * 2000).status(),
              etcd_error(3, "request is too large"))
        lease = grant(client)
        # The unknown field makes these renewals too long for one turn.
        renewal = pb.LeaseKeepAliveRequest(ID=lease).SerializeToString() + b"\x7a\x80\x80\x02" + bytes(1 << 15)
        answers = send_gzip(connection, "LeaseKeepAlive", *[gzip.compress(renewal)] * 200).messages()
        equal([answer.ID for answer in answers], [lease] * 200)


def node_a_name_has_one_holder_in_both_apis(node, client):
    node.put("both/data", "x", "?ttl=1h")
    held = node.ask_settled("POST", "/lock/both?ttl=1h").json()
    lease = grant(client)
    for method in "Lock", "Campaign":
        equal(client.outcome(method, name=b"both", lease=lease).code, FAILED_PRECONDITION)
    equal(client.outcome("Put", key=b"both/%x" % lease, lease=lease).code, FAILED_PRECONDITION)
    equal(client.outcome("Put", key=b"both").code, FAILED_PRECONDITION)
    equal(client.call("DeleteRange", **prefix(b"both"), prev_kv=True).deleted, 1)
    equal(node.ask_settled("DELETE", f"/lock/both?fence={held['fence']}").status, 204)
    key, second = client.call("Lock", name=b"both", lease=lease).key, Waiter(client, b"both")
    equal(node.ask_settled("POST", "/lock/both?ttl=1h").status, 409)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        waiter = pool.submit(node.ask, "POST", "/lock/both?ttl=1h&wait=10m")
        second.wins_after(client.call("Unlock", key=key))
        released = client.call("LeaseRevoke", ID=second.lease).header.revision
        assert waiter.result().json()["fence"] > released


def node_only_etcds_api_overwrites_and_deletes_its_locks(node, client):
    key = client.call("Lock", name=b"own", lease=grant(client)).key
    equal(node.ask_settled("PUT", "/kv/" + key.decode(), "x").status, 409)
    equal(node.ask_settled("POST", "/txn", {"then": [{"put": {"key": key.decode(), "value": ""}}]}).status, 409)
    equal(node.ask_settled("DELETE", "/kv/?prefix=own/").json()["locks_left"], 1)
    equal(client.call("DeleteRange", **prefix(b"own/")).deleted, 1)
    client.call("Put", key=client.call("Lock", name=b"own", lease=grant(client)).key)
    equal([kv.lease for kv in queue(client, b"own")], [0])


def node_waiters_are_not_in_flight(node, client):
    key = client.call("Lock", name=b"many", lease=grant(client)).key
    for waiter in [Waiter(each, b"many") for each in (client, Gateway(node.etcd)) * 6]:
        waiter.wins_after(client.call("Unlock", key=key))
        key = waiter.key


def node_a_retry_outlives_the_call_that_it_replaces(_, client):
    key, lease = client.call("Lock", name=b"retry", lease=grant(client)).key, grant(client)
    call = start(client, "Lock", name=b"retry", lease=lease)
    wait_for(lambda: len(queue(client, b"retry")) == 2)
    Waiter(client, b"retry")
    retry, index = Waiter(client, b"retry", lease=lease), client.call("Status").raftAppliedIndex
    call.close()
    # The withdrawal changes no key, so it does not raise the header's revision.
    wait_for(lambda: client.call("Status").raftAppliedIndex > index)
    retry.wins_after(client.call("Unlock", key=key))


def node_a_waiter_ends_with_its_lease_or_deadline(node, client):
    client.call("Lock", name=b"ends", lease=grant(client))
    for method, status in ("Lock", EXPIRED), ("Campaign", NOT_LEADER):
        waiter = Waiter(client, b"ends", method)
        client.call("LeaseRevoke", ID=waiter.lease)
        equal(waiter.outcome(), status)
    equal(Gateway(node.etcd, {"Grpc-Timeout": "100m"}).outcome("Lock", name=b"ends", lease=grant(client)).code, 4)
    wait_for(lambda: len(queue(client, b"ends")) == 1)
    for method in "Lock", "Leader":
        equal(client.outcome(method, name=b"n" * 20_000), etcd_error(2, "request is too large"))


def node_a_restore_decides_who_still_waits(node, client):
    key = client.call("Lock", name=b"restore", lease=grant(client)).key
    kept = Waiter(client, b"restore")
    backup = node.ask("GET", "/snapshot").body
    lost = Waiter(client, b"restore")
    observer = start(client, "Observe", name=b"restore")
    equal(observer.receive().kv.key, key)
    with open(WORK + "/backup", "wb") as file:
        file.write(backup)
    subprocess.run([DKVCTL, "--endpoints", node.url, "snapshot", "restore", "--yes", "--end-locks", file.name],
                   check=True, capture_output=True)
    equal(lost.outcome(), EXPIRED)
    kept.wins_after(settled(client, "Unlock", key=key))
    wait_for(lambda: observer.receive().kv.key == kept.key)


def node_warns_of_etcds_variables(node, _):
    variables = {"ETCD_CLIENT_CERT_AUTH": "false", "ETCD_AUTH_TOKEN": "hidden", "ETCD_WAL_DIR": "w",
                 "ETCD_SERVICE_HOST": "h", "ETCD_PEER_SERVICE_PORT": "1", "ETCD_ENDPOINTS": "e", "ETCDCTL_API": "3"}
    said = subprocess.run([os.environ["TEST_DKVD"], "--config", node.path + ".conf", "--check-config"],
                          env={**os.environ, **variables}, check=True, capture_output=True, text=True).stderr
    equal([name for name in variables if name in said], list(variables)[:3])
    assert "client_certs" in said and "hidden" not in said, said


def a_full_node_hands_locks_over():
    conf = '[storage "lmdb"]\nmap_size = 4MiB\noverlay_max = 4MiB\ncommit_bytes = 1MiB\n[cluster]\nvalue_max = 1MiB'
    with EtcdCluster(1, "lmdb", conf) as cluster:
        client, numbers = Grpc(cluster.nodes[0].etcd), iter(range(10_000))
        key = client.call("Lock", name=b"full", lease=grant(client)).key
        leaver = start(client, "Lock", name=b"full", lease=grant(client))
        wait_for(lambda: len(queue(client, b"full")) == 2)
        waiter, no_space = Waiter(client, b"full"), etcd_error(8, "mvcc: database space exceeded")
        wait_for(lambda: client.outcome("Campaign", name=b"%d" % next(numbers), lease=waiter.lease,
                                        value=bytes(200_000)) == no_space)
        leaver.close()
        waiter.wins_after(client.call("Unlock", key=key))


def a_waiter_with_a_certificate_loses_its_key_with_its_connection():
    with EtcdCluster(1, conf='[transport "tls"]\nclient_certs = optional', tokens=True, tls=True) as cluster:
        node, certs = cluster.nodes[0], cluster.certs
        subprocess.run([SRCDIR + "/scripts/make-certs", "--client", "app", certs], check=True, capture_output=True)
        rules = ["allow read *", "allow write *", "allow list *"]
        equal(node.ask_settled("PUT", "/access/tokens/app", {"certificate": "app", "rules": rules}).status, 201)
        context = ssl.create_default_context(cafile=certs + "/ca.pem")
        context.load_cert_chain(certs + "/app.pem", certs + "/app.key")
        client = Gateway(node.etcd, context=context)
        client.call("Lock", name=b"tls", lease=grant(client))
        leaver = start(client, "Lock", name=b"tls", lease=grant(client))
        wait_for(lambda: len(queue(client, b"tls")) == 2)
        # After a change of the tokens, the node must find the caller again.
        equal(node.ask_settled("PUT", "/access/tokens/other", {"rules": rules}).status, 201)
        leaver.close()
        wait_for(lambda: len(queue(client, b"tls")) == 1)


def a_role_with_a_prefix_allows_its_locks():
    with EtcdCluster(1) as cluster, Gateway(cluster.nodes[0].etcd) as gateway:
        # The range is that of the prefix "app/".
        permission = {"permType": "READWRITE", "key": "YXBwLw==", "range_end": "YXBwMA=="}
        anna = {"name": "anna", "password": "secret"}
        for path, body in (("user/add", {**anna, "name": "root"}), ("user/grant", {"user": "root", "role": "root"}),
                           ("role/add", {"name": "app"}), ("role/grant", {"name": "app", "perm": permission}),
                           ("user/add", anna), ("user/grant", {"user": "anna", "role": "app"}), ("enable", {}),
                           ("authenticate", anna)):
            status, answer = gateway.http("POST", "/v3/auth/" + path, json.dumps(body))
            assert status == 200, (path, answer)
        client = Grpc(gateway.address, {"token": json.loads(answer)["token"]})
        common_elections(client, b"app")
        common_a_waiter_that_leaves_loses_its_key(client, b"app/lock")
        equal(client.outcome("Lock", name=b"other"), etcd_error(2, "permission denied"))


# --- three nodes with tokens ---

def connect(node, token=None):
    return Grpc(node.etcd, {"token": token or node.cluster.token})


def cluster_rights(cluster):
    node = cluster.leader()

    def dkvctl(*words):
        return subprocess.run([DKVCTL, "--endpoints", node.url, "--token-file", cluster.directory + "/token", *words],
                              check=True, capture_output=True, text=True).stdout.strip()
    writer, reader, both = (connect(node, dkvctl("token", "create", "-".join(rights), *(
        f"allow {right} app/" for right in rights))) for rights in (["write"], ["read", "list"],
                                                                    ["write", "read", "list"]))
    denied = etcd_error(2, "permission denied")
    leader = both.call("Campaign", name=b"app/e", lease=grant(both)).leader
    equal([writer.outcome("Lock", name=b"app/e"), reader.outcome("Campaign", name=b"app/e"),
           both.outcome("Lock", name=b"other"), writer.outcome("Leader", name=b"app/e"),
           reader.outcome("Unlock", key=leader.key), reader.outcome("Resign", leader=leader),
           reader.outcome("Proclaim", leader=leader), both.outcome("Unlock", key=b"other/1")], [denied] * 8)
    equal((start(writer, "Observe", name=b"app/e").receive().code, both.outcome("HashKV").code), (7, 7))
    equal(len(queue(reader, b"app/e")), 1)
    waiter, observer = Waiter(both, b"app/e"), start(both, "Observe", name=b"app/e")
    equal(observer.receive().kv.key, leader.key)
    dkvctl("token", "revoke", "--yes", "write-read-list")
    equal((waiter.outcome().code, observer.receive().code), (16, 14))
    equal([get(node.etcd, path)[0] for path in ("/livez", "/metrics")], [200, 401])


def cluster_hashes_agree_and_followers_refuse_move_leader(cluster):
    clients = [connect(node) for node in cluster.nodes]
    revision = settled(clients[0], "Put", key=b"hashed").header.revision
    equal(len({settled(client, "HashKV", revision=revision).hash for client in clients}), 1)
    wait_for(lambda: connect(cluster.follower()).outcome("MoveLeader", targetID=1) == etcd_error(9, "not leader"))


def cluster_waiters_outlast_the_leader_and_the_majority(cluster):
    node = cluster.follower()
    client = connect(node)
    key = settled(client, "Lock", name=b"f", lease=grant(client)).key
    first, observer = Waiter(client, b"f"), start(client, "Observe", name=b"f")
    leaver = start(client, "Lock", name=b"f", lease=grant(client))
    wait_for(lambda: len(queue(client, b"f")) == 3)
    second = Waiter(Gateway(node.etcd, {"Authorization": cluster.token}), b"f")
    equal(observer.receive().kv.key, key)
    for other in cluster.nodes:
        if other is not node:
            other.kill()
    leaver.close()
    # This read takes the whole request timeout, which the waiters thus exceed.
    equal(client.outcome("Range", key=b"f").code, 14)
    equal([get(node.etcd, path)[0] for path in ("/livez", "/health?serializable=true", "/health", "/readyz",
                                                "/readyz?exclude=linearizable_read")], [200, 200, 503, 503, 200])
    cluster.start()
    wait_for(lambda: len(queue(client, b"f")) == 3)
    for waiter in first, second:
        assert not waiter.future.done(), waiter.outcome()
        settled(client, "Unlock", key=key)
        key = waiter.key
        equal((waiter.outcome().key, observer.receive().kv.key), (key, key))


def cluster_a_waiter_keeps_its_place_when_its_node_stops(cluster):
    node, client = cluster.follower(), connect(cluster.leader())
    key = settled(client, "Lock", name=b"stop", lease=grant(client)).key
    waiter = Waiter(connect(node), b"stop")
    Waiter(client, b"stop")
    node.stop()
    equal(waiter.outcome().code, 14)
    Waiter(client, b"stop", lease=waiter.lease).wins_after(client.call("Unlock", key=key))


def functions(kind):
    return [(name.removeprefix(kind), test) for name, test in globals().items() if name.startswith(kind)]


def main():
    tap = Tap()
    election_messages.register()
    if os.environ.get("REFERENCE"):
        with real_etcd(os.environ["REFERENCE"]) as address:
            run_common(tap, address, "etcd")
    with EtcdCluster(1, conf="[http]\nmax_requests_in_flight = 4\nrequest_timeout = 2m") as cluster:
        node = cluster.nodes[0]
        run_common(tap, node.etcd, "dkv")
        client = Grpc(node.etcd)
        for name, test in functions("node_"):
            tap.run(test, node, client, name=name)
        tap.run(cluster.stop, name="the node stops while calls wait")
    tap.run(a_full_node_hands_locks_over)
    tap.run(a_waiter_with_a_certificate_loses_its_key_with_its_connection)
    tap.run(a_role_with_a_prefix_allows_its_locks)
    with EtcdCluster(3, "lmdb", "[threads]\nworkers = 2", tokens=True) as cluster:
        for name, test in functions("cluster_"):
            tap.run(test, cluster, name=name)
        tap.run(cluster.stop, name="the cluster stops while calls wait")
    tap.finish()


main()
