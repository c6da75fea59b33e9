"""The Helm chart on the test cluster, through the events and procedures of docs/kubernetes.md."""
# needs: module:swift socat openssl
import json
import re
import time
from pathlib import Path

import buckets
from chart_release import CHART, TAG, Release, local_dkvctl, parent_chart, run_scenarios
from kube import BIN, pod_spec, run, wait_for
from kube_node import PAUSE
from nodes import BUILDDIR, SRCDIR, WORK, equal

# Several times the 2 s after which `cluster.bootstrap = yes` would start an empty cluster.
NO_BOOTSTRAP_S = 10
CHART_0_5 = f"{BIN}/release-0.5.0/contrib/helm/dkv"
CHART_0_10 = f"{BIN}/release-0.10.0/contrib/helm/dkv"


def test_members_follow_the_replicas(kube, ns, dkv):
    dkv.install()
    first = dkv.pods()["dkv-0"]["metadata"]["uid"]
    with dkv.client() as client:
        def follows(count):
            dkv.await_voters(count)
            if count:
                client.await_writes()
                client.check()
                dkv.assert_no_restarts()

        for count in (5, 3):
            dkv.helm("upgrade", replicas=count)
            follows(count)
        dkv.scale(5)
        follows(5)
        wait_for(lambda: dkv.ask("leader", "transfer", "dkv-4"))
        dkv.scale(1)
        follows(1)
        equal(dkv.pods()["dkv-0"]["metadata"]["uid"], first, "scaling restarts no pod")
        for count in (0, 3, 0, 3):
            dkv.scale(count)
            follows(count)

        # These pods are down when they are scaled away, so only a leader's pod can remove their members.
        dkv.scale(0)
        follows(0)
        dkv.scale(1)
        dkv.await_log(0, "scale to 3 replicas first")
        assert "scale to 3 replicas first" in ns.exec("dkv-0", "dkv-pod", "recover", input="yes\n", code=4)
        dkv.scale(2)
        follows(2)


def test_restarts_keep_the_members(kube, ns, dkv):
    def node_files():
        return [(ns.volume(f"data-dkv-{i}") / "NODE").read_text() for i in range(3)]

    def addresses():
        return {pod["status"]["podIP"] for pod in dkv.pods().values()}

    dkv.install()
    with dkv.client() as client:
        before, secrets = node_files(), (ns.secret("dkv-tls"), ns.secret("dkv-token"))
        leader = wait_for(lambda: dkv.ask("leader"))["leader"]
        wait_for(lambda: ns.evict(leader), "the budget to allow an eviction")
        assert not ns.evict("dkv-1" if leader == "dkv-0" else "dkv-0")
        dkv.await_voters(3)
        ns.kubectl("rollout", "restart", "statefulset/dkv")
        dkv.await_voters(3)

        # A drain waits only for readiness, so DNS still has the old addresses of the first two pods.
        wait_for(lambda: dkv.ask("leader", "transfer", "dkv-0"))
        for name in ("dkv-2", "dkv-1", "dkv-0"):
            wait_for(lambda: ns.evict(name), "the budget to allow an eviction")
        dkv.await_voters(3)
        failures = client.take_failures()

        # Without the permission to ask Kubernetes, the pods must still stop, start and stay members.
        ns.delete("rolebindings", "dkv")
        old = addresses()
        for name in dkv.pods():
            ns.delete("pods", name)
        dkv.await_voters(3)
        assert not old & addresses()
        dkv.await_log(2, "cannot read the replicas")
        client.await_writes()

        ns.helm("uninstall", "dkv")
        wait_for(lambda: not dkv.pods(), "the end of the pods")
        dkv.install()
        client.await_writes()
        equal((ns.secret("dkv-tls"), ns.secret("dkv-token")), secrets)
        equal(node_files(), before, "no node has joined again")
        equal(failures, [], "requests during evictions and a rolling restart")


