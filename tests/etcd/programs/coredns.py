"""One CoreDNS process serves a zone from dkv, through a killed leader and a restart of all nodes."""
# needs: COREDNS=coredns module:dns namespace:net
import json
import os
import pathlib

import dns.exception
import dns.message
import dns.query
import dns.rcode

from background import Background
from etcd_cluster import EtcdCluster
from nodes import WORK, Tap, equal, free_port, quote, wait_for

PORT = free_port()
ZONE = "/skydns/test/shop/"


def resolve(name, kind="A"):
    def attempt():
        try:
            response = dns.query.udp(dns.message.make_query(name + ".shop.test", kind), "127.0.0.1", 10, PORT)
        except (dns.exception.Timeout, OSError):
            return None
        return response.rcode() != dns.rcode.SERVFAIL and response
    return wait_for(attempt, "an answer for " + name)


def addresses(name):
    return sorted(str(item) for records in resolve(name).answer for item in records)


def register(cluster, path, address, query=""):
    cluster.leader().put(ZONE + path, json.dumps({"host": address, "port": 80}), query)


def serves_records(cluster):
    register(cluster, "web/a", "127.0.1.1")
    register(cluster, "web/b", "127.0.1.2")
    equal((addresses("web"), addresses("a.web")), (["127.0.1.1", "127.0.1.2"], ["127.0.1.1"]))
    equal([item.port for item in resolve("web", "SRV").answer[0]], [80, 80])
    equal(resolve("absent").rcode(), dns.rcode.NXDOMAIN)


def takes_the_ttl_from_a_lease(cluster):
    register(cluster, "leased", "127.0.1.9", "?ttl=1h")
    assert 3000 < resolve("leased").answer[0].ttl <= 3600


def outlasts_a_killed_leader(cluster):
    cluster.leader().kill()
    register(cluster, "web/c", "127.0.1.3")
    equal(addresses("web"), ["127.0.1.1", "127.0.1.2", "127.0.1.3"])
    cluster.start()


def outlasts_a_restart_of_all_nodes(cluster):
    cluster.restart()
    cluster.leader().ask_settled("DELETE", "/kv/" + quote(ZONE + "web/a"))
    equal((addresses("web"), addresses("leased")), (["127.0.1.2", "127.0.1.3"], ["127.0.1.9"]))


def main():
    tap, corefile = Tap(), pathlib.Path(WORK, "Corefile")
    with EtcdCluster(3, "lmdb") as cluster:
        endpoints = " ".join("http://" + node.etcd for node in cluster.nodes)
        corefile.write_text(f"shop.test:{PORT} {{\nbind 127.0.0.1\netcd {{\nendpoint {endpoints}\n}}\n}}\n")
        with Background("coredns", [os.environ["COREDNS"], "-conf", corefile]) as coredns:
            coredns.await_output("CoreDNS-")
            for test in (serves_records, takes_the_ttl_from_a_lease, outlasts_a_killed_leader,
                         outlasts_a_restart_of_all_nodes):
                tap.run(test, cluster, name="CoreDNS " + test.__name__)
    tap.finish()


main()
