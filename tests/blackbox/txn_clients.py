#!/usr/bin/env python3
"""Clients that run transactions, hold a lock, disturb it and watch, and record what they are told.

usage: txn_clients.py REQUESTS-PER-SECOND HOST:PORT...

The history goes to standard output, one JSON object in each line; txn_check.py judges it. Every
transaction that writes is repeated with its Idempotency-Key until it is answered, so its revision is
always known. SIGTERM ends the run when no request is pending. TEST_CA names a CA's file for TLS.
With SPARE_LOCK, no client writes to the lock or deletes around it.
"""
import http.client
import itertools
import json
import os
import random
import signal
import ssl
import sys
import threading
import time

KEYS = [f"t/k{group}{number}" for group in range(3) for number in range(2)]
PREFIXES = ["t/k0", "t/k1", "t/k2", "t/k"]
LOCK = "t/lock"
LOCK_TTL = 1.0
WRITERS, HOLDERS, WATCHERS = 3, 2, 3
TIMEOUT = 7
PAGE = 4
TLS = "TEST_CA" in os.environ and ssl.create_default_context(cafile=os.environ["TEST_CA"])
NETWORK_ERRORS = (OSError, http.client.HTTPException)

ending = threading.Event()
output = threading.Lock()
serial = itertools.count(1)
newest_revision = 0


def record(kind, **fields):
    with output:
        print(json.dumps({"kind": kind, **fields}))


def old_revision():
    """Most of them have left the window."""
    return max(1, newest_revision - random.randrange(random.choice([50, newest_revision, newest_revision])))


def connect(server):
    if TLS:
        return http.client.HTTPSConnection(server, timeout=TIMEOUT, context=TLS)
    return http.client.HTTPConnection(server, timeout=TIMEOUT)


class Client:
    def __init__(self, servers, pause):
        self.servers, self.pause = servers, pause
        self.connection = None
        self.seen = {}

    def send(self, method, path, body=None, headers=None):
        if self.connection is None:
            self.connection = connect(random.choice(self.servers))
        self.connection.request(method, path, body, headers or {})
        return self.connection.getresponse()

    def move(self):
        if self.connection is not None:
            self.connection.close()
        self.connection = None

    def ask(self, method, path, body=None, headers=None):
        """Returns the status, headers and body, or the status 0 if the node could not serve."""
        time.sleep(random.uniform(0, 2 * self.pause))
        if random.random() < 0.05:
            self.move()
        try:
            response = self.send(method, path, body, headers)
            text = response.read()
            if response.status < 500 and response.status not in (408, 429):
                return response.status, response.headers, text
        except NETWORK_ERRORS:
            pass
        self.move()
        return 0, {}, b""

    def transact(self, txn, fence=None):
        global newest_revision
        writes = any("get" not in op for op in txn["then"] + txn["else"])
        headers = {"Idempotency-Key": f"txn-{next(serial)}"} if writes else {}
        start, status = time.monotonic(), 0
        while status == 0:
            status, answer_headers, text = self.ask("POST", "/txn", json.dumps(txn).encode(), headers)
        if status != 200:
            record("unexpected", request=txn, status=status, body=text.decode(errors="replace"))
            return
        answer = json.loads(text)
        record("txn", start=start, end=time.monotonic(), writes=writes, txn=txn, fence=fence, answer=answer,
               replayed="Dkv-Replayed" in answer_headers)
        newest_revision = max(newest_revision, answer["revision"])
        for result in answer["results"] or []:
            self.seen.update({item["key"]: item for item in result.get("items", [])})

    def condition(self):
        key = random.choice(KEYS)
        seen = self.seen.get(key, {"revision": 1, "value": ""})
        target = random.choice(["exists", "revision", "revision", "created", "value"])
        if target == "exists":
            return {"key": key, "exists": random.random() < 0.7}
        wanted = seen["value" if target == "value" else "revision"]
        return {"key": key, target: wanted, "is": random.choice(["=", "=", "!=", "<", ">"])}

    @staticmethod
    def gets(most):
        return [{"get": random.choice([{"key": random.choice(KEYS)}, {"prefix": random.choice(PREFIXES)}])}
                for _ in range(random.randint(0, most))]

    def branch(self):
        """No key is written twice in a branch, so each write is an event of its own."""
        cleared = random.choice(PREFIXES) if random.random() < 0.1 else None
        ops = self.gets(2) + ([{"delete": {"prefix": cleared}}] if cleared else [])
        for key in random.sample(KEYS, random.randint(0, 3)):
            if cleared is None or not key.startswith(cleared):
                put = {"put": {"key": key, "value": f"v{next(serial)}"}}
                ops.append(put if random.random() < 0.8 else {"delete": {"key": key}})
        random.shuffle(ops)
        return ops

    def ask_past(self, path, revision):
        """Returns the status and the body; the status is 0 if there is nothing to compare."""
        status, _, text = self.ask("GET", f"{path}revision={revision}")
        if status == 410:
            record("compacted", revision=revision, oldest=json.loads(text)["oldest_revision"])
        elif status not in (0, 200, 404):
            record("unexpected", request=f"{path} at {revision}", status=status, body=text.decode())
        return status if status in (200, 404) else 0, text

    def read_past(self):
        key, revision = random.choice(KEYS), old_revision()
        status, text = self.ask_past(f"/kv/{key}?", revision)
        if status != 0:
            record("past", key=key, revision=revision, value=text.decode() if status == 200 else None)

    def list_past(self):
        """Each page may come from another node."""
        revision, items = old_revision(), []
        while True:
            after = f"after={items[-1]['key']}&" if items else ""
            status, text = self.ask_past(f"/kv/?prefix=t/k&limit={PAGE}&{after}", revision)
            if status == 0:
                return
            page = json.loads(text)["items"]
            items += page
            if len(page) < PAGE:
                record("list", revision=revision, items=items)
                return

    def write(self):
        conditions = [self.condition() for _ in range(random.randint(0, 2))]
        choice = random.random()
        if choice < 0.6:
            self.transact({"if": conditions, "then": self.branch() or self.gets(1), "else": self.branch()})
        elif choice < 0.85:
            self.transact({"if": conditions, "then": [{"get": {"prefix": "t/k"}}], "else": self.gets(2)})
        elif newest_revision > 0:
            random.choice([self.read_past, self.list_past])()

    def hold(self):
        """Some holders stall beyond their TTL, and then try to write with their old fencing token."""
        holder, start = f"h{next(serial)}", time.monotonic()
        status, _, text = self.ask("POST", f"/lock/{LOCK}?ttl={LOCK_TTL * 1000:.0f}ms&wait=1s", holder.encode())
        if status != 200:
            if status not in (0, 409):
                record("unexpected", request="lock", status=status, body=text.decode())
            return
        fence, end = json.loads(text)["fence"], time.monotonic()
        for _ in range(random.randint(1, 3)):
            if random.random() < 0.1:
                ending.wait(1.5 * LOCK_TTL)
            put = {"put": {"key": random.choice(KEYS), "value": f"{holder}.{next(serial)}"}}
            self.transact({"if": [{"key": LOCK, "created": fence}], "then": [put], "else": []}, fence)
        record("lock", holder=holder, fence=fence, start=start, end=end, ttl=LOCK_TTL, release=time.monotonic())
        self.ask("DELETE", f"/lock/{LOCK}?fence={fence}")

    def disturb(self):
        """Writes to the lock if it is held, or deletes a prefix that has no other key."""
        put = {"if": [{"key": LOCK, "exists": True}], "then": [{"put": {"key": LOCK, "value": "data"}}]}
        request = random.choice([("PUT", f"/kv/{LOCK}", "data", {"If-Match": "*"}),
                                 ("PUT", f"/kv/{LOCK}?ttl=1h", "data", {"If-Match": "*"}),
                                 ("POST", "/txn", json.dumps(put)), ("DELETE", f"/kv/?prefix={LOCK[:-1]}")])
        status, _, text = self.ask(*request)
        if status != 0:
            record("disturbance", request=request, status=status, answer=json.loads(text or "{}"))


