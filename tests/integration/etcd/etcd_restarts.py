"""A node's revisions never fall, and a watch can begin with each one that it gives out."""
# needs: module:grpc module:etcd3 plugin:lmdb
# stages: gcc full:asan tsan
import concurrent.futures
import os
import signal
import subprocess
import time

import client
import nodes
from etcd_cluster import EtcdCluster
from nodes import equal, wait_for

THREADS = "[threads]\nworkers = 2\napply = on\n"
GET = {"key": b"k", "serializable": True}
LOCAL_CALLS = [("Range", GET), ("Range", {**GET, "range_end": b"l"}), ("Txn", {"success": [{"request_range": GET}]}),
               ("Status", {}), ("Alarm", {}), ("AuthStatus", {}), ("MemberList", {})]
END = client.Status(0, "")
NO_LEADER = client.etcd_error(14, "no leader")
STOPPED = client.etcd_error(14, "server stopped")
HASLEADER = {"Grpc-Metadata-Hasleader": "true"}
TIMED = bool(os.environ.get("TEST_FULL"))
PATIENT = "[raft]\nelection_timeout = 1s\n[http]\nrequest_timeout = 10m\n"
IMPATIENT = "[raft]\nelection_timeout = 1s\n[http]\nrequest_timeout = 2s\n"


def outcome(node, name, **fields):
    def attempt():
        try:
            with client.Gateway(node.etcd) as gateway:
                return gateway.outcome(name, **fields)
        except ConnectionError:
            return None
    return wait_for(attempt, "a connection")


def revision_of(node, name, **fields):
    """The first revision that the node gives in answer to this call."""
    def attempt():
        answer = outcome(node, name, **fields)
        return not isinstance(answer, client.Status) and answer.header.revision
    return wait_for(attempt, f"a revision from {name}")


def watch(node, **fields):
    stream = client.Gateway(node.etcd).watch(key=b"k", **fields)
    assert stream.receive().created
    return stream


def check_first_revisions(node, shown, meanwhile=lambda: None):
    with concurrent.futures.ThreadPoolExecutor(len(LOCAL_CALLS)) as pool:
        calls = [pool.submit(revision_of, node, name, **fields) for name, fields in LOCAL_CALLS]
        meanwhile()
    revisions = [call.result() for call in calls]
    assert min(revisions) >= shown, f"{revisions} follow {shown}"
    stream = watch(node, start_revision=min(revisions))
    node.put("k", "")
    answer = stream.receive()
    assert answer.events, answer


def restart_all(storage, conf):
    with EtcdCluster(3, storage, conf + "[raft]\nelection_timeout = 1s\n") as cluster:
        for end in nodes.Node.stop, nodes.Node.kill:
            node = cluster.follower()
            shown = max(revision_of(node, "Put", key=b"k") for _ in range(20))
            for each in sorted(cluster.nodes, key=lambda each: each is not node):
                end(each)
            node.start()
            outcome(node, "MemberList")
            stale = node.ask("GET", "/kv/k?consistency=stale")
            if stale.status != 503 or (storage == "lmdb" and end is nodes.Node.stop):
                assert int(stale.headers["Dkv-Applied-Index"]) >= shown, stale.headers
            check_first_revisions(node, shown, cluster.start)


def test_revisions_after_a_stop_and_a_crash_on_lmdb():
    restart_all("lmdb", "")


def test_revisions_after_a_stop_and_a_crash_in_memory_with_threads_and_no_files():
    restart_all("trie", THREADS + "[history]\ndisk_size = 0\n")


def test_hasleader_on_a_node_that_was_idle_when_it_lost_its_leader():
    def is_refused():
        # Longer than the interval of the sweeps, which end when there is no call.
        time.sleep(1)
        with client.Gateway(node.etcd, HASLEADER) as gateway:
            return gateway.outcome("Range", **GET) == NO_LEADER

    with EtcdCluster(2, "lmdb", IMPATIENT) as cluster:
        node, other = cluster.nodes
        revision_of(node, "Range", **GET)
        other.kill()
        wait_for(is_refused)


def grant(node, ttl_s):
    return wait_for(lambda: getattr(outcome(node, "LeaseGrant", TTL=ttl_s), "ID", None), "a lease")


def renewal(lease):
    return client.METHODS["LeaseKeepAlive"].request(ID=lease)


def wait_until_cut_off(node):
    """Only a node that is cut off refuses to renew a lease that it does not know."""
    wait_for(lambda: node.ask("POST", "/leases/00000000000000ff/renew").status == 503, "a node that is cut off")


