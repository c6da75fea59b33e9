"""What helm makes of the chart, without a cluster."""
# needs: module:yaml
import json
import re
from pathlib import Path

import yaml
from chart_release import CHART, parent_chart
from kube import run
from nodes import BUILDDIR, SRCDIR, WORK, Tap, equal, tests_of

ALERTS, DASHBOARD = (Path(SRCDIR, "contrib/monitoring", name) for name in ("alerts.yml", "dashboard.json"))
MANY = ("--set=archive.url=s3://b/p,archive.credentialsSecret=s3,monitoring.podMonitor=true,antiAffinity=required",
        "--set=tls.issuerRef.name=ca,tls.extraHosts={kv.test,::1},config.log.level=warn,podLabels.team=a",
        "--set=nodeSelector.disk=ssd,priorityClassName=high,storage.className=fast,tolerations[0].key=a",
        f"--set-file=monitoring.rules={ALERTS},monitoring.dashboard={DASHBOARD}")


def render(*flags, name="dkv", chart=CHART, code=0, **values):
    return run("helm", "template", name, chart, "--values=-", *flags, input=json.dumps(values), code=code)


def objects(*flags, **values):
    return {item["kind"]: item for item in yaml.safe_load_all(render(*flags, **values)) if item}


def pod_of(found):
    return found["StatefulSet"]["spec"]["template"]


def test_it_passes_the_linter_and_renders_the_same_twice():
    for flags in ((), MANY):
        run("helm", "lint", "--strict", CHART, *flags)
        equal(render(*flags), render("--is-upgrade", *flags))


def test_the_archive_of_a_release_is_the_same_chart():
    run(f"{SRCDIR}/scripts/release", "--working-tree", "--output", f"{WORK}/release", "chart")
    archive, = map(str, Path(WORK, "release").glob("dkv-*.tgz"))
    run("helm", "lint", "--strict", archive)
    equal(render(*MANY, chart=archive), render(*MANY))


def test_the_manifest_is_current():
    assert run(f"{SRCDIR}/scripts/render-manifest") == Path(SRCDIR, "contrib/kubernetes/dkv.yaml").read_text(), \
        "run scripts/render-manifest >contrib/kubernetes/dkv.yaml"
    assert "DKV_ARCHIVE_URL" in run("kubectl", "kustomize", f"{SRCDIR}/contrib/kubernetes")


def test_further_secrets_are_not_readable_by_all():
    own, other = {"name": "b", "secret": {"defaultMode": 0o400}}, {"name": "c", "emptyDir": {}}
    found = objects(extraVolumes=[{"name": "a", "secret": {"secretName": "redis"}}, own, other])
    equal(pod_of(found)["spec"]["volumes"][-3:],
          [{"name": "a", "secret": {"secretName": "redis", "defaultMode": 0o440}}, own, other])


def test_the_pods_do_not_depend_on_the_replicas():
    equal(pod_of(objects(replicas=0)), pod_of(objects(replicas=9)))


def test_optional_objects_have_their_values():
    found = objects(*MANY, name="no")
    equal(found["PrometheusRule"]["spec"], yaml.safe_load(ALERTS.read_text()))
    equal(found["ConfigMap"]["data"], {"no.json": DASHBOARD.read_text()})
    equal(pod_of(found)["metadata"]["labels"][found["PodMonitor"]["spec"]["jobLabel"]], "dkv")
    assert {"action": "replace", "replacement": found["StatefulSet"]["metadata"]["name"],
            "targetLabel": "dkv_cluster"} in found["PodMonitor"]["spec"]["podMetricsEndpoints"][0]["relabelings"]
    equal(found["Certificate"]["spec"]["ipAddresses"], ["127.0.0.1", "::1"])
    equal(found["Job"]["spec"]["template"]["spec"]["containers"][0]["args"][:2], ["--token", "--archive"])
    equal(pod_of(found)["spec"]["nodeSelector"], {"disk": "ssd"})
    assert "Job" not in objects(tls={"existingSecret": "a"}, token={"existingSecret": "b"})
    assert "10001" not in render("--api-versions=security.openshift.io/v1")


