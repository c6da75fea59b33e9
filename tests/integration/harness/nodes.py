"""Real nodes on loopback for tests in Python, and their results in TAP.

tests/python.sh runs such a test, and provides the work directory, the ports and the programs.
"""
import atexit
import http.client
import itertools
import json
import os
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import time
import traceback
import urllib.parse

from daemons import Daemon, end_daemons

PATIENCE_S = 120
PORTS = 60
WORK = os.environ["TEST_WORK"]
SRCDIR = os.environ["TEST_SRCDIR"]
BUILDDIR = os.environ["TEST_BUILDDIR"]
_ports = itertools.cycle(range(int(os.environ["TEST_PORTS"]), int(os.environ["TEST_PORTS"]) + PORTS))


def is_in_use(port):
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind(("", port))
        except OSError:
            return True
    return False


def free_port():
    """A long test comes round to its first ports, on which something may still listen."""
    for port in itertools.islice(_ports, PORTS):
        if not is_in_use(port):
            return port
    raise AssertionError(f"all {PORTS} ports of this test are in use")


def wait_for(condition, what=""):
    """Returns the first true result of condition()."""
    deadline = time.monotonic() + float(os.environ.get("TEST_PATIENCE", PATIENCE_S))
    while not (result := condition()):
        assert time.monotonic() < deadline, f"waited in vain for {what or condition}"
        time.sleep(0.05)
    return result


def quote(key):
    return urllib.parse.quote(key, safe="")


def equal(got, wanted, what=""):
    assert got == wanted, f"got {got!r:.600}, wanted {wanted!r:.600}" + (f": {what}" if what else "")


def is_sanitized():
    with open(BUILDDIR + "/config.h") as config:
        return "\n#define DKV_SANITIZED" in config.read()


def end_strictly(owner=None, has_failed=False):
    """Stops the daemons, and fails on an exit that the test did not ask for."""
    faults = "\n".join(end_daemons(1 if has_failed else PATIENCE_S, owner))
    assert has_failed or not faults, faults
    note(faults)


class Answer:
    def __init__(self, response, body):
        self.status, self.headers, self.body = response.status, response.headers, body

    def json(self):
        return json.loads(self.body)


class Node:
    def __init__(self, cluster, name):
        self.cluster, self.name = cluster, name
        self.port, self.peer = free_port(), f"127.0.0.1:{free_port()}"
        self.url = f"{'https' if cluster.certs else 'http'}://127.0.0.1:{self.port}"
        self.path = f"{cluster.directory}/{name}"
        self.process = None

    def start(self, release=None):
        """`release` is the prefix of an installed release, which then runs instead of this build."""
        program, environment = os.environ["TEST_DKVD"], dict(os.environ)
        if release:
            program, environment["DKV_PLUGIN_PATH"] = release + "/sbin/dkvd", release + "/lib/dkv/plugins"
        os.makedirs(self.path, mode=0o700, exist_ok=True)
        with open(self.path + ".conf", "w") as conf:
            conf.write(self.cluster.configuration(self))
        self.spawn([program, "--config", self.path + ".conf"], env=environment)

    def spawn(self, command, **options):
        self.process = Daemon(command, self.path + ".log", self.cluster, **options)

    def stop(self):
        self.process.terminate()
        equal(self.process.wait(PATIENCE_S), 0)
        self.process = None

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()
        self.process = None

    def pause(self):
        self.process.send_signal(signal.SIGSTOP)

    def resume(self):
        self.process.send_signal(signal.SIGCONT)

    def ask(self, method, path, body=None, headers=(), token=True, lines=0):
        """A dict is sent as JSON.  token=True is the admin's.  Of a stream, `lines` lines are read."""
        headers = dict(headers)
        token = self.cluster.token if token is True else token
        if token:
            headers["Authorization"] = "Bearer " + token
        if self.cluster.certs:
            context = ssl.create_default_context(cafile=self.cluster.certs + "/ca.pem")
            connection = http.client.HTTPSConnection("127.0.0.1", self.port, timeout=PATIENCE_S, context=context)
        else:
            connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=PATIENCE_S)
        try:
            connection.request(method, path, json.dumps(body) if isinstance(body, dict) else body, headers)
            response = connection.getresponse()
            return Answer(response, b"".join(response.readline() for _ in range(lines)) if lines else response.read())
        finally:
            connection.close()

    def ask_settled(self, *args, **kwargs):
        """Repeats the request while there is no leader, which can happen at any time on a busy machine."""
        def attempt():
            answer = self.ask(*args, **kwargs)
            return answer.status not in (503, 504) and answer
        return wait_for(attempt, f"an answer to {args[:2]}")

    def put(self, key, value, query=""):
        answer = self.ask_settled("PUT", f"/kv/{quote(key)}{query}", value)
        assert answer.status in (201, 204), answer.body

    def get(self, key):
        answer = self.ask_settled("GET", "/kv/" + quote(key))
        return answer.body if answer.status == 200 else None

    def listens(self):
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0

    def is_ready(self):
        try:
            return self.ask("GET", "/readyz").status == 200
        except OSError:
            return False


