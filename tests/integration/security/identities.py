"""Who may do what, with odd but legal certificates, permissions and names.

REFERENCE may name an etcd 3.7, which must give the same results. Its users are then migrated too.
"""
# needs: openssl module:grpc module:etcd3
import contextlib
import itertools
import json
import os
import pathlib
import ssl
import subprocess

import grpc

from client import Grpc, Status
from etcd_cluster import real_etcd
from nodes import WORK, Tap, equal, free_port
from users_lib import HASHED, UNAVAILABLE, Gateway, UsersCluster

REFERENCE = os.environ.get("REFERENCE")
PATIENT = "[http]\nrequest_timeout = 1m\n"
DENIED = (7, "permission denied")


# --- certificates, in DER because the openssl command cannot write all of these subjects ---

UTF8, NUMERIC, PRINTABLE, T61, IA5, UNIVERSAL, BMP, SEQUENCE, SET = 12, 18, 19, 20, 22, 28, 30, 48, 49


def der(tag, *parts):
    body = b"".join(parts)
    size = len(body).to_bytes(2, "big").lstrip(b"\0")
    return bytes([tag]) + (bytes([len(body)]) if len(body) < 128 else bytes([128 + len(size)]) + size) + body


def cn(text, tag=UTF8, oid="550403"):
    encoding = {T61: "latin-1", BMP: "utf-16-be", UNIVERSAL: "utf-32-be"}.get(tag, "utf-8")
    return der(SEQUENCE, der(6, bytes.fromhex(oid)), der(tag, text.encode(encoding)))


def subject(*names):
    """A list is a multi-valued RDN."""
    return der(SEQUENCE, *(der(SET, *sorted(name)) if isinstance(name, list) else der(SET, name) for name in names))


def openssl(*args, stdin=None):
    return subprocess.run(["openssl", *args], input=stdin, cwd=WORK, check=True, capture_output=True).stdout


def read(name):
    return pathlib.Path(WORK, name).read_bytes()


def issue(name, alternative=b""):
    """All certificates have the key of the CA."""
    ecdsa_with_sha256 = der(SEQUENCE, der(6, bytes.fromhex("2a8648ce3d040302")))
    names = der(SEQUENCE, der(6, bytes.fromhex("551d11")), der(4, der(SEQUENCE, alternative)))
    body = der(SEQUENCE, der(0xa0, der(2, b"\2")), der(2, b"\1" + os.urandom(8)), ecdsa_with_sha256, subject(cn("ca")),
               der(SEQUENCE, der(23, b"200101000000Z"), der(24, b"99991231235959Z")), name, read("public.der"),
               der(0xa3, der(SEQUENCE, names)) if alternative else b"")
    signature = openssl("dgst", "-sha256", "-sign", "key.pem", stdin=body)
    return ssl.DER_cert_to_PEM_cert(der(SEQUENCE, body, ecdsa_with_sha256, der(3, b"\0" + signature))).encode()


def make_ca():
    openssl("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=ca",
            "-keyout", "key.pem", "-out", "ca.pem")
    openssl("pkey", "-in", "key.pem", "-pubout", "-outform", "DER", "-out", "public.der")
    pathlib.Path(WORK, "server.pem").write_bytes(issue(subject(cn("server")), der(0x87, bytes([127, 0, 0, 1]))))


