"""Watches that begin with the present keys, in the REST API, in dkvctl, and in the manual's examples."""
# needs: node
import contextlib
import ctypes
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import struct
import subprocess
import time

from mirrors import Mirror, compact, fill, listed, revision_of
from nodes import PATIENCE_S, SRCDIR, WORK, Cluster, Tap, equal, free_port, tests_of, wait_for

DKVCTL = os.environ["TEST_DKVCTL"]


def example(page, language, word):
    text = pathlib.Path(SRCDIR, "docs", page).read_text("utf-8")
    return next(block for block in re.findall(f"```{language}\n(.*?)```", text, re.S) if word in block)


@contextlib.contextmanager
def running(node, *command):
    """Yields a function that gives the whole lines of the output so far."""
    path = pathlib.Path(WORK, "output")
    environment = dict(os.environ, DKVCTL_ENDPOINTS=node.url, PATH=f"{WORK}:{os.environ['PATH']}")
    with path.open("w") as output, \
            subprocess.Popen(command, stdout=output, env=environment, start_new_session=True) as process:
        try:
            yield lambda: [line.decode() for line in path.read_bytes().split(b"\n")[:-1]]
        finally:
            os.killpg(process.pid, signal.SIGKILL)


def dkvctl(node, *arguments):
    return subprocess.check_output([DKVCTL, "--endpoints", node.url, *arguments], timeout=PATIENCE_S)


def restore(node, backup):
    equal(node.ask_settled("PUT", "/snapshot", backup).status, 200)


def test_the_lines_in_every_format(node):
    for sse in False, True:
        for query in "prefix=f/", "key=f/a", "prefix=f/&keys=1", "key=f/a&keys=1", "prefix=f/&previous=1":
            node.put("f/a", b"\xff")
            old = {"revision": revision_of(node)} | ({} if "keys" in query else {"value_b64": "/w=="})
            node.put("f0", "outside")
            mirror = Mirror(node, query, sse=sse)
            equal(mirror.step(), {"revision": 0, "reset": "initial", "events": []})
            equal(mirror.step(), {"revision": 0, "events": [{"type": "put", "key": "f/a"} | old]})
            equal(mirror.step(), {"revision": revision_of(node), "synced": True, "events": []})
            node.ask_settled("DELETE", "/kv/f/a")
            equal(mirror.until(lambda line: line["events"])["events"],
                  [{"type": "delete", "key": "f/a"} | ({"previous": old} if "previous" in query else {})])
            equal(Mirror(node, query, sse=sse).sync(), {})
    equal(node.ask("GET", "/watch?prefix=&initial=yes").json()["detail"], "initial takes 0 or 1")


def test_a_resumption_gets_the_keys_only_if_it_needs_them(node):
    for sse in False, True:
        fill(node, "r/", 1500, "v")
        mirror = Mirror(node, "prefix=r/", sse=sse)
        mirror.until(lambda _: mirror.keys)
        for number, resets in enumerate((["initial"], [], ["compacted"], ["future_revision"])):
            node.ask_settled("DELETE", f"/kv/r/{number:06}")
            if "compacted" in resets:
                compact(node)
            if "future_revision" in resets:
                mirror.since += 1 << 50
            mirror.resets = []
            mirror.connect()
            mirror.catch_up("r/")
            equal(mirror.resets, resets)
        assert mirror.longest < 33 << 10


def test_a_restore_sends_the_keys_again(node):
    node.put("s/old", "1")
    backup = node.ask_settled("GET", "/snapshot").body
    node.put("s/new", "2")
    mirrors = Mirror(node, "prefix=s/"), Mirror(node, "key=s/new")
    equal([len(mirror.sync()) for mirror in mirrors], [2, 1])
    restore(node, backup)
    equal([mirror.sync() for mirror in mirrors], [{"s/old": "1"}, {}])
    equal(mirrors[0].resets[0], "initial")
    mirrors[0].catch_up("s/")


