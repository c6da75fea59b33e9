"""AsyncClient of contrib/python: cancellations, a loop that never blocks, and many waits on one loop."""
# needs: module:h11
# stages: gcc
import asyncio
import contextlib
import os
import pickle
import random
import resource
import sys
import threading
import types
from pathlib import Path
from unittest import mock

from nodes import PATIENCE_S, WORK, Cluster, Tap, equal, tests_of
from python_lib import Relay, dkv, raises

SEED = int(os.environ.get("TEST_SEED", 1))
CANCELLATIONS = 3000 if "TEST_FULL" in os.environ else 300
LARGE = random.Random(SEED).randbytes(300_000)
# Nothing that a test leaves behind expires while it waits.
TTL = 6000
blocking_calls = None


def connect(url=None, **options):
    return dkv.AsyncClient(url or node.url, token=cluster.token, timeout=PATIENCE_S, **options)


async def until(condition, what):
    deadline = asyncio.get_running_loop().time() + float(os.environ.get("TEST_PATIENCE", PATIENCE_S))
    while not condition():
        assert asyncio.get_running_loop().time() < deadline, f"waited in vain for {what}"
        await asyncio.sleep(0.01)


def leases(at):
    return [lease for lease in at.ask("GET", "/leases").json()["leases"] if lease["ttl_ms"] == TTL * 1000]


def descriptors():
    return len(os.listdir("/proc/self/fd"))


@types.coroutine
def cancelled_at(points, coroutine):
    """Cancels its task at those suspensions, either at once or when what it has waited for is done."""
    task, step, resume, value = asyncio.current_task(), 0, coroutine.send, None
    while True:
        try:
            awaited = resume(value)
        except StopIteration as end:
            return end.value
        if (is_late := points.get(step := step + 1)) is not None:
            awaited.add_done_callback(lambda _: task.cancel()) if is_late and awaited else task.cancel()
        try:
            resume, value = coroutine.send, (yield awaited)
        except asyncio.CancelledError as error:
            resume, value = coroutine.throw, error


async def use_a_lock(client):
    async with client.lock("contended", ttl=TTL, wait=PATIENCE_S) as lock:
        assert await client.txn([lock.condition], [])


async def use_a_lease(client):
    async with client.lease(TTL) as lease:
        await client.put("leased", "x", lease=lease.id)


async def read_values(client):
    assert (await client.get("large")).value == (await client.get_many(["large"]))["large"].value == LARGE


async def follow_changes(client):
    async for state in client.mirror("large"):
        assert state["large"] == LARGE
        break
    async with client.watch("watched") as changes:
        revision = await client.put("watched", "x")
        while (await changes.__anext__()).revision < revision:
            pass


