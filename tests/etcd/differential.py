"""Sends the same seeded random requests to a real etcd and to a follower of three nodes, and compares the answers.

SEEDS and STEPS say how many, STORAGE names the plugin, and ETCD the program to compare with. Odd seeds use gRPC,
even ones the gateway. Revisions are shown as the reference counts them.
"""
# needs: ETCD=etcd module:grpc module:etcd3 plugin:lmdb
# stages: gcc full:asan
import bisect
import collections
import contextlib
import copy
import itertools
import json
import os
import random

from client import HTTP_STATUS, Gateway, Grpc, Status, show
from etcd_cluster import real_etcd
from generator import FUTURE, Generator, covers
from grpc_cluster import GrpcCluster
from messages import pb
from mixed_cluster import redis
from nodes import WORK, Tap, wait_for

EVERYTHING = {"key": b"\0", "range_end": b"\0"}
RECORD_REVISIONS = {"create_revision", "mod_revision", "compact_revision"}
REQUEST_REVISIONS = {"revision", "start_revision", "create_revision", "mod_revision", "min_mod_revision",
                     "max_mod_revision", "min_create_revision", "max_create_revision"}
# A lease that is granted for less is revoked at once, because the two would not expire together.
LONG_TTL = 3600
MAX_WATCHES = 8


def walk(message):
    """The message and all that it contains."""
    yield message
    for field, value in message.ListFields():
        if field.message_type:
            for inner in value if field.label == field.LABEL_REPEATED else [value]:
                yield from walk(inner)


def version_of(address):
    with Gateway(address) as gateway:
        return tuple(map(int, json.loads(gateway.http("GET", "/version")[1])["etcdserver"].split(".")[:2]))


class Revisions:
    """Maps revisions. The reference's rise by one with each change; the subject's may have gaps."""

    def __init__(self, seed, first, first_of_subject):
        self.random = random.Random(seed)
        self.first = first
        self.changes = [first_of_subject]
        self.newest = first_of_subject

    def current(self):
        return self.first + len(self.changes) - 1

    def observe(self, reference, subject):
        """Takes the revisions in the headers of two answers."""
        if reference > self.current():
            assert reference == self.current() + 1, "somebody else writes to the reference"
            assert subject > self.newest, f"a change has the revision {subject}, after an answer with {self.newest}"
            self.changes.append(subject)
        assert not reference or subject in self.changes, f"a header has {subject}, at which no key has changed"
        self.newest = max(self.newest, subject)

    def to_subject(self, revision):
        if revision <= 0 or revision == FUTURE:
            return revision
        if revision < self.first:
            return self.changes[0] - 1
        return self.changes[revision - self.first] if revision <= self.current() else self.newest + 1

    def request_to_subject(self, request, compacted):
        request = copy.deepcopy(request)
        for message in walk(request):
            for field, value in message.ListFields():
                if field.name in REQUEST_REVISIONS:
                    setattr(message, field.name, self.equivalent(message, field.name, value, compacted))
        return request

    def equivalent(self, message, name, revision, compacted):
        """Reads and watches also get revisions from the gaps, which must mean the same."""
        if compacted < revision <= self.current() and self.random.random() < 0.5:
            if name == "start_revision":
                return self.to_subject(revision - 1) + 1
            if name == "revision" and isinstance(message, pb.RangeRequest):
                return self.to_subject(revision + 1) - 1
        return self.to_subject(revision)

    def state_at(self, revision):
        return revision and self.first + bisect.bisect_right(self.changes, revision) - 1

    def change_at(self, revision):
        """A revision at which nothing has changed is shown as negative, and so equals none."""
        state = self.state_at(revision)
        return state if self.to_subject(state) == revision else -revision

    def answer_to_reference(self, answer):
        answer = copy.deepcopy(answer)
        for message in walk(answer):
            for field, value in message.ListFields():
                if field.name == "revision":
                    message.revision = self.state_at(value)
                elif field.name in RECORD_REVISIONS:
                    setattr(message, field.name, self.change_at(value))
        return answer


