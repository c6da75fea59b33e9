"""What the tests of GET /watch?initial=1 share."""
import http.client
import json
import socket

from nodes import PATIENCE_S, equal, note, quote


def fill(node, prefix, count, value):
    step = max(1, min(128, 500_000 // (len(value) + 50)))
    for first in range(0, count, step):
        puts = [{"put": {"key": f"{prefix}{i:06}", "value": value}} for i in range(first, min(count, first + step))]
        equal(node.ask_settled("POST", "/txn", {"then": puts}).status, 200)


def listed(node, prefix, revision=0):
    keys, page = {}, {"next": ""}
    while "next" in page:
        query = f"prefix={prefix}&after={quote(page['next'])}" + (f"&revision={revision}" if revision else "")
        page = node.ask_settled("GET", "/kv/?" + query).json()
        keys.update((item["key"], item["value"]) for item in page["items"])
    return keys


def revision_of(node):
    return int(node.ask_settled("GET", "/kv/absent").headers["Dkv-Revision"])


def compact(node):
    node.put("other", "x")
    equal(node.ask_settled("POST", f"/compact?revision={revision_of(node)}").status, 200)


class Mirror:
    """The loop of the manual, one line at a time."""

    def __init__(self, node, query, since=0, sse=False, token=None):
        self.node, self.query, self.since, self.sse, self.token = node, query, since, sse, token
        self.keys, self.resets, self.longest, self.response = {}, [], 0, None
        self.interruptions = []  # the codes with which the node has ended the watch amid the keys
        self.connect()

    def connect(self):
        if self.response:
            self.response.close()
        headers = {"Connection": "close"}
        if self.sse:
            headers.update({"Accept": "text/event-stream", "Last-Event-ID": str(self.since)})
        if self.token:
            headers["Authorization"] = "Bearer " + self.token
        connection = http.client.HTTPConnection("127.0.0.1", self.node.port, timeout=PATIENCE_S)
        connection.connect()
        # Otherwise the kernel could buffer all keys for a reader that has stopped.
        connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 128 << 10)
        connection.request("GET", f"/watch?initial=1&{self.query}&since={0 if self.sse else self.since}", None, headers)
        self.response = connection.getresponse()
        equal(self.response.status, 200)

    def step(self):
        text = first = self.response.readline()
        if self.sse:
            text = self.response.readline().removeprefix(b"data: ")
            equal(self.response.readline(), b"\n")
        self.longest = max(self.longest, len(text))
        line = json.loads(text)
        if "events" not in line:
            return line
        assert not self.sse or first == b"id: %d\n" % line["revision"]
        if "reset" in line:
            self.keys = {}
            self.resets.append(line["reset"])
        for event in line["events"]:
            key = event.get("key") or event["key_b64"]
            assert line["revision"] or key not in self.keys, f"{key} comes twice"
            if event["type"] == "put":
                self.keys[key] = event.get("value")
            else:
                del self.keys[key]
        self.since = line["revision"]
        return line

    def until(self, condition):
        while not condition(line := self.step()):
            if "events" not in line:
                equal(line["status"], 503, line)
                note(f"a mirror reconnects after {line}")
                if not self.since:
                    self.interruptions.append(line["code"])
                revision_of(self.node)
                self.connect()
        return line

    def sync(self):
        self.until(lambda line: line.get("synced"))
        return self.keys

    def catch_up(self, prefix):
        """Follows all writes so far, and compares the result with the store."""
        mark = str(revision_of(self.node))
        self.node.put(prefix + "mark", mark)
        self.until(lambda _: self.since and self.keys.get(prefix + "mark") == mark)
        equal(self.keys, listed(self.node, prefix))
