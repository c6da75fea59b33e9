"""log.requests: which lines REST and etcd's API leave, and what a blocked destination does."""
# needs: jq openssl plugin:tls module:grpc module:etcd3 module:hpack
import base64
import contextlib
import itertools
import json
import os
import re
import signal
import socket
import ssl
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import election_messages
from client import METHODS, Gateway, Grpc, prefix
from grpc_cluster import GrpcCluster, GrpcNode, created
from messages import pb
from nodes import PATIENCE_S, SRCDIR, WORK, Tap, equal, quote, tests_of, wait_for
from raw import Connection, framed

VALUE, PASSWORD = "the-hidden-value", "the-hidden-password"
JWT = "eyJhbGciOiJIUzI1NiJ9.eyJ1c2VybmFtZSI6InJvb3QifQ.c2lnbmF0dXJl"
ODD_KEY = 'Zürich "a" \\ \n{"by":"x"}\x1b[2J\u009b\u202e'.encode() + b"\xff\0"
ODD_TEXT = r'Zürich "a" \x5c \x0a{"by":"x"}\x1b[2J\xc2\x9b\xe2\x80\xae\xff\x00'
KINDS = {"grpc": Grpc, "gateway": Gateway}
ANONYMOUS_STREAMS_MAX = 16
marks = itertools.count()


class LoggingNode(GrpcNode):
    conf = "[log]\nrequests = yes\n"

    def connect(self):
        return Grpc(self.etcd, {"token": self.cluster.token})

    def client(self, api, token=None):
        return KINDS[api](self.etcd, {"authorization": token or self.cluster.token})

    def lines(self):
        whole = Path(self.path + ".log").read_bytes().split(b"\n")[:-1]
        return [line for line in map(json.loads, whole) if line["event"] == "access.request"]

    def mark(self):
        """Returns the number of lines up to that of a new request."""
        key = f"mark{next(marks)}"
        self.ask("GET", "/kv/" + key)
        return wait_for(lambda: [i + 1 for i, line in enumerate(self.lines()) if line.get("read") == [{"key": key}]])[0]

    @contextlib.contextmanager
    def logs(self, *wanted):
        """The block leaves exactly so many lines, and each has these fields. None stands for an absent one."""
        start, lines = self.mark(), []
        yield lines
        wait_for(lambda: len(self.lines()) >= start + len(wanted), wanted)
        end = self.mark() - 1
        lines += self.lines()[start:end]
        equal(len(lines), len(wanted), lines)
        for line, fields in zip(lines, wanted):
            equal({name: line.get(name) for name in fields}, fields, line)

    def send(self, port, data):
        with socket.create_connection(("127.0.0.1", port), PATIENCE_S) as connection:
            connection.sendall(data.encode())
            connection.shutdown(socket.SHUT_WR)
            return connection.recv(100)

    def token(self, name, *rules):
        return self.ask("PUT", "/access/tokens/" + name, {"rules": rules}).json()["token"]

    def reload(self, conf):
        count = len(self.log_lines("conf.reloaded"))
        self.conf = conf
        Path(self.path + ".conf").write_text(self.cluster.configuration(self))
        self.process.send_signal(signal.SIGHUP)
        wait_for(lambda: len(self.log_lines("conf.reloaded")) > count)


class LoggingCluster(GrpcCluster):
    node_class = LoggingNode
    format = "json"

    def configuration(self, node):
        return super().configuration(node).replace("format = text", "format = " + self.format)


def keys(*names):
    return [{"key": name} for name in names]


def test_shared_off_by_default(node):
    """the log is off by default, and a reload turns it on and off, whatever the level"""
    node.reload("")
    node.put("unlogged", VALUE)
    node.grpc.call("Range", key=b"unlogged")
    stream = created(node.grpc.watch(key=b"unlogged"))
    node.reload(LoggingNode.conf)
    with node.logs({"op": "Watch", "by": "root", "read": keys("late")}):
        stream.send(pb.WatchRequest(create_request={"key": b"late"}))
        created(stream).close()
    node.reload(LoggingNode.conf + "level = error\n")
    node.mark()
    equal(node.log_lines("unlogged"), [])