def normalize(name, answer):
    """Removes what differs between any two servers."""
    if isinstance(answer, Status):
        return answer
    for message in walk(answer):
        if isinstance(message, pb.ResponseHeader):
            for field in "cluster_id", "member_id", "raft_term":
                setattr(message, field, min(getattr(message, field), 1))
    if name == "LeaseTimeToLive":
        # etcd takes them from a hash table.
        answer.keys.sort()
        if 0 <= answer.grantedTTL - answer.TTL < LONG_TTL / 2:
            answer.TTL = answer.grantedTTL
    elif name == "LeaseLeases":
        # They come in the order of their expiry, which depends on timing. etcd_services.py checks it.
        answer.leases.sort(key=lambda lease: lease.ID)
    return answer


def hide_leases(request, answer):
    """With keys_only, etcd 3.4 and dkv show the lease, and 3.7 only if it sorts by value."""
    for asked, found in ranges(request, answer):
        if asked.keys_only and asked.sort_target != pb.RangeRequest.VALUE:
            for record in found.kvs:
                record.lease = 0


def ranges(request, answer):
    """Each RangeRequest that was executed, with its RangeResponse."""
    if isinstance(request, pb.RangeRequest):
        yield request, answer
    elif isinstance(request, pb.TxnRequest):
        for op, result in zip(request.success if answer.succeeded else request.failure, answer.responses):
            if op.HasField("request_range"):
                yield op.request_range, result.response_range
            elif op.HasField("request_txn"):
                yield from ranges(op.request_txn, result.response_txn)


def place_of(event):
    return event.kv.mod_revision, event.kv.key


def joined(pieces):
    whole = pb.RangeResponse()
    for piece in pieces:
        whole.MergeFrom(piece.range_response)
    return whole


class Watch:
    """One watch on one server."""

    def __init__(self, request, stream):
        self.request, self.stream, self.id = request, stream, None
        self.events, self.end = [], None
        self.sent = self.compared = 0

    def take(self, answer):
        if answer.canceled:
            self.end = answer
        elif answer.events:
            assert answer.events[0].kv.mod_revision > self.sent, f"{show(answer)} comes after revision {self.sent}"
            self.sent = answer.events[-1].kv.mod_revision
            assert answer.header.revision >= self.sent, f"the header is older than the events: {show(answer)}"
            self.events += answer.events


class Watcher:
    """The watches on one server. They share a stream with gRPC; the gateway has one for each."""

    def __init__(self, name, client):
        self.name, self.client = name, client
        self.shared = client.stream("Watch") if isinstance(client, Grpc) else None
        self.watches = {}

    def read(self, stream, *timeout):
        answer = stream.receive(*timeout)
        assert not isinstance(answer, Status), f"a stream of watches ends with {answer}"
        if not answer.created and answer.watch_id != -1:
            self.watches[stream, answer.watch_id].take(answer)
        return answer

    def create(self, create):
        request = pb.WatchRequest(create_request=create)
        if self.shared:
            self.shared.send(request)
        watch = Watch(create, self.shared or self.client.stream("Watch", request))
        while not (answer := self.read(watch.stream)).created:
            pass
        if not answer.canceled:
            watch.id = answer.watch_id
            self.watches[watch.stream, watch.id] = watch
        elif not self.shared:
            watch.stream.close()
        return watch, answer

    def cancel(self, watch):
        if not self.shared:
            watch.stream.close()
        elif watch.end:
            # etcd keeps the id of a compacted watch in use until the client cancels it.
            self.shared.send(pb.WatchRequest(cancel_request={"watch_id": watch.id}))
        else:
            self.shared.send(pb.WatchRequest(cancel_request={"watch_id": watch.id}))
            self.wait(watch, lambda: watch.end)

    def wait(self, watch, condition):
        try:
            while not condition():
                self.read(watch.stream)
        except TimeoutError:
            raise AssertionError(f"{self.name} sends no more for the watch {show(watch.request)}, "
                                 f"after {show(watch.events[-3:])}") from None

    def progress(self, revision):
        """Asks as Kubernetes does, until a notice says that all up to the revision has been sent."""
        def has_arrived():
            self.shared.send(pb.WatchRequest(progress_request={}))
            try:
                while (answer := self.read(self.shared, 0.1)).watch_id != -1:
                    pass
            except TimeoutError:
                return False
            return answer.header.revision >= revision
        wait_for(has_arrived)

    def close(self):
        for stream in {stream for stream, _ in self.watches}:
            stream.close()