UNIT, DNS_ROOT, LONG = cn("root", oid="55040b"), der(0x82, b"root"), "n" * 250
USERS = "app", "App", " app ", "a b", "büro", "bu\u0308ro", "名前", "🔑", "a\tb", "a/b,CN=root", "*", "42", LONG
# The user, the subject, and perhaps an alternative name.
CERTIFICATES = [(name, subject(cn(name))) for name in ("root", *USERS)] + [
    ("app", subject(cn("root"), cn("app"))),
    ("root", subject(cn("app"), cn("root"))),
    ("app", subject(cn("Users"), cn("app"), UNIT)),
    ("app", subject([cn("app"), UNIT])),
    ("app", subject([cn("App"), cn("app")])),
    ("app", subject(cn("app")), DNS_ROOT),
    ("app", subject(cn("app")), der(0x86, b"spiffe://example.test/root")),
    ("app", subject(cn("app", PRINTABLE))),
    ("app", subject(cn("app", IA5))),
    ("app", subject(cn("app\0", BMP))),
    ("42", subject(cn("42", NUMERIC))),
    ("büro", subject(cn("büro", T61))),
    ("名前", subject(cn("名前", BMP))),
    (None, subject(UNIT)),
    (None, subject(UNIT), DNS_ROOT),
    (None, subject(cn("root"), cn("")), DNS_ROOT),
    (None, subject(cn("root"), cn("größer"))),
    (None, subject(cn("root\0app")), DNS_ROOT),
    (None, subject(cn("root\0"))),
    (None, subject(cn("ROOT"))),
    (None, subject(cn("root "))),
    (None, subject(cn(LONG + "n" * 50)), DNS_ROOT),
]


def client_with(address, certificate):
    return Grpc(address, credentials=grpc.ssl_channel_credentials(read("ca.pem"), read("key.pem"), certificate))


def succeeds(client, method, **fields):
    return not isinstance(client.outcome(method, **fields), Status)


def check_certificates(api, address):
    for name in USERS:
        api.add_user(name, ("READWRITE", name.encode()))
    root = api.enable()
    for user, *names in CERTIFICATES:
        with client_with(address, issue(*names)) as client:
            writable = [name for name in USERS if succeeds(client, "Put", key=name.encode())]
            equal((names, writable), (names, list(USERS) if user == "root" else [user] if user else []))
            equal(succeeds(client, "Defragment"), user == "root")
            for method in "Status", "MemberList", "Alarm":
                client.call(method)
    # etcd refuses the handshake.
    with client_with(address, issue(subject(cn("root", UNIVERSAL)), DNS_ROOT)) as client:
        assert not succeeds(client, "Range", key=b"app")

    with client_with(address, issue(subject(cn("unknown")))) as client:
        empty, used = (client.call("LeaseGrant", TTL=600).ID for _ in range(2))
        root.must("kv/put", key=b"app", lease=used)
        equal([succeeds(client, "LeaseRevoke", ID=lease) for lease in (empty, used)], [True, False])
        api.login("app").must("lease/revoke", ID=used)


def certificates_on_dkv():
    conf = (f'[etcd]\ntransport = clients\n[transport "clients"]\nplugin = tls\ncert = {WORK}/server.pem\n'
            f"key = {WORK}/key.pem\nclient_ca = {WORK}/ca.pem\nclient_certs = optional\n")
    with UsersCluster(1, conf=PATIENT + conf) as cluster:
        port = cluster.gateway().port
        api = Gateway(port, context=ssl.create_default_context(cafile=WORK + "/ca.pem"))
        check_certificates(api, f"127.0.0.1:{port}")
        cluster.nodes[0].stop()


class EtcdGateway(Gateway):
    def add_user(self, name, *permissions):
        """etcd ignores the hash in UserAdd."""
        super().add_user(name, *permissions)
        self.must("auth/user/changepw", name=name, hashedPassword=HASHED)


@contextlib.contextmanager
def etcd(*flags, **options):
    with real_etcd(REFERENCE, "--bcrypt-cost", "4", *flags, **options) as address:
        yield EtcdGateway(int(address.split(":")[1]))


def certificates_on_etcd():
    address = f"127.0.0.1:{free_port()}"
    with etcd("--cert-file", WORK + "/server.pem", "--key-file", WORK + "/key.pem", "--client-cert-auth",
              "--trusted-ca-file", WORK + "/ca.pem", tls_address=address) as api:
        check_certificates(api, address)


# --- roles ---

