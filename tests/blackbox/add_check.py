#!/usr/bin/env python3
"""Judges a history of add_clients.py.

usage: add_check.py [--plant] HISTORY

The revisions in the answers order the adds of a counter. Each answer must be the exact sum up to
there, and within its bounds. With --plant, each of some faults is put into a copy of the history,
and the check that is meant for it must notice it.
"""
import itertools
import json
import math
import operator
import sys
from collections.abc import Callable
from typing import Any

from txn_check import Violation, middle, require

Entry = dict[str, Any]
Check = Callable[[list[Entry]], str]
Plants = dict[Callable[[list[Entry]], None], str]
WRONG_SUM, WRONG_TOTAL = "an answer is not the sum of all adds up to it", "a counter is not the sum of its adds"
PASSED_BOUND, WRONG_REFUSAL = "an add has passed its bound", "an add was refused within its bounds"
WRONG_ORDER = "the order of two adds contradicts real time"


def is_within(request: Entry, number: int) -> bool:
    return request.get("min", -math.inf) <= number <= request.get("max", math.inf)


def check_sums(adds: list[Entry], total: Entry) -> None:
    number, latest_start = 0, -math.inf
    for add in adds:
        require(is_within(add, add["number"]), PASSED_BOUND, add)
        number += add["by"]
        require(add["number"] == number, WRONG_SUM, add, number)
        require(add["end"] >= latest_start, WRONG_ORDER, add)
        latest_start = max(latest_start, add["start"])
    require(total["number"] == number, WRONG_TOTAL, total, number)


def check_refusal(refusal: Entry, adds: list[Entry]) -> None:
    """It has seen every add that ended before it began, and none that began after it ended."""
    numbers = [0]
    for add in itertools.takewhile(lambda add: add["start"] <= refusal["end"], adds):
        if add["end"] < refusal["start"]:
            numbers.clear()
        numbers.append(add["number"])
    require(any(not is_within(refusal, number + refusal["by"]) for number in numbers), WRONG_REFUSAL, refusal, numbers)


def check(history: list[Entry]) -> str:
    adds, refusals, totals, unexpected = ([entry for entry in history if entry["kind"] == kind]
                                          for kind in ("add", "refusal", "total", "unexpected"))
    require(not unexpected, "a correct request was refused", *unexpected[:3])
    require(adds and refusals and totals, "the history lacks a kind of answer")
    adds.sort(key=operator.itemgetter("revision"))
    for total in totals:
        own = [add for add in adds if add["key"] == total["key"]]
        check_sums(own, total)
        for refusal in refusals:
            if refusal["key"] == total["key"]:
                check_refusal(refusal, own)
    return (f"{len(adds)} adds and {len(refusals)} refusals at a bound, "
            f"{sum(entry['replayed'] for entry in adds + refusals)} of them replayed")


def is_free_add(entry: Entry) -> bool:
    return entry["kind"] == "add" and "max" not in entry


def plant_lost_add(history: list[Entry]) -> None:
    middle(history, is_free_add)["by"] *= 2


def plant_doubled_last_add(history: list[Entry]) -> None:
    middle(history, lambda entry: entry["kind"] == "total")["number"] += 1


def plant_passed_bound(history: list[Entry]) -> None:
    add = middle(history, is_free_add)
    add["max"] = add["number"] - 1


def plant_wrong_refusal(history: list[Entry]) -> None:
    middle(history, lambda entry: entry["kind"] == "refusal")["by"] = 0


def plant_early_answer(history: list[Entry]) -> None:
    middle(history, is_free_add)["end"] = 0


PLANTS = {plant_lost_add: WRONG_SUM, plant_doubled_last_add: WRONG_TOTAL, plant_passed_bound: PASSED_BOUND,
          plant_wrong_refusal: WRONG_REFUSAL, plant_early_answer: WRONG_ORDER}


def find_planted(lines: list[str], judge: Check, plants: Plants) -> str:
    for plant, verdict in plants.items():
        history = [json.loads(line) for line in lines]
        plant(history)
        try:
            judge(history)
        except Violation as violation:
            if str(violation).startswith(verdict):
                continue
        raise Violation(f"{plant.__name__} was not noticed")
    return f"{len(plants)} faults planted and noticed"


def judge_file(judge: Check, plants: Plants) -> int:
    with open(sys.argv[-1]) as file:
        lines = file.readlines()
    try:
        print(find_planted(lines, judge, plants) if sys.argv[1] == "--plant" else judge(list(map(json.loads, lines))))
    except Violation as violation:
        print(violation)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(judge_file(check, PLANTS))
