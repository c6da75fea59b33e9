"""Stock programs do ordinary things, and no request fails, except at a node that is down.

RELEASE=PREFIX tests an installed release instead of this build. CLIENTV3_DRIVER names a build of clientv3/main.go.
"""
# needs: curl go node nginx haproxy ETCDCTL=etcdctl module:urllib3 module:grpc module:etcd3 module:hpack
import contextlib
import ipaddress
import itertools
import resource
import threading
import time
from concurrent.futures import ThreadPoolExecutor, wait

import urllib3

import dkvctl
from deployment import IS_FULL, Setup
from limited import why_not
from nodes import Tap, equal, wait_for
from proxies import Proxy, nginx
from service import Service, pieces_of
from stock_clients import CLIENTS, REST_CLIENTS
from two_clusters import staging_beside_production

WORKERS = 16
FEW_CONNECTIONS = "max_connections = 128\n"
# A memory limit of 256 MiB lowers max_bytes_in_flight to the same value.
SETUPS = [Setup("no memory limit", FEW_CONNECTIONS + "max_bytes_in_flight = 4MiB\n"),
          Setup("256 MiB", FEW_CONNECTIONS, has_memory_limit=True)]
if IS_FULL:
    SETUPS += [Setup("default limits"), Setup("default limits in 256 MiB", has_memory_limit=True)]


def expect_no_failure(requests):
    failures = [error for request in requests if (error := request.exception())]
    assert not failures, f"{len(failures)} of {len(requests)} requests have failed, the first with {failures[0]!r}"


class Hosts:
    """Each has its own address, asks once, and keeps its connection."""

    def __init__(self, port):
        self.port, self.pools = port, []
        self.addresses = ipaddress.ip_network("127.1.0.0/16").hosts()

    def next_request(self):
        self.pools.append(pool := urllib3.HTTPConnectionPool("127.0.0.1", self.port, retries=False,
                                                             source_address=(str(next(self.addresses)), 0)))
        return lambda: equal(pool.request("GET", "/livez").status, 200)

    def close(self):
        for pool in self.pools:
            pool.close()


def idle_connections_make_room(node, client):
    """Fewer connections arrive than have long been idle, so the node never has to close one that is in use."""
    with contextlib.closing(Hosts(client.port)) as hosts, ThreadPoolExecutor(2 * WORKERS) as threads:
        for _ in range(node.number("max_connections")):
            hosts.next_request()()
        time.sleep(2)
        requests = []
        for burst in range(3):
            for worker in range(WORKERS):
                requests += [threads.submit(client.put, f"busy/{worker}", str(burst)),
                             threads.submit(hosts.next_request())]
            wait(requests)
        expect_no_failure(requests)
    equal([node.get(f"busy/{worker}") for worker in range(WORKERS)], [b"2"] * WORKERS)


class SlowBody:
    """After its first 16 KiB it comes at 8 KiB a second, until `may_end` is set."""

    def __init__(self, key, may_end):
        self.key, self.may_end, self.sent = key, may_end, []

    def __iter__(self):
        self.sent = pieces_of(self.key, 4)
        yield from self.sent
        for number in itertools.count():
            if self.may_end.wait(0.125):
                return
            self.sent.append(str(number).ljust(1024, "."))
            yield self.sent[-1]


def slow_uploads_hold_up_no_other(node, client):
    """The slow uploads end only after the quick one, so a node that makes it wait for them must refuse it."""
    may_end, quick = threading.Event(), pieces_of("quick", 25)
    bodies = [SlowBody(f"slow/{number}", may_end) for number in range(8)]
    with ThreadPoolExecutor(len(bodies)) as threads:
        try:
            uploads = [threads.submit(client.upload, body.key, body) for body in bodies]
            wait_for(lambda: all(len(body.sent) > 10 or upload.done() for body, upload in zip(bodies, uploads)),
                     "the slow uploads")
            client.upload("quick", quick)
        finally:
            may_end.set()
        expect_no_failure(uploads)
    for key, pieces in [("quick", quick)] + [(body.key, body.sent) for body in bodies]:
        equal(node.get(key), "".join(pieces).encode(), key)


