"""The queue of a lock across nodes and threads, and the lifetime of the job of dkvctl lock."""
import fcntl
import http.client
import json
import os
import re
import select
import signal
import termios

import dkvctl
from nodes import PATIENCE_S, Cluster, Tap, equal, tests_of, wait_for

CONF = "[threads]\nworkers = 2\n[http]\nrequest_timeout = 60s\n"
HOLDER_AND_GATE = 2


def await_leases(node, count):
    pattern = re.compile(rb"^dkv_leases %d$" % count, re.M)
    wait_for(lambda: pattern.search(node.ask("GET", "/metrics").body), f"{count} leases")


def take(node, key="job", query="ttl=1h", **options):
    answer = node.ask_settled("POST", f"/lock/{key}?{query}", **options)
    equal(answer.status, 200)
    return answer.json()["fence"]


def release(node, fence, key="job"):
    equal(node.ask_settled("DELETE", f"/lock/{key}?fence={fence}", None, {"Idempotency-Key": str(fence)}).status, 204)


def begin_wait(node, key="job", query="ttl=1h", token=None):
    waiter = http.client.HTTPConnection("127.0.0.1", node.port, timeout=PATIENCE_S)
    waiter.request("POST", f"/lock/{key}?{query}&wait=10m", None, {"Authorization": "Bearer " + token} if token else {})
    return waiter


def line_up(nodes, ahead=0, **options):
    waiters = []
    for node in nodes:
        waiters.append(begin_wait(node, **options))
        await_leases(node, HOLDER_AND_GATE + ahead + len(waiters))
    return waiters


def fence_of_first(waiters):
    equal(select.select([waiter.sock for waiter in waiters], [], [], PATIENCE_S)[0], [waiters[0].sock])
    return json.load(waiters.pop(0).getresponse())["fence"]


def hand_over_in_order(node, fence, waiters, key="job"):
    while waiters:
        release(node, fence, key)
        equal(node.ask_settled("POST", f"/lock/{key}?ttl=1h").status, 409)
        fence = fence_of_first(waiters)


def test_the_order_holds_across_nodes_with_rights_on_one_longest_key():
    key = "k" * 4096
    with Cluster(3, "lmdb", CONF, tokens=True) as cluster:
        node = cluster.leader()
        token = dkvctl.run([node], "token", "create", "app", f"allow write {key}", token=cluster.token).stdout.strip()
        fence = take(node, key, token=token)
        wait_for(lambda: all(other.get(key) is not None for other in cluster.nodes))
        waiters = line_up(cluster.nodes * 3, key=key, token=token)
        equal(node.ask_settled("GET", "/kv/?keys=1").json()["keys"], [key])
        equal(len(node.ask_settled("GET", "/leases").json()["leases"]), 1)
        waiters.pop(0).close()
        await_leases(node, HOLDER_AND_GATE + len(waiters))
        hand_over_in_order(node, fence, waiters, key)


def test_a_refusal_advises_the_rule_that_takes_the_lock():
    with Cluster(1, conf=CONF, tokens=True) as cluster:
        node = cluster.leader()
        token = dkvctl.run([node], "token", "create", "app", "allow write app/", token=cluster.token).stdout.strip()
        refusal = node.ask_settled("POST", "/lock/report?ttl=1h", token=token)
        assert '"allow write report"' in refusal.json()["detail"], refusal.body


def test_a_waiter_whose_token_expires_makes_way():
    with Cluster(1, conf=CONF, tokens=True) as cluster:
        node = cluster.leader()
        fence = take(node, "job")
        token = dkvctl.run([node], "token", "create", "--ttl", "3s", "app", "allow write job", token=cluster.token)
        equal(begin_wait(node, token=token.stdout.strip()).getresponse().status, 401)
        waiter = begin_wait(node, token=cluster.token)
        release(node, fence, "job")
        assert fence_of_first([waiter]) > fence


