"""The forms of the JSON gateway, and the other routes of HTTP/1.1."""
import base64
import json
import socket

from client import PATIENCE, Gateway
from grpc_cluster import numbered
from nodes import equal


def b64(data):
    return base64.b64encode(data).decode()


def post(node, path, body, headers=None):
    with Gateway(node.etcd) as gateway:
        status, text = gateway.http("POST", path, body if isinstance(body, bytes) else json.dumps(body), headers)
    return status, json.loads(text)


def chunks(node, path, *requests):
    """Each HTTP chunk of the response, which must be one line of JSON."""
    host, port = node.etcd.split(":")
    body = "\n".join(map(json.dumps, requests))
    with socket.create_connection((host, int(port)), PATIENCE) as connection, connection.makefile("rb") as lines:
        request = f"POST {path} HTTP/1.1\r\nHost: {host}\r\nContent-Length: {len(body)}\r\n\r\n{body}"
        connection.sendall(request.encode())
        head = b"".join(iter(lines.readline, b"\r\n")).lower()
        assert head.startswith(b"http/1.1 200") and b"transfer-encoding: chunked" in head, head
        while size := int(lines.readline(), 16):
            chunk = lines.read(size + 2)
            assert chunk.endswith(b"}\n\r\n"), chunk[-20:]
            yield json.loads(chunk)["result"]


def test_version_and_health(node):
    """/version says 3.7.0, and /health says true"""
    with Gateway(node.etcd) as gateway:
        version, health = (json.loads(gateway.http("GET", path)[1]) for path in ("/version", "/health"))
    equal((version["etcdserver"], version["etcdcluster"], health["health"]), ("3.7.0", "3.7.0", "true"))


def test_other_paths(node):
    """/v3beta, /v3alpha and /v3/kv/lease/ are the same methods"""
    for root in "/v3", "/v3beta", "/v3alpha":
        equal(post(node, root + "/kv/put", {"key": b64(b"root"), "value": b64(root.encode())})[0], 200)
        equal(node.grpc.call("Range", key=b"root").kvs[0].value, root.encode())
        lease = post(node, root + "/lease/grant", {"TTL": 3600})[1]["ID"]
        equal(post(node, root + "/kv/lease/timetolive", {"ID": lease})[1]["grantedTTL"], "3600")
        assert {"ID": lease} in post(node, root + "/kv/lease/leases", {})[1]["leases"]
        equal([post(node, root + "/kv/lease/revoke", {"ID": lease})[0] for _ in range(2)], [200, 404])


def test_maintenance(node):
    """members, status and alarms are those of gRPC"""
    with Gateway(node.etcd) as gateway:
        for name in "MemberList", "Alarm", "AuthStatus":
            equal(gateway.call(name), node.grpc.call(name), name)
        equal(gateway.call("Status").leader, node.grpc.call("Status").leader)


def test_input_forms(node):
    """names may be in camel case or unknown, integers strings or numbers, and enums names or numbers"""
    node.put_all(numbered(b"form/", 3))
    key, end = b64(b"form/"), b64(b"form0")
    for fields in ({"range_end": end, "limit": "1", "sort_order": "DESCEND"},
                   {"rangeEnd": end, "limit": 1, "sortOrder": 2, "revision": None, "later": {"a": [1]}},
                   {"range_end": end.rstrip("="), "limit": 1, "sort_order": 2}):
        status, answer = post(node, "/v3/kv/range", {"key": key, **fields})
        equal((status, [record["key"] for record in answer.get("kvs", [])]), (200, [b64(b"form/00002")]), fields)
    equal(post(node, "/v3/lease/grant", {"ID": 2**63 - 2, "TTL": 3600})[1]["ID"], str(2**63 - 2))
    equal(post(node, "/v3/kv/put", {"key": "-_-_"})[0], 200)
    equal(node.grpc.call("Range", key=b"\xfb\xff\xbf").count, 1)
    equal(post(node, "/v3/cluster/member/list", b"")[0], 200)


def test_errors(node):
    """an error has error, code and message, and the HTTP status of its code"""
    node.grpc.call("LeaseGrant", ID=99, TTL=3600)
    for path, body, status, code, text in (
            ("kv/put", {}, 400, 3, "key is not provided"),
            ("lease/revoke", {"ID": 98}, 404, 5, "requested lease not found"),
            ("lease/grant", {"ID": 99, "TTL": 5}, 412, 9, "lease already exists"),
            ("auth/authenticate", {"name": "root", "password": "x"}, 412, 9, "authentication is not enabled"),
            ("kv/compaction", {"revision": 10**12}, 400, 11, "mvcc: required revision is a future revision")):
        text = "etcdserver: " + text
        equal(post(node, "/v3/" + path, body), (status, {"error": text, "code": code, "message": text}))


