"""The chart's Job replaces no secret that a release depends on, and an unusable Secret is explained."""
# needs: plugin:tls openssl namespace:mount namespace:net
import base64
import json
import os
import re
import signal
import subprocess
from pathlib import Path

from nodes import SRCDIR, WORK, Tap, equal, tests_of, wait_for
from pod_api import DKV_POD, environment, objects, self_sign, serve

EARLIER, JUST_NOW, NOW = "2026-01-01T11:00:00Z", "2026-01-01T11:59:58Z", "2026-01-01T12:00:00Z"


def item(created, name=None, **fields):
    labels = {"app.kubernetes.io/name": name} if name else {}
    return {"metadata": {"creationTimestamp": created, "labels": labels}, **fields}


def statefulset(created, service="dkv-peers"):
    return item(created, spec={"serviceName": service})


def pod(phase, *volumes):
    return {"status": {"phase": phase}, "spec": {"volumes": [{"name": name} for name in volumes]}}


def begin(present, name="dkv"):
    objects.clear()
    objects.update({f"serviceaccounts/{name}-secrets": item(NOW), **present})


def job(*words, code=0, **variables):
    before = dict(objects)
    done = subprocess.run([DKV_POD, "secrets", *words], env=environment(**variables), capture_output=True, text=True)
    equal(done.returncode, code, done.stderr)
    assert code == 0 or objects == before
    return done.stderr


def test_a_ca_that_has_moved_to_a_directory_is_not_replaced():
    begin({})
    job("--tls", "--token", "dkv")
    subprocess.run([os.environ["TEST_DKVCTL"], "init", f"--dir={WORK}/prod", "--target=kubernetes", "-"], check=True,
                   input=json.dumps({"items": list(objects.values())}), text=True, capture_output=True)
    ca, names = objects.pop("secrets/dkv-tls")["data"]["ca.pem"], objects.pop("secrets/dkv-ca")["data"]
    assert "kubectl -n db create -f DIR/secrets.yaml" in job("--tls", "--token", "dkv", code=1)
    objects["secrets/dkv-ca"] = {
        "data": {name: base64.b64encode(Path(WORK, "prod/ca", name).read_bytes()).decode() for name in names}}
    job("--tls", "--hosts=a.test", "dkv")
    equal(objects["secrets/dkv-tls"]["data"]["ca.pem"], ca)


def test_each_object_of_a_release_forbids_a_new_ca():
    for name, found in (("statefulsets/dkv", statefulset(EARLIER)), ("pods/dkv-1", pod("Running", "tls")),
                        ("persistentvolumeclaims/data-dkv-8", item(EARLIER, "dkv")), ("statefulsets/dkv", 401)):
        begin({name: found})
        assert name in job("--tls", "dkv", code=1)


def test_a_first_apply_gets_a_ca_beside_prepared_objects():
    begin({"statefulsets/dkv": statefulset(JUST_NOW), "pods/dkv-0": pod("Pending", "tls", "archive"),
           "persistentvolumeclaims/data-dkv-0": item(JUST_NOW, "dkv"),
           "persistentvolumeclaims/data-dkv-1": item(EARLIER),
           "secrets/dkv-token": item(EARLIER, data={"root": "eA=="})})
    job("--tls", "--token", "--archive", "dkv")
    assert {"secrets/dkv-tls", "secrets/dkv-archive"} <= set(objects)


def test_a_job_that_may_not_look_makes_no_ca():
    begin({"statefulsets/dkv": 403})
    assert "cannot tell whether statefulsets/dkv exists" in job("--tls", "--token", "dkv", code=1)
    assert "secrets/dkv-ca" not in objects


def test_a_release_gets_only_its_first_archive_key():
    begin({"pods/dkv-0": pod("Running", "tls")})
    assert "created" in job("--archive", "dkv")
    begin({"pods/dkv-2": pod("Running", "tls", "archive")})
    assert "exec pods/dkv-2 -- cat" in job("--archive", "dkv", code=1)


