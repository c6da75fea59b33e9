"""A Deployment of idle pods, for the scenarios on the cluster's own store."""
from kube import pod_spec
from kube_node import PAUSE

REPLICAS = 4


def deploy(namespace):
    namespace.create("deployments", "app", spec={
        "replicas": REPLICAS, "minReadySeconds": 2, "selector": {"matchLabels": {"app": "app"}},
        "strategy": {"rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}},
        "template": {"metadata": {"labels": {"app": "app"}}, "spec": pod_spec(PAUSE)}})
    namespace.await_rollout("deployments", "app")


def begin_rollout(namespace, version):
    namespace.patch("deployments", "app", {"spec": {"template": {"metadata": {"labels": {"version": version}}}}})


def end_rollout(namespace, version):
    namespace.await_rollout("deployments", "app")
    assert len(namespace.ready_pods("version=" + version)) == REPLICAS