async def cancel_at_random(make_client, at, count):
    rng, before, shared, cancelled = random.Random(SEED), descriptors(), make_client(), 0
    closed = []
    await shared.put("large", LARGE)

    async def perform(work, client):
        points = {int(rng.expovariate(1 / 5)) + 1: rng.random() < 0.5 for _ in range(rng.randint(1, 3))}
        await cancelled_at(points, work(client))
    for _ in range(count // 3):
        # A new client is also cancelled while it reads its files, connects and checks the cluster.
        client = rng.choice([shared, shared, make_client()])
        works = rng.choices([use_a_lock, use_a_lease, read_values, follow_changes], [4, 2, 1, 1], k=3)
        ends = await asyncio.gather(*(perform(work, client) for work in works), return_exceptions=True)
        equal([end for end in ends if end and not isinstance(end, asyncio.CancelledError)], [], f"seed {SEED}")
        cancelled += sum(map(bool, ends))
        if client is not shared:
            await client.close()
            # Dropping it would close its connections too.
            closed.append(client)
    assert count / 4 < cancelled < count, cancelled
    await read_values(shared)
    await until(lambda: not leases(at) and not at.get("contended") and not at.get("leased"), "the releases")
    await shared.close()
    await until(lambda: len(asyncio.all_tasks()) == 1, "the end of all tasks")
    await until(lambda: descriptors() <= before, "the end of all connections")


async def test_a_cancellation_at_any_point_leaves_nothing_behind():
    await cancel_at_random(connect, node, CANCELLATIONS)


async def test_a_cancellation_leaves_nothing_behind_with_tls():
    with Cluster(1, tls=True) as secure:
        at = secure.nodes[0]
        await cancel_at_random(lambda: dkv.AsyncClient(at.url, cacert=secure.certs + "/ca.pem", timeout=PATIENCE_S),
                               at, CANCELLATIONS // 3)


async def test_a_cancelled_request_whose_answer_is_withheld_is_taken_back():
    relay = Relay(node)
    async with connect(relay.url) as client:
        for holder in client.lock("withheld", ttl=TTL), client.lease(TTL):
            await client.get("any")
            relay.is_silent, task = True, asyncio.create_task(holder.acquire())
            await until(lambda: leases(node), "the grant")
            task.cancel()
            # The cancellation does not wait for the node.
            await asyncio.wait([task])
            relay.is_silent = False
            await until(lambda: not leases(node), "the release")
            assert task.cancelled() and holder.lost


async def test_a_cancelled_read_of_a_watch_loses_no_change():
    rng, seen = random.Random(SEED), []
    async with connect() as client, client.watch("unbroken") as changes:
        revisions = [await client.put("unbroken", rng.randbytes(rng.randrange(100_000))) for _ in range(30)]

        async def read(points):
            seen.append((await cancelled_at(points, changes.__anext__())).revision)
        while len(seen) < len(revisions):
            await asyncio.wait([asyncio.create_task(read({rng.choice([1, 2, 5, 9, 1000]): rng.random() < 0.5}))])
        equal(seen, revisions)


async def test_calls_that_are_cancelled_early_leave_a_silent_node():
    relays = Relay(node), Relay(node)
    async with connect([relay.url for relay in relays]) as client:
        await client.get("any")
        silent, other = sorted(relays, key=lambda relay: -relay.connections)
        silent.is_silent = True
        # No attempt lasts long enough for the client's own timeout.
        for _ in range(20):
            if not other.connections:
                with contextlib.suppress(asyncio.TimeoutError):
                    await asyncio.wait_for(client.get("any"), 0.3)
        assert other.connections


async def test_calls_that_are_cancelled_early_leave_dead_idle_connections():
    relay = Relay(node)
    async with connect(relay.url) as client:
        await asyncio.gather(*(client.get("any") for _ in range(8)))
        relay.forgotten = set(relay.open)
        for _ in range(4):
            with contextlib.suppress(asyncio.TimeoutError):
                await asyncio.wait_for(client.get("any"), 0.3)
        assert relay.dropped <= 1, relay.dropped


async def test_a_renewal_does_not_queue_behind_requests_for_other_locks():
    async with connect() as client, client.lease(TTL) as lease:
        with contextlib.ExitStack() as slots:
            for _ in range(100):
                slots.callback(client._transport.slots["upkeep"].join().leave)
            renewal = asyncio.create_task(lease._grant.renew(await client._transport.deadline(None)))
            await until(renewal.done, "the renewal")
        await renewal


async def test_it_opens_no_file_and_resolves_no_name_on_the_loop():
    global blocking_calls
    with Cluster(1, tokens=True, tls=True) as secure:
        token, config = Path(WORK, "async.token"), Path(WORK, "async.conf")
        token.write_text("retired")
        config.write_text(f"endpoints = localhost:{secure.nodes[0].port}\ncacert = {secure.certs}/ca.pem\n"
                          f"token_file = {token}\ntimeout = 2m")
        # The program may have filled the loop's pool of threads.
        with mock.patch.object(asyncio.get_running_loop(), "run_in_executor", side_effect=AssertionError):
            blocking_calls = []
            async with dkv.AsyncClient(config=config) as client:
                equal(blocking_calls, [])
                token.write_text(secure.token)
                blocking_calls = []
                await use_a_lock(client)
            found, blocking_calls = blocking_calls, None
    equal(found, [])


async def test_the_loop_goes_on_while_a_file_hangs():
    os.mkfifo(path := Path(WORK, "hanging.token"))
    with mock.patch.dict(os.environ, DKVCTL_TOKEN_FILE=str(path)):
        client = dkv.AsyncClient(node.url, timeout=PATIENCE_S)
    copied, waiting = pickle.loads(pickle.dumps(client)), asyncio.create_task(client.get("absent"))
    equal((await connect().get("absent"), waiting.done()), (None, False))
    path.write_text(cluster.token)
    equal(await waiting, None)
    path.unlink()
    with raises(dkv.ConfigError, "hanging.token"):
        await copied.get("absent")


async def test_one_loop_holds_1000_watches_and_1000_locks_without_threads():
    async with connect() as client, contextlib.AsyncExitStack() as stack:
        threads = threading.active_count()
        watches = [client.watch(f"many/{number}") for number in range(1000)]
        await asyncio.gather(*map(stack.enter_async_context, watches))
        changes = asyncio.gather(*(watch.__anext__() for watch in watches))
        locks = [client.lock(f"many/{number}", str(number), ttl=TTL) for number in range(1000)]
        await asyncio.gather(*(lock.acquire() for lock in locks))
        equal([change.events[0].value for change in await changes], [b"%d" % number for number in range(1000)])
        equal(await client.count("many/"), 1000)
        assert threading.active_count() <= threads
        await asyncio.gather(*(lock.release() for lock in locks))
        equal(await client.count("many/"), 0)


async def test_many_calls_share_few_connections_and_one_login():
    for request in (("POST", "/access/users", {"name": "shop", "password": "pw"}),
                    ("POST", "/access/roles", {"name": "root"}), ("PUT", "/access/users/shop/roles/root")):
        equal(node.ask(*request).status, 204)
    relay, asked = Relay(node), []
    relay.on_request = lambda data: asked.append((data.split()[1], len(relay.open)))
    async with dkv.AsyncClient(relay.url, user="shop", password="pw", timeout=PATIENCE_S) as client:
        equal(await asyncio.gather(*(client.get("absent") for _ in range(500))), [None] * 500)
    # A stall of a busy machine costs a repetition.
    assert sum(path == b"/access/login" for path, _ in asked) < 10 and max(count for _, count in asked) < 250


async def test_a_decorator_guards_a_coroutine():
    async with connect() as client:
        lock = client.lock("decorated", "me", ttl=TTL)
        equal([(await lock(client.get)("decorated")).value, await client.get("decorated")], [b"me", None])
        with raises(TypeError, "only a coroutine function"):
            lock(print)


def across_loops():
    client = connect()

    async def leave_a_holder():
        async def hold():
            async with client.lock("at exit", ttl=TTL) as lock:
                await lock.wait_lost()
        holder = asyncio.create_task(hold())
        await until(lambda: node.get("at exit"), "the lock")
        return holder
    assert asyncio.run(leave_a_holder()).cancelled()
    asyncio.run(until(lambda: not node.get("at exit"), "the release"))
    equal(asyncio.run(client.get("at exit")), None)
    with raises(dkv.ConfigError, "absent.conf"):
        dkv.AsyncClient(config="absent.conf")


def note_blocking_call(event, arguments):
    if blocking_calls is not None and event in ("open", "socket.getaddrinfo"):
        if threading.current_thread() is threading.main_thread():
            blocking_calls.append(arguments)


def on_a_loop(test):
    async def watched():
        asyncio.get_running_loop().set_exception_handler(lambda _, context: complaints.append(context))
        await test()
    complaints = []
    asyncio.run(watched())
    equal(complaints, [])


sys.addaudithook(note_blocking_call)
resource.setrlimit(resource.RLIMIT_NOFILE, (4096, 4096))
tap = Tap()
with Cluster(1, tokens=True) as cluster:
    node = cluster.nodes[0]
    for each in tests_of(dict(globals())):
        tap.run(on_a_loop, each, name=each.__name__)
    tap.run(across_loops, name="a client serves one loop after another, and the end of a loop releases its locks")
tap.finish()
