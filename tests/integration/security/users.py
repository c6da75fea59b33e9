"""Users, roles and passwords through etcd's gateway, REST and dkvctl.

If ETCD names an etcd 3.7, random calls must also get the same answers from both.
"""
# needs: openssl
import concurrent.futures
import http.client
import json
import os
import random
import shutil
import signal
import subprocess
import threading
import time

from nodes import SRCDIR, WORK, Tap, equal, free_port, tests_of, wait_for
from users_lib import HASHED, UNAVAILABLE, Gateway, UsersCluster, to_json

DENIED, ANONYMOUS, BAD_TOKEN = (7, "permission denied"), (3, "user name is empty"), (16, "invalid auth token")
BAD_LOGIN, INVALID = (3, "authentication failed, invalid user ID or password"), (3, "invalid auth management")
PATIENT = "[http]\nrequest_timeout = 1m\n"
ETCD = os.environ.get("ETCD", "etcd")


def ctl(node, *args, code=0, stdin="", **variables):
    done = subprocess.run([os.environ["TEST_DKVCTL"], "--endpoints", node.url, "--timeout", "2m", "--yes", *args],
                          input=stdin, text=True, capture_output=True,
                          env=dict(os.environ, **{"DKVCTL_" + name: value for name, value in variables.items()}))
    assert done.returncode == code, (args, done.returncode, done.stderr)
    return done.stdout + done.stderr


def check_errors(api):
    for path, fields, wanted in (
            ("authenticate", dict(name="root"), (9, "authentication is not enabled")),
            ("enable", {}, (9, "root user does not exist")),
            ("user/add", {}, ANONYMOUS),
            ("user/add", dict(name="a", password="x" * 73), (2, "bcrypt: password length exceeds 72 bytes")),
            ("user/add", dict(name="root", options={"no_password": True}), {}),
            ("user/add", dict(name="root", hashedPassword=HASHED), (9, "user name already exists")),
            ("enable", {}, (9, "root user does not have root role")),
            ("user/grant", dict(user="root", role="r"), (9, "role name not found")),
            ("user/revoke", dict(name="root", role="r"), (9, "role is not granted to the user")),
            ("user/delete", dict(name="root"), {}),
            ("user/get", dict(name="root"), (9, "user name not found")),
            ("role/add", {}, (3, "role name is empty")),
            ("role/add", dict(name="r"), {}),
            ("role/add", dict(name="r"), (9, "role name already exists")),
            ("role/grant", dict(name="r"), (3, "permission not given")),
            ("role/grant", dict(name="r", perm=dict(key=b"b", range_end=b"a")), INVALID),
            ("role/revoke", dict(role="r", key=b"a"), (9, "permission is not granted to the role")),
            ("role/delete", dict(role="r"), {}),
            ("status", {}, {"authRevision": "5"})):
        equal((path, api.call("auth/" + path, **fields)), (path, wanted))


def test_errors_ranges_and_leases_are_those_of_etcd():
    with UsersCluster(1, conf=PATIENT) as cluster:
        api = cluster.gateway()
        check_errors(api)
        equal(api.call("auth/user/add", name="n" * 251, hashedPassword=HASHED)[0], 3)
        equal(api.call("auth/user/add", name="n", hashedPassword="bm8=")[0], 3)
        long = "n" * 250
        api.add_user("a", ("READWRITE", b"a", b"c"), ("READ", b"k"), ("WRITE", b"w", b"\0"))
        api.add_user(long, ("READWRITE", b"c", b"e"))
        root, a, b = api.enable(), api.login("a"), api.login(long)
        equal(root.call("auth/user/delete", name="root"), INVALID)
        equal(api.call("auth/authenticate", name="a", password="wrong"), BAD_LOGIN)
        equal(api.call("auth/authenticate", name="a", password=a.token), BAD_LOGIN)
        equal((a.call("auth/user/get", name="a"), a.call("auth/user/list")), ({"roles": ["a"]}, DENIED))
        for key, end, wanted in ((b"a", b"c", {}), (b"a", b"c\0", DENIED), (b"k", b"", {}), (b"k", b"l", DENIED),
                                 (b"w", b"", DENIED), (b"\0", b"\0", DENIED)):
            equal((key, end, a.call("kv/range", key=key, range_end=end)), (key, end, wanted))
        a.must("kv/deleterange", key=b"x", range_end=b"\0")
        equal(a.call("kv/deleterange", key=b"x", range_end=b"\0", prev_kv=True), DENIED)

        b.must("lease/grant", ID=1, TTL=600)
        b.must("kv/put", key=b"d", lease=1)
        uses = (("kv/put", dict(key=b"a", lease=1)), ("lease/keepalive", dict(ID=1)), ("lease/leases", {}),
                ("lease/timetolive", dict(ID=1, keys=True)), ("kv/range", dict(key=b"b", range_end=b"e")),
                ("lease/revoke", dict(ID=1)))
        for path, fields in uses:
            equal((path, a.call(path, **fields)), (path, DENIED))
        root.must("auth/user/grant", user="a", role=long)
        for path, fields in uses:
            a.must(path, **fields)
        a.must("lock/unlock", key=a.must("lock/lock", name=b"b")["key"])
        equal(a.call("lock/lock", name=b"f")[1], DENIED[1])
        cluster.nodes[0].stop()