def each_client_on_one_node(tap, setup, scenario, clients):
    def run(make_client):
        with setup.cluster(1) as cluster, make_client(cluster.nodes) as client:
            scenario(cluster.nodes[0], client)

    for name, make_client in clients.items():
        title = title_of(scenario, setup) + ", " + name
        tap.run(run, make_client, name=title, title=title)


@contextlib.contextmanager
def services_at(placements, meets_elections=False):
    """Yields a service for each client. `placements` gives the nodes of one after the other."""
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(make(nodes)) for make, nodes in zip(CLIENTS.values(), placements)]
        services = [Service(name, client, meets_elections) for name, client in zip(CLIENTS, clients)]
        for service in services:
            stack.enter_context(service)
        await_progress(services)
        yield services


def await_progress(services):
    conditions = {service: service.progress() for service in services}
    wait_for(lambda: all([service.failures or is_made() for service, is_made in conditions.items()]), "the services")
    failures = [failure for service in services for failure in service.failures]
    assert not failures, "\n".join(["requests have failed:", *failures])


def a_rolling_restart(setup):
    with setup.cluster(3) as cluster:
        rotations = [cluster.nodes[first:] + cluster.nodes[:first] for first in range(3)]
        with services_at(itertools.cycle(rotations)) as services:
            leader = cluster.leader()
            for node in sorted(cluster.nodes, key=lambda node: node is leader):
                wait_for(cluster.is_healthy, "healthy members")
                node.is_down = True
                node.stop()
                await_progress([service for service in services if service.client.nodes != [node]])
                cluster.start()
                # A client learns that its connection has ended only when it next uses it.
                await_progress(services)
                node.is_down = False
            await_progress(services)


def leases_outlast_a_short_outage(setup, role):
    """The node of the clients has no leader for three seconds, which is six times the default election timeout."""
    with setup.cluster(3, "[raft]\nelection_timeout = 500ms\n") as cluster:
        node = getattr(cluster, role)()
        others = [other for other in cluster.nodes if other is not node]
        with services_at(itertools.repeat([node]), meets_elections=True) as services:
            for other in others:
                other.pause()
            wait_for(lambda: not node.ask("GET", "/node").json()["leader"], "the loss of the leader")
            time.sleep(3)
            for other in others:
                other.resume()
            await_progress(services)


def a_proxy_with_a_lower_limit_leaves_no_half_apply(setup):
    """nginx takes bodies of 1 MiB. The node could take all keys in one transaction."""
    small, large = "".join(f"A{number}=1\n" for number in range(128)), "x" * 500_000
    with setup.cluster(1, "[cluster]\nmax_txn_ops = 200\n") as cluster, \
            contextlib.closing(Proxy(nginx, cluster.nodes)) as proxy:
        command = "apply", "--prefix", "shop/", "-"
        result = dkvctl.run([proxy], *command, stdin=f"{small}B={large * 3}\n", code=9)
        assert "HTTP 413" in result.stderr, result.stderr
        equal(cluster.nodes[0].get("shop/A0"), None)
        for text in f"{small}B={large}\nC={large * 2}\n", "".join(f"S{number}=some-value\n" for number in range(8000)):
            assert "several transactions" in dkvctl.run([proxy], *command, stdin=text).stderr
            dkvctl.run([proxy], "diff", *command[1:], stdin=text)


def title_of(scenario, setup):
    return f"{scenario.__name__.replace('_', ' ')}: {setup.name}"


def main():
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    tap = Tap()
    for setup in SETUPS:
        if setup.has_memory_limit and (reason := why_not()):
            tap.skip(setup.name, reason)
            continue
        each_client_on_one_node(tap, setup, idle_connections_make_room, CLIENTS)
        each_client_on_one_node(tap, setup, slow_uploads_hold_up_no_other, REST_CLIENTS)
        title = title_of(a_rolling_restart, setup)
        tap.run(a_rolling_restart, setup, name=title, title=title)
        for role in "follower", "leader":
            title = f"{title_of(leases_outlast_a_short_outage, setup)}, at a {role}"
            tap.run(leases_outlast_a_short_outage, setup, role, name=title, title=title)
    tap.run(a_proxy_with_a_lower_limit_leaves_no_half_apply, SETUPS[0])
    tap.run(staging_beside_production, SETUPS[0])
    tap.finish()


main()