def test_the_order_outlasts_the_leader_whose_waiters_make_way():
    with Cluster(3, conf=CONF) as cluster:
        leader = cluster.leader()
        others = [node for node in cluster.nodes if node is not leader]
        fence = take(leader)
        waiters = line_up([leader] + others * 2)
        leader.kill()
        hand_over_in_order(others[0], fence, waiters[1:])


def test_a_waiter_needs_no_room_for_a_ticket():
    with Cluster(1, conf="[cluster]\nmax_deadlines = 2\n") as cluster:
        node = cluster.leader()
        first, second = (node.ask_settled("POST", "/leases", {"ttl": "1h"}).json()["id"] for _ in range(2))
        fence = take(node, query="lease=" + first)
        waiter = begin_wait(node, query="lease=" + second)
        wait_for(lambda: b"\ndkv_watchers 1\n" in node.ask("GET", "/metrics").body)
        equal(node.ask("DELETE", f"/lock/job?fence={fence}").status, 204)
        assert fence_of_first([waiter]) > fence


def test_a_ticket_makes_a_repetition_safe():
    with Cluster(1) as cluster:
        node, query = cluster.leader(), "ttl=1h&ticket=" + "a" * 16
        equal(take(node, query=query), take(node, query=query))
        equal(node.ask("POST", f"/lock/job?{query}b").status, 409)
        for bad in "ticket=short", "ticket=", "keep=1", "ticket=" + "." * 16, "ticket=" + "a" * 65:
            equal(node.ask("POST", "/lock/job?ttl=1h&" + bad).status, 400)


def test_an_unlock_deletes_only_the_lock():
    with Cluster(2) as cluster:
        node = cluster.follower()
        for query, status in ("?lease={lease}", 204), ("", 412), ("?ttl=1h", 412):
            for is_repeated in False, True:
                held = node.ask_settled("POST", "/lock/job?ttl=1h").json()
                if status == 412:
                    node.ask_settled("DELETE", "/kv/job")
                cluster.leader().put("job", "new", query.format(**held))
                headers = {"Idempotency-Key": f"unlock-{held['fence']}"} if is_repeated else {}
                equal(node.ask("DELETE", f"/lock/job?fence={held['fence'] + 1}").status, 412)
                for _ in range(1 + is_repeated):
                    equal(node.ask("DELETE", f"/lock/job?fence={held['fence']}", None, headers).status, status, query)
                equal(node.get("job"), b"new" if status == 412 else None)
                node.ask_settled("DELETE", "/kv/job")


def refusal(answer):
    return answer.status, answer.json()["code"]


def test_no_write_takes_a_lock_off_its_lease():
    with Cluster(2) as cluster:
        node = cluster.follower()
        held = cluster.leader().ask_settled("POST", "/lock/job?ttl=1h", "holder").json()
        equal(refusal(node.ask_settled("PUT", "/kv/job", "x")), (409, "locked"))
        other = node.ask_settled("POST", "/leases", {"ttl": "1h"}).json()["id"]
        for query in "ttl=1h", "lease=" + other:
            equal(refusal(node.ask_settled("PUT", "/kv/job?" + query, "x")), (409, "locked"))
        equal(refusal(node.ask_settled("POST", "/key", {"job": "x"})), (409, "locked"))
        puts = [{"put": {"key": "data", "value": "x"}}, {"put": {"key": "job", "value": "x", "ttl": "1h"}}]
        answer = node.ask_settled("POST", "/txn", {"then": puts})
        equal((refusal(answer), answer.json()["place"]), ((409, "locked"), "then[1].put.key"))
        equal((node.get("data"), node.get("job")), (None, b"holder"))
        for lease in "keep", held["lease"]:
            node.put("job", lease, "?lease=" + lease)
        once = "PUT", "/kv/job", "late", {"Idempotency-Key": "once"}
        equal(refusal(node.ask_settled(*once)), (409, "locked"))
        release(node, held["fence"])
        equal(refusal(node.ask_settled(*once)), (409, "locked"))


