"""The largest values that are compressed: those that take longest, and those that shrink most."""
import concurrent.futures
import random

import client

LARGEST = 2 << 20
KEYS = [b"z/%02d" % number for number in range(24)]
RANGE = client.prefix(b"z/")


def words(rng):
    vocabulary = [rng.randbytes(4).hex().encode() for _ in range(3000)]
    return b"".join(rng.choices(vocabulary, k=LARGEST // 8))


def padding(rng):
    return rng.randbytes(LARGEST // 56).ljust(LARGEST, b".")


def at_once(call):
    with concurrent.futures.ThreadPoolExecutor(len(KEYS)) as pool:
        list(pool.map(call, KEYS))


def await_events(watch):
    count = 0
    while count < len(KEYS):
        count += len(watch.receive().events)
    watch.close()


def run_values(bench, make):
    grpc, value = bench.grpc, make(random.Random(1))

    def write_all():
        # Equal values would share one decompression.
        at_once(lambda key: grpc.call("Put", key=key, value=key + value[len(key):]))

    with bench.measure(f"write {len(KEYS)} values of 2 MiB of {make.__name__} at once"):
        write_all()
    old = grpc.revision()
    with bench.measure("  read them at once"):
        at_once(lambda key: grpc.call("Range", key=key))
    with bench.measure("  compare them in a write"):
        assert grpc.call("Txn", compare=[{**RANGE, "target": "VALUE", "result": "NOT_EQUAL", "value": b"x"}],
                         success=[{"request_put": {"key": b"z"}}]).succeeded
    with bench.measure("  replace them under a watch"):
        watch = grpc.watch(**RANGE, prev_kv=True)
        assert watch.receive().created
        write_all()
        await_events(watch)
    with bench.measure("  replay that"):
        await_events(grpc.watch(**RANGE, prev_kv=True, start_revision=old + 1))
    with bench.measure("  list and sort them, now and at an old revision"):
        for revision in 0, old:
            assert len(grpc.call("Range", **RANGE, revision=revision).kvs) == len(KEYS)
            grpc.call("Range", **RANGE, revision=revision, sort_target="VALUE", sort_order="DESCEND", limit=2)
    with bench.measure("  list their history"):
        assert bench.node.ask("GET", "/history/?prefix=z/&previous=1").status == 200
    with bench.measure("  delete them under a watch"):
        watch = grpc.watch(**RANGE, prev_kv=True, start_revision=grpc.revision() + 1)
        grpc.call("DeleteRange", key=b"z", range_end=RANGE["range_end"])
        await_events(watch)


def scenario_compressed(bench):
    for make in words, padding:
        run_values(bench, make)