def test_a_rollout_keeps_the_quorum_while_a_pod_is_away(kube, ns, dkv):
    """The cluster runs without MaxUnavailableStatefulSet, so a rollout does not wait for a lower pod."""
    dkv.install()
    with dkv.client() as client:
        wait_for(lambda: dkv.ask("leader", "transfer", "dkv-1"))
        ns.kubectl("cordon", "node")
        try:
            ns.kubectl("delete", "pod", "dkv-0")
            ns.kubectl("rollout", "restart", "statefulset/dkv")
            dkv.await_log(2, "until the other members are a quorum")
            client.await_writes()
        finally:
            ns.kubectl("uncordon", "node")
        dkv.await_voters(3)
        equal(client.take_failures(), [], "requests during the rollout")

        for name in "dkv-1", "dkv-2":
            ns.delete("pods", name)
        dkv.await_voters(3)
        equal(client.take_failures(), [], "requests while two pods were deleted at once")


def test_the_probe_spares_a_slow_start_and_ends_a_hang(kube, ns, dkv):
    def restarts():
        return dkv.pods()["dkv-0"]["status"]["containerStatuses"][0]["restartCount"]

    # The node waits for its token, and one failure of the probe would end it.
    ns.create("secrets", "late", stringData={"other": "x"})
    text = dkv.helm("template", replicas=1, token={"existingSecret": "late"})
    assert "failureThreshold: 15" in text
    ns.kubectl("apply", "-f", "-", input=text.replace(
        "failureThreshold: 15", "failureThreshold: 1\n            terminationGracePeriodSeconds: 1"))
    dkv.await_log(0, "node.waiting")
    time.sleep(25)
    equal(restarts(), 0)
    ns.patch("secrets", "late", {"stringData": {"root": run(f"{BUILDDIR}/dkvd", "--make-token")}})
    dkv.await_voters(1)
    ns.expected_exits.add(("dkv", 137))
    ns.exec("dkv-0", "sh", "-c", "kill -STOP $(cat /proc/1/task/1/children)")
    wait_for(restarts, "a restart")


def assert_nothing_serves(ns, dkv, *empty):
    wait_for(lambda: all(map(dkv.is_live, empty)) and not ns.ready_pods(), "pods that run and are not ready")
    time.sleep(NO_BOOTSTRAP_S)
    equal(ns.ready_pods(), [])


def test_lost_volumes_with_an_archive(kube, ns, dkv):
    with kube.s3() as endpoint:
        ns.create("secrets", "s3", stringData={"credentials": buckets.credentials()})
        dkv.install(archive={"url": f"s3://{buckets.BUCKET}/chart", "endpoint": endpoint, "credentialsSecret": "s3"})
        with dkv.client() as client:
            ns.lose_volumes("dkv-0")
            dkv.await_voters(3)
            client.check()
            assert "needs no recovery" in ns.exec("dkv-2", "dkv-pod", "recover", input="yes\n", code=4)

            # A write that only the lost majority has would be gone.
            client.pause()
            wait_for(lambda: dkv.ask("count", pod=2))
            ns.lose_volumes("dkv-0", "dkv-1")
            assert_nothing_serves(ns, dkv, 0, 1)
            client.resume()
            for pod in (0, 2):
                status = " ".join(dkv.dkvctl("status", "--timeout=1m", pod=pod, code=5).split())
                assert f"kubectl -n {ns.name} exec -it dkv-2 -- dkv-pod recover" in status, status
            assert "Nothing was changed" in ns.exec("dkv-0", "dkv-pod", "recover", input="yes\n", code=65)
            assert "Nothing was changed" in ns.exec("dkv-2", "dkv-pod", "recover", input="no\n", code=77)
            ns.exec("dkv-2", "dkv-pod", "recover", input="yes\n")
            dkv.await_voters(3)
            client.await_writes()
            dkv.await_health()

            client.pause()
            wait_for(lambda: dkv.ask("archive", "flush"))
            ns.lose_volumes("dkv-0", "dkv-1", "dkv-2")
            client.resume()
            dkv.await_voters(3)
            client.await_writes()
            dkv.await_health()
            assert ns.exec("dkv-1", "dkvd", "--archive-list")

            # Two old claims might be a majority.  One cannot, and later joins the new cluster.
            dkv.scale(1)
            dkv.await_voters(1)
            client.pause()
            wait_for(lambda: dkv.ask("archive", "flush"))
            ns.lose_volumes("dkv-0")
            client.resume()
            dkv.await_log(0, "the claim data-dkv-2 may have data")
            ns.kubectl("delete", "pvc", "data-dkv-2")
            dkv.await_voters(1)
            dkv.scale(3)
            dkv.await_voters(3)
            dkv.await_health()


