"""Watches, mirrors and locks of both clients of contrib/python, also while secrets, names and clusters change."""
# needs: openssl module:h11
# stages: gcc
import concurrent.futures
import contextlib
import copy
import gc
import itertools
import os
import pickle
import queue
import random
import re
import shutil
import socket
import ssl
import subprocess
import weakref
from pathlib import Path
from unittest import mock

from nodes import PATIENCE_S, WORK, Cluster, Tap, equal, free_port, tests_of, wait_for
from python_lib import CLIENTS, Relay, dkv, in_thread, raises, run_with


def connect(url):
    return Client(url, token=cluster.token, timeout=PATIENCE_S)


def has_waiter(key):
    return any(lock["waiter_count"] for lock in node.ask("GET", "/locks?prefix=" + key).json()["locks"])


def resolving(name, addresses):
    real = socket.getaddrinfo
    return mock.patch("socket.getaddrinfo", lambda host, *args, **kwargs: [
        found for each in (addresses if host == name else [host]) for found in real(each, *args, **kwargs)])


def test_a_watch_yields_each_revision_once():
    since = client.put("w/before", "x")
    with client.watch(prefix="w/") as changes, client.watch("w/\udcff") as of_key:
        first = client.txn([], [dkv.put("w/a", "1"), dkv.put("w/\udcff", b"\xff"), dkv.put("other", "")]).revision
        second = client.txn([], [dkv.delete("w/a")]).revision
        binary = dkv.Event("put", "w/\udcff", b"\xff", False)
        wanted = [dkv.Change(first, [dkv.Event("put", "w/a", b"1", False), binary]),
                  dkv.Change(second, [dkv.Event("delete", "w/a", None, False)])]
        equal([next(changes), next(changes), next(of_key)], [*wanted, dkv.Change(first, [binary])])
    equal(list(changes), [])
    equal(list(itertools.islice(client.watch(prefix="w/", since=since), 2)), wanted)
    with raises(ValueError, "not both"):
        client.watch("w/a", prefix="w/")


def test_a_watch_resumes_on_another_node_and_raises_at_a_gap():
    relays = Relay(node), Relay(node)
    changes = connect([relay.url for relay in relays]).watch("resumed")
    used = max(relays, key=lambda relay: relay.connections)
    used.cuts, used.on_request = [-9], lambda _: b"\n"
    revisions = [client.put("resumed", str(number)) for number in range(5)]
    equal([change.revision for change in itertools.islice(changes, 5)], revisions)
    equal(node.ask("POST", f"/compact?revision={revisions[-1]}").status, 200)
    changes = client.watch("resumed", since=revisions[0])
    for _ in range(2):
        with raises(dkv.Error, code="compacted"):
            next(changes)


def test_a_watch_or_mirror_begins_within_the_timeout():
    relays = Relay(node), Relay(node)
    own = connect([relay.url for relay in relays])
    own.get("any")
    max(relays, key=lambda relay: relay.connections).is_silent = True
    # A client that took this for the time of an answer would never end.
    with mock.patch("dkv._feed.SILENCE_SECONDS_MAX", 6000):
        equal(in_thread(lambda: next(own.mirror("timely/")))(), {})
        with raises(dkv.Unavailable):
            in_thread(Client(f"127.0.0.1:{free_port()}", timeout=0.2).watch)()


def test_one_watch_or_mirror_is_closed_by_any_thread_or_by_being_dropped():
    relay = Relay(node)
    own = connect(relay.url)
    kept, feeds = own.watch("single"), [own.watch("single"), own.mirror("single")]
    next(feeds[1])
    ends = [in_thread(lambda feed=feed: list(feed)) for feed in feeds]
    wait_for(lambda: all(getattr(feed, "inner", feed)._feed.reading.locked() for feed in feeds), "the readers")
    with raises(RuntimeError, "is reading"):
        next(feeds[0])
    for feed in feeds:
        getattr(feed, "inner", feed).close()
    equal([end() for end in ends], [[], []])
    revision = client.put("single", "x")
    equal(next(kept).revision, revision)
    del kept
    wait_for(lambda: not relay.open and not own._transport.waiters, "the end of all watches")


def test_a_mirror_leaves_its_states_as_they_were():
    rng, model, kept = random.Random(1), {}, []
    with client.mirror("kept/") as states:
        for _ in range(20):
            kept.append((next(states), dict(model)))
            key, value = f"kept/{rng.randrange(5)}", rng.randbytes(2)
            if key in model and rng.random() < 0.5:
                del model[key]
                client.delete(key)
            else:
                model[key] = value
                client.put(key, value)
    equal([dict(state) for state, _ in kept], [copied for _, copied in kept])


