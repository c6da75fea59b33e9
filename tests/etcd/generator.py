"""Seeded random requests for the differential test. Their revisions are those of the reference."""
import random

from messages import pb

# Keys that are prefixes of each other, or have the lowest and the highest byte.
KEYS = [b"a", b"a\0", b"a\0\0", b"a/", b"a/1", b"a/2", b"a/2/x", b"a0", b"a\xff", b"a\xff\xff", b"ab", b"b", b"b/1",
        b"b\xfe", b"c", b"\x01", b"\xff", b"\xff\xff", b"/registry/pods/x", "kä y%2F".encode(), b"a" * 400]
VALUES = [b"", b"0", b"1", b"10", b"2", b"\0", b"\xff\xfe", b"value", b"v" * 300]
LEASE_IDS = [1, 2, 3, 77, 2**32, 2**63 - 1, -5]
# Go sorts up to 12 records by insertion. With more, etcd's order of equal ones is arbitrary.
KEY_COUNT = 12
FUTURE = 10**12
MAX_OPERATIONS = 128


def operations(txn):
    """The name and the request of each operation, also of the inner ones."""
    for op in list(txn.success) + list(txn.failure):
        name = op.WhichOneof("request")
        if name == "request_txn":
            yield from operations(op.request_txn)
        elif name:
            yield name, getattr(op, name)


def covers(request, key):
    if not request.range_end:
        return key == request.key
    return request.key <= key and (request.range_end == b"\0" or key < request.range_end)


