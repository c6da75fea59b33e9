"""Maintenance, members and health, with and without a leader."""
# needs: module:grpc module:etcd3 plugin:lmdb
# stages: full:gcc asan tsan
# order: first
import hashlib
import concurrent.futures
import json

from client import CLIENTV3, Gateway, Grpc, Status, etcd_error, prefix
from grpc_cluster import GrpcCluster, created, numbered
from messages import pb
from nodes import Tap, equal, tests_of, wait_for

SERVING, NOT_SERVING = 1, 2
NO_LEADER = etcd_error(14, "no leader")


def settled(node, name, **fields):
    """Repeats a call after status 14, because a busy machine may cause an election at any time."""
    def answer():
        outcome = node.grpc.outcome(name, **fields)
        return None if isinstance(outcome, Status) and outcome.code == 14 else [outcome]
    (outcome,) = wait_for(answer)
    if isinstance(outcome, Status):
        raise outcome
    return outcome


def member_id(node):
    return node.grpc.call("Status").header.member_id


def members_of(node):
    return sorted((member.name, member.ID, list(member.clientURLs), len(member.peerURLs), member.isLearner)
                  for member in node.grpc.call("MemberList").members)


def test_cluster_status(first):
    """Status and the header say what GET /node says"""
    def agrees(node):
        state, answer = node.state(), node.grpc.call("Status")
        equal((answer.version, answer.isLearner), ("3.7.0", False))
        assert 0 < answer.dbSizeInUse <= answer.dbSize, answer
        assert f"{answer.header.cluster_id:016x}" in state["cluster_id"], (answer, state)
        return (answer.leader, answer.raftTerm, answer.header.raft_term, answer.raftIndex, answer.raftAppliedIndex) == (
            ids.get(state["leader"]), state["term"], state["term"], state["commit_index"], state["applied_index"])
    ids = {node.name: member_id(node) for node in first.cluster.nodes}
    wait_for(lambda: all(map(agrees, first.cluster.nodes)))


def test_cluster_members(first):
    """each node lists all members with their client URLs"""
    wanted = [(node.name, member_id(node), ["http://" + node.etcd], 1, False) for node in first.cluster.nodes]
    for node in first.cluster.nodes:
        wait_for(lambda: all(member[2] for member in members_of(node)))
        equal(members_of(node), wanted)


def test_cluster_healthy(first):
    """a healthy node is serving and has no alarm; Defragment succeeds"""
    wait_for(lambda: first.grpc.call("Check").status == SERVING)
    equal(list(first.grpc.call("Alarm").alarms), [])
    first.grpc.call("Defragment")


def test_cluster_reads_own_writes(first):
    """a serializable read sees the write before it, on every node"""
    for node in first.cluster.nodes:
        for _ in range(20):
            revision = settled(node, "Put", key=b"mine").header.revision
            assert node.grpc.call("Range", key=b"mine", serializable=True).kvs[0].mod_revision >= revision


def test_cluster_shared_compaction(first):
    """a compaction and a lease of one node hold on all"""
    old = settled(first, "Put", key=b"shared").header.revision
    first.grpc.outcome("Compact", revision=settled(first, "Put", key=b"shared").header.revision)
    lease = settled(first, "LeaseGrant", TTL=3600).ID
    for node in first.cluster.nodes:
        equal(settled(node, "LeaseKeepAlive", ID=lease).TTL, 3600)
        equal(settled(node, "LeaseTimeToLive", ID=lease).grantedTTL, 3600)
        equal(node.grpc.outcome("Range", key=b"shared", revision=old, serializable=True),
              etcd_error(11, "mvcc: required revision has been compacted"))


def test_cluster_move_leader(first):
    """MoveLeader transfers leadership while a watch goes on, and refuses an unknown member"""
    def leader():
        return wait_for(lambda: [node.grpc for node in first.cluster.nodes if node.state()["role"] == "leader"])[0]
    watch = created(first.grpc.watch(key=b"moved"))
    target = next(node for node in first.cluster.nodes if node.state()["role"] != "leader")
    wait_for(lambda: not isinstance(leader().outcome("MoveLeader", targetID=member_id(target)), Status)
             and target.state()["role"] == "leader")
    settled(first, "Put", key=b"moved")
    equal(watch.receive().events[0].kv.key, b"moved")
    watch.close()
    wait_for(lambda: leader().outcome("MoveLeader", targetID=12345) == etcd_error(9, "bad leader transferee"))


