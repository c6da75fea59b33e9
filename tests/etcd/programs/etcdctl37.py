"""Every subcommand of etcdctl 3.7 works, but for changes of members and downgrades."""
# needs: ETCDCTL=etcdctl namespace:net
import base64
import json
import os
import subprocess
import urllib.request

from background import Background
from etcd_cluster import EtcdCluster
from nodes import BUILDDIR, PATIENCE_S, WORK, Tap, equal, tests_of, wait_for

ETCDCTL = os.environ["ETCDCTL"]


class Etcdctl:
    def __init__(self, cluster):
        self.cluster, self.used = cluster, []

    def command(self, line):
        self.used.append(line + " ")
        return [ETCDCTL, "--endpoints", ",".join(node.etcd for node in self.cluster.nodes), "--dial-timeout=100s",
                "--command-timeout=100s", *line.split()]

    def run(self, line, stdin=""):
        return subprocess.run(self.command(line), input=stdin, capture_output=True, text=True, timeout=3 * PATIENCE_S)

    def __call__(self, line, stdin=""):
        done = self.run(line, stdin)
        assert done.returncode == 0, (line, done.stdout, done.stderr[-1000:])
        return done.stdout.split()

    def json(self, line):
        return json.loads(" ".join(self(line + " -w json")))

    def fails(self, line, text):
        done = self.run(line)
        assert done.returncode != 0 and text in done.stderr, (line, done.stdout, done.stderr)

    def start(self, line):
        return Background(f"etcdctl{len(self.used)}", self.command(line))


def test_keys(ctl):
    first = ctl.json("put k one")["header"]["revision"]
    equal(ctl("txn", 'value("k") = "one"\n\nput k two\n\n\n'), ["SUCCESS", "OK"])
    equal((ctl("get k"), ctl(f"get k --rev {first}"), ctl("del k")), (["k", "two"], ["k", "one"], ["1"]))
    with ctl.start(f"watch k --rev {first}") as watch:
        watch.await_output("PUT\nk\none\nPUT\nk\ntwo\nDELETE\nk\n")
    ctl(f"compaction {first + 1}")
    ctl.fails(f"get k --rev {first}", "compacted")


def test_leases(ctl):
    lease = ctl("lease grant 900")[1]
    ctl(f"put leased v --lease {lease}")
    assert "TTL(900)" in ctl(f"lease keep-alive --once {lease}") and lease in ctl("lease list")
    assert "keys([leased])" in ctl(f"lease timetolive --keys {lease}")
    ctl(f"lease revoke {lease}")
    equal(ctl("get leased"), [])


def test_lock_waits_for_a_holder_of_v3lock(ctl):
    def post(path, body):
        url = f"http://{ctl.cluster.nodes[0].etcd}/v3/lock/{path}"
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        return json.load(opener.open(url, json.dumps(body).encode(), PATIENCE_S))
    held = post("lock", {"name": base64.b64encode(b"job").decode()})
    with ctl.start("lock job echo taken") as lock:
        wait_for(lambda: ctl.json("get --prefix job/")["count"] == 2)
        equal(lock.output(), "")
        post("unlock", {"key": held["key"]})
        lock.await_output("taken")


def test_elect(ctl):
    with ctl.start("elect chair anna") as candidate, ctl.start("elect --listen chair") as listener:
        candidate.await_output("anna")
        listener.await_output("anna")


def test_maintenance(ctl):
    revision = ctl.json("put k v")["header"]["revision"]
    hashes = [row["HashKV"]["hash"] for row in ctl.json(f"endpoint hashkv --cluster --rev {revision}")]
    equal(hashes, hashes[:1] * 3)
    equal([row["health"] for row in ctl.json("endpoint health --cluster")], [True] * 3)
    equal([row["Status"]["dbSizeQuota"] > 0 for row in ctl.json("endpoint status")], [True] * 3)
    equal((ctl("alarm list"), ctl("alarm disarm"), ctl("defrag").count("Finished")), ([], [], 3))
    target = ctl.cluster.follower()
    ids = {member["name"]: member["ID"] for member in ctl.json("member list")["members"]}
    ctl(f"move-leader {ids[target.name]:x}")
    equal(ctl.cluster.leader().name, target.name)


