"""A node beside a Redis that restarts, writes no files, or limits its replies."""
# needs: redis-server redis-cli plugin:redis
import contextlib
import http.client
import json
import os
import re
import subprocess
import tempfile
from pathlib import Path

from mixed_cluster import log_of, redis
from nodes import PATIENCE_S, Cluster, Tap, equal, free_port, tests_of, wait_for


def outlast_an_empty_redis(starts_without_it):
    # The path of a socket has at most 107 bytes.
    with tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as server:
        socket = folder + "/socket"
        server.enter_context(redis(socket))
        with Cluster(1, "redis", f'[storage "redis"]\nserver = {socket}\n[http]\nrequest_timeout = 1m') as cluster:
            node = cluster.nodes[0]
            node.put("old", "1")
            server.close()
            os.unlink(socket)
            if starts_without_it:
                node.stop()
                node.start()
                wait_for(lambda: "storage.away" in log_of(node))
            with contextlib.closing(http.client.HTTPConnection("127.0.0.1", node.port, PATIENCE_S)) as write:
                write.request("PUT", "/kv/new", "2")
                equal(node.ask("GET", "/livez").status, 200)
                server.enter_context(redis(socket))
                answer = json.load(write.getresponse())
            cluster.start()
            equal(node.get("old"), b"1")
            assert answer["outcome"] == "unknown" or node.get("new") is None, answer
            assert "node.stopped_late" not in log_of(node)


def test_redis_comes_back_empty_while_a_write_waits():
    outlast_an_empty_redis(False)


def test_redis_comes_at_last_while_a_write_waits():
    outlast_an_empty_redis(True)


@contextlib.contextmanager
def node_on_redis(*options):
    with tempfile.TemporaryDirectory() as folder, redis(folder + "/socket", *options):
        def cli(*words):
            return subprocess.check_output(["redis-cli", "-s", folder + "/socket", *words], text=True)
        with Cluster(1, "redis", f'[storage "redis"]\nserver = {folder}/socket') as cluster:
            yield cluster.nodes[0], cli, Path(folder, "dump.rdb")


def purge(node):
    node.ask_settled("POST", "/purge")
    wait_for(lambda: node.ask("GET", "/purge").json().get("done"), "the purge")


def test_a_purge_rewrites_a_dump_exactly_if_there_is_one():
    with node_on_redis("--repl-diskless-sync", "yes", "--repl-diskless-sync-delay", "0") as (node, cli, dump):
        node.put("password", "leaked")
        cli("--rdb", dump.with_name("copy"))
        purge(node)
        assert not dump.exists()
        wait_for(lambda: "uptime_in_seconds:0" not in cli("INFO", "server"))
        cli("SAVE")
        cli("CONFIG", "RESETSTAT")
        assert b"leaked" in dump.read_bytes()
        node.put("password", "new")
        purge(node)
        assert b"leaked" not in dump.read_bytes()


def await_rewrite(cli):
    wait_for(lambda: not re.search("aof_rewrite_(in_progress|scheduled):1", cli("INFO", "persistence")))


def test_a_purge_rewrites_an_append_only_file_that_is_no_longer_in_use():
    with node_on_redis() as (node, cli, dump):
        def has_secret():
            return any(b"leaked" in file.read_bytes() for file in dump.parent.rglob("appendonly.aof*"))
        node.put("password", "leaked")
        equal(node.get("password"), b"leaked")
        cli("CONFIG", "SET", "appendonly", "yes")
        await_rewrite(cli)
        cli("CONFIG", "SET", "appendonly", "no")
        cli("CONFIG", "RESETSTAT")
        assert has_secret()
        node.put("password", "new")
        purge(node)
        assert not has_secret()