R, W, RW, REST = "READ", "WRITE", "READWRITE", b"\0"
# A user's grants in their order, and the ranges that it may then read and write. None is no end.
GRANTS = {
    "none": ([], [], []),
    "all": ([(RW, b"\0", REST)], [(b"\0", None)], [(b"\0", None)]),
    "from b": ([(R, b"b", REST)], [(b"b", None)], []),
    "zero": ([(RW, b"\0")], [(b"\0", b"\0\0")], [(b"\0", b"\0\0")]),
    "adjacent": ([(RW, b"b", b"c"), (R, b"a", b"b"), (W, b"c")], [(b"a", b"c")], [(b"b", b"c\0")]),
    "gap": ([(R, b"a", b"b"), (R, b"b\0", b"d")], [(b"a", b"b"), (b"b\0", b"d")], []),
    "binary": ([(RW, b"a\0", b"a\xff"), (R, b"a")], [(b"a", b"a\xff")], [(b"a\0", b"a\xff")]),
    "0xff": ([(R, b"a\xff", b"b"), (W, b"\xff", REST)], [(b"a\xff", b"b")], [(b"\xff", None)]),
    "repeated": ([(RW, b"a", b"c"), (R, b"a", b"c"), (R, b"a", b"c")], [(b"a", b"c")], []),
    # A grant replaces only the first permission with its key.
    "same key": ([(R, b"a"), (W, b"a", b"c"), (R, b"a", b"c"), (W, b"a")], [(b"a", b"c")], [(b"a", b"c")]),
    "Root": ([(W, b"b")], [], [(b"b", b"b\0")]),
    " ä/\n%\"": ([(R, b"c")], [(b"c", b"c\0")], []),
}
KEYS = b"a", b"a\0", b"a\xff", b"b", b"b\0", b"c", b"d", b"\xff", b"\xff\xff"
RANGES = [(b"\0", REST), (b"\0", b"b"), *itertools.combinations(KEYS, 2), *itertools.product(KEYS, (b"", REST))]


def covers(ranges, key, end):
    end = {b"": key + b"\0", REST: None}.get(end, end)
    return any(first <= key and (last is None or end is not None and end <= last) for first, last in ranges)


def add_users(api):
    for name, (grants, _, _) in GRANTS.items():
        api.add_user(name, *grants)
    for key, end in (b"", b""), (b"", REST), (b"b", b"a"), (b"b", b"b"), (b"\xff", b"\0\0"):
        equal(api.call("auth/role/grant", name="none", perm=dict(key=key, range_end=end))[0], 3)
    api.add_user("both")
    api.add_user("admin")
    for user, role in ("both", "gap"), ("both", "from b"), ("admin", "root"):
        api.must("auth/user/grant", user=user, role=role)
    # The permissions of this role do not limit it.
    api.add_user("root", (R, b"a"))
    api.must("auth/enable")


def check_rights(api):
    users = dict(GRANTS, both=(None, [(b"a", None)], []), admin=GRANTS["all"])
    for name, (_, readable, writable) in users.items():
        user = api.login(name)
        for key, end in RANGES:
            answers = [user.call(path, key=key, range_end=end) for path in ("kv/range", "kv/deleterange")]
            equal((name, key, end, [answer != DENIED for answer in answers]),
                  (name, key, end, [covers(ranges, key, end) for ranges in (readable, writable)]))
        for path, fields in ("auth/user/list", {}), ("kv/compaction", dict(revision=1)):
            equal((name, path, user.call(path, **fields) != DENIED), (name, path, name == "admin"))


def check_passwords(api):
    root = api.login("root")
    root.must("auth/user/add", name="no password", options={"no_password": True})
    root.must("auth/user/changepw", name="no password", password="secret")
    root.must("auth/user/add", name="empty password")
    root.must("auth/user/add", name="long password", password="ü" * 36)
    for name, password, wanted in (("no password", "", False), ("no password", "secret", False),
                                   ("empty password", "", True), ("long password", "ü" * 36 + "more", True),
                                   ("long password", "ü" * 35, False), ("root\0", "secret", False),
                                   ("root", "secret\0more", False), ("ROOT", "secret", False)):
        equal((name, password, "token" in api.call("auth/authenticate", name=name, password=password)),
              (name, password, wanted))
    for path, fields in ("user/grant", dict(user="none", role="root\0")), ("user/delete", dict(name="none\0")):
        assert isinstance(root.call("auth/" + path, **fields), tuple), path