def test_snapshot(ctl):
    command = ctl.command(f"snapshot save {WORK}/backup")
    command[command.index("--endpoints") + 1] = ctl.cluster.nodes[0].etcd
    subprocess.run(command, check=True, capture_output=True)
    ctl("put later v")
    subprocess.run([BUILDDIR + "/dkvctl", "--endpoints", ",".join(node.url for node in ctl.cluster.nodes), "snapshot",
                    "restore", "--yes", "--end-locks", WORK + "/backup"], check=True, capture_output=True)
    equal((ctl("get k"), ctl("get later")), (["k", "v"], []))


def test_make_mirror(ctl):
    ctl("put m/old 1")
    with EtcdCluster(1) as other, ctl.start("make-mirror --prefix m/ " + other.nodes[0].etcd):
        wait_for(lambda: other.nodes[0].get("m/old") == b"1")
        ctl("put m/new 2")
        wait_for(lambda: other.nodes[0].get("m/new") == b"2")


def test_checks(ctl):
    assert "PASS:" in ctl("check datascale")
    # Its verdict on speed depends on the machine.
    report = ctl.run("check perf").stdout
    assert "Throughput" in report and "Stddev" in report and "too many errors" not in report, report


def test_members_and_downgrade_are_refused(ctl):
    for line in ("member add n4 --peer-urls http://127.0.0.1:1", "member update 1 --peer-urls http://127.0.0.1:1",
                 "member promote 1", "member remove 1"):
        ctl.fails(line, "dkvctl members")
    for line in "downgrade validate 3.6", "downgrade enable 3.6", "downgrade cancel":
        ctl.fails(line, "there is no downgrade")


def test_users_and_roles(ctl):
    for line in ("user add root:secret", "role add root", "user grant-role root root", "user add anna:old",
                 "role add shop", "role grant-permission shop --prefix readwrite shop/", "user grant-role anna shop"):
        ctl(line)
    equal((ctl("user list"), ctl("role list")), (["anna", "root"], ["root", "shop"]))
    assert "shop" in ctl("user get anna") and "[shop/," in ctl("role get shop")
    ctl("auth enable")
    root = " --user root:secret"
    assert "true" in ctl("auth status" + root)
    ctl("user passwd anna --interactive=false" + root, "new\n")
    ctl.fails("get shop/a --user anna:old", "authentication failed")
    equal(ctl("put shop/a v --user anna:new"), ["OK"])
    ctl("role revoke-permission shop --prefix shop/" + root)
    ctl.fails("put shop/a v --user anna:new", "permission denied")
    for line in "user revoke-role anna shop", "role delete shop", "user delete anna", "auth disable":
        ctl(line + root)
    equal((ctl("user list"), ctl("role list")), (["root"], ["root"]))


def subcommands(*words):
    lines = subprocess.run([ETCDCTL, "__complete", *words, ""], check=True, capture_output=True, text=True).stdout
    names = [line.split("\t")[0] for line in lines.splitlines() if "\t" in line and not line.startswith("-")]
    if words == ("help",) or not names:
        return [" ".join(words)]
    return [leaf for name in names for leaf in subcommands(*words, name)]


def test_no_subcommand_is_left_out(ctl):
    assert "3.7" in ctl("version")
    for line in "help", "options", "completion bash":
        ctl(line)
    known = subcommands()
    assert "lease grant" in known, known
    equal([name for name in known if not any(line.startswith(name + " ") for line in ctl.used)], [])


def main():
    tap = Tap()
    with EtcdCluster(3, "lmdb", "[http]\nrequest_timeout = 1m") as cluster:
        ctl = Etcdctl(cluster)
        for test in tests_of(globals()):
            tap.run(test, ctl)
    tap.finish()


main()
