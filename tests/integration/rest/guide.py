"""A client that does what docs/rest.md says, with stock libraries and gateways, gets what it expects."""
# needs: module:requests curl
import json
import re
import socket
import subprocess
from pathlib import Path

import requests

from nodes import PATIENCE_S, SRCDIR, WORK, Cluster, Node, Tap, equal, tests_of, wait_for

EVENTS = {"Accept": "text/event-stream"}
web = requests.Session()
web.trust_env = False


def watch(node, query, headers=None):
    """The lines of a watch, as requests decodes them."""
    response = web.get(f"{node.url}/watch?{query}", headers=headers, stream=True, timeout=PATIENCE_S)
    equal(response.status_code, 200)
    for line in response.iter_lines(decode_unicode=True):
        if not headers or line.startswith("data: "):
            yield json.loads(line[len("data: "):] if headers else line)


def revision_of(node, key):
    return node.ask_settled("GET", "/kv/?prefix=" + key).json()["items"][0]["revision"]


def exchange(node, *texts):
    """The statuses of the answers to raw requests, the last of which must end the connection."""
    with socket.create_connection(("127.0.0.1", node.port), PATIENCE_S) as connection:
        connection.sendall("".join(texts).encode())
        answers = connection.makefile("rb").read()
    return [int(answer[:3]) for answer in answers.split(b"HTTP/1.1 ")[1:]], answers


def chunked(request, chunks="0\r\n\r\n", header=""):
    return f"{request} HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n{header}\r\n{chunks}"


def test_the_last_line_of_a_watch_says_where_to_resume(node):
    node.put("w/a", "old")
    watches = [watch(node, "prefix=w/" + query, headers) for query in ("", "&initial=1") for headers in (None, EVENTS)]
    for lines in watches:
        next(line for line in lines if line["revision"])
    node.put("w/a", "seen")
    for lines in watches:
        next(line for line in lines if line["events"])
    seen = revision_of(node, "w/a")
    node.stop()
    ends = [list(lines)[-1] for lines in watches]
    node.cluster.start()
    node.put("w/a", "new")
    for end in ends:
        assert end["code"] == "stopping" and "events" not in end and end["revision"] >= seen, end
        resumed = watch(node, f"prefix=w/&since={end['revision']}")
        equal(next(line for line in resumed if line["events"])["events"][0]["value"], "new")


def test_a_read_takes_a_revision_without_quotes(node):
    node.put("flag", "on")
    now = revision_of(node, "flag")
    for header, value, status in (("If-None-Match", now, 304), ("If-None-Match", f'"0", W/{now}', 304),
                                  ("If-None-Match", now - 1, 200), ("If-None-Match", f"{now}0", 200),
                                  ("If-None-Match", f'"{now}', 200), ("If-Match", now, 200), ("If-Match", 0, 412)):
        for path in "/kv/flag", "/kv/flag?wait=10ms":
            equal(node.ask_settled("GET", path, None, {header: str(value)}).status, status, f"{header}: {value}")


def test_a_long_poll_after_a_delete_waits_only_without_its_etag(node):
    known = {"If-None-Match": "1"}
    equal(node.ask_settled("GET", "/kv/gone?wait=10m", None, known).status, 404)
    with socket.create_connection(("127.0.0.1", node.port), PATIENCE_S) as poll:
        poll.sendall(chunked("GET /kv/gone?wait=10m", header="Connection: close\r\n").encode())
        node.put("gone", "back")
        assert wait_for(poll.makefile("rb").read).endswith(b"\r\n\r\nback")


def test_requests_reads_the_text_that_was_written(node):
    text = "Zürich, 10 €, done ✅ \x85\u2028"
    node.put("text", text.encode())
    for headers in None, EVENTS:
        line = next(line for line in watch(node, "key=text&initial=1", headers) if line["events"])
        equal(line["events"][0]["value"], text)


def test_a_gateway_may_send_any_request_in_chunks(node):
    node.put("k", "value")
    statuses, answers = exchange(node, chunked("GET /kv/k"), chunked("HEAD /kv/k"), chunked("OPTIONS /"),
                                 chunked("GET /readyz"), chunked("GET /kv/"), chunked("GET /nowhere"),
                                 chunked("DELETE /kv/k"), chunked("GET /kv/k", "1\r\nx\r\n0\r\n\r\n"))
    equal(statuses, [200, 200, 204, 200, 200, 404, 204, 400])
    assert b"\r\n\r\nvalueHTTP" in answers and b"take no body" in answers, answers