def test_changes_hold_on_all_nodes_and_across_a_restart():
    with UsersCluster(3, conf=PATIENT + "[threads]\nworkers = 1\n") as cluster:
        root = cluster.gateway().enable()
        with concurrent.futures.ThreadPoolExecutor(12) as pool:
            list(pool.map(lambda i: cluster.gateway(i % 3, root.token).must("auth/role/add", name=f"r{i}"), range(12)))
        equal(len(root.must("auth/role/list")["roles"]), 13)
        root.add_user("app", ("READWRITE", b"k"))
        app = cluster.gateway(1).login("app")
        watch = app.send("watch", create_request={"key": b"k"}).getresponse()
        assert json.loads(watch.readline())["result"]["created"]
        root.must("auth/user/revoke", name="app", role="app")
        root.must("kv/put", key=b"k")
        assert b"permission denied" in watch.readline()
        root.must("auth/user/changepw", name="app", password="new")
        for i, node in enumerate(cluster.nodes):
            wait_for(lambda: os.path.exists(node.path + "/AUTH"))
            equal(cluster.gateway(i, app.token).call("auth/user/get", name="app"), BAD_TOKEN)
            equal(cluster.gateway(i).call("kv/put", key=b"k"), ANONYMOUS)
            equal(node.ask_settled("GET", "/kv/k").status, 401)
        for node in cluster.nodes:
            node.stop()

        # Without a quorum, this node cannot replay the log that has the users.
        def ask_config():
            try:
                return cluster.nodes[0].ask("GET", "/config").status
            except OSError:
                return None
        cluster.nodes[0].start()
        equal(wait_for(ask_config), 503)
        early = [api.send("kv/put", key=b"k") for api in (root, cluster.gateway())]
        cluster.start()
        equal([connection.getresponse().status for connection in early], [200, 400])
        cluster.gateway(2).login("app", "new")
        root.must("auth/disable")
        for node in cluster.nodes:
            wait_for(lambda: node.get("k") == b"" and not os.path.exists(node.path + "/AUTH"))


def test_concurrent_changes_of_tokens_succeed_and_hold_on_all_nodes():
    with UsersCluster(3, conf=PATIENT + "[threads]\nworkers = 1\n", tokens=True) as cluster:
        def create(i):
            return cluster.nodes[i % 3].ask_settled("PUT", f"/access/tokens/t{i}", {"rules": []}).status
        with concurrent.futures.ThreadPoolExecutor(80) as pool:
            equal(list(pool.map(create, range(80))), [201] * 80)
        leader, follower = cluster.leader(), cluster.follower()
        equal(len(leader.ask_settled("GET", "/access/tokens").json()["tokens"]), 80)

        # The answer waits half a second for a follower, which a busy machine may use up.
        for method, body, wanted in (("PUT", {"rules": []}, 200), ("DELETE", None, 401)) * 3:
            follower.pause()
            began, resume = time.monotonic(), threading.Timer(0.1, follower.resume)
            resume.start()
            answer = leader.ask_settled(method, "/access/tokens/late", body)
            if method == "PUT":
                token = answer.json()["token"]
            assert time.monotonic() - began >= 0.1, "it did not wait for the follower"
            if time.monotonic() - began < 0.5:
                equal(follower.ask_settled("GET", "/node", token=token).status, wanted)
            resume.join()


