"""dkvd --dev serves etcd's API on its usual port, and starts without it if that port is taken."""
# needs: etcdctl namespace:net
import json
import os
import signal
import socket
import subprocess
import tempfile
from pathlib import Path

from daemons import Daemon
from nodes import PATIENCE_S, WORK, Tap, end_strictly, equal, tests_of, wait_for

DEV = [os.environ["TEST_DKVD"], "--dev"]
ETCD = "127.0.0.1", 2379


def output_of(*command):
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout


def etcdctl(*arguments):
    return output_of("etcdctl", f"--dial-timeout={PATIENCE_S}s", f"--command-timeout={PATIENCE_S}s", *arguments)


def dkvctl(port, *arguments):
    return output_of(os.environ["TEST_DKVCTL"], f"--endpoints=127.0.0.1:{port}", f"--timeout={PATIENCE_S}s", *arguments)


def start(*arguments):
    return Daemon([*DEV, *arguments], tempfile.mkdtemp(dir=WORK) + "/log")


def events(node, name):
    lines = node.log.read_text().split("\n")[:-1]
    return [json.loads(line) for line in lines if f'"event":"{name}"' in line]


def etcd_url(node):
    """Waits for the start. A node without etcd's API must have said why, in one line."""
    [started] = wait_for(lambda: events(node, "node.started"), "the start")
    equal(len(events(node, "node.etcd_off")), 0 if started["etcd"] else 1)
    return started["etcd"]


def test_etcdctl_needs_no_endpoint():
    equal(etcd_url(start()), "http://127.0.0.1:2379")
    equal(etcdctl("put", "hello", "world"), "OK\n")
    equal(dkvctl(8500, "get", "hello"), "world")
    end_strictly()


def test_a_taken_port_stops_neither_the_start_nor_the_check():
    with socket.create_server(ETCD):
        output_of(*DEV, "--check-config")
        node = start()
        equal(etcd_url(node), None)
    assert "127.0.0.1:2379: the address is in use" in events(node, "node.etcd_off")[0]["err"]
    dkvctl(8500, "put", "hello", "world")
    end_strictly()


def test_a_port_that_was_asked_for_must_be_free():
    with socket.create_server(ETCD):
        equal(start("--set", "etcd.listen=127.0.0.1:2379").wait(PATIENCE_S), os.EX_UNAVAILABLE)
    end_strictly()


def test_one_of_the_nodes_that_start_together_gets_the_port():
    # Workers open their ports with SO_REUSEPORT, which would let them all listen.
    nodes = [start("--set", f"http.listen=127.0.0.{host}:8500", "--set", f"threads.workers={count}")
             for host, count in enumerate((0, 1, 1, 0), 1)]
    equal([url for url in map(etcd_url, nodes) if url], ["http://127.0.0.1:2379"])
    end_strictly()


def test_a_node_that_avoids_the_default_port_of_rest_leaves_that_of_etcd_free_too():
    node = start("--set", "http.listen=127.0.0.1:18500")
    equal(etcd_url(node), None)
    assert "set etcd.listen" in events(node, "node.etcd_off")[0]["err"]
    socket.create_server(ETCD).close()
    end_strictly()


def test_another_listener_of_the_node_may_have_the_port():
    for setting in "http.listen", "metrics.listen":
        node = start("--set", f"{setting}=127.0.0.1:2379")
        equal(etcd_url(node), None)
        equal(events(node, "node.etcd_off")[0]["err"], f"{setting} has port 2379")
        output_of(*DEV, "--set", f"{setting}=127.0.0.1:2379", "--dump-config")
        end_strictly()


def test_an_empty_setting_turns_it_off_silently():
    node = start("--set", "etcd.listen=")
    [started] = wait_for(lambda: events(node, "node.started"), "the start")
    equal((started["etcd"], events(node, "node.etcd_off")), (None, []))
    end_strictly()


def test_a_reload_keeps_the_port():
    Path(WORK, "dev.conf").write_text("[log]\nformat = json\n")
    node = start("--config", WORK + "/dev.conf")
    assert etcd_url(node)

    def reload():
        # The node ignores the signal until its loop runs.
        node.send_signal(signal.SIGHUP)
        return events(node, "conf.reloaded")
    equal(wait_for(reload, "a reload")[0]["level"], "info")
    equal(etcdctl("put", "hello", "world"), "OK\n")
    end_strictly()


tap = Tap()
for test in tests_of(dict(globals())):
    tap.run(test)
tap.finish()
