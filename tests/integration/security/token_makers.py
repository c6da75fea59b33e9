"""What an admin makes or changes has neither more time nor more keys than the admin."""
import time
from typing import Any

import dkvctl
from nodes import Node, Tap, equal, tests_of, wait_for
from users_lib import HASHED, UsersCluster

END = "2200-01-01T00:00:00Z"
DENIED = 7


def ask(node: Node, token: Any, request: str, status: int, body: Any = None, says: str = "") -> Any:
    answer = node.ask_settled(*request.split(), body, token=token)
    equal(answer.status, status, f"{request}: {answer.body!r}")
    assert says in answer.body.decode(), answer.body
    return answer.json() if answer.body else None


def make(node: Node, token: Any, name: str, *rules: str, **more: Any) -> Any:
    return ask(node, token, "PUT /access/tokens/" + name, 201, {"rules": rules, **more})


def add_user(node: Node, token: Any, name: str, prefix: str) -> None:
    """The user gets a role of its own name."""
    ask(node, token, "POST /access/users", 204, {"name": name, "password": "secret"})
    ask(node, token, "POST /access/roles", 204, {"name": name})
    ask(node, token, f"PUT /access/users/{name}/roles/{name}", 204)
    ask(node, token, f"POST /access/roles/{name}/grant", 204, {"type": "read", "prefix": prefix})


def test_a_token_does_not_outlive_its_maker(node: Node) -> None:
    admin = make(node, True, "temporary", "allow admin a/", expires=END)["token"]
    equal(make(node, admin, "laptop", "allow read a/")["expires"], END)
    assert make(node, admin, "short", ttl="1h")["expires"] < END
    for name in "laptop", "temporary", "new":
        for expires in "never", None, "2200-01-01T00:00:01Z":
            ask(node, admin, "PUT /access/tokens/" + name, 403, {"rules": [], "expires": expires}, END)
    make(node, True, "service", "allow read a/")
    for more in {}, {"keep_secret": True}, {"certificate": "mine"}:
        ask(node, admin, "PUT /access/tokens/service", 403, {"rules": ["allow read a/"], **more}, "outlive")
    ask(node, admin, "PUT /access/tokens/service/limit", 204, {"max_writes": 5})
    ask(node, admin, "PUT /access/tokens/service/limit", 403, {"max_writes": 6})
    ask(node, admin, "DELETE /access/tokens/service/limit", 403)
    ask(node, admin, "DELETE /access/tokens/service", 204)


def test_a_token_reaches_no_key_that_its_maker_is_denied(node: Node) -> None:
    admin = make(node, True, "narrow", "allow admin *", "deny read b/secret/")["token"]
    for name, rule in ("t", "allow read b/"), ("t", "allow admin b"), ("narrow", "allow admin *"):
        ask(node, admin, "PUT /access/tokens/" + name, 403, {"rules": [rule]}, 'add the rule \\"deny read b/secret/')
        make(node, admin, "t", rule, "deny read b/secret/")
    for rules in (["allow read b/secret/db"], ["allow read b/", "deny read b/secret/db"],
                  ["allow read b/", "deny write b/secret/"], ["allow backup *", "allow read b/", "deny read b/s"]):
        ask(node, admin, "PUT /access/tokens/t", 403, {"rules": rules}, "denied")
    equal(make(node, admin, "t", "allow read b/open/", "allow write b/")["expires"], None)


def test_a_user_does_not_outlive_its_maker(node: Node) -> None:
    admin = make(node, True, "deputy", "allow admin *", expires=END)["token"]
    add_user(node, True, "lasting", "c/")
    add_user(node, admin, "guest", "c/")
    equal(ask(node, True, "GET /access/users/guest", 200)["expires"], END)
    ask(node, admin, "PUT /access/users/guest/roles/root", 204)
    guest = ask(node, None, "POST /access/login", 200, {"name": "guest", "password": "secret"})["token"]
    for token in admin, guest:
        ask(node, token, "PUT /access/users/lasting/password", 403, {"password": "mine"}, END)
        ask(node, token, "PUT /access/users/lasting/roles/guest", 403)
        ask(node, token, "POST /access/roles/lasting/grant", 403, {"type": "read", "prefix": "d/"}, "lasting")
    token = make(node, guest, "of-guest")
    equal((token["expires"], token["maker"], token.get("origin")), (END, "user:guest", None))
    ask(node, admin, "DELETE /access/users/lasting", 204)