class Watcher(Client):
    """Resumes on another node after each end. A session lasts until no node has its position."""
    session, position, refusals = 0, None, 0
    lines_max = None

    def follow(self):
        since = "" if self.position is None else f"&since={self.position}"
        response = self.send("GET", f"/watch?prefix=t/&previous=1{since}")
        until = time.monotonic() + random.uniform(1, 10)
        lines = response if response.status != 410 else [response.read() + b"\n"]
        for text in itertools.islice(lines, self.lines_max):
            if not text.endswith(b"\n"):
                break
            line = json.loads(text)
            if "events" not in line:
                if line.get("code") == "compacted":
                    self.refusals += 1
                    record("compacted", revision=self.position, oldest=line["oldest_revision"])
                break
            if self.position is None or self.session is None:
                self.session = next(serial)
            record("watch", session=self.session, time=time.monotonic(), **line)
            self.position, self.refusals = line["revision"], 0
            if ending.is_set() or time.monotonic() > until:
                break
        response.close()

    def watch(self):
        try:
            self.follow()
        except NETWORK_ERRORS:
            pass
        self.move()
        if self.refusals >= 3 * len(self.servers):
            self.position, self.refusals = None, 0
        time.sleep(0.05)


class Replayer(Watcher):
    """Each session begins at an old revision, and ends after some lines."""
    lines_max = 100

    def replay(self):
        if not ending.wait(1) and newest_revision > 0:
            self.session, self.position = None, old_revision()
            self.watch()


def repeat(step):
    while not ending.is_set():
        step()


def run_until_ended(steps):
    """Repeats each step in a thread of its own until SIGTERM. Returns whether none has raised an exception."""
    failures = []
    signal.signal(signal.SIGTERM, lambda *_: ending.set())
    threading.excepthook = lambda failure: (failures.append(failure), threading.__excepthook__(failure))
    threads = [threading.Thread(target=repeat, args=(step,)) for step in steps]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    return not failures


def main():
    random.seed(os.environ.get("TEST_SEED", "1"))
    servers, pause = sys.argv[2:], (WRITERS + HOLDERS) / float(sys.argv[1])
    steps = [Client(servers, pause).write for _ in range(WRITERS)]
    steps += [Client(servers, pause).hold for _ in range(HOLDERS)]
    steps += [Watcher(servers, pause).watch for _ in range(WATCHERS)]
    if not os.environ.get("SPARE_LOCK"):
        steps.append(Client(servers, pause).disturb)
    steps.append(Replayer(servers, pause).replay)
    has_worked = run_until_ended(steps)
    # A write that took effect twice, or without an answer, would show in this last read.
    Client(servers, 0.05).transact({"if": [], "then": [{"get": {"prefix": "t/k"}}], "else": []})
    return 0 if has_worked else 1


if __name__ == "__main__":
    sys.exit(main())
