"""The table of commits.sh marks what is worse beyond its noise and what was not measured, and nothing else."""
import contextlib
import io
import itertools
import random
from typing import Iterable

import rounds
from comparison import Comparison, Row, Series, table, unlikely_rank_sums
from nodes import Tap, equal, tests_of

RATE, COST = Row("rate", more_is_better=True), Row("cost")


def mark(row: Row, ratios: list[float]) -> str:
    return Comparison(row, Series(ratios), Series([1] * len(ratios))).mark()


def measured(head: Iterable[float], other: Iterable[float]) -> Comparison:
    """Runs twelve rounds on these rates, of which a negative one is a failure."""
    def run(prefix: str) -> rounds.Figures:
        figure = next(figures[prefix])
        assert figure >= 0, "refused"
        yield figure

    figures = {"head": iter(head), "other": iter(other)}
    sides = [rounds.Side("same commit", prefix) for prefix in figures]
    with contextlib.redirect_stderr(io.StringIO()):
        rounds.run(sides, [rounds.Measurement(run, [RATE])], [RATE], 12)
    return rounds.compare(*sides, [RATE])[0]


def test_critical_values_agree_with_an_enumeration() -> None:
    sums = sorted(map(sum, itertools.product(*((0, rank) for rank in range(1, 13)))))
    for alpha in 0.0001, 0.0005, 0.05:
        equal(unlikely_rank_sums(12, alpha), sums[int(alpha * len(sums))])


def test_only_the_bad_direction_is_marked() -> None:
    for ratio, marks in (0, ["WORSE", ""]), (0.95, ["WORSE", ""]), (1.005, ["", ""]), (1.05, ["", "WORSE"]):
        equal([mark(row, [ratio] * 12) for row in (RATE, COST)], marks, ratio)


def test_noise_alone_is_hardly_ever_marked() -> None:
    choices = random.Random(1)
    noises = [lambda: choices.gauss(100, 5), lambda: choices.paretovariate(1), lambda: choices.choice([1, 2])]
    marks = [measured(iter(noise, None), iter(noise, None)).mark() for noise in noises for _ in range(200)]
    assert marks.count("") >= len(marks) - 1


def test_a_loss_of_an_eighth_shows_through_noise() -> None:
    choices = random.Random(1)
    marks = [measured(iter(lambda: choices.gauss(88, 5), None), iter(lambda: choices.gauss(100, 5), None)).mark()
             for _ in range(100)]
    assert marks.count("WORSE") >= 95


def test_further_rounds_decide_a_row_with_a_stall() -> None:
    result = measured([88] * 24, [10] + [100] * 23)
    equal(result.cells(), ["rate", "88", "100", "0.88", "0.88 to 0.88", "24", "WORSE"])


def test_only_a_commit_in_doubt_gets_further_rounds() -> None:
    def run(prefix: str) -> rounds.Figures:
        yield next(figures[prefix])

    figures = {"head": itertools.repeat(88), "same": itertools.repeat(88), "stalled": iter([10] + [100] * 23)}
    sides = [rounds.Side(prefix, prefix) for prefix in figures]
    with contextlib.redirect_stderr(io.StringIO()):
        rounds.run(sides, [rounds.Measurement(run, [RATE])], [RATE], 12)
    equal([rounds.compare(sides[0], other, [RATE])[0].cells()[-2:] for other in sides[1:]],
          [["12", ""], ["24", "WORSE"]])


def test_too_few_rounds_do_not_look_fine() -> None:
    equal([mark(COST, ratios) for ratios in ([1], [2] * 10, [2] * 11)],
          ["too few rounds", "too few rounds", "WORSE"])


def test_a_second_failure_leaves_a_row_unmeasured() -> None:
    good, flaky = [1] * 12, [-1] + [1] * 11 + [-1, 1]
    equal(measured([-1] + good, good).cells()[-2:], ["12", ""])
    for sides in (flaky, good), (good, flaky), ([], []):
        assert "| NOT MEASURED |" in table("head", "other", [measured(*sides)])


tap = Tap()
for test in tests_of(dict(globals())):
    tap.run(test)
tap.finish()
