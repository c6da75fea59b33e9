"""A Kubernetes with running pods moves from an external etcd to dkv, by the steps of the manual."""
# needs: ETCD=etcd ETCDCTL=etcdctl ETCDUTL=etcdutl plugin:lmdb plugin:tls
import contextlib
import os
import re
import time

import bundles
from etcd_cluster import real_etcd
from kube_move import manual_steps, undisturbed_pods
from kube_node import KubeNode, isolate
from nodes import note


def test_no_pod_restarts_and_a_rollout_works_afterwards():
    kube, etcd = KubeNode(), contextlib.ExitStack()
    address = etcd.enter_context(real_etcd(os.environ["ETCD"]))
    kube.start("--etcd-servers=http://" + address)
    with undisturbed_pods(kube):
        bundles.start_three()
        # The manual begins with a rehearsal.
        manual_steps("copy", ETCDCTL_ENDPOINTS=address)
        flags = re.findall(r"--etcd-\w+=\S+", manual_steps("kubeadm-client"))
        began = time.monotonic()
        kube.stop_apiserver()
        note(manual_steps("copy", edits={"restore": "restore --end-locks"}, ETCDCTL_ENDPOINTS=address))
        etcd.close()
        kube.start_apiserver(*flags)
        note(f"the API was down for {time.monotonic() - began:.1f} s")
    assert "/registry/jobs/default/later" in bundles.admin("list", "/registry/jobs/")


isolate()
bundles.run_tests(globals())
