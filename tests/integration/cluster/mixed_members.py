"""Members with other storages or settings, and members that are down, apply the same log."""
# stages: gcc full:asan tsan
import contextlib
import os
import pathlib
import subprocess
import tarfile

from mixed_cluster import MixedCluster, back_up_and_restore, grant, log_of, must, once
from nodes import PATIENCE_S, SRCDIR, Tap, equal, tests_of, wait_for

SMALL = {"cluster.value_max": "1KiB", "wal.segment_size": "128KiB"}
MIB = 1 << 20


def test_a_log_that_release_0_3_could_not_apply_opens():
    """In the sample, 0.3.0 has committed a put of a 510-byte key with a TTL, and exits at each start."""
    cluster = MixedCluster(1, SMALL)
    node, key = cluster.nodes[0], "k" * 510
    with tarfile.open(SRCDIR + "/tests/integration/samples/data_0.3_long_key.tar.xz") as sample:
        sample.extractall(node.path)
    with cluster:
        equal(node.get("a"), b"b")
        cluster.common["cluster.key_max"] = "510B"
        cluster.restart()
        equal(node.get(key), b"v")
        lease = must(node, "POST", "/txn", {"then": [{"get": {"key": key}}]}).json()["results"][0]["items"][0]["lease"]
        must(node, "DELETE", "/leases/" + lease, headers=once())
        equal(node.get(key), None)
        cluster.await_agreement()


def test_the_longest_keys_have_a_lease_on_each_storage():
    """Listing them takes several scans, and the third node comes late."""
    keys = sorted(str(i).rjust(499 + i % 12, "k") for i in range(1500))
    settings = {**SMALL, "cluster.key_max": "510B", "snapshot.log_size": "64KiB", "snapshot.keep_size": 0}
    with MixedCluster(3, settings, {"n2": {"storage.plugin": "memory"}}, absent=["n3"]) as cluster:
        first = cluster.nodes[0]
        lease = grant(first)
        for at in range(0, len(keys), 100):
            puts = [{"put": {"key": key, "value": "v", "lease": lease}} for key in keys[at:at + 100]]
            must(first, "POST", "/txn", {"then": puts})
        cluster.absent.clear()
        for step in cluster.restart, lambda: back_up_and_restore(first):
            step()
            for node in cluster.nodes:
                equal(sorted(must(node, "GET", "/leases/" + lease).json()["keys"]), keys)
        must(first, "DELETE", "/leases/" + lease, headers=once())
        cluster.restart()
        equal([node.get(keys[-1]) for node in cluster.nodes], [None] * 3)
        cluster.await_agreement()


def test_two_of_three_have_all_features():
    with MixedCluster(3, SMALL, absent=["n3"]) as cluster:
        cluster.restart()
        must(cluster.leader(), "POST", "/cluster/leader", {"name": cluster.follower().name})
        for node in cluster.running():
            node.put(node.name, "v", "?lease=" + grant(node))
        back_up_and_restore(cluster.follower())
        cluster.absent.clear()
        cluster.start()
        equal(cluster.nodes[2].get("n1"), b"v")
        cluster.await_agreement()


def restart_without_third(cluster):
    def have_met_all(node):
        with open(node.path + "/PEERS") as peers:
            return [line.split()[7] != "0" for line in peers] == [True, True]
    cluster.nodes[0].put("plain", "v")
    wait_for(lambda: all(have_met_all(node) for node in cluster.nodes), "all hellos")
    cluster.absent.add("n3")
    cluster.restart()


def test_the_first_lease_needs_no_member_that_is_down():
    with MixedCluster(3, SMALL) as cluster:
        restart_without_third(cluster)
        grant(cluster.nodes[0])


def test_a_late_member_with_the_smallest_map_holds_leases():
    own = {"n3": {'storage "lmdb".map_size': f"{2 * (MIB + 24)}B"}}
    with MixedCluster(3, own=own, absent=["n3"]) as cluster:
        cluster.nodes[0].put("k", b"v" * MIB, "?ttl=1h")
        cluster.absent.clear()
        cluster.start()
        equal(cluster.nodes[2].get("k"), b"v" * MIB)


def test_a_small_map_holds_a_value_from_before_value_max_was_lowered():
    with MixedCluster(3, own={"n3": {'storage "lmdb".map_size': "1MiB"}}, absent=["n3"]) as cluster:
        cluster.nodes[0].put("k", b"v" * MIB)
        cluster.common["cluster.value_max"] = "1KiB"
        cluster.absent.clear()
        cluster.restart()
        equal(cluster.nodes[2].get("k"), b"v" * MIB)


def test_a_joiner_whose_storage_cannot_hold_an_old_key_says_so():
    settings = {**SMALL, "cluster.key_max": "1KiB", "cluster.auto_join": "yes",
                "snapshot.log_size": "64KiB", "snapshot.keep_size": 0}
    limited = {"storage.plugin": "limited", 'storage "limited".wraps': "lmdb", 'storage "limited".key_max': "511B"}
    with MixedCluster(1, settings, {"n1": {"storage.plugin": "memory"}, "n2": limited}) as cluster:
        first = cluster.nodes[0]
        puts = [{"put": {"key": f"{i:0900}", "value": "v"}} for i in range(50)]
        for _ in range(30):
            must(first, "POST", "/txn", {"then": puts})
        cluster.common["cluster.key_max"] = "500B"
        cluster.restart()
        joiner = cluster.start_joining()
        assert joiner.process.wait(PATIENCE_S) > 0
        assert "give this node a storage backend that holds it" in log_of(joiner)
        first.put("k", "v")
        joiner.kill()
        cluster.own["n2"] = cluster.own["n1"]
        cluster.start()
        cluster.await_agreement()