def test_cluster_unimplemented(first):
    """other methods get status 12, with dkv's way where there is one"""
    for path, way in (("etcdserverpb.Cluster/MemberAdd", "dkvctl"), ("etcdserverpb.Cluster/MemberRemove", "dkvctl"),
                      ("etcdserverpb.Cluster/MemberUpdate", "dkv"), ("etcdserverpb.Cluster/MemberPromote", "dkvctl"),
                      ("etcdserverpb.Maintenance/Downgrade", "dkv"),
                      ("no.Such/Thing", "")):
        try:
            outcome = Status(0, first.grpc.send_bytes("/" + path, b""))
        except Status as status:
            outcome = status
        assert outcome.code == 12 and outcome.text and way in outcome.text, f"{path}: {outcome}"
    equal(first.grpc.outcome("Alarm", action="ACTIVATE", alarm="NOSPACE").code, 12)


def test_cluster_snapshot(first):
    """Snapshot has the form that etcdctl checks, and restores keys, revisions and leases"""
    lease = settled(first, "LeaseGrant", TTL=3600).ID
    for key in numbered(b"saved/", 10):
        settled(first, "Put", key=key, value=b"x" * 100_001, lease=lease)
    saved = settled(first, "Range", **prefix(b"saved/"))
    file = b"".join(piece.blob for piece in first.grpc.pieces("Snapshot"))
    equal((len(file) % 512, file[-32:]), (32, hashlib.sha256(file[:-32]).digest()))
    lost = settled(first, "DeleteRange", **prefix(b"saved/")).header.revision
    watch = created(first.grpc.watch(**prefix(b"saved/")))
    wait_for(lambda: first.rest("PUT", "/snapshot?locks=end", file)[0] == 200)
    end = watch.receive()
    assert end.code == 14 if isinstance(end, Status) else end.compact_revision, f"a watch misses the restore: {end}"
    for node in first.cluster.nodes:
        restored = settled(node, "Range", **prefix(b"saved/"))
        equal(list(restored.kvs), list(saved.kvs))
        assert restored.header.revision > lost

    # A read waits for a revision that can be watched only for an election timeout, which a busy machine may exceed.
    def watch_from_header():
        revision = settled(first, "Range", key=b"-").header.revision
        watch = created(first.grpc.watch(key=b"after", start_revision=revision))
        settled(first, "Put", key=b"after")
        answer = watch.receive()
        watch.close()
        return None if isinstance(answer, Status) or answer.compact_revision else answer
    equal([event.kv.key for event in wait_for(watch_from_header).events][:1], [b"after"])


def test_cluster_leader_changed(first):
    """a read that outlasts the leader fails for clientv3, which retries it, and succeeds for others"""
    def outcomes():
        leader = first.cluster.leader()
        follower = next(node for node in first.cluster.nodes if node is not leader)
        settled(follower, "Put", key=b"read")
        with Grpc(follower.etcd, CLIENTV3) as clientv3:
            clientv3.call("Status")
            leader.pause()
            try:
                calls = [client.stream("Range", pb.RangeRequest(key=key))
                         for client in (clientv3, follower.grpc) for key in (b"read", b"absent")]
                with concurrent.futures.ThreadPoolExecutor(len(calls)) as pool:
                    return list(pool.map(lambda call: call.finish()[1], calls))
            finally:
                leader.resume()

    # On a busy machine the election can precede the reads, or outlast them.
    wait_for(lambda: outcomes() == [etcd_error(14, "leader changed")] * 2 + [Status(0, "")] * 2)