def test_empty_pods_wait_for_the_last_volume(kube, ns, dkv):
    dkv.install(replicas=1)
    with dkv.client() as client:
        dkv.scale(3)
        dkv.await_voters(3)
        client.pause()
        wait_for(lambda: dkv.ask("count", pod=2))
        dkv.scale(0)
        dkv.await_voters(0)
        client.resume()
        ns.kubectl("delete", "pvc", "data-dkv-0", "data-dkv-1")
        dkv.scale(2)
        dkv.await_log(0, "the claim data-dkv-2 may have data")
        assert_nothing_serves(ns, dkv, 0, 1)
        dkv.scale(3)
        wait_for(lambda: "dkv-2" in dkv.pods())
        assert_nothing_serves(ns, dkv, 0, 1, 2)
        ns.exec("dkv-2", "dkv-pod", "recover", input="yes\n")
        dkv.await_voters(3)
        client.await_writes()


def test_another_namespace_release_name_and_domain(kube, ns, _):
    shop = Release(kube, ns, "shop-kv")
    notes = shop.install(config={"history": {"retain": "24h"}, "cluster": {"max_deadlines": 5000000},
                                 "backup": {"interval": "1h"}, "storage": {"lmdb": {"map_size": "3GiB"}}})
    equal([role["metadata"]["name"] for role in ns.list("roles")], ["shop-kv"], "the Job's permissions are gone")
    shop.await_health()
    commands = re.findall(r"^  (kubectl (?!.*port-forward).*)", notes, re.M)
    printed = run("bash", "-eo", "pipefail", "-c", "\n".join([f"cd {WORK}", *commands]))
    ca, token = Path(WORK, "ca.pem").read_text(), printed.splitlines()[-1]
    settings = ns.exec("shop-kv-0", "dkvd", "--dump-config")
    assert all(re.search(line, settings) for line in ("max_deadlines += 5000000", "interval += 1h", "3GiB")), settings

    host = f"shop-kv-1.shop-kv-peers.{ns.name}.svc"
    assert f"https://{host}:2379" in [member["etcd"] for member in shop.ask("members")["members"]]
    with shop.client(host, ca, token):
        pass
    with shop.client(f"shop-kv.{ns.name}.svc.{kube.domain}", ca, token):
        ns.lose_volumes("shop-kv-1")
        shop.scale(2)
        shop.await_voters(2)
        shop.scale(3)
        shop.await_voters(3)
    shop.await_health()
    wait_for(lambda: "left out" not in ns.exec("shop-kv-1", "sh", "-c", "dkvctl slowlog 2>&1"), "DNS to catch up")
    ns.exec("shop-kv-1", "sh", "-ex", input=Path(SRCDIR, "tests/kubernetes/chart_commands.sh").read_text())


def manifest():
    return re.sub(r'image: "dkv:.*"', f"image: dkv:{TAG}", Path(SRCDIR, "contrib/kubernetes/dkv.yaml").read_text())


def test_the_manifest_needs_no_helm(kube, ns, dkv):
    for _ in range(2):
        ns.kubectl("apply", "-f", "-", input=manifest())
        dkv.await_voters(3)
    dkv.await_health()


def install_0_4(kube, ns, dkv):
    """Follows the manual of 0.4, and returns the cluster's directory."""
    directory = f"{WORK}/{ns.name}"
    kube.load_release_image("0.4.0")
    local_dkvctl("init", "--dir", directory, "--target=kubernetes",
                 *(f"dkv-{i}=dkv.{ns.name}.svc" for i in range(5)))
    ns.kubectl("apply", "-f", directory + "/secrets.yaml", "-f", f"{SRCDIR}/tests/kubernetes/manifest-0.4.yaml")
    dkv.await_voters(3)
    ns.kubectl("set", "env", "statefulset/dkv", "DKV_CLUSTER_BOOTSTRAP=no")
    dkv.await_voters(3)
    return directory