def test_a_mirror_starts_over_if_a_proxy_hides_the_identity():
    relay, watches = Relay(node), []

    def answer(data):
        watches.extend(re.findall(rb"^GET /watch.*since=(\d+)", data))
        return data.startswith(b"GET /node ") and b"HTTP/1.0 404 Not Found\r\n\r\n"
    relay.spares_check, relay.on_request = False, answer
    states = connect(relay.url).mirror("hidden/")
    next(states)
    relay.cuts = [0]
    client.put("hidden/a", "x")
    equal((next(states), watches[-1]), ({"hidden/a": b"x"}, b"0"))


def test_a_lock_that_nothing_refers_to_expires_but_a_lease_does_not():
    kept = client.lock("kept lock", ttl=600)
    kept.acquire()

    def drop():
        with contextlib.suppress(dkv.LeaseLost):
            return client.lock("dropped/lock", ttl=1).acquire()
    lease = client.lease(ttl=600)
    lease.acquire()
    lease = weakref.ref(getattr(lease, "inner", lease))
    wait_for(drop)
    wait_for(lambda: gc.collect() >= 0 and not client.list("dropped/"), "the expiry")
    assert lease() and not lease().lost
    kept.release()


def test_tls_carries_large_values_and_reads_its_files_again():
    with Cluster(1, tls=True) as secure, Cluster(1, tls=True) as other:
        path, value = Path(WORK, "replaced.pem"), random.Random(1).randbytes(1 << 20)
        shutil.copy(other.certs + "/ca.pem", path)
        own = Client(secure.nodes[0].url, cacert=path, timeout=PATIENCE_S)
        with raises(dkv.Unavailable, may_have_applied=False):
            own.put("large", value, timeout=0.3)
        shutil.copy(secure.certs + "/ca.pem", path)
        changes = own.watch("large")
        own.put("large", value)
        assert own.get("large").value == next(changes).events[0].value == value
        with raises(dkv.Error, code="value_too_long"):
            own.put("large", value * 8)


def test_locks_and_leases_are_used_again_and_by_several_threads():
    def use(_):
        with lock:
            assert lock.locked() and client.txn([lock.condition], [])
            return lock.fence
    lock, lease, ids = client.lock("again", ttl=600), client.lease(600), set()
    with concurrent.futures.ThreadPoolExecutor(3) as threads:
        equal(len(set(threads.map(use, range(9)))), 9)
    equal([lock.acquire(), lock.acquire(False), client.lock("again").acquire(timeout=0.05)], [True, False, False])
    client.delete("again")
    with raises(dkv.LeaseLost):
        lock.release()
    with raises(RuntimeError, "not held"):
        lock.release()
    assert not lock.locked() and use(0)
    for _ in range(2):
        with lease, raises(RuntimeError, "held already"):
            ids.add(lease.id)
            lease.acquire()
    equal(len(ids), 2)


def test_a_copy_of_a_busy_client_has_its_own_connections_and_mirrors():
    own = connect(f"localhost:{node.port}")
    states = own.mirror("copied/")
    next(states)
    with own.lock("copying", ttl=600):
        for other in pickle.loads(pickle.dumps(own)), copy.deepcopy({"store": own})["store"]:
            with other:
                revision = other.put("copied/key", "x")
            equal(dict(next(states)), {"copied/key": b"x"})
            equal(own.get("copied/key").revision, revision)
    own.close()


def test_a_copy_keeps_the_token_while_its_file_is_away():
    path = Path(WORK, "copied.token")
    path.write_text(cluster.token)
    with mock.patch.dict(os.environ, DKVCTL_TOKEN_FILE=str(path)):
        own = Client(node.url, timeout=PATIENCE_S)
    path.unlink()
    equal(pickle.loads(pickle.dumps(own)).get("absent"), None)


def test_close_ends_waits_and_mirrors():
    own = connect(node.url)
    states = own.mirror("quiet/")
    next(states)
    with own.lock("closed", ttl=600) as lock:
        rest, waiter = in_thread(lambda: list(states)), in_thread(own.lock("closed").__enter__)
        others = in_thread(lock.wait_lost), in_thread(lock.acquire)
        wait_for(lambda: has_waiter("closed") and len(own._transport.waiters) == 4)
        # The node cannot end these waits.
        node.pause()
        try:
            own.close()
            equal(rest(), [])
        finally:
            node.resume()
        for result in waiter, *others:
            with raises(dkv.Closed):
                result()
        assert own.txn([lock.condition], [])
    with own.lock("closed", ttl=600):
        equal(dict(next(own.mirror("quiet/"))), {})