def test_shared_rest(node):
    """a line of REST has the client, the route, the keys, the result and the id of the answer"""
    token = node.token("shop", "allow read app/", "allow write app/", "allow list app/")
    with node.logs({"api": "rest", "op": "PUT /kv/*", "by": "shop", "by_kind": "token", "from": "127.0.0.1",
                    "status": 201, "write": keys("app/a b"), "read": None, "cut": None},
                   {"op": "GET /kv/*", "status": 403, "by": "shop", "read": keys("other")}) as lines:
        node.ask("PUT", "/kv/app%2Fa%20b", VALUE, token=token)
        problem = node.ask("GET", "/kv/other", token=token).json()
    equal((lines[1]["req"], lines[1]["code"]), (problem["request_id"], problem["code"]))
    assert 0 < lines[0]["dur_ms"] < 1000 * PATIENCE_S, lines[0]
    app = [{"prefix": "app/"}]
    txn = {"if": [{"key": "c", "value": VALUE}, {"key": "d", "exists": True}],
           "then": [{"put": {"key": "e", "value": VALUE}}],
           "else": [{"get": {"prefix": "app/"}}, {"delete": {"key": "f"}}]}
    for request, fields in [
            (("GET", "/kv/?prefix=app%2F"), {"op": "GET /kv/", "read": app, "by_kind": "token_file"}),
            (("GET", "/kv/?prefix=app/&keys=1"), {"read": None, "list": app}),
            (("HEAD", "/kv/x"), {"read": None, "list": keys("x")}),
            (("DELETE", "/kv/?prefix=gone/"), {"write": [{"prefix": "gone/"}]}),
            (("GET", "/history/x"), {"read": keys("x")}),
            (("GET", "/history/x?keys=1"), {"read": None, "list": keys("x")}),
            (("GET", "/history/?key=x+y"), {"read": keys("x y")}),
            (("GET", "/history/?prefix=app/&keys=1&previous=1"), {"read": None, "list": app}),
            (("GET", "/locks"), {"read": [{"prefix": ""}]}),
            (("POST", "/lock/job?ttl=1m", VALUE), {"write": keys("job")}),
            (("GET", "/snapshot"), {"read": [{"prefix": ""}], "status": 200}),
            (("POST", "/txn", txn), {"read": keys("c") + app, "write": keys("e", "f"), "list": keys("d")}),
            (("POST", "/key", {"g": VALUE, "h": VALUE}), {"op": "POST /key", "write": keys("g", "h")}),
            (("GET", "/key/g?keys=1"), {"op": "GET /key/*", "read": keys("g")}),
            (("GET", "/status"), {"op": "GET /status", "read": None})]:
        with node.logs(fields):
            node.ask(*request)


def test_shared_rest_refusals(node):
    """a request is logged whatever refuses it, and if its client leaves"""
    head = f"PUT /kv/k HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {node.cluster.token}\r\nContent-Length: "
    with node.logs({"status": 401, "by": None, "by_kind": "anonymous", "write": keys("k")},
                   {"status": 403, "by": "root", "read": keys("k")}, {"status": 404, "op": "unknown"},
                   {"status": 400, "read": keys("%zz")}, {"status": 400, "op": "POST /txn"},
                   {"status": 400, "op": "unknown", "by_kind": "unknown"},
                   {"status": 413, "code": "value_too_long", "by": "root"},
                   {"status": 0, "by": "root", "write": keys("k")}):
        node.ask("PUT", "/kv/k", VALUE, token="wrong")
        node.ask("GET", "/kv/k", headers={"Origin": "http://elsewhere.example"})
        node.ask("GET", "/" + PASSWORD)
        node.ask("GET", "/kv/%zz")
        node.ask("POST", "/txn", VALUE)
        node.send(node.port, f"GET /kv/k HTTP/1.1\r\n{PASSWORD}\r\n\r\n")
        node.send(node.port, head + "999999999\r\n\r\n")
        node.send(node.port, head + "99\r\n\r\n" + VALUE)


def test_shared_revoked(node):
    """a request keeps the name under which it was admitted"""
    token = node.token("leaving", "allow admin *")
    with node.logs({"op": "DELETE /access/tokens/*", "by": "leaving", "status": 204}):
        node.ask("DELETE", "/access/tokens/leaving", token=token)


