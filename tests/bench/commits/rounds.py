"""Takes the builds through their measurements in turn, and collects the figures."""
import collections
import contextlib
import dataclasses
import sys
from typing import Callable, Generator

from comparison import Comparison, Row, Series

Figures = Generator[float, None, None]


@dataclasses.dataclass
class Measurement:
    """`run` takes the prefix of a build, starts new nodes, and yields a figure for each row in order."""
    run: Callable[[str], Figures]
    rows: list[Row]

    def take(self, prefix: str, wanted: set[Row]) -> dict[Row, float]:
        last = max(map(self.rows.index, wanted))
        with contextlib.closing(self.run(prefix)) as figures:
            return {row: next(figures) for row in self.rows[:last + 1]}


@dataclasses.dataclass
class Side:
    """Two sides can have the same build, and still share no figure."""
    name: str
    prefix: str
    series: dict[Row, Series] = dataclasses.field(default_factory=lambda: collections.defaultdict(Series))
    failures: list[str] = dataclasses.field(default_factory=list)

    def measure(self, measurement: Measurement, rows: set[Row]) -> None:
        while wanted := {row for row in measurement.rows if row in rows and not self.series[row].has_failed()}:
            try:
                figures = measurement.take(self.prefix, wanted)
            except Exception as error:
                self.fail(wanted, f"{type(error).__name__}: {error}")
                continue
            for row in wanted:
                self.series[row].figures.append(figures[row])
            return

    def fail(self, rows: set[Row], cause: str) -> None:
        names = "; ".join(sorted(row.name for row in rows))
        self.failures.append(f"{self.name} failed in a round of [{names}]: {cause}")
        print(self.failures[-1], file=sys.stderr)
        for row in rows:
            self.series[row].failures += 1


def compare(head: Side, other: Side, rows: list[Row]) -> list[Comparison]:
    return [Comparison(row, head.series[row], other.series[row]) for row in rows]


def run_rounds(turns: list[tuple[Side, set[Row]]], measurements: list[Measurement], count: int) -> None:
    """The sides of a measurement run back to back, so that they meet the machine in the same state."""
    for number in range(count):
        print(f"round {number + 1} of {count}", file=sys.stderr)
        for measurement in measurements:
            due = collections.deque((side, rows) for side, rows in turns if rows.intersection(measurement.rows))
            due.rotate(-number)
            for side, rows in due:
                side.measure(measurement, rows)


def run(sides: list[Side], measurements: list[Measurement], rows: list[Row], count: int) -> None:
    """The first side is HEAD."""
    head, *others = sides
    run_rounds([(side, set(rows)) for side in sides], measurements, count)
    doubts = [{each.row for each in compare(head, other, rows) if each.is_in_doubt()} for other in others]
    if doubtful := set().union(*doubts):
        print("further rounds for:", "; ".join(row.name for row in rows if row in doubtful), file=sys.stderr)
        run_rounds([(head, doubtful), *zip(others, doubts)], measurements, count)