def test_an_expired_user_is_refused(node: Node) -> None:
    """A busy machine may be slower than the admin's time, so each attempt has more."""
    for ttl_s in 2, 8, 32, 128:
        name, began = f"brief{ttl_s}", time.monotonic()
        admin = make(node, True, name, "allow admin *", ttl=f"{ttl_s}s")["token"]
        cluster.gateway(token=admin).call("auth/user/add", name=name, hashedPassword=HASHED)
        login = node.ask_settled("POST", "/access/login", {"name": name, "password": "secret"}, token=None)
        if login.status == 200:
            break
        assert time.monotonic() - began > ttl_s - 1, login.body
    wait_for(lambda: node.ask("GET", "/node", token=login.json()["token"]).status == 401, "the expiry")
    ask(node, None, "POST /access/login", 401, {"name": name, "password": "secret"})


def test_a_role_reaches_no_key_that_its_maker_is_denied(node: Node) -> None:
    admin = make(node, True, "guarded", "allow admin *", "deny read e/secret/")["token"]
    add_user(node, True, "wide", "e/")
    add_user(node, admin, "small", "e/open/")
    ask(node, admin, "PUT /access/users/wide/password", 403, {"password": "mine"}, "deny read e/secret/")
    for role in "wide", "root":
        ask(node, admin, "PUT /access/users/small/roles/" + role, 403)
    gateway = cluster.gateway(token=admin)
    for key, end in (b"e/secret/db", b""), (b"e/", b"e0"), (b"a", b"\0"), (b"e/r", b"e/secret/\0"):
        code, text = gateway.call("auth/role/grant", name="small", perm={"key": key, "range_end": end})
        assert code == DENIED and "deny read e/secret/" in text, text
    for kind, key, end in ("READ", b"a", b"e/secret/"), ("READ", b"e/secret0", b"\0"), ("WRITE", b"e/", b"e0"):
        gateway.must("auth/role/grant", name="small", perm={"permType": kind, "key": key, "range_end": end})


def test_a_bounded_admin_cannot_replace_all_tokens_or_open_the_cluster(node: Node) -> None:
    add_user(node, True, "root", "f/")
    ask(node, True, "PUT /access/users/root/roles/root", 204)
    ask(node, True, "PUT /access/auth", 204, {"enabled": True})
    admins = [make(node, True, "ends", "allow admin *", expires=END)["token"],
              make(node, True, "denied", "allow admin *", "deny list f/")["token"]]
    backup = node.ask_settled("GET", "/snapshot").body
    for admin in admins:
        ask(node, admin, "PUT /access/auth", 403, {"enabled": False}, "root token")
        ask(node, admin, "PUT /snapshot?tokens=backup", 403, backup, "tokens=keep")
    ask(node, admins[0], "PUT /snapshot?tokens=keep", 200, backup)
    ask(node, True, "PUT /access/auth", 204, {"enabled": False})


def test_a_backup_does_not_lead_around_a_deny(node: Node) -> None:
    backup = node.ask_settled("GET", "/snapshot").body
    for right in "read", "list":
        admin = make(node, True, "no-" + right, "allow admin *", f"deny {right} g/")["token"]
        ask(node, admin, "GET /snapshot", 403, says="allow backup *")
        equal(cluster.gateway(token=admin).send("maintenance/snapshot").getresponse().status, 403)
    saver = make(node, True, "saver", "allow admin *", "deny read g/", "allow backup *")["token"]
    admin = make(node, True, "no-write", "allow admin *", "deny write g/")["token"]
    for token in saver, admin:
        equal(node.ask_settled("GET", "/snapshot", token=token).status, 200)
    ask(node, admin, "PUT /snapshot?tokens=keep", 403, backup, "denied")
    ask(node, saver, "PUT /snapshot?tokens=keep", 200, backup)


def test_the_list_shows_the_maker(node: Node) -> None:
    first = make(node, True, "root", "allow admin *")
    second = make(node, first["token"], "second", "allow admin *")
    third = make(node, second["token"], "third")
    equal({second["origin"], third["origin"]}, {first["origin"]})
    lines = dkvctl.run([node], "token", "list", token=cluster.token).stdout.splitlines()
    makers = {line.split()[0]: line[lines[0].index("MAKER"):].split()[0] for line in lines}
    equal([makers[name] for name in ("root", "second", "third")], ["root", "token:root", "second"])


tap = Tap()
with UsersCluster(1, tokens=True) as cluster:
    for test in tests_of(dict(globals())):
        tap.run(test, cluster.nodes[0])
tap.finish()
