"""Limits of writes for tokens and users, the list of writers, and wrong passwords, through both APIs and dkvctl."""
# needs: etcdctl
import base64
import concurrent.futures
import contextlib
import http.client
import json
import os
import subprocess
import threading
import time

from nodes import PATIENCE_S, SRCDIR, Tap, equal, tests_of, wait_for
from users_lib import UsersCluster

CONF = "[http]\nrequest_timeout = 1m\n[cluster]\nmax_txn_ops = 1000\n[threads]\nworkers = 3\n"
RULES = ["allow read *", "allow write *", "allow list *"]
THOUSAND = {"then": [{"delete": {"key": f"none/{i}"}} for i in range(1000)]}
TOO_MANY = 8, "too many requests"


def ctl(*args, code=0, stdin="", token=None, at=None):
    node = at or cluster.nodes[0]
    done = subprocess.run([os.environ["TEST_DKVCTL"], "--endpoints", node.url, "--timeout", "2m", "--yes", *args],
                          input=stdin, text=True, capture_output=True,
                          env=dict(os.environ, DKVCTL_TOKEN=token or node.cluster.token or ""))
    equal(done.returncode, code, done.stderr)
    return (done.stderr if code else done.stdout).strip()


class Client:
    def __init__(self, token, node=None):
        self.token, self.node = token, node or cluster.follower()
        self.etcd = self.node.cluster.gateway(self.node.cluster.nodes.index(self.node), token)

    def expect(self, status, *request):
        answer = self.node.ask_settled(*request, token=self.token)
        equal(answer.status, status, (request[:2], answer.body))
        return answer

    def exhaust(self):
        """At one write a second, this debt outlasts the test."""
        self.expect(200, "POST", "/txn", THOUSAND)
        self.expect(429, "PUT", "/kv/refused", b"")


def new_token(name, *flags):
    return Client(ctl("token", "create", name, *flags, *RULES))


def new_user(name):
    root = cluster.gateway(0, cluster.token)
    root.add_user(name, ("READWRITE", b"\0", b"\0"))
    return Client(root.login(name).token)


def test_every_kind_of_write_is_refused_and_changes_nothing():
    client = new_token("all", "--max-writes", "1")
    client.node.put("plain", b"1")
    client.node.put("foreign", b"1", "?ttl=1h")
    created = client.etcd.must("kv/range", key=b"plain")["kvs"][0]["create_revision"]
    client.exhaust()
    for request in (("PUT", "/kv/plain", b"2"), ("PUT", "/kv/plain?ttl=1h", b"2"), ("DELETE", "/kv/plain"),
                    ("DELETE", "/kv/absent"), ("DELETE", "/kv/foreign"), ("DELETE", "/kv/?prefix=p"),
                    ("DELETE", f"/lock/plain?fence={created}"), ("POST", "/lock/l?ttl=1h&wait=1s", b""),
                    ("POST", "/leases", {"ttl": "1h"}), ("POST", "/key", {"plain": "2"}), ("DELETE", "/key/plain"),
                    ("POST", f"/compact?revision={created}")):
        answer = client.expect(429, *request)
        equal((answer.json()["code"], answer.json()["outcome"]), ("rate_limited", "none"))
        assert 1 < int(answer.headers["Retry-After"]) <= 1000
    for path in "kv/put", "kv/deleterange":
        equal(client.etcd.call(path, key=b"plain"), TOO_MANY)
    equal(client.etcd.call("lock/unlock", key=b"plain")[1], TOO_MANY[1])
    equal(client.etcd.call("kv/txn", success=[{"request_put": {"key": b"plain"}}]), TOO_MANY)
    equal(client.etcd.call("lease/grant", TTL=100), TOO_MANY)
    client.expect(200, "POST", "/txn", {"then": [{"get": {"key": "plain"}}]})
    equal([client.expect(200, "GET", "/kv/" + key).body for key in ("plain", "foreign")], [b"1", b"1"])
    Client(client.token, next(node for node in cluster.nodes if node is not client.node)).exhaust()


def test_renewals_and_unlocks_pass():
    for kind, client in ("token", new_token("holder")), ("user", new_user("holder")):
        api = client.etcd
        lock = client.expect(200, "POST", "/lock/held/rest?ttl=1h", b"").json()
        spare = client.expect(201, "POST", "/leases", {"ttl": "1h"}).json()["id"]
        lease = api.must("lease/grant", TTL=3600)["ID"]
        keys = [api.must("lock/lock", name=b"held/%d" % i, lease=lease)["key"] for i in range(4)]
        leader = api.must("election/campaign", name=b"held/election", lease=lease)["leader"]
        ctl(kind, "limit", "holder", "1")
        client.exhaust()

        client.expect(200, "POST", f"/leases/{lock['lease']}/renew")
        for status in 204, 429:
            client.expect(status, "DELETE", f"/lock/held/rest?fence={lock['fence']}")
        equal(api.must("lease/keepalive", ID=lease)["TTL"], "3600")
        api.must("lock/unlock", key=keys[0])
        api.must("kv/deleterange", key=keys[1], prev_kv=True)
        delete = {"request_delete_range": {"key": keys[2]}}
        equal(api.call("kv/txn", success=[delete, {"request_put": {"key": b"more"}}]), TOO_MANY)
        api.must("kv/txn", compare=[{"key": keys[2], "target": "CREATE", "result": "GREATER"}], success=[delete])
        client.expect(204, "DELETE", "/kv/" + base64.b64decode(keys[3]).decode())
        api.must("election/resign", leader=leader)
        equal(api.must("kv/range", key=b"held/", range_end=b"held0"), {})
        api.must("lease/revoke", ID=lease)
        client.expect(204, "DELETE", f"/leases/{spare}")


