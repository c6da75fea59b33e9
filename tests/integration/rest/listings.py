"""GET /locks, GET /backups and dkvctl snapshot list."""
import base64
import concurrent.futures
import http.client
import json
import os
import pathlib
import tempfile
import urllib.request

import dkvctl
from nodes import PATIENCE_S, WORK, Cluster, Tap, equal, free_port, quote, tests_of, wait_for


def pages(node, path, query):
    items, after = [], ""
    while True:
        page = node.ask_settled("GET", f"/{path}?{query}{after}").json()
        items += page[path]
        after = "".join(f"&after{name[4:]}={quote(page[name])}" for name in page if name.startswith("next"))
        if not after:
            return items


def grant(node):
    return node.ask_settled("POST", "/leases", {"ttl": "1h"}).json()["id"]


def take(node, key, query):
    return node.ask_settled("POST", f"/lock/{quote(key)}?{query}", "").json()["lease"]


def await_waiters(node, name, count):
    return wait_for(lambda: [lock for lock in pages(node, "locks", "prefix=" + name)
                             if lock["waiter_count"] == count])[0]


def test_locks_of_both_apis_have_holders_and_waiters():
    def lock_etcd(lease):
        body = {"name": base64.b64encode(b"theirs").decode(), "lease": str(int(lease, 16))}
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        opener.open(f"http://{etcd}/v3/lock/lock", json.dumps(body).encode(), PATIENCE_S).close()

    etcd = f"127.0.0.1:{free_port()}"
    with concurrent.futures.ThreadPoolExecutor(6) as pool, Cluster(1, conf=f"[etcd]\nlisten = {etcd}") as cluster:
        node = cluster.leader()
        # The order of arrival is not that of the keys.
        leases, answers = sorted((grant(node) for _ in range(3)), reverse=True), []
        for ahead, lease in enumerate(leases):
            pool.submit(lock_etcd, lease)
            answers.append(pool.submit(node.ask, "POST", f"/lock/ours?lease={lease}&wait=5m", ("€" * 100).encode()))
            theirs = await_waiters(node, "theirs", ahead)
            await_waiters(node, "ours", ahead)
        equal((theirs["kind"], [each["lease"] for each in [theirs["holder"]] + theirs["waiters"]]), ("etcd", leases))
        node.ask("DELETE", "/leases/" + leases[0])
        equal(await_waiters(node, "theirs", 1)["holder"], theirs["waiters"][0])
        equal(await_waiters(node, "ours", 1)["holder"],
              {"key": "ours", "value": "€" * 85, "value_bytes": 300, "lease": leases[1],
               "revision": answers[1].result().json()["fence"]})


def test_other_keys_on_leases_are_no_locks():
    with concurrent.futures.ThreadPoolExecutor(1) as pool, Cluster(1) as cluster:
        node = cluster.leader()
        lease = grant(node)
        for number in range(100):
            for _ in range(1 + number % 3):
                node.put(f"{number}".ljust(1000, "."), "", "?ttl=1h" if number % 2 else "?lease=" + lease)
        take(node, "on-lease", "lease=" + lease)
        node.put("on-lease", "another value", "?lease=" + lease)
        node.ask_settled("POST", "/txn", {"then": [{"put": {"key": "twice", "value": "", "lease": lease}}] * 2})
        take(node, "former", "lease=" + lease)
        replacement = [{"delete": {"key": "former"}}, {"put": {"key": "former", "value": "", "ttl": "1h"}}]
        equal(node.ask_settled("POST", "/txn", {"then": replacement}).status, 200)
        take(node, "with-ttl", "ttl=1h&ticket=0123456789abcdef")
        node.put("rewritten", "", "?ttl=1h")
        for _ in range(3):
            node.put("rewritten", "", "?lease=" + node.ask_settled("GET", "/kv/rewritten").headers["Dkv-Lease"])
        # Release 0.4 stores a lock in this way.
        node.put("old", "", "?lease=" + lease)
        equal([lock["name"] for lock in node.ask("GET", "/locks?limit=3").json()["locks"]],
              ["on-lease", "with-ttl"])
        pool.submit(take, node, "old", "ttl=1h&wait=5m")
        await_waiters(node, "old", 1)


def test_pages_limits_and_rights_of_locks():
    with Cluster(1, "lmdb", tokens=True) as cluster:
        node = cluster.leader()
        lease, long = grant(node), "n" * 4096
        equal(node.ask("GET", "/leases/" + lease).json()["owner"], "root")
        node.put("plain", "")
        for key in b"\xff", b"\xfe", long, "a/1", "a/-":
            take(node, key, "lease=" + lease)
        node.put(f"a/0/{int(lease, 16):x}", "", "?lease=" + lease)
        waiters = [f"a/0/w{number:03}" for number in range(105, 0, -1)]
        for key in waiters:
            node.put(key, "")
        locks = pages(node, "locks", "limit=100")
        equal([(lock.get("name") or lock["name_b64"], lock["kind"]) for lock in locks],
              [("a/-", "dkv"), ("a/0", "etcd"), ("a/1", "dkv"), (long, "dkv"), ("/g==", "dkv"), ("/w==", "dkv")])
        equal((locks[1]["waiter_count"], [waiter["key"] for waiter in locks[1]["waiters"]]), (105, waiters[:100]))
        node.stop()
        cluster.start()
        equal(pages(node, "locks", "limit=1"), locks)
        rules = ["allow list *", "allow read a/"]
        token = node.ask("PUT", "/access/tokens/a", {"rules": rules}).json()["token"]
        equal(node.ask("GET", "/locks?prefix=a/", token=token).json(), {"locks": locks[:3]})
        equal(node.ask("GET", "/locks", token=token).status, 403)
        for target in "/locks?limit=101", "/locks?after_b64=*", "/backups?limit=0", "/backups?after=" + long:
            equal(node.ask("GET", target).json()["code"], "bad_query")
        equal(node.ask("GET", "/backups").json(), {"node": "n1", "backups": []})


