"""A control plane of static pods, as kubeadm lays it out, moves from its etcd to dkv by the steps of the manual."""
# needs: ETCD=etcd ETCDCTL=etcdctl plugin:lmdb plugin:tls
import os
import re
import shutil
import time

import bundles
import kube_images
from kube import BIN, STATE, Namespace, run, wait_for
from kube_move import manual_steps, undisturbed_pods
from kube_node import KubeNode, isolate, write
from nodes import SRCDIR, note

PKI = STATE / "pki"
CONTROL_PLANE = "kube-apiserver", "kube-controller-manager", "kube-scheduler"
ETCD_URL = "https://127.0.0.1:2379"


def static_pod(name, program, *flags):
    """Each flag has its own line, which the manual edits."""
    write(f"manifests/.{name}", f"""apiVersion: v1
kind: Pod
metadata: {{name: {name}, namespace: kube-system}}
spec:
  hostNetwork: true
  volumes:
  - {{name: program, hostPath: {{path: "{program}"}}}}
  - {{name: state, hostPath: {{path: {STATE}}}}}
  containers:
  - name: {name}
    image: base:test
    resources: {{requests: {{cpu: 250m}}}}
    volumeMounts:
    - {{name: program, mountPath: /{name}, readOnly: true}}
    - {{name: state, mountPath: {STATE}}}
    command:
    - /{name}
""" + "".join(f"    - {flag}\n" for flag in flags)).rename(STATE / f"manifests/{name}.yaml")


class StackedNode(KubeNode):
    def spawn(self, program, *flags):
        if program in CONTROL_PLANE:
            static_pod(program, BIN / program, *flags)
        else:
            super().spawn(program, *flags)

    def start_apiserver(self):
        kube_images.load("base:test", [(BIN / "base.tar").read_bytes()], {})
        PKI.mkdir()
        bundles.run(SRCDIR + "/scripts/make-certs", "--client", "client", PKI / "etcd", "server=127.0.0.1")
        ca, cert, key = (shutil.copy(PKI / "etcd" / made, PKI / name) for made, name in (
            ("ca.pem", "etcd/ca.crt"), ("client.pem", "apiserver-etcd-client.crt"),
            ("client.key", "apiserver-etcd-client.key")))
        static_pod("etcd", shutil.which(os.environ["ETCD"]), f"--data-dir={STATE}/etcd", "--client-cert-auth",
                   "--listen-client-urls=" + ETCD_URL, "--advertise-client-urls=" + ETCD_URL, f"--trusted-ca-file={ca}",
                   f"--cert-file={PKI}/etcd/server.pem", f"--key-file={PKI}/etcd/server.key")
        super().start_apiserver("--etcd-servers=" + ETCD_URL, f"--etcd-cafile={ca}", f"--etcd-certfile={cert}",
                                f"--etcd-keyfile={key}")


def test_no_pod_restarts_and_a_rollout_works_afterwards():
    kube = StackedNode()
    kube.start()
    with undisturbed_pods(kube):
        bundles.start_three()
        servers = re.search(r"--etcd-servers=(\S+)", manual_steps("kubeadm-client"))[1]
        shutil.copytree("prod/clients/kube-apiserver", PKI / "dkv")
        began = time.monotonic()
        manual_steps("kubeadm-stop")
        note(manual_steps("kubeadm-etcdctl", "copy"))
        manual_steps("kubeadm-start", DKV_SERVERS=servers)
        kube.await_apiserver()
        note(f"the API was down for {time.monotonic() - began:.1f} s")
    wait_for(lambda: Namespace("kube-system").ready_pods() == [name + "-node" for name in CONTROL_PLANE],
             "a control plane without etcd")
    run("pgrep", "-x", "etcd", code=1)


isolate()
bundles.run_tests(globals())