def test_cluster_without_leader(first):
    """without a leader only watches with hasleader end, and others can begin; members and Status answer"""
    before = members_of(first)
    settled(first, "Put", key=b"alone")
    with Grpc(first.etcd, {"hasleader": "true"}) as strict, Gateway(first.etcd) as gateway:
        ending, patient = created(strict.watch(key=b"back")), created(first.grpc.watch(key=b"back"))
        try:
            for node in first.cluster.nodes[1:]:
                node.pause()
            equal(ending.rest(), ([], NO_LEADER))
            equal(strict.outcome("Range", key=b"alone", serializable=True), NO_LEADER)
            equal(strict.watch(key=b"back").rest(), ([], NO_LEADER))
            equal(members_of(first), before)
            equal(first.grpc.call("Status").leader, 0)
            equal(first.grpc.call("Range", key=b"alone", serializable=True).count, 1)
            equal(first.grpc.call("Check").status, NOT_SERVING)
            status, body = gateway.http("GET", "/health")
            equal((status, json.loads(body)["health"]), (503, "false"))
            equal((gateway.outcome("Put", key=b"alone"), gateway.http_status), (NO_LEADER, 503))
            # A client gives up its locks when it hears that its lease is unknown.
            calls = [first.grpc.stream(name, request) for name, request in (
                ("Range", pb.RangeRequest(key=b"alone")), ("LeaseKeepAlive", pb.LeaseKeepAliveRequest(ID=404)),
                ("LeaseTimeToLive", pb.LeaseTimeToLiveRequest(ID=404)))]
            equal([call.finish() for call in calls], [([], NO_LEADER)] * len(calls))
            late = created(first.grpc.watch(key=b"back"))
        finally:
            for node in first.cluster.nodes[1:]:
                node.resume()
    settled(first.cluster.nodes[1], "Put", key=b"back")
    equal(settled(first, "Range", key=b"back").count, 1)
    for watch in patient, late:
        equal(watch.receive().events[0].kv.key, b"back")
        watch.close()


def test_full_node(node):
    """a full node refuses puts as etcd does, shows NOSPACE, and still reads and deletes"""
    keys = iter(numbered(b"fill/", 10_000))
    no_space = etcd_error(8, "mvcc: database space exceeded")
    wait_for(lambda: node.grpc.outcome("Put", key=next(keys), value=b"x" * 200_000) == no_space)
    (alarm,) = wait_for(lambda: node.grpc.call("Alarm").alarms)
    equal(alarm, pb.AlarmMember(memberID=member_id(node), alarm="NOSPACE"))
    for port in node.port, node.etcd_port:
        with Gateway(f"127.0.0.1:{port}") as gateway:
            for path in "/health", "/health?serializable=true", "/health?exclude=CORRUPT":
                status, body = gateway.http("GET", path)
                equal((status, json.loads(body)), (503, {"health": "false", "reason": "ALARM NOSPACE"}))
            equal([gateway.http("GET", path)[0] for path in ("/health?exclude=NOSPACE", "/readyz")], [200, 200])
    equal(node.grpc.call("Range", key=b"fill/00000").count, 1)
    assert node.grpc.call("DeleteRange", **prefix(b"fill/")).deleted > 0
    wait_for(lambda: not node.grpc.call("Alarm").alarms)


def test_one_full_alarm_of_another_member(first):
    """every node lists the alarm of a full member, and disarming it succeeds"""
    small = first.cluster.nodes[2]
    keys = iter(numbered(b"fill/", 10_000))
    alarm = pb.AlarmMember(memberID=member_id(small), alarm="NOSPACE")

    def fill():
        first.grpc.outcome("Put", key=next(keys), value=b"x" * 200_000)
        return small.grpc.call("Alarm").alarms
    wait_for(fill)
    for node in first.cluster.nodes:
        equal(list(wait_for(lambda: node.grpc.call("Alarm").alarms)), [alarm])
    for member, disarmed in (alarm.memberID, [alarm]), (member_id(first), []):
        equal(list(small.grpc.call("Alarm", action="DEACTIVATE", memberID=member, alarm="NOSPACE").alarms), disarmed)


def main():
    tap = Tap()
    small = '[storage "lmdb"]\nmap_size = {}MiB\noverlay_max = 4MiB\ncommit_bytes = 1MiB\n'
    # A node must notice the loss of its leader before requests time out.
    conf = "[threads]\nworkers = 2\n[http]\nrequest_timeout = 5s\n[raft]\nelection_timeout = 500ms"
    with GrpcCluster(tap, 3, "lmdb", conf) as cluster:
        cluster.run(tests_of(globals(), "cluster"))
        cluster.nodes[2].stop()
        cluster.nodes[2].conf = small.format(8)
        cluster.start()
        cluster.run(tests_of(globals(), "one_full"))
    with GrpcCluster(tap, 1, "lmdb", small.format(4) + "[cluster]\nvalue_max = 1MiB") as cluster:
        cluster.run(tests_of(globals(), "full"))
    tap.finish()


main()