def test_a_purge_remembers_an_append_only_file_of_which_redis_shows_nothing():
    with tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as server:
        socket = folder + "/socket"

        def cli(*words):
            return subprocess.check_output(["redis-cli", "-s", socket, *words], text=True)

        def files():
            return [file for file in Path(folder).rglob("*") if file.is_file()]

        def purge_value(old, new):
            assert any(old in file.read_bytes() for file in files())
            node.put("password", new)
            purge(node)
            assert not any(old in file.read_bytes() for file in files())

        server.enter_context(redis(socket, "--appendonly", "yes", "--rdbcompression", "no"))
        with Cluster(1, "redis", f'[storage "redis"]\nserver = {socket}') as cluster:
            node = cluster.nodes[0]
            node.put("password", "first-secret")
            equal(node.get("password"), b"first-secret")
            node.kill()
            cli("CONFIG", "SET", "appendonly", "no")
            cluster.start()
            purge_value(b"first-secret", "second-secret")
            # Without its dump, Redis comes back empty.
            server.close()
            os.unlink(socket)
            os.unlink(folder + "/dump.rdb")
            server.enter_context(redis(socket))
            wait_for(lambda: "node.started" in log_of(node).partition("storage.lost")[2])
            purge_value(b"second-secret", "third-secret")
            node.stop()
            server.close()
            for file in socket, *files():
                os.unlink(file)
            server.enter_context(redis(socket))
            cluster.start()
            purge(node)
            equal(files(), [])


def test_a_purge_rewrites_the_dump_of_a_replica_that_an_empty_primary_has_cleared():
    with node_on_redis() as (node, cli, dump), tempfile.TemporaryDirectory() as folder:
        node.put("password", "leaked")
        equal(node.get("password"), b"leaked")
        cli("SAVE")
        node.stop()
        port, socket = str(free_port()), folder + "/socket"
        os.rename(dump, folder + "/dump.rdb")
        cli("FLUSHALL")
        cli("CONFIG", "SET", "bind", "127.0.0.1", "port", port, "repl-diskless-sync-delay", "0")
        with redis(socket, "--replicaof", "127.0.0.1", port, "--repl-diskless-load", "swapdb"):
            wait_for(lambda: "state=online" in cli("INFO", "replication"))
            cli("SET", "synced", "")
            wait_for(lambda: subprocess.check_output(["redis-cli", "-s", socket, "KEYS", "*"]) == b"synced\n")
            subprocess.check_output(["redis-cli", "-s", socket, "REPLICAOF", "NO", "ONE"])
            os.rename(socket, dump.with_name("socket"))
            node.start()
            wait_for(lambda: log_of(node).count("node.started") == 2)
            node.put("password", "new")
            purge(node)
            assert b"leaked" not in Path(folder, "dump.rdb").read_bytes()


def test_a_purge_brings_back_no_dump_that_redis_has_deleted_after_a_sync():
    with node_on_redis("--repl-diskless-sync", "no", "--rdb-del-sync-files", "yes") as (node, cli, dump):
        node.put("password", "leaked")
        cli("--rdb", dump.with_name("copy"))
        wait_for(lambda: not dump.exists())
        purge(node)
        assert not dump.exists()
        cli("SAVE")
        assert b"leaked" in dump.read_bytes()
        node.put("password", "new")
        purge(node)
        assert b"leaked" not in dump.read_bytes()


def test_large_values_pass_an_output_limit_of_8_mb():
    with node_on_redis("--client-output-buffer-limit", "normal", "8000000", "0", "0") as (node, cli, _):
        for i in range(8):
            node.put(f"large/{i}", os.urandom(2_000_000))
        equal(len(node.ask_settled("GET", "/kv/?prefix=large/&keys=1").json()["keys"]), 8)
        assert len(node.ask_settled("GET", "/snapshot").body) > 16_000_000
        equal(node.ask_settled("DELETE", "/kv/?prefix=large/").json()["deleted"], 8)
        assert not re.search("output_buffer_limit_disconnections:[1-9]", cli("INFO", "stats"))
        assert "client-output-buffer-limit of Redis limits the size of values" in log_of(node)


tap = Tap()
for test in tests_of(dict(globals())):
    tap.run(test)
tap.finish()