def test_shared_etcd(node):
    """a call of etcd's API has one line with all its keys, over gRPC and the gateway"""
    inner = {"failure": [{"request_delete_range": {**prefix(b"t/"), "prev_kv": True}}]}
    txn = {"compare": [{"key": b"c", "target": "VALUE", "value": VALUE.encode()}, {"key": b"d", "version": 0}],
           "success": [{"request_range": {"key": b"m", "range_end": b"\0"}}, {"request_txn": inner}]}
    for api, (name, request, fields) in itertools.product(KINDS, [
            ("Put", {"key": b"k", "value": VALUE.encode()}, {"write": keys("k"), "read": None}),
            ("Put", {"key": b"k", "prev_kv": True}, {"write": keys("k"), "read": keys("k")}),
            ("Range", {"key": b"a", "range_end": b"c"}, {"read": [{"from": "a", "to": "c"}]}),
            ("Range", {**prefix(b"p/"), "keys_only": True}, {"list": [{"prefix": "p/"}], "read": None}),
            ("Txn", txn, {"read": [{"key": "c"}, {"from": "m"}, {"prefix": "t/"}], "list": keys("d")}),
            ("Leader", {"name": b"e"}, {"read": [{"prefix": "e/"}], "status": 500, "code": "Unknown"}),
            ("MemberList", {}, {"read": None})]):
        with node.client(api) as client, node.logs({"api": api, "op": name, "by": "root", "from": "127.0.0.1",
                                                    "status": 200, "code": "OK", **fields}):
            client.outcome(name, **request)
    with node.logs({"op": "Snapshot", "status": 200, "read": [{"prefix": ""}]}):
        node.grpc.pieces("Snapshot")


def test_shared_etcd_refusals(node):
    """a call is logged whatever refuses it"""
    token = node.token("reader", "allow read app/")
    for api in KINDS:
        with node.client(api, token) as reader, node.client(api, "wrong") as stranger, node.logs(
                {"code": "PermissionDenied", "status": 403, "by": "reader", "read": keys("k")},
                {"code": "PermissionDenied", "op": "Put", "by": "reader"},
                {"code": "Unauthenticated", "op": "Range", "by": None}):
            reader.outcome("Range", key=b"k")
            reader.outcome("Put", key=b"k", value=VALUE.encode())
            stranger.outcome("Range", key=b"k")
    with Connection(node.etcd) as raw, node.logs({"op": "Range", "by": "reader", "read": None},
                                                 {"op": "unknown", "code": "Unimplemented"},
                                                 {"op": "Range", "status": 400}) as lines:
        raw.call("Range", framed(b"\xff" + VALUE.encode()), headers={"token": token})
        raw.call("Range", b"", headers={":path": "/" + PASSWORD})
        raw.call("Range", b"", headers={"grpc-timeout": PASSWORD})
    assert lines[0]["status"] >= 400 and len({line["req"] for line in lines}) == 3, lines
    head = f"POST /v3/kv/range HTTP/1.1\r\nHost: localhost\r\nAuthorization: {token}\r\nContent-Length: "
    with node.logs({"api": "gateway", "op": "Range", "by": "reader", "code": "InvalidArgument"},
                   {"op": "Range", "by": "reader", "status": 400}, {"op": "unknown", "status": 404},
                   {"op": "unknown", "status": 400, "by_kind": "unknown"}):
        node.send(node.etcd_port, f"{head}{len(VALUE)}\r\n\r\n{VALUE}")
        node.send(node.etcd_port, head + "999999\r\n\r\n")
        node.send(node.etcd_port, f"GET /{PASSWORD} HTTP/1.1\r\nHost: localhost\r\n\r\n")
        node.send(node.etcd_port, f"{PASSWORD}\r\n\r\n")


