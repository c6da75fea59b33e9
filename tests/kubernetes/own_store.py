"""A Kubernetes with running pods keeps its objects in dkv."""
# needs: plugin:lmdb
import base64
import json
import urllib.error
import urllib.request

from buckets import dkvctl, expect
from kube import pod_spec, wait_for
from kube_deployment import REPLICAS, begin_rollout, deploy, end_rollout
from kube_node import cluster
from nodes import Tap, equal, tests_of


def test_a_rollout_ends_though_the_store_loses_its_leader(kube):
    with kube.namespace("rollout") as namespace:
        deploy(namespace)
        leader = kube.store.leader()
        begin_rollout(namespace, "2")
        wait_for(lambda: namespace.ready_pods("version=2"), "the first new pod")
        leader.kill()
        assert len(namespace.ready_pods("version=2")) < REPLICAS, "the rollout had already ended"
        end_rollout(namespace, "2")
        kube.store.start()


def is_compacted(node, key, revision):
    body = json.dumps({"key": base64.b64encode(key.encode()).decode(), "revision": revision})
    try:
        urllib.request.urlopen(f"http://{node.etcd}/v3/kv/range", body.encode()).close()
    except urllib.error.HTTPError as error:
        return b"compacted" in error.read()
    return False


def test_a_deleted_and_compacted_configmap_comes_back(kube):
    with kube.namespace("undo") as namespace:
        node, key = kube.store.leader(), "/registry/configmaps/undo/settings"
        before = namespace.create("configmaps", "settings", data={"COLOUR": "grün"})
        namespace.delete("configmaps", "settings")
        pod = namespace.create("pods", "reader", spec={"restartPolicy": "Never", **pod_spec(
            kube.load_image(), command=["printenv", "COLOUR"], envFrom=[{"configMapRef": {"name": "settings"}}])})
        wait_for(lambda: "CreateContainerConfigError" in str(namespace.get("pods", "reader")), "a pod that misses it")
        wait_for(lambda: is_compacted(node, key, pod["metadata"]["resourceVersion"]), "a compaction")
        equal(namespace.get("configmaps", "settings"), None)

        expect(dkvctl(node, "revert", key, "--revision", before["metadata"]["resourceVersion"], "--yes"), 0)
        after = namespace.get("configmaps", "settings")
        equal((after["data"], after["metadata"]["uid"]), (before["data"], before["metadata"]["uid"]))
        wait_for(lambda: namespace.logs("reader") == "grün\n", "the pod to read it")


with cluster("--etcd-compaction-interval=10s") as kube:
    tap = Tap()
    for test in tests_of(dict(globals())):
        tap.run(test, kube)
tap.finish()
