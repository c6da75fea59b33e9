"""Tokens, passwords and client certificates, over gRPC and over the gateway."""
# needs: openssl module:grpc module:etcd3 module:hpack
import json
import os
import pathlib
import ssl
import subprocess

import grpc

from client import HTTP_STATUS, Gateway, Grpc, Status, etcd_error, prefix
from grpc_cluster import GrpcCluster, GrpcNode, created
from messages import pb
from nodes import SRCDIR, WORK, Tap, equal, tests_of, wait_for
from raw import WINDOW_LARGE, Connection, framed

DENIED = etcd_error(7, "permission denied")
INVALID = etcd_error(16, "invalid auth token")
NOBODY = etcd_error(3, "user name is empty")
FAILED = etcd_error(3, "authentication failed, invalid user ID or password")
APP = ["allow read app/", "allow write app/", "allow list app/"]
KINDS = Grpc, Gateway
CERTS = pathlib.Path(WORK, "certs")


class GuardedNode(GrpcNode):
    @property
    def root(self):
        return self.cluster.token

    def connect(self):
        return Grpc(self.etcd, {"token": self.root})

    def as_root(self, verb, path, body=None):
        status, answer = self.rest(verb, path, body, {"Authorization": "Bearer " + self.root})
        assert status < 300, answer
        return answer

    def token(self, name, rules, **fields):
        body = json.dumps({"rules": rules, **fields})
        return json.loads(self.as_root("PUT", "/access/tokens/" + name, body)).get("token")

    def client(self, kind, secret):
        return kind(self.etcd, {"authorization": secret})

    def tls_client(self, kind, name, headers=None):
        """A client with the certificate of that name, or with none."""
        ca, cert, key = (CERTS / file for file in ("ca.pem", f"{name}.pem", f"{name}.key"))
        if kind is Grpc:
            files = (ca, key, cert) if name else (ca,)
            return Grpc(self.etcd, headers, grpc.ssl_channel_credentials(*(file.read_bytes() for file in files)))
        context = ssl.create_default_context(cafile=ca)
        # curl offers both protocols, and must get the gateway.
        context.set_alpn_protocols(["h2", "http/1.1"])
        if name:
            context.load_cert_chain(cert, key)
        return Gateway(self.etcd, headers, context)


class GuardedCluster(GrpcCluster):
    node_class = GuardedNode


def refusal(client, name, /, **fields):
    """The Status of a call, or None if it is answered."""
    try:
        if name in ("RangeStream", "Snapshot"):
            client.pieces(name, **fields)
        else:
            client.call(name, **fields)
    except Status as status:
        if isinstance(client, Gateway) and name != "LeaseKeepAlive":
            equal(client.http_status, HTTP_STATUS[status.code], name)
        return status
    return None


def txn(**operation):
    """The operation is in the branch that does not run, in an inner transaction."""
    return {"failure": [{"request_txn": {"success": [operation]}}]}


def test_tokens_without_token(node):
    """without a valid token only health, the version and AuthStatus answer"""
    calls = [(name, {"key": b"a"}) for name in ("Range", "Put", "DeleteRange")] + [
        (name, {}) for name in ("Txn", "Compact", "LeaseGrant", "LeaseRevoke", "LeaseKeepAlive", "LeaseTimeToLive",
                                "LeaseLeases", "MemberList", "Status", "Alarm")]
    only_grpc = [("RangeStream", {"key": b"a"}), ("Snapshot", {}), ("MoveLeader", {}), ("Defragment", {})]
    for kind in KINDS:
        for headers, wanted in ({}, NOBODY), ({"authorization": node.root + "x"}, INVALID):
            with kind(node.etcd, headers) as client:
                for name, fields in calls + (only_grpc if kind is Grpc else []):
                    equal(refusal(client, name, **fields), wanted, name)
                assert client.call("AuthStatus").enabled
    with Grpc(node.etcd) as client, Gateway(node.etcd) as gateway:
        equal([client.call("Check").status] + [gateway.http("GET", path)[0] for path in ("/version", "/health")],
              [1, 200, 200])


def test_tokens_token_forms(node):
    """the token is in token or authorization, with or without Bearer"""
    for kind, name in (Grpc, "token"), (Grpc, "authorization"), (Gateway, "Authorization"):
        for value in node.root, "Bearer " + node.root:
            with kind(node.etcd, {name: value}) as client:
                client.call("Put", key=b"forms")


