"""`dkvctl bundle rotate-ca` waits for everybody, and rebuilds a lost directory."""
# needs: plugin:lmdb
# stages: full:gcc full:asan tsan
import base64
import json
import os
import re
import shutil
from pathlib import Path

from bundles import (DKVCTL, HOSTS, HTTP, THREE, admin, attempt, bundle, bundle_exits, context_of, init, install,
                     is_refused, plan, post, refused, run, run_tests, setup_command, start_three)
from nodes import equal, wait_for

ROTATE = (DKVCTL, "bundle", "rotate-ca", "--dir=prod", "--yes")


def waits_for(finding):
    def is_named():
        result = attempt(*ROTATE, "--timeout=500ms")
        equal(result.returncode, 4, result)
        return finding in result.stderr
    wait_for(is_named, finding)


def install_with_n3_late(finding):
    install("n1", "n2")
    waits_for("node n3: " + finding)
    install("n3")


def connect(client):
    context = context_of(client)
    post(HOSTS[0], HTTP, "/txn", context=context)
    wait_for(lambda: client in admin("certificates"))
    return context


def test_each_step_waits_for_all_nodes_and_clients():
    start_three()
    bundle("client", "--all", "app")
    connect("app")
    shutil.copytree("prod", "before")
    assert "Step 1" in bundle("rotate-ca")
    refused(4, "being rotated", DKVCTL, "bundle", "renew", "--dir=prod")
    bundle("client", "--all", "gone")
    old_app, gone = context_of("app"), connect("gone")
    install_with_n3_late("it does not trust the new CA")
    assert "Step 2" in bundle("rotate-ca")
    waits_for("client app: it still uses the old CA")
    connect("app")
    waits_for("client gone")
    bundle("revoke", "gone")
    assert is_refused(gone, HOSTS[1])
    assert "Step 3" in bundle("rotate-ca")
    shutil.copytree("prod", "during")
    install_with_n3_late("it still has its certificate")
    assert "Step 4" in bundle("rotate-ca")
    install_with_n3_late("it still trusts the old CA")
    assert "complete" in bundle("rotate-ca")
    refused(4, "is complete", *ROTATE)
    assert is_refused(old_app, HOSTS[0])
    for config in ("prod/admin.conf", "n2/etc/dkv/dkvctl.conf", "prod/clients/app/dkvctl.conf"):
        run(DKVCTL, "--config", config, "put", "hello", "world")
    equal(Path("prod/ca/ca.key").read_text().count("BEGIN"), 1)

    for stale in ("before", "during"):
        path = Path(stale, "cluster.json")
        path.write_text(json.dumps(json.loads(path.read_text()) | {"serial": plan()["serial"]}))
        run(DKVCTL, "bundle", "add", "--dir", stale, "n4=127.0.0.4")
        refused(65, "would undo a rotation", *setup_command("n1", stale + "/n1.bundle"), "--keep-data")


def check_rebuilt(*words, **options):
    before = plan()
    os.rename("prod", "lost")
    bundle_exits(0, "Step 1", "rotate-ca", *words, **options)
    for node in before["nodes"]:
        del node["bootstrap"]
    for field in ("cluster", "target", "storage", "archive"):
        equal(plan().get(field), before.get(field))
    for name in ("root.token", "admin.conf", *(f"ca/{node['name']}.key" for node in before["nodes"])):
        equal(Path("prod", name).read_text(), Path("lost", name).read_text())
    return before["nodes"]


def test_bundles_give_the_directory_back():
    init("n1=127.0.0.1,kv.test,127.0.0.9", "n2=::1", "n3=127.0.0.1", "--cluster=shop", "--storage=memory",
         f'--archive=file://{Path.cwd()}/a "b"')
    nodes = check_rebuilt(*(f"lost/n{i}.bundle" for i in (3, 1, 2)))
    equal(plan()["nodes"], nodes)
    equal(Path("prod/archive.key").read_text(), Path("lost/archive.key").read_text())


def test_so_do_those_of_compose():
    init("--target=compose")
    check_rebuilt("--target=compose", *(f"lost/compose/n{i}/node.bundle" for i in (1, 2, 3)))
    equal(Path("prod/compose.yml").read_text(), Path("lost/compose.yml").read_text())
    equal(Path("prod/.env").read_text(), Path("lost/.env").read_text())


def secrets_as_items():
    return [{"metadata": {"name": re.search(r"name: (\S+)", text)[1], "namespace": "eu"},
             "data": dict(re.findall(r"^  (\S+): (\S{40,})$", text, re.M))}
            for text in Path("prod/secrets.yaml").read_text().split("---\n")[1:]]


def test_so_do_the_secrets_of_kubernetes():
    run(DKVCTL, "init", "--dir=prod", "--target=kubernetes")
    check_rebuilt("--target=kubernetes", "-", input=json.dumps({"items": secrets_as_items()}))


def test_secrets_with_the_key_of_the_ca_need_no_rotation():
    run(DKVCTL, "init", "--dir=prod", "--target=kubernetes", "--cluster=my-kv", "--namespace=eu",
        "--cluster-domain=k.test", "my-kv-0=kv.test", "my-kv-1")
    key = base64.b64encode(Path("prod/ca/ca.key").read_bytes()).decode()
    items = secrets_as_items() + [{"metadata": {"name": "my-kv-ca"}, "data": {"ca.key": key}}]
    os.rename("prod", "lost")
    run(DKVCTL, "init", "--dir=prod", "--target=kubernetes", "-", input=json.dumps({"items": items}))
    equal(Path("prod/secrets.yaml").read_text(), Path("lost/secrets.yaml").read_text())
    equal([plan()["domain"]] + [node.get("aliases") for node in plan()["nodes"]], ["k.test", "kv.test", None])
    bundle_exits(0, "Renewed", "renew")


def test_wrong_files_rebuild_nothing():
    init(*THREE, directory="a")
    init(*THREE, directory="b")
    two = ("a/n1.bundle", "a/n2.bundle")
    refused(1, "if it is lost", *ROTATE)
    refused(2, "all 3 nodes", *ROTATE, *two)
    refused(2, "second bundle of n1", *ROTATE, *two, two[0])
    refused(1, "not of one cluster", *ROTATE, *two, "b/n3.bundle")
    refused(1, "is no bundle", *ROTATE, "a/cluster.json")
    refused(1, "kubectl get secret", *ROTATE, "--target=kubernetes", two[0])
    os.rename("b", "prod")
    refused(1, "without the CA of these files", *ROTATE, *two, "a/n3.bundle")
    os.remove("prod/cluster.json")
    refused(1, "is in the way", *ROTATE, *two, "a/n3.bundle")


run_tests(globals())
