"""Starts the programs of a Kubernetes node and its control plane, as plain processes under isolate.sh."""
import contextlib
import http.client
import ipaddress
import json
import os
import secrets
import shutil
import signal
import socket
import subprocess
import sys
import threading
import time
from pathlib import Path

import kube_images
from etcd_cluster import EtcdCluster
from kube import BIN, ENVIRONMENT, PATIENCE_S, STATE, Kube, host_port, is_ready, request, run, wait_for
from nodes import WORK, equal, note

PODS = ipaddress.ip_interface(Kube.address + ("/112" if Kube.is_ipv6 else "/16"))
SERVICES = ipaddress.ip_network("fd00:2::/112" if Kube.is_ipv6 else "10.202.0.0/16")
CERT, KEY, KUBECONFIG = f"{STATE}/node.pem", f"{STATE}/node.key", ENVIRONMENT["KUBECONFIG"]
PAUSE = "pause:test"

CONTAINERD = f"""version = 2
root = "{STATE}/containerd"
state = "{Path(kube_images.SOCKET).parent}"
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"]
[grpc]
address = "{kube_images.SOCKET}"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "{PAUSE}"
restrict_oom_score_adj = true
disable_apparmor = true
[plugins."io.containerd.grpc.v1.cri".cni]
bin_dir = "/usr/lib/cni"
conf_dir = "{STATE}/cni"
"""

# The times are kubeadm's. No name exists outside the cluster.
COREFILE = f"""{Kube.domain} {{
    bind {Kube.address} 127.0.0.1
    kubernetes {{
        kubeconfig {KUBECONFIG}
        ttl 30
    }}
    cache 30
}}
. {{
    bind {Kube.address} 127.0.0.1
    template ANY ANY {{
        rcode NXDOMAIN
    }}
}}
"""

KUBELET = {
    "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration",
    "address": Kube.address, "tlsCertFile": CERT, "tlsPrivateKeyFile": KEY,
    "authentication": {"x509": {"clientCAFile": CERT}}, "authorization": {"mode": "AlwaysAllow"},
    "containerRuntimeEndpoint": "unix://" + kube_images.SOCKET, "volumePluginDir": f"{STATE}/plugins",
    "staticPodPath": f"{STATE}/manifests",
    "clusterDomain": Kube.domain, "clusterDNS": [Kube.address], "resolvConf": "", "hairpinMode": "hairpin-veth",
    "protectKernelDefaults": True, "oomScoreAdj": 0, "cgroupDriver": "cgroupfs", "failCgroupV1": False,
    "failSwapOn": False, "imageGCHighThresholdPercent": 100, "evictionHard": {"memory.available": "0%"},
    # A changed Secret reaches its pods within this time.
    "syncFrequency": "10s"}


def write(name, content):
    path = STATE / name
    path.parent.mkdir(exist_ok=True)
    path.write_text(content if isinstance(content, str) else json.dumps(content))
    return path


def make_network():
    equal(run("ip", "route") + run("ip", "-6", "route", "show", "default"), "", "the namespace has no way out")
    ip = "ip", f"-{PODS.version}"
    for name, value in ("ipv6/conf/default/accept_dad", "0"), (f"ipv{PODS.version}/conf/all/forwarding", "1"):
        Path("/proc/sys/net", name).write_text(value)
    # Without an address of its own, a bridge changes it when pods come and go.
    run("ip", "link", "add", "pods", "address", "02:00:00:00:00:01", "up", "type", "bridge", "mcast_snooping", "0")
    run(*ip, "address", "add", str(PODS), "dev", "pods", *["nodad"] * Kube.is_ipv6)
    run(*ip, "route", "add", str(SERVICES), "dev", "pods")
    write("cni/pods.conflist", {"cniVersion": "1.0.0", "name": "pods", "plugins": [{
        "type": "bridge", "bridge": "pods", "hairpinMode": True, "ipam": {
            "type": "host-local", "ranges": [[{"subnet": str(PODS.network)}]],
            "routes": [{"dst": "::/0" if Kube.is_ipv6 else "0.0.0.0/0"}]}}]})


def make_credentials():
    """The programs share one certificate and one token.  Only pods are subject to RBAC."""
    names = ["kubernetes.default" + suffix for suffix in ("", ".svc", ".svc." + Kube.domain)]
    run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-out", CERT,
        "-keyout", KEY, "-subj", "/CN=node",
        "-addext", ",DNS:".join([f"subjectAltName=IP:{Kube.address},IP:{SERVICES[1]}", *names]))
    token = secrets.token_hex()
    write("token", token)
    write("tokens.csv", token + ",admin,admin,system:masters\n")
    server = {"server": "https://" + host_port(Kube.address, 6443), "certificate-authority": CERT}
    write("kubeconfig", {
        "apiVersion": "v1", "kind": "Config", "current-context": "test",
        "clusters": [{"name": "test", "cluster": server}], "users": [{"name": "test", "user": {"token": token}}],
        "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}).chmod(0o600)


def provide_volumes(kube):
    """Gives each new claim a `local` volume, because `hostPath` would ignore fsGroup."""
    claims = {"volume-" + claim["metadata"]["uid"]: claim for claim in kube.list("persistentvolumeclaims")}
    for path in STATE.glob("volumes/*"):
        if path.name not in claims:
            kube.delete("persistentvolumes", path.name)
            shutil.rmtree(path)
    for name, claim in claims.items():
        if "volumeName" in claim["spec"] or kube.get("persistentvolumes", name):
            continue
        (STATE / "volumes" / name / "lost+found").mkdir(mode=0o700, parents=True, exist_ok=True)
        kube.create("persistentvolumes", name, spec={
            "local": {"path": f"{STATE}/volumes/{name}"}, "storageClassName": claim["spec"]["storageClassName"],
            "capacity": claim["spec"]["resources"]["requests"], "accessModes": claim["spec"]["accessModes"],
            "claimRef": {key: claim["metadata"][key] for key in ("namespace", "name", "uid")},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [
                {"key": "kubernetes.io/hostname", "operator": "In", "values": ["node"]}]}]}}})