def test_tokens_passwords(node):
    """Authenticate takes the name of a token with its own secret, and root for the first token"""
    secret = node.token("app", APP)
    for kind in KINDS:
        # clientv3 sends its old token when it asks for a new one.
        with node.client(kind, "outdated") as client:
            for name, password in ("app", secret), ("root", node.root):
                equal(client.call("Authenticate", name=name, password=password).token, password)
            for name, password in (("app", "wrong"), ("app", ""), ("app", node.root), ("root", secret), ("", secret),
                                   ("ap", secret), ("appx", secret), ("app", secret[:-1]), ("app", "x" * 10_000)):
                equal(refusal(client, "Authenticate", name=name, password=password), FAILED, name)


# The rights on app/ that a call needs; it is refused if any one is missing.
NEEDS = [
    ("read", "Range", {"key": b"app/a"}),
    ("read list", "Range", prefix(b"app/")),
    ("read list", "RangeStream", prefix(b"app/")),
    ("read list", "Range", {"key": b"app/a", "range_end": b"app/c"}),
    ("list", "Range", {**prefix(b"app/"), "keys_only": True}),
    ("list", "Range", {**prefix(b"app/"), "count_only": True}),
    # The order would tell of the values.
    ("read list", "Range", {**prefix(b"app/"), "keys_only": True, "sort_target": "VALUE"}),
    ("write", "Put", {"key": b"app/a"}),
    ("write read", "Put", {"key": b"app/a", "prev_kv": True}),
    ("write", "DeleteRange", {"key": b"app/b"}),
    ("write read", "DeleteRange", {"key": b"app/b", "prev_kv": True}),
    ("write list", "DeleteRange", prefix(b"app/b")),
    ("read", "Txn", {"compare": [{"key": b"app/a", "target": "VALUE", "value": b"x"}]}),
    ("read", "Txn", txn(request_range={"key": b"app/a"})),
    ("read list", "Txn", txn(request_range=prefix(b"app/"))),
    ("write", "Txn", txn(request_put={"key": b"app/a"})),
    ("write read", "Txn", txn(request_put={"key": b"app/a", "prev_kv": True})),
    ("write list read", "Txn", txn(request_delete_range={**prefix(b"app/"), "prev_kv": True})),
    ("write", "LeaseGrant", {"TTL": 3600}),
]


def test_tokens_rights(node):
    """each call needs its rights, and no others"""
    wrong = []
    for held in "", "read", "write", "list", "read write", "read list", "write list", "read write list":
        secret = node.token("some", [f"allow {right} app/" for right in held.split()])
        for kind in KINDS:
            with node.client(kind, secret) as client:
                for needed, name, fields in NEEDS:
                    wanted = None if set(needed.split()) <= set(held.split()) else DENIED
                    if (kind is Grpc or name != "RangeStream") and (got := refusal(client, name, **fields)) != wanted:
                        wrong.append(f"{kind.kind}, with [{held}]: {name} {fields}: {got}")
    assert not wrong, "\n".join(wrong)


def test_tokens_bounds(node):
    """a range is refused if any of it lies outside the rules, or under a deny"""
    secret = node.token("bounded", APP + ["deny read app/secret/", "deny write app/secret/"])
    spans = [{"key": b"other"}, {"key": b"app"}, {"key": b"app/secret/a"}, prefix(b"app/"), prefix(b"app"),
             {"key": b"app/t", "range_end": b"app0\0"}, {"key": b"app/t", "range_end": b"\0"},
             {"key": b"app/a", "range_end": b"app/secret/\0"}, {"key": b"\0", "range_end": b"app/b"}]
    for kind in KINDS:
        with node.client(kind, secret) as client:
            for span in spans:
                for name, fields in (("Range", span), ("DeleteRange", span), ("Txn", {"compare": [span]}),
                                     ("Txn", {"success": [{"request_txn": {"compare": [span]}}]})):
                    equal(refusal(client, name, **fields), DENIED, (name, fields))
            client.call("Range", **prefix(b"app/public/"))
            # This is the second page of a list of app/t.
            client.call("Range", key=b"app/t1\0", range_end=b"app/u")


