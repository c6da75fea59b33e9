"""The member list of etcd's API across restarts."""
import json
import pathlib
import urllib.request

from etcd_cluster import EtcdCluster
from nodes import Tap, equal, free_port, tests_of, wait_for


def url(node):
    return "http://" + node.etcd


def listed_urls(node):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(url(node) + "/v3/cluster/member/list", b"{}") as response:
        return {member["name"]: member.get("clientURLs") for member in json.load(response)["members"]}


def test_a_member_that_is_down_keeps_its_newest_url():
    with EtcdCluster(3) as cluster:
        asked, _, down = cluster.nodes
        stored = pathlib.Path(asked.path, "URLS")
        for flipped_bit in 0, 1:
            cluster.start()
            wait_for(lambda: stored.exists() and url(down) in stored.read_text())
            down.kill()
            asked.kill()
            content = bytearray(stored.read_bytes())
            content[content.index(url(down).encode())] ^= flipped_bit
            stored.write_bytes(content)
            asked.start()
            wait_for(asked.is_ready)
            equal(listed_urls(asked), {node.name: [url(node)] for node in cluster.nodes})
            down.etcd_port = free_port()


tap = Tap()
for test in tests_of(dict(globals())):
    tap.run(test)
tap.finish()