def test_renewals_of_a_long_lease_outlast_an_outage():
    """on a stream, the gateway and the REST API, through the leader and a follower"""
    with EtcdCluster(2, "lmdb", PATIENT) as cluster, concurrent.futures.ThreadPoolExecutor(2) as pool:
        for choose in cluster.leader, cluster.follower:
            node = choose()
            other = next(other for other in cluster.nodes if other is not node)
            leases = [grant(node, 3600), grant(node, 7200)]
            with client.Grpc(node.etcd) as grpc:
                other.pause()
                stream = grpc.stream("LeaseKeepAlive", renewal(leases[0]))
                wait_until_cut_off(node)
                stream.send(renewal(leases[1]))
                gateway = pool.submit(outcome, node, "LeaseKeepAlive", ID=leases[0])
                rest = pool.submit(node.ask, "POST", f"/leases/{leases[0]:016x}/renew")
                for _ in range(3):
                    wait_until_cut_off(node)
                other.resume()
                answers, status = stream.finish()
            equal(([(answer.ID, answer.TTL) for answer in answers], status), (list(zip(leases, (3600, 7200))), END))
            equal((getattr(gateway.result(), "TTL", gateway.result()), rest.result().status), (3600, 200))


def test_a_node_that_is_cut_off_sends_short_leases_on():
    """on both APIs, also if the renewal is behind that of a long lease"""
    with EtcdCluster(2, "lmdb", PATIENT) as cluster:
        node = cluster.leader()
        long, short = grant(node, 3600), grant(node, 10)
        next(other for other in cluster.nodes if other is not node).kill()
        with client.Grpc(node.etcd) as grpc:
            mixed = grpc.stream("LeaseKeepAlive", renewal(long))
            wait_until_cut_off(node)
            mixed.send(renewal(short))
            statuses = [mixed.receive(), grpc.outcome("LeaseKeepAlive", ID=short)]
        for status in statuses:
            assert status == STOPPED or (status == NO_LEADER and not TIMED), status
        # The gateway holds the renewal for a quarter of the TTL, and by then the node may count as leaderless.
        status = outcome(node, "LeaseKeepAlive", ID=short)
        assert status in (STOPPED, NO_LEADER), status
        equal(node.ask("POST", f"/leases/{short:016x}/renew").status, 503)


def test_the_gateway_holds_each_renewal_however_long_the_outage_is():
    """Patroni leaves a node only when a request times out, and asks the same node again after an error."""
    with EtcdCluster(2, "lmdb", PATIENT) as cluster:
        node, other = cluster.nodes
        lease = grant(node, 10)
        other.kill()
        wait_for(lambda: node.ask("POST", f"/leases/{lease:016x}/renew").status == 503, "a refusal")
        began = time.monotonic()
        equal(outcome(node, "LeaseKeepAlive", ID=lease).code, 14)
        assert time.monotonic() - began >= 2


def test_the_renewal_of_a_long_lease_ends_with_the_request_timeout():
    with EtcdCluster(2, "lmdb", IMPATIENT) as cluster:
        node, other = cluster.nodes
        lease = grant(node, 3600)
        other.kill()
        wait_until_cut_off(node)
        equal(outcome(node, "LeaseKeepAlive", ID=lease).code, 14)


def test_the_remaining_time_includes_what_a_restart_adds():
    def remaining_s():
        shown = [node.ask("GET", f"/leases/{lease:016x}").json(), *node.ask("GET", "/leases").json()["leases"]]
        return min(each["remaining_ms"] for each in shown) / 1000

    with EtcdCluster(1, "lmdb") as cluster:
        node = cluster.leader()
        lease = outcome(node, "LeaseGrant", TTL=300).ID
        wait_for(lambda: remaining_s() < 298.5)
        node.stop()
        stopped = time.monotonic()
        node.start()
        revision_of(node, "Put", key=b"k")
        assert remaining_s() >= 300 - (time.monotonic() - stopped)


def test_a_node_that_starts_without_a_quorum():
    with EtcdCluster(2, "lmdb", IMPATIENT) as cluster:
        node, other = cluster.nodes
        shown = revision_of(node, "Put", key=b"k")
        other.kill()
        node.kill()
        node.start()
        outcome(node, "MemberList")
        with client.Grpc(node.etcd) as patient, client.Gateway(node.etcd, HASLEADER) as strict:
            stream = patient.watch(key=b"k", start_revision=shown + 1)
            equal(strict.watch(key=b"k").receive(), NO_LEADER)
            status = patient.call("Status")
            equal((status.header.revision, status.leader), (0, 0))
            equal(patient.outcome("Range", **GET), NO_LEADER)
            cluster.start()
            assert stream.receive().created
            node.put("k", "back")
            equal(stream.receive().events[0].kv.value, b"back")

        # After an orderly stop it has all that it has shown.
        shown = revision_of(node, "Put", key=b"k")
        other.kill()
        node.stop()
        node.start()
        assert outcome(node, "Range", **GET).header.revision >= shown
        equal(watch(node, start_revision=shown).receive().events[0].kv.mod_revision, shown)