def test_the_notes_save_the_key_privately_and_replace_no_file():
    def save(kubectl):
        return subprocess.run(["bash", "-c", f"umask 022; kubectl() {{ {kubectl}; }}\n{command}"], cwd=WORK,
                              capture_output=True).returncode

    notes, saved = Path(SRCDIR, "contrib/helm/dkv/templates/NOTES.txt").read_text(), Path(WORK, "archive.key")
    block, = (block for block in notes.split("\n\n") if "archiveSecret" in block)
    command = re.sub("{{.*?}}", "kubectl", block.partition("{{- else")[0])
    assert save("false") != 0 and not saved.exists()
    equal(save("echo old | base64"), 0)
    assert save("false") != 0 and save("echo new | base64") != 0
    equal((saved.read_text(), saved.stat().st_mode & 0o777), ("old\n", 0o600))


def test_an_outdated_secret_destroys_no_archive_key():
    def apply(*keys):
        (folder / "new").write_text("\n".join(keys))
        (folder / "new").replace(folder / "key")

    def await_keys(*keys):
        pod.send_signal(signal.SIGCHLD)
        wait_for(lambda: kept.exists() and kept.read_text().split() == list(keys), f"the keys {keys}")

    def start():
        """A script stands in for dkvd, and shows its flags."""
        return subprocess.Popen([DKV_POD, "run"], stdout=subprocess.PIPE, text=True, env=environment(
            DKV_NODE_NAME="dkv-0", DKV_NODE_DATA_DIR=str(folder), DKV_ARCHIVE_KEY_FILE=str(folder / "key"),
            DKVCTL_CONFIG=str(folder / "dkvctl.conf"), PATH=f"{folder}:{os.environ['PATH']}"), start_new_session=True)

    first, second, other = "a1" * 32, "b2" * 32, "c3" * 32
    folder = Path(WORK, "pod")
    kept = folder / "ARCHIVE_KEYS"
    folder.mkdir()
    (folder / "dkvd").write_text('#!/bin/sh\necho "$@"\nexec sleep infinity\n')
    (folder / "dkvd").chmod(0o755)
    begin({})
    for secrets in ([([first], [first]), ([second, first], [second, first])],
                    [([first], [second, first]), ([other, first], [other, first, second])]):
        apply(*secrets[0][0])
        pod = start()
        try:
            assert f"--set=archive.key_file={kept}" in pod.stdout.readline().split()
            for applied, wanted in secrets:
                apply(*applied)
                await_keys(*wanted)
        finally:
            os.killpg(pod.pid, signal.SIGKILL)
            pod.wait()
    equal(kept.stat().st_mode & 0o777, 0o600)


def test_a_renamed_subchart_starts_no_empty_cluster():
    begin({"statefulsets/shop": statefulset(EARLIER, "shop-peers")}, "shop-dkv")
    assert "fullnameOverride to shop " in job("--token", "shop-dkv", code=1, POD_FORMER_NAME="shop")
    objects["statefulsets/shop-dkv"] = statefulset(EARLIER, "shop-dkv-peers")
    job("shop-dkv", POD_FORMER_NAME="shop")

    # These are the parent's own.
    begin({"statefulsets/shop": statefulset(EARLIER, "shop"), "pods/shop-0": pod("Running", "tls"),
           "persistentvolumeclaims/data-shop-0": item(EARLIER, "shop"), "secrets/shop-token": item(EARLIER, "shop")},
          "shop-dkv")
    job("shop-dkv", POD_FORMER_NAME="shop")


def test_a_self_signed_secret_names_the_issuer_to_use():
    os.chdir(WORK)
    Path("dkv.conf").write_text(f'[node]\ndata_dir = {WORK}/data\n[transport]\nplugin = tls\n[transport "tls"]\n'
                                "ca = /var/run/tls.crt\ncert = /var/run/tls.crt\nkey = /var/run/tls.key\n")
    for subject in "/CN=dkv", "/":
        self_sign("/var/run/tls.crt", "/var/run/tls.key", subject, "basicConstraints=CA:FALSE",
                  "keyUsage=digitalSignature", "subjectAltName=critical,DNS:*.dkv-peers.db.svc")
        done = subprocess.run([os.environ["TEST_DKVD"], "--config=dkv.conf", "--check-config"], capture_output=True)
        assert done.returncode and b"use a CA issuer" in done.stderr and b"can make" in done.stderr, done.stderr


serve()
tap = Tap()
for test in tests_of(dict(globals())):
    tap.run(test)
tap.finish()
