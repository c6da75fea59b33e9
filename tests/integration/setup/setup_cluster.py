"""The procedures and refusals of docs/setup.md."""
# needs: etcdctl plugin:lmdb
# stages: gcc full:asan tsan
# order: first
import base64
import itertools
import json
import os
import re
import shlex
import shutil
import ssl
from pathlib import Path

from bundles import (DKVCTL, DKVD, ETCD, HTTP, PEER, THREE, admin, attempt, await_voters, bundle, init, install, plan,
                     post, refused, run, run_tests, setup_command, start, start_three, stop, tree, until_done)
from nodes import SRCDIR, equal, wait_for


def etcdctl_environment(*words):
    lines = bundle("client", *words).splitlines()
    return dict(os.environ, **dict(shlex.split(line)[1].split("=", 1) for line in lines))


def check_clients():
    flags = dict(word.split("=", 1) for word in shlex.split(bundle("client", "--all", "kube-apiserver")))
    until_done("etcdctl", "--endpoints", flags["--etcd-servers"], "--cacert", flags["--etcd-cafile"],
               "--cert", flags["--etcd-certfile"], "--key", flags["--etcd-keyfile"], "put", "compact_rev_key", "1")

    patroni = dict(re.findall(r'(\w+): "(.*)"', bundle("client", "--for", "patroni", "pg")))
    context = ssl.create_default_context(cafile=patroni["cacert"])
    context.load_cert_chain(patroni["cert"], patroni["key"])

    def put(key):
        body = json.dumps({"key": base64.b64encode(key).decode()})
        return post(*patroni["hosts"].split(",")[0].split(":"), "/v3/kv/put", body, context)
    wait_for(lambda: put(b"/service/leader") == 200)
    bundle("client", "pg")
    wait_for(lambda: put(b"other") == 403, "a client that was issued again to keep its rules")


def check_renewal(hosts):
    before = [ssl.get_server_certificate((host, HTTP)) for host in hosts.values()]
    bundle("renew")
    install(*hosts)
    for name, host in hosts.items():
        renewed = Path(f"prod/ca/{name}.pem").read_text()
        assert renewed not in before
        wait_for(lambda: ssl.get_server_certificate((host, HTTP)) == renewed, "the new certificate")


def test_a_cluster_is_set_up_grown_repaired_and_renewed():
    printed = init(*THREE, directory="first place")
    os.rename("first place", "prod")
    install("n1", "n2", "n3")
    admin("status")
    client = etcdctl_environment("--all", "app")
    until_done("etcdctl", "put", "hello", "world", env=client)
    wait_for(lambda: post("127.0.0.2", HTTP, "/txn") == 401)
    wait_for(lambda: post("127.0.0.2", ETCD, "/v3/kv/range", '{"key": "aGVsbG8="}') in (400, 401))
    check_clients()

    stop("n2")
    shutil.rmtree("n2")
    install("n2")
    admin("members", "replace", "n2")
    await_voters(3)

    bundle("add", "n4=127.0.0.4")
    install("n4")
    wait_for(lambda: "joining" in admin("members"))
    install("n4")
    admin("members", "add", "n4")
    await_voters(4)

    stop("n3")
    shutil.rmtree("n3")
    bundle("replace", "n3=127.0.0.5")
    install("n1", "n2", "n3", "n4")
    admin("members", "replace", "n3")
    await_voters(4)

    check_renewal({"n1": "127.0.0.1", "n2": "127.0.0.2", "n3": "127.0.0.5", "n4": "127.0.0.4"})
    stop("n1")
    start("n1")
    admin("status")
    equal(until_done("etcdctl", "get", "hello", env=client), "hello\nworld\n")
    equal(until_done(DKVCTL, "--config", "n3/etc/dkv/dkvctl.conf", "get", "hello"), "world")

    as_app = (DKVCTL, "--config", "prod/clients/app/dkvctl.conf", "--timeout=1s", "get", "hello")
    until_done(*as_app)
    bundle("revoke", "app")
    wait_for(lambda: attempt(*as_app).returncode != 0 and "revoked" in Path("n1.log").read_text())
    token = Path("prod/root.token").read_text().strip()
    assert token not in printed + "".join(log.read_text() for log in Path().glob("*.log"))


