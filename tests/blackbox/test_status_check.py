"""The checker of status notices each wrong statement, and blames none on a busy machine."""
from nodes import Tap, equal, tests_of
from status_check import GAP_MAX_S, SETTLE_S, Call, Observations, is_conclusive, judge, violations

NODES = "n1", "n2", "n3"
END_S = 3 * SETTLE_S


def calls(result, since=0, until=END_S, duration=0.1):
    return [Call(second, second + duration, result) for second in range(since, until)]


def report(health, tolerated, failing=()):
    members = [{"name": node, "role": "voter", "state": "lagging" if node in failing else "ok"} for node in NODES]
    return {"health": health, "voters": len(NODES), "failures_tolerated": tolerated, "members": members}


def observed(failing, said):
    return Observations(*({node: calls(node not in failing) for node in NODES} for _ in range(3)), calls(said))


def wrong(seen):
    return [one.subject for one in violations(list(judge(seen, END_S)))]


def test_true_statements_are_judged_and_pass():
    for failing, health, tolerated in ((), "healthy", 1), (["n3"], "degraded", 0), (NODES, "unavailable", 0):
        seen = observed(failing, report(health, tolerated, failing))
        equal(wrong(seen), [])
        assert is_conclusive(seen, list(judge(seen, END_S)))
        assert not is_conclusive(seen, list(judge(seen, SETTLE_S)))


def test_wrong_reports_are_noticed():
    equal(wrong(observed(NODES, report("degraded", 0, NODES))), ["headline"])
    equal(wrong(observed(NODES[1:], report("unavailable", 0, NODES[1:]))), ["headline"])
    equal(wrong(observed(["n3"], report("healthy", 1))), ["state of n3", "voters to lose"])


def test_wrong_and_flapping_readiness_is_noticed():
    seen = observed(["n3"], report("degraded", 0, ["n3"]))
    seen.readiness = {"n1": calls(False), "n3": calls(True),
                      "n2": [call._replace(result=call.start % 2 == 0) for call in calls(True)]}
    equal(wrong(seen), [f"readiness of {node}" for node in NODES])


def test_rare_failures_of_a_probe_pass():
    seen = observed((), report("healthy", 1))
    seen.readiness["n1"] = [call._replace(result=call.start % 5 != 0) for call in calls(True)]
    equal(wrong(seen), [])


def test_a_node_whose_writes_have_mixed_results_may_fail_its_probes():
    seen = observed((), report("healthy", 1))
    seen.readiness["n1"] = seen.writes["n1"] = [call._replace(result=call.start % 10 > 2) for call in calls(True)]
    equal(wrong(seen), [])


def test_a_node_that_only_reads_must_be_ready():
    seen = observed((), report("healthy", 1))
    seen.readiness["n1"] = seen.writes["n1"] = calls(False)
    equal(wrong(seen), ["readiness of n1"])


def test_a_slow_node_must_be_ready():
    seen = observed((), report("healthy", 1))
    seen.reads["n1"], seen.readiness["n1"] = calls(True, duration=4), calls(False)
    equal(wrong(seen), ["readiness of n1"])


def test_a_statement_has_the_stated_time_to_follow():
    for delay, subjects in (SETTLE_S, []), (SETTLE_S + 3, ["readiness of n3"]):
        seen = observed(["n3"], report("degraded", 0, ["n3"]))
        seen.reads["n3"] = calls(True, until=5) + calls(False, since=5)
        seen.readiness["n3"] = calls(True, until=5 + delay) + calls(False, since=5 + delay)
        equal(wrong(seen), subjects)


def test_a_node_that_stalls_may_fail_its_probes():
    for stall in range(1, 4 * GAP_MAX_S):
        seen, end = observed((), report("healthy", 1)), SETTLE_S + stall
        seen.reads["n1"] = [call._replace(end=end) if SETTLE_S <= call.start < end else call for call in calls(True)]
        seen.readiness["n1"] = calls(True, until=SETTLE_S) + calls(False, SETTLE_S, end) + calls(True, since=end)
        equal(wrong(seen), [])


def test_nothing_is_judged_during_a_stall_of_the_machine():
    seen = observed(NODES, report("healthy", 1))
    seen.stalls = calls(None)
    equal(list(judge(seen, END_S)), [])


tap = Tap()
for test in tests_of(dict(globals())):
    tap.run(test)
tap.finish()
