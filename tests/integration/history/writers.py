"""The history names the writer of each change, and a revert takes back one writer and no lock."""
# needs: openssl module:grpc module:etcd3
import concurrent.futures
import datetime
import json
import os
import re
import subprocess
import time

import etcd3

import buckets
import dkvctl
from mixed_cluster import back_up_and_restore, grant, must
from nodes import Tap, equal, quote, tests_of, wait_for
from users_lib import Gateway, UsersCluster

PATIENT = "[http]\nrequest_timeout = 1m\n"
ALL_KEYS = "READWRITE", b"\0", b"\0"


def make_token(node, name, **fields):
    rules = [f"allow {right} *" for right in ("read", "write", "list")]
    return must(node, "PUT", "/access/tokens/" + name, {"rules": rules, **fields}).json().get("token")


def make_user(node, name):
    root = Gateway(node.etcd_port, node.cluster.token)
    root.add_user(name, ALL_KEYS)
    return root.login(name)


def pages(node, query):
    found = [must(node, "GET", "/history/?" + query).json()]
    while "next" in found[-1]:
        found.append(must(node, "GET", f"/history/?{query}&after={quote(found[-1]['next'])}").json())
    return found


def changes(node, query):
    return [change for page in pages(node, query) for change in page["changes"]]


def writers(node, prefix):
    return [(change["by_kind"], change.get("by")) for change in changes(node, "prefix=" + prefix)][::-1]


def present(node):
    return str(must(node, "GET", "/revision").json()["revision"])


def content(node, prefix):
    return {item["key"].removeprefix(prefix): item["value"]
            for item in must(node, "GET", "/kv/?prefix=" + prefix).json()["items"]}


def ctl(node, *args, code=0):
    return dkvctl.run([node], *args, token=node.cluster.token, code=code)


def revert(node, prefix, past, *args, code=0):
    """Returns why keys were skipped."""
    rows = ctl(node, "revert", "--prefix", prefix, "--revision", past, "-o", "json", *args, code=code).stdout
    return {row["key"].removeprefix(prefix): row["note"] for row in map(json.loads, rows.splitlines())
            if row["action"] == "skip"}


def test_each_write_of_the_rest_api_has_its_token(node):
    token = make_token(node, "rest")
    lease = must(node, "POST", "/leases", {"ttl": "1h"}, token=token).json()["id"]
    fence = must(node, "POST", "/lock/rest-lock?ttl=1h", "", token=token).json()["fence"]
    requests = [("DELETE", f"/lock/rest-lock?fence={fence}"), ("PUT", "/kv/rest-a", ""), ("DELETE", "/kv/rest-a"),
                ("POST", "/key", {"rest-a": "1"}), ("DELETE", "/key/rest-a"),
                ("POST", "/txn", {"then": [{"put": {"key": "rest-a", "value": ""}}]}), ("DELETE", "/kv/?prefix=rest-"),
                ("PUT", "/kv/rest-a?lease=" + lease, "")]
    for request in requests:
        must(node, *request, token=token)
    must(node, "DELETE", "/leases/" + lease)
    for each in node.cluster.nodes:
        equal(writers(each, "rest-"), [("token", "rest")] * (1 + len(requests)) + [("token_file", "root")])


def test_each_write_of_etcds_api_has_its_user(node):
    name = "é\x1b[31m".ljust(249, "n")
    user = make_user(node, name)
    lease = user.must("lease/grant", TTL=3600)["ID"]
    user.must("kv/put", key=b"etcd/a")
    user.must("kv/txn", success=[{"request_put": {"key": b"etcd/b"}}])
    user.must("kv/deleterange", key=b"etcd/", range_end=b"etcd0")
    user.must("lock/unlock", key=user.must("lock/lock", name=b"etcd/lock", lease=lease)["key"])
    leader = user.must("election/campaign", name=b"etcd/election", lease=lease)["leader"]
    user.must("election/proclaim", leader=leader, value=b"v")
    user.must("election/resign", leader=leader)
    client = etcd3.client("127.0.0.1", node.etcd_port, grpc_options=[("grpc.enable_http_proxy", 0)])
    client.metadata = [("token", user.token)]
    client.put("etcd/a", "", lease=int(lease))
    client.revoke_lease(int(lease))
    client.close()
    for each in node.cluster.nodes:
        equal(writers(each, "etcd/"), [("user", name)] * 11)
    equal(ctl(node, "history", "--prefix", "etcd/", "--by", "user:" + name).stdout.count(r"user:é\x1b[31m"), 11)


