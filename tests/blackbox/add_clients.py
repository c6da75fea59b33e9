#!/usr/bin/env python3
"""Clients that add to counters, and record what they are told.

usage: add_clients.py REQUESTS-PER-SECOND HOST:PORT...

The history goes to standard output, one JSON object in each line; add_check.py judges it. Every
add is repeated with its Idempotency-Key until it is answered. SIGTERM ends the run when no request
is pending. TEST_CA names a CA's file for TLS.
"""
import json
import os
import random
import sys
import time
import urllib.parse
from typing import Any

from txn_clients import Client, record, run_until_ended, serial

# The bounds are narrow, so that the clients often meet at them.
BOUNDS: dict[str, dict[str, int]] = {"n/free": {}, "n/bounded": {"min": 0, "max": 5}}
ADDERS = 4


class Settler(Client):
    def settle(self, method: str, path: str, body: bytes | None = None,
               headers: dict[str, str] | None = None) -> tuple[int, Any, bytes]:
        while (answer := self.ask(method, path, body, headers))[0] == 0:
            pass
        return answer


class Adder(Settler):
    def add(self) -> None:
        key, by = random.choice(list(BOUNDS)), random.choice([-4, -3, -2, -1, 1, 2, 3, 4])
        addition, once = {"key": key, "by": by, **BOUNDS[key]}, {"Idempotency-Key": f"add-{next(serial)}"}
        start, is_txn = time.monotonic(), random.random() < 0.3
        if is_txn:
            body = json.dumps({"then": [{"add": addition}]}).encode()
            status, headers, text = self.settle("POST", "/txn", body, once)
        else:
            query = urllib.parse.urlencode({"add": by, **BOUNDS[key]})
            status, headers, text = self.settle("POST", f"/kv/{key}?{query}", None, once)
        fields = {**addition, "start": start, "end": time.monotonic(), "replayed": "Dkv-Replayed" in headers}
        answer = json.loads(text) if status in (200, 409) else None
        if status == 200 and is_txn:
            record("add", **fields, number=int(answer["results"][0]["value"]), revision=answer["revision"])
        elif status == 200:
            record("add", **fields, number=answer, revision=int(headers["ETag"].strip('"')))
        elif status == 409 and answer["code"] == "out_of_bounds":
            record("refusal", **fields)
        else:
            record("unexpected", **fields, status=status, body=text.decode(errors="replace"))

    def read_total(self, key: str) -> None:
        status, _, text = self.settle("GET", "/kv/" + key)
        record("total", key=key, number=int(text) if status == 200 else 0)


def main() -> int:
    random.seed(os.environ.get("TEST_SEED", "1"))
    servers, pause = sys.argv[2:], ADDERS / float(sys.argv[1])
    has_worked = run_until_ended([Adder(servers, pause).add for _ in range(ADDERS)])
    for key in BOUNDS:
        Adder(servers, 0.05).read_total(key)
    return 0 if has_worked else 1


if __name__ == "__main__":
    sys.exit(main())