def check_move(*operands):
    names = [operand.split("=")[0] for operand in operands]
    init(*operands)
    install(*names)
    admin("put", "hello", "world")
    await_voters(len(names))
    printed = bundle("move", "n1=127.0.0.6")
    stop("n1")
    install(*names)
    if "Restart the other node" in printed:
        stop("n2")
        start("n2")
    until_done(DKVCTL, *shlex.split(printed.splitlines()[-1])[1:])
    await_voters(len(names))
    wait_for(lambda: f"127.0.0.6:{PEER}" in admin("members"))
    stop(names[-1])
    start(names[-1])
    await_voters(len(names))
    equal(admin(f"--endpoints=https://127.0.0.6:{HTTP}", "get", "hello"), "world")


def test_a_node_moves_with_its_data():
    check_move(*THREE)
    assert "bootstrap = no" in Path("prod/n1.bundle").read_text()


def test_one_of_two_nodes_moves():
    check_move(*THREE[:2])


def test_the_only_node_moves_and_keeps_its_further_hosts():
    check_move("n1=127.0.0.1,kv.test")
    assert b"kv.test" in ssl.PEM_cert_to_DER_cert(ssl.get_server_certificate(("127.0.0.6", HTTP)))
    assert "bootstrap = no" not in Path("prod/n1.bundle").read_text()
    bundle("add", "n2=127.0.0.2")
    install("n2")
    admin("members", "add", "n2")
    await_voters(2)


def test_nodes_on_one_host_get_their_own_ports_and_share_an_archive():
    ipv6 = Path("/proc/net/if_inet6")
    third = "[::1]" if ipv6.exists() and " lo\n" in ipv6.read_text() else "127.0.0.1"
    os.mkdir("an archive,1")
    init("a=localhost", "b=localhost", "c=" + third, "--storage=memory", f"--archive=file://{os.getcwd()}/an archive,1")
    install("a", "b", "c")
    await_voters(3)
    admin("put", "a", "b")
    admin("archive", "flush")
    assert os.listdir("an archive,1")


def test_secrets_are_private_with_any_umask():
    init(*THREE, umask=0)
    run(*setup_command("n1", "-"), umask=0, input=Path("prod/n1.bundle").read_text())
    ca_key, token = Path("prod/ca/ca.key").read_bytes(), Path("prod/root.token").read_bytes()
    for path, (mode, content) in tree().items():
        is_secret = content and (b"PRIVATE KEY" in content or token in content)
        assert mode & (0o77 if is_secret else 0o22) == 0, path
        assert path.name == "ca.key" or ca_key not in (content or b""), path


def test_init_refuses_mistakes():
    for cause, *words in (("name the nodes",), ("n1=HOST", "n1"), ("n1=HOST", "n1=0.0.0.0"),
                          ("leave out the port", "n1=localhost:1"), ("twice", "n1=::1", "n1=localhost"),
                          ("not a name", "../n1=::1"), ("must differ", "n1=::1", "--http-port=2379"),
                          ("no scheme", "n1=::1", "--archive=bucket"), ("pods", "--target=kubernetes", "n1")):
        refused(2, cause, DKVCTL, "init", "--dir", "prod", *words)
    init(*THREE)
    refused(1, "already has the cluster prod", DKVCTL, "init", "--dir", "prod", *THREE)
    refused(1, "not empty", DKVCTL, "init", *THREE)
    refused(1, "--dir", DKVCTL, "bundle", "renew")
    refused(1, "bundle replace", DKVCTL, "bundle", "add", "--dir", "prod", "n1=::1")
    refused(3, "no node n9", DKVCTL, "bundle", "replace", "--dir", "prod", "n9")
    refused(3, "no node n9", DKVCTL, "bundle", "move", "--dir", "prod", "n9=::1")
    refused(2, "n1=HOST", DKVCTL, "bundle", "move", "--dir", "prod", "n1")
    refused(2, "another name", DKVCTL, "bundle", "client", "--dir", "prod", "root")
    refused(6, "nothing was issued", DKVCTL, "bundle", "client", "--dir", "prod", "app", "--timeout=1s")


