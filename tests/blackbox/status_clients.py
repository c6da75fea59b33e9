#!/usr/bin/env python3
"""Reads and writes through each node during a fault, and judges /readyz and `dkvctl status` by the results.

usage: status_clients.py DKVCTL HOST:PORT...

The nodes are n1, n2 and so on. It ends when status_check.py is conclusive, or after DURATION_MAX_S. Standard output
gets a word for each judged statement, and standard error the violations, with which the exit code is 1.
"""
import http.client
import json
import os
import subprocess
import sys
import threading
import time
from functools import partial
from typing import Any, Callable, Optional

from status_check import SETTLE_S, Call, Observations, is_conclusive, judge, violations

DURATION_MAX_S = 3 * SETTLE_S
INTERVAL_S = 0.5
STALL_S = 0.5
# A slow node gives a request three times http.request_timeout.
REQUEST_TIMEOUT_S = 16
PROBE_TIMEOUT_S = 3

began = time.monotonic()


def now() -> float:
    return time.monotonic() - began


def succeeds(server: str, method: str, path: str, timeout_s: float = REQUEST_TIMEOUT_S) -> bool:
    connection = http.client.HTTPConnection(server, timeout=timeout_s)
    try:
        connection.request(method, path, b"x" if method == "PUT" else None)
        status = connection.getresponse().status
        return status < 300 or (status == 404 and path.startswith("/kv/"))
    except (OSError, http.client.HTTPException):
        return False
    finally:
        connection.close()


def take_report(dkvctl: str, servers: list[str]) -> Optional[dict[str, Any]]:
    """There is no report if no node answers."""
    done = subprocess.run([dkvctl, "--endpoints", ",".join(servers), "-o", "json", "status"], capture_output=True)
    return json.loads(done.stdout) if done.stdout else None


def record(calls: list[Call], ask: Callable[[], Any]) -> None:
    start, result = now(), ask()
    if result is not None:
        calls.append(Call(start, now(), result))


def keep_recording(calls: list[Call], ask: Callable[[], Any]) -> None:
    """Statements come one after another, so that one stall of a node cannot spoil several."""
    time.sleep(SETTLE_S)
    while True:
        record(calls, ask)
        time.sleep(INTERVAL_S)


def start_thread(function: Callable[..., None], *arguments: Any) -> None:
    threading.Thread(target=function, args=arguments, daemon=True).start()


def exit_on_exception(failure: Any) -> None:
    threading.__excepthook__(failure)
    os._exit(2)


def observe(dkvctl: str, servers: dict[str, str]) -> tuple[Observations, float]:
    seen = Observations(*({node: [] for node in servers} for _ in range(3)))
    start_thread(keep_recording, seen.reports, partial(take_report, dkvctl, list(servers.values())))
    for node, server in servers.items():
        start_thread(keep_recording, seen.readiness[node], partial(succeeds, server, "GET", "/readyz", PROBE_TIMEOUT_S))
    tick = 0.0
    while tick < DURATION_MAX_S and not is_conclusive(seen, list(judge(seen, tick))):
        for node, server in servers.items():
            start_thread(record, seen.reads[node], partial(succeeds, server, "GET", "/kv/status"))
            start_thread(record, seen.writes[node], partial(succeeds, server, "PUT", "/kv/status"))
        time.sleep(INTERVAL_S)
        previous, tick = tick, now()
        if tick - previous > INTERVAL_S + STALL_S:
            seen.stalls.append(Call(previous, tick, None))
    return seen, tick


def describe_statement(result: Any) -> str:
    if isinstance(result, bool):
        return "ready" if result else "unready"
    states = ", ".join(f"{row['name']} {row['role']} {row['state']}" for row in result["members"])
    return f"{result['health']}. {result['summary']} ({states})"


def describe_calls(calls: list[Call]) -> str:
    longest_s = max((call.end - call.start for call in calls if call.result), default=0)
    return "".join("+" if call.result else "-" for call in calls) + f" (the slowest success took {longest_s:.1f} s)"


def main() -> int:
    threading.excepthook = exit_on_exception
    seen, end = observe(sys.argv[1], {f"n{number}": server for number, server in enumerate(sys.argv[2:], 1)})
    judgements = list(judge(seen, end))
    for judgement in judgements:
        print(judgement.expected)
    found = violations(judgements)
    for one in found:
        print(f"{one.subject} after {one.statement.start:.0f} s: expected {one.expected}, "
              f"got {describe_statement(one.statement.result)}", file=sys.stderr)
    if found or not is_conclusive(seen, judgements):
        for node in seen.reads:
            for name, calls in ("reads", seen.reads), ("writes", seen.writes), ("probes", seen.readiness):
                print(f"{name} of {node}: {describe_calls(calls[node])}", file=sys.stderr)
        print(f"the machine stalled {len(seen.stalls)} times", file=sys.stderr)
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