def test_bad_json(node):
    """a body that does not fit its message gets status 3, which names the field"""
    for body, word in ((b'{"key":', ""), (b"[]", ""), (b"\xff\xfe", ""), (b"[" * 100_000, ""),
                       ({"key": "!!"}, "key"), ({"key": 5}, "key"), ({"key": "YQ==", "limit": "x"}, "limit"),
                       ({"key": "YQ==", "limit": 1.5}, "limit"), ({"key": "YQ==", "limit": str(2**63)}, "limit"),
                       ({"key": "YQ==", "sort_order": "UP"}, "sort_order"),
                       ({"key": "YQ==", "keys_only": "yes"}, "keys_only")):
        status, answer = post(node, "/v3/kv/range", body)
        equal((status, answer["code"], word in answer["message"]), (400, 3, True), (body, answer))


def test_unknown_routes(node):
    """other methods of etcd get 501, other paths 404, and GET 405"""
    for path in "/v3/cluster/member/add", "/v3/maintenance/downgrade":
        status, answer = post(node, path, {})
        equal((status, answer["code"]), (501, 12), path)
    with Gateway(node.etcd) as gateway:
        for path in "/kv/root", "/node", "/v2/keys/a":
            equal(gateway.http("GET", path)[0], 404, path)
        equal(gateway.http("GET", "/v3/kv/put")[0], 405)


def test_one_result_in_each_chunk(node):
    """each HTTP chunk of a watch or a keep-alive is one result, however large"""
    keys, start = numbered(b"chunk/", 20), node.grpc.revision() + 1
    for key in keys:
        node.grpc.call("Put", key=key, value=b"x" * 50_000)
    requests = [{"create_request": {"key": b64(key), "start_revision": start}} for key in keys]
    results = chunks(node, "/v3/watch", *requests)
    seen, starts = set(), 0
    while len(seen) < len(keys):
        result = next(results)
        starts += result.get("created", False)
        seen.update(event["kv"]["key"] for event in result.get("events", []))
    equal((starts, seen), (len(keys), set(map(b64, keys))))
    lease = node.grpc.call("LeaseGrant", TTL=3600).ID
    equal([result.get("TTL") for result in chunks(node, "/v3/lease/keepalive", {"ID": lease}, {"ID": 5})],
          ["3600", None])


def test_browsers(node):
    """a request with another Origin or Host is refused, and writes nothing"""
    put = {"key": b64(b"browser")}
    for headers in {"Origin": "https://other.example"}, {"Host": "other.example"}:
        status, answer = post(node, "/v3/kv/put", put, headers)
        assert status == 403 and f"http.allowed_{next(iter(headers)).lower()}s" in answer["message"], (status, answer)
    equal(node.grpc.call("Range", key=b"browser").count, 0)
    equal(post(node, "/v3/kv/put", put, {"Origin": "https://console.example", "Host": "kv.example"})[0], 200)


def test_numbers(node):
    """an integer may have a fraction of zeros and an exponent, in a string too, and is never rounded"""
    for text, value in (("1e3", 1000), ("1.50E+3", 1500), ("170000e-2", 1700), ("0.019e5", 1900),
                        ("9007199254740993.0", 2**53 + 1), ("9.223372036854775807e18", 2**63 - 1),
                        (str(-2**63), -2**63), ("-0", 0), ("0e99999999999999999999", 0)):
        for form in text, f'"{text}"':
            status, answer = post(node, "/v3/lease/timetolive", b'{"ID":%s}' % form.encode())
            equal((status, answer.get("ID", "0")), (200, str(value)), form)
    for text in "1e-1", "01", "+1", "-", "", "1.", ".1", "1e", "0x1", "1e999", str(2**63), str(-2**63 - 1):
        for form in text, f'"{text}"':
            equal(post(node, "/v3/lease/timetolive", b'{"ID":%s}' % form.encode())[0], 400, form)
    equal([post(node, "/v3/maintenance/alarm", {"memberID": n})[0] for n in (2**64 - 1, 2**64, -1)], [200, 400, 400])


def test_members_of_objects(node):
    """a field or a oneof is set once, unknown members may be any JSON, and base64 may have line breaks"""
    for members, status in ((b'"range_end":"Yg==","rangeEnd":"Yg=="', 400), (b'"limit":null,"limit":1', 400),
                            (b'"x":1e999,"x":[{},true,"\\n"],"\\u0000":123456789012345678901234567890', 200),
                            (b'"x":"\\ud800"', 400), (b'"x":[1,]', 400), (b"", 400), (b'"l\\u0069mit":[]', 400),
                            (b'"range_end":"Yg="', 400), (b'"sort_order":"ASCEND\\u0000"', 400)):
        equal(post(node, "/v3/kv/range", b'{"key":"YQ==",%s}' % members)[0], status, members)
    key = {"key": b64(b"oneof")}
    for txn, status in (({"success": [{"request_put": key, "request_range": key}]}, 400),
                        ({"success": [{"request_put": None, "request_range": key}]}, 200),
                        ({"compare": [{**key, "version": 0, "value": ""}]}, 400), ({"success": [None]}, 400)):
        equal(post(node, "/v3/kv/txn", txn)[0], status, txn)
    post(node, "/v3/kv/put", {**key, "value": base64.encodebytes(bytes(range(200))).decode()})
    equal(node.grpc.call("Range", key=b"oneof").kvs[0].value, bytes(range(200)))
