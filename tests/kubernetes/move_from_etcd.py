"""A Kubernetes with running pods moves from an external etcd to dkv, by the steps of the manual."""
# needs: ETCD=etcd ETCDCTL=etcdctl plugin:lmdb plugin:tls
import os
import re
import shutil
import socket
import time
from pathlib import Path

import bundles
from etcd_cluster import real_etcd
from kube import ENVIRONMENT, Namespace, pod_spec, wait_for
from kube_deployment import REPLICAS, begin_rollout, deploy, end_rollout
from kube_node import PAUSE, KubeNode, isolate
from nodes import SRCDIR, equal, note


def manual_step(name, **variables):
    page = Path(SRCDIR, "docs/migrate-from-etcd.md").read_text()
    block = re.search(rf"<!-- run: {name} -->\s*```sh\n(.*?)```", page, re.DOTALL)[1]
    path = [os.path.dirname(program) for program in (bundles.DKVCTL, shutil.which(os.environ["ETCDCTL"]))]
    return bundles.run("bash", "-ec", block, env={**ENVIRONMENT, "PATH": ":".join([*path, ENVIRONMENT["PATH"]]),
                                                  "DKVCTL_CONFIG": "prod/admin.conf", **variables})


def containers(namespace):
    return {pod["metadata"]["uid"]: [(each["containerID"], each["restartCount"], each["state"])
                                     for each in pod["status"]["containerStatuses"]]
            for pod in namespace.list("pods", "app=app")}


def resolve(name):
    return {address[0] for *_, address in socket.getaddrinfo(name, None)}


def test_no_pod_restarts_in_the_move_and_a_rollout_works_afterwards():
    kube, namespace = KubeNode(), Namespace("default")
    bundles.start_three()
    with real_etcd(os.environ["ETCD"]) as etcd:
        kube.start("--etcd-servers=http://" + etcd)
        deploy(namespace)
        namespace.create("services", "app", spec={"clusterIP": "None", "selector": {"app": "app"}})
        before = containers(namespace)
        equal(len(before), REPLICAS)
        # The manual begins with a rehearsal.
        manual_step("copy", ETCDCTL_ENDPOINTS=etcd)

        flags = re.findall(r"--etcd-\w+=\S+", manual_step("kubeadm-client"))
        equal(len(flags), 4)
        began = time.monotonic()
        kube.stop_apiserver()
        stopped = time.monotonic()
        note(manual_step("copy", ETCDCTL_ENDPOINTS=etcd))
        copied = time.monotonic()
    kube.start_apiserver(*flags)
    note(f"the API was down for {time.monotonic() - began:.1f} s, of which the copy took {copied - stopped:.1f} s")
    assert manual_step("kubeadm-check").startswith("ok")

    # Once a further pod runs, the controllers and the kubelet have listed their objects again.
    namespace.create("jobs", "later", spec={"template": {"spec": {"restartPolicy": "Never", **pod_spec(PAUSE)}}})
    wait_for(lambda: namespace.ready_pods("job-name=later"), "a new pod")
    equal(containers(namespace), before)
    begin_rollout(namespace, "2")
    end_rollout(namespace, "2")
    addresses = {pod["status"]["podIP"] for pod in namespace.list("pods", "app=app")}
    wait_for(lambda: resolve("app.default.svc." + kube.domain) == addresses, "CoreDNS to name the new pods")
    kube.assert_running()


isolate()
bundles.run_tests(globals())
