"""Prints a Markdown table of the time from etcd's snapshot file to a store that answers: with etcdutl's restore and
etcd's start, and with dkvctl's from-etcd and restore. Each side has one node, and syncs as by default. As in a
migration, the empty dkv runs beforehand, and the snapshot is in the page cache."""
# needs: ETCD=etcd ETCDCTL=etcdctl ETCDUTL=etcdutl plugin:lmdb module:grpc
import argparse
import os
import random
import shutil
import statistics
import subprocess
import time
from pathlib import Path

import grpc
from etcd_member import EtcdMember
from nodes import WORK, equal
from users_lib import UsersCluster

QUOTA = "--quota-backend-bytes", str(8 << 30)


def field(number, data):
    head, size = [number << 3 | 2], len(data)
    while size > 127:
        head.append(size & 127 | 128)
        size >>= 7
    return bytes([*head, size]) + data


def make_snapshot(size, value_size):
    """Keys come in random order, as in a store that has been in use."""
    rng = random.Random(1)

    def put():
        key = b"/registry/pods/default/%016x" % rng.getrandbits(64)
        value = rng.randbytes(rng.randint(value_size // 2, value_size * 3 // 2))
        return field(2, field(2, field(1, key) + field(2, value)))

    with EtcdMember(*QUOTA, "--unsafe-no-fsync") as etcd:
        with grpc.insecure_channel(f"127.0.0.1:{etcd.api.port}", [("grpc.enable_http_proxy", 0)]) as channel:
            txn = channel.unary_unary("/etcdserverpb.KV/Txn")
            while int(etcd.api.must("maintenance/status")["dbSize"]) < size:
                for _ in range(10):
                    txn(b"".join(put() for _ in range(min(128, 1_000_000 // value_size))))
        snapshot = etcd.save()
    shutil.rmtree(etcd.directory)
    return snapshot


def seconds(function, *args):
    start = time.monotonic()
    function(*args)
    return time.monotonic() - start


def count(api):
    return int(api.must("kv/range", key=b"\0", range_end=b"\0", count_only=True)["count"])


def dkvctl(*args):
    subprocess.run([os.environ["TEST_DKVCTL"], "snapshot", *args, "-o", "json"], check=True, stdout=subprocess.DEVNULL)


def time_etcd(snapshot):
    etcd = EtcdMember(*QUOTA)
    try:
        return seconds(etcd.restore, snapshot), seconds(etcd.start), count(etcd.api)
    finally:
        etcd.kill()
        shutil.rmtree(etcd.directory)


def time_dkv(snapshot):
    def restore():
        dkvctl("restore", "--yes", "--endpoints", cluster.nodes[0].url, backup)
        cluster.gateway().must("kv/range", key=b"a")

    backup = Path(WORK, "etcd.backup")
    with UsersCluster(1, "lmdb") as cluster:
        result = seconds(dkvctl, "from-etcd", snapshot, backup), seconds(restore), count(cluster.gateway())
    backup.unlink()
    shutil.rmtree(cluster.directory)
    return result


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--megabytes", type=int, default=1000, help="the size of the snapshot")
    parser.add_argument("--value-size", type=int, default=2000, help="the mean, in bytes")
    parser.add_argument("--snapshot", type=Path, help="take this file instead; it must not require a login")
    parser.add_argument("--rounds", type=int, default=3)
    args = parser.parse_args()
    snapshot = args.snapshot or make_snapshot(args.megabytes * 10**6, args.value_size)
    print("| keys | etcdutl restore | etcd's start | from-etcd | dkv's restore | dkv / etcd |\n" + "|---" * 6 + "|")
    ratios = []
    for _ in range(args.rounds):
        *etcd, keys = time_etcd(snapshot)
        *dkv, copied = time_dkv(snapshot)
        equal(copied, keys)
        ratios.append(sum(dkv) / sum(etcd))
        print(f"| {keys:,} |", *(f"{step:.2f} s |" for step in etcd + dkv), f"{ratios[-1]:.2f} |", flush=True)
    print(f"\nThe snapshot has {snapshot.stat().st_size / 1e6:,.0f} MB, and the median ratio is "
          f"{statistics.median(ratios):.2f}.")


main()
