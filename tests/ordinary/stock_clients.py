"""The stock programs, each with the same operations on keys, leases and watches.

An operation raises Failed. get() returns None for a missing key, and watch() yields pairs of a revision and a key.
"""
import base64
import contextlib
import json
import os
import time

from client import Grpc, Status, prefix
from deployment import PATIENCE
from driver import Driver
from http_libraries import Curl, Programs, Urllib3, fetch, net_http
from messages import pb
from proxies import Proxy, haproxy, nginx
from service import Failed


class Client:
    # The pause between the requests of a service.
    pause_s = 0.1

    def __init__(self, node):
        # `port` is where its connections arrive.
        self.nodes, self.port = [node], node.etcd_port

    def upload(self, key, pieces):
        self.put(key, "".join(pieces))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()


class Rest(Client):
    def __init__(self, node, library):
        super().__init__(node)
        self.http_library, self.url, self.port = library, node.url, node.port
        if isinstance(library, Programs):
            self.pause_s = 0.5

    def stream(self, method, path, body, statuses):
        """Yields the status, and then the pieces of the response."""
        with contextlib.closing(self.http_library.request(method, self.url + path, body)) as response:
            head = next(response)
            try:
                if head.status not in statuses:
                    raise Failed(f"{head.status} {''.join(response)[:600]}")
                yield head
                yield from response
            except Failed as failure:
                raise Failed(f"{method} {path}: {failure}", head.upstream) from None

    def ask(self, method, path, body, *statuses):
        head, *pieces = self.stream(method, path, body, statuses)
        return None if head.status == 404 else "".join(pieces)

    def put(self, key, value, lease=None):
        self.ask("PUT", f"/kv/{key}" + (f"?lease={lease}" if lease else ""), value, 201, 204)

    upload = put

    def get(self, key):
        return self.ask("GET", "/kv/" + key, None, 200, 404)

    def grant(self, ttl_s):
        return json.loads(self.ask("POST", "/leases", json.dumps({"ttl": f"{ttl_s}s"}), 201))["id"]

    def renew(self, lease):
        self.ask("POST", f"/leases/{lease}/renew", "", 200)

    def watch(self, stem, since):
        with contextlib.closing(self.stream("GET", f"/watch?prefix={stem}&since={since}", None, [200])) as response:
            head, rest = next(response), ""
            for piece in response:
                *lines, rest = (rest + piece).split("\n")
                for line in map(json.loads, lines):
                    if "events" not in line:
                        raise Failed(f"the watch ends with {line}", head.upstream)
                    yield from ((line["revision"], event["key"]) for event in line["events"])

    def close(self):
        self.http_library.close()


class Proxied(Rest):
    """Its own client repeats nothing, so that every failure of the proxy shows."""

    def __init__(self, configure, nodes):
        super().__init__(nodes[0], Urllib3(retries=False))
        self.proxy = Proxy(configure, nodes)
        self.nodes, self.url = nodes, self.proxy.url

    def close(self):
        super().close()
        self.proxy.close()


class Etcdctl(Client):
    """etcd's Go client, as Debian packages it."""
    pause_s = 1

    def __init__(self, node):
        super().__init__(node)
        self.programs = Programs()

    def lines(self, *words, text=""):
        with self.programs.running(os.environ["ETCDCTL"], "--endpoints", self.nodes[0].etcd, "--write-out", "json",
                                   "--dial-timeout", PATIENCE, "--command-timeout", PATIENCE, *words) as etcdctl:
            self.programs.feed(etcdctl, [text])
            yield from map(json.loads, etcdctl.stdout)

    def ask(self, *words, text=""):
        (answer,) = self.lines(*words, text=text)
        return answer

    def put(self, key, value, lease=0):
        self.ask("put", key, f"--lease={lease:x}", text=value)

    def get(self, key):
        return next((decoded(kv["value"]) for kv in self.ask("get", key).get("kvs", [])), None)

    def grant(self, ttl_s):
        return self.ask("lease", "grant", str(ttl_s))["ID"]

    def renew(self, lease):
        self.ask("lease", "keep-alive", "--once", f"{lease:x}")

    def watch(self, stem, since):
        while True:
            try:
                for line in self.lines("watch", "--prefix", stem, f"--rev={since + 1}"):
                    for event in line["Events"] or []:
                        since = event["kv"]["mod_revision"]
                        yield since, decoded(event["kv"]["key"])
                return
            except Failed as failure:
                # etcdctl asks the server to end its watch when there is no leader, and etcd does so too.
                if "etcdserver: no leader" not in str(failure):
                    raise
            time.sleep(self.pause_s)

    def close(self):
        self.programs.close()


