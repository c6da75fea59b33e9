"""A thread that begins, touches and reads sessions on all nodes, while the nodes are restarted."""
import concurrent.futures
import http.client
import itertools
import random
import threading
import time

from nodes import equal, wait_for

LONG_S, BRIEF_S = 3600, 1


class SessionLoad:
    claim = "long sessions have kept their deadlines, and brief ones have ended"

    def __init__(self, cluster):
        self.cluster, self.random, self.is_ended = cluster, random.Random(1), threading.Event()
        self.begun = {}  # It has the time before each long session's put.
        self.pool = concurrent.futures.ThreadPoolExecutor(1)
        self.work = self.pool.submit(self.run)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.is_ended.set()
        self.pool.shutdown()

    def ask(self, *request):
        def attempt():
            try:
                answer = self.random.choice(self.cluster.nodes).ask(*request)
            except (OSError, http.client.HTTPException):
                return None
            return answer.status < 500 and answer
        return wait_for(attempt, f"an answer to {request[:2]}")

    def run(self):
        for number in itertools.count():
            if self.is_ended.wait(0.05):
                return
            key, began = f"/kv/sessions/{number}", time.monotonic()
            assert self.ask("PUT", f"{key}?ttl={LONG_S}s", key).status in (201, 204)
            self.begun[key] = began
            assert self.ask("PUT", f"{key}-brief?ttl={BRIEF_S}s", key).status in (201, 204)
            earlier = self.random.choice(list(self.begun))
            equal(self.ask("POST", earlier + "?touch=1").status, 204, earlier)
            equal(self.ask("GET", earlier).body, earlier.encode())

    def await_progress(self):
        goal = len(self.begun) + 3
        wait_for(lambda: self.work.done() or len(self.begun) >= goal, "more sessions")
        assert not self.work.done(), self.work.exception()

    def check(self):
        self.is_ended.set()
        self.work.result()
        for key, began in self.begun.items():
            left_s = int(self.ask("GET", key).headers["Dkv-Expires-In"]) / 1000
            # A touch may add a quarter, and the clocks may differ by a little.
            assert LONG_S - (time.monotonic() - began) - 1 <= left_s <= LONG_S * 1.25, (key, left_s)
        wait_for(lambda: self.ask("GET", "/kv/?prefix=sessions/&count=1").json()["count"] == len(self.begun),
                 "the end of the brief sessions")
