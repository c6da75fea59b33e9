"""The commands of docs/kubernetes.md, as a reader types them."""
# needs: module:swift socat
import json
import re
import tempfile
from pathlib import Path

import buckets
from chart_release import local_dkvctl, run_scenarios
from kube import run, wait_for
from kube_manual import blocks
from nodes import BUILDDIR, SRCDIR, WORK, equal

PAGE = "kubernetes.md"


def shell(ns, directory, script, code=0):
    """Its commands use this namespace without naming it."""
    config = Path(WORK, ns.name + ".kubeconfig")
    config.touch(0o600)
    config.write_text(run("kubectl", "config", "view", "--raw"))
    run("kubectl", "--kubeconfig", config, "config", "set-context", "--current", "--namespace", ns.name)
    return run("env", "-C", directory, f"KUBECONFIG={config}", "bash", "-ec", f'PATH="{BUILDDIR}:$PATH"\n{script}',
               code=code)


def define_pod_monitors(ns):
    """Only the Prometheus Operator would read the fields."""
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    name = "podmonitors.monitoring.coreos.com"
    ns.kubectl("apply", "-f", "-", input=json.dumps({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": name},
        "spec": {"group": "monitoring.coreos.com", "scope": "Namespaced",
                 "names": {"plural": "podmonitors", "kind": "PodMonitor"},
                 "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}]}}))
    ns.kubectl("wait", "--for=condition=established", "crd/" + name)


def test_production_values_and_the_keys_of_the_archive(kube, ns, dkv):
    directory = Path(tempfile.mkdtemp(dir=WORK))
    (directory / "values.yaml").write_text(blocks(PAGE, "values", edits={
        "my-bucket": buckets.BUCKET, "eu-west-1": "us-east-1"}))
    define_pod_monitors(ns)
    with kube.s3() as endpoint:
        def install():
            # These values need a machine for each replica.
            return dkv.install("--values", directory / "values.yaml", replicas=1, archive={"endpoint": endpoint})

        ns.create("secrets", "s3", stringData={"credentials": buckets.credentials()})
        shell(ns, directory, re.search(r"\(umask.*?archive.key\)", install(), re.DOTALL)[0])
        ns.kubectl("get", "podmonitor", "dkv")
        assert re.search("retain += (24h|1d)", ns.exec("dkv-0", "dkvd", "--dump-config"))
        dkv.dkvctl("put", "key", "value")
        wait_for(lambda: dkv.ask("archive", "flush"))

        ns.helm("uninstall", "dkv")
        ns.kubectl("delete", "pvc/data-dkv-0", "secret/dkv-archive")
        shell(ns, directory, blocks(PAGE, "archive-key"))
        assert "already exists" in shell(ns, directory, blocks(PAGE, "archive-key"), code=1)
        install()
        equal(dkv.dkvctl("get", "key").strip(), "value")

        ns.patch("secrets", "dkv-archive", {"stringData": {"key": buckets.KEY + "\n"}})
        dkv.await_log(0, "the Secret lacks archive keys")
        for _ in range(2):
            shell(ns, directory, blocks(PAGE, "lost-keys"))
        shell(ns, directory, blocks(PAGE, "lost-keys", edits={"dkv-0": "dkv-7"}), code=1)
        keys = ns.secret("dkv-archive")["key"].split()
        assert buckets.KEY in keys and (directory / "archive.key").read_text().split()[-1] in keys
        ns.lose_volumes("dkv-0")
        dkv.await_voters(1)
        equal(dkv.dkvctl("get", "key").strip(), "value")


def test_own_secrets_and_the_daily_commands(kube, ns, dkv):
    directory, secrets = tempfile.mkdtemp(dir=WORK), blocks(PAGE, "own-secrets", edits={"NAMESPACE": ns.name})
    shell(ns, directory, secrets)
    tls = ns.secret("dkv-tls")
    assert "already exists" in shell(ns, tempfile.mkdtemp(dir=WORK), secrets, code=1)
    dkv.install()
    equal(ns.secret("dkv-tls"), tls)
    assert not ns.get("secrets", "dkv-ca")
    with dkv.client() as client:
        for name in "scale", "scale", "restart":
            shell(ns, SRCDIR, blocks(PAGE, name))
            dkv.await_voters(5)
        volume = ns.volume("data-dkv-1")
        shell(ns, directory, blocks(PAGE, "lost-volume"))
        dkv.await_voters(5)
        assert ns.volume("data-dkv-1") != volume
        client.await_writes()


def test_the_ca_moves_into_a_directory(kube, ns, dkv):
    directory = Path(tempfile.mkdtemp(dir=WORK))
    take = blocks(PAGE, "take-ca")
    assert "is not the output of" in shell(ns, directory, take, code=1)
    dkv.install()
    shell(ns, directory, take)
    assert not ns.get("secrets", "dkv-ca")
    shell(ns, directory, f"""trap 'kill $(jobs -p)' EXIT
        {{ {blocks(PAGE, "forward")} }} >forwarded
        timeout 10m sh -c 'until [ "$(grep -c "Forwarding from 127" forwarded)" = 3 ]; do sleep 1; done'
        dkvctl bundle client --dir prod --all app
        dkvctl --config prod/clients/app/dkvctl.conf put a b
        dkvctl bundle revoke --dir prod --yes app""")
    with dkv.forwarded_ports():
        local_dkvctl("--config", directory / "prod/clients/app/dkvctl.conf", "put", "a", "b", code=6)
        local_dkvctl("--config", directory / "prod/admin.conf", "put", "a", "b")


run_scenarios(globals())
