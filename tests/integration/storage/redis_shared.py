"""Two clusters with the same names, and so with the same id, on one Redis server."""
# needs: redis-server redis-cli plugin:redis
import os
import shutil
import subprocess
import threading

from mixed_cluster import log_of, redis
from nodes import PATIENCE_S, WORK, Cluster, Tap, equal, tests_of, wait_for

SOCKET = WORK + "/redis.socket"
CONF = f'[storage "redis"]\nserver = {SOCKET}\n'


def cli(*words):
    return subprocess.check_output(["redis-cli", "-s", SOCKET, *words], text=True)


def stored():
    """Every key of Redis, with what a hash says about its content."""
    script = ("local all = redis.call('KEYS', '*') table.sort(all) "
              "for i, key in ipairs(all) do all[i] = {key, key:find('data$') and redis.call('HGET', key, '')} end "
              "return all")
    return subprocess.check_output(["redis-cli", "-s", SOCKET, "EVAL", script, "0"])


def twin(conf=CONF):
    cluster = Cluster(1, "redis", conf)
    cluster.peers = production.peers
    return cluster, cluster.nodes[0]


def refusal(node):
    node.start()
    equal(node.process.wait(PATIENCE_S), 78, log_of(node))
    node.kill()
    return log_of(node)


def purge_pending(node):
    return node.ask("GET", "/node").json()["purge_pending"] or ""


def test_a_refused_node_changes_nothing_and_its_advice_works():
    staging, node = twin()
    # The running node keeps old values while it checks its storage after the start, and then drops them.
    before = wait_for(lambda: b":old" not in (keys := stored()) and keys)
    assert "another cluster with the same names" in refusal(node)
    equal(stored(), before)
    staging.conf += "database = 1\n"
    with staging:
        node.put("db", "staging")
    assert "storage.old_copy" not in log_of(node)
    equal(live.get("db"), b"production")


def test_the_refusal_is_the_same_beside_a_busy_node():
    done = threading.Event()

    def write():
        while not done.is_set():
            live.put("busy", "")

    (writer := threading.Thread(target=write)).start()
    try:
        assert "another cluster with the same names" in refusal(twin()[1])
    finally:
        done.set()
        writer.join()
    equal(live.get("db"), b"production")


def test_a_copy_of_a_running_node_is_refused():
    node = twin()[1]
    live.stop()
    shutil.copytree(live.path, node.path)
    production.start()
    assert "a running node uses these keys" in refusal(node)
    live.put("after", "")
    equal(live.get("db"), b"production")


def test_a_holder_that_has_crashed_elsewhere_is_replaced():
    (claim,) = cli("KEYS", "*process").split()
    live.stop()
    equal(cli("HSET", claim, "holder", "another-boot 1 1"), "1\n")
    production.start()
    equal(live.get("db"), b"production")
    assert "another-boot" not in cli("HGET", claim, "holder")


def test_dev_with_the_same_file_empties_nothing():
    staging, node = twin()
    with open(node.path + ".conf", "w") as conf:
        conf.write(staging.configuration(node))
    node.spawn([os.environ["TEST_DKVD"], "--dev", "--config", node.path + ".conf", "--set", "etcd.listen="])
    with staging:
        node.put("db", "dev")
    equal(live.get("db"), b"production")


def test_a_purge_says_that_the_keys_may_be_another_clusters():
    staging, node = twin(CONF + "prefix = staging:\n")
    with staging:
        node.ask_settled("POST", "/purge")
        wait_for(lambda: "if another cluster uses it, keep it" in purge_pending(node))
        node.stop()
        staging.conf += "database = 2\n"
        staging.start()
        wait_for(lambda: not purge_pending(node))
    equal(live.get("db"), b"production")


tap = Tap()
with redis(SOCKET), Cluster(1, "redis", CONF) as production:
    live = production.nodes[0]
    live.put("db", "production")
    for test in tests_of(dict(globals())):
        tap.run(test)
tap.finish()