def test_tokens_maintenance(node):
    """Compact needs write on all keys, maintenance needs admin, and Status any token"""
    revision = node.grpc.call("Put", key=b"a").header.revision
    leader = node.grpc.call("Status").leader
    with node.client(Grpc, node.token("none", [])) as none, \
            node.client(Grpc, node.token("app", APP + ["allow admin app/"])) as app, \
            node.client(Grpc, node.token("writer", ["allow write *", "allow read *", "allow list *"])) as writer, \
            node.client(Grpc, node.token("admin", ["allow admin *"])) as admin:
        equal([refusal(none, name) for name in ("Status", "Alarm", "MemberList")], [None] * 3)
        equal([refusal(client, "Compact", revision=revision) for client in (app, writer)], [DENIED, None])
        for name, fields in (("Snapshot", {}), ("Defragment", {}), ("MoveLeader", {"targetID": leader}),
                             ("Alarm", {"action": "DEACTIVATE"})):
            equal([refusal(client, name, **fields) for client in (app, writer, admin)], [DENIED, DENIED, None], name)
        equal(writer.call("Range", key=b"\0", range_end=b"\1").count, 0, "the tokens are not keys")


def test_tokens_lease_owners(node):
    """only its owner and an admin may use a lease"""
    for kind in KINDS:
        with node.client(kind, node.token("owner", APP)) as owner, node.client(kind, node.token("other", APP)) as other:
            lease = owner.call("LeaseGrant", TTL=3600).ID
            owner.call("Put", key=b"app/leased", lease=lease)
            node.grpc.call("Put", key=b"hidden", lease=lease)
            equal(list(owner.call("LeaseTimeToLive", ID=lease, keys=True).keys), [b"app/leased"])
            for name in "LeaseKeepAlive", "LeaseRevoke":
                equal(refusal(other, name, ID=lease), DENIED, name)
            equal(refusal(other, "Put", key=b"app/x", lease=lease), DENIED)
            equal([lease in [item.ID for item in client.call("LeaseLeases").leases]
                   for client in (owner, other, node.grpc)], [True, False, True])
            node.grpc.call("LeaseRevoke", ID=lease)


def test_tokens_refused_watch(node):
    """a refused watch gets one answer with the reason, and its stream stays open"""
    reason = "rpc error: code = PermissionDenied desc = etcdserver: permission denied"
    secret = node.token("reader", ["allow read app/", "allow list names/"])
    for kind in KINDS:
        with node.client(kind, secret) as client:
            for span in {"key": b"other"}, prefix(b"app/"), prefix(b"names/"), {"key": b"\0", "range_end": b"\0"}:
                answer = (stream := client.watch(**span)).receive()
                equal((answer.created, answer.canceled, answer.watch_id), (True, True, -1))
                equal(answer.cancel_reason, reason)
                if kind is Grpc:
                    stream.send(pb.WatchRequest(create_request={"key": b"app/a"}))
                    created(stream)
                stream.close()


def end_of(stream):
    """The status or the reason with which a watch ends; it must show no event."""
    while not isinstance(answer := stream.receive(), Status) and not answer.canceled:
        assert not answer.events, answer
    stream.close()
    return answer.text if isinstance(answer, Status) else answer.cancel_reason.split("desc = ")[-1]


def test_tokens_watch_without_token(node):
    """a watch without a valid token shows nothing"""
    for kind in KINDS:
        for headers, wanted in ({}, NOBODY), ({"authorization": "wrong"}, INVALID):
            with kind(node.etcd, headers) as client:
                equal(end_of(client.watch(key=b"forms", start_revision=1)), wanted.text)


def test_tokens_streams_without_token(node):
    """a connection gets many streams only after it has shown a token"""
    for headers, least, most in ({}, 1, 32), ({"token": node.root}, 200, 200):
        with Connection(node.etcd) as connection:
            streams = [connection.open("Watch", end=False, headers=headers) for _ in range(200)]
            connection.ping()
            connection.ping()
            assert least <= sum(not stream.reset for stream in streams) <= most
    node.await_log("etcd.limit", "streams on a connection before a login")


