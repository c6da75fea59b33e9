"""A property test: with random configurations, a write within the limits is applied by every node, and one beyond
them is refused with the limit's name.  No node exits, also after a restart with other settings.

TEST_SEEDS="$(seq 100)" tries more configurations.
"""
# needs: module:grpc module:etcd3 redis-server
# stages: full:gcc full:asan tsan
import concurrent.futures
import json
import os
import random
import shutil

from client import Gateway, Grpc, Status
from mixed_cluster import MixedCluster, back_up_and_restore, grant, log_of, must, once, redis
from nodes import Tap, equal, free_port, note, wait_for

KIB, MIB = 1 << 10, 1 << 20
ENTRY_MAX = 8 * MIB + 16 * KIB
UNAVAILABLE = 14
SEEDS = os.environ.get("TEST_SEEDS", "2 10").split()


class Trial:
    """One cluster, and a model of its keys."""

    def __init__(self, seed):
        self.rng = rng = random.Random(seed)
        self.key_max = rng.choice([1, 8, 500, 501, 510, 1024, 4096])
        self.value_max = rng.choice([1, 300, 4 * KIB, rng.randint(1, 200 * KIB), 70 * KIB, MIB, 5 * MIB])
        self.cluster = MixedCluster(3, tokens=True, common={
            "cluster.key_max": f"{self.key_max}B", "cluster.value_max": f"{self.value_max}B",
            "cluster.auto_join": "yes", "raft.election_timeout": "2s"})
        self.redis_socket = self.cluster.directory + "/redis"
        self.model = {}
        storages = ["memory", "trie", "redis"] + ["lmdb"] * 3
        for name in "n1", "n2", "n3", "n4":
            storage = rng.choice(storages)
            own = self.cluster.own[name] = {"storage.plugin": storage, "etcd.listen": f"127.0.0.1:{free_port()}"}
            if storage == "redis":
                own['storage "redis".server'] = self.redis_socket
            if storage == "lmdb" and rng.random() < 0.5:
                own.update({'storage "lmdb".overlay_max': "4KiB", 'storage "lmdb".commit_bytes': "4KiB"})
            if rng.random() < 0.3:
                own.update({"storage.plugin": "cache", 'storage "cache".wraps': storage,
                            'storage "cache".size': "64KiB"})
        self.draw_settings()

    def draw_settings(self):
        """Half of the sizes are the lowest that dkvd accepts."""
        def size(*bounds):
            return f"{max(bounds) + self.rng.choice([0, self.rng.randrange(2 * MIB)])}B"
        for own in self.cluster.own.values():
            segment = size(2 * self.value_max, (self.value_max + self.key_max) // 3 * 4 + 64 * KIB)
            own.update({"wal.segment_size": self.rng.choice([segment, segment, None]),
                        "peer.queue_max": size(MIB, 2 * self.value_max),
                        "http.max_bytes_in_flight": size(MIB, self.value_max),
                        "snapshot.chunk_size": self.rng.choice(["4KiB", "512KiB"]),
                        "snapshot.log_size": self.rng.choice(["4MiB", None]),
                        "threads.workers": self.rng.choice([0, 2]), "threads.apply": self.rng.choice(["on", "off"])})

    def node(self):
        return self.rng.choice(self.cluster.running())

    def rest(self, limit, method, path, body=None, headers=()):
        """`limit` is what the refusal must name, or None if the request must succeed."""
        answer = self.node().ask_settled(method, path, body, headers)
        if limit:
            assert answer.status in (400, 413) and limit in answer.json()["detail"], (limit, answer.body)
        else:
            assert answer.status < 300, (method, path[:20], answer.body)
        return answer

    def etcd(self, limit, kind, method, **fields):
        node = self.node()

        def attempt():
            with kind(self.cluster.own[node.name]["etcd.listen"], {"authorization": self.cluster.token}) as client:
                outcome = client.outcome(method, **fields)
            self.cluster.running()
            return not (isinstance(outcome, Status) and outcome.code == UNAVAILABLE) and outcome
        outcome = wait_for(attempt, method)
        assert isinstance(outcome, Status) == bool(limit), (limit, kind.kind, method, outcome)
        if limit:
            wait_for(lambda: "limit=" + limit in log_of(node).replace('"', ""), limit + " in the log")

    def writers(self, lease):
        """Each way to write one key, as a function of the expected limit, the key and the value."""
        def put(query="", headers=dict):
            return lambda limit, key, value: self.rest(limit, "PUT", f"/kv/{key}{query}", value, headers())

        def txn(limit, key, value):
            self.rest(limit, "POST", "/txn", {"then": [{"put": {"key": key, "value": value, "ttl": "1h"}}]})

        def lock(limit, key, value):
            if not limit:
                self.node().ask_settled("DELETE", "/kv/" + key)
            self.rest(limit, "POST", f"/lock/{key}?lease={lease}", value)

        def hraftd(limit, key, value):
            def attempt():
                status = self.node().ask_settled("POST", "/key", {key: value}).status
                return status != 500 and status
            equal(wait_for(attempt, "a leader"), 400 if limit else 200)

        def etcd_put(kind, **more):
            return lambda limit, key, value: self.etcd(limit, kind, "Put", **pair(key, value), **more)

        def etcd_txn(limit, key, value):
            self.etcd(limit, Grpc, "Txn", success=[{"request_put": pair(key, value)}])

        return [put(), put("?ttl=1h"), put("?lease=" + lease), put(headers=once), txn, lock, hraftd,
                etcd_put(Grpc), etcd_put(Gateway), etcd_put(Grpc, lease=int(lease, 16)), etcd_txn]

    def write_single_keys(self):
        lease = grant(self.node())
        for write in self.writers(lease):
            for key_len, value_len, limit in ((max(1, self.key_max - 1), self.value_max - 1, None),
                                              (self.key_max, self.value_max, None),
                                              (self.key_max + 1, 1, "cluster.key_max"),
                                              (self.key_max, self.value_max + 1, "cluster.value_max")):
                key, value = "k" * key_len, self.rng.choice("abcdefgh") * value_len
                write(limit, key, value)
                if not limit:
                    self.model[key] = value.encode()
            self.check_model(self.node())
        self.rest(None, "POST", f"/leases/{lease}/renew")
        self.etcd(None, Gateway, "LeaseKeepAlive", ID=int(lease, 16))

    def write_large_transactions(self):
        """The operand of a condition makes an entry of any size, whatever cluster.value_max is."""
        small = [{"request_put": pair("t", "1")}]
        for size, limit in ((self.rng.randrange(MIB), None), (ENTRY_MAX - 100, None),
                            (ENTRY_MAX - 28, "transaction size"), (ENTRY_MAX, "request size")):
            self.etcd(limit, Grpc, "Txn", compare=[{"target": "VALUE", **pair("-", "x" * size)}], failure=small)
        self.model["t"] = b"1"
        body_max = min(512 * KIB + 2 * self.value_max, 8 * MIB)
        body = json.dumps({"if": [{"key": "-", "value": "x" * (body_max - 100)}],
                           "else": [{"delete": {"key": "-"}}]})
        self.rest(None, "POST", "/txn", body.ljust(body_max))
        self.rest("cluster.value_max", "POST", "/txn", body.ljust(body_max + 1))
        self.etcd("JSON body size", Gateway, "Put", **pair("t", "x" * body_max))

    def write_wide_and_deep_transactions(self):
        key = "d" * min(self.key_max, 4000)  # The smallest body holds 129 of them.
        delete = {"request_delete_range": {"key": key.encode()}}
        for count in 127, 128, 129:
            self.rest("128" if count > 128 else None, "POST", "/txn", {"then": [{"delete": {"key": key}}] * count})
            self.etcd("cluster.max_txn_ops" if count > 128 else None, Grpc, "Txn", success=[delete] * count)
        for depth in range(1, 18):
            if depth >= 15:
                self.etcd("transaction depth" if depth > 16 else None, Grpc, "Txn", success=[delete])
            delete = {"request_txn": {"success": [delete]}}

    def fill_a_lease(self):
        if self.key_max < 5:
            return
        lease = grant(self.node())
        for at in range(0, 10000, 125):
            puts = [{"put": {"key": f"f{i}", "value": "", "lease": lease}} for i in range(at, at + 125)]
            self.rest(None, "POST", "/txn", {"then": puts})
        self.rest("10000 keys", "PUT", "/kv/f?lease=" + lease, "")
        self.etcd("lease size", Grpc, "Put", key=b"f", lease=int(lease, 16))
        self.rest(None, "PUT", "/kv/f", "")
        self.rest("10000 keys", "POST", "/txn", {"then": [{"delete": {"prefix": "f"}}]})
        self.etcd("revision size", Grpc, "Txn", success=[{"request_delete_range": {"key": b"f", "range_end": b"g"}}])
        self.rest(None, "DELETE", "/leases/" + lease, headers=once())
        self.model.update({"f": b"", "f9999": None})

    def fill_the_tokens(self):
        token = {"rules": [f"allow read {i:0200}" for i in range(min(60, 1 + self.value_max // 2000))]}
        for i in range(100):
            answer = self.node().ask_settled("PUT", f"/access/tokens/t{i}", token)
            if answer.status != 201:
                break
        assert answer.status == 413 and b"cluster.value_max" in answer.body, answer.body

    def let_a_key_expire(self):
        key = "e" * self.key_max
        self.rest(None, "PUT", f"/kv/{key}?ttl=1s", "v" * self.value_max)
        wait_for(lambda: self.node().get(key) is None, "the expiry")

    def check_model(self, node):
        for key, value in self.model.items():
            equal(node.get(key), value)

    def check_all_nodes(self):
        for node in self.cluster.running():
            self.check_model(node)
        self.cluster.await_agreement()

    def run(self):
        note(f"key_max {self.key_max}, value_max {self.value_max}, "
             f"{[own['storage.plugin'] for own in self.cluster.own.values()]}")
        steps = [self.write_single_keys, self.write_large_transactions, self.write_wide_and_deep_transactions,
                 self.fill_a_lease, self.fill_the_tokens, self.let_a_key_expire,
                 lambda: back_up_and_restore(self.node())]
        self.rng.shuffle(steps)
        with redis(self.redis_socket), self.cluster:
            for step in steps:
                step()
                self.check_all_nodes()
            self.draw_settings()
            self.cluster.restart(crash=self.rng.random() < 0.5)
            self.cluster.start_joining()
            self.cluster.start()
            must(self.node(), "PUT", "/kv/" + "z" * self.key_max + "?ttl=1h", "v" * self.value_max)
            self.check_all_nodes()
        shutil.rmtree(self.cluster.directory)


def pair(key, value):
    return {"key": key.encode(), "value": value.encode()}


def test_writes_that_are_committed_when_redis_fills_can_be_deleted():
    """The delay lets all of them commit before the first is applied."""
    def write(name):
        with Grpc(address) as client:
            puts = [{"request_put": pair(f"k{name}{i}", "v" * MIB)} for i in range(5)]
            return 0 if isinstance(client.outcome("Txn", success=puts), Status) else len(puts)
    address = f"127.0.0.1:{free_port()}"
    cluster = MixedCluster(1, {"storage.plugin": "delay", 'storage "delay".wraps': "redis",
                               'storage "delay".delay': "200ms", "etcd.listen": address})
    socket = cluster.common['storage "redis".server'] = cluster.directory + "/redis"
    node = cluster.nodes[0]
    with redis(socket, "--maxmemory", "6mb"), cluster, concurrent.futures.ThreadPoolExecutor(4) as pool:
        node.put("small", "v")
        written = sum(pool.map(write, "abcd"))
        equal(node.ask_settled("PUT", "/kv/k", "v").status, 507)
        must(node, "DELETE", "/kv/small", headers=once())  # Its receipt is larger than the key.
        equal(must(node, "DELETE", "/kv/?prefix=k").json()["deleted"], written)
        wait_for(lambda: node.ask("PUT", "/kv/k", "v").status == 201, "room")


tap = Tap()
tap.run(test_writes_that_are_committed_when_redis_fills_can_be_deleted)
for seed in SEEDS:
    tap.run(Trial(int(seed)).run, name="seed " + seed)
tap.finish()
