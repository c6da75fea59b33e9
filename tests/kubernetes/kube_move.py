"""What both moves from etcd share: the commands of the manual, and pods that must not notice."""
import contextlib
import os
import shutil
import socket

import bundles
from kube import ENVIRONMENT, Namespace, pod_spec, wait_for
from kube_deployment import REPLICAS, begin_rollout, deploy, end_rollout
from kube_manual import blocks
from kube_node import PAUSE
from nodes import equal

PAGE = "migrate-from-etcd.md"
# Debian has no crictl. The manual uses it only to see whether a program still runs.
CRICTL = 'crictl() { pgrep -x "$4"; }\n'


def manual_steps(*names, edits=None, **variables):
    """Runs these blocks in one shell, and answers their questions with yes."""
    programs = bundles.DKVCTL, *(shutil.which(os.environ[name]) for name in ("ETCDCTL", "ETCDUTL"))
    return bundles.run("bash", "-ec", CRICTL + blocks(PAGE, *names, edits=edits), env={
        **ENVIRONMENT, "PATH": ":".join([*map(os.path.dirname, programs), ENVIRONMENT["PATH"]]),
        "DKVCTL_CONFIG": "prod/admin.conf", "DKVCTL_YES": "1", **variables})


def containers(namespace):
    return {pod["metadata"]["uid"]: [(each["containerID"], each["restartCount"], each["state"])
                                     for each in pod["status"]["containerStatuses"]]
            for pod in namespace.list("pods", "app=app")}


def resolve(name):
    return {address[0] for *_, address in socket.getaddrinfo(name, None)}


@contextlib.contextmanager
def undisturbed_pods(kube, name="default"):
    """No pod may restart in the move that this encloses, and a rollout must work afterwards."""
    namespace = Namespace(name)
    kube.get("namespaces", name) or kube.create("namespaces", name)
    namespace.create("services", "app", spec={"clusterIP": "None", "selector": {"app": "app"}})
    deploy(namespace)
    before = containers(namespace)
    equal(len(before), REPLICAS)
    yield
    assert manual_steps("kubeadm-check").startswith("ok")

    # Once a further pod runs, the controllers and the kubelet have listed their objects again.
    namespace.create("jobs", "later", spec={"template": {"spec": {"restartPolicy": "Never", **pod_spec(PAUSE)}}})
    wait_for(lambda: namespace.ready_pods("job-name=later"), "a new pod")
    equal(containers(namespace), before)
    begin_rollout(namespace, "2")
    end_rollout(namespace, "2")
    addresses = {pod["status"]["podIP"] for pod in namespace.list("pods", "app=app")}
    wait_for(lambda: resolve(f"app.{name}.svc.{kube.domain}") == addresses, "CoreDNS to name the new pods")
    kube.assert_running()