def test_a_waiter_takes_the_lock_in_its_own_name(node):
    token = make_token(node, "waiter")
    fence = must(node, "POST", "/lock/queue?ttl=1h", "").json()["fence"]
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        pool.submit(must, node, "POST", "/lock/queue?ttl=1h&wait=2m", "", token=token)
        wait_for(lambda: must(node, "GET", "/locks?prefix=queue").json()["locks"][0]["waiter_count"])
        make_token(node, "meanwhile")
        must(node, "DELETE", f"/lock/queue?fence={fence}")
    equal([name for _, name in writers(node, "queue")], ["root", "root", "waiter"])


def test_a_certificate_names_its_token_or_user(_):
    with UsersCluster(1, conf="client_certs = optional\n" + PATIENT, tokens=True, tls=True) as cluster:
        node, pem = cluster.nodes[0], cluster.directory + "/client.pem"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=tenant",
                        "-addext", "basicConstraints=CA:false", "-CA", cluster.certs + "/ca.pem",
                        "-CAkey", cluster.certs + "/ca.key", "-out", pem, "-keyout", pem + ".key"],
                       check=True, capture_output=True)
        tenant = cluster.gateway()
        tenant.context.load_cert_chain(pem, pem + ".key")
        cluster.gateway(token=cluster.token).add_user("tenant", ALL_KEYS)
        tenant.must("kv/put", key=b"k")
        make_token(node, "machine", certificate="tenant")
        tenant.must("kv/put", key=b"k")
        equal(writers(node, "k"), [("user", "tenant"), ("token", "machine")])


def test_there_is_no_name_without_authentication(_):
    with UsersCluster(1, conf=PATIENT) as cluster:
        node = cluster.nodes[0]
        node.put("k", "")
        root = cluster.gateway().enable()
        root.must("kv/put", key=b"k")
        root.must("auth/disable")
        root.must("kv/put", key=b"k")
        equal(writers(node, "k"), [("anonymous", None), ("user", "root"), ("anonymous", None)])
        equal(writers(node, "k&by=(anonymous)"), [("anonymous", None)] * 2)
        node.put("k", "wrong")
        revert(node, "k", "1", "--by", "(anonymous)")
        equal(node.get("k"), b"")


def test_an_expiry_a_token_and_a_user_differ_whatever_their_names(node):
    node.put("same/a", "good")
    past = present(node)
    must(node, "PUT", "/kv/same/a?ttl=1s", "bad", token=make_token(node, "expiry"))
    wait_for(lambda: node.get("same/a") is None)
    make_user(node, "expiry").must("kv/put", key=b"same/b")
    equal(writers(node, "same/")[1:], [("token", "expiry"), ("expiry", None), ("user", "expiry")])
    equal([row.split()[3] for row in ctl(node, "history", "--prefix", "same/").stdout.splitlines()],
          ["BY", "user:expiry", "(expiry)", "expiry", "root"])
    for name, kinds in ("expiry", ["user", "token"]), ("user:expiry", ["user"]), ("expir", []), ("user:root", []):
        equal([kind for kind, _ in writers(node, "same/&by=" + name)][::-1], kinds)
    equal(writers(node, "same/&by=(expiry)"), [("expiry", None)])
    for name in "", "user:", "%zz", "n" * 256:
        equal(node.ask_settled("GET", "/history/a?by=" + name).status, 400)
    for name, code in ("expiry", 2), ("mistyped", 3), ("", 2), ("(expiry)", 2), ("token:expiry", 0):
        revert(node, "same/", past, "--by", name, code=code)
    equal(content(node, "same/"), {"a": "good", "b": ""})