def test_shared_streams(node):
    """each watch and each renewal has a line when it begins, and none at its end"""
    token = node.token("watcher", "allow read w/", "allow list w/")
    with node.client("grpc", token) as client, node.logs(
            {"op": "Watch", "by": "watcher", "status": 200, "read": keys("w/a")}, {"read": [{"prefix": "w/"}]},
            {"status": 403, "by": "watcher", "read": keys("x")}):
        stream = created(client.watch(key=b"w/a"))
        for request in prefix(b"w/"), {"key": b"x"}:
            stream.send(pb.WatchRequest(create_request=request))
            stream.receive()
        stream.send(pb.WatchRequest(cancel_request={"watch_id": 0}))
        stream.receive()
        stream.close()
    lease = node.grpc.call("LeaseGrant", TTL=600).ID
    with node.logs({"op": "LeaseKeepAlive", "code": "OK", "by": "root"}, {"code": "NotFound", "by": "root"}):
        stream = node.grpc.stream("LeaseKeepAlive", pb.LeaseKeepAliveRequest(ID=lease))
        stream.send(pb.LeaseKeepAliveRequest(ID=1))
        stream.finish()
    with socket.create_connection(("127.0.0.1", node.port), PATIENCE_S) as rest, node.client("gateway") as gateway:
        with node.logs({"op": "GET /watch", "status": 200, "read": [{"prefix": "w/"}]},
                       {"api": "gateway", "read": keys("w/a")}, {"op": "Observe", "read": [{"prefix": "e/"}]}):
            rest.sendall(f"GET /watch?prefix=w/ HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {token}\r\n\r\n"
                         .encode())
            rest.recv(1)
            streams = [created(gateway.watch(key=b"w/a")),
                       node.grpc.stream("Observe", METHODS["Observe"].request(name=b"e"))]
        with node.logs():
            for stream in rest, *streams:
                stream.close()
            wait_for(lambda: b"\ndkv_watchers 0\n" in node.ask("GET", "/metrics").body)


def test_shared_probes(node):
    """probes and /metrics have no line"""
    with node.client("gateway") as gateway, node.logs():
        for path in "/livez", "/readyz/raft_loop", "/health", "/metrics":
            node.ask("GET", path)
            gateway.http("GET", path)
        node.ask("GET", "/metrics", token=None)
        node.ask("OPTIONS", "/")
        node.grpc.call("Check")


def test_shared_threads(node):
    """concurrent clients get one whole line for each request"""
    def read(number):
        with node.client("grpc") as client:
            for i in range(20):
                node.get(f"r{number}.{i}")
                client.call("Range", key=b"g%d.%d" % (number, i))
    with node.logs(*160 * [{"by": "root"}]) as lines, ThreadPoolExecutor(4) as pool:
        list(pool.map(read, range(4)))
    equal(len({line["read"][0]["key"] for line in lines}), 160)
    equal(len({line["req"] for line in lines}), 160)


def test_shared_odd_keys(node):
    """keys stay text, and what does not fit into a line is counted"""
    with node.logs({"read": keys(ODD_TEXT), "by": "root"}, {"read": keys(ODD_TEXT)},
                   {"read": [{"prefix": 512 * "k"}], "cut": True}, {"read": [{"prefix": "p/"}], "cut": True}):
        node.grpc.call("Range", key=ODD_KEY)
        node.ask("GET", "/kv/" + quote(ODD_KEY))
        node.get(513 * "k")
        node.grpc.call("Range", key=b"p/a", range_end=b"p/" + 600 * b"z")
    names = [f"many/{number:040}" for number in range(100)]
    with node.logs({"cut": True, "write": [{"more": 1}]}) as lines:
        node.ask("POST", "/txn", {"then": [{"get": {"key": name}} for name in names],
                                  "else": [{"delete": {"key": 99 * "d"}}]})
    *named, rest = lines[0]["read"]
    equal((named, rest), (keys(*names[:len(named)]), {"more": 100 - len(named)}))
    assert 3800 < max(map(len, Path(node.path + ".log").read_bytes().splitlines(True))) <= 4096


