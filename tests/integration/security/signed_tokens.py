"""JWTs that others have signed."""
import base64
import hmac
import json
import os
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

from nodes import WORK, Tap, equal, note
from users_lib import UsersCluster

KINDS = {"RS256": "RSA", "PS384": "RSA", "ES256": "EC -pkeyopt ec_paramgen_curve:P-256", "EdDSA": "ED25519",
         "slow": "EC -pkeyopt ec_paramgen_curve:P-384", "weak": "RSA -pkeyopt rsa_keygen_bits:1024"}


def openssl(*args):
    return subprocess.run(["openssl", *args], check=True, capture_output=True).stdout


def make_key(name):
    path = f"{WORK}/{name}"
    openssl("genpkey", "-algorithm", *KINDS[name].split(), "-out", path)
    openssl("pkey", "-in", path, "-pubout", "-out", path + ".pub")
    return path


def encode(data):
    return base64.urlsafe_b64encode(json.dumps(data).encode() if isinstance(data, dict) else data).decode().rstrip("=")


def sign(alg, header=(), **claims):
    message = encode({"alg": alg, **dict(header)}) + "." + encode({"username": "app", **claims})
    with open(WORK + "/message", "w") as file:
        file.write(message)
    options = [] if alg == "EdDSA" else ["-digest", "sha" + alg[2:]]
    if alg == "PS384":
        options += ["-pkeyopt", "rsa_padding_mode:pss", "-pkeyopt", "rsa_pss_saltlen:digest"]
    raw = openssl("pkeyutl", "-sign", "-rawin", "-inkey", f"{WORK}/{alg}", "-in", file.name, *options)
    if alg == "ES256":
        raw = b"".join(n[-32:].rjust(32, b"\0") for n in (raw[4:4 + raw[3]], raw[6 + raw[3]:]))
    return message + "." + encode(raw)


def bad_tokens(alg, revision):
    header, claims, signature = sign(alg).split(".")
    keyed = encode({"alg": "HS256"}) + "." + claims
    with open(f"{WORK}/{alg}.pub", "rb") as public:
        keyed += "." + encode(hmac.digest(public.read(), keyed.encode(), "sha256"))
    return [keyed, "..", "a.b.c", f"{encode({'alg': 'none'})}.{claims}.", f"{header}.{claims}.{signature[:-4]}",
            f"{header}.{encode({'username': 'root'})}.{signature}", sign(alg, {"crit": ["x"]}),
            sign(alg, {"alg": "ES512"}), sign(alg, exp=0), sign(alg, exp=time.time() - 5), sign(alg, exp="never"),
            sign(alg, nbf=time.time() + 3600), sign(alg, revision=revision - 1), sign(alg, username="nobody"),
            sign(alg, username=7), sign(alg, username="app\0"), sign(alg, padding="x" * 3100)]


def check_algorithm(alg):
    with UsersCluster(1, conf=f"[access]\njwt_key_file = {make_key(alg)}.pub\n") as cluster:
        node, root = cluster.nodes[0], cluster.gateway().enable()
        root.add_user("app", ("READWRITE", b"k"))
        revision = int(root.must("auth/status")["authRevision"])
        for token in sign(alg), sign(alg, revision=revision, nbf=1, exp=time.time() + 3600, padding="x" * 2000):
            cluster.gateway(token=token).must("kv/put", key=b"k", value=b"v")
            equal(cluster.gateway(token=token).call("kv/put", key=b"other")[1], "permission denied")
            equal(node.ask_settled("GET", "/kv/k", token=token).body, b"v")
        for token in bad_tokens(alg, revision):
            equal((token, node.ask_settled("GET", "/kv/k", token=token).status), (token, 401))
            equal(cluster.gateway(token=token).call("kv/range", key=b"k")[1], "invalid auth token")
        if alg == "EdDSA":
            brief = cluster.gateway(token=sign(alg, exp=time.time() + 2))
            watch = brief.send("watch", create_request={"key": b"k"}).getresponse()
            assert any(b"invalid auth token" in line for line in watch)
        root.must("auth/user/delete", name="app")
        equal(node.ask_settled("GET", "/kv/k", token=sign(alg)).status, 401)
        node.stop()


def test_a_token_ends_with_the_jwt_of_its_maker():
    with UsersCluster(1, conf=f"[access]\njwt_key_file = {make_key('EdDSA')}.pub\n") as cluster:
        node, jwt = cluster.nodes[0], sign("EdDSA", username="root", exp=7258118400)
        cluster.gateway().enable()
        made = node.ask_settled("PUT", "/access/tokens/t", {"rules": []}, token=jwt).json()
        equal(made["expires"], "2200-01-01T00:00:00Z")
        equal(node.ask_settled("PUT", "/access/tokens/t", {"rules": [], "expires": None}, token=jwt).status, 403)
        cluster.gateway(token=jwt).add_user("app", ("READ", b"k"))
        assert "expires" not in node.ask_settled("GET", "/access/users/app", token=jwt).json()
        node.stop()


def test_wrong_signatures_are_refused_also_beyond_the_budget():
    with UsersCluster(1, conf=f"[access]\njwt_key_file = {make_key('slow')}.pub\n") as cluster:
        root = cluster.gateway().enable()

        def ask(_):
            token = ".".join(map(encode, ({"alg": "ES384"}, {"username": "root"}, os.urandom(96))))
            equal(cluster.gateway(token=token).call("kv/range", key=b"k")[1], "invalid auth token")
            return cluster.nodes[0].ask("GET", "/kv/k", token=token).status

        with ThreadPoolExecutor(16) as pool:
            statuses = list(pool.map(ask, range(64)))
        note(f"{statuses.count(503)} were beyond the budget")
        equal(set(statuses) - {401, 503}, set())
        root.must("kv/put", key=b"k")
        cluster.nodes[0].stop()


def test_a_bad_key_file_is_a_configuration_error():
    weak = make_key("weak")
    for path, why in (weak, "no public key"), (weak + ".pub", "2048 bits"), (weak + ".no", "No such file"):
        run = subprocess.run([os.environ["TEST_DKVD"], "--check-config", "--set", "access.jwt_key_file=" + path],
                             capture_output=True, text=True)
        assert run.returncode == 78 and why in run.stderr, run


tap = Tap()
for algorithm in "RS256", "PS384", "ES256", "EdDSA":
    tap.run(check_algorithm, algorithm, name=algorithm)
tap.run(test_a_token_ends_with_the_jwt_of_its_maker)
tap.run(test_wrong_signatures_are_refused_also_beyond_the_budget)
tap.run(test_a_bad_key_file_is_a_configuration_error)
tap.finish()
