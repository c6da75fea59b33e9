"""AsyncClient under overload. The clock and the network are simulated, so the figures hold on a busy machine."""
# needs: module:h11
# stages: gcc
import asyncio
import contextlib
import gc
import itertools
import json
import logging
import random
import selectors
import socket
import sys
import urllib.parse
from unittest import mock

from nodes import Tap, equal, tests_of
from python_lib import dkv

LATENCY, TIMEOUT, PAGES = 0.5, 5, 3
CAPACITY = 64 / LATENCY


class Clock(selectors.SelectSelector):
    """A loop with this selector skips the time for which it would sleep."""
    time = 1.0

    def select(self, timeout=None):
        self.time += max(timeout, 1e-6)
        return []


class Link:
    """A connection to the node. Its socket is only there to be closed."""

    def __init__(self):
        self.socket, self.request = socket.socket(), b""

    def is_dropped(self):
        return False

    async def send(self, data, timeout):
        self.request = data

    async def receive(self, timeout):
        method, target = self.request.decode().split()[:2]
        status, body = node.answer(method, urllib.parse.urlsplit(target))
        await node.delay(timeout)
        return b'HTTP/1.1 %d \r\nETag: "1"\r\nContent-Length: %d\r\n\r\n%b' % (status, len(body), body)


class Node:
    def __init__(self):
        self.rng, self.stalled_until, self.written = random.Random(1), 0, set()

    async def delay(self, timeout):
        delay = max(0, self.stalled_until - clock.time) + LATENCY * self.rng.uniform(0.9, 1.1)
        await asyncio.sleep(min(delay, timeout))
        if delay > timeout:
            raise TimeoutError("timed out")

    async def connect(self, address, tls, name, timeout):
        await self.delay(timeout)
        return Link()

    def answer(self, method, url):
        answer = {"cluster_name": "dkv", "identity": "1", "revision": 1, "fence": 1, "lease": "1", "items": []}
        if url.path == "/watch":
            return 200, b'{"revision": 1, "events": []}\n'
        if url.path == "/kv/" and (page := int(dict(urllib.parse.parse_qsl(url.query)).get("after", 1))) < PAGES:
            answer["next"] = str(page + 1)
        if method in ("PUT", "DELETE"):
            self.written.add(url.path)
        return 200, json.dumps(answer).encode()


class Load:
    """It makes calls in the background, and notes when they end."""

    def __init__(self, call):
        self.call, self.numbers, self.tasks = call, itertools.count(), set()
        self.served, self.errors = [], []

    async def call_once(self):
        number = next(self.numbers)
        try:
            await self.call(number)
            self.served.append(clock.time)
        except (dkv.Unavailable, asyncio.TimeoutError) as error:
            self.errors.append((number, error.with_traceback(None)))

    def spawn(self, coroutine):
        self.tasks.add(task := asyncio.create_task(coroutine))
        task.add_done_callback(self.tasks.discard)

    def at_rate(self, rate):
        async def arrive():
            while True:
                await asyncio.sleep(node.rng.expovariate(rate))
                self.spawn(self.call_once())
        self.spawn(arrive())
        return self

    def in_loops(self, count):
        async def repeat():
            while True:
                await self.call_once()
        for _ in range(count):
            self.spawn(repeat())
        return self

    async def goodput(self, seconds):
        self.served.clear()
        await asyncio.sleep(seconds)
        return len(self.served) / seconds


def gets(client):
    return Load(lambda _: client.get("key"))


async def stall(seconds):
    node.stalled_until = clock.time + seconds
    await asyncio.sleep(seconds)


async def require_goodput(load, share, capacity=CAPACITY):
    await asyncio.sleep(TIMEOUT)
    goodput = await load.goodput(15)
    assert goodput > share * capacity, f"{goodput} of {capacity}"


async def test_an_overload_leaves_most_of_the_capacity(client):
    await require_goodput(gets(client).at_rate(2 * CAPACITY), 0.7)


async def test_an_overload_of_calls_that_the_program_cancels(client):
    load = Load(lambda _: asyncio.wait_for(client.get("key", timeout=60), TIMEOUT))
    await require_goodput(load.at_rate(2 * CAPACITY), 0.7)


async def test_an_overload_of_lists_of_several_pages(client):
    await require_goodput(Load(lambda _: client.list()).at_rate(2 * CAPACITY / PAGES), 0.6, CAPACITY / PAGES)


async def test_an_overload_of_calls_for_whose_timeout_the_node_is_slow(client):
    await require_goodput(Load(lambda _: client.get("key", timeout=3)).at_rate(2 * CAPACITY), 0.6)


async def test_an_overload_of_calls_with_various_timeouts(client):
    load = Load(lambda _: client.get("key", timeout=node.rng.uniform(2, 8))).at_rate(2 * CAPACITY)
    await asyncio.sleep(TIMEOUT)
    await require_goodput(load, 0.6)


async def test_it_recovers_from_a_stall_while_the_load_goes_on(client):
    load = gets(client).at_rate(0.8 * CAPACITY)
    await stall(8)
    await asyncio.sleep(10)
    load.errors.clear()
    assert await load.goodput(10) > 0.7 * CAPACITY
    equal(load.errors, [])