def test_wrong_bundles_are_refused():
    init(*THREE)
    init(*THREE, directory="other/prod")
    text = Path("prod/n1.bundle").read_text()
    for cause, content in (("is no bundle", ""), ("is cut short", text[:-2]),
                           ("is corrupted", text.replace("interval = 6h", "interval = 7h")),
                           ("has version 2", text.replace("bundle 1", "bundle 2"))):
        Path("bad").write_text(content)
        refused(65, "bad " + cause, *setup_command("n1", "bad"))
    Path("old").write_bytes(text.strip().replace("\n", "\r\n").encode("utf-16"))
    run(*setup_command("n1", "old"))
    refused(65, "another machine: it is for node n2", *setup_command("n1", "prod/n2.bundle"))
    refused(65, "another cluster", *setup_command("n1", "other/prod/n1.bundle"))
    bundle("renew")
    run(*setup_command("n1"))
    refused(65, "older than the installed", *setup_command("n1", "old"))
    Path("prod/root.token").write_text("password")
    refused(1, "holds no token", DKVCTL, "bundle", "renew", "--dir", "prod")
    os.mkdir("n1/etc/dkv/conf.d")
    Path("n1/etc/dkv/conf.d/own.conf").write_text("[storage]\nplugin = absent\n")
    refused(78, "absent", *setup_command("n1"))


def test_init_warns_of_likely_mistakes():
    result = attempt(DKVCTL, "init", "--http-port=443", "n1=localhost", "n2=a.test", "n3=a.test")
    for warning in ("localhost is loopback", "several nodes are on a.test", "CAP_NET_BIND_SERVICE"):
        assert warning in result.stderr, result
    assert "--root n3" in result.stdout


def test_a_repetition_keeps_edits_and_follows_a_moved_root():
    init(*THREE)
    run(*setup_command('a "b", #c', "prod/n1.bundle"))
    os.rename('a "b", #c', "n1")
    run(*setup_command("n1"))
    conf = Path("n1/etc/dkv/dkv.conf")
    run(DKVD, "--check-config", "--config", conf)
    conf.write_text(conf.read_text().replace("interval = 6h", "interval = 1h"))
    before = tree()
    assert "Kept" in run(*setup_command("n1"))
    assert tree() == before
    bundle("move", "n3=127.0.0.9")
    assert "dkv.conf.new" in run(*setup_command("n1"))
    equal(conf.read_bytes(), before[conf][1])
    assert "127.0.0.9" in conf.with_suffix(".conf.new").read_text()


def test_the_files_of_dkvctl_keep_added_lines_and_follow_the_nodes():
    start_three()
    bundle("client", "--all", "app")
    paths = Path("prod/admin.conf"), Path("prod/clients/app/dkvctl.conf")
    for path in paths:
        path.write_text(path.read_text() + "cluster = prod\n")
    bundle("add", "n4=127.0.0.9")
    for path in paths:
        assert "127.0.0.9" in path.read_text() and "cluster = prod" in path.read_text(), path
    generated = paths[1].read_text().removesuffix("cluster = prod\n")
    for text, kept in ("", ""), ("Cert=other.pem\r\ncluster = prod", "cluster = prod\n"):
        paths[1].write_text(text)
        bundle("client", "--all", "app")
        equal(paths[1].read_text(), generated + kept)


def start_single_node(name):
    os.makedirs(name + "/etc/dkv", exist_ok=True)
    os.makedirs(name + "/var/lib", exist_ok=True)
    Path(name + "/etc/dkv/dkv.conf").write_text(
        f"[node]\nname = n1\ndata_dir = {os.getcwd()}/{name}/var/lib/dkv\n[storage]\nplugin = lmdb\n"
        f"[http]\nlisten = 127.0.0.1:{HTTP}\n[etcd]\nlisten = 127.0.0.1:{ETCD}\n")
    start(name)
    until_done("etcdctl", f"--endpoints=127.0.0.1:{ETCD}", "get", "nothing")