def test_tokens_revocation(node):
    """open streams end when their token is revoked or loses its right, and show nothing newer"""
    secret, narrowed = node.token("revoked", APP), node.token("narrowed", APP)
    busy, idle = ([created(node.client(kind, secret).watch(key=key)) for kind in KINDS] for key in (b"app/a", b"app/i"))
    losing = [created(node.client(kind, narrowed).watch(key=b"app/a")) for kind in KINDS]
    with node.client(Grpc, secret) as client:
        renewal = pb.LeaseKeepAliveRequest(ID=client.call("LeaseGrant", TTL=3600).ID)
        renewals = client.stream("LeaseKeepAlive", renewal)
        equal(renewals.receive().TTL, 3600)
        node.as_root("DELETE", "/access/tokens/revoked")
        node.token("narrowed", ["allow read elsewhere/"], keep_secret=True)
        renewals.send(renewal)
        node.grpc.call("Put", key=b"app/a")
        equal(renewals.rest(), ([], INVALID))
        equal(refusal(client, "Range", key=b"app/a"), INVALID)
    equal([end_of(stream) for stream in busy + idle + losing], [INVALID.text] * 4 + [DENIED.text] * 2)


def test_tokens_progress_after_revocation(node):
    """a progress request does not tell a revoked watch that its key is unchanged"""
    progress = pb.WatchRequest(progress_request={})
    # The periodic check of all watches may come first, so each case is repeated.
    for number, wanted in enumerate([INVALID, DENIED] * 3):
        name = f"progress{number}"
        with node.client(Grpc, node.token(name, APP)) as client:
            stream = created(client.watch(key=b"app/idle"))
            node.token(name, ["allow read app/"], keep_secret=True)
            stream.send(progress)
            equal(stream.receive().watch_id, -1)
            if wanted is INVALID:
                node.as_root("DELETE", "/access/tokens/" + name)
            else:
                node.token(name, ["allow read elsewhere/"], keep_secret=True)
            stream.send(progress)
            answer = stream.receive()
            reason = answer.text if isinstance(answer, Status) else answer.cancel_reason
            assert reason.endswith(wanted.text), answer
            stream.close()


def test_tokens_secrets_in_log(node):
    """the log has no secret"""
    assert "dkv_" not in pathlib.Path(node.path + ".log").read_text(errors="replace")


def test_certificates_select_tokens(node):
    """over TLS a certificate selects its token, and a token in the request counts before it"""
    node.token("anna", APP, certificate="anna")
    for kind in KINDS:
        with node.tls_client(kind, "anna") as anna, node.tls_client(kind, "bert") as bert:
            equal([refusal(anna, "Put", key=key) for key in (b"app/a", b"other")], [None, DENIED])
            assert refusal(bert, "Range", key=b"app/a") in (INVALID, NOBODY, DENIED)
            equal(refusal(anna, "Authenticate", name="anna", password=""), FAILED)
        for secret, wanted in (node.root, None), ("wrong", INVALID):
            with node.tls_client(kind, "anna", {"authorization": secret}) as client:
                equal(refusal(client, "Put", key=b"other"), wanted)


def test_certificates_certificate_required(node):
    """with client_certs = required, a token does not replace the certificate"""
    with node.tls_client(Grpc, None, {"token": node.root}) as client:
        equal(refusal(client, "Put", key=b"uncertified").code, 14)
    with node.tls_client(Gateway, None, {"authorization": node.root}) as client:
        try:
            client.call("Put", key=b"uncertified")
        except OSError:
            pass
    equal(node.rest("GET", "/kv/uncertified", headers={"Authorization": "Bearer " + node.root})[0], 404)


def test_certificates_large_over_tls(node):
    """large values pass through TLS both ways"""
    node.token("anna", APP, certificate="anna")
    value = bytes(range(256)) * 6000
    for kind in KINDS:
        with node.tls_client(kind, "anna") as anna:
            anna.call("Put", key=b"app/large", value=value)
            assert anna.call("Range", key=b"app/large").kvs[0].value == value


def test_certificates_certificate_loses_token(node):
    """a watch ends when the token of its certificate is revoked"""
    node.token("anna", APP, certificate="anna")
    watches = [created(node.tls_client(kind, "anna").watch(key=b"app/a")) for kind in KINDS]
    node.as_root("DELETE", "/access/tokens/anna")
    node.as_root("PUT", "/kv/app/a", b"new")
    for watch in watches:
        assert end_of(watch) in (INVALID.text, NOBODY.text, DENIED.text)


