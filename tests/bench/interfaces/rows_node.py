"""What requests of the REST API cost the node."""
import contextlib
import json
import random
import select
import subprocess
from pathlib import Path

from meters import Table, in_servers
from nodes import PATIENCE_S, WORK, Cluster, Node, equal, wait_for
from samples import settings, settings_below, size_text
from wire import Wire, txn_request, write


def transactions(table: Table, node: Node) -> None:
    for size, times in (10_000, 40), (100_000, 20), (1_000_000, 5):
        value = settings(random.Random(size), size)
        body = txn_request(node, [("key", value)]).body
        with Wire(node) as wire:
            put = in_servers([node.process], lambda: wire.ask("PUT", "/kv/key", value), times)
            txn = in_servers([node.process], lambda: wire.ask("POST", "/txn", body), times)
            table.compare(size_text(size), ("a PUT of the value", put), {"`POST /txn`": txn}, rounds=7)


def release(wire: Wire, path: str, grant: bytes) -> None:
    wire.ask("DELETE", f"{path}?fence={json.loads(grant)['fence']}")


def handovers(table: Table, node: Node, count: int) -> None:
    path = f"/lock/contended-{count}"
    with contextlib.ExitStack() as stack:
        poll, waiters = stack.enter_context(select.epoll()), {}

        def queue(waiter: Wire) -> None:
            waiter.request("POST", path + "?ttl=60s&wait=2m")

        def hand_over() -> None:
            (descriptor, _), = poll.poll(PATIENCE_S)
            release(waiters[descriptor], path, waiters[descriptor].answer())
            queue(waiters[descriptor])

        for _ in range(count + 1):
            queue(waiter := stack.enter_context(Wire(node)))
            waiters[waiter.sock.fileno()] = waiter
            poll.register(waiter.sock, select.EPOLLIN)
        wire = stack.enter_context(Wire(node))
        free = in_servers([node.process], lambda: release(wire, "/lock/a", wire.ask("POST", "/lock/a?ttl=60s")), 40)
        table.compare(f"{count:,}", ("a free lock", free),
                      {"handing a lock over, with so many waiters": in_servers([node.process], hand_over, 40)})


def renewals(table: Table, node: Node, count: int) -> None:
    with Wire(node) as wire:
        leases = [json.loads(wire.ask("POST", "/leases", b'{"ttl": "10m"}'))["id"] for _ in range(count)]
        put = in_servers([node.process], lambda: wire.ask("PUT", "/kv/key", b"1"), 20)
        renew = in_servers([node.process], lambda: wire.ask("POST", f"/leases/{leases.pop()}/renew"), 20)
        table.compare(f"{count:,}", ("a PUT", put), {"renewing one of so many leases": renew})


def put_beside_watches(node: Node, count: int) -> float:
    with contextlib.ExitStack() as stack:
        for number in range(count):
            watch = stack.enter_context(Wire(node))
            watch.request("GET", f"/watch?prefix=idle/{number}/")
            equal(stack.enter_context(watch.getresponse()).status, 200)
        wire = stack.enter_context(Wire(node))
        return in_servers([node.process], lambda: wire.ask("PUT", "/kv/key", b"1"), 50)()


def compare_storages(table: Table, lmdb: Node, redis: Node, server: subprocess.Popen) -> None:
    for count in 5_000, 50_000:
        prefix = f"stored-{count}/"
        values = settings_below(prefix, count, 100)
        write(lmdb, values)
        write(redis, values)
        for name, work, times in (("a list", lambda wire: list(wire.pages("/kv/?prefix=" + prefix)), 1),
                                  ("a get", lambda wire: wire.ask("GET", "/kv/" + next(iter(values))), 200)):
            with Wire(lmdb) as local, Wire(redis) as remote:
                baseline = in_servers([lmdb.process], lambda: work(local), times)
                both = in_servers([redis.process, server], lambda: work(remote), times)
                table.compare(f"{count:,}", ("`lmdb`", baseline),
                              {f"{name} on `redis`, with Redis's time and so many keys": both}, rounds=3)


def storages(table: Table, node: Node) -> None:
    socket = Path(WORK, "redis.sock")
    with subprocess.Popen(["redis-server", "--port", "0", "--unixsocket", socket, "--save", "", "--dir", WORK],
                          stdout=subprocess.DEVNULL) as server:
        try:
            wait_for(socket.exists, "Redis")
            with Cluster(1, "redis", f'[storage "redis"]\nserver = {socket}') as cluster:
                compare_storages(table, node, cluster.nodes[0], server)
        finally:
            server.terminate()


def measure(table: Table) -> None:
    with Cluster(1, "lmdb") as cluster:
        node = cluster.nodes[0]
        transactions(table, node)
        for count in 100, 1000:
            table.compare(f"{count:,}", ("no watches", lambda: put_beside_watches(node, 0)),
                          {"a PUT beside so many other watches": lambda: put_beside_watches(node, count)}, rounds=3)
        for count in 100, 1000:
            renewals(table, node, count)
        for count in 1, 100, 1000:
            handovers(table, node, count)
    with Cluster(1, "lmdb") as cluster:
        storages(table, cluster.nodes[0])
    table.flush("REST: the node's time")
