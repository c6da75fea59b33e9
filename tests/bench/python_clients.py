"""Prints a Markdown table of the CPU time that the Python package costs its process, beside a baseline. One node runs
on lmdb. The work and its baseline take turns, and the cheapest round of each counts."""
# needs: module:aiohttp module:h11 plugin:lmdb
import asyncio
import functools
import http.client
import itertools
import json
import resource
import threading
import time

import aiohttp

from nodes import Cluster, equal
from python_lib import dkv

ROUNDS = 15
HELD = 1000


def row(work, size, baseline, times, measured, floor):
    """Each of the two does `times` units of work."""
    def spent(function):
        began = time.process_time()
        function()
        return (time.process_time() - began) / times * 1e6
    own, other = map(min, zip(*((spent(measured), spent(floor)) for _ in range(ROUNDS))))
    print(f"| {work} | {size} | {baseline} | {own:,.0f} | {other:,.0f} | {own / other:.2f} |", flush=True)


def repeated(times, function, *args):
    return lambda: [function(*args) and None for _ in range(times)]


def awaited(times, function, *args):
    async def repeat():
        for _ in range(times):
            await function(*args)
    return lambda: loop.run_until_complete(repeat())


def bare(method, path, body=None):
    connection.request(method, path, body)
    return connection.getresponse().read()


async def bare_aiohttp(path):
    async with session.get(node.url + path) as response:
        return await response.read()


def bare_list(prefix):
    items, after = [], ""
    while "next" in (page := json.loads(bare("GET", f"/kv/?prefix={prefix}{after}"))):
        items, after = items + page["items"], "&after=" + page["next"]
    return items + page["items"]


def single_keys():
    for size, times in (100, 200), (100_000, 50), (1_000_000, 10):
        value, label, calls = b"x" * size, f"{size:,} B", functools.partial(repeated, times)
        row("`Client.put`", label, "`http.client`", times, calls(client.put, "one", value),
            calls(bare, "PUT", "/kv/one", value))
        row("`Client.get`", label, "`http.client`", times, calls(client.get, "one"), calls(bare, "GET", "/kv/one"))
        row("`AsyncClient.get`", label, "aiohttp", times, awaited(times, async_client.get, "one"),
            awaited(times, bare_aiohttp, "/kv/one"))


def counters_and_sessions():
    client.put("session", "x", ttl=3600)
    for name, key in ("add", "counter"), ("touch", "session"):
        row(f"`Client.{name}`", "", "`http.client`", 100, repeated(100, getattr(client, name), key),
            repeated(100, bare, "POST", f"/kv/{key}?{name}=1"))


def prefixes():
    def changes(count):
        states, numbers = client.mirror(f"{count}/"), itertools.count()
        equal(len(next(states)), count)
        return repeated(100, lambda: client.put(f"{count}/{next(numbers) * 7919 % count:05}", "x") and next(states))

    for count in 5_000, 50_000:
        prefix, label = f"{count}/", f"{count:,} keys"
        for first in range(0, count, 125):
            client.txn([], [dkv.put(f"{prefix}{i:05}", "x" * 100) for i in range(first, first + 125)])
        row("`Client.list`", label, "`http.client` and `json`", 1, repeated(1, client.list, prefix),
            repeated(1, bare_list, prefix))
    row("`Client.list`, the last 20", "50,000 keys", "the first 20", 100,
        repeated(100, lambda: client.list("50000/", limit=20, reverse=True)),
        repeated(100, lambda: client.list("50000/", limit=20)))
    row("a put, and the mirror's next state", "50,000 keys", "5,000 keys", 100, changes(50_000), changes(5_000))


async def hold(busy):
    async def watch(number):
        async with busy.watch(f"watched/{number}") as changes:
            entered.release()
            await changes.__anext__()

    async def lock(number):
        async with busy.lock(f"held/{number}", ttl=600) as held:
            entered.release()
            await held.wait_lost()

    entered = asyncio.Semaphore(0)
    tasks = [asyncio.create_task(each(number)) for each in (watch, lock) for number in range(HELD)]
    for _ in tasks:
        await entered.acquire()
    return tasks


def beside_watches_and_locks():
    other_loop, busy = asyncio.new_event_loop(), dkv.AsyncClient(node.url, timeout=120)
    tasks = other_loop.run_until_complete(hold(busy))
    equal(threading.active_count(), 1)

    async def gets():
        for _ in range(200):
            await busy.get("one")
    client.put("one", "x" * 100)
    row("`AsyncClient.get`", f"{HELD:,} watches and {HELD:,} locks", "an idle loop", 200,
        lambda: other_loop.run_until_complete(gets()), awaited(200, async_client.get, "one"))
    for task in tasks:
        task.cancel()
    other_loop.run_until_complete(asyncio.wait(tasks))


async def new_session():
    return aiohttp.ClientSession()


resource.setrlimit(resource.RLIMIT_NOFILE, (8192, 8192))
print("| work | size | baseline | CPU, µs | baseline, µs | ratio |\n|---|---|---|---|---|---|")
with Cluster(1, "lmdb") as cluster:
    node, loop = cluster.nodes[0], asyncio.new_event_loop()
    client, async_client = dkv.Client(node.url, timeout=120), dkv.AsyncClient(node.url, timeout=120)
    connection, session = http.client.HTTPConnection("127.0.0.1", node.port), loop.run_until_complete(new_session())
    single_keys()
    counters_and_sessions()
    prefixes()
    beside_watches_and_locks()
    loop.run_until_complete(session.close())
