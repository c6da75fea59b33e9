"""Decides whether HEAD is worse in a row, and prints the table.

Each round gives a ratio. Their centre is the Hodges-Lehmann estimate, and their noise is the confidence interval of
Wilcoxon's signed-rank test. These assume no distribution, so they also hold for latencies, elections and counts.
"""
import dataclasses
import itertools
import math
import statistics
from typing import Iterable

# Twenty rows are tested up to twice, so chance alone marks less than one table in fifty.
MARK_ALPHA = 0.0005
DOUBT_ALPHA = 0.05
# Some rows have no noise at all, and a few bytes must not mark them.
TOLERANCE = 1.01
# This stands in for a figure of zero, which has no logarithm.
TINY = 1e-9


@dataclasses.dataclass(frozen=True)
class Row:
    name: str
    more_is_better: bool = False


@dataclasses.dataclass
class Series:
    """The figures of one build in one row, by round."""
    figures: list[float] = dataclasses.field(default_factory=list)
    failures: int = 0

    def has_failed(self) -> bool:
        """A stall of the machine can fail requests, so one round may be repeated."""
        return self.failures > 1

    def __str__(self) -> str:
        if self.has_failed() or not self.figures:
            return "-"
        median = statistics.median(self.figures)
        return f"{median:,.0f}" if median >= 100 else f"{median:.3g}"


def unlikely_rank_sums(rounds: int, alpha: float) -> int:
    """How many of the smallest sums of signed ranks together have at most this probability."""
    ways = [1]
    for rank in range(1, rounds + 1):
        ways = [a + b for a, b in zip(ways + [0] * rank, [0] * rank + ways)]
    return sum(total / 2**rounds <= alpha for total in itertools.accumulate(ways))


class Comparison:
    def __init__(self, row: Row, head: Series, other: Series) -> None:
        self.row, self.head, self.other = row, head, other
        self.ratios = [max(a, TINY) / max(b, TINY) for a, b in zip(head.figures, other.figures)]
        self.means = sorted(math.sqrt(a * b) for a, b in itertools.combinations_with_replacement(self.ratios, 2))
        self.is_measured = bool(self.ratios) and not head.has_failed() and not other.has_failed()
        self.has_enough_rounds = unlikely_rank_sums(len(self.ratios), MARK_ALPHA) > 0

    def interval(self, alpha: float) -> tuple[float, float]:
        """With too few rounds, this is the range of the ratios."""
        rank = max(unlikely_rank_sums(len(self.ratios), alpha), 1)
        return self.means[rank - 1], self.means[-rank]

    def is_worse(self, alpha: float) -> bool:
        low, high = self.interval(alpha)
        return high < 1 / TOLERANCE if self.row.more_is_better else low > TOLERANCE

    def is_in_doubt(self) -> bool:
        return not self.mark() and self.is_worse(DOUBT_ALPHA)

    def mark(self) -> str:
        if not self.is_measured:
            return "NOT MEASURED"
        if not self.has_enough_rounds:
            return "too few rounds"
        return "WORSE" if self.is_worse(MARK_ALPHA) else ""

    def cells(self) -> list[str]:
        ratio = noise = "-"
        if self.is_measured:
            ratio, noise = f"{statistics.median(self.means):.2f}", "%.2f to %.2f" % self.interval(MARK_ALPHA)
        return [self.row.name, str(self.head), str(self.other), ratio, noise, str(len(self.ratios)), self.mark()]


def table(head: str, other: str, comparisons: Iterable[Comparison]) -> str:
    lines = [["", head, other, "ratio", "with noise", "rounds", "result"], *(each.cells() for each in comparisons)]
    widths = [max(map(len, column)) for column in zip(*lines)]
    lines.insert(1, ["-" * width for width in widths])
    return "\n".join("| " + " | ".join(map(str.ljust, line, widths)) + " |" for line in lines)