def decoded(text):
    return base64.b64decode(text).decode()


class Clientv3(Client):
    """etcd's Go client as a library, which keeps its connection."""

    def __init__(self, node):
        super().__init__(node)
        self.driver = Driver(os.environ["CLIENTV3_DRIVER"], node.etcd)

    def ask(self, method, **fields):
        return {name: value for line in self.driver.call(method=method, **fields) for name, value in line.items()}

    def put(self, key, value, lease=0):
        self.ask("put", key=key, value=value, lease=lease)

    def get(self, key):
        return self.ask("get", key=key).get("value")

    def grant(self, ttl_s):
        return self.ask("grant", ttl=ttl_s)["lease"]

    def renew(self, lease):
        self.ask("renew", lease=lease)

    def watch(self, stem, since):
        return (line["event"] for line in self.driver.call(method="watch", key=stem, since=since))

    def close(self):
        self.driver.close()


class Grpcio(Client):
    """It renews on one stream. The Go client hides the end of that stream, but other libraries lose the lease."""

    def __init__(self, node):
        super().__init__(node)
        self.channels, self.keep_alive = [Grpc(node.etcd)], None

    @contextlib.contextmanager
    def connected(self):
        try:
            yield self.channels[-1]
        except Status as status:
            # The channel would refuse calls until its backoff is over.
            self.channels.append(Grpc(self.nodes[0].etcd))
            raise Failed(str(status)) from None

    def call(self, name, **fields):
        with self.connected() as channel:
            return channel.call(name, **fields)

    def put(self, key, value, lease=0):
        self.call("Put", key=key.encode(), value=value.encode(), lease=lease)

    def get(self, key):
        return next((kv.value.decode() for kv in self.call("Range", key=key.encode()).kvs), None)

    def grant(self, ttl_s):
        return self.call("LeaseGrant", TTL=ttl_s).ID

    def renew(self, lease):
        with self.connected() as channel:
            self.keep_alive = self.keep_alive or channel.stream("LeaseKeepAlive")
            self.keep_alive.send(pb.LeaseKeepAliveRequest(ID=lease))
            if isinstance(answer := self.keep_alive.receive(None), Status):
                self.keep_alive = None
                raise answer
            assert answer.TTL > 0, "the lease has expired"

    def watch(self, stem, since):
        with self.connected() as channel:
            stream = channel.watch(**prefix(stem.encode()), start_revision=since + 1)
            while not isinstance(answer := stream.receive(None), Status):
                assert not answer.canceled, answer
                yield from ((event.kv.mod_revision, event.kv.key.decode()) for event in answer.events)
            raise answer

    def close(self):
        for channel in self.channels:
            channel.close()


# Each makes a client for a list of nodes. A proxy uses all of them, and the others the first.
REST_CLIENTS = {
    "curl": lambda nodes: Rest(nodes[0], Curl()),
    "urllib3": lambda nodes: Rest(nodes[0], Urllib3()),
    "net/http": lambda nodes: Rest(nodes[0], net_http()),
    "Node.js": lambda nodes: Rest(nodes[0], fetch()),
    "nginx": lambda nodes: Proxied(nginx, nodes),
    "HAProxy": lambda nodes: Proxied(haproxy, nodes),
}
CLIENTS = {**REST_CLIENTS, "etcdctl": lambda nodes: Etcdctl(nodes[0]), "grpcio": lambda nodes: Grpcio(nodes[0])}
if os.environ.get("CLIENTV3_DRIVER"):
    CLIENTS["clientv3"] = lambda nodes: Clientv3(nodes[0])
