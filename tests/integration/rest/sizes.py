"""The default sizes of keys and values, when they take effect, and long transactions."""
# stages: gcc full:asan tsan
import base64
import json
import os
import subprocess
import sys
import tarfile

from mixed_cluster import MixedCluster, back_up_and_restore, grant, log_of, must, once
from nodes import BUILDDIR, PATIENCE_S, SRCDIR, WORK, Tap, equal, quote, tests_of, wait_for

MIB = 1 << 20
STEM = "ü" * 2047
KEYS = sorted(["a", STEM[:255], STEM[:256], STEM[:600] + "/x", STEM + "/a", STEM + "/b", STEM + "ü", "ÿ"])
SMALL = {"cluster.value_max": "1KiB", "wal.segment_size": "128KiB"}
OLD_PLUGIN = {"storage.plugin": "limited", 'storage "limited".wraps': "lmdb", 'storage "limited".key_max': "511B"}
STATES_SAMPLE = SRCDIR + "/tests/integration/samples/data_0.4_states.tar.xz"
STATES = {"4": (STEM, b"v"), "5": ("k", bytes(MIB + 1)), "6": (STEM, bytes(MIB + 1))}


def accepts_key(node, length):
    return node.ask_settled("GET", "/kv/" + "k" * length).status != 400


def await_key_max(cluster, length):
    wait_for(lambda: all(accepts_key(node, length) and not accepts_key(node, length + 1)
                         for node in cluster.running()), f"a limit of {length} bytes")


def list_by_pages(node, prefix=""):
    keys, page = [], {"next": ""}
    while "next" in page:
        page = must(node, "GET", f"/kv/?limit=1&prefix={quote(prefix)}&after={quote(page['next'])}").json()
        keys += [item["key"] for item in page["items"]]
    return keys


def dkvctl(node, *args, stdin=b""):
    done = subprocess.run([BUILDDIR + "/dkvctl", "--endpoints", node.url, *args], input=stdin, capture_output=True)
    assert done.returncode == 0, done.stderr[-300:]
    return done.stdout


def test_the_largest_keys_and_values_pass_through_snapshots_and_backups():
    settings = {"snapshot.log_size": "64KiB", "snapshot.keep_size": 0, "cluster.auto_join": "yes"}
    value = os.urandom(2 * MIB)
    with MixedCluster(2, settings, {"n2": {"storage.plugin": "memory"}}) as cluster:
        await_key_max(cluster, 4096)
        node = cluster.follower()
        lease = grant(node)
        for key in KEYS:
            node.put(key, value if key == STEM + "/a" else "v", "?lease=" + lease)
        back_up_and_restore(node)
        cluster.start_joining()
        cluster.start()
        cluster.restart(crash=True)
        for node in cluster.nodes:
            equal(node.get(STEM + "/a"), value)
            equal(must(node, "GET", "/leases/" + lease).json()["keys"], KEYS)
        must(node, "DELETE", "/leases/" + lease, headers=once())
        equal(list_by_pages(node), [])
        cluster.await_agreement()


def test_long_keys_work_in_lists_watches_locks_and_dkvctl():
    with MixedCluster(1, SMALL) as cluster:
        node, key = cluster.nodes[0], STEM + "/a"
        for each in KEYS:
            node.put(each, "v")
        cluster.restart()
        equal(list_by_pages(node), KEYS)
        equal(list_by_pages(node, STEM + "/"), [key, STEM + "/b"])
        cursor = quote(base64.b64encode(key.encode()))
        page = must(node, "GET", f"/kv/?prefix={quote(STEM)}&after_b64={cursor}&separator=/").json()
        equal([item["key"] for item in page["items"]], [STEM + "ü"])

        dkvctl(node, "put", key, "new")
        equal(dkvctl(node, "get", key).strip(), b"new")
        revision = must(node, "GET", "/kv/" + quote(key)).headers["ETag"].strip('"')
        events = must(node, "GET", f"/watch?key={quote(key)}&since={int(revision) - 1}", lines=2).body
        assert key in json.dumps([json.loads(line) for line in events.splitlines()], ensure_ascii=False)

        exported = dkvctl(node, "export")
        must(node, "DELETE", "/kv/?prefix=" + quote(STEM))
        equal(len(list_by_pages(node)), len(KEYS) - 3)
        dkvctl(node, "import", "-", stdin=exported)
        equal(list_by_pages(node), KEYS)
        equal([node.ask_settled("POST", f"/lock/{quote(STEM)}/l?ttl=1h", b"").status for _ in "12"], [200, 409])


def test_the_defaults_wait_for_a_member_that_holds_less():
    with MixedCluster(3, SMALL, {"n3": OLD_PLUGIN}, absent=["n3"]) as cluster:
        third = cluster.nodes[2]
        await_key_max(cluster, 4096)
        cluster.absent.clear()
        for own, key_max in (OLD_PLUGIN, 500), ({}, 4096), ({"cluster.key_max": "500B"}, 500), ({}, 4096):
            third.kill()
            cluster.own["n3"] = own
            cluster.start()
            await_key_max(cluster, key_max)
            third.put("k" * 500, "v", "?ttl=1h")