def test_a_stop_beside_writes_is_orderly():
    def write():
        while node.process:
            leader.put("k", "")

    with EtcdCluster(3, "lmdb", IMPATIENT) as cluster, concurrent.futures.ThreadPoolExecutor(4) as pool:
        leader, node = cluster.leader(), cluster.follower()
        writers = [pool.submit(write) for _ in range(4)]
        try:
            shown = revision_of(node, "Range", key=b"k")
            node.stop()
        finally:
            node.kill()
        concurrent.futures.wait(writers)
        for each in cluster.nodes:
            each.kill()
        node.start()
        assert revision_of(node, "Range", **GET) >= shown


def test_a_second_signal_ends_a_leader_with_a_renewal_under_way():
    def renew():
        with client.Gateway(leader.etcd) as gateway:
            gateway.http("POST", "/v3/lease/keepalive", '{"ID": 7}')

    with EtcdCluster(3, "lmdb") as cluster, concurrent.futures.ThreadPoolExecutor(1) as pool:
        leader = cluster.leader()
        revision_of(leader, "LeaseGrant", ID=7, TTL=600)
        for node in cluster.nodes:
            if node is not leader:
                node.kill()
        # Without a quorum the renewal stays pending.
        assert concurrent.futures.wait([pool.submit(renew)], timeout=0.5).not_done
        leader.process.send_signal(signal.SIGINT)
        leader.process.terminate()
        equal(leader.process.wait(), 0)


def catch_up_by_snapshot(cluster):
    leader, node = cluster.leader(), cluster.follower()
    shown = revision_of(node, "Put", key=b"k")
    node.pause()
    for _ in range(60):
        leader.put("k", bytes(400_000))
    calls = [(name, fields) for get in ({"key": b"k"}, {"key": b"k", "range_end": b"l"})
             for name, fields in (("Range", get), ("Txn", {"success": [{"request_range": get}]}))]
    calls += [("LeaseTimeToLive", {"ID": 1}), ("LeaseLeases", {})]
    with concurrent.futures.ThreadPoolExecutor(len(calls)) as pool:
        reads = [pool.submit(revision_of, node, name, **fields) for name, fields in calls]
        node.resume()
    stream = watch(node, start_revision=min(read.result() for read in reads))
    node.put("k", "")
    assert stream.receive().events
    return watch(node, start_revision=shown).receive().canceled


def test_reads_that_a_snapshot_overtakes():
    conf = "[snapshot]\nlog_size = 4KiB\nkeep_size = 0\ncatch_up_size = 0\n[history]\ndisk_size = 0\n"
    with EtcdCluster(3, "trie", conf) as cluster:
        wait_for(lambda: catch_up_by_snapshot(cluster), "a snapshot")


def test_a_restore_ends_the_response_of_a_watch():
    with EtcdCluster(3, "lmdb", THREADS) as cluster:
        node = cluster.follower()
        shown = revision_of(node, "Put", key=b"k")
        stream = watch(node)
        for step in ["save"], ["restore", "--yes"]:
            subprocess.run([nodes.BUILDDIR + "/dkvctl", "--endpoints", node.url, "--timeout", "120s", "snapshot", *step,
                            node.path + ".backup"], check=True, capture_output=True)
        check_first_revisions(node, shown)
        for ended in stream, watch(node, start_revision=shown), watch(node, range_end=b"a"):
            assert all(answer.canceled for answer in iter(ended.receive, END))


def test_revisions_do_not_fall_with_threads():
    def converse(node):
        revisions = []
        with client.Gateway(node.etcd) as gateway:
            for call in LOCAL_CALLS * 15:
                for name, fields in ("Put", {"key": b"k"}), ("Range", {**GET, "key": b"still"}), ("Range", GET), call:
                    revisions.append(gateway.call(name, **fields).header.revision)
        equal(revisions, sorted(revisions))

    with EtcdCluster(1, "lmdb", THREADS + "[http]\nrequest_timeout = 2m\n") as cluster:
        cluster.nodes[0].put("still", "")
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            list(pool.map(converse, cluster.nodes * 4))


def test_a_scan_of_few_large_values_may_outlast_the_request_timeout():
    conf = '[storage "delay"]\nwraps = memory\ndelay = 200ms\n[http]\nrequest_timeout = 1s\n'
    with EtcdCluster(1, "delay", conf) as cluster, client.Grpc(cluster.nodes[0].etcd) as grpc:
        for i in range(18):
            cluster.nodes[0].put(f"k{i}", bytes(530_000))
        wait_for(lambda: getattr(grpc.outcome("Range", **client.prefix(b"k")), "count", 0) == 18, "the range")
        with client.Gateway(cluster.nodes[0].etcd) as gateway:
            wait_for(lambda: gateway.http("POST", "/v3/maintenance/hashkv", "{}")[0] == 200, "the hash")


if __name__ == "__main__":
    tap = nodes.Tap()
    for test in nodes.tests_of(dict(globals())):
        tap.run(test)
    tap.finish()