class Run:
    def __init__(self, seed, reference, subject, versions):
        self.seed, self.reference, self.subject = seed, reference, subject
        self.is_grpc = isinstance(subject, Grpc)
        self.subject_is_modern = versions[1] >= (3, 6)
        self.generator = Generator(seed, min(versions) >= (3, 6))
        self.step = 0
        self.revisions = Revisions(seed, self.reset(reference), self.reset(subject))
        self.generator.first = self.generator.compacted = self.generator.current = self.revisions.first
        self.watchers = Watcher("the reference", reference), Watcher("the subject", subject)
        # Each has the request with its first revision, and the Watch on each server.
        self.watches = []
        self.changes = collections.defaultdict(list)
        self.watch(pb.WatchCreateRequest(**EVERYTHING))
        self.journal = self.watches[0][1].events

    @staticmethod
    def reset(client):
        for lease in client.call("LeaseLeases").leases:
            client.outcome("LeaseRevoke", ID=lease.ID)
        client.call("Put", key=b"a")
        revision = client.call("DeleteRange", **EVERYTHING).header.revision
        client.call("Compact", revision=revision)
        return revision

    def compare(self, name, request, wanted, got):
        assert wanted == got, (f"seed {self.seed}, step {self.step}\nrequest:   {name} {show(request)}\n"
                               f"reference: {show(wanted)}\nsubject:   {show(got)}")

    def compare_answers(self, name, request, wanted, got):
        if not isinstance(got, Status):
            if not isinstance(wanted, Status):
                self.revisions.observe(wanted.header.revision, got.header.revision)
                self.generator.current = self.revisions.current()
            got = self.revisions.answer_to_reference(got)
            if self.generator.modern:
                hide_leases(request, got)
        self.compare(name, request, normalize(name, wanted), normalize(name, got))

    def for_subject(self, request):
        return self.revisions.request_to_subject(request, self.generator.compacted)

    def both(self, name, request):
        """Returns the answer of the reference, or None after an error."""
        got = self.subject.outcome(name, self.for_subject(request))
        if name == "LeaseGrant" and not request.ID and not isinstance(got, Status):
            assert got.ID > 0, f"a new lease has the id {got.ID}"
            request.ID = got.ID
        wanted = self.reference.outcome(name, request)
        self.compare_answers(name, request, wanted, got)
        # For status 9, etcd 3.4 and dkv answer 412, and 3.7 answers 400.
        if not self.is_grpc and isinstance(got, Status) and got.code != 9:
            self.compare(name, request, [self.reference.http_status] * 2,
                         [self.subject.http_status, HTTP_STATUS[got.code]])
        return None if isinstance(wanted, Status) else wanted

    def read_everything(self):
        answer = self.both("Range", pb.RangeRequest(**EVERYTHING))
        self.generator.records = {record.key: record for record in answer.kvs}

    def range_stream(self):
        if not self.is_grpc or not self.subject_is_modern:
            return
        request = self.generator.range()
        request.sort_target = 0
        refused = request.sort_order > 1 or any(f.name[:4] in ("min_", "max_") for f, _ in request.ListFields())

        def stream(client, request):
            try:
                return joined(client.pieces("RangeStream", request))
            except Status as status:
                return status
        got = stream(self.subject, self.for_subject(request))
        if self.generator.modern:
            self.compare_answers("RangeStream", request, stream(self.reference, request), got)
        elif not refused:
            self.compare_answers("RangeStream", request, self.reference.outcome("Range", request), got)

    def compact(self):
        # etcd reads prev_kv when it sends an event, which it cannot after a compaction.
        self.compare_events()
        # etcd may not yet have caught up with a watch that has no event, and would cancel it.
        for entry in [entry for entry in self.watches if not entry[1].events]:
            self.end_watch(entry)
        request = self.generator.compaction()
        if self.both("Compact", request):
            self.generator.compacted = request.revision

    def grant(self):
        answer = self.both("LeaseGrant", self.generator.grant())
        if answer and answer.TTL >= LONG_TTL:
            self.generator.leases.append(answer.ID)
        elif answer:
            self.reference.outcome("LeaseRevoke", ID=answer.ID)
            self.subject.outcome("LeaseRevoke", ID=answer.ID)

    def revoke(self):
        lease = self.generator.lease()
        if self.both("LeaseRevoke", pb.LeaseRevokeRequest(ID=lease)):
            self.generator.leases.remove(lease)

    def watch(self, request):
        if len(self.watches) >= MAX_WATCHES:
            self.cancel()
        if 0 < request.start_revision < self.generator.compacted:
            # The ids that a server chooses would depend on when it frees that of this watch.
            request.watch_id = 1000 + self.step
        theirs, wanted = self.watchers[0].create(request)
        ours, got = self.watchers[1].create(self.for_subject(request))
        self.compare_answers("Watch", request, wanted, got)
        if wanted.canceled:
            return
        if 0 < request.start_revision < self.generator.compacted:
            for watcher, watch in zip(self.watchers, (theirs, ours)):
                watcher.wait(watch, lambda: watch.end)
                # etcd has no revision in this header.
                watch.end.header.revision = 0
                watcher.cancel(watch)
            self.compare_answers("Watch", request, theirs.end, ours.end)
            return
        request.start_revision = request.start_revision or self.revisions.current() + 1
        request.key = request.key or b"\0"
        self.watches.append((request, theirs, ours))

    def cancel(self):
        self.compare_events()
        if len(self.watches) > 1:
            self.end_watch(self.generator.pick(*self.watches[1:]))

    def end_watch(self, entry):
        request, theirs, ours = entry
        self.watches.remove(entry)
        self.watchers[0].cancel(theirs)
        self.watchers[1].cancel(ours)
        self.compare_events_of(*entry)
        if self.is_grpc:
            self.compare_answers("cancel", request, theirs.end, ours.end)

    def compare_events(self):
        # etcd answers no progress request while a watch begins in the future.
        self.both("Put", pb.PutRequest(key=self.generator.keys[0]))
        for entry in [entry for entry in self.watches if entry[0].start_revision == FUTURE]:
            self.end_watch(entry)
        current = self.revisions.current()
        self.watchers[0].wait(self.watches[0][1], lambda: self.watches[0][1].sent == current)
        self.changes.clear()
        for event in self.journal:
            self.changes[place_of(event)].append(event)
        by_progress = self.is_grpc and self.subject_is_modern
        if by_progress:
            self.watchers[1].progress(self.revisions.to_subject(current))
        for request, theirs, ours in self.watches:
            # The journal only says how long to wait. What is compared comes from the servers.
            last = max((event.kv.mod_revision for event in self.journal
                        if event.kv.mod_revision >= request.start_revision and covers(request, event.kv.key)
                        and event.type not in request.filters and self.is_outcome(event)), default=0)
            self.watchers[0].wait(theirs, lambda: theirs.sent >= last)
            if not by_progress:
                self.watchers[1].wait(ours, lambda: ours.sent >= self.revisions.to_subject(last))
            self.compare_events_of(request, theirs, ours)

    def compare_events_of(self, request, theirs, ours):
        # A key that is deleted, put and deleted has two equal events, of which the last counts.
        last = {place_of(event): event for event in theirs.events[theirs.compared:] if self.is_outcome(event)}
        wanted = self.comparable(copy.deepcopy(event) for event in theirs.events[theirs.compared:]
                                 if last.get(place_of(event)) is event)
        got = self.comparable(map(self.revisions.answer_to_reference, ours.events[ours.compared:]))
        for pair in itertools.zip_longest(wanted, got):
            self.compare("an event of", request, *pair)
        theirs.compared, ours.compared = len(theirs.events), len(ours.events)

    def is_outcome(self, event):
        """For a key that a transaction changes twice, etcd has two events, and dkv only the last."""
        events = self.changes[place_of(event)]
        if len(events) < 2:
            return True
        has_never_existed = events[0].kv.version == 1 and events[-1].kv.version == 0
        return event.kv == events[-1].kv and not has_never_existed

    def comparable(self, events):
        events = list(events)
        for event in events:
            # dkv still has the record from before a compaction, or before a key was created again.
            is_recreated = event.kv.version == 1 and len(self.changes[place_of(event)]) > 1
            if is_recreated or event.kv.mod_revision == self.generator.compacted:
                event.ClearField("prev_kv")
        return events

    def run(self, steps):
        make, both = self.generator, self.both
        weights, actions = zip(
            (200, lambda: both("Range", make.range())),
            (30, self.range_stream),
            (60, self.read_everything),
            (220, lambda: both("Put", make.put())),
            (1, lambda: both("Put", make.large_put())),
            (40, lambda: both("DeleteRange", make.delete())),
            (250, lambda: both("Txn", make.txn())),
            (5, lambda: both("Txn", make.long_txn())),
            (10, self.compact),
            (35, self.grant),
            (15, self.revoke),
            (15, lambda: both("LeaseKeepAlive", pb.LeaseKeepAliveRequest(ID=make.lease()))),
            (25, lambda: both("LeaseTimeToLive", pb.LeaseTimeToLiveRequest(ID=make.lease(), keys=make.chance(0.7)))),
            (10, lambda: both("LeaseLeases", pb.LeaseLeasesRequest())),
            (40, lambda: self.watch(make.watch())),
            (10, self.cancel))
        for self.step in range(1, steps + 1):
            options = {"preserving_proto_field_name": make.chance(0.7), "use_integers_for_enums": make.chance(0.3)}
            self.reference.json_options = self.subject.json_options = options
            make.random.choices(actions, weights)[0]()
        self.read_everything()
        self.compare_events()


