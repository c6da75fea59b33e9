#!/usr/bin/env python3
"""Judges a history of append_clients.py.

usage: append_check.py [--plant] HISTORY

The revisions in the answers order the appends. The reader of a prefix must have seen exactly those,
in that order. With --plant, each of some faults is put into a copy of the history, and the check that
is meant for it must notice it.
"""
import itertools
import math
import operator
import sys

from add_check import Entry, judge_file
from txn_check import middle, require

WRONG_EVENT = "a reader has not seen the acknowledged events once and in order"
WRONG_ORDER = "the order of two appends contradicts real time"


def event_of(entry: Entry | None) -> tuple[str, str] | None:
    return (entry["key"], entry["value"]) if entry else None


def check(history: list[Entry]) -> str:
    appends, reads = ([entry for entry in history if entry["kind"] == kind] for kind in ("append", "read"))
    require(appends, "the history has no append")
    appends.sort(key=operator.itemgetter("order"))
    latest_start = -math.inf
    for append in appends:
        require(append["end"] >= latest_start, WRONG_ORDER, append)
        latest_start = max(latest_start, append["start"])
    for prefix in {entry["prefix"] for entry in history}:
        written, seen = ([entry for entry in entries if entry["prefix"] == prefix] for entries in (appends, reads))
        for append, read in itertools.zip_longest(written, seen):
            require(event_of(append) == event_of(read), WRONG_EVENT, append, read)
    return f"{len(appends)} appends"


def is_read(entry: Entry) -> bool:
    return bool(entry["kind"] == "read")


def plant_missed_event(history: list[Entry]) -> None:
    history.remove(middle(history, is_read))


def plant_doubled_event(history: list[Entry]) -> None:
    history.append(middle(history, is_read))


def plant_overwritten_event(history: list[Entry]) -> None:
    middle(history, is_read)["value"] = "another"


def plant_early_answer(history: list[Entry]) -> None:
    middle(history, lambda entry: not is_read(entry))["end"] = 0


PLANTS = {plant_missed_event: WRONG_EVENT, plant_doubled_event: WRONG_EVENT, plant_overwritten_event: WRONG_EVENT,
          plant_early_answer: WRONG_ORDER}

if __name__ == "__main__":
    sys.exit(judge_file(check, PLANTS))