class Generator:
    def __init__(self, seed, modern):
        """Without `modern`, requests are left out which etcd 3.4 treats otherwise than 3.7."""
        self.random = random.Random(seed)
        self.modern = modern
        self.keys = self.random.sample(KEYS, KEY_COUNT)
        # The test keeps these up to date.
        self.first = self.compacted = self.current = 0
        self.leases = []
        self.records = {}

    def chance(self, probability):
        return self.random.random() < probability

    def pick(self, *choices):
        return self.random.choice(choices)

    def key(self):
        return b"" if self.chance(0.005) else self.pick(*self.keys)

    def span(self):
        key = self.key() if self.chance(0.9) else self.pick(*KEYS)
        stem = key[:self.pick(1, 1, 2, 400)].rstrip(b"\xff") or b"a"
        other = self.pick(*KEYS)
        key, end = self.pick((key, b""), (key, b""), (key, b""), (b"\0", b"\0"), (key, b"\0"), (b"\0", other),
                             (stem, stem[:-1] + bytes([stem[-1] + 1])), (key, key + b"\0"), (key, other),
                             sorted([key, other]), sorted([key, other]))
        return {"key": key, "range_end": end}

    def revision(self):
        if self.chance(0.1):
            return self.pick(FUTURE, -1, self.compacted, self.compacted - 1, self.first - 1)
        return self.random.randint(max(self.compacted - 1, self.current - self.pick(2, 10, 100)), self.current)

    def lease(self):
        return self.pick(*self.leases) if self.leases and self.chance(0.9) else self.pick(0, *LEASE_IDS)

    def range(self):
        request = pb.RangeRequest(**self.span(), serializable=self.chance(0.3), keys_only=self.chance(0.2),
                                  count_only=self.chance(0.1))
        if self.chance(0.5):
            request.limit = self.pick(1, 1, 2, 3, 5, 100, -1, 2**63 - 1)
        if self.chance(0.3):
            request.revision = self.revision()
        if self.chance(0.4):
            request.sort_order, request.sort_target = self.random.randrange(3), self.random.randrange(5)
        if self.modern and self.chance(0.005):
            setattr(request, self.pick("sort_order", "sort_target"), 9)
        for name in "min_mod_revision", "max_mod_revision", "min_create_revision", "max_create_revision":
            if self.chance(0.08):
                setattr(request, name, self.revision())
        return request

    def put(self):
        request = pb.PutRequest(key=self.key(), prev_kv=self.chance(0.4), ignore_value=self.chance(0.08),
                                ignore_lease=self.chance(0.08))
        if not request.ignore_value or self.chance(0.1):
            request.value = self.pick(*VALUES)
        if self.chance(0.1 if request.ignore_lease else 0.3):
            request.lease = self.lease()
        # If neither the key nor the lease exists, etcd 3.4 names the key, and 3.7 the lease.
        if not self.modern and request.ignore_value and request.lease not in self.leases:
            request.lease = 0
        return request

    def large_put(self):
        return pb.PutRequest(key=self.key(), value=b"x" * 1_700_000)

    def delete(self):
        span = self.span() if self.chance(0.4) else {"key": self.key()}
        return pb.DeleteRangeRequest(**span, prev_kv=self.chance(0.5))

    def compare(self):
        target = self.random.randrange(5)
        field = ("version", "create_revision", "mod_revision", "value", "lease")[target]
        compare = pb.Compare(**self.span() if self.chance(0.3) else {"key": self.key()},
                             target=target, result=self.random.randrange(4))
        if self.chance(0.01):
            setattr(compare, self.pick("target", "result"), 9)
        if self.chance(0.05):
            # A missing operand, or one for another target, counts as zero.
            field = self.pick(None, "version", "value")
        if field and compare.key in self.records and self.chance(0.5):
            setattr(compare, field, getattr(self.records[compare.key], field))
        elif field == "value":
            compare.value = self.pick(*VALUES)
        elif field == "version":
            compare.version = self.pick(0, 0, 1, 2, 3, -1)
        elif field:
            setattr(compare, field, self.pick(0, self.lease() if field == "lease" else self.revision()))
        return compare

    def operation(self, depth, reads_only):
        if self.chance(0.003):
            return pb.RequestOp()
        if depth < 3 and self.chance(0.15):
            return pb.RequestOp(request_txn=self.any_txn(depth + 1, reads_only))
        if reads_only or self.chance(0.4):
            return pb.RequestOp(request_range=self.range())
        if self.chance(0.7):
            return pb.RequestOp(request_put=self.put())
        return pb.RequestOp(request_delete_range=self.delete())

    def any_txn(self, depth, reads_only):
        def branch():
            return [self.operation(depth, reads_only) for _ in range(self.pick(0, 1, 1, 2, 2, 3, 4))]
        return pb.TxnRequest(compare=[self.compare() for _ in range(self.pick(0, 1, 1, 1, 2, 3))],
                             success=branch(), failure=branch())

    def txn(self):
        txn = self.any_txn(0, self.chance(0.2))
        ops = list(operations(txn))
        deletes = [request for name, request in ops if name == "request_delete_range"]
        for name, request in ops:
            # A negative revision means the present, but in a transaction etcd calls it compacted.
            if name == "request_range" and request.revision < 0:
                request.revision = 0
            # etcd misses some duplicate keys, and then crashes if the record to keep is gone.
            if name == "request_put" and any(covers(delete, request.key) for delete in deletes):
                request.ignore_value = request.ignore_lease = False
        return txn

    def long_txn(self):
        """One at the limit of operations, or just beyond it."""
        def fill(txn, count):
            part = self.pick("compare", "success", "failure")
            item = {"key": self.keys[0]} if part == "compare" else {"request_range": {"key": self.keys[0]}}
            txn.MergeFrom(pb.TxnRequest(**{part: [item] * count}))
        txn, total = pb.TxnRequest(), MAX_OPERATIONS + self.pick(-1, 0, 1)
        inner = self.pick(0, 28)
        fill(txn, total - inner)
        if inner:
            fill(txn.success.add().request_txn, inner)
        return txn

    def compaction(self):
        return pb.CompactionRequest(revision=self.pick(0, *[self.revision()] * 9), physical=self.chance(0.5))

    def grant(self):
        ttl = self.pick(3600, 3600, 86400, 86400, 9 * 10**9, 9 * 10**9 + 1, self.pick(-1, 0, 1, 2, 3))
        return pb.LeaseGrantRequest(TTL=ttl, ID=self.pick(0, 0, 0, *LEASE_IDS))

    def watch(self):
        request = pb.WatchCreateRequest(**self.span(), prev_kv=self.chance(0.5), fragment=self.chance(0.2),
                                        progress_notify=self.chance(0.2),
                                        filters=self.pick([], [], [], [0], [1], [0, 1], [1, 1]),
                                        watch_id=self.pick(0, 0, 0, 1, 2, 5, 2**40))
        start = self.pick(0, self.current + 1, self.revision(), self.revision())
        # etcd 3.4 loses deletions at the revision of a compaction, and takes a negative revision.
        if self.modern or (start >= 0 and start != self.compacted):
            request.start_revision = start
        return request
