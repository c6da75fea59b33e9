#!/usr/bin/env python3
"""Clients that append events, and a reader for each prefix that follows them by cursor.

usage: append_clients.py REQUESTS-PER-SECOND HOST:PORT...

The history goes to standard output, one JSON object in each line; append_check.py judges it. Every
append is repeated with its Idempotency-Key until it is answered. SIGTERM ends the run when no
request is pending. TEST_CA names a CA's file for TLS.
"""
import json
import os
import random
import sys
import time
from typing import Any

from add_clients import Settler
from txn_clients import record, run_until_ended, serial

# The second prefix gets a key as from an import, so its numbers are ahead of the revisions.
PREFIXES = ["log/own/", "log/imported/"]
IMPORTED = PREFIXES[1] + "z-0000900000000000-0000"
WRITERS = 3


class Caller(Settler):
    def expect(self, wanted: int, method: str, path: str, body: bytes | None = None) -> Any:
        status, _, text = self.settle(method, path, body, {"Idempotency-Key": f"append-{next(serial)}"})
        assert status == wanted, (method, path, status, text)
        return json.loads(text or "null")


class Writer(Caller):
    def append(self) -> None:
        start, is_txn = time.monotonic(), random.random() < 0.3
        events = [{"prefix": random.choice(PREFIXES), "value": f"v{next(serial)}"} for _ in range(3 if is_txn else 1)]
        if is_txn:
            body = json.dumps({"then": [{"append": event} for event in events]})
            answer = self.expect(200, "POST", "/txn", body.encode())
        else:
            answer = self.expect(201, "POST", f"/kv/{events[0]['prefix']}?append=1", events[0]["value"].encode())
        for position, (event, result) in enumerate(zip(events, answer.get("results", [answer]), strict=True)):
            record("append", **event, key=result["key"], order=[answer["revision"], position], start=start,
                   end=time.monotonic())


class Reader(Caller):
    def __init__(self, servers: list[str], pause: float, prefix: str) -> None:
        super().__init__(servers, pause)
        self.prefix, self.cursor = prefix, IMPORTED if IMPORTED.startswith(prefix) else ""

    def follow(self) -> bool:
        """Returns whether there were events. Now and then it deletes all that it has read."""
        items = self.expect(200, "GET", f"/kv/?prefix={self.prefix}&after={self.cursor}&limit=20")["items"]
        for item in items:
            self.cursor = item["key"]
            record("read", prefix=self.prefix, key=item["key"], value=item["value"])
        if items and random.random() < 0.2:
            self.expect(200, "DELETE", f"/kv/?prefix={self.prefix}&to={self.cursor}%00")
        return bool(items)


def main() -> int:
    random.seed(os.environ.get("TEST_SEED", "1"))
    servers, pause = sys.argv[2:], (WRITERS + len(PREFIXES)) / float(sys.argv[1])
    Caller(servers, 0.05).expect(201, "PUT", "/kv/" + IMPORTED, b"imported")
    readers = [Reader(servers, pause, prefix) for prefix in PREFIXES]
    has_worked = run_until_ended([Writer(servers, pause).append for _ in range(WRITERS)]
                                 + [reader.follow for reader in readers])
    for reader in readers:
        while reader.follow():
            pass
    return 0 if has_worked else 1


if __name__ == "__main__":
    sys.exit(main())
