"""A release of the Helm chart on the test cluster."""
import contextlib
import json
import shutil
import socket
import subprocess
import tempfile
import time
from pathlib import Path

from kube import ENVIRONMENT, run, wait_for
from kube_client import Client
from kube_node import cluster
from nodes import BUILDDIR, SRCDIR, WORK, Tap, equal, tests_of

CHART = f"{SRCDIR}/contrib/helm/dkv"
TAG = "chart"


def local_dkvctl(*words, **options):
    return run(f"{BUILDDIR}/dkvctl", *map(str, words), **options)


def parent_chart(chart=CHART, aliases=("dkv",), service=None):
    """Returns the directory of a chart that has dkv as its subchart, and perhaps a Service of its own."""
    parent = Path(tempfile.mkdtemp(dir=WORK))
    shutil.copytree(chart, parent / "charts/dkv")
    (parent / "Chart.yaml").write_text(json.dumps({
        "apiVersion": "v2", "name": "shop", "version": "1.0.0",
        "dependencies": [{"name": "dkv", "version": "*", "alias": alias} for alias in aliases]}))
    if service:
        (parent / "templates").mkdir()
        (parent / "templates/service.yaml").write_text(
            f"apiVersion: v1\nkind: Service\nmetadata: {{name: {service}}}\n"
            f"spec: {{selector: {{app.kubernetes.io/name: {service}}}, ports: [{{port: 80}}]}}\n")
    return str(parent)


class Release:
    def __init__(self, kube, ns, name="dkv"):
        self.kube, self.ns, self.name = kube, ns, name

    def helm(self, verb, *flags, code=0, **values):
        return self.ns.helm(verb, self.name, CHART, "--timeout=20m", "--values=-", *flags, code=code,
                            input=json.dumps({"image": {"tag": TAG}, **values}))

    def install(self, *flags, **values):
        return self.helm("install", "--wait", *flags, **values)

    def dkvctl(self, *words, pod=0, **options):
        return self.ns.exec(f"{self.name}-{pod}", "dkvctl", *words, **options)

    def ask(self, *words, pod=0):
        """Returns an empty answer if the command fails."""
        try:
            return json.loads(self.dkvctl(*words, "--output=json", pod=pod))
        except AssertionError:
            time.sleep(2)
            return {}

    def client(self, host=None, ca=None, token=None):
        return Client(self.kube, f"https://{host or f'{self.name}.{self.ns.name}.svc'}:8500",
                      ca or self.ns.secret(self.name + "-tls")["ca.pem"],
                      token or self.ns.secret(self.name + "-token")["root"])

    def pods(self):
        return {pod["metadata"]["name"]: pod for pod in self.ns.list("pods", "app.kubernetes.io/name=" + self.name)}

    def await_voters(self, count):
        """Waits until exactly these pods are ready, and exactly they are the members."""
        def members():
            return sorted((member["name"], member["role"] in ("leader", "voter"), member["state"])
                          for member in self.ask("members").get("members", []))
        self.ns.await_rollout("statefulsets", self.name)
        if count:
            wait_for(lambda: members() == [(f"{self.name}-{i}", True, "ok") for i in range(count)], f"{count} voters")

    def await_health(self):
        wait_for(lambda: self.ask("status"), "a healthy cluster")

    def await_log(self, pod, text):
        name = f"{self.name}-{pod}"
        wait_for(lambda: self.ns.get("pods", name) and text in self.ns.logs(name), f"{text} in the log of {name}")

    def scale(self, count):
        self.ns.kubectl("scale", "statefulset", self.name, f"--replicas={count}")

    def assert_no_restarts(self):
        equal({pod["status"]["containerStatuses"][0]["restartCount"] for pod in self.pods().values()}, {0})

    def await_mounted(self, path, text):
        """A change of a pod makes the kubelet refresh its Secrets, which otherwise takes a minute."""
        def is_mounted(name):
            self.ns.patch("pods", name, {"metadata": {"annotations": {"refreshed": str(time.time())}}})
            time.sleep(1)
            return self.ns.exec(name, "cat", path) == text
        for name in self.pods():
            wait_for(lambda: is_mounted(name), "the new " + path)

    def apply_secrets(self, directory):
        self.ns.kubectl("apply", "-f", f"{directory}/secrets.yaml")
        for name in ("ca.pem", f"{self.name}-0.pem"):
            self.await_mounted("/etc/dkv/tls/" + name, Path(directory, "ca", name).read_text())

    @contextlib.contextmanager
    def forwarded_ports(self):
        with contextlib.ExitStack() as stack:
            for i, name in enumerate(sorted(self.pods())):
                forward = stack.enter_context(subprocess.Popen(
                    ["kubectl", "-n", self.ns.name, "port-forward", name, f"{8500 + i}:8500"], env=ENVIRONMENT,
                    stdout=subprocess.PIPE, text=True))
                stack.callback(forward.kill)
                assert "Forwarding" in forward.stdout.readline()
            yield

    def is_live(self, pod):
        address = self.ns.get("pods", f"{self.name}-{pod}")["status"].get("podIP")
        with contextlib.suppress(OSError):
            return address and not socket.create_connection((address, 9500), timeout=5).close()


def in_namespace(kube, test):
    with kube.namespace(test.__name__.removeprefix("test_").replace("_", "-")) as ns, ns.clean_exits():
        test(kube, ns, Release(kube, ns))


def run_scenarios(names):
    """Each gets the cluster, a namespace of its own, and a release that is not installed yet."""
    tap = Tap()
    with cluster() as kube:
        kube.load_image("dkv:" + TAG)
        for scenario in tests_of(dict(names)):
            tap.run(in_namespace, kube, scenario, name=scenario.__name__)
    tap.finish()