def test_a_single_node_gives_way_unless_it_was_written_to():
    init("n1=127.0.0.1", "--cluster=dkv")
    start_single_node("used")
    for words in (("put", "precious", "yes"), ("snapshot", "save", "old.backup")):
        until_done(DKVCTL, f"--endpoints=127.0.0.1:{HTTP}", *words)
    stop("used")
    refused(65, "snapshot save", *setup_command("used", "prod/n1.bundle"))
    bundle("add", "n2=127.0.0.2")
    assert "Took over" not in run(*setup_command("used", "prod/n1.bundle"), "--keep-data")

    start_single_node("n1")
    wait_for(lambda: "stop it" in attempt(*setup_command("n1")).stderr)
    stop("n1")
    Path("n1/var/lib/dkv/notes").touch()
    refused(65, "other files", *setup_command("n1"))
    os.remove("n1/var/lib/dkv/notes")
    assert "Took over" in run(*setup_command("n1"))
    assert "[access]" not in Path("n1/etc/dkv/dkv.conf.old").read_text()
    start("n1")
    admin("snapshot", "restore", "old.backup")
    equal(admin("get", "precious"), "yes")


def test_the_file_of_a_reinstalled_package_is_no_edit():
    init(*THREE, "--cluster=dkv")
    run(*setup_command("n1"))
    conf = Path("n1/etc/dkv/dkv.conf")
    secure = conf.read_text()
    start_single_node("n1")
    stop("n1")
    assert "Took over" in run(*setup_command("n1"))
    equal(conf.read_text(), secure)


def test_secrets_have_what_the_statefulset_mounts():
    run(DKVCTL, "init", "--dir=prod", "--target=kubernetes", "--archive-credentials=-",
        input="[default]\r\naws_access_key_id = a\r\naws_secret_access_key = b")
    data = dict(re.findall(r"^  (\S+): (\S{40,})$", Path("prod/secrets.yaml").read_text(), re.M))
    pairs = {f"dkv-{i}.{kind}" for i in range(9) for kind in ("pem", "key")}
    equal(set(data), pairs | {"ca.pem", "crl.pem", "root", "key", "credentials"})
    certificate = ssl.PEM_cert_to_DER_cert(base64.b64decode(data["dkv-4.pem"]).decode())
    assert b"dkv://dkv/node/dkv-4" in certificate and b"dkv-4.dkv-peers" in certificate


def test_secrets_have_the_names_of_the_release():
    def names():
        return ssl.PEM_cert_to_DER_cert(Path("prod/ca/shop-1.pem").read_text())

    command = DKVCTL, "init", "--dir=prod", "--target=kubernetes"
    for flag, cause in (("--cluster=Shop", "release"), ("--namespace=a: b", "namespace"), ("--namespace=", "namespace"),
                        ("--cluster-domain=a.test", "needs --namespace"), ("shop-0", "named dkv-0")):
        refused(2, cause, *command, flag)
    refused(2, "cluster domain", *command, "--namespace=a", "--cluster-domain=a,b")
    refused(2, "for --target kubernetes", *command[:3], "--namespace=a", *THREE)
    assert "helm -n eu install shop" in run(*command, "--cluster=shop", "--namespace=eu")
    assert 'name: shop-token\n  namespace: "eu"' in Path("prod/secrets.yaml").read_text()
    assert b"shop.eu.svc" in names() and b"shop-1.shop-peers.eu.svc.cluster.local" in names()
    bundle("renew", "--namespace=us", "--cluster-domain=k.test")
    assert b"shop.us.svc.k.test" in names() and b".eu.svc" not in names()


def test_the_chart_and_its_manifest_have_this_version():
    version = run(DKVCTL, "--version").split()[1]
    assert f"version: {version}\nappVersion: {version}\n" in Path(SRCDIR, "contrib/helm/dkv/Chart.yaml").read_text()
    assert f'image: "dkv:{version}"' in Path(SRCDIR, "contrib/kubernetes/dkv.yaml").read_text()