def test_a_read_names_the_revision_for_a_watch(node):
    node.put("h", "1")
    first = revision_of(node)
    node.put("other", "x")
    newest = int(node.ask("GET", "/kv/other").headers["ETag"].strip('"'))
    same, other = {"If-None-Match": f'"{first}"'}, {"If-Match": '"1"'}
    for path, headers, status in (("h", {}, 200), ("none", {}, 404), ("h", same, 304), ("h", other, 412),
                                  ("none?consistency=stale", {}, 404), ("h?wait=0m0.01s", same, 304),
                                  (f"h?revision={first}", {}, 200), (f"none?revision={first}", {}, 404)):
        for method in "GET", "HEAD":
            answer = node.ask_settled(method, "/kv/" + path, None, headers)
            equal((answer.status, int(answer.headers["Dkv-Revision"])),
                  (status, first if "revision" in path else newest), path)


def test_unicode_breaks_no_line(node):
    text = "".join(map(chr, (0x84, 0x85, 0x2027, 0x2028, 0x2029, 0x202a)))
    key, value, since = "u/" + text, (text + "\v\f\x1c\r\n") * 600, revision_of(node)
    node.put(key, value.encode())
    for output in (node.ask("GET", f"/watch?prefix=u/&since={since}", lines=2).body,
                   node.ask("GET", "/watch?prefix=u/&initial=1", lines=2).body, dkvctl(node, "export", "u/"),
                   dkvctl(node, "watch", "--initial", "--count=1", "--prefix", "u/", "-o", "json")):
        line = json.loads(output.decode().splitlines()[-1])
        event = line.get("events", [line])[0]
        equal((event["key"], event["value"]), (key, value))


def test_dkvctl_reports_what_a_restore_has_changed(node):
    for name in "changed", "deleted", "same":
        node.put("c/" + name, "old")
    backup = node.ask_settled("GET", "/snapshot").body
    node.put("c/changed", "new")
    node.put("c/added", "new")
    with running(node, DKVCTL, "watch", "--initial", "--prefix", "c/", "-o", "json") as lines:
        wait_for(lambda: len(lines()) >= 4)
        node.ask_settled("DELETE", "/kv/c/deleted")
        wait_for(lambda: len(lines()) >= 5)
        restore(node, backup)
        wait_for(lambda: len(lines()) >= 8)
        equal([(event["key"][2:], event.get("value")) for event in map(json.loads, lines())],
              [("added", "new"), ("changed", "new"), ("deleted", "old"), ("same", "old"), ("deleted", None),
               ("changed", "old"), ("deleted", "old"), ("added", None)])


def test_the_javascript_example_outlasts_a_crash_and_a_restore(node):
    script = example("rest.md", "js", "fetch")
    assert script.count("\n") <= 25
    urls = [f"http://127.0.0.1:{free_port()}", node.url]
    script += f"for await (const keys of mirror({urls}, 'j/')) console.log(JSON.stringify([...keys]));"
    fill(node, "j/", 100, "\u20ac" * 500)
    backup = node.ask_settled("GET", "/snapshot").body
    with running(node, "node", "--input-type=module", "-e", script) as lines:
        def is_equal():
            return [dict(json.loads(line)) for line in lines()[-1:]] == [listed(node, "j/")]

        wait_for(is_equal)
        node.kill()
        node.cluster.start()
        node.put("j/new", "")
        node.ask_settled("DELETE", "/kv/j/000001")
        wait_for(is_equal)
        restore(node, backup)
        wait_for(is_equal)
        assert all(len(json.loads(line)) >= 100 for line in lines())


def test_the_javascript_example_starts_over_on_a_rebuilt_cluster(_):
    with Cluster(1) as cluster:
        node, script = cluster.nodes[0], example("rest.md", "js", "fetch")
        script += f"""for await (const keys of mirror({[node.url]}, '')) {{
            console.log(process.pid, ...keys.keys());
            if (!keys.has('new')) process.kill(process.pid, 'SIGSTOP');
        }}"""
        node.put("old", "")
        with running(node, "node", "--input-type=module", "-e", script) as lines:
            pid = int(wait_for(lines)[0].split()[0])
            os.waitid(os.P_PID, pid, os.WSTOPPED)
            node.kill()
            shutil.rmtree(node.path)
            cluster.start()
            for _ in range(10):
                node.put("new", "")
            os.kill(pid, signal.SIGCONT)
            equal(wait_for(lambda: lines()[1:]), [f"{pid} new"])


