"""A node whose control plane and etcd are the static pods of the real kubeadm."""
import json
import os
import shutil
from pathlib import Path

import kube_images
from kube import BIN, STATE, run
from kube_node import CERT, KEY, SERVICES, KubeNode, write

CONTROL_PLANE = "kube-apiserver", "kube-controller-manager", "kube-scheduler"
PKI = Path("/etc/kubernetes/pki")


def version():
    return run("kubeadm", "version", "--output=short").strip()


def load_images(config):
    base = (BIN / "base.tar").read_bytes()
    for name in run("kubeadm", "config", "images", "list", "--config", config).split():
        program = name.split("/")[-1].split(":")[0]
        if program == "pause":
            # Sandboxes have another image. kubeadm's health check runs this one, and waits for its end.
            kube_images.load(name, [base], {"Entrypoint": ["/bin/true"]})
        else:
            path = Path(shutil.which(os.environ["ETCD"]) if program == "etcd" else BIN / program)
            layer = kube_images.output("tar", "-c", "-C", path.parent, path.name)
            kube_images.load(name, [base, layer], {"Env": ["PATH=/"]})


class KubeadmNode(KubeNode):
    def configuration(self):
        """The tests' certificate becomes the cluster's CA, and their token stays valid."""
        Path("/etc/kubernetes").symlink_to(STATE)
        PKI.mkdir()
        for source, name in (CERT, "ca.crt"), (KEY, "ca.key"), (STATE / "tokens.csv", "tokens.csv"):
            shutil.copy(source, PKI / name)
        documents = [
            {"kind": "InitConfiguration", "localAPIEndpoint": {"advertiseAddress": self.address},
             "nodeRegistration": {"name": "node", "criSocket": "unix://" + kube_images.SOCKET, "taints": []}},
            {"kind": "ClusterConfiguration", "kubernetesVersion": version(), "imageRepository": "images.test",
             "networking": {"serviceSubnet": str(SERVICES), "dnsDomain": self.domain},
             "dns": {"disabled": True}, "proxy": {"disabled": True},
             "apiServer": {"extraArgs": [{"name": "token-auth-file", "value": f"{PKI}/tokens.csv"}]}}]
        return write("kubeadm.yaml", "\n---\n".join(
            json.dumps({"apiVersion": "kubeadm.k8s.io/v1beta4", **document}) for document in documents))

    def start_apiserver(self):
        config = self.configuration()
        load_images(config)
        run("kubeadm", "init", "--config", config, "--skip-phases=preflight")
        self.await_apiserver()

    def start_controllers(self):
        """kubeadm has started them."""