def without_room_for_a_lease(value_max):
    return {"storage.plugin": "limited", 'storage "limited".wraps': "lmdb",
            'storage "limited".value_max': f"{value_max + 24}B"}


def test_no_lease_is_granted_that_a_member_cannot_hold():
    with MixedCluster(3, own={"n3": without_room_for_a_lease(MIB)}) as cluster:
        wait_for(lambda: "48 bytes more than cluster.value_max" in log_of(cluster.nodes[2]), "the warning")
        restart_without_third(cluster)
        answer = cluster.nodes[0].ask_settled("POST", "/leases", {"ttl": "1h"})
        equal((answer.status, answer.json()["code"]), (501, "upgrade_first"))


def test_a_storage_without_leases_may_be_away_at_a_start():
    """Its node then announces the newest entries, and the first time in the log would bind it to them."""
    cluster = MixedCluster(3)
    third = cluster.nodes[2]
    mood = pathlib.Path(third.path + ".mood")
    cluster.own["n3"] = {**without_room_for_a_lease(MIB), "storage.plugin": "moody",
                         'storage "moody".wraps': "limited", 'storage "moody".mood': mood}
    with cluster:
        restart_without_third(cluster)
        mood.write_text("away")
        third.start()
        wait_for(lambda: b"storage_away" in must(cluster.nodes[0], "GET", "/cluster").body, "the third node")
        cluster.nodes[0].put("k", "v")
        mood.unlink()
        cluster.start()
        cluster.await_agreement()
        cluster.absent.clear()
        cluster.restart()
        third.put("k", b"v" * MIB)
        equal(third.ask_settled("POST", "/leases", {"ttl": "1h"}).status, 501)


def test_a_leader_logs_no_time_before_its_storage_is_open():
    cluster = MixedCluster(1)
    node = cluster.nodes[0]
    mood = pathlib.Path(node.path + ".mood")
    cluster.common = {**without_room_for_a_lease(MIB), "storage.plugin": "moody",
                      'storage "moody".wraps': "limited", 'storage "moody".mood': mood}

    def leads():
        with contextlib.suppress(OSError):
            return node.ask("GET", "/node").json().get("role") == "leader"
    with cluster:
        node.put("old", "v")
        node.stop()
        mood.write_text("away")
        cluster.own["n1"] = {"http.request_timeout": "1s"}
        node.start()
        wait_for(leads, "a leader without its storage")
        assert node.ask("PUT", "/kv/early", "v").status in (503, 504)
        mood.unlink()
        cluster.start()
        cluster.own.clear()
        cluster.restart()
        equal([node.get("old"), node.get("early")], [b"v", None])
        node.put("k", b"v" * MIB)
        equal(node.ask_settled("POST", "/leases", {"ttl": "1h"}).status, 501)


def test_a_storage_with_leases_lowers_a_value_max_that_it_cannot_hold():
    with MixedCluster(1, without_room_for_a_lease(4 * MIB)) as cluster:
        node = cluster.nodes[0]
        lease = grant(node)
        cluster.common["cluster.value_max"] = "4MiB"
        cluster.restart()
        for size, status in (4 * MIB - 24, 201), (4 * MIB - 23, 413):
            equal(node.ask_settled("PUT", "/kv/k?lease=" + lease, b"v" * size, once()).status, status)


def test_a_token_is_revoked_after_value_max_was_lowered():
    with MixedCluster(2, SMALL, tokens=True) as cluster:
        for name in "ab":
            must(cluster.leader(), "PUT", "/access/tokens/" + name, {"rules": ["allow read *"]})
        cluster.common["cluster.value_max"] = "16B"
        cluster.restart()
        node = cluster.follower()
        equal(node.ask_settled("PUT", "/access/tokens/c", {"rules": ["allow read *"]}).status, 413)
        node.ask_settled("DELETE", "/access/tokens/a")
        equal(node.ask_settled("GET", "/access/tokens/a").status, 404)


@contextlib.contextmanager
def small_disk(path):
    """Yields whether this user can mount one."""
    os.mkdir(path)
    mount = subprocess.run(["mount", "-t", "tmpfs", "-o", "size=1M,mode=700", "dkv", path], capture_output=True)
    try:
        yield mount.returncode == 0
    finally:
        if mount.returncode == 0:
            subprocess.run(["umount", "-l", path], check=True)


def an_entry_without_room_for_its_segment_is_refused(cluster):
    def status(size):
        body = {"if": [{"key": "a", "value": "x" * size}], "else": [{"put": {"key": "a", "value": "b"}}]}
        return cluster.nodes[0].ask_settled("POST", "/txn", body).status
    with cluster:
        equal([status(size) for size in (1, 520000, 1, 150000)], [200, 507, 200, 200])


tap = Tap()
for test in tests_of(globals()):
    tap.run(test)
single = MixedCluster(1, {**SMALL, "storage.plugin": "memory", "node.allow_any_filesystem": "yes"})
with small_disk(single.nodes[0].path) as is_mounted:
    if is_mounted:
        tap.run(an_entry_without_room_for_its_segment_is_refused, single)
    else:
        tap.count += 1
        print(f"ok {tap.count} - a full disk # SKIP missing: this user cannot mount a small disk")
tap.finish()