def test_shared_who_read(node):
    """the manual's command finds each read that covers a key, and no other"""
    def readers(key):
        script = re.search(r"```sh\n(.*?)```", Path(SRCDIR, "docs/access-log.md").read_text(), re.S)[1]
        script = f"journalctl() {{ tail -n +{start} '{node.path}.log'; echo Stopped; }}\n" + script
        output = subprocess.run(["sh", "-c", script.replace("app/db/password", key)], check=True, text=True,
                                capture_output=True)
        equal(output.stderr, "")
        return [line.split("  ", 3)[3] for line in output.stdout.splitlines()]

    node.put("app/db/password", VALUE)
    node.mark()
    start = len(node.log_lines()) + 1
    for path in ("/kv/app/db/password", "/kv/?prefix=app/", "/history/?key=app/db/password", "/kv/?keys=1",
                 "/kv/app/db/pass", "/kv/?prefix=app/db/password2"):
        node.ask("GET", path)
    node.ask("GET", "/kv/app/db/password", token="wrong")
    node.put("app/db/password", VALUE)
    for first, end in (b"app/a", b"app/db/password"), (b"app/db/\x01", b"app/db/\xff"), (b"\xc3\xa0", b"\0"):
        node.grpc.call("Range", key=first, range_end=end)
    created(node.grpc.watch(key=ODD_KEY)).close()
    node.grpc.call("Txn", success=[{"request_range": {"key": b"%0100d" % number}} for number in range(50)])
    node.mark()
    equal(readers("app/db/password"), ["GET /kv/*", "GET /kv/", "GET /history/", "Range", "Txn"])
    equal(readers("app/db/東京"), ["GET /kv/", "Range", "Txn"])
    equal(readers("ü"), ["Range", "Txn"])
    equal(readers(ODD_TEXT), ["Watch", "Txn"])


def test_shared_secrets(node):
    """no line has a value, a password or a token"""
    node.ask("POST", "/access/users", {"name": "ann", "password": PASSWORD})
    token = node.token("careless", "allow read *")
    with node.logs({"op": "POST /access/login", "by": "ann", "by_kind": "user"}, {"op": "Authenticate", "by": "ann"},
                   {"status": 401, "by": None}, {"op": "GET /node", "by": "ann"},
                   {"read": [{"prefix": "s/dkv_"}], "cut": True}, {"read": [{"prefix": "s/"}]},
                   {"read": [{"prefix": "dkv_"}]}, {"status": 400}, {"op": "GET /access/tokens/*"}):
        bearer = node.ask("POST", "/access/login", {"name": "ann", "password": PASSWORD}, token=None).json()["token"]
        node.grpc.call("Authenticate", name="ann", password=PASSWORD)
        node.ask("POST", "/access/login", {"name": PASSWORD, "password": "ann"}, token=None)
        node.ask("GET", "/node", headers={"X-Request-Id": PASSWORD, "User-Agent": PASSWORD}, token=bearer)
        node.get("s/" + token)
        node.get("s/" + JWT)
        node.grpc.call("Range", **prefix(token.encode()))
        node.ask("GET", f"/kv/k?token={token}&password={PASSWORD}")
        node.ask("GET", "/access/tokens/" + token)
    log = json.dumps(node.lines())
    for secret in VALUE, PASSWORD, base64.b64encode(VALUE.encode()).decode(), JWT, token, bearer, node.cluster.token:
        assert secret[4:16] not in log, secret


def test_shared_overload(node):
    """a request that a limit refuses is logged"""
    request = f"GET /watch?key=w HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {node.cluster.token}\r\n\r\n"
    with contextlib.ExitStack() as stack:
        for _ in range(20):
            watch = stack.enter_context(socket.create_connection(("127.0.0.1", node.port), PATIENCE_S))
            watch.sendall(request.encode())
            watch.recv(1)
        raw = stack.enter_context(Connection(node.etcd))
        for _ in range(ANONYMOUS_STREAMS_MAX + 1):
            raw.open("Watch", end=False)
        for fields in ({"api": "rest", "status": 429, "code": "too_many_waiting", "by": "root", "read": keys("w")},
                       {"api": "grpc", "status": 429, "code": "ResourceExhausted", "by_kind": "unknown"}):
            wait_for(lambda: any(fields.items() <= line.items() for line in node.lines()), fields)


