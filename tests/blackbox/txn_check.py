#!/usr/bin/env python3
"""Judges a history of txn_clients.py.

usage: txn_check.py [--plant | --complete] HISTORY

The revisions in the answers order all transactions, so no search is needed. A model runs them in
that order, which gives the log of changes. Every answer, read of the past and watch must agree with
it, and the order must agree with real time. With --plant, each of some faults is put into a copy of
the history, and must be noticed. With --complete, no node may have answered `compacted`.
"""
import bisect
import collections
import json
import operator
import sys

LOCK = "t/lock"
RELATIONS = {"=": operator.eq, "!=": operator.ne, "<": operator.lt, ">": operator.gt}
Record = collections.namedtuple("Record", "value revision created")


class Violation(Exception):
    pass


def require(holds, text, *evidence):
    if not holds:
        raise Violation("\n  ".join([text, *map(json.dumps, evidence)]))


def revision_of(txn):
    return txn["answer"]["revision"]


def holds(condition, state):
    record = state.get(condition["key"])
    if "exists" in condition:
        return (record is not None) == condition["exists"]
    relation = RELATIONS[condition.get("is", "=")]
    if "value" in condition:
        return record is not None and relation(record.value, condition["value"])
    target = "revision" if "revision" in condition else "created"
    return relation(getattr(record, target) if record else 0, condition[target])


def run_branch(ops, state, revision):
    """Changes the state, and returns the results and the events."""
    results, events = [], []
    for op in ops:
        (name, what), = op.items()
        keys = sorted(key for key in state if key == what.get("key") or key.startswith(what.get("prefix", "\n")))
        if name == "get":
            results.append([(key, state[key].value, state[key].revision) for key in keys])
        elif name == "put":
            state[what["key"]] = Record(what["value"], revision, state[keys[0]].created if keys else revision)
            results.append(None)
            events.append((what["key"], what["value"]))
        else:
            results.append(len(keys))
            events += [(key, None) for key in keys if state.pop(key)]
    return results, sorted(events, key=operator.itemgetter(0))


def shown(result):
    if "items" in result:
        return [(item["key"], item["value"], item["revision"]) for item in result["items"]]
    return result.get("deleted")


def replay(txns):
    """Returns the events of each revision that changes something, and the state after it."""
    state, log = {}, {}
    for txn in txns:
        answer, revision = txn["answer"], revision_of(txn)
        # check_guards judges the conditions on the lock, whose expiry no client causes.
        succeeds = answer["succeeded"] if txn["fence"] else all(holds(c, state) for c in txn["txn"]["if"])
        require(answer["succeeded"] == succeeds, "a transaction took the wrong branch", txn, state)
        results, events = run_branch(txn["txn"]["then" if succeeds else "else"], state, revision)
        require(answer["results"] is not None or txn["writes"], "a read has no results", txn)
        require(answer["results"] is None or [shown(result) for result in answer["results"]] == results,
                "a transaction has wrong results", txn, results)
        if events:
            require(revision not in log, "two transactions have one revision", txn)
            log[revision] = (events, dict(state))
    return log


def check_real_time(txns, log):
    """A transaction sees every change that one which ended before its start has seen."""
    changes, newest = sorted(log), None
    ended = collections.deque(sorted(txns, key=operator.itemgetter("end")))
    for txn in sorted(txns, key=operator.itemgetter("start")):
        while ended[0]["end"] < txn["start"]:
            before = ended.popleft()
            newest = max(newest or before, before, key=revision_of)
        seen = revision_of(txn) - txn["writes"]
        require(newest is None or bisect.bisect(changes, revision_of(newest)) <= bisect.bisect(changes, seen),
                "the order contradicts real time", newest, txn)


def state_at(revision, changes, log):
    at = bisect.bisect(changes, revision)
    return log[changes[at - 1]][1] if at > 0 else {}