def test_deletes_that_only_look_like_unlocks_are_refused():
    owner, client = new_user("owner"), new_user("cleanup")
    api, lease = client.etcd, owner.etcd.must("lease/grant", TTL=3600)["ID"]
    held = owner.etcd.must("lock/lock", name=b"like/etcd", lease=lease)["key"]
    leader = owner.etcd.must("election/campaign", name=b"like/election", lease=lease)["leader"]
    fence = owner.expect(200, "POST", "/lock/like/rest?ttl=1h", b"").json()["fence"]
    owner.etcd.must("kv/put", key=b"like/foreign", lease=lease)
    client.expect(201, "PUT", "/kv/like/own?ttl=1h", b"")
    ctl("user", "limit", "cleanup", "1")
    client.exhaust()
    for key in held, b"like/foreign", b"like/1700000000":
        equal(api.call("kv/deleterange", key=key), TOO_MANY)
        equal(api.call("lock/unlock", key=key)[1], TOO_MANY[1])
        equal(api.call("kv/txn", compare=[{"key": key, "target": "CREATE", "result": "GREATER"}],
                       success=[{"request_delete_range": {"key": key}}]), TOO_MANY)
    equal(api.call("election/resign", leader=leader)[1], TOO_MANY[1])
    equal(api.call("lease/revoke", ID=lease), TOO_MANY)
    for path in f"/lock/like/rest?fence={fence}", "/kv/like/own":
        client.expect(429, "DELETE", path)
    equal(ctl("count", "like/"), "5")


def test_etcdctl_gives_up_its_lock_and_its_leadership():
    client = new_user("go")
    etcdctl = ["etcdctl", "--endpoints", client.node.etcd, "--user", "go:secret", "--dial-timeout", "2m"]
    with contextlib.ExitStack() as stack:
        holders = [stack.enter_context(subprocess.Popen(etcdctl + args, stdout=subprocess.PIPE))
                   for args in (["lock", "go/lock"], ["elect", "go/election", "me"])]
        for holder in holders:
            stack.callback(holder.kill)
        assert all(holder.stdout.readline().startswith(b"go/") for holder in holders)
        ctl("user", "limit", "go", "1")
        client.exhaust()
        for holder in holders:
            holder.terminate()
            equal(holder.wait(PATIENCE_S), 0)
    equal(ctl("count", "go/"), "0")
    refused = subprocess.run(etcdctl + ["--command-timeout", "2m", "put", "a", "b"], capture_output=True)
    assert b"Error: etcdserver: too many requests\n" in refused.stderr, refused


def test_a_waiter_gets_the_lock_although_it_has_reached_its_limit():
    client, root = new_token("waiter"), Client(cluster.token)
    fence = root.expect(200, "POST", "/lock/wanted?ttl=1h", b"").json()["fence"]
    with concurrent.futures.ThreadPoolExecutor() as pool:
        waiter = pool.submit(client.expect, 200, "POST", "/lock/wanted?ttl=1h&wait=2m", b"")
        wait_for(lambda: root.expect(200, "GET", "/locks?prefix=wanted").json()["locks"][0]["waiters"])
        ctl("token", "limit", "waiter", "1")
        client.exhaust()
        root.expect(204, "DELETE", f"/lock/wanted?fence={fence}")
        waiter.result()


def test_threads_share_a_limit_and_dkvctl_adds_up_the_nodes():
    client, began = new_token("flood", "--max-writes", "20"), time.monotonic()
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        passed = sum(pool.map(lambda _: client.node.ask("PUT", "/kv/f", b"", token=client.token).status != 429,
                              range(200)))
    assert 20 <= passed <= 20 * (1 + time.monotonic() - began), passed
    next(node for node in cluster.nodes if node is not client.node).ask("PUT", "/kv/f", b"", token=client.token)
    row, = (row for row in json.loads(ctl("writers", "-o", "json")) if row["name"] == "flood")
    equal((row["writes"], row["refused"], row["max_writes"], len(row["nodes"])), (passed + 1, 200 - passed, 20, 2))
    ctl("writers", token=client.token, code=8)
    metrics = client.expect(200, "GET", "/metrics").body
    assert b'dkv_refused_total{reason="writes"}' in metrics and b"flood" not in metrics