def test_a_certificate_names_its_client_on_an_open_node():
    certs = WORK + "/certs"
    subprocess.run([SRCDIR + "/scripts/make-certs", "--client", "anna", certs, "n1"], check=True, capture_output=True)
    context = ssl.create_default_context(cafile=certs + "/ca.pem")
    context.load_cert_chain(certs + "/anna.pem", certs + "/anna.key")
    conf = (f'[etcd]\ntransport = tls\n[transport "tls"]\ncert = {certs}/n1.pem\nkey = {certs}/n1.key\n'
            f"ca = {certs}/ca.pem\nclient_certs = required")
    with LoggingCluster(tap, 1, "trie", conf) as cluster, Gateway(cluster.nodes[0].etcd, None, context) as client:
        with cluster.nodes[0].logs(*2 * [{"by": "anna", "by_kind": "certificate"}]):
            client.call("Range", key=b"k")
            client.http("GET", "/nothing")


def test_a_blocked_destination_costs_only_lines_of_requests():
    def dropped():
        return int(re.search(rb"\ndkv_log_requests_dropped_total (\d+)", node.ask("GET", "/metrics").body)[1])

    def has_all_lines():
        with contextlib.suppress(BlockingIOError):
            while True:
                log.extend(os.read(pipe, 1 << 20))
        return log.count(b"event=access.request") + lost == count + 2

    path, log, count = WORK + "/pipe", bytearray(), 2300
    os.mkfifo(path)
    pipe = os.open(path, os.O_RDONLY | os.O_NONBLOCK)
    cluster = LoggingCluster(tap, 1, "trie", f"[log]\nfile = {path}")
    cluster.format = "text"
    with cluster, Gateway(f"127.0.0.1:{cluster.nodes[0].port}") as client:
        node = cluster.nodes[0]
        node.ask("GET", "/kv/?prefix=" + quote(ODD_KEY))
        for _ in range(count):
            equal(client.http("GET", "/kv/" + 512 * "%80")[0], 404)
        assert dropped() > 0
        node.send(node.port, "malformed\r\n\r\n")
        lost = dropped()
        wait_for(has_all_lines, "a line or a count for each request")
        wait_for(lambda: has_all_lines() and sum(map(int, re.findall(rb"requests_dropped.* count=(\d+)", log))) == lost)
    os.close(pipe)
    assert log.index(b"event=http.request_refused") < len(log) / 10, "the warning has waited behind the requests"
    assert ' read.prefix="%s"\n' % ODD_TEXT.replace('"', '\\"') in log.decode()


def test_a_stop_counts_the_waiting_lines_and_keeps_the_warnings():
    path, count = WORK + "/unread", 100
    os.mkfifo(path)
    with open(os.open(path, os.O_RDONLY | os.O_NONBLOCK), "rb") as pipe:
        with LoggingCluster(tap, 1, "trie", f"[log]\nfile = {path}") as cluster:
            node = cluster.nodes[0]
            for _ in range(count):
                node.ask("GET", "/kv/" + 512 * "%80")
            node.send(node.port, "malformed\r\n\r\n")
        lines = list(map(json.loads, pipe))
    events = [line["event"] for line in lines]
    assert {"http.request_refused", "node.stopped", "log.requests_dropped"} <= set(events), set(events)
    equal(events.count("access.request") + lines[events.index("log.requests_dropped")]["count"], count + 1)


def test_the_file_is_rotated_as_the_manual_says():
    path = Path(WORK, "rotated")
    name = re.search(r"rename it, and send\s+dkvd\s+`(\w+)`", Path(SRCDIR, "docs/access-log.md").read_text())[1]
    with LoggingCluster(tap, 1, "trie", f"[log]\nfile = {path}") as cluster:
        path.rename(WORK + "/rotated.1")
        cluster.nodes[0].process.send_signal(signal.Signals[name])
        wait_for(path.exists)
        cluster.nodes[0].get("later")
        wait_for(lambda: '"read":[{"key":"later"}]' in path.read_text())


election_messages.register()
tap = Tap()
with LoggingCluster(tap, 1, "trie", "[threads]\nworkers = 2\n[http]\nmax_waiting = 4", tokens=True) as shared:
    shared.run(tests_of(dict(globals()), "shared"))
tap.run(test_a_certificate_names_its_client_on_an_open_node)
tap.run(test_a_blocked_destination_costs_only_lines_of_requests)
tap.run(test_a_stop_counts_the_waiting_lines_and_keeps_the_warnings)
tap.run(test_the_file_is_rotated_as_the_manual_says)
tap.finish()