def test_a_node_that_has_stalled_calls_no_new_token_invalid():
    with UsersCluster(3, conf=PATIENT + "[threads]\nworkers = 1\n", tokens=True) as cluster:
        leader, follower = cluster.leader(), cluster.follower()
        requests = {"GET /node": None, "PUT /kv/key": "value", "DELETE /kv/key": None}
        connections = [http.client.HTTPConnection("127.0.0.1", follower.port) for _ in requests]
        for connection in connections:
            connection.request("GET", "/livez")
            connection.getresponse().read()
        follower.pause()
        token = leader.ask_settled("PUT", "/access/tokens/new", {"rules": ["allow write *"]}).json()["token"]
        for connection, (request, body) in zip(connections, requests.items()):
            connection.request(*request.split(), body, {"Authorization": "Bearer " + token})
        follower.resume()
        for connection in connections:
            assert connection.getresponse().status not in (401, 403)
        assert leader.get("key") in (None, b"value")
        equal(follower.ask_settled("PUT", "/kv/key", "value", token=token + "x").status, 401)

        # Without the others it cannot know whether a token is new.
        for node in cluster.nodes:
            if node is not follower:
                node.kill()
        for request, body in requests.items():
            equal(follower.ask(*request.split(), body, token=token + "x").json()["code"], "no_tokens")
        equal(follower.ask("GET", "/node", token=token).status, 200)
        equal(follower.ask("GET", "/node", token=None).status, 401)


def test_a_node_that_has_stalled_refuses_no_new_login_or_right():
    def on_stalled_follower(change):
        """change() gives the token, with which all requests must then be allowed."""
        ports = [follower.etcd_port if "/v3/" in request else follower.port for request in requests]
        connections = [http.client.HTTPConnection("127.0.0.1", port) for port in ports]
        for connection in connections:
            connection.request("GET", "/livez")
            connection.getresponse().read()
        follower.pause()
        token = change()
        for connection, (request, body) in zip(connections, requests.items()):
            connection.request(*request.split(), body, {"Authorization": "Bearer " + token})
        follower.resume()
        statuses = {request: connection.getresponse().status for connection, request in zip(connections, requests)}
        assert set(statuses.values()) <= {200, 201, 204, 404, 503, 504}, statuses

    def grant(key):
        root.must("auth/role/grant", name="u", perm=dict(permType="READWRITE", key=key))
        return user.token

    def put_token(*rules):
        answer = leader.ask_settled("PUT", "/access/tokens/t", {"rules": rules}, token=root.token).json()
        return answer.get("token", token)

    with UsersCluster(3, conf=PATIENT + "[threads]\nworkers = 1\n") as cluster:
        leader, follower, token = cluster.leader(), cluster.follower(), None
        root = Gateway(leader.etcd_port).enable()
        requests = {"POST /v3/kv/put": to_json(dict(key=b"k")), "POST /v3/kv/range": to_json(dict(key=b"k")),
                    "POST /v3/kv/txn": to_json(dict(success=[dict(request_put=dict(key=b"k"))])),
                    "GET /kv/k": None, "PUT /kv/k": "value",
                    "POST /txn": json.dumps({"then": [{"put": {"key": "k", "value": ""}}]})}
        root.add_user("u", ("READWRITE", b"other"))
        user = root.login("u")
        lagging = Gateway(follower.etcd_port, user.token)
        equal(lagging.call("kv/put", key=b"k"), DENIED)
        equal(follower.ask_settled("GET", "/kv/k", token=user.token).status, 403)
        on_stalled_follower(lambda: grant(b"k"))
        on_stalled_follower(lambda: root.add_user("v", ("READWRITE", b"k")) or root.login("v").token)
        token = put_token("allow read other")
        equal(follower.ask_settled("PUT", "/kv/k", "value", token=token).status, 403)
        on_stalled_follower(lambda: put_token("allow read *", "allow write *"))
        stranger = Gateway(follower.etcd_port, token + "x")
        for size in 1, 100_000:
            equal(stranger.call("kv/put", key=b"k", value=b"v" * size), BAD_TOKEN)

        # Without the others it cannot know whether a token or a right is new.
        for node in cluster.nodes:
            if node is not follower:
                node.kill()
        for client in stranger, lagging:
            equal(client.once("kv/range", key=b"x", serializable=True)[0], UNAVAILABLE)
            equal(client.once("watch", create_request=dict(key=b"x"))[0], UNAVAILABLE)
        equal(follower.ask("GET", "/kv/x?consistency=stale", token=user.token).json()["code"], "no_tokens")
        lagging.must("kv/range", key=b"k", serializable=True)