class KubeNode(Kube):
    """Its processes and pods end with the PID namespace."""

    def __init__(self):
        self.processes = {}

    def spawn(self, program, *flags):
        with open(f"/var/log/{program}.log", "a") as log:
            self.processes[program] = subprocess.Popen([program, *flags], env={**ENVIRONMENT, "GOGC": "300"},
                                                       stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def assert_running(self):
        for program, process in self.processes.items():
            assert process.poll() is None, f"{program} has exited:\n" + run("tail", f"/var/log/{program}.log")

    def await_start(self, condition, what):
        def attempt():
            self.assert_running()
            with contextlib.suppress(OSError):
                return condition()
        wait_for(attempt, what)

    def start_apiserver(self, *store_flags):
        self.spawn("kube-apiserver", *store_flags, "--bind-address", self.address, "--advertise-address", self.address,
                   f"--service-cluster-ip-range={SERVICES}", "--tls-cert-file", CERT, "--tls-private-key-file", KEY,
                   f"--token-auth-file={STATE}/tokens.csv", "--authorization-mode=RBAC",
                   "--service-account-issuer=https://kubernetes.default.svc." + self.domain,
                   "--service-account-key-file", CERT, "--service-account-signing-key-file", KEY,
                   "--kubelet-client-certificate", CERT, "--kubelet-client-key", KEY,
                   "--kubelet-preferred-address-types=InternalIP", "--shutdown-watch-termination-grace-period=2s")
        self.await_apiserver()

    def await_apiserver(self):
        self.await_start(lambda: request("GET", "/readyz")[0] == 200, "kube-apiserver")

    def stop_apiserver(self):
        process = self.processes.pop("kube-apiserver")
        process.terminate()
        equal(process.wait(PATIENCE_S), 0)

    def start_controllers(self):
        common = "--kubeconfig", KUBECONFIG, "--secure-port=0", "--leader-elect=false"
        self.spawn("kube-scheduler", *common)
        # With this gate a rollout replaces all unready pods, which older releases do not.
        self.spawn("kube-controller-manager", *common, "--feature-gates=MaxUnavailableStatefulSet=false",
                   "--root-ca-file", CERT, "--service-account-private-key-file", KEY,
                   f"--flex-volume-plugin-dir={STATE}/plugins", "--node-monitor-grace-period=10m")

    def keep_providing_volumes(self):
        while True:
            # A scenario may have stopped kube-apiserver or its store.
            with contextlib.suppress(OSError, http.client.HTTPException, AssertionError):
                provide_volumes(self)
            time.sleep(1)

    def start(self, *store_flags):
        assert os.environ.get("KUBE_ISOLATED") and not os.access("/proc/sys/vm/swappiness", os.W_OK)
        make_network()
        make_credentials()
        (STATE / "manifests").mkdir()
        self.spawn("containerd", "--config", write("containerd.toml", CONTAINERD))
        self.await_start(Path(kube_images.SOCKET).exists, "containerd")
        kube_images.load_program(PAUSE, "catatonit", "-P")
        self.spawn("kubelet", "--kubeconfig", KUBECONFIG, "--config", write("kubelet.json", KUBELET),
                   "--node-ip", self.address, "--node-labels=topology.kubernetes.io/zone=test")
        self.start_apiserver(*store_flags)
        self.start_controllers()
        self.await_start(lambda: any(map(is_ready, self.list("nodes"))), "a ready node")
        self.spawn("kube-proxy", "--kubeconfig", KUBECONFIG, "--proxy-mode=iptables", "--conntrack-max-per-core=0",
                   "--oom-score-adj=0", f"--cluster-cidr={PODS.network}", "--healthz-bind-address=127.0.0.1:10256")
        self.spawn("coredns", "-conf", write("Corefile", COREFILE))
        self.create("storageclasses", "local", {"annotations": {"storageclass.kubernetes.io/is-default-class": "true"}},
                    provisioner="kubernetes.io/no-provisioner")
        threading.Thread(target=self.keep_providing_volumes, daemon=True).start()
        self.await_start(lambda: socket.create_connection(("kubernetes.default.svc." + self.domain, 443), 2),
                         "CoreDNS and kube-proxy")
        write("ready", "")


def isolate():
    """Starts this test again under isolate.sh, unless it runs there."""
    if not os.environ.get("KUBE_ISOLATED"):
        script = Path(__file__).with_name("isolate.sh")
        os.execv(script, [script, WORK + "/node", sys.executable, "-B", *sys.argv])


@contextlib.contextmanager
def cluster(*apiserver_flags):
    """Yields the cluster that `cluster.sh enter` has entered, or a new one whose `store` is a dkv of three nodes."""
    isolate()
    if (STATE / "ready").exists():
        yield Kube()
        return
    node = KubeNode()
    with EtcdCluster(3, "lmdb") as node.store:
        node.start("--etcd-servers=" + ",".join("http://" + each.etcd for each in node.store.nodes), *apiserver_flags)
        yield node
        node.assert_running()


if __name__ == "__main__":
    with cluster():
        note(f"The cluster is up. Try: tests/kubernetes/cluster.sh {BIN} enter kubectl get nodes")
        signal.pause()
