"""The parts of from_etcd.sh that need binary data or a socket."""
import base64
import http.client
import json
import random
import select
import socket
import subprocess
import sys

LEASES = {0x1234: 3000, -5: 4000, 77: 5000}


def b64(data):
    return base64.b64encode(data).decode()


def post(address, path, **request):
    connection = http.client.HTTPConnection(address, timeout=120)
    connection.request("POST", "/v3/" + path, json.dumps(request))
    response = connection.getresponse()
    answer = json.load(response)
    connection.close()
    assert response.status == 200, (path, answer)
    return answer


def put(address, key, value, lease=0):
    post(address, "kv/put", key=b64(key), value=b64(value), lease=lease)


def fill(address):
    rng = random.Random(1)
    for lease, ttl in LEASES.items():
        post(address, "lease/grant", ID=lease, TTL=ttl)
    for first in range(0, 5000, 100):
        post(address, "kv/txn", success=[
            {"request_put": {"key": b64(b"many/%05d" % i), "value": b64(b"%d" % i)}}
            for i in range(first, first + 100)])
    # These follow many small values, so their page is too long at first.
    for i in range(14):
        put(address, b"more/%02d" % i, rng.randbytes(1000) * 1000)
    for key in b"a", b"a\0", b"a\0\0", b"\x01\n\x1b", b"\xff" * 500, "größe".encode():
        put(address, key, bytes(range(256)))
    put(address, b"empty", b"")
    put(address, b"many/00007", b"changed")
    post(address, "kv/deleterange", key=b64(b"many/00008"))
    put(address, b"leased/1", b"x", 0x1234)
    put(address, b"leased/2\0", b"y", 0x1234)
    put(address, b"leased/3", b"z", -5)


def compare(source, copy):
    old, new = (post(a, "kv/range", key="AA==", range_end="AA==") for a in (source, copy))
    assert len(old["kvs"]) > 5000
    assert len(old["kvs"]) == len(new["kvs"])
    for one, other in zip(old["kvs"], new["kvs"]):
        assert one == other, (one["key"], other["key"])
    assert int(new["header"]["revision"]) > int(old["header"]["revision"])
    assert len(post(copy, "lease/leases")["leases"]) == len(LEASES)
    for lease, ttl in LEASES.items():
        one, other = (post(a, "lease/timetolive", ID=lease, keys=True) for a in (source, copy))
        assert int(other["grantedTTL"]) == ttl
        assert ttl - 1000 < int(other["TTL"]) <= ttl, other
        assert sorted(one.get("keys", [])) == sorted(other.get("keys", []))

    kept = next(kv for kv in old["kvs"] if kv["key"] == b64(b"many/00007"))
    condition = {"key": kept["key"], "target": "MOD", "mod_revision": kept["mod_revision"]}
    write = {"request_put": {"key": kept["key"], "value": b64(b"in dkv")}}
    assert post(copy, "kv/txn", compare=[condition], success=[write]).get("succeeded")
    assert not post(copy, "kv/txn", compare=[condition], success=[write]).get("succeeded")
    post(copy, "lease/revoke", ID=0x1234)
    assert post(copy, "kv/range", key=b64(b"leased/"), range_end=b64(b"leased0"))["count"] == "1"


def relay(address, port, command):
    """Runs the command before it passes on the second request for a range."""
    host, _, etcd_port = address.partition(":")
    with socket.create_server(("127.0.0.1", int(port))) as server:
        print("listening", flush=True)
        server.settimeout(120)
        client, _ = server.accept()
    with client, socket.create_connection((host, int(etcd_port))) as etcd:
        ranges = 0
        while True:
            source = select.select([client, etcd], [], [])[0][0]
            data = source.recv(1 << 16)
            if not data:
                return
            if source is client and b"/v3/kv/range" in data:
                ranges += 1
                if ranges == 2:
                    subprocess.run(["bash", "-ec", command], check=True, stdout=sys.stderr)
            (etcd if source is client else client).sendall(data)


if __name__ == "__main__":
    {"fill": fill, "compare": compare, "relay": relay}[sys.argv[1]](*sys.argv[2:])
