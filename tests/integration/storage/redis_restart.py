"""A node that restarts for its storage does not wait for the writes that need that restart."""
# needs: redis-server plugin:redis
import contextlib
import http.client
import json
import os
import tempfile

from mixed_cluster import log_of, redis
from nodes import PATIENCE_S, Cluster, Tap, equal, tests_of, wait_for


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


tap = Tap()
for test in tests_of(dict(globals())):
    tap.run(test)
tap.finish()