def test_nginx_may_pass_on_a_post_without_a_length(node):
    node.put("hits", "1", "?ttl=1h")
    lease = node.ask_settled("GET", "/kv/?prefix=hits").json()["items"][0]["lease"]
    for request, status in (("POST /kv/hits?add=1", 200), ("POST /kv/hits?touch=1", 204),
                            (f"POST /leases/{lease}/renew", 200), ("POST /lock/bare?ttl=1h", 200),
                            ("PUT /kv/hits", 411), ("POST /kv/log/?append=1", 411)):
        head = f"{request} HTTP/1.0\r\nConnection: keep-alive\r\n\r\n"
        equal(exchange(node, head, "a body")[0], [411], request)
        equal(exchange(node, head)[0], [status], request)
    equal(node.get("hits"), b"2")


def test_nginx_may_pass_on_a_put_without_a_length(node):
    node.ask_settled("POST", "/access/users", json.dumps({"name": "ann"}))
    node.ask_settled("POST", "/access/roles", json.dumps({"name": "reader"}))
    head = "PUT /access/users/ann/roles/reader HTTP/1.0\r\n\r\n"
    equal(exchange(node, head, "a body")[0], [411])
    equal(exchange(node, head)[0], [204])
    equal(node.ask_settled("GET", "/access/users/ann").json()["roles"], ["reader"])
    # A route that needs a body must not act without it, because it may be on its way.
    for path in ("/access/tokens/t", "/access/tokens/t/limit", "/access/auth", "/access/users/ann/limit",
                 "/access/users/ann/password", "/snapshot"):
        status, = exchange(node, f"PUT {path} HTTP/1.0\r\n\r\n")[0]
        assert 400 <= status < 500, (path, status)


def test_a_ticket_repeats_an_acquisition_and_a_lease_shares_the_lock(node):
    def acquire(query, headers=()):
        return node.ask_settled("POST", "/lock/" + query, None, headers)

    assert b"ticket" in acquire("t?ttl=10m&wait=1s", {"Idempotency-Key": "k"}).body
    first, again, other = (acquire(f"t?ttl=10m&wait=1ms&ticket={letter * 16}") for letter in "aab")
    equal((first.status, again.body, other.status), (200, first.body, 409))
    equal(acquire("t?lease=" + first.json()["lease"]).body, first.body)
    refused = acquire(f"t?lease={first.json()['lease']}&ticket={'b' * 16}")
    assert refused.status == 400 and b"give ttl instead of lease" in refused.body, refused.body


def test_an_upload_keeps_the_value_if_its_file_is_missing(node: Node) -> None:
    command = re.search(r"^curl .*nginx\.conf.*", Path(SRCDIR, "docs/rest.md").read_text(), re.M)[0]
    command = command.replace("curl", "curl -q --noproxy '*'").replace("localhost:8500", f"127.0.0.1:{node.port}")
    Path(WORK, "nginx.conf").write_text("events {}\nhttp {}\n")
    subprocess.run(command, shell=True, cwd=WORK, capture_output=True, check=True)
    Path(WORK, "nginx.conf").unlink()
    assert subprocess.run(command, shell=True, cwd=WORK, capture_output=True).returncode != 0
    equal(node.ask_settled("GET", "/kv/config/nginx").body, b"events {}\nhttp {}\n")


def test_counters_sessions_and_ranges_answer_as_shown(_):
    guide = Path(SRCDIR, "docs/rest.md").read_text()
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        for key in "hello", "order":
            node.put(key, "from an earlier section")
        for heading in "Ranges", "Counters", "Sessions":
            block = guide.split(f"## {heading}\n")[1].split("```")[1]
            for command, shown in re.findall(r"^\$ (.*)\n((?:[^$].*\n)*)", block, re.M):
                command = command.replace("curl", "curl -q --noproxy '*'")
                output = subprocess.run(["sh", "-c", command.replace("localhost:8500", f"127.0.0.1:{node.port}")],
                                        check=True, capture_output=True, text=True).stdout
                parts = re.split(r'\n?…\n?|(?<="revision":)\d+', shown.strip())
                assert re.fullmatch(".*".join(map(re.escape, parts)), output.strip(), re.S), (command, output)


def main():
    tap = Tap()
    with Cluster(1) as cluster:
        for test in tests_of(globals()):
            tap.run(test, cluster.nodes[0])
    tap.finish()


main()