def stop_with_a_key(release):
    release.dkvctl("put", "key", "value")
    release.scale(0)
    wait_for(lambda: not release.pods(), "the end of the pods")


def check_restarted(release):
    release.scale(3)
    release.await_voters(3)
    release.await_health()
    equal(release.dkvctl("get", "key").strip(), "value")


def check_upgraded(ns, dkv):
    check_restarted(dkv)
    dkv.assert_no_restarts()
    equal(ns.exec("dkv-0", "printenv", "DKV_CLUSTER_BOOTSTRAP"), "all\n")
    assert not ns.get("secrets", "dkv-ca")
    assert "startupProbe" not in dkv.pods()["dkv-0"]["spec"]["containers"][0]


def test_upgrade_from_0_4_by_helm(kube, ns, dkv):
    directory = install_0_4(kube, ns, dkv)
    stop_with_a_key(dkv)
    local_dkvctl("bundle", "renew", "--dir", directory, "--namespace", ns.name)
    ns.kubectl("apply", "-f", directory + "/secrets.yaml")
    dkv.install("--take-ownership", "--server-side=false")
    check_upgraded(ns, dkv)
    assert f"dkv-2.dkv-peers.{ns.name}.svc:8500" in dkv.dkvctl("members")
    dkv.helm("upgrade", replicas=1)
    dkv.await_voters(1)


def test_upgrade_from_0_4_by_the_manifest(kube, ns, dkv):
    install_0_4(kube, ns, dkv)
    stop_with_a_key(dkv)
    ns.kubectl("apply", "-f", "-", input=manifest())
    check_upgraded(ns, dkv)
    assert "dkv-2.dkv-peers:8500" in dkv.dkvctl("members")


def test_upgrade_from_0_5(kube, ns, _):
    shop = Release(kube, ns, "shop")
    kube.load_release_image("0.5.0")
    ns.helm("install", "shop", CHART_0_5, "--wait", "--timeout=20m")
    stop_with_a_key(shop)
    ns.helm("upgrade", "shop", CHART, "--reuse-values", "--force-conflicts", "--set=image.tag=" + TAG)
    check_restarted(shop)


def test_rolling_upgrade_from_0_10(kube, ns, dkv):
    def versions():
        return [ns.exec(name, "dkvd", "--version").split()[1] for name in dkv.pods()]

    kube.load_release_image("0.10.0")
    ns.helm("install", "dkv", CHART_0_10, "--wait", "--timeout=20m")
    dkv.await_voters(3)
    equal(versions(), ["0.10.0"] * 3)
    dkv.dkvctl("put", "visits", "41")
    secrets = ns.secret("dkv-tls"), ns.secret("dkv-token")
    with dkv.client() as client:
        dkv.helm("upgrade", "--wait")
        dkv.await_voters(3)
        client.await_writes()
        equal(client.take_failures(), [], "requests during the upgrade")
    equal(versions(), [run(f"{BUILDDIR}/dkvd", "--version").split()[1]] * 3)
    equal((ns.secret("dkv-tls"), ns.secret("dkv-token")), secrets)
    dkv.await_health()
    dkv.assert_no_restarts()
    equal(dkv.dkvctl("add", "visits").strip(), "42")


