"""What dkvctl costs, beside curl with the same requests."""
from pathlib import Path

import dkvctl
from meters import Table, of_curl, of_dkvctl
from nodes import WORK, Cluster, Node
from samples import mixed_below, settings_below, size_text
from wire import NEWEST, Request, newest_path, page_requests, write, write_requests


def single_keys(table: Table, node: Node) -> None:
    node.put("counter", "1")
    node.put("session", "1", "?ttl=10m")
    for name, request, args in (("get", Request(node, "/kv/counter"), ["counter"]),
                                ("put", Request(node, "/kv/counter", "PUT", b"1"), ["counter", "1"]),
                                ("add", Request(node, "/kv/counter?add=1", "POST"), ["counter"]),
                                ("touch", Request(node, "/kv/session?touch=1", "POST"), ["session"])):
        table.compare("1 B", ("curl", of_curl([request])), {f"`{name}`": of_dkvctl(node, name, *args)}, rounds=15)


def many_keys(table: Table, node: Node, count: int, size: int) -> None:
    prefix, exported = f"{count}x{size}/", Path(WORK, "exported")
    values, label, each = settings_below(prefix, count, size), f"{count:,}", f"of {size_text(size)} values"
    write(node, values)
    exported.write_text(dkvctl.run([node], "export", prefix).stdout)
    table.compare(label, ("curl gets the pages", of_curl(page_requests(node, f"/kv/?prefix={prefix}&leases=1"))), {
        f"`export` {each}": of_dkvctl(node, "export", prefix, lines=count),
        f"`list --values` {each}": of_dkvctl(node, "list", "--values", prefix, lines=count),
        f"`watch --initial` {each}": of_dkvctl(node, "watch", "--prefix", "--initial", "--count", count, prefix,
                                               lines=count),
        f"unchanged `apply` {each}": of_dkvctl(node, "apply", exported, says="Nothing differs")}, rounds=4)
    table.compare(label, ("curl writes them", of_curl(write_requests(node, values))),
                  {f"`import` {each}": of_dkvctl(node, "import", exported, says="Imported")}, rounds=3)


def newest_keys(table: Table, node: Node, count: int) -> None:
    prefix = f"log-{count}/"
    write(node, settings_below(prefix, count, 100))
    listing = of_dkvctl(node, "list", "--values", "--reverse", "--limit", NEWEST, prefix, lines=NEWEST)
    table.compare(f"{count:,}", ("curl", of_curl([Request(node, newest_path(prefix))])),
                  {f"`list` of the last {NEWEST} keys": listing}, rounds=15)


def changes(table: Table, node: Node, count: int) -> None:
    prefix = f"changed-{count}/"
    write(node, mixed_below(prefix, count, 1))
    table.compare(f"{count:,}", ("curl gets the pages", of_curl(page_requests(node, "/history/?prefix=" + prefix))),
                  {"`history` of mixed values": of_dkvctl(node, "history", "--prefix", prefix, lines=count)}, rounds=3)


def measure(table: Table) -> None:
    with Cluster(1, "lmdb") as cluster:
        single_keys(table, cluster.nodes[0])
        for count, size in (2, 1_000_000), (20, 1_000_000), (5_000, 100), (50_000, 100):
            many_keys(table, cluster.nodes[0], count, size)
        for count in 5_000, 50_000:
            newest_keys(table, cluster.nodes[0], count)
        for count in 2_000, 20_000:
            changes(table, cluster.nodes[0], count)
    table.flush("dkvctl: its own time")