def test_subcharts_have_names_of_their_own():
    parent = parent_chart(aliases=("dkv", "My_Cache"), service="shop")
    for name in "s" * 53, "shop":
        items = [item for item in yaml.safe_load_all(render(name=name, chart=parent)) if item]
        names = [(item["kind"], item["metadata"]["name"]) for item in items]
        equal(len(set(names)), len(names))
    equal({item["spec"]["template"]["metadata"]["labels"]["app.kubernetes.io/name"]
           for item in items if item["kind"] == "StatefulSet"}, {"shop-dkv", "shop-my-cache"})
    assert "both be named" in render("--set=My_Cache.fullnameOverride=shop-dkv", name="shop", chart=parent, code=1)


def test_a_subchart_checks_its_former_name_unless_it_is_given_one():
    own = "--set=dkv.tls.existingSecret=a,dkv.token.existingSecret=b"
    assert "POD_FORMER_NAME" in str(objects(own, name="shop", chart=parent_chart())["Job"])
    equal(objects("--set=dkv.fullnameOverride=shop", name="shop", chart=parent_chart()), objects(name="shop"))


def test_only_the_immutable_selector_matches_an_application_of_the_same_name():
    found = objects(*MANY, name="shop")
    equal(found["StatefulSet"]["spec"]["selector"], {"matchLabels": {"app.kubernetes.io/name": "shop"}})
    for kind in "Service", "PodDisruptionBudget", "PodMonitor":
        assert "part-of" in str(found[kind]["spec"]["selector"]), kind


def test_the_job_stays_out_of_the_mesh_of_the_pods():
    def injection(kind, **more):
        found = objects(podLabels={"sidecar.istio.io/inject": "true", "team": "a"},
                        podAnnotations={"linkerd.io/inject": "enabled"}, **more)
        metadata = found[kind]["spec"]["template"]["metadata"]
        equal(metadata["labels"]["team"], "a")
        return metadata["labels"]["sidecar.istio.io/inject"], metadata["annotations"]["linkerd.io/inject"]

    equal(injection("Job"), ("false", "disabled"))
    equal([injection("StatefulSet"), injection("Job", jobInMesh=True)], [("true", "enabled")] * 2)


def test_dkvd_reads_the_configuration_as_it_was_given():
    config = {"backup": {"dir": '/a #b, "c" \\ é'}, "cluster": {"max_deadlines": 20000000}, "threads": {"apply": True},
              "http": {"allowed_hosts": ["a.test", "b.test"]}, "log": {"level": "info, net=error"}}
    Path(WORK, "dkv.conf").write_text(pod_of(objects(config=config))["metadata"]["annotations"]["dkv.conf"])
    dump = run("env", f"DKV_PLUGIN_PATH={BUILDDIR}/tests/plugindir", f"{BUILDDIR}/dkvd", "--dump-config",
               f"--config={WORK}/dkv.conf", f"--set=node.data_dir={WORK}/data")
    for line in (r'dir = "/a #b, \"c\" \\ é"', "= 20000000", "apply = yes", "a.test, b.test", "net=error"):
        assert line in re.sub(" +", " ", dump), (line, dump)


def test_wrong_values_are_refused_by_name():
    for setting, cause in (("replica=3", "replica"), ("replicas=10", "replicas"), ("storage.size=8GB", "size"),
                           ("archive.url=bucket", "url"), ("archive.region=eu", "archive.url"),
                           ("config.retain=1h", "retain"), ("config.http.listen=80", "config.http.listen"),
                           ("config.access.mode=false", "quotes"), ("fullnameOverride=a.b", "cannot name"),
                           ("tls.layout=cert-manager", "existingSecret"), ("monitoring.rules=a.yml", "--set-file"),
                           ("tls.issuerRef.name=a,tls.existingSecret=b", "either")):
        assert cause in render("--set", setting, code=1), setting


tap = Tap()
for test in tests_of(dict(globals())):
    tap.run(test)
tap.finish()