class Cluster:
    """A context manager.  `conf` is appended to each node's configuration."""
    node_class = Node

    def __init__(self, count, storage="trie", conf="", tokens=False, tls=False):
        self.directory = tempfile.mkdtemp(dir=WORK)
        self.storage, self.conf, self.token = storage, conf, None
        self.certs = tls and self.directory + "/certs"
        self.nodes = [self.node_class(self, f"n{i + 1}") for i in range(count)]
        self.peers = ", ".join(f"{node.name}={node.peer}" for node in self.nodes)
        if tokens:
            path = self.directory + "/token"
            subprocess.run([os.environ["TEST_DKVD"], "--make-token", path], check=True, capture_output=True)
            with open(path) as file:
                self.token = file.read().strip()
            self.conf += f"\n[access]\nmode = token\ntoken_file = {path}\n"
        if tls:
            subprocess.run([SRCDIR + "/scripts/make-certs", self.certs] +
                           [node.name + "=127.0.0.1" for node in self.nodes], check=True, capture_output=True)

    def configuration(self, node):
        text = (f"[node]\nname = {node.name}\ndata_dir = {node.path}\n[cluster]\npeers = {self.peers}\n"
                f"[peer]\nlisten = {node.peer}\n[http]\nlisten = 127.0.0.1:{node.port}\n"
                f"[wal]\nsegment_size = 8MiB\n[storage]\nplugin = {self.storage}\n[log]\nformat = text\n")
        if "election_timeout" not in self.conf:
            # A stall of a busy machine must not cause an election.
            text += "[raft]\nelection_timeout = 3s\n"
        if self.certs:
            text += (f'[transport]\nplugin = tls\n[transport "tls"]\nca = {self.certs}/ca.pem\n'
                     f"cert = {self.certs}/{node.name}.pem\nkey = {self.certs}/{node.name}.key\n")
        return text + self.conf + "\n"

    def __enter__(self):
        try:
            self.start()
        except BaseException:
            self.__exit__(*sys.exc_info())
            raise
        return self

    def __exit__(self, failure, *_):
        end_strictly(self, bool(failure))
        for node in self.nodes:
            node.kill()
            if failure and os.path.exists(node.path + ".log"):
                with open(node.path + ".log", errors="replace") as log:
                    note("".join(log.readlines()[-8:]))

    def start(self):
        """Starts the nodes that do not run, and waits until all are ready."""
        for node in self.nodes:
            if not node.process:
                node.start()
        wait_for(lambda: all(node.is_ready() for node in self.nodes), "ready nodes")

    def start_joining(self):
        """Starts a further node, which asks to join."""
        node = self.node_class(self, f"n{len(self.nodes) + 1}")
        self.nodes.append(node)
        node.start()
        return node

    def leader(self):
        def find():
            running = (node for node in self.nodes if node.process)
            return next((node for node in running if node.ask("GET", "/node").json()["role"] == "leader"), None)
        return wait_for(find, "a leader")

    def follower(self):
        leader = self.leader()
        return next(node for node in self.nodes if node.process and node is not leader)


def note(text):
    for line in text.splitlines():
        print("#", line, flush=True)


def exit_without_destructors(code):
    """Python's shutdown ends daemon threads that may hold a lock, for which gRPC's destructors then wait forever."""
    atexit.register(os._exit, code)
    atexit.register(sys.stdout.flush)
    sys.exit(code)


class Tap:
    """Runs test functions, or those whose names contain one of the command line's arguments."""

    def __init__(self):
        self.count = self.failed = 0
        self.unmatched = set(sys.argv[1:])
        signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))

    def selects(self, name):
        self.unmatched = {word for word in self.unmatched if word not in name}
        return not sys.argv[1:] or any(word in name for word in sys.argv[1:])

    def run(self, test, *args, name=None, title=None):
        name = name or test.__name__
        if not self.selects(name):
            return
        name = title or name.removeprefix("test_").replace("_", " ")
        try:
            test(*args)
        except Exception:
            self.fail(name, traceback.format_exc())
        else:
            self.count += 1
            print(f"ok {self.count} - {name}", flush=True)

    def fail(self, title, details=""):
        self.count += 1
        self.failed += 1
        print(f"not ok {self.count} - {title}", flush=True)
        note(details)

    def skip(self, title, why):
        if self.selects(title):
            self.count += 1
            print(f"ok {self.count} - {title} # SKIP {why}", flush=True)

    def finish(self):
        for fault in end_daemons(PATIENCE_S):
            self.fail(*fault.split("\n", 1))
        for word in sorted(self.unmatched):
            self.fail(f"no test has {word!r} in its name")
        if self.count == 0:
            self.fail("no test has run")
        print(f"1..{self.count}")
        exit_without_destructors(int(self.failed > 0))


def tests_of(namespace, group=""):
    """The functions test_*, or test_GROUP_*."""
    prefix = f"test_{group}_" if group else "test_"
    return [value for name, value in namespace.items() if name.startswith(prefix)]