def test_a_flood_waits_for_its_refusals():
    client = new_token("deaf", "--max-writes", "1")
    put = ["etcdctl", "--endpoints", client.node.etcd, "--user", "deaf:" + client.token, "--dial-timeout", "2m",
           "--command-timeout", "2m", "put", "a", "b"]
    client.exhaust()
    for is_refused in (lambda: client.expect(429, "PUT", "/kv/a", b""), lambda: client.expect(429, "DELETE", "/kv/a"),
                       lambda: client.expect(429, "POST", "/lock/a?ttl=1h&wait=1s", b""),
                       lambda: client.etcd.call("kv/put", key=b"a") == TOO_MANY,
                       lambda: b"too many requests" in subprocess.run(put, capture_output=True).stderr):
        began = time.monotonic()
        client.expect(429, "POST", "/txn", THOUSAND)
        # Two of the five meet on one thread, whose sweeps are 250 ms apart.
        assert all(is_refused() for _ in range(5))
        assert time.monotonic() - began > 0.2


def test_a_replaced_token_keeps_its_limit():
    root, path = Client(cluster.token), "/access/tokens/kept"
    for flags, limit in (["--max-writes", "5"], 5), (["--keep-secret"], 5), ([], 5), (["--max-writes", "6"], 6):
        new_token("kept", *flags)
        equal(root.expect(200, "GET", path).json()["max_writes"], limit)
    root.expect(201, "PUT", path, {"rules": RULES, "max_writes": None})
    assert "max_writes" not in root.expect(200, "GET", path).json()


def test_an_import_waits_for_its_limit():
    rows = "".join(f"import/{i},v\n" for i in range(1500))
    ctl("import", "-", stdin="key,value\n" + rows, token=new_token("import", "--max-writes", "700").token)
    equal(ctl("count", "import/"), "1500")


def test_a_limit_is_set_and_lifted_and_all_else_stays():
    for kind, client in ("token", new_token("limit", "--ttl", "1h")), ("user", new_user("limit")):
        root, path = Client(cluster.token), f"/access/{kind}s/limit"
        before, status = root.expect(200, "GET", path).json(), root.etcd.must("auth/status")
        ctl(kind, "limit", "limit", "1")
        equal(root.expect(200, "GET", path).json(), {**before, "max_writes": 1})
        client.exhaust()
        client.expect(403, "DELETE", path + "/limit")
        for wrong in 0, -1, 1.5, "5", True, None, 1000001, 2 ** 32 + 1:
            assert b"max_writes" in root.expect(400, "PUT", path + "/limit", {"max_writes": wrong}).body
        assert "or none" in ctl(kind, "limit", "limit", "0", code=2)
        ctl(kind, "limit", "absent", "1", code=3)
        ctl(kind, "limit", "limit", "none")
        client.etcd.must("kv/put", key=b"k")
        equal((root.expect(200, "GET", path).json(), root.etcd.must("auth/status")), (before, status))
    ctl("user", "add", "--no-password", "--max-writes", "7", "added")
    equal(ctl("user", "list", "added").split()[-6:], ["added", "no", "7", "never", "root", "-"])


def log_in(source, name, password):
    connection = http.client.HTTPConnection("127.0.0.1", cluster.nodes[0].port, PATIENCE_S, (source, 0))
    with contextlib.closing(connection):
        connection.request("POST", "/access/login", json.dumps({"name": name, "password": password}))
        return connection.getresponse().status


def test_wrong_passwords_slow_only_their_source():
    def guess():
        while not over.is_set():
            statuses.append(log_in("127.0.0.2", "guessed", "wrong"))
            if statuses[-1] == 429 or len(statuses) > 40:
                over.set()

    new_user("guessed")
    new_user("neighbour")
    statuses, over, began = [], threading.Event(), time.monotonic()
    with concurrent.futures.ThreadPoolExecutor(12) as pool:
        guessers = [pool.submit(guess) for _ in range(12)]
        over.wait(PATIENCE_S)
        for _ in range(12):
            equal((log_in("127.0.0.3", "guessed", "secret"), log_in("127.0.0.2", "neighbour", "secret")), (200, 200))
        for guesser in guessers:
            guesser.result()
    assert 5 < statuses.count(401) <= 5 + 3 + 2 * (time.monotonic() - began), statuses
    equal(log_in("127.0.0.2", "guessed", "secret"), 200)


def test_the_sample_of_version_0_5_keeps_its_limits_across_a_crash():
    with UsersCluster(1, conf=CONF) as alone:
        node = alone.nodes[0]
        node.put("open", b"")
        equal(ctl("writers", "-o", "raw", at=node).split()[:2], ["127.0.0.1", "address"])
        ctl("snapshot", "restore", "--with-tokens", SRCDIR + "/tests/integration/samples/limits_0.5.backup", at=node)
        alone.restart()
        Client(alone.gateway().login("app").token, node).exhaust()
        root = Client(alone.gateway().login("root").token, node)
        equal(root.expect(200, "GET", "/access/tokens/shop").json()["max_writes"], 100)


tap = Tap()
with UsersCluster(2, conf=CONF, tokens=True) as cluster:
    for test in tests_of(dict(globals())):
        tap.run(test)
tap.finish()