def test_no_name_gives_a_token_the_leases_of_root():
    with Cluster(1, tokens=True) as cluster:
        node = cluster.leader()
        lease = grant(node)
        team = node.ask("PUT", "/access/tokens/team", {"rules": ["allow admin a/"]}).json()["token"]
        for name in "root", "access.token_file":
            token = node.ask("PUT", "/access/tokens/" + name, {"rules": ["allow write a/"]}, token=team).json()["token"]
            equal(node.ask("DELETE", "/leases/" + lease, token=token).status, 403)
            own = node.ask("POST", "/leases", {"ttl": "1h"}, token=token).json()["id"]
            equal([each["id"] for each in node.ask("GET", "/leases", token=token).json()["leases"]], [own])
            equal(node.ask("DELETE", "/leases/" + own, token=token).status, 204)


def test_the_backups_of_members_that_share_a_directory():
    folder = pathlib.Path(tempfile.mkdtemp(dir=WORK))
    with Cluster(2, conf=f"[backup]\ndir = {folder}\ninterval = 1h\n[threads]\nworkers = 1") as cluster:
        node = cluster.nodes[0]
        saved = [wait_for(lambda: each.ask("GET", "/node").json()["backup"]["file"]) for each in cluster.nodes]
        prefix = node.ask("GET", "/node").json()["cluster_name"] + "-n1-"
        for name in "20200229T010203Z-r7.backup", "20210101T000000Z-0123456789ab-r8.replaced.backup", "notes.txt":
            (folder / (prefix + name)).write_text("12345")
        own, replaced, oldest = pages(node, "backups", "limit=1")
        equal((own["file"], own["size_bytes"], own["other_identity"]), (saved[0], os.path.getsize(saved[0]), False))
        equal((replaced["kind"], replaced["other_identity"]), ("replaced", True))
        equal((oldest["time"], oldest["revision"], oldest["kind"]), ("2020-02-29T01:02:03Z", 7, "scheduled"))
        listed = json.loads(dkvctl.run([node], "snapshot", "list", "-o", "json").stdout)
        equal({backup["node"]: backup["file"] for backup in listed[:2]}, dict(zip(("n1", "n2"), saved)))

        cluster.nodes[1].kill()
        for revision in range(1000):
            (folder / f"{prefix}20190101T000000Z-r{revision}.backup").touch()
        result = dkvctl.run([node], "snapshot", "list", "-o", "raw")
        equal((len(set(result.stdout.splitlines())), "is left out" in result.stderr), (1003, True))
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            equal(list(pool.map(lambda n: len(node.ask("GET", f"/backups?limit={n}").json()["backups"]), range(1, 9))),
                  list(range(1, 9)))
        folder.rename(f"{folder}.away")
        assert "no saved backups" in dkvctl.run([node], "snapshot", "list").stderr
        folder.rmdir()
        folder.touch()
        assert "backup.dir" in dkvctl.run([node], "snapshot", "list", code=1).stderr


def test_a_saved_backup_is_downloaded_within_permissions():
    folder = pathlib.Path(tempfile.mkdtemp(dir=WORK))
    with Cluster(1, conf=f"[backup]\ndir = {folder}\ninterval = 1h", tokens=True) as cluster:
        node = cluster.nodes[0]
        own = pathlib.Path(wait_for(lambda: node.ask("GET", "/node").json()["backup"]["file"]))
        reader, saver = (node.ask("PUT", "/access/tokens/" + right, {"rules": [f"allow {right} *"]}).json()["token"]
                         for right in ("read", "backup"))

        def get(name, token=True):
            return node.ask("GET", "/backups/" + quote(name), token=token)

        equal(get(own.name, saver).body, own.read_bytes())
        equal([get(own.name, token).status for token in (None, reader)], [401, 403])
        start = node.ask("GET", "/node").json()["cluster_name"] + "-n1-20200101T000000Z-"
        other = folder / (start + "r1.backup")
        for size in 0, 1 << 20, (2 << 20) + 1:
            other.write_bytes((bytes(range(251)) * 9000)[:size])
            assert get(other.name).body == other.read_bytes()
        equal(get(other.name, saver).status, 403)

        (folder / (start + "dir")).mkdir()
        unlisted = "notes.txt", own.name.replace("-n1-", "-n2-"), start + "dir/12345678-r1.backup"
        for name in unlisted:
            (folder / name).touch()
        for name in *unlisted, "", "x" * 300, own.name + "\0", f"../{folder.name}/{own.name}", start + "r2.backup":
            equal((name, get(name).status), (name, 404))
        (folder / (start + "r2.backup")).symlink_to("notes.txt")
        equal(get(start + "r2.backup").status, 500)

        os.truncate(other, 1 << 30)
        request = urllib.request.Request(f"{node.url}/backups/{other.name}",
                                         headers={"Authorization": "Bearer " + cluster.token})
        # Some of these clients leave while the node reads their next piece.
        for _ in range(40):
            urllib.request.urlopen(request, timeout=PATIENCE_S).close()
        stalled, cut = (urllib.request.urlopen(request, timeout=PATIENCE_S) for _ in range(2))
        node.put("written", "meanwhile")
        other.unlink()
        try:
            cut.read()
            raise AssertionError("a part of the file looks like the whole")
        except (http.client.IncompleteRead, ConnectionError):
            stalled.close()
        node.stop()


if __name__ == "__main__":
    tap = Tap()
    for test in tests_of(dict(globals())):
        tap.run(test)
    tap.finish()