def test_dkvctl_manages_users_and_recovers_a_lost_root_password():
    with UsersCluster(1, conf=PATIENT) as cluster:
        node, name = cluster.nodes[0], "team/ä b"
        ctl(node, "user", "add", "root", "--no-password")
        assert "role root" in ctl(node, "auth", "enable", code=1)
        assert "hunter2" not in ctl(node, "--debug", "user", "add", name, stdin="hunter2\n")
        for args in (("user", "grant", "root", "root"), ("role", "add", "r"), ("user", "grant", name, "r"),
                     ("role", "grant", "r", "readwrite", "--prefix", "app/"), ("role", "grant", "r", "read", "x", "z"),
                     ("role", "grant", "r", "read", "--from-key", "z"), ("role", "revoke", "r", "--from-key", "z")):
            ctl(node, *args)
        equal(ctl(node, "role", "list", "-o", "raw"), "r\treadwrite\tprefix app/\nr\tread\tfrom x up to z\n")
        equal(ctl(node, "user", "list", "-o", "raw"), f"root\tno\troot\n{name}\tyes\tr\n")
        ctl(node, "auth", "enable")
        ctl(node, "get", "app/k", code=8, USER=name, PASSWORD="wrong")
        token = ctl(node, "auth", "login", USER=name, PASSWORD="hunter2").strip()
        ctl(node, "put", "--ttl", "1h", "app/k", "v", TOKEN=token)
        equal(node.ask_settled("POST", "/lock/app/l?ttl=1m", token=token).status // 100, 2)
        assert "no role of this user" in ctl(node, "put", "x", "v", code=8, TOKEN=token)

        path = cluster.directory + "/token"
        subprocess.run([os.environ["TEST_DKVD"], "--make-token", path], check=True, capture_output=True)
        with open(node.path + ".conf", "a") as conf, open(path) as file:
            conf.write(f"[access]\nmode = off\ntoken_file = {path}\n")
            cluster.token = file.read().strip()
        node.process.send_signal(signal.SIGHUP)
        wait_for(lambda: node.ask("GET", "/access/self").json().get("name") == "root")
        ctl(node, "user", "passwd", "root", stdin="again", TOKEN_FILE=path)
        ctl(node, "auth", "disable", USER="root", PASSWORD="again")
        assert "access.token_file" in ctl(node, "role", "delete", "r", code=8)
        ctl(node, "role", "delete", "r", TOKEN_FILE=path)
        equal(node.ask("GET", "/access/users").json()["users"][1]["roles"], [])
        node.stop()


def test_tokens_certificates_and_backups_work_beside_users():
    with UsersCluster(1, conf='client_certs = optional\n' + PATIENT, tokens=True, tls=True) as cluster:
        node, api, pem = cluster.nodes[0], cluster.gateway(), cluster.directory + "/client.pem"
        root = api.login("root", cluster.token).enable()
        root.must("auth/disable")
        equal(api.call("kv/range", key=b"k"), ANONYMOUS)
        root.add_user("tenant", ("READ", b"k"))
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=tenant",
                        "-addext", "subjectAltName=DNS:root", "-addext", "basicConstraints=CA:false",
                        "-CA", cluster.certs + "/ca.pem", "-CAkey", cluster.certs + "/ca.key",
                        "-out", pem, "-keyout", pem + ".key"], check=True, capture_output=True)
        tenant = cluster.gateway()
        tenant.context.load_cert_chain(pem, pem + ".key")
        equal((tenant.call("kv/range", key=b"k"), tenant.call("kv/put", key=b"k")), ({}, DENIED))

        equal(node.ask("PUT", "/access/tokens/b", {"rules": ["allow backup a/"]}).status, 400)
        token = node.ask("PUT", "/access/tokens/b", {"rules": ["allow backup *"]}).json()["token"]
        backup = node.ask("GET", "/snapshot", token=token).body
        assert b"tenant" in backup and root.token.encode() not in backup
        assert b"blob" in api.login("b", token).send("maintenance/snapshot").getresponse().read()
        for method, path in ("PUT", "/snapshot"), ("GET", "/kv/k"), ("GET", "/access/users"), ("GET", "/config"):
            equal((path, node.ask(method, path, token=token).status), (path, 403))
        root.must("auth/user/delete", name="tenant")
        equal(tenant.call("kv/range", key=b"k"), DENIED)
        equal(node.ask("PUT", "/snapshot?tokens=backup", backup).status, 200)
        equal(tenant.call("kv/range", key=b"k"), {})
        node.stop()


def test_the_sample_of_version_0_4_keeps_its_passwords():
    with UsersCluster(1, conf=PATIENT) as cluster:
        ctl(cluster.nodes[0], "snapshot", "restore", "--with-tokens",
            SRCDIR + "/tests/integration/samples/users_0.4.backup")
        app = cluster.gateway().login("app")
        equal((app.call("kv/put", key=b"app/k"), app.call("kv/put", key=b"k")), ({}, DENIED))


