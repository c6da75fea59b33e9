"""What an operator's commands cost dkvctl and the nodes together, with mixed values."""
import itertools
from pathlib import Path

from meters import Meter, Table, of_curl, of_dkvctl, with_nodes
from nodes import WORK, Cluster, Node
from samples import mixed_below
from wire import Request, page_requests, write, write_requests

PREFIX = "shop/"


def compare(table: Table, nodes: list[Node], size: str, baseline: tuple[str, Meter], name: str, work: Meter,
            rounds: int = 3) -> None:
    table.compare(size, (baseline[0], with_nodes(nodes, baseline[1])), {name: with_nodes(nodes, work)}, rounds)


def history(table: Table, node: Node, count: int, key: str) -> None:
    """Each key has been written twice."""
    pages = page_requests(node, "/history/?prefix=" + PREFIX)
    compare(table, [node], f"{count:,}", ("curl gets the pages", of_curl(pages)),
            "`history --prefix`", of_dkvctl(node, "history", "--prefix", PREFIX, lines=2 * count))
    compare(table, [node], f"{count:,}", ("curl gets the key", of_curl([Request(node, "/kv/" + key)])),
            "`history` of one key", of_dkvctl(node, "history", key, lines=2), rounds=9)


def revert(table: Table, node: Node, states: dict[int, dict[str, bytes]]) -> None:
    """The baseline goes to the second state, and dkvctl goes back to the first."""
    (first, values), (_, later) = states.items()
    reads = [page_requests(node, f"/kv/?prefix={PREFIX}&leases=1&revision={revision}") for revision in states]
    compare(table, [node], f"{len(values):,}",
            ("curl lists both states, and writes one", of_curl(itertools.chain(*reads, write_requests(node, later)))),
            "`revert --prefix`", of_dkvctl(node, "revert", "--prefix", PREFIX, "--revision", first, says="Reverted"))


def backups(table: Table, node: Node, values: dict[str, bytes]) -> None:
    size, backup = f"{len(values):,}", Path(WORK, f"backup-{len(values)}")
    compare(table, [node], size, ("curl saves the backup", of_curl([Request(node, "/snapshot")], f"{backup}.curl")),
            "`snapshot save`", of_dkvctl(node, "snapshot", "save", backup))
    compare(table, [node], size, ("curl writes the keys", of_curl(write_requests(node, values))),
            "`snapshot restore`", of_dkvctl(node, "snapshot", "restore", backup))


def status(table: Table, nodes: list[Node], size: str, name: str) -> None:
    requests = [Request(nodes[0], "/cluster"), *(Request(node, "/node") for node in nodes)]
    compare(table, nodes, size, ("curl asks each member", of_curl(requests)), name,
            of_dkvctl(nodes[0], "status", lines=len(nodes)), rounds=9)


def measure(table: Table) -> None:
    for count in 2_000, 20_000:
        with Cluster(1, "lmdb") as cluster:
            node, (values, later) = cluster.nodes[0], (mixed_below(PREFIX, count, seed) for seed in (1, 2))
            states = {write(node, values): values, write(node, later): later}
            history(table, node, count, next(iter(values)))
            revert(table, node, states)
            status(table, [node], f"{count:,}", "`status`")
            backups(table, node, values)
    for members in 3, 7:
        with Cluster(members, "lmdb") as cluster:
            status(table, cluster.nodes, str(members), "`status` with so many members")
    table.flush("dkvctl and the nodes together, with so many keys of mixed values")
