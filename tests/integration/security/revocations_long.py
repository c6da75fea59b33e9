"""Revocations with gRPC, the memory storage, a full disk and wrong clocks."""
# needs: openssl ETCDCTL=etcdctl plugin:lmdb namespace:mount
# stages: full:gcc full:asan
import contextlib
import os
import subprocess
import time
import unittest.mock
from pathlib import Path

from clocks import YEAR_S, shifted_clock
from nodes import Tap, equal, tests_of, wait_for
from revocations import Secure, accepts, answers, await_log, connect, is_closed, known, start_alone


def test_watches_end_with_and_without_workers():
    with Secure(2, "memory") as cluster, contextlib.ExitStack() as stack:
        stolen, certs = cluster.client("app"), cluster.certs
        cluster.grant("app")
        cluster.nodes[0].put("key", "before")
        outputs = [Path(node.path + ".watch") for node in cluster.nodes]
        for node, output in zip(cluster.nodes, outputs):
            watch = stack.enter_context(subprocess.Popen(
                [os.environ["ETCDCTL"], f"--endpoints=https://127.0.0.1:{node.etcd}", f"--cacert={certs}/ca.pem",
                 f"--cert={certs}/app.pem", f"--key={certs}/app.key", "watch", "key"],
                stdout=stack.enter_context(output.open("w")), stderr=subprocess.STDOUT))
            stack.callback(watch.kill)
            wait_for(lambda: node.put("key", "before") or "before" in output.read_text(), "an event")
        cluster.revoke("app")
        for node in cluster.nodes:
            await_log(node, "was revoked", "(app, serial")
            wait_for(lambda: known(node)["replicated"] and known(node)["stored"], "the record")
        cluster.nodes[0].put("key", "secret")
        for node in cluster.nodes:
            node.stop()
            os.unlink(node.path + "/CERTIFICATES")
        cluster.start()
        assert not any("secret" in output.read_text() for output in outputs)
        wait_for(lambda: not any(accepts(node, stolen) for node in cluster.nodes), "the refusal from the log")


def test_a_returning_node_does_nothing_for_a_revoked_client():
    with Secure(3) as cluster:
        n1, n2, n3 = cluster.nodes
        stolen = cluster.client("app")
        cluster.grant("app")
        n3.stop()
        n1.put("key", "value")
        cluster.revoke("app")
        wait_for(lambda: known(n2)["revoked"], "the revocation")
        n1.pause()
        n2.pause()
        start_alone(n3)
        held = [connect(n3.port, stolen) for _ in range(8)]
        assert all(answers(connection) for connection in held)
        n1.resume()
        n2.resume()
        wait_for(lambda: all([is_closed(connection) for connection in held]), "the end of its connections")
        equal(n1.get("key"), b"value")


def test_a_full_disk_delays_only_the_file():
    def revoke_without_space():
        """The node frees some space by itself, so the disk is filled again and again."""
        context = cluster.client("app")
        with filler.open("ab", 0) as file, contextlib.suppress(OSError):
            while file.write(bytes(1 << 20)):
                pass
        cluster.revoke("app")
        return "certificate.not_stored" in Path(node.path + ".log").read_text() and context

    cluster = Secure(1, conf="[node]\nallow_any_filesystem = yes\n")
    node = cluster.nodes[0]
    filler = Path(node.path, "filler")
    os.mkdir(node.path)
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=200m,mode=700", "none", node.path], check=True)
    with contextlib.ExitStack() as stack:
        stack.callback(subprocess.run, ["umount", "--lazy", node.path])
        stack.enter_context(cluster)
        stolen = wait_for(revoke_without_space, "a failed write")
        assert not accepts(node, stolen)
        filler.unlink()
        wait_for(lambda: known(node)["stored"], "the file")
        node.kill()
        cluster.start()
        assert not accepts(node, stolen)


def test_a_wrong_clock_leaves_no_trace():
    with Secure(1) as cluster:
        node, stolen = cluster.nodes[0], cluster.client("stolen")
        app, brief = cluster.client("app", "--days", "3000"), cluster.client("brief", "--days", "30")
        cluster.make_certs("--days", "3000", nodes=["n1"])
        assert accepts(node, stolen) and accepts(node, brief)
        cluster.revoke("stolen")
        for shift_s, sign in (60 - int(time.time()), "not valid before"), (20 * YEAR_S, "expired"), (5 * YEAR_S, ""):
            node.stop()
            with unittest.mock.patch.dict(os.environ, shifted_clock(shift_s)):
                node.start()
            await_log(node, sign)
        wait_for(lambda: accepts(node, app), "a client in the future")
        node.stop()
        cluster.start()
        clients = known(node)["clients"]
        equal({client["name"]: client["state"] for client in clients},
              {"app": "ok", "brief": "ok", "stolen": "revoked"})
        assert max(client["last_seen"] for client in clients) <= time.strftime("%FT%TZ", time.gmtime()), clients
        assert not accepts(node, stolen)


tap = Tap()
for test in tests_of(dict(globals())):
    tap.run(test)
tap.finish()