def test_mirrors_holders_and_waiters_survive_a_new_secret():
    def new_secret():
        rules = node.ask("GET", "/access/self").json()["rules"]
        return node.ask("PUT", "/access/tokens/app", {"rules": rules}).json()["token"]
    path, relay, asked = Path(WORK, "app.token"), Relay(node), []
    path.write_text(new_secret())
    with mock.patch.dict(os.environ, DKVCTL_TOKEN_FILE=str(path)):
        own, other, unused = (Client(relay.url, timeout=PATIENCE_S) for _ in range(3))
    states, successor = own.mirror("app/"), other.lock("rotated", ttl=600)
    next(states)
    with own.lock("rotated", ttl=40):
        state, turn = in_thread(lambda: dict(next(states))), in_thread(successor.acquire)
        wait_for(lambda: has_waiter("rotated"))
        secret = new_secret()
        with raises(dkv.Error, code="token_needed"):
            unused.lock("any").acquire()
        path.write_text("")
        relay.on_request = asked.append
        wait_for(lambda: all(b"".join(asked).count(each) > 2 for each in (b"/renew", b"/node", b"/lock/")), "retries")
        path.write_text(secret)
        client.put("app/mode", "new")
        equal(state(), {"app/mode": b"new"})
    assert turn()
    successor.release()
    new_secret()
    own._transport.config.timeout = 0.5
    with mock.patch("dkv._credentials.TOKEN_SECONDS_MAX", 1), raises(dkv.Error, code="token_needed"):
        next(states)


def test_a_name_fails_over_between_its_addresses():
    port, addresses, asked = free_port(), ["127.0.0.2", "127.0.0.3"], queue.Queue()
    relays = [Relay(node, (address, port)) for address in (*addresses, "127.0.0.4")]
    relays[2].on_request = asked.put
    with resolving("dkv.test", addresses):
        own = connect(f"http://dkv.test:{port}")
        own.put("named", "x")
        max(relays, key=lambda relay: relay.connections).is_silent = True
        equal(own.get("named").value, b"x")
        addresses[:] = ["127.0.0.4"]
        wait_for(lambda: own.get("named") and not asked.empty(), "the new address")
    assert f"Host: dkv.test:{port}\r\n".encode() in asked.get()


def test_tls_verifies_the_name_and_not_its_address():
    with Cluster(1, tls=True) as secure:
        def get(name, timeout):
            with resolving(name, ["127.0.0.1"]):
                return Client(f"{name}:{secure.nodes[0].port}", cacert=secure.certs + "/ca.pem").get(
                    "absent", timeout=timeout)

        def is_refused():
            try:
                get("other.test", 0.3)
            except dkv.Unavailable as error:
                return "match" in str(error)
            raise AssertionError("the certificate was accepted")
        equal(get("localhost", PATIENCE_S), None)
        wait_for(is_refused)


def test_tls_trusts_a_ca_below_a_root_and_none_beside_it():
    def issue(name, issuer, *extensions):
        signer = ["-CA", issuer + ".pem", "-CAkey", issuer + ".key"] if issuer else []
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=" + name, *signer,
                        "-keyout", name + ".key", "-out", name + ".pem", *(f"-addext={each}" for each in extensions)],
                       cwd=WORK, check=True, capture_output=True)
    for name, issuer in ("root", None), ("issuing", "root"), ("beside", "root"):
        issue(name, issuer, "basicConstraints=critical,CA:true")
    issue("front", "issuing", "basicConstraints=CA:false", "subjectAltName=IP:127.0.0.1")
    chain, context = Path(WORK, "chain.pem"), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    chain.write_text(Path(WORK, "front.pem").read_text() + Path(WORK, "issuing.pem").read_text())
    context.load_cert_chain(chain, WORK + "/front.key")
    relay = Relay(node)
    relay.tls = context

    def get(ca, timeout):
        return Client(relay.url.replace("http", "https"), token=cluster.token, cacert=f"{WORK}/{ca}.pem").get(
            "absent", timeout=timeout)

    def is_refused():
        try:
            get("beside", 0.3)
        except dkv.Unavailable as error:
            return "certificate verify failed" in str(error)
        raise AssertionError("the certificate was accepted")
    equal([get(ca, PATIENCE_S) for ca in ("root", "issuing")], [None, None])
    wait_for(is_refused)


def test_a_mirror_starts_over_on_a_rebuilt_cluster_and_a_watch_ends():
    with Cluster(1) as rebuilt:
        only = rebuilt.nodes[0]
        own = Client(only.url, timeout=PATIENCE_S)
        revision, states = own.put("m/old", "x"), own.mirror("m/")
        changes = own.watch(prefix="m/")
        equal(list(next(states)), ["m/old"])
        only.kill()
        shutil.rmtree(only.path)
        rebuilt.start()
        wait_for(lambda: own.put("m/new", "x") > revision + 3)
        equal(list(next(states)), ["m/new"])
        with raises(dkv.Error, code="cluster_replaced"):
            next(changes)


tap = Tap()
for kind, Client in CLIENTS.items():
    with Cluster(1, tokens=True) as cluster:
        node = cluster.nodes[0]
        client = connect(node.url)
        run_with(tap, kind, tests_of(dict(globals())))
tap.finish()