def test_what_happens_while_a_reader_pauses_amid_the_keys(_):
    with Cluster(1, conf="[http]\nwrite_timeout = 1s", tokens=True) as cluster:
        node = cluster.nodes[0]

        def token(name, *rights):
            rules = [f"allow {right} p/" for right in rights]
            return node.ask_settled("PUT", "/access/tokens/" + name, {"rules": rules}).json()["token"]

        reader, lister = token("reader", "read"), token("lister", "list")
        for secret, query, status in ((reader, "prefix=p/", 403), (reader, "key=p/a", 200), (lister, "prefix=p/", 403),
                                      (lister, "prefix=p/&keys=1", 200), (lister, "prefix=&keys=1", 403)):
            equal(node.ask_settled("GET", "/watch?initial=1&" + query, token=secret, lines=1).status, status, query)

        # The escapes make 12 MB of this, which is more than the sockets hold.
        for i in range(200):
            node.put(f"p/{i:06}", b"\1" * 10_000)
        before = listed(node, "p/")
        slow, compacted, leaving, staying = (Mirror(node, "prefix=p/", token=cluster.token) for _ in range(4))
        revoked = Mirror(node, "prefix=p/", token=token("both", "read", "list"))
        node.ask_settled("DELETE", "/kv/p/000199")
        node.put("p/000198", "new")
        node.ask_settled("DELETE", "/access/tokens/both")
        end = revoked.until(lambda line: "code" in line or line["revision"] != 0)
        equal((end["status"], end["revision"]), (401, 0))
        time.sleep(2.5)
        equal(slow.sync(), before)
        slow.catch_up("p/")
        leaving.response.close()
        node.ask_settled("DELETE", "/kv/?prefix=p/0")
        compact(node)
        compacted.catch_up("p/")
        equal((slow.resets, compacted.resets), (["initial"], ["initial", "compacted"]))
        node.stop()
        staying.response.close()


def test_the_user_timeout_of_the_transport_spares_readers_that_may_pause(_):
    value = b"\1" * 100_000
    for write_timeout, query in ("500ms", "initial=1&since=0"), ("10m", "since=1"):
        conf = f'[transport "tcp"]\nuser_timeout = 500ms\n[http]\nwrite_timeout = {write_timeout}'
        with Cluster(1, conf=conf) as cluster, socket.socket() as reader:
            node = cluster.nodes[0]
            node.put("p/large", value)
            reader.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 64 << 10)
            reader.settimeout(PATIENCE_S)
            reader.connect(("127.0.0.1", node.port))
            reader.sendall(f"GET /watch?prefix=p/&{query} HTTP/1.0\r\nHost: localhost\r\n\r\n".encode())
            time.sleep(3)
            with reader.makefile("rb") as lines:
                line = next(line for line in lines if b"p/large" in line)
            equal(json.loads(line)["events"][0]["value"].encode(), value)


def drop_all_packets(client):
    """To the node, the client's host is then dead."""
    attach_filter, return_constant = 26, 6
    program = ctypes.create_string_buffer(struct.pack("HBBI", return_constant, 0, 0, 0))
    client.setsockopt(socket.SOL_SOCKET, attach_filter, struct.pack("HP", 1, ctypes.addressof(program)))


def test_a_dead_host_is_detected_although_readers_may_pause(_):
    def watchers():
        return int(re.search(rb"^dkv_watchers (\d+)", node.ask("GET", "/metrics").body, re.M)[1])

    conf = '[transport "tcp"]\nuser_timeout = 2s\nkeepalive_idle = 1s\n[http]\nwrite_timeout = 1h'
    with Cluster(1, conf=conf) as cluster, socket.socket() as mirror, socket.socket() as poll:
        node = cluster.nodes[0]
        for client, path in (mirror, "/watch?prefix=p/&initial=1"), (poll, "/kv/absent?wait=10m"):
            client.connect(("127.0.0.1", node.port))
            client.sendall(f"GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())
        wait_for(lambda: watchers() == 2)
        drop_all_packets(mirror)
        drop_all_packets(poll)
        node.put("p/unacknowledged", "1")
        wait_for(lambda: watchers() == 0)


def main():
    tap = Tap()
    with Cluster(1) as cluster:
        for test in tests_of(globals()):
            tap.run(test, cluster.nodes[0])
    tap.finish()


main()