def test_pages_of_one_writer_are_bounded_and_complete(node):
    def write(count, value, token):
        puts = [{"put": {"key": f"many/{i}", "value": value}} for i in range(count)]
        must(node, "POST", "/txn", {"then": puts}, token=token)

    rare = make_token(node, "rare")
    for _ in range(2):
        write(3, "", rare)
        write(30, "x" * 50000, True)
    wanted = [change for change in changes(node, "prefix=many/") if change["by"] == "rare"]
    for limit in 1, 2, 3, 1000:
        found = pages(node, f"prefix=many/&by=rare&limit={limit}")
        equal([change for page in found for change in page["changes"]], wanted)
        assert not found[0]["changes"] and all(len(page["changes"]) <= limit for page in found)


def test_a_revert_takes_back_only_one_writer(node):
    tokens = {"b": make_token(node, "bad"), "g": make_token(node, "good")}
    # A key is named after its writers in their order. A capital letter deletes it.
    wanted = {"b": "old", "bbB": "old", "g": "0", "gb": "0", "gB": "0", "bg": "1", "bgb": "1", "Gb": None, "bG": None,
              "new-b": None, "new-gB": "0", "new-bB": None}
    for key in wanted:
        if not key.startswith("new-"):
            node.put("only/" + key, "old")
    past = present(node)
    for key in wanted:
        for number, letter in enumerate(key.removeprefix("new-")):
            request = ("DELETE", "/kv/only/" + key) if letter.isupper() else ("PUT", "/kv/only/" + key, str(number))
            must(node, *request, token=tokens[letter.lower()])
    planned = revert(node, "only/", past, "--by", "bad", "--dry-run")
    equal({key: note.split(",")[0] for key, note in planned.items()},
          dict.fromkeys(["bg", "bG"], "changed since by good"))
    for _ in range(2):
        equal(revert(node, "only/", past, "--by", "bad", code=4), planned)
        equal(content(node, "only/"), {key: value for key, value in wanted.items() if value})


def test_a_change_during_the_question_stays(node):
    token = make_token(node, "racer")
    node.put("race/0", "old")
    past = present(node)
    must(node, "DELETE", "/kv/race/0", token=token)
    for key in "12":
        must(node, "PUT", "/kv/race/" + key, "bad", token=token)
    command = dkvctl.command([node], "revert", "--prefix", "race/", "--revision", past, "--by", "racer")
    command.remove("--yes")
    keyboard, terminal = os.openpty()
    with subprocess.Popen(command, stdin=terminal, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True,
                          env=dkvctl.environment(node.cluster.token)) as process, open(keyboard, "wb", 0) as keys:
        assert "1 to create, 0 to change, 2 to delete" in process.stderr.readline()
        for key in "01":
            node.put("race/" + key, "theirs")
        keys.write(b"y\n")
        equal(sorted(re.findall(r'"race/(\d)" stays', process.stderr.read())), ["0", "1"])
    equal((process.returncode, content(node, "race/")), (4, {"0": "theirs", "1": "theirs"}))


def test_a_revert_leaves_the_locks_that_clients_build(node):
    first, second = ("?lease=" + grant(node) for _ in range(2))
    for key in "released", "passed", "address":
        node.put("own/" + key, "first", first)
    node.put("own/config", "good")
    past = present(node)
    must(node, "DELETE", "/kv/?prefix=own/")
    held = {"passed": second, "taken": second}
    for key, lease in held.items():
        node.put("own/" + key, "second", lease)
    for args in (), ("--by", "root"):
        node.put("own/config", "bad", second)
        node.put("own/address", "bad", first)
        equal(set(revert(node, "own/", past, *args)), {"released", *held})
        equal(content(node, "own/"), {"config": "good", "address": "first", **dict.fromkeys(held, "second")})
    assert "--leased reverts 1 more" in ctl(node, "revert", "own/taken", "--revision", past, code=3).stderr


