"""An application that writes, uploads, reads, holds a lease and watches through one client, all at the same time."""
import itertools
import threading
import traceback

from deployment import IS_FULL
from nodes import equal, note

# A node gives up on a renewal after a part of the TTL, which is an upper bound on time.
TTL_S = 60 if IS_FULL else 300


class Failed(Exception):
    """A request has failed. `upstream` ends in the address of the node that a proxy has sent it to."""

    def __init__(self, text, upstream=None):
        super().__init__(text)
        self.upstream = upstream
        self.has_unknown_outcome = '"outcome":"unknown"' in text or "etcdserver: request timed out" in text


class Stopped(Exception):
    """The service was stopped while it repeated a request."""


def pieces_of(key, count):
    return [f"{key} {number}".ljust(4096, ".") for number in range(count)]


class Service:
    """A context manager. `failures` has the requests that have failed at a node that was not down."""

    def __init__(self, name, client, meets_elections):
        self.name, self.client, self.stem = name, client, name + "/"
        self.failures, self.is_stopping = [], threading.Event()
        self.written, self.watched = set(), set()
        self.meets_elections, self.excused_terms = meets_elections, {}
        self.revision, self.first_term = self.node_state("revision"), self.node_state("term")
        self.lease = self.commit(client.grant, TTL_S)
        self.commit(client.put, name + ".owner", name, self.lease)
        self.rounds = dict.fromkeys([self.write, self.upload, self.read, self.renew], 0)

    def node_state(self, field):
        return self.client.nodes[0].ask("GET", "/node").json()[field]

    def commit(self, write, *arguments):
        """Raft cannot tell the outcome of a write whose leader is deposed. A new term excuses one in each thread."""
        while True:
            try:
                return self.repeat(write, *arguments)
            except Failed as failure:
                if not (self.meets_elections and failure.has_unknown_outcome):
                    raise
                thread, term = threading.current_thread(), self.node_state("term")
                if term == self.excused_terms.get(thread, self.first_term):
                    raise
                self.excused_terms[thread] = term
                note(f"{self.name} repeats a write, whose outcome an election has left unknown")

    def write(self, number):
        self.store(self.client.put, f"{self.stem}small/{number}", str(number))

    def upload(self, number):
        key = f"{self.stem}large/{number}"
        self.store(self.client.upload, key, pieces_of(key, 4))

    def store(self, send, key, value):
        self.commit(send, key, value)
        self.written.add(key)
        equal(self.repeat(self.client.get, key), "".join(value))

    def read(self, _):
        equal(self.repeat(self.client.get, self.name + ".owner"), self.name, "the key on the lease")

    def renew(self, _):
        self.repeat(self.client.renew, self.lease)

    def follow(self):
        for revision, key in self.client.watch(self.stem, self.revision):
            assert revision > self.revision, f"the watch has {revision} after {self.revision}"
            self.revision = revision
            self.watched.add(key)
        raise Failed("the watch has ended")

    def may_fail(self, failure):
        return any(node.is_down and (failure.upstream or f":{node.port}").endswith(f":{node.port}")
                   for node in self.client.nodes)

    def repeat(self, request, *arguments):
        while not self.is_stopping.is_set():
            try:
                return request(*arguments)
            except Failed as failure:
                if not self.may_fail(failure):
                    raise
            self.is_stopping.wait(self.client.pause_s)
        raise Stopped

    def loop(self, activity):
        for number in itertools.count():
            activity(number)
            self.rounds[activity] += 1
            self.is_stopping.wait(self.client.pause_s)

    def start(self, work, *arguments):
        def run():
            try:
                work(*arguments)
            except Exception as error:
                if not self.is_stopping.is_set():
                    details = f"{arguments[0].__name__}: {error}" if isinstance(error, Failed) else None
                    self.failures.append(f"{self.name}: {details or traceback.format_exc()}")
        threading.Thread(target=run, daemon=True).start()

    def progress(self):
        """Returns a condition: each activity has begun and finished a round, and the watch has seen its writes."""
        wanted, keys = {activity: count + 2 for activity, count in self.rounds.items()}, set()

        def is_made():
            if not keys and all(self.rounds[activity] >= count for activity, count in wanted.items()):
                keys.update(self.written.copy())
            return bool(keys) and keys <= self.watched
        return is_made

    def __enter__(self):
        for activity in self.rounds:
            self.start(self.loop, activity)
        self.start(self.repeat, self.follow)
        return self

    def __exit__(self, *_):
        self.is_stopping.set()
