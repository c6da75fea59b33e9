"""A node reads version 4 of the token table, in which users expire.

The arguments `make FILE` write a new sample.  Its password protects nothing.
"""
import sys
from pathlib import Path

from nodes import SRCDIR, Cluster, Tap, equal

SAMPLE = Path(SRCDIR, "tests/integration/samples/tokens_4.backup")
END = "2200-01-01T00:00:00Z"
GUEST = {"name": "guest", "password": "secret"}


def make(sample: Path) -> None:
    with Cluster(1, tokens=True) as cluster:
        node = cluster.nodes[0]
        admin = node.ask_settled("PUT", "/access/tokens/deputy", {"rules": ["allow admin *"], "expires": END}).json()
        equal(node.ask_settled("POST", "/access/users", GUEST, token=admin["token"]).status, 204)
        sample.write_bytes(node.ask_settled("GET", "/snapshot").body)


def test_users_keep_their_expiry_and_maker() -> None:
    assert b'{"version":4,' in SAMPLE.read_bytes()
    with Cluster(1, tokens=True) as cluster:
        node = cluster.nodes[0]
        equal(node.ask_settled("PUT", "/snapshot?tokens=backup", SAMPLE.read_bytes()).status, 200)
        node.stop()
        cluster.start()
        admin, user = (node.ask_settled("GET", "/access/" + path).json() for path in ("tokens/deputy", "users/guest"))
        equal((admin["maker"], user["maker"], len(admin["origin"])), ("root", "deputy", 16))
        login = node.ask_settled("POST", "/access/login", GUEST, token=None).json()["token"]
        equal(node.ask_settled("GET", "/access/self", token=login).json()["expires"], END)


if sys.argv[1:2] == ["make"]:
    make(Path(sys.argv[2]))
else:
    tap = Tap()
    tap.run(test_users_keep_their_expiry_and_maker)
    tap.finish()
