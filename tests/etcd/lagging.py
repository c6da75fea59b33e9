"""Watches and transactions on a follower that hears nothing from its peers for a moment."""
# needs: module:grpc module:etcd3 module:hpack
import contextlib
import itertools
import json
import socket
import threading
import time

from client import Grpc, etcd_error, prefix
from grpc_cluster import GrpcCluster, numbered
from messages import pb
from nodes import Tap, equal, free_port, tests_of, wait_for
from raw import WINDOW_LARGE, Connection, framed

# A watch waits so long for its barrier, and then makes do with what the node has.
BARRIER_WAIT_S = 1
NARROW = ["allow read first"]
WIDE = NARROW + ["allow read key/"]
# More than start in one turn of the loop, and more than half of etcd.max_watches.
MANY = 1100
numbers = itertools.count()


class Relay:
    """Passes the peers' connections on to a node while it is open."""

    def __init__(self, node):
        self.target, self.is_open = ("127.0.0.1", int(node.peer.split(":")[1])), threading.Event()
        self.listener = socket.create_server(("127.0.0.1", free_port()))
        node.cluster.peers = node.cluster.peers.replace(node.peer, "%s:%d" % self.listener.getsockname())
        self.is_open.set()
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while near := self.listener.accept()[0]:
            try:
                far = socket.create_connection(self.target)
            except OSError:
                near.close()
                continue
            for ends in (near, far), (far, near):
                threading.Thread(target=self.copy, args=ends, daemon=True).start()

    def copy(self, source, target):
        with contextlib.suppress(OSError):
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(1 << 16):
                self.is_open.wait()
                target.sendall(data)
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)


def summary(answer):
    if answer.canceled:
        reason = "compacted" if answer.compact_revision else answer.cancel_reason.split(": ")[-1]
        return "canceled", answer.watch_id, reason
    if answer.events:
        return "events", answer.watch_id, *(event.kv.value for event in answer.events)
    return "created" if answer.created else "progress", answer.watch_id


class Scene:
    """A new user has a stream with one watch on a follower. The key has the value `old` since `revision`."""

    def __init__(self, cleanup, rules):
        self.leader, self.name = cluster.leader(), f"user{next(numbers)}"
        follower = next(node for node in cluster.nodes if node is not self.leader)
        self.follower = follower
        self.relay, self.key, self.taken = relays[follower], b"key/" + self.name.encode(), 0
        cleanup.callback(self.relay.is_open.set)
        self.root = cleanup.enter_context(Grpc(self.leader.etcd, {"token": cluster.token}))
        secret = json.loads(self.change_user("PUT", rules=rules))["token"]
        self.revision = self.put(b"old")
        equal(follower.get(self.key.decode()), b"old")
        self.connection = cleanup.enter_context(Connection(follower.etcd, window=WINDOW_LARGE))
        self.stream = self.connection.open("Watch", end=False, headers={"token": secret})
        self.send(create_request={"key": b"first"})
        equal(self.receive(1), [("created", 0)])

    def change_user(self, verb, **fields):
        answer = self.leader.ask_settled(verb, "/access/tokens/" + self.name, fields or None)
        assert answer.status < 300, answer.body
        return answer.body

    def refusals(self):
        return self.follower.ask_settled("GET", "/node").json()["refused"]["rights"]

    def put(self, value):
        return self.root.call("Put", key=self.key, value=value).header.revision

    def send(self, count=1, **request):
        self.connection.send(self.stream, framed(pb.WatchRequest(**request)) * count)

    def resume(self, count=1):
        self.send(count, create_request={"key": self.key, "start_revision": self.revision})

    def receive(self, count):
        """The next answers, or fewer and the status of the stream."""
        self.connection.read_until(lambda: self.stream.ended or len(self.stream.messages()) >= self.taken + count)
        answers = [summary(answer) for answer in self.stream.messages()[self.taken:self.taken + count]]
        self.taken += len(answers)
        return answers if len(answers) == count else answers + [self.stream.status()]

    @contextlib.contextmanager
    def lag(self):
        """The follower has read all requests before it hears from its peers again."""
        self.relay.is_open.clear()
        yield
        self.connection.ping()
        self.connection.ping()
        self.relay.is_open.set()


def expect(wanted, play, rules=WIDE):
    """A wrong outcome counts unless a busy machine has made the lag outlast the barrier."""
    def attempt():
        with contextlib.ExitStack() as cleanup:
            scene = Scene(cleanup, rules)
            began = time.monotonic()
            outcome = play(scene)
            return (outcome == wanted or time.monotonic() - began < BARRIER_WAIT_S) and [outcome]
    equal(wait_for(attempt, wanted)[0], wanted)


def test_resumed_watches_are_confirmed_at_once_and_can_be_canceled():
    def play(scene):
        with scene.lag():
            scene.resume()
            answers = scene.receive(1)
            scene.resume()
            answers += scene.receive(1)
            scene.send(cancel_request={"watch_id": 1})
            answers += scene.receive(1)
        return answers + scene.receive(1)
    expect([("created", 1), ("created", 2), ("canceled", 1, ""), ("events", 2, b"old")], play)


def test_progress_follows_the_events_of_a_resumed_watch():
    def play(scene):
        with scene.lag():
            scene.resume()
            scene.send(progress_request={})
        return scene.receive(3)
    expect([("created", 1), ("events", 1, b"old"), ("progress", -1)], play)