def test_a_subchart_of_0_5_keeps_its_name(kube, ns, _):
    shop, parent = Release(kube, ns, "shop"), parent_chart()
    values = f"--set=dkv.replicas=1,dkv.image.tag={TAG}"
    kube.load_release_image("0.5.0")
    ns.helm("install", "shop", parent_chart(CHART_0_5), "--set=dkv.replicas=1", "--wait", "--timeout=20m")
    shop.dkvctl("put", "key", "value")

    # Argo CD renders offline, and runs the hooks first.
    ns.expected_exits.add(("secrets", 1))
    hooks = ns.helm("template", "shop", parent, values, "--show-only=charts/dkv/templates/secrets-job.yaml")
    ns.kubectl("apply", "-f", "-", input=hooks)
    wait_for(lambda: "fullnameOverride to shop " in ns.kubectl("logs", "job/shop-dkv-secrets", code=None), "a refusal")
    wait_for(lambda: ns.get("jobs", "shop-dkv-secrets")["status"].get("failed"), "a failed Job")

    for verb in "upgrade", "install":
        ns.helm(verb, "shop", parent, values)
        equal([item["metadata"]["name"] for item in ns.list("statefulsets")], ["shop"])
        shop.await_voters(1)
        equal(shop.dkvctl("get", "key").strip(), "value")
        ns.helm("uninstall", "shop")
        wait_for(lambda: not shop.pods(), "the end of the pods")


def test_a_new_subchart_leaves_its_parent_the_name(kube, ns, _):
    for verb in "install", "upgrade":
        ns.helm(verb, "shop", parent_chart(service="shop"), f"--set=dkv.replicas=1,dkv.image.tag={TAG}")
        Release(kube, ns, "shop-dkv").await_voters(1)
    equal(ns.list("pods", "app.kubernetes.io/name=shop"), [])


def test_the_job_makes_no_second_ca(kube, ns, dkv):
    values = {"replicas": 1, "token": {"existingSecret": "own"}}
    ns.create("secrets", "own", stringData={"root": run(f"{BUILDDIR}/dkvd", "--make-token")})
    dkv.install(**values)
    ca = ns.secret("dkv-ca")
    ns.kubectl("delete", "secret", "dkv-ca", "dkv-tls")
    ns.expected_exits.add(("secrets", 1))
    assert "No client would trust a new CA" in dkv.helm("upgrade", code=1, **values)
    ns.create("secrets", "dkv-ca", stringData=ca)
    dkv.helm("upgrade", **values)
    equal(ns.secret("dkv-tls")["ca.pem"], ca["ca.pem"])


def inject_sidecars(ns):
    """Adds a container that never ends to each pod, unless it opts out as for both Istio and Linkerd."""
    common = {"apiVersion": "admissionregistration.k8s.io/v1", "metadata": {"name": ns.name}}
    policy = {
        "reinvocationPolicy": "Never",
        "matchConstraints": {
            "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": ns.name}},
            "resourceRules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"],
                               "resources": ["pods"]}]},
        "matchConditions": [{"name": "meshed", "expression": """
            object.metadata.?labels[?'sidecar.istio.io/inject'].orValue('') != 'false' ||
            object.metadata.?annotations[?'linkerd.io/inject'].orValue('') != 'disabled'"""}],
        "mutations": [{"patchType": "JSONPatch", "jsonPatch": {"expression": """[
            JSONPatch{op: 'add', path: '/spec/containers/-', value: {'name': 'proxy', 'image': '%s'}},
            JSONPatch{op: 'copy', from: '/spec/containers/0/securityContext',
                      path: '/spec/containers/1/securityContext'}]""" % PAUSE}}]}
    for kind, spec in ("MutatingAdmissionPolicy", policy), ("MutatingAdmissionPolicyBinding", {"policyName": ns.name}):
        ns.kubectl("apply", "-f", "-", input=json.dumps({**common, "kind": kind, "spec": spec}))
    trial = {"metadata": {"name": "trial"}, "spec": pod_spec(PAUSE)}
    wait_for(lambda: ns.ask("POST", ns.path("pods") + "?dryRun=All", trial)["spec"]["containers"][1:], "a sidecar")


def test_the_job_ends_in_a_mesh(kube, ns, dkv):
    inject_sidecars(ns)
    dkv.install(replicas=1, podAnnotations={"linkerd.io/inject": "enabled"})
    equal([container["name"] for container in dkv.pods()["dkv-0"]["spec"]["containers"]], ["dkv", "proxy"])