def test_two_of_three_are_founded_with_long_keys_which_the_third_must_hold():
    with MixedCluster(1, SMALL) as source:
        source.nodes[0].put(STEM, "v")
        backup = source.nodes[0].path + ".backup"
        dkvctl(source.nodes[0], "snapshot", "save", backup)
    own = {"n1": {"backup.restore_from": backup}, "n3": OLD_PLUGIN}
    with MixedCluster(3, SMALL, own, absent=["n3"]) as cluster:
        third = cluster.nodes[2]
        cluster.restart()
        equal([node.get(STEM) for node in cluster.running()], [b"v"] * 2)
        third.start()
        equal(third.process.wait(PATIENCE_S), 78)
        assert "it needs cluster.key_max = 4096" in log_of(third)
        third.kill()
        await_key_max(cluster, 4096)
        del cluster.own["n3"]
        cluster.absent.clear()
        cluster.start()
        equal(third.get(STEM), b"v")


def test_an_old_plugin_joins_after_entries_of_version_4_that_it_can_hold():
    own = {"n2": OLD_PLUGIN, "n3": {"wal.segment_size": "2MiB"}}
    with MixedCluster(1, {"cluster.auto_join": "yes"}, own) as cluster:
        node = cluster.nodes[0]
        dkvctl(node, "role", "add", "r")
        back_up_and_restore(node)
        node.put("k" * 500, bytes(MIB + 1))
        joiner = cluster.start_joining()
        cluster.start()
        equal(joiner.get("k" * 500), bytes(MIB + 1))
        await_key_max(cluster, 500)
        small = cluster.start_joining()
        wait_for(lambda: f"key_max = 500 and cluster.value_max = {2 * MIB}" in log_of(small), "the refusal")
        small.kill()


def test_a_long_key_keeps_the_limit_while_members_change():
    with MixedCluster(3, {**SMALL, "cluster.auto_join": "yes"}, {"n4": OLD_PLUGIN}) as cluster:
        await_key_max(cluster, 4096)
        cluster.nodes[0].put("k" * 600, "v")
        cluster.await_agreement()
        cluster.nodes[2].stop()
        cluster.absent.add("n3")
        joiner = cluster.start_joining()
        wait_for(lambda: "cluster.key_max = 4096" in log_of(joiner), "the refusal")
        joiner.kill()
        cluster.own.clear()
        cluster.start()
        equal(joiner.get("k" * 600), b"v")


def test_settings_that_hold_only_the_old_default_keep_it():
    for settings in {"wal.segment_size": "2MiB"}, {'storage "lmdb".map_size': "3MiB"}:
        with MixedCluster(1, settings) as cluster:
            cluster.nodes[0].put(STEM, bytes(MIB))
            equal(cluster.nodes[0].ask("PUT", "/kv/k", headers={"Content-Length": MIB + 1}).status, 413)


def test_a_transaction_has_up_to_max_txn_ops():
    keys = [f"{i:05}" for i in range(10000)]
    puts = [{"put": {"key": key, "value": key}} for key in reversed(keys)]
    with MixedCluster(2, own={"n1": {"cluster.max_txn_ops": 10000}}) as cluster:
        raised, default = cluster.nodes
        for node, ops in (default, puts[:129]), (raised, puts + puts[:1]):
            assert "cluster.max_txn_ops" in node.ask_settled("POST", "/txn", {"then": ops}).json()["detail"]
        equal(len(must(raised, "POST", "/txn", {"then": puts}).json()["results"]), len(keys))
        results = must(raised, "POST", "/txn", {"then": [{"get": {"key": key}} for key in keys]}).json()["results"]
        equal([result["items"][0]["value"] for result in results], keys)
        cluster.await_agreement()


def test_the_sample_of_version_4_opens():
    """It has KEYS on a lease and a transaction of 200 puts in the log and in lmdb, which `memory` ignores."""
    for storage in "lmdb", "memory":
        cluster = MixedCluster(1, {**SMALL, "storage.plugin": storage})
        node = cluster.nodes[0]
        with tarfile.open(SRCDIR + "/tests/integration/samples/data_0.4_sizes.tar.xz") as sample:
            sample.extractall(node.path)
        with cluster:
            keys = [item["key"] for item in must(node, "GET", "/kv/").json()["items"]]
            equal(keys, [f"{i:03}" for i in range(200)] + KEYS)
            cluster.await_agreement()


def test_the_samples_of_state_versions_4_to_6_keep_their_sizes():
    for version, (key, value) in STATES.items():
        cluster = MixedCluster(1, {"cluster.auto_join": "yes", "wal.segment_size": "4MiB"},
                               {"n2": {**OLD_PLUGIN, "wal.segment_size": "2MiB"}})
        node = cluster.nodes[0]
        subprocess.run(["tar", "-C", cluster.directory, "--no-same-owner", "-xJf", STATES_SAMPLE, version], check=True)
        os.rename(f"{cluster.directory}/{version}", node.path)
        with cluster:
            equal(node.get(key), value)
            joiner = cluster.start_joining()
            needed = (f"key_max = {4096 if key == STEM else 500} and "
                      f"cluster.value_max = {2 * MIB if len(value) > MIB else MIB}")
            wait_for(lambda: needed in log_of(joiner), needed)


def make_states_sample():
    for version, (key, value) in STATES.items():
        with MixedCluster(1, {"wal.segment_size": "4MiB"}) as cluster:
            cluster.nodes[0].put(key, value)
            cluster.nodes[0].stop()
            os.rename(cluster.nodes[0].path, f"{WORK}/{version}")
    subprocess.run(["tar", "-C", WORK, "--numeric-owner", "-ScJf", STATES_SAMPLE, *STATES], check=True)


if sys.argv[1:] == ["--make-sample"]:
    make_states_sample()
else:
    tap = Tap()
    for test in tests_of(globals()):
        tap.run(test)
    tap.finish()