def test_the_settings_of_the_statefulset_admit_clients_and_save_backups():
    init("dkv-0=127.0.0.1")
    manifest = Path(SRCDIR, "contrib/kubernetes/dkv.yaml").read_text().replace("$(DKV_NODE_NAME)", "dkv-0")
    for mounted, here in (("tls", "ca"), ("token/root", "root.token")):
        manifest = manifest.replace("/etc/dkv/" + mounted, os.path.abspath("prod/" + here))
    settings = dict(re.findall(r'name: (DKV_(?:TRANSPORT|ACCESS|BACKUP)_\w+), value: "?(.*?)"?}', manifest))
    os.makedirs("pod/etc/dkv")
    Path("pod/etc/dkv/dkv.conf").write_text(
        f"[node]\nname = dkv-0\ndata_dir = {os.getcwd()}/pod/data\n[cluster]\nname = prod\n"
        f"[http]\nlisten = 127.0.0.1:{HTTP}\n[etcd]\nlisten = 127.0.0.1:{ETCD}\n")
    start("pod", env=os.environ | settings)
    until_done("etcdctl", "put", "hello", "world", env=etcdctl_environment("--all", "app"))
    wait_for(lambda: list(Path("pod/data/backup").glob("*.backup")), "a backup")


def test_a_second_init_takes_no_volume_or_secret_of_the_first():
    volumes = []
    for parent, flags in itertools.product(("a", "b"), ((), ("--dir=../shop",), ("--dir=../my cluster",))):
        os.makedirs(parent + "/deploy", exist_ok=True)
        run(DKVCTL, "init", "--target=compose", *flags, cwd=parent + "/deploy")
    for path in Path().glob("*/*/compose.yml"):
        volumes += re.findall(r"\{name: (\S+)\}", path.read_text())
    equal(len(set(volumes)), 18)
    before = Path("a/deploy/compose.yml").read_text()
    os.rename("a/deploy", "prod")
    bundle("renew")
    equal(Path("prod/compose.yml").read_text(), before)
    printed = run(DKVCTL, "init", "--dir=pods", "--target=kubernetes")
    equal(re.findall(r"kubectl (.*) -f ", printed), ["create --save-config"])


def test_each_directory_of_compose_has_its_own_project():
    for moved in "live", "rehearsal":
        os.mkdir("prod")
        Path("prod/.env").write_text("DKV_IMAGE=own")
        init("--target=compose", "--cluster=Shop.eu")
        os.rename("prod", moved)
    projects = [re.fullmatch("DKV_IMAGE=own\nCOMPOSE_PROJECT_NAME=([a-z0-9-]+)\n", Path(moved, ".env").read_text())[1]
                for moved in ("live", "rehearsal")]
    assert projects[0] != projects[1] and f"{{name: {projects[0]}-n1}}" in Path("live/compose.yml").read_text()

    # A directory of 0.10 has neither, and keeps its containers and volumes.
    os.rename("live", "prod")
    os.remove("prod/.env")
    Path("prod/cluster.json").write_text(json.dumps({k: v for k, v in plan().items() if k != "project"}))
    bundle("renew")
    assert not Path("prod/.env").exists() and "{name: dkv-Shop.eu-n1}" in Path("prod/compose.yml").read_text()


def test_each_service_of_compose_mounts_its_own_bundle():
    init("--target=compose")
    bundle("add", "n4")
    refused(2, "need no move", DKVCTL, "bundle", "move", "--dir", "prod", "n4=::1")
    mounts = re.findall(r'"\./(\S+):/bundle:ro"', Path("prod/compose.yml").read_text())
    equal(len(mounts), 4)
    assert "node n4" in run(*setup_command("n4", f"prod/{mounts[3]}/node.bundle"), "--any-host", "--keep-data")
    equal(os.stat("prod/compose").st_mode & 0o777, 0o700)


run_tests(globals())