def test_the_delete_of_a_prefix_leaves_locks_and_counts_them():
    with Cluster(2) as cluster:
        node = cluster.follower()
        take(node, "jobs/a"), take(node, "jobs/z")
        for first in range(0, 10100, 101):
            puts = [{"put": {"key": f"jobs/m{first + i}", "value": ""}} for i in range(101)]
            equal(node.ask_settled("POST", "/txn", {"then": puts}).status, 200)
        answer = node.ask_settled("DELETE", "/kv/?prefix=jobs/").json()
        equal((answer["deleted"], answer["locks_left"]), (10100, 2))
        for beside in [], [{"add": {"key": "n", "by": 7}}], [{"get": {"key": "n"}}]:
            node.put("jobs/ttl", "x", "?ttl=1h")
            results = node.ask_settled("POST", "/txn", {"then": [{"delete": {"prefix": "jobs/"}}, *beside]}).json()
            equal(results["results"][0], {"deleted": 1, "locks_left": 2})
        equal(node.ask("DELETE", "/kv/?prefix=jobs/&locks=keep").status, 400)
        for bad in {"prefix": "jobs/", "locks": True}, {"key": "jobs/a", "locks": "end"}:
            equal(node.ask("POST", "/txn", {"then": [{"delete": bad}]}).json()["place"], "then[0].delete.locks")
        ending = {"then": [{"delete": {"prefix": "jobs/a", "locks": "end"}}]}
        equal(node.ask_settled("POST", "/txn", ending).json()["results"], [{"deleted": 1}])
        answer = node.ask_settled("DELETE", "/kv/?prefix=jobs/&locks=end").json()
        equal((answer["deleted"], "locks_left" in answer), (1, False))


def test_dkvctl_ends_locks_only_on_request():
    with Cluster(1) as cluster:
        node = cluster.leader()
        take(node, "jobs/a"), take(node, "jobs/b"), node.put("jobs/data", "x")
        assert "held lock" in dkvctl.run([node], "put", "jobs/a", "x", code=4).stderr
        for command in "import", "apply":
            words = command, "--yes", "--leased", "--prefix", "jobs/", "-"
            assert "held lock" in dkvctl.run([node], *words, stdin="a=1", code=4).stderr
        said = dkvctl.run([node], "del", "--yes", "--prefix", "jobs/").stderr
        assert "Deleted 1 key." in said and "Left 2 held locks" in said and "To undo" in said, said
        dkvctl.run([node], "del", "--end-locks", "jobs/a", code=2)
        dkvctl.run([node], "del", "--yes", "--end-locks", "--from", "jobs/a", "--to", "jobs/b")
        equal(node.ask_settled("GET", "/kv/?keys=1").json()["keys"], ["jobs/b"])


def test_an_import_names_the_lock_at_which_it_stops():
    with Cluster(1) as cluster:
        take(cluster.leader(), "k150")
        for value in "small", "large" * 10000:
            records = [{"key": f"k{number}", "value": "", "ttl": "1h"} for number in range(200)]
            records[150]["value"] = value
            said = dkvctl.run(cluster.nodes, "import", "-", stdin="\n".join(map(json.dumps, records)), code=4).stderr
            assert 'The key is "k150".' in said, said


def test_a_delete_says_that_too_many_locks_are_in_its_way():
    with Cluster(1) as cluster:
        node = cluster.leader()
        for _ in range(4):
            lease = node.ask_settled("POST", "/leases", {"ttl": "1h"}).json()["id"]
            puts = [{"put": {"key": f"jobs/{number}/{int(lease, 16):x}", "value": "", "lease": lease}}
                    for number in range(10000)]
            for first in range(0, len(puts), 125):
                equal(node.ask_settled("POST", "/txn", {"then": puts[first:first + 125]}).status, 200)
        answer = node.ask_settled("DELETE", "/kv/?prefix=jobs/")
        equal(refusal(answer), (413, "too_many_changes"))
        assert "held locks" in answer.json()["detail"], answer.body
        equal(node.ask_settled("DELETE", "/kv/?prefix=jobs/&to=jobs/2").json()["locks_left"], 4 * 1112)


