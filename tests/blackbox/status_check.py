"""Compares what a cluster says about itself with what its clients get. status_clients.py records both.

A statement is judged only if the clients' results have been the same from SETTLE_S before it until after it.
A stall of the machine or a changing fault therefore leaves statements unjudged, and makes none wrong.
"""
import math
from dataclasses import dataclass, field
from typing import Any, Iterator, NamedTuple, Optional

# Status and readiness follow a fault within this time (docs/reference/cluster.md).
SETTLE_S = 20
# A node whose reads succeed later than this may be ready or not.
READ_MAX_S = 5
# A node answers steadily if its answers are at most this far apart.
GAP_MAX_S = 3
# A single probe may meet a lost frame or a short stall of its node, so a violation takes several wrong statements.
WRONG_MIN, WRONG_AMONG = 3, 10


class Call(NamedTuple):
    start: float
    end: float
    result: Any


class Judgement(NamedTuple):
    subject: str
    # What the clients' results demand, in one word.
    expected: str
    is_right: bool
    statement: Call


@dataclass
class Observations:
    """Times count from the start of the clients. The dictionaries have a list for each node's name."""
    reads: dict[str, list[Call]]
    writes: dict[str, list[Call]]
    readiness: dict[str, list[Call]]
    reports: list[Call] = field(default_factory=list)
    stalls: list[Call] = field(default_factory=list)


def window(statement: Call) -> tuple[float, float]:
    return statement.start - SETTLE_S, statement.end + GAP_MAX_S


def is_mixed(calls: list[Call], statement: Call) -> bool:
    since, until = window(statement)
    return len({call.result for call in calls if since <= call.end <= until}) > 1


def steady_result(calls: list[Call], statement: Call, duration_max_s: float = math.inf) -> Optional[bool]:
    """Returns True if the calls kept succeeding around the statement, False if none succeeded, or else None."""
    since, until = window(statement)
    ended = [call for call in calls if since <= call.end <= until]
    successes = sorted(call.end for call in ended if call.result)
    if ended and not successes:
        return False
    longest_gap = max(later - earlier for earlier, later in zip([since, *successes], [*successes, until]))
    all_succeeded = all(call.result and call.end - call.start <= duration_max_s for call in ended)
    return True if all_succeeded and longest_gap <= GAP_MAX_S else None


def is_settled(seen: Observations, statement: Call, now: float) -> bool:
    has_stalled = any(stall.end >= statement.start and stall.start <= statement.end for stall in seen.stalls)
    return statement.start >= SETTLE_S and statement.end + GAP_MAX_S <= now and not has_stalled


def judge_report(seen: Observations, statement: Call) -> Iterator[Judgement]:
    report = statement.result
    writes = {steady_result(calls, statement) for calls in seen.writes.values()}
    is_unavailable = report["health"] == "unavailable"
    if True in writes:
        yield Judgement("headline", "available", not is_unavailable, statement)
    elif None not in writes:
        yield Judgement("headline", "unavailable", is_unavailable, statement)

    failing = [row for row in report["members"] if steady_result(seen.reads[row["name"]], statement) is False]
    for row in failing:
        yield Judgement(f"state of {row['name']}", "not_ok", row["state"] != "ok", statement)
    if failing:
        spare = (report["voters"] - 1) // 2 - sum(row["role"] in ("voter", "leader") for row in failing)
        yield Judgement("voters to lose", "fewer_spare", report["failures_tolerated"] <= max(spare, 0), statement)


def judge(seen: Observations, now: float) -> Iterator[Judgement]:
    for node, statements in seen.readiness.items():
        for statement in statements:
            answers = steady_result(seen.reads[node], statement, READ_MAX_S)
            # A node that keeps losing its leader fails some writes and probes, while its reads only wait.
            if answers and is_mixed(seen.writes[node], statement):
                continue
            if answers is not None and is_settled(seen, statement, now):
                yield Judgement(f"readiness of {node}", "ready" if answers else "unready",
                                statement.result == answers, statement)
    for statement in seen.reports:
        if is_settled(seen, statement, now):
            yield from judge_report(seen, statement)


def by_subject(judgements: list[Judgement]) -> dict[str, list[Judgement]]:
    return {subject: [one for one in judgements if one.subject == subject]
            for subject in sorted({one.subject for one in judgements})}


def violations(judgements: list[Judgement]) -> list[Judgement]:
    """Returns a wrong statement about each subject that has had too many."""
    found = []
    for group in by_subject(judgements).values():
        wrong = [place for place, one in enumerate(group) if not one.is_right]
        found += [group[last] for first, last in zip(wrong, wrong[WRONG_MIN - 1:]) if last - first < WRONG_AMONG][:1]
    return found


def is_conclusive(seen: Observations, judgements: list[Judgement]) -> bool:
    """The headline and each node's readiness were judged, and no subject's last statements are in doubt."""
    groups = {subject: [] for subject in ["headline", *(f"readiness of {node}" for node in seen.readiness)]}
    groups.update(by_subject(judgements))
    violated = {one.subject for one in violations(judgements)}
    return all(subject in violated or sum(one.is_right for one in group[-WRONG_MIN:]) == WRONG_MIN
               for subject, group in groups.items())