async def test_tasks_that_call_in_a_loop_all_get_their_turn_also_after_a_stall(client):
    load = gets(client).in_loops(250)
    await asyncio.sleep(6)
    equal(load.errors, [])
    await stall(6)
    await asyncio.sleep(10)
    load.errors.clear()
    assert await load.goodput(10) > 0.9 * CAPACITY
    equal(load.errors, [])


async def test_a_burst_uses_all_its_time_and_is_not_overtaken_after_a_cancellation(client):
    cancelled = [asyncio.create_task(client.get("key")) for _ in range(400)]
    await asyncio.sleep(0)
    burst = asyncio.gather(*(client.get("key", timeout=15) for _ in range(1400)))
    await asyncio.sleep(2)
    for task in cancelled:
        task.cancel()
    gets(client).in_loops(64)
    equal(len(await burst), 1400)


async def test_a_burst_outlasts_a_stall(client):
    await asyncio.gather(stall(6), *(client.get("key", timeout=15) for _ in range(600)))


async def test_calls_with_a_long_timeout_outlast_an_overload_of_others(client):
    load = gets(client).at_rate(2 * CAPACITY)
    await asyncio.sleep(3 * TIMEOUT)
    patient = Load(lambda number: client.put(str(number), "x", timeout=3 * TIMEOUT)).at_rate(CAPACITY / 20)
    await asyncio.sleep(TIMEOUT)
    await require_goodput(load, 0.7)
    assert patient.served
    equal(len(patient.errors), 0)


async def test_a_queued_call_has_few_objects_and_no_timer_of_its_own(client):
    """Collections and timers are what fills the loop of a program whose limit is its processor."""
    def count(kind=object):
        return sum(issubclass(type(each), kind) for each in gc.get_objects())
    gets(client).in_loops(64)
    await asyncio.sleep(LATENCY / 4)
    gc.collect()
    objects, timers, load = count(), count(asyncio.TimerHandle), Load(lambda _: client.get("key", timeout=LATENCY / 4))
    for _ in range(1000):
        load.spawn(load.call_once())
    await asyncio.sleep(0)
    gc.collect()
    assert count() - objects < 1000 * 25, count() - objects
    assert count(asyncio.TimerHandle) - timers < 10
    began = clock.time
    await asyncio.wait(load.tasks)
    equal(len(load.errors), 1000)
    assert clock.time < began + LATENCY / 4 + 0.01


async def test_a_call_that_leaves_the_queue_takes_no_timeout_from_another(client):
    gets(client).in_loops(64)
    cancelled, other = (asyncio.create_task(client.get("key", timeout=LATENCY / 4)) for _ in range(2))
    await asyncio.sleep(0)
    cancelled.cancel()
    await asyncio.wait([other], timeout=LATENCY / 2)
    assert isinstance(other.exception(), dkv.Unavailable)


async def test_errors_name_the_queue_and_tell_whether_a_write_was_sent(client):
    load = Load(lambda number: client.put(str(number), "x")).at_rate(3 * CAPACITY)
    await asyncio.sleep(12)
    equal({str(error) for _, error in load.errors if "client's own queue" not in str(error) or "node" in str(error)},
          set())
    equal({(f"/kv/{number}" in node.written, error.may_have_applied) for number, error in load.errors},
          {(False, False), (True, True)})
    await stall(2 * TIMEOUT)
    assert all("no node has" in str(error) for _, error in load.errors[-100:])


async def test_holders_and_watches_do_not_wait_behind_calls_or_other_locks(client):
    async with client.lock("held", ttl=10) as lock:
        gets(client).at_rate(2 * CAPACITY)
        for wait in 0, 1:
            Load(lambda number, wait=wait: client.lock(f"{wait}/{number}", wait=wait).acquire()).at_rate(CAPACITY)
        await asyncio.sleep(12)
        began = clock.time
        async with client.watch("key"):
            assert clock.time < began + 5 * LATENCY and not lock.lost
        began = clock.time
    assert clock.time < began + 5 * LATENCY and "/lock/held" in node.written


def simulate(test):
    global clock, node
    clock, node = Clock(), Node()
    loop, client = asyncio.SelectorEventLoop(clock), dkv.AsyncClient("127.0.0.1:1", timeout=TIMEOUT)
    loop.time, client._transport.runtime.connect = lambda: clock.time, node.connect
    random.seed(1)

    async def run():
        try:
            await client.get("key")
            await test(client)
        finally:
            while others := asyncio.all_tasks() - {asyncio.current_task()}:
                for task in others:
                    task.cancel()
                await asyncio.wait(others)
    with contextlib.closing(loop), contextlib.ExitStack() as patches:
        for name, module in sys.modules.items():
            if name.startswith("dkv.") and hasattr(module, "now"):
                patches.enter_context(mock.patch.object(module, "now", loop.time))
        loop.run_until_complete(run())


logging.getLogger("dkv").setLevel(logging.ERROR)
tap = Tap()
for each in tests_of(dict(globals())):
    tap.run(simulate, each, name=each.__name__)
tap.finish()