def check_past(reads, lists, log):
    changes = sorted(log)
    for page in lists:
        state = state_at(page["revision"], changes, log)
        wanted = [(key, record.value, record.revision) for key, record in sorted(state.items())]
        require(shown(page) == wanted, "a list of the past is wrong", page, wanted)
    for read in reads:
        record = state_at(read["revision"], changes, log).get(read["key"])
        require(read["value"] == (record.value if record else None), "a read of the past is wrong", read, record)


def check_watch(lines, log):
    """The first line of a session is its start. After that it has exactly the changes of the log."""
    changes = sorted(log)
    require(not lines[0]["events"], "a watch begins with events", lines[0])
    for before, line in zip(lines, lines[1:]):
        low, high = before["revision"], line["revision"]
        require(high > low or (high == low and not line["events"]), "a watch goes back or repeats", before, line)
        skipped = changes[bisect.bisect(changes, low):bisect.bisect_left(changes, high)]
        require(not skipped, "a watch has lost revisions", skipped, before, line)
        events = [(e["key"], e.get("value")) for e in line["events"] if e["key"] != LOCK]
        wanted = log[high][0] if high > low and high in log else []
        require(sorted(events, key=operator.itemgetter(0)) == wanted, "a watch has wrong events", line, wanted)
        for event in line["events"]:
            old = state_at(high - 1, changes, log).get(event["key"])
            previous = old and {"value": old.value, "revision": old.revision}
            require(event["key"] == LOCK or event.get("previous") == previous, "a previous value is wrong", line, old)


def check_fences(locks, guarded):
    """No holder writes once a later one has the lock. This needs no watch."""
    locks = sorted(locks, key=operator.itemgetter("fence"))
    fences = [lock["fence"] for lock in locks]
    for one, later in zip(locks, locks[1:]):
        require(one["fence"] < later["fence"], "two holders have one fencing token", one, later)
        require(later["end"] >= one["start"], "fencing tokens contradict real time", one, later)
        require(later["end"] >= min(one["release"], one["start"] + one["ttl"]), "two holders overlap", one, later)
    for txn in guarded:
        is_newest = bisect.bisect(fences, txn["fence"]) == bisect.bisect(fences, revision_of(txn))
        require(is_newest or not txn["answer"]["succeeded"], "a former holder has written", txn)


def check_guards(lines, locks, guarded):
    """Within a session, the lock's events agree with its holders and with their conditions."""
    events = [(line["revision"], e.get("value"), line["time"]) for line in lines for e in line["events"]
              if e["key"] == LOCK]
    revisions = [revision for revision, _, _ in events]
    first, last = lines[0]["revision"], lines[-1]["revision"]
    for one, following in zip(events, events[1:]):
        require((one[1] is None) != (following[1] is None), "the lock is taken or released twice", one, following)
    for lock in locks:
        if first < lock["fence"] <= last:
            at = bisect.bisect_left(revisions, lock["fence"])
            require(at < len(events) and events[at][:2] == (lock["fence"], lock["holder"]),
                    "a fencing token is not the revision that took the lock", lock)
            require(at + 1 == len(events) or events[at + 1][2] >= min(lock["release"], lock["start"] + lock["ttl"]),
                    "a lease has ended early", lock, events[at + 1:at + 2])
    for txn in guarded:
        if first < txn["fence"] and revision_of(txn) <= last:
            is_held = revisions[bisect.bisect(revisions, revision_of(txn)) - 1] == txn["fence"]
            require(txn["answer"]["succeeded"] == is_held, "a condition on a fencing token is wrong", txn)


def check_disturbances(disturbances):
    """Returns how many have met the lock."""
    met = 0
    for each in disturbances:
        answer = each["answer"]
        require(answer.get("code") in ("locked", "condition_failed") or answer.get("succeeded") is False
                or answer.get("deleted") == 0, "a put or the delete of a prefix has ended a lock", each)
        met += answer.get("code") == "locked" or "locks_left" in answer
    require(met > 0 or not disturbances, "no put and no delete has met the lock")
    return met


