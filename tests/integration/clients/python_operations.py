"""Counters, sessions, ranges and reads of many keys with both clients of contrib/python."""
# needs: module:h11
# stages: gcc
import datetime
import enum
import inspect
import random
from unittest import mock

from nodes import PATIENCE_S, Cluster, Tap, equal, tests_of
from python_lib import CLIENTS, Relay, dkv, raises, run_with


def through(*relays):
    return Client([relay.url for relay in relays], timeout=PATIENCE_S)


def fill(keys):
    for first in range(0, len(keys), 100):
        client.txn([], [dkv.put(key, key) for key in keys[first:first + 100]])


def ttl_ms_of(key):
    return node.ask("GET", "/leases/" + client.get(key).lease).json()["ttl_ms"]


def test_add_keeps_its_bounds():
    equal([client.add("n"), client.add("n", 9, max=10), client.add("n", -10, min=0), client.add("n", 2**63 - 1)],
          [1, 10, 0, 2**63 - 1])
    for call in (lambda: client.add("n"), lambda: client.add("n", -1, max=0),
                 lambda: client.txn([], [dkv.put("beside", "x"), dkv.add("none", -1, min=0)])):
        with raises(dkv.OutOfBounds, code="out_of_bounds", may_have_applied=False):
            call()
    equal([result.value for result in client.txn([], [dkv.add("m", 2), dkv.get("beside"), dkv.add("m")]).results],
          [2, None, 3])
    with raises(dkv.ConditionFailed):
        client.add("m", if_revision=0)
    client.put("text", "007")
    with raises(dkv.Error, code="not_a_number"):
        client.add("text")
    for name, wrong in ("n", 1.5), ("n", True), ("min", "0"), ("max", 1.0):
        for add in client.add, dkv.add:
            with raises(TypeError, name + " must be an int"):
                add("m", **{name: wrong})


def test_an_add_whose_answer_gets_lost_counts_once():
    relay = Relay(node)
    relay.cuts = [0]
    equal((through(relay).add("once", 5), client.get("once").value), (5, b"5"))
    relay.cuts = [0]
    with raises(dkv.OutOfBounds, may_have_applied=False):
        through(relay).add("once", max=5)
    equal(relay.cuts, [])


def test_a_condition_compares_an_int_as_a_number():
    client.put("highest", "10")
    equal([bool(client.txn([dkv.compare("highest", ">", value=nine)], [])) for nine in (9, "9")], [True, False])
    with raises(TypeError, "float"):
        dkv.compare("highest", value=9.5)


def test_a_session_is_touched_and_keeps_its_lease_until_it_expires():
    client.put("session", "1", ttl=600)
    lease = client.get("session").lease
    client.put("session", "2", lease="keep")
    client.txn([], [dkv.put("session", "3", lease="keep")])
    equal((client.touch("session"), client.touch("absent"), client.get("session").lease), (True, False, lease))
    with raises(dkv.Error, code="not_found", may_have_applied=False):
        client.put("absent", "x", lease="keep")
    since = client.put("session", "permanent")
    with raises(dkv.Error, code="no_lease"):
        client.touch("session")
    client.delete("session")
    client.put("session", "short", ttl=0.1)
    with client.watch("session", since=since) as changes:
        equal([next(changes).events[0].expired for _ in range(3)], [False, False, True])


def test_a_ttl_is_set_renewed_by_a_read_and_told():
    revision = client.put("told", "0")
    equal(client.get("told").expires_in, None)
    equal((client.touch("told", ttl=datetime.timedelta(hours=1)), client.touch("absent", ttl=1)), (True, False))
    item = client.get("told", touch=True)
    equal((item.value, item.expires_in, item, client.get("absent", touch=True)), (b"0", 3600, client.get("told"), None))
    assert 1800 < client.get("told").expires_in <= 4500
    for key, is_timed in ("told", True), ("absent", False):
        try:
            client.add(key, max=0)
        except dkv.OutOfBounds as error:
            assert 1800 < error.expires_in <= 4500 if is_timed else error.expires_in is None
        else:
            raise AssertionError("the add has passed its bound")
    with raises(ValueError, "exclude each other"):
        client.get("told", touch=True, revision=revision)


