"""Clients of etcd's gRPC API that work on the keys of clients.c, and record what they are told.

usage: grpc_clients.py [--serializable] CLIENTS REQUESTS-PER-SECOND KEYS HOST:PORT...

The history goes to standard output in the format and with the clock of clients.c, so that lincheck
judges both together. SIGTERM ends the run when no call is pending. --serializable plants a fault:
reads may be stale, and lincheck should say so. TEST_CA names a CA's file for TLS.
"""
import collections
import concurrent.futures
import os
import random
import re
import signal
import sys
import threading
import time

import grpc
from etcd3 import etcdrpc

FIRST_CLIENT = 2000  # Values begin with the client's number, and those of clients.c are lower.
PADDINGS = {0: 3000, 5: 1024}  # One value in ten has each, as in clients.c.
ABSENT = "-"
TIMEOUT = 6
CHANNEL_OPTIONS = [("grpc.enable_http_proxy", 0), ("grpc.enable_retries", 0), ("grpc.use_local_subchannel_pool", 1)]

# These errors promise that the call had no effect.
REFUSALS = {
    (grpc.StatusCode.UNAVAILABLE, "etcdserver: no leader"),
    (grpc.StatusCode.UNAVAILABLE, "etcdserver: server stopped"),
    (grpc.StatusCode.RESOURCE_EXHAUSTED, "etcdserver: too many requests"),
    (grpc.StatusCode.RESOURCE_EXHAUSTED, "etcdserver: mvcc: database space exceeded"),
}
TIMED_OUT = (grpc.StatusCode.UNAVAILABLE, "etcdserver: request timed out")
# The library reports a lost connection with one of these.
LOST = {grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED, grpc.StatusCode.CANCELLED,
        grpc.StatusCode.UNKNOWN}

Known = collections.namedtuple("Known", "value revision")
ending = threading.Event()
output = threading.Lock()


def known_of(kvs):
    if not kvs:
        return Known(ABSENT, 0)
    found = re.fullmatch(rb"(\d+\.\d+)(\.{%d}|\.{%d})?" % tuple(PADDINGS.values()), kvs[0].value)
    return Known(found[1].decode() if found else "damaged", kvs[0].mod_revision)


def connect(server):
    if "TEST_CA" not in os.environ:
        return grpc.insecure_channel(server, CHANNEL_OPTIONS)
    with open(os.environ["TEST_CA"], "rb") as ca:
        return grpc.secure_channel(server, grpc.ssl_channel_credentials(ca.read()), CHANNEL_OPTIONS)


class Client:
    def __init__(self, number, keys, servers, serializable):
        self.number, self.servers, self.serializable = number, servers, serializable
        self.known = {f"k{key}": Known(ABSENT, 0) for key in range(keys)}
        self.counts = collections.Counter()
        self.written = 0
        self.channel = self.kv = self.key = self.start = None

    def record(self, what):
        line = f"{self.number} {self.start} {time.monotonic_ns()} {self.key} {what}"
        with output:
            print(line)

    def move(self):
        if self.channel is not None:
            self.channel.close()
        self.channel = None

    def call(self, method, request, if_unknown=None):
        """Returns the answer, or None after recording what an error means."""
        self.start = time.monotonic_ns()
        try:
            answer = getattr(self.kv, method)(request, timeout=TIMEOUT)
            self.counts[method] += 1
            return answer
        except grpc.RpcError as error:
            status = code, text = error.code(), error.details() or ""
            if status in REFUSALS:
                self.counts["refused"] += 1
                self.record(f"refused {text.split(': ')[-1].replace(' ', '_')}")
            elif status != TIMED_OUT and (code not in LOST or text.startswith("etcdserver: ")):
                raise
            elif if_unknown is not None:
                self.counts["unknown"] += 1
                self.record(f"{if_unknown} unknown")
        self.move()
        return None

    def new_put(self):
        self.written += 1
        value = f"{self.number}.{self.written}"
        padded = value + "." * PADDINGS.get(self.written % 10, 0)
        return value, etcdrpc.PutRequest(key=self.key.encode(), value=padded.encode())

    def saw(self, kvs):
        self.known[self.key] = known_of(kvs)
        self.record(f"get {self.known[self.key].value}")

    def get(self):
        answer = self.call("Range", etcdrpc.RangeRequest(key=self.key.encode(), serializable=self.serializable))
        if answer is not None:
            self.saw(answer.kvs)

    def put(self):
        value, request = self.new_put()
        request.prev_kv = random.random() < 0.5
        answer = self.call("Put", request, f"put {value}")
        if answer is None:
            return
        old = known_of([answer.prev_kv] if answer.HasField("prev_kv") else [])
        self.record(f"cas {old.value} {value} done" if request.prev_kv else f"put {value} done")
        self.known[self.key] = Known(value, answer.header.revision)

    def txn(self):
        """Each value is written once, so a condition on its revision is one on the value."""
        old, (value, put), key = self.known[self.key], self.new_put(), self.key.encode()
        if old.value == ABSENT:
            compare = etcdrpc.Compare(key=key, target=etcdrpc.Compare.CREATE, create_revision=0)
        else:
            compare = etcdrpc.Compare(key=key, target=etcdrpc.Compare.MOD, mod_revision=old.revision)
        request = etcdrpc.TxnRequest(compare=[compare], success=[etcdrpc.RequestOp(request_put=put)],
                                     failure=[etcdrpc.RequestOp(request_range=etcdrpc.RangeRequest(key=key))])
        answer = self.call("Txn", request, f"cas {old.value} {value}")
        if answer is None:
            return
        self.record(f"cas {old.value} {value} {'done' if answer.succeeded else 'failed'}")
        if answer.succeeded:
            self.known[self.key] = Known(value, answer.header.revision)
        else:
            self.saw(answer.responses[0].response_range.kvs)

    def delete(self):
        answer = self.call("DeleteRange", etcdrpc.DeleteRangeRequest(key=self.key.encode()), "delete")
        if answer is not None:
            self.record(f"delete {'found' if answer.deleted else 'missing'}")
            self.known[self.key] = Known(ABSENT, 0)

    def step(self):
        if random.random() < 0.02:
            self.move()
        if self.channel is None:
            self.channel = connect(random.choice(self.servers))
            self.kv = etcdrpc.KVStub(self.channel)
            # A read comes first, or each write to a dead node would be an unknown outcome to search through.
            operation = self.get
        else:
            operation = random.choices([self.get, self.put, self.txn, self.delete], [5, 3, 3, 1])[0]
        # Conditions hold more often on the key that was just used.
        if self.key is None or random.random() < 0.7:
            self.key = random.choice(list(self.known))
        operation()

    def run(self, pause):
        while not ending.wait(random.uniform(0, 2 * pause)):
            self.step()
        self.move()
        return self.counts


def main():
    random.seed(os.environ.get("TEST_SEED", "1"))
    signal.signal(signal.SIGTERM, lambda *_: ending.set())
    serializable = sys.argv[1] == "--serializable"
    count, rate, keys, *servers = sys.argv[1 + serializable:]
    clients = [Client(FIRST_CLIENT + number, int(keys), servers, serializable) for number in range(int(count))]
    with concurrent.futures.ThreadPoolExecutor(len(clients)) as pool:
        counts = sum(pool.map(lambda client: client.run(len(clients) / float(rate)), clients), collections.Counter())
    print(*(f"{name} {number}" for name, number in sorted(counts.items())), file=sys.stderr)
    return 0 if counts["Range"] > 0 and counts["Put"] + counts["Txn"] > 0 else 1


if __name__ == "__main__":
    sys.exit(main())