def check_roles(api):
    add_users(api)
    check_rights(api)
    check_passwords(api)


def roles_on_dkv():
    with UsersCluster(1, conf=PATIENT) as cluster:
        check_roles(cluster.gateway())
        cluster.nodes[0].stop()


def roles_on_etcd():
    with etcd() as api:
        check_roles(api)


def dkvctl(*args):
    return subprocess.run([os.environ["TEST_DKVCTL"], "--timeout", "2m", *args], capture_output=True, text=True,
                          env=dict(os.environ, DKVCTL_PASSWORD="secret"))


def migrated_users_keep_their_rights():
    with etcd() as api, UsersCluster(1, conf=PATIENT) as cluster:
        add_users(api)
        root, path = api.login("root"), WORK + "/users.backup"
        migrate = "snapshot", "from-etcd", "--user", "root", f"http://127.0.0.1:{api.port}", path
        root.must("auth/role/add", name="none\0more")
        refused = dkvctl(*migrate)
        assert refused.returncode == 9 and "zero byte" in refused.stderr, refused
        root.must("auth/role/delete", role="none\0more")
        for args in migrate, ("--endpoints", cluster.nodes[0].url, "--yes",
                              "snapshot", "restore", "--with-tokens", path):
            done = dkvctl(*args)
            assert done.returncode == 0, done
        new = cluster.gateway()
        # JWTs with an older revision must stay invalid.
        equal(new.call("auth/status"), root.call("auth/status"))
        equal([new.call("auth/authenticate", name="admin", password=text)[0] for text in ("", "secret")], [3, 3])
        new_root = new.login("root")
        for name in *GRANTS, "both", "admin":
            new_root.must("auth/user/changepw", name=name, hashedPassword=HASHED)
        check_rights(new)


# --- changes under running clients; tests/etcd/programs/clientv3.py has etcd's own client ---

def next_message(stream):
    message = json.loads(stream.readline())
    return message.get("result") or message["error"]


def streams_can_be_resumed_when_their_login_ends():
    with UsersCluster(1, conf=PATIENT) as cluster:
        api = client = cluster.gateway()
        api.add_user("app", (RW, b"k", b"l"))
        api.must("election/campaign", name=b"k", lease=api.must("lease/grant", TTL=600)["ID"])
        for change in api.enable, lambda: api.login("root").must("auth/user/changepw", name="app", password="secret"):
            streams = [client.send("watch", create_request={"key": b"k"}).getresponse(),
                       client.send("election/observe", name=b"k").getresponse()]
            assert next_message(streams[0])["created"] and next_message(streams[1])["kv"]
            change()
            equal([next_message(stream)["code"] for stream in streams], [UNAVAILABLE] * 2)
            client = api.login("app")
        cluster.nodes[0].stop()


def a_follower_that_lags_does_not_answer_with_old_rights():
    with UsersCluster(3, conf=PATIENT) as cluster:
        follower = cluster.follower()
        leader, late = (cluster.gateway(cluster.nodes.index(node)) for node in (cluster.leader(), follower))
        leader.add_user("app", (RW, b"k"))
        follower.pause()
        leader.enable()
        calls = late.send("auth/authenticate", name="app", password="secret"), late.send("kv/put", key=b"k")
        follower.resume()
        login, put = (json.load(call.getresponse()) for call in calls)
        assert "token" in login, login
        # After this error, unlike after status 14, clients log in and repeat a write.
        equal(put["message"], "etcdserver: user name is empty")


def main():
    tap = Tap()
    make_ca()
    tests = [certificates_on_dkv, roles_on_dkv, streams_can_be_resumed_when_their_login_ends,
             a_follower_that_lags_does_not_answer_with_old_rights]
    for test in tests + ([certificates_on_etcd, roles_on_etcd, migrated_users_keep_their_rights] if REFERENCE else []):
        tap.run(test)
    tap.finish()


main()