def test_ranges_agree_with_a_sorted_list():
    rng, keys = random.Random(1), [f"r/{number:04}" for number in range(2100)] + ["r/\udcff"]
    fill(keys)
    revision = client.put("s", "beyond")
    for start, end, limit in [(None, None, None), ("", "", 2001), (None, None, 1000), ("r/0005", "r/0005", None),
                              ("r/\udcfe", None, 5), (None, None, 0),
                              *((*sorted(rng.sample(keys, 2)), rng.randrange(1, 50)) for _ in range(5))]:
        inside = [key for key in keys if (start or "") <= key < (end or "z")]
        for reverse in False, True:
            items = client.list("r/", start=start, end=end, reverse=reverse, limit=limit)
            equal([item.key for item in items], sorted(inside, reverse=reverse)[:limit], (start, end, reverse, limit))
        equal(client.count("r/", start=start, end=end), len(inside))
    result = client.txn([], [dkv.get(start="r/0001", end="r/0004", limit=2)]).results[0]
    equal(([item.key for item in result.items], result.has_more), (keys[1:3], True))
    for call in client.list, client.count, client.delete_range:
        with raises(dkv.Error, '"r/0005"', code="bad_query"):
            call("r/", end="0005")
    with raises(dkv.Error, "to: it is empty"):
        client.delete_range("r/", end="")
    with raises(ValueError, "delete_prefix"):
        client.delete_range("r/", end=None)
    equal(client.delete_range("r/", end=keys[5]), 5)
    equal(client.delete_range(start=keys[5], end=keys[7]), 2)
    equal(client.txn([], [dkv.delete(prefix="r/", start=keys[10])]).results[0].deleted, len(keys) - 10)
    equal(client.delete_prefix("r/"), 3)
    equal((client.count("r/"), client.count("r/", revision=revision)), (0, len(keys)))
    equal(client.list("r/", reverse=True, limit=1, revision=revision)[0].key, keys[-1])
    with raises(dkv.Error, code="bad_query"):
        client.list(start="b", end="a")
    with raises(ValueError, "limit"):
        client.list(limit=-1)


def test_a_held_lock_ends_only_on_request():
    client.put("held/data", "x")
    for name in "abc":
        equal(node.ask_settled("POST", f"/lock/held/{name}?ttl=1h").status, 200)
    with raises(dkv.Locked, "held lock"):
        client.put("held/a", "x")
    deleted = client.delete_prefix("held/")
    equal((deleted, deleted.locks_left), (1, 3))
    results = client.txn([], [dkv.delete(prefix="held/a", end_locks=True), dkv.delete(prefix="held/")]).results
    equal([(result.deleted, result.locks_left) for result in results], [(1, 0), (0, 2)])
    equal(client.delete_range("held/", end="held/c", end_locks=True), 1)
    deleted = client.delete_prefix("held/", end_locks=True)
    equal((deleted, deleted.locks_left), (1, 0))


def test_get_many_reads_one_revision_while_the_keys_change():
    keys = [f"g/{number:03}" for number in range(300)] + ["g/\tetcd's"]
    fill(keys[:290])
    foreign = {"put": {"key_b64": dkv.get(keys[-1])["get"]["key_b64"], "value": "old"}}
    client.txn([], [foreign])
    wanted, relay, batches = {item.key: item for item in client.list("g/")}, Relay(node), []

    def change_keys_before_the_last_batch(data):
        batches.append(dkv.get(keys[-1])["get"]["key_b64"].encode() in data)
        if batches[-1]:
            client.txn([], [dkv.put("g/280", "new"), dkv.delete("g/281"), dkv.put("g/295", "new"), foreign])
    relay.on_request = change_keys_before_the_last_batch
    found = through(relay).get_many(key for key in keys + keys[:5])
    equal((found, list(found), any(batches)), (wanted, keys[:290] + keys[-1:], True))
    equal([client.get_many([]), client.get_many(["absent"])], [{}, {}])
    with raises(TypeError, "not one key"):
        client.get_many("g/000")


def test_get_many_takes_no_key_from_the_history_that_may_have_expired():
    keys, relay = [f"e/{number:03}" for number in range(200)], Relay(node)
    client.put(keys[-1], "code", ttl=3600)

    def end_the_key_as_its_batch_would(data):
        if dkv.get(keys[-1])["get"]["key_b64"].encode() in data:
            client.delete(keys[-1])
    relay.on_request = end_the_key_as_its_batch_would
    equal(through(relay).get_many(keys), {})


