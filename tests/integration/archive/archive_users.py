"""A cluster with users is founded from its archive."""
import base64
import os

from buckets import Archive
from nodes import Tap, equal, wait_for
from users_lib import UsersCluster


def test_two_of_three_members_restore_users_and_the_largest_records():
    archive, key, value = Archive(restore="if-present"), b"k" * 4096, os.urandom(2 << 20)
    with UsersCluster(1, conf=archive.conf()) as cluster:
        cluster.nodes[0].put(key, value)
        cluster.gateway().enable().add_user("reader", ("READ", b"k", b"l"))
        for user, code in ("reader", 403), ("root", 200):
            token = cluster.gateway().login(user).token
            equal(cluster.nodes[0].ask_settled("POST", "/archive/flush", token=token).status, code)

    def check(gateway):
        equal(gateway.call("kv/range", key=key)[1], "user name is empty")
        reader = gateway.login("reader")
        equal(base64.b64decode(reader.must("kv/range", key=key)["kvs"][0]["value"]), value)
        equal(reader.call("kv/put", key=key)[1], "permission denied")

    cluster = UsersCluster(3, "lmdb", archive.conf() + "[raft]\nelection_timeout = 1s\n[cluster]\nbootstrap = yes\n")
    try:
        for node in cluster.nodes[1:]:
            node.start()
        wait_for(cluster.nodes[1].is_ready, "a cluster without its first member")
        check(cluster.gateway(1))
        cluster.start()
        check(cluster.gateway(0))
    finally:
        for node in cluster.nodes:
            node.kill()


tap = Tap()
tap.run(test_two_of_three_members_restore_users_and_the_largest_records)
tap.finish()