def test_open_not_enabled(node):
    """with access.mode = off, Authenticate says so, and any token is ignored"""
    for kind in KINDS:
        with node.client(kind, "wrong") as client:
            equal(refusal(client, "Authenticate", name="root", password=node.root),
                  etcd_error(9, "authentication is not enabled"))
            assert not client.call("AuthStatus").enabled
            client.call("Put", key=b"open")


def test_tokens_time_to_live_of_others(node):
    """any token gets the TTL of a lease, and its keys if it may read them all"""
    secret = node.token("resolver", ["allow read dns/"])
    for kind in KINDS:
        lease = node.grpc.call("LeaseGrant", TTL=3600).ID
        node.grpc.call("Put", key=b"dns/web", lease=lease)
        with node.client(kind, secret) as reader:
            equal(list(reader.call("LeaseTimeToLive", ID=lease, keys=True).keys), [b"dns/web"])
            node.grpc.call("Put", key=b"private", lease=lease)
            equal(refusal(reader, "LeaseTimeToLive", ID=lease, keys=True), DENIED)
            equal(reader.call("LeaseTimeToLive", ID=lease).grantedTTL, 3600)


def test_tokens_token_ends_in_open_call(node):
    """a token that expires or is revoked fails in the calls that were opened with it"""
    node.put_all([b"app/long/%d" % number for number in range(8)], bytes(500_000))
    for name, fields in ("expiring", {"ttl": "2s"}), ("leaving", {}):
        secret = node.token(name, APP, **fields)
        with Connection(node.etcd, window=1000) as connection, node.client(Grpc, secret) as client:
            headers = {"token": secret}
            streams = [connection.open(method, end=False, headers=headers) for method in ("Range", "Put")]
            listing = connection.open("RangeStream", framed(pb.RangeRequest(**prefix(b"app/long/"))), headers=headers)
            connection.read_until(lambda: listing.headers)
            if not fields:
                node.as_root("DELETE", "/access/tokens/" + name)
            wait_for(lambda: refusal(client, "Range", key=b"app/x") == INVALID)
            for stream in streams:
                connection.send(stream, framed(pb.RangeRequest(key=b"app/late")), end=True)
            connection.grant(listing.number, WINDOW_LARGE)
            equal([connection.finish(stream).status() for stream in [*streams, listing]], [INVALID] * 3, name)


def test_tokens_renewals_of_several_owners(node):
    """each of the renewals that arrive together is checked for its owner"""
    secret = node.token("renewer", APP)
    with Connection(node.etcd) as connection, node.client(Grpc, secret) as client:
        own, foreign = (granter.call("LeaseGrant", TTL=3600).ID for granter in (client, node.grpc))
        requests = [framed(pb.LeaseKeepAliveRequest(ID=lease)) for lease in [own, 0, 12345] * 2000 + [foreign, own]]
        stream = connection.call("LeaseKeepAlive", b"".join(requests), headers={"token": secret})
        equal(([answer.TTL for answer in stream.messages()], stream.status()), ([3600, 0, 0] * 2000, DENIED))


def main():
    tap = Tap()
    cluster = GuardedCluster(tap, 1, "memory", "", tokens=True)
    cluster.conf = cluster.conf.replace("mode = token", "mode = off")
    with cluster:
        cluster.run(tests_of(globals(), "open"))
    with GuardedCluster(tap, 1, "memory", "[threads]\nworkers = 2\n[log]\nlevel = debug", tokens=True) as cluster:
        cluster.run(tests_of(globals(), "tokens"))
    if os.path.exists(os.environ["DKV_PLUGIN_PATH"] + "/tls.so"):
        subprocess.run([SRCDIR + "/scripts/make-certs", "--client", "anna", "--client", "bert", CERTS, "n1"],
                       check=True, capture_output=True)
        conf = (f'[etcd]\ntransport = tls\n[transport "tls"]\ncert = {CERTS}/n1.pem\nkey = {CERTS}/n1.key\n'
                f"ca = {CERTS}/ca.pem\nclient_certs = required\n[cluster]\nvalue_max = 2MiB")
        with GuardedCluster(tap, 1, "memory", conf, tokens=True) as cluster:
            cluster.run(tests_of(globals(), "certificates"))
    else:
        tap.skip("client certificates", "the transport plugin tls is not built")
    tap.finish()


main()