def test_get_many_keeps_to_the_limits_of_a_transaction():
    keys, value = [f"large/{number}" for number in range(18)], bytes(1 << 20).replace(b"\0", b"x")
    for key in keys:
        client.put(key, value)
    equal([len(item.value) for item in client.get_many(keys).values()], [len(value)] * len(keys))
    with mock.patch("dkv._get_many.BATCH_KEYS", 300):
        equal(client.get_many(map(str, range(300))), {})


def test_a_transaction_writes_no_key_that_other_calls_cannot_name():
    for make in lambda key: dkv.put(key, "x"), dkv.add, lambda key: client.put(key, "x"):
        for key in "a\n", "\x7f", "\udcff\t":
            with raises(dkv.Error, code="bad_key"):
                make(key)


def test_prefixes_and_watched_keys_are_checked_as_keys_are():
    key = enum.Enum("Key", {"MODE": "named/mode"}, type=str).MODE
    since = client.put(key, "x") - 1
    calls = [lambda name: len(client.list(name)), lambda name: client.count(start=name, end="named/n"),
             lambda name: client.count("named/", end=name) + 1, lambda name: len(next(client.mirror(name))),
             lambda name: len(next(client.watch(name, since=since)).events),
             lambda name: len(next(client.watch(prefix=name, since=since)).events), client.delete_prefix]
    for call in calls:
        equal(call(key), 1)
        with raises(TypeError, "not list"):
            call(["named/mode"])


def test_times_are_seconds_or_timedeltas():
    span = datetime.timedelta(minutes=10)
    timed = Client(node.url, timeout=span)
    timed.put("t/put", "x", ttl=span, timeout=span)
    timed.add("t/add", ttl=span)
    timed.txn([], [dkv.put("t/txn-put", "x", ttl=span), dkv.add("t/txn-add", ttl=span)])
    with timed.lease(span, timeout=span) as lease, timed.lock("t/lock", ttl=span, wait=span, timeout=span) as lock:
        timed.put("t/lease", "x", lease=lease.id)
        equal([ttl_ms_of(item.key) for item in timed.list("t/")], [600_000] * 6)
        equal([lock.wait_lost(span / 1e6), lock.acquire(timeout=span / 1e6)], [False, False])
    for name, call in (("ttl", lambda time: client.put("t", "x", ttl=time)), ("ttl", client.lease),
                       ("timeout", lambda time: client.get("t", timeout=time)),
                       ("wait", lambda time: client.lock("t", wait=time))):
        for kind, wrong in (TypeError, "30s"), (ValueError, float("nan")):
            with raises(kind, name + " must be a number of seconds"):
                call(wrong)


def both_clients_have_the_same_methods():
    for blocking, awaited in (dkv.Client, dkv.AsyncClient), (dkv.Lock, dkv.AsyncLock), (dkv.Lease, dkv.AsyncLease):
        equal(*({name: callable(member) and inspect.signature(member).parameters
                 for name, member in inspect.getmembers(each) if name[0] != "_"} for each in (blocking, awaited)))


def states_agree_with_dicts():
    """Narrow nodes give the tree several levels."""
    rng = random.Random(1)
    model = {f"{rng.randrange(200):03}": b"" for _ in range(100)}
    with mock.patch("dkv._state.WIDTH_MAX", 4):
        kept = [(dkv._state.state_of(model), model)]
        for deletes in [0.2] * 500 + [1] * 1500 + [0.4] * 500:
            (state, model), key = kept[-1], f"{rng.randrange(200):03}"
            value = None if rng.random() < deletes else rng.randbytes(1)
            model = {name: each for name, each in (model | {key: value}).items() if each is not None}
            kept.append((dkv._state.with_change(state, key, value), model))
    assert not all(model for _, model in kept)
    for state, model in kept[::7]:
        equal((list(state.items()), len(state), dict(state)), (sorted(model.items()), len(model), model))
        equal([key in state for key in ("", "100", "z", 5)], [False, "100" in model, False, False])
    equal([state.copy(), state | {"z": b""}, {"z": b""} | state, eval(repr(state)), list(reversed(state))],
          [model, model | {"z": b""}, model | {"z": b""}, model, sorted(model, reverse=True)])
    for view in state.keys(), state.values(), state.items():
        equal(list(reversed(view)), list(view)[::-1])


tap = Tap()
for kind, Client in CLIENTS.items():
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        client = through(node)
        run_with(tap, kind, tests_of(dict(globals())))
for test in both_clients_have_the_same_methods, states_agree_with_dicts:
    tap.run(test)
tap.finish()