def test_a_revert_outwaits_the_write_limit_of_its_token(node):
    past = present(node)
    for batch in range(3):
        must(node, "POST", "/txn", {"then": [{"put": {"key": f"slow/{batch}/{i}", "value": ""}} for i in range(100)]})
    token = make_token(node, "slow", max_writes=100)
    dkvctl.run([node], "revert", "--prefix", "slow/", "--revision", past, token=token)
    equal(content(node, "slow/"), {})


def test_a_revert_neither_gives_nor_takes_a_lock(node):
    def take(name):
        must(node, "POST", f"/lock/locks/{name}?lease={lease}", "")
        node.put("locks/" + name, "rewritten", "?lease=" + lease)
        gateway.must("lock/lock", name=f"locks/{name}-etcd".encode(), lease=int(lease, 16))
        return [name, f"{name}-etcd/{int(lease, 16):x}"]

    lease, gateway = grant(node), Gateway(node.etcd_port, node.cluster.token)
    for args in ("--leased",), ("--leased", "--by", "root"):
        must(node, "DELETE", "/kv/?prefix=locks/&locks=end")
        released = take("released")
        node.put("locks/session", "", "?lease=" + lease)
        past = present(node)
        must(node, "DELETE", "/kv/?prefix=locks/&locks=end")
        held = take("held")
        equal(revert(node, "locks/", past, *args), dict.fromkeys(released + held, "it is a lock"))
        ctl(node, "revert", "locks/released", "--revision", past, *args, code=3)
        equal(list(content(node, "locks/")), held + ["session"])
    back_up_and_restore(node)
    past = present(node)
    must(node, "DELETE", "/kv/locks/held")
    assert "it is a lock" in revert(node, "locks/", past, "--leased", code=3)["held"]


def test_the_archive_replays_locks_to_the_same_digest(_):
    archive = buckets.Archive()
    with UsersCluster(1, conf=PATIENT) as cluster:
        node = cluster.nodes[0]
        lease = must(node, "POST", "/lock/in-base?ttl=1h", "").json()["lease"]
        cluster.conf += archive.conf()
        cluster.restart()
        buckets.flush(node)
        node.put("in-base", "rewritten", "?lease=" + lease)
        must(node, "POST", "/lock/in-segment?ttl=1h", "")
        buckets.flush(node)
        buckets.expect(archive.dkvd("--archive-extract", buckets.new_directory() / "backup"), 0, "2 keys")


def test_the_archive_names_the_revision_that_a_node_gives_for_a_time(_):
    archive = buckets.Archive()
    with UsersCluster(1, conf=PATIENT + archive.conf(), tokens=True) as cluster:
        node = cluster.nodes[0]
        buckets.flush(node)
        node.put("k", "")
        make_token(node, "no-key")
        moment = time.time() + 0.1
        wait_for(lambda: time.time() > moment + 0.1)
        node.put("k", "later")
        buckets.flush(node)
        text = datetime.datetime.fromtimestamp(moment, datetime.timezone.utc).isoformat(timespec="milliseconds")
        revision = must(node, "GET", "/revision?time=" + quote(text)).json()["revision"]
        buckets.expect(archive.dkvd("--archive-extract", buckets.new_directory() / "backup", "--time", text),
                       0, f"between revision {revision} and that time")


def main():
    tap = Tap()
    with UsersCluster(2, conf=PATIENT, tokens=True) as cluster:
        for test in tests_of(globals()):
            tap.run(test, cluster.follower())
        cluster.stop()
    tap.finish()


main()