def test_a_revoked_user_gets_no_event():
    def play(scene, verb, **fields):
        with scene.lag():
            scene.change_user(verb, **fields)
            scene.resume()
            scene.send(progress_request={})
        return scene.receive(2)
    expect([("created", 1), ("canceled", 1, "permission denied")],
           lambda scene: play(scene, "PUT", rules=NARROW, keep_secret=True))
    expect([("created", 1), etcd_error(14, "invalid auth token")], lambda scene: play(scene, "DELETE"))


def test_a_user_with_a_new_right_is_not_refused():
    def play(scene):
        before = scene.refusals()
        with scene.lag():
            scene.change_user("PUT", rules=WIDE, keep_secret=True)
            scene.resume()
        answers = scene.receive(1)
        if answers == [("created", 1)]:
            answers += scene.receive(1)
        return answers, scene.refusals() - before
    expect(([("created", 1), ("events", 1, b"old")], 0), play, NARROW)


def test_a_refusal_is_counted_once():
    def play(scene):
        before = scene.refusals()
        scene.resume()
        return scene.receive(1), scene.refusals() - before
    expect(([("canceled", -1, "permission denied")], 1), play, NARROW)


def test_a_watch_without_a_revision_shows_no_earlier_write():
    def play(scene):
        with scene.lag():
            # The barrier of this watch begins before the write, so it cannot serve the next.
            scene.send(create_request={"key": b"key/idle", "start_revision": scene.revision})
            answers = scene.receive(1)
            earlier = scene.put(b"earlier")
            scene.send(create_request={"key": scene.key})
        answers += scene.receive(1)
        can_resume = scene.stream.messages()[-1].header.revision >= earlier
        scene.put(b"later")
        return answers + scene.receive(1), can_resume
    expect(([("created", 1), ("created", 2), ("events", 2, b"later")], True), play)


def test_a_compaction_that_the_node_has_missed_cancels_the_watch():
    def play(scene):
        with scene.lag():
            scene.root.call("Compact", revision=scene.put(b"new"))
            scene.resume()
        return scene.receive(2)
    expect([("created", 1), ("canceled", 1, "compacted")], play)


def test_a_compaction_spares_a_watch_that_was_confirmed_with_nothing_to_catch_up():
    def play(scene):
        with scene.lag():
            # The node cannot tell this from a compaction that begins while its barrier travels to the leader.
            scene.put(b"new")
            scene.root.call("Compact", revision=scene.root.call("Put", key=b"other").header.revision)
            scene.send(create_request={"key": scene.key, "start_revision": scene.revision + 1})
        return scene.receive(2)
    expect([("created", 1), ("events", 1, b"new")], play)


def test_a_compaction_spares_a_waiter_that_has_joined_a_long_queue() -> None:
    def play(scene: Scene) -> object:
        name = scene.key + b"/"
        scene.root.call("Txn", success=[{"request_put": {"key": key}} for key in numbered(name, 40)])
        holder = {**prefix(name), "sort_target": "CREATE", "sort_order": "ASCEND", "limit": 1}
        join = pb.TxnRequest(success=[{"request_put": {"key": name + b"late"}}, {"request_range": holder}])
        with scene.lag():
            call = scene.connection.open("Txn", framed(join), headers={"token": cluster.token})
            wait_for(lambda: scene.root.call("Range", key=name + b"late").count, "the waiter's key")
            scene.root.call("DeleteRange", key=name + b"00000")
            # Unlike etcd's Compact, this hides the revisions from every read that begins later.
            equal(scene.leader.ask("POST", f"/compact?revision={scene.put(b'new')}").status, 200)
        if scene.connection.finish(call).status().code != 0:
            return call.status()
        found = call.messages()[0].responses[1].response_range
        return found.kvs[0].key.removeprefix(name), found.count
    expect((b"00000", 41), play)


def test_many_watches_start_after_those_of_a_client_that_has_left_are_freed():
    def resume_many(scene):
        for _ in range(MANY // 100):
            scene.resume(100)
            scene.connection.ping()

    def all_get_their_events():
        with contextlib.ExitStack() as cleanup:
            scene = Scene(cleanup, WIDE)
            with scene.lag():
                resume_many(scene)
            # A refusal takes the place of both answers.
            scene.connection.read_until(lambda: sum(2 if each.canceled else 1 for each in scene.stream.messages())
                                        > 2 * MANY)
            answers = [summary(answer) for answer in scene.stream.messages()[1:]]
        if len(answers) < 2 * MANY:
            return False
        ids = range(1, MANY + 1)
        equal(sorted(answers), [("created", each) for each in ids] + [("events", each, b"old") for each in ids])
        return True

    with contextlib.ExitStack() as cleanup:
        scene = Scene(cleanup, WIDE)
        scene.relay.is_open.clear()
        resume_many(scene)
    wait_for(all_get_their_events)


tap = Tap()
cluster = GrpcCluster(tap, 3, "trie", "[etcd]\nmax_watches = 2000", tokens=True)
relays = {node: Relay(node) for node in cluster.nodes}
with cluster:
    for test in tests_of(dict(globals())):
        tap.run(test)
tap.finish()