def test_a_node_stops_cleanly_with_waiters():
    with Cluster(1, conf=CONF) as cluster:
        node = cluster.leader()
        take(node)
        waiters = line_up([node] * 3)
        node.process.terminate()
        equal([waiter.getresponse().status for waiter in waiters], [503] * 3)
        equal(node.process.wait(), 0)


def test_dkvctl_keeps_its_place_across_requests_and_nodes():
    with Cluster(3, conf=CONF) as cluster:
        leader, follower = cluster.leader(), cluster.follower()
        fence = take(leader)
        with dkvctl.started([follower, leader], "--timeout", "4s", "--debug", "lock", "job", "--",
                            "printenv", "DKVCTL_FENCE") as first:
            await_leases(leader, HOLDER_AND_GATE + 1)
            later = line_up([leader], ahead=1)
            waits = (line for line in first.stderr if "keep=1" in line)
            next(waits)
            next(waits)
            follower.kill()
            next(waits)
            release(leader, fence)
            later_fence = fence_of_first(later)
            release(leader, later_fence)
            assert int(first.stdout.readline()) < later_fence


def is_gone(pid):
    return not os.path.exists(f"/proc/{pid}")


def test_the_lock_outlasts_the_process_group():
    # The shell ends at once.  Its child ignores SIGTERM, and runs until its input ends.
    job = 'exec 3<&0; trap "" TERM; cat <&3 & echo $$ $! $PPID $DKVCTL_LEASE; exit 42'
    with Cluster(1) as cluster:
        node = cluster.leader()
        for end, code in ("input", 42), ("dkvctl", -signal.SIGKILL), ("guard", 128 + signal.SIGKILL), ("lease", 1):
            with dkvctl.started([node], "lock", "--ttl", "8s", end, "--", "sh", "-c", job) as holder:
                shell, child, guard, lease = holder.stdout.readline().split()
                wait_for(lambda: is_gone(shell))
                holder.terminate()
                equal(node.ask("POST", f"/lock/{end}?ttl=1h&wait=200ms").status, 409)
                {"input": holder.stdin.close, "dkvctl": holder.kill,
                 "guard": lambda: os.kill(int(guard), signal.SIGKILL),
                 "lease": lambda: node.ask("DELETE", "/leases/" + lease)}[end]()
                equal(holder.wait(PATIENCE_S), code)
                take(node, end, "ttl=1h&wait=2m")
                assert is_gone(child), end


def test_the_group_ends_if_dkvctl_and_its_guard_are_both_killed():
    job = "exec 3<&0; cat <&3 & echo $PPID; wait"
    with Cluster(1) as cluster, dkvctl.started(cluster.nodes, "lock", "job", "--", "sh", "-c", job) as holder:
        pids = int(holder.stdout.readline()), holder.pid
        for number in signal.SIGSTOP, signal.SIGKILL:
            for pid in pids:
                os.kill(pid, number)
        wait_for(lambda: select.select([holder.stdout], [], [], 0)[0], "the end of the job's output")
        equal(holder.stdout.read(), "")


def test_a_background_job_gets_the_terminal():
    job = "(while kill -0 $$; do sleep 0.1; done; head -n 1 </dev/tty) &"
    keyboard, terminal = os.openpty()
    with Cluster(1) as cluster, dkvctl.started(cluster.nodes, "lock", "job", "--", "sh", "-c", job,
                                               stdin=terminal, start_new_session=True,
                                               preexec_fn=lambda: fcntl.ioctl(0, termios.TIOCSCTTY, 0)) as holder:
        os.write(keyboard, b"typed\n")
        equal(holder.communicate(timeout=PATIENCE_S)[0], "typed\n")
        equal(holder.returncode, 0)


if __name__ == "__main__":
    tap = Tap()
    for test in tests_of(dict(globals())):
        tap.run(test)
    tap.finish()
