"""Measures the CPU time of some work and of its baseline, and collects their ratios in a table."""
import ctypes
import os
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path

import dkvctl
from nodes import WORK, Node
from wire import Request

# A meter does its work once, and returns the CPU time in seconds.
Meter = Callable[[], float]
Work = Callable[[], object]


def clock_of(process: subprocess.Popen) -> int:
    """Unlike the files in /proc, this clock also counts threads that have ended."""
    clock = ctypes.c_int()
    error = ctypes.CDLL(None).clock_getcpuclockid(process.pid, ctypes.byref(clock))
    assert error == 0, os.strerror(error)
    return clock.value


def on_clocks(clocks: Sequence[int], work: Work, times: int) -> Meter:
    def measure() -> float:
        before = sum(map(time.clock_gettime, clocks))
        for _ in range(times):
            work()
        return (sum(map(time.clock_gettime, clocks)) - before) / times
    return measure


def in_python(work: Work, times: int = 1) -> Meter:
    return on_clocks([time.CLOCK_PROCESS_CPUTIME_ID], work, times)


def in_servers(servers: Iterable[subprocess.Popen], work: Work, times: int = 1) -> Meter:
    return on_clocks([clock_of(server) for server in servers], work, times)


def with_nodes(nodes: Sequence[Node], client: Meter) -> Meter:
    """Adds the time that the nodes spend meanwhile."""
    def measure() -> float:
        own: list[float] = []
        return in_servers((node.process for node in nodes), lambda: own.append(client()))() + own[0]
    return measure


def of_program(command: Sequence[object], says: str = "", output: object = os.devnull) -> Meter:
    """The program must succeed, and write `says` to standard error."""
    def measure() -> float:
        with open(str(output), "wb") as printed, tempfile.TemporaryFile("w+", dir=WORK) as errors:
            child = subprocess.Popen(list(map(str, command)), env=dkvctl.environment(), stdin=subprocess.DEVNULL,
                                     stdout=printed, stderr=errors)
            _, child.returncode, usage = os.wait4(child.pid, 0)
            errors.seek(0)
            said = errors.read()
        assert child.returncode == 0 and says in said, (command, said)
        return usage.ru_utime + usage.ru_stime
    return measure


def of_dkvctl(node: Node, *args: object, says: str = "", lines: int = 0) -> Meter:
    """A first run shows that it prints so many lines. The others print to /dev/null, so that no disk counts."""
    command, output = dkvctl.command([node], *args), Path(WORK, "output")
    if lines:
        of_program(command, says, output)()
        assert output.read_bytes().count(b"\n") >= lines, command
    return of_program(command, says)


def of_curl(requests: Iterable[Request], output: object = os.devnull) -> Meter:
    """One process sends all requests, with one connection to each node."""
    folder, sections = Path(tempfile.mkdtemp(dir=WORK)), []
    for number, request in enumerate(requests):
        lines = [f'url "{request.node.url}{request.path}"', f"request {request.method}", "fail", 'noproxy "*"']
        if request.body:
            (folder / str(number)).write_bytes(request.body)
            lines.append(f'data-binary "@{folder / str(number)}"')
        sections.append("\n".join(lines))
    (folder / "curlrc").write_text("\nnext\n".join(sections) + "\n")
    return of_program(["curl", "--disable", "--silent", "--show-error", "--config", folder / "curlrc"], output=output)


def with_two_digits(number: float) -> str:
    return format(float(f"{number:.2g}"), ",g")


class Table:
    """It has a row for each work and baseline, whose cells list one figure for each size."""

    def __init__(self) -> None:
        self.rows: dict[tuple[str, str], list[tuple[str, float, float]]] = {}

    def compare(self, size: str, baseline: tuple[str, Meter], works: dict[str, Meter], rounds: int = 5) -> None:
        """They take turns, and the cheapest round of each counts, because other programs only ever add time."""
        meters = [baseline[1], *works.values()]
        floor, *costs = (min(column) for column in zip(*([meter() for meter in meters] for _ in range(rounds))))
        for name, cost in zip(works, costs):
            self.rows.setdefault((name, baseline[0]), []).append((size, cost / floor, cost * 1000))

    def flush(self, title: str) -> None:
        print(f"| **{title}** | | | | |")
        for (work, baseline), figures in self.rows.items():
            sizes, ratios, costs = zip(*figures)
            cells = sizes, [f"{ratio:.1f}" for ratio in ratios], map(with_two_digits, costs)
            print(f"| {work} | {baseline} |", *(f"{'; '.join(cell)} |" for cell in cells), flush=True)
        self.rows.clear()
