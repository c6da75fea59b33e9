"""What the Python package costs its program, beside http.client with the same requests."""
import contextlib
import json
import random

import dkv
from meters import Table, in_python
from nodes import Cluster, Node, equal
from samples import settings, settings_below, size_text
from wire import NEWEST, Wire, newest_path, write

BARE = "`http.client`"
BARE_JSON = "`http.client`, `json.loads`"


def single_keys(table: Table, node: Node, client: dkv.Client) -> None:
    for size, times in (100, 200), (100_000, 40), (1_000_000, 8):
        value = settings(random.Random(size), size)
        with Wire(node) as wire:
            table.compare(size_text(size), (BARE, in_python(lambda: wire.ask("PUT", "/kv/key", value), times)),
                          {"`put`": in_python(lambda: client.put("key", value), times)})
            table.compare(size_text(size), (BARE, in_python(lambda: wire.ask("GET", "/kv/key"), times)),
                          {"`get`": in_python(lambda: client.get("key"), times)}, rounds=9)


def counters_and_sessions(table: Table, node: Node, client: dkv.Client) -> None:
    node.put("session", "1", "?ttl=10m")
    with Wire(node) as wire:
        for name, path, call in (("`add`", "/kv/counter?add=1", lambda: client.add("counter")),
                                 ("`touch`", "/kv/session?touch=1", lambda: equal(client.touch("session"), True))):
            table.compare("1 B", (BARE, in_python(lambda: wire.ask("POST", path), 100)), {name: in_python(call, 100)})


def newest_keys(table: Table, node: Node, client: dkv.Client, count: int) -> None:
    prefix = f"log-{count}/"
    write(node, settings_below(prefix, count, 100))
    with Wire(node) as wire:
        bare = in_python(lambda: json.loads(wire.ask("GET", newest_path(prefix))), 100)
        listing = in_python(lambda: equal(len(client.list(prefix, reverse=True, limit=NEWEST)), NEWEST), 100)
        table.compare(f"{count:,}", (BARE_JSON, bare), {f"`list` of the last {NEWEST} keys": listing})


def bare_list(wire: Wire, prefix: str) -> int:
    return len([item for _, page in wire.pages(f"/kv/?prefix={prefix}&leases=1") for item in page["items"]])


def bare_mirror(node: Node, prefix: str) -> int:
    values = {}
    with Wire(node) as wire:
        wire.request("GET", f"/watch?initial=1&prefix={prefix}")
        with wire.getresponse() as stream:
            while not (line := json.loads(stream.readline())).get("synced"):
                values |= {event["key"]: event["value"].encode() for event in line["events"]}
    return len(values) + len(line["events"])


def mirror(client: dkv.Client, prefix: str) -> int:
    with contextlib.closing(client.mirror(prefix)) as states:
        return len(next(states))


def many_keys(table: Table, node: Node, client: dkv.Client, count: int, size: int) -> None:
    prefix, each = f"{count}x{size}/", f"of {size_text(size)} values"
    write(node, settings_below(prefix, count, size))
    with Wire(node) as wire:
        table.compare(f"{count:,}", (BARE_JSON, in_python(lambda: equal(bare_list(wire, prefix), count))),
                      {f"`list` {each}": in_python(lambda: equal(len(client.list(prefix)), count))}, rounds=4)
    table.compare(f"{count:,}", (BARE_JSON, in_python(lambda: equal(bare_mirror(node, prefix), count))),
                  {f"a complete `mirror` {each}": in_python(lambda: equal(mirror(client, prefix), count))}, rounds=4)


def measure(table: Table) -> None:
    with Cluster(1, "lmdb") as cluster, dkv.Client(cluster.nodes[0].url) as client:
        single_keys(table, cluster.nodes[0], client)
        counters_and_sessions(table, cluster.nodes[0], client)
        for count, size in (2, 1_000_000), (20, 1_000_000), (5_000, 100), (50_000, 100):
            many_keys(table, cluster.nodes[0], client, count, size)
        for count in 5_000, 50_000:
            newest_keys(table, cluster.nodes[0], client, count)
    table.flush("Python: the program's time")
