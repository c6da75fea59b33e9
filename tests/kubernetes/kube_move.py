"""What both moves from etcd share: the commands of the manual, and pods that must not notice."""
import contextlib
import os
import re
import shutil
import socket
from pathlib import Path

import bundles
from kube import ENVIRONMENT, STATE, Namespace, pod_spec, wait_for
from kube_deployment import REPLICAS, begin_rollout, deploy, end_rollout
from kube_node import PAUSE
from nodes import SRCDIR, equal

# Debian has no crictl. The manual uses it only to see whether a program still runs.
CRICTL = 'crictl() { pgrep -x "$4"; }\n'


def manual_steps(*names, is_rehearsed=False, **variables):
    """Runs these blocks in one shell, and answers their questions with yes."""
    page = Path(SRCDIR, "docs/migrate-from-etcd.md").read_text().replace("/etc/kubernetes", str(STATE))
    if is_rehearsed:
        page = page.replace("snapshot restore etcd.backup", "snapshot restore --end-locks etcd.backup")
    blocks = [re.search(rf"<!-- run: {name} -->\s*```sh\n(.*?)```", page, re.DOTALL)[1] for name in names]
    path = [os.path.dirname(program) for program in (bundles.DKVCTL, shutil.which(os.environ["ETCDCTL"]))]
    return bundles.run("bash", "-ec", CRICTL + "".join(blocks), env={
        **ENVIRONMENT, "PATH": ":".join([*path, ENVIRONMENT["PATH"]]), "DKVCTL_CONFIG": "prod/admin.conf",
        "DKVCTL_YES": "1", **variables})


def containers(namespace):
    return {pod["metadata"]["uid"]: [(each["containerID"], each["restartCount"], each["state"])
                                     for each in pod["status"]["containerStatuses"]]
            for pod in namespace.list("pods", "app=app")}


def resolve(name):
    return {address[0] for *_, address in socket.getaddrinfo(name, None)}


@contextlib.contextmanager
def undisturbed_pods(kube):
    """No pod may restart in the move that this encloses, and a rollout must work afterwards."""
    namespace = Namespace("default")
    namespace.create("services", "app", spec={"clusterIP": "None", "selector": {"app": "app"}})
    deploy(namespace)
    before = containers(namespace)
    equal(len(before), REPLICAS)
    yield
    assert manual_steps("kubeadm-check").startswith("ok")

    # Once a further pod runs, the controllers and the kubelet have listed their objects again.
    namespace.create("jobs", "later", spec={"template": {"spec": {"restartPolicy": "Never", **pod_spec(PAUSE)}}})
    wait_for(lambda: namespace.ready_pods("job-name=later"), "a new pod")
    assert "/registry/jobs/default/later" in bundles.admin("list", "/registry/jobs/")
    equal(containers(namespace), before)
    begin_rollout(namespace, "2")
    end_rollout(namespace, "2")
    addresses = {pod["status"]["podIP"] for pod in namespace.list("pods", "app=app")}
    wait_for(lambda: resolve("app.default.svc." + kube.domain) == addresses, "CoreDNS to name the new pods")
    kube.assert_running()