def issue_like_cert_manager(dkv):
    """Returns a Secret's data with the names of the chart's Certificate."""
    def request(name, *flags):
        run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
            "-subj", "/CN=" + name, "-keyout", f"{WORK}/{name}.key", "-out", f"{WORK}/{name}.crt", *flags)

    wanted = dkv.helm("template", "--show-only=templates/certificate.yaml", tls={"issuerRef": {"name": "ca"}})
    names = re.findall(r'^    - "?([a-z*][^"\n]*)', wanted, re.M)
    if not Path(WORK, "ca.crt").exists():
        request("ca")
    request("tls", "-CA", f"{WORK}/ca.crt", "-CAkey", f"{WORK}/ca.key", "-addext", "basicConstraints=CA:false",
            "-addext", "extendedKeyUsage=serverAuth,clientAuth", "-addext", "subjectAltName=DNS:" + ",DNS:".join(names))
    return {name: Path(WORK, name).read_text() for name in ("ca.crt", "tls.crt", "tls.key")}


def test_existing_secrets_in_the_layout_of_cert_manager(kube, ns, dkv):
    def make_token():
        return {"root": run(f"{BUILDDIR}/dkvd", "--make-token")}

    tls, token = issue_like_cert_manager(dkv), make_token()
    ns.create("secrets", "my-tls", type="kubernetes.io/tls", stringData=tls)
    ns.create("secrets", "my-token", stringData=token)
    values = {"tls": {"existingSecret": "my-tls", "layout": "cert-manager"}, "token": {"existingSecret": "my-token"}}
    dkv.install(**values)
    assert not ns.get("secrets", "dkv-tls") and not ns.get("secrets", "dkv-token")
    with dkv.client(ca=tls["ca.crt"], token=token["root"]):
        tls = issue_like_cert_manager(dkv)
        ns.patch("secrets", "my-tls", {"stringData": tls})
        dkv.await_mounted("/etc/dkv/tls/tls.crt", tls["tls.crt"])
        serial = run("openssl", "x509", "-noout", "-serial", input=tls["tls.crt"]).strip().split("=")[1]
        wait_for(lambda: serial in str(dkv.ask("certificates")), "the renewed certificate")
    token = make_token()
    ns.patch("secrets", "my-token", {"stringData": token})
    dkv.await_mounted("/etc/dkv/token/root", token["root"])
    dkv.await_health()
    dkv.assert_no_restarts()

    # One upgrade that both scales down and restarts the pods must keep a quorum.
    dkv.helm("upgrade", replicas=1, config={"transport": {"tls": {"client_certs": "required"}}}, **values)
    dkv.await_voters(1)


def test_revocation_and_rotation_of_the_ca(kube, ns, dkv):
    directory = Path(WORK, ns.name)

    def bundle(*words, **options):
        with dkv.forwarded_ports():
            return local_dkvctl("bundle", *words, "--dir", directory, "--yes", **options)

    def put_as_app(code):
        with dkv.forwarded_ports():
            local_dkvctl("--config", directory / "clients/app/dkvctl.conf", "put", "a", "b", code=code)

    dkv.install()
    old = ns.secret("dkv-tls")
    local_dkvctl("init", "--dir", directory, "--target=kubernetes", "-",
                 input=ns.kubectl("get", "secret", "dkv-tls", "dkv-token", "dkv-ca", "-o", "json"))
    equal((directory / "ca/dkv-8.pem").read_text(), old["dkv-8.pem"])
    ns.delete("secrets", "dkv-ca")
    bundle("client", "--all", "app")
    put_as_app(0)
    bundle("revoke", "app")
    put_as_app(6)

    assert "Step 1" in bundle("rotate-ca")
    with dkv.client(ca=(directory / "ca/ca.pem").read_text()):
        for text in ("Step 2", "Step 3", "Step 4", "is complete"):
            dkv.apply_secrets(directory)
            assert text in bundle("rotate-ca", "--timeout=2m")
    dkv.helm("upgrade")
    assert old["ca.pem"] not in ns.secret("dkv-tls")["ca.pem"] and not ns.get("secrets", "dkv-ca")
    dkv.await_health()
    dkv.assert_no_restarts()


run_scenarios(globals())
