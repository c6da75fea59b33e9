"""A control plane of kubeadm moves from its etcd to dkv and back, by the steps of the manual."""
# needs: ETCD=etcd ETCDCTL=etcdctl ETCDUTL=etcdutl plugin:lmdb plugin:tls
import os
import re
import shutil
import socket
import time
from pathlib import Path

import bundles
from etcd_cluster import real_etcd
from kube import Namespace, run, wait_for
from kube_manual import blocks
from kube_move import PAGE, manual_steps, undisturbed_pods
from kube_node import isolate
from kubeadm_node import CONTROL_PLANE, PKI, KubeadmNode, version
from nodes import equal, note

SYSTEM = Namespace("kube-system")
MANIFESTS, BEFORE = Path("/etc/kubernetes/manifests"), Path("/etc/kubernetes/before-dkv")
APISERVER, ETCD_FLAG = "kube-apiserver.yaml", re.compile(r"(--etcd-\w+=)(.*)")


def replace_etcd_section(section):
    """Returns the section that it has replaced."""
    text = SYSTEM.get("configmaps", "kubeadm-config")["data"]["ClusterConfiguration"]
    old = re.search(r"^etcd:\n( .*\n)+", text, re.MULTILINE)[0]
    SYSTEM.patch("configmaps", "kubeadm-config", {"data": {"ClusterConfiguration": text.replace(old, section)}})
    return old


def upgrade_keeps(servers, *pods):
    """kubeadm writes all manifests again, even for the present version."""
    # isolate.sh needs cgroup v1, and this node runs its own CoreDNS.
    checks = "SystemVerification,CoreDNSUnsupportedPlugins,CoreDNSMigration"
    run("kubeadm", "upgrade", "apply", "--yes", "--ignore-preflight-errors=" + checks, version())
    assert f"--etcd-servers={servers}\n" in (MANIFESTS / APISERVER).read_text()
    wait_for(lambda: SYSTEM.ready_pods() == [name + "-node" for name in pods], f"only {pods}")


def move_to_dkv(kube):
    """Returns the section of kubeadm's configuration that named the old etcd."""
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
    section = re.sub(r"endpoints: .*", f"endpoints: {servers.split(',')}", blocks(PAGE, "kubeadm-config"))
    stacked = replace_etcd_section(section)
    upgrade_keeps(servers, *CONTROL_PLANE)
    run("pgrep", "-x", "etcd", code=1)
    assert "/registry/jobs/default/later" in bundles.admin("list", "/registry/jobs/")
    return stacked


def go_back(kube, stacked):
    peer, url = f"https://{kube.address}:2380", "https://127.0.0.1:2379"
    with undisturbed_pods(kube, "back"):
        aside = shutil.copytree(MANIFESTS, Path("on-dkv"))
        for manifest in MANIFESTS.iterdir():
            manifest.unlink()
        wait_for(lambda: not run("pgrep", "-x", "kube-apiserver", code=None), "the end of kube-apiserver")
        with real_etcd(os.environ["ETCD"]) as address:
            manual_steps("back-save", ETCD_URL="http://" + address)
        manual_steps("back-directory", NAME="node", PEER_URL=peer, CLUSTER="node=" + peer)
        shutil.move("/var/lib/etcd", "/var/lib/etcd.old")
        shutil.move("new.etcd", "/var/lib/etcd")
        shutil.move(BEFORE / "etcd.yaml", MANIFESTS)
        kube.await_start(lambda: socket.create_connection(("127.0.0.1", 2379)), "etcd")
        manual_steps("back-copy", ETCD_URL=url, edits={'"$ETCD_URL"': f'"$ETCD_URL" --cacert {PKI}/etcd/ca.crt '
                     f"--cert {PKI}/apiserver-etcd-client.crt --key {PKI}/apiserver-etcd-client.key"})
        for name in list(bundles.running):
            bundles.stop(name)
        old, apiserver = dict(ETCD_FLAG.findall((BEFORE / APISERVER).read_text())), aside / APISERVER
        equal(len(old), 4)
        apiserver.write_text(ETCD_FLAG.sub(lambda flag: flag[1] + old[flag[1]], apiserver.read_text()))
        shutil.copytree(aside, MANIFESTS, dirs_exist_ok=True)
        kube.await_apiserver()
    equal(Namespace("default").get("deployments", "app")["metadata"]["generation"], 2, "the rollout on dkv")
    replace_etcd_section(stacked)
    upgrade_keeps(url, "etcd", *CONTROL_PLANE)


def test_no_pod_restarts_and_kubeadm_upgrades_on_both_stores():
    kube = KubeadmNode()
    kube.start()
    go_back(kube, move_to_dkv(kube))


isolate()
bundles.run_tests(globals())