def test_wrong_passwords_fill_a_bounded_queue_and_keep_no_other_user_out():
    with UsersCluster(1, conf=PATIENT + "max_requests_in_flight = 32\n") as cluster:
        api, node = cluster.gateway(), cluster.nodes[0]
        api.enable()
        equal(api.call("auth/authenticate", name="nobody"), BAD_LOGIN)
        node.pause()
        flood = [api.send("auth/authenticate", name="nobody") for _ in range(24)]
        node.resume()
        assert "token" in api.once("auth/authenticate", name="root", password="secret")
        node.stop()
        answers = [json.load(connection.getresponse()) for connection in flood]
        assert any(answer["code"] == UNAVAILABLE and "password check" in answer["message"] for answer in answers)


def random_call(rng):
    user, role = rng.choice(("a", "b", "none")), rng.choice(("r", "s", "t"))
    key = rng.choice((b"a", b"a\0", b"b", b"c", b"d", b"\xff"))
    keys = dict(key=key, range_end=rng.choice([b"", b"\0"] + [end for end in (b"b", b"c", b"e") if end > key]))
    # etcd duplicates a permission if the role has another with the same key, so each key has one end.
    granted = dict(key=key, range_end={b"a\0": b"b", b"b": b"c", b"c": b"e", b"d": b"\0"}.get(key, b""))
    grant = "auth/role/grant", dict(name=role, perm=dict(permType=rng.randrange(3), **granted))
    managing = [("auth/role/add", dict(name=role)), ("auth/user/grant", dict(user=user, role=role)), grant, grant] * 3
    managing += [("auth/role/delete", dict(role=role)), ("auth/user/revoke", dict(name=user, role=role)),
                 ("auth/role/revoke", dict(role=role, **granted)), ("auth/role/list", {}), ("auth/user/list", {}),
                 ("lease/grant", dict(ID=1, TTL=9000))]
    using = [("kv/range", keys), ("kv/deleterange", dict(keys, prev_kv=rng.random() < .5)), ("lease/leases", {}),
             ("kv/put", dict(key=key, lease=rng.randrange(2))), ("kv/txn", dict(compare=[keys])), ("auth/status", {}),
             ("auth/role/get", dict(role=role)), ("auth/user/get", dict(name=user)), ("lease/keepalive", dict(ID=1)),
             ("lease/timetolive", dict(ID=1, keys=True)), ("lease/revoke", dict(ID=1))]
    if rng.random() < .3:
        return (rng.choice(["root"] * 8 + ["a", None]), *rng.choice(managing))
    return (rng.choice(("a", "b", "a", "b", "root", None)), *rng.choice(using))


def answers_of(api):
    check_errors(api)
    for name in "root", "a", "b":
        api.must("auth/user/add", name=name, password="secret")
    api.must("auth/user/changepw", name="a", hashedPassword=HASHED)
    api.must("auth/user/grant", user="root", role="root")
    api.must("auth/enable")
    clients, rng = {None: api, **{name: api.login(name) for name in ("root", "a", "b")}}, random.Random(1)
    for _ in range(2000):
        who, path, fields = random_call(rng)
        answer = clients[who].call(path, **fields)
        yield who, path, fields, answer if path.startswith("auth") or isinstance(answer, tuple) else "done"


def compare_with_etcd():
    api, peer = Gateway(free_port()), f"http://127.0.0.1:{free_port()}"
    url = f"http://127.0.0.1:{api.port}"

    def serves():
        try:
            return api.call("auth/status")
        except OSError:
            return False
    etcd = subprocess.Popen([ETCD, "--data-dir", WORK + "/etcd", "--unsafe-no-fsync", "--listen-client-urls", url,
                             "--advertise-client-urls", url, "--listen-peer-urls", peer, "--initial-cluster",
                             "default=" + peer, "--initial-advertise-peer-urls", peer], stderr=subprocess.DEVNULL)
    try:
        wait_for(serves)
        with UsersCluster(1, conf=PATIENT) as cluster:
            for got, wanted in zip(answers_of(cluster.gateway()), answers_of(api)):
                equal(got, wanted)
    finally:
        etcd.kill()
        etcd.wait()


def main():
    tap = Tap()
    for test in tests_of(globals()):
        tap.run(test)
    if shutil.which(ETCD) and b"etcd Version: 3.7" in subprocess.check_output([ETCD, "--version"]):
        tap.run(compare_with_etcd)
    tap.finish()


main()