def run_seed(seed, kind, addresses, steps):
    with kind(addresses[0]) as reference, kind(addresses[1]) as subject:
        run = Run(seed, reference, subject, [version_of(address) for address in addresses])
        try:
            run.run(steps)
        finally:
            for watcher in run.watchers:
                watcher.close()


def the_nodes_have_the_same_data(cluster):
    def states():
        return {(state["applied_index"], state["digest"]) for state in (node.state() for node in cluster.nodes)}
    wait_for(lambda: len(found := states()) == 1 and found.pop()[1], "equal digests")


def main():
    tap, storage, steps = Tap(), os.environ.get("STORAGE", "lmdb"), int(os.environ.get("STEPS", 400))
    # No request may fail here, so a stall of the machine must not cause an election.
    conf = "[raft]\nelection_timeout = 5s\n[cluster]\nvalue_max = 1MiB\n"
    # Most reads and watches of the past then come from the files.
    conf += "[history]\nmax_size = 64KiB\ndisk_size = 256MiB\n"
    with contextlib.ExitStack() as servers:
        if storage == "redis":
            servers.enter_context(redis(WORK + "/redis.sock"))
            conf += f'[storage "redis"]\nserver = {WORK}/redis.sock\n'
        reference = servers.enter_context(real_etcd(os.environ["ETCD"]))
        cluster = servers.enter_context(GrpcCluster(tap, 3, storage, conf))
        addresses = reference, cluster.follower().etcd
        for seed in map(int, os.environ.get("SEEDS", "1 2 3 4").split()):
            kind = Grpc if seed % 2 else Gateway
            tap.run(run_seed, seed, kind, addresses, steps,
                    name=f"seed {seed}: {steps} requests over {kind.kind} get etcd's answers")
        tap.run(the_nodes_have_the_same_data, cluster)
    tap.finish()


main()