def check(history, is_complete=False):
    kinds = collections.defaultdict(list)
    sessions = collections.defaultdict(list)
    for entry in history:
        kinds[entry["kind"]].append(entry)
    for line in kinds["watch"]:
        sessions[line["session"]].append(line)
    require(not kinds["unexpected"], "a correct request was refused", *kinds["unexpected"][:3])
    for refusal in kinds["compacted"]:
        require(not is_complete, "a node has lost a part of the history", refusal)
    txns = sorted(kinds["txn"], key=lambda txn: (revision_of(txn), not txn["writes"]))
    guarded = [txn for txn in txns if txn["fence"]]
    log = replay(txns)
    check_real_time(txns, log)
    check_past(kinds["past"], kinds["list"], log)
    check_fences(kinds["lock"], guarded)
    met = check_disturbances(kinds["disturbance"])
    for lines in sessions.values():
        check_watch(lines, log)
        check_guards(lines, kinds["lock"], guarded)
    events = sum(len(line["events"]) for line in kinds["watch"])
    require(log and events and guarded and kinds["past"] and kinds["list"], "the history lacks a kind of request")
    return (f"{len(txns)} transactions, {sum(txn['replayed'] for txn in txns)} replayed; {len(kinds['past'])} reads "
            f"and {len(kinds['list'])} lists of the past, {len(kinds['compacted'])} compacted; "
            f"{events} events in {len(sessions)} watches; {len(kinds['lock'])} holders of the lock, "
            f"{sum(not txn['answer']['succeeded'] for txn in guarded)} of whose writes were fenced off; "
            f"{met} puts and deletes have left it alone")


def middle(history, matches):
    found = [entry for entry in history if matches(entry)]
    return found[len(found) // 2]


def has_changes(entry):
    return entry["kind"] == "watch" and any(event["key"] != LOCK for event in entry["events"])


def is_guarded_write(entry):
    return entry["kind"] == "txn" and entry["fence"] and entry["answer"]["succeeded"]


def plant_doubled_event(history):
    line = middle(history, has_changes)
    history.insert(history.index(line), line)


def plant_lost_event(history):
    middle(history, has_changes)["events"].clear()


def plant_wrong_branch(history):
    answer = middle(history, lambda entry: entry["kind"] == "txn" and not entry["fence"])["answer"]
    answer["succeeded"] = not answer["succeeded"]


def plant_stale_read(history):
    read = middle(history, lambda entry: entry["kind"] == "txn" and not entry["writes"])
    read["start"] = read["end"] = max(entry.get("end", 0) for entry in history) + 1


def plant_former_holder(history):
    fence = min(entry["fence"] for entry in history if entry["kind"] == "lock")
    middle(history, lambda entry: is_guarded_write(entry) and entry["fence"] > fence)["fence"] = fence


def plant_wrong_past(history):
    middle(history, lambda entry: entry["kind"] == "past")["value"] = "never written"


def plant_short_list(history):
    middle(history, lambda entry: entry["kind"] == "list" and entry["items"])["items"].pop()


def plant_wrong_previous(history):
    for event in middle(history, has_changes)["events"]:
        event["previous"] = {"value": "never written", "revision": 1}


def plant_deleted_lock(history):
    middle(history, lambda entry: entry["kind"] == "disturbance")["answer"] = {"deleted": 1}


def find_planted(lines):
    plants = [plant_doubled_event, plant_lost_event, plant_wrong_branch, plant_stale_read, plant_former_holder,
              plant_wrong_past, plant_short_list, plant_wrong_previous, plant_deleted_lock]
    for plant in plants:
        history = [json.loads(line) for line in lines]
        plant(history)
        try:
            check(history)
        except Violation:
            continue
        raise Violation(f"{plant.__name__} was not noticed")
    return f"{len(plants)} faults planted and noticed"


def main():
    with open(sys.argv[-1]) as file:
        lines = file.readlines()
    try:
        if sys.argv[1] == "--plant":
            print(find_planted(lines))
        else:
            print(check([json.loads(line) for line in lines], sys.argv[1] == "--complete"))
    except Violation as violation:
        print(violation)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
