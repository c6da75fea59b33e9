"""Lifetimes, renewal and revocation, as docs/certificates.md describes them."""
# needs: openssl plugin:lmdb
# stages: gcc full:asan tsan
import json
import os
import shutil
import ssl
import time
from pathlib import Path

from bundles import (DKVCTL, HOSTS, HTTP, THREE, admin, attempt, bundle, bundle_exits, context_of, init, install,
                     is_refused, plan, post, refused, run, run_tests, running, setup_command, start, start_three, stop)
from nodes import PATIENCE_S, equal, wait_for
from secrets_lib import answer_to, archive_flag, text

DAY_S = 86400


def date_of(name, kind="x509", field="-enddate"):
    line = run("openssl", kind, "-noout", field, "-in", f"prod/ca/{name}.pem")
    return ssl.cert_time_to_seconds(line.strip().split("=")[1])


def days_left(name):
    return round((date_of(name) - time.time()) / DAY_S)


def test_all_lasts_as_long_as_the_ca_and_no_longer():
    init(*THREE)
    bundle("add", "n4=127.0.0.4")
    equal(days_left("ca"), 3650)
    equal({date_of("n1"), date_of("n4"), date_of("crl", "crl", "-nextupdate")}, {date_of("ca")})
    assert "the CA expires on" in attempt(DKVCTL, "bundle", "renew", "--dir=prod", "--days=5000").stderr
    equal(date_of("n1"), date_of("ca"))
    bundle("renew", "--days=365")
    bundle("renew")
    equal(days_left("n1"), 365)
    bundle("renew", "--days=0")
    equal(date_of("n1"), date_of("ca"))


def test_a_directory_of_version_1_loses_only_the_default_of_a_year():
    init(*THREE, "--days=365")
    plan = Path("prod/cluster.json")
    for days, renewed in ((365, 3650), (90, 90)):
        plan.write_text(json.dumps(json.loads(plan.read_text()) | {"version": 1, "days": days}))
        bundle("renew")
        equal(days_left("n1"), renewed)


def test_a_directory_of_version_1_gets_no_settings_that_its_nodes_may_not_know():
    def new_settings():
        return [line in Path("prod/n1.bundle").read_text() for line in ("bootstrap = all", "undo = ")]

    init(*THREE)
    equal(new_settings(), [True, True])
    plan = Path("prod/cluster.json")
    plan.write_text(json.dumps(json.loads(plan.read_text()) | {"version": 1}))
    for _ in range(2):
        bundle("renew")
        equal(new_settings(), [False, False])
    os.rename("prod", "lost")
    bundle_exits(0, "Step 1", "rotate-ca", *Path("lost").glob("*.bundle"))
    equal(new_settings(), [False, False])


def test_820_days_are_within_the_limit_of_apple():
    init("n1=127.0.0.1,kv.test", "--days=820")
    assert date_of("n1") - date_of("n1", field="-startdate") < 825 * DAY_S
    text = run("openssl", "x509", "-noout", "-text", "-in", "prod/ca/n1.pem")
    for needed in ("DNS:kv.test", "TLS Web Server Authentication", "SHA256"):
        assert needed in text, text


def restore_directory():
    shutil.rmtree("prod")
    os.rename("backup", "prod")


def test_one_command_revokes_even_from_a_restored_directory():
    start_three()
    shutil.copytree("prod", "backup")
    bundle("client", "--all", "app")
    app = context_of("app")
    post(HOSTS[0], HTTP, "/txn", context=app)
    wait_for(lambda: "app" in admin("certificates"))
    restore_directory()
    stop("n3")
    wait_for(lambda: "unreachable" in admin("members"))
    refused(4, "no quorum without n2", DKVCTL, "bundle", "replace", "--dir=prod", "n2")
    refused(3, "no node or client", DKVCTL, "bundle", "revoke", "--dir=prod", "typo")
    for _ in range(2):
        bundle_exits(0, "n3 has not confirmed", "revoke", "app")
        assert is_refused(app, HOSTS[0]) and is_refused(app, HOSTS[1])
    start("n3")
    wait_for(lambda: is_refused(app, HOSTS[2]))
    stop("n3")
    wait_for(lambda: "unreachable" in admin("members"))
    attempt(DKVCTL, "bundle", "revoke", "--dir=prod", "--yes", "--force", "--timeout=3s", "n2")
    wait_for(lambda: "was revoked" in Path("n2.log").read_text(), "a forced revocation that ends the quorum")


def test_setup_carries_a_revocation_and_never_takes_it_back():
    init(*THREE)
    old = ssl.create_default_context(cafile="prod/ca/ca.pem")
    old.load_cert_chain("prod/ca/n3.pem", "prod/ca/n3.key")
    shutil.copytree("prod", "backup")
    bundle_exits(0, "not yet on all nodes", "replace", "n3")
    run(*setup_command("n1"))
    run(*setup_command("n3"))
    restore_directory()
    wait_for(lambda: bundle("add", "n4=127.0.0.4") and "lacks revocations" in attempt(*setup_command("n1")).stderr)
    refused(65, "was revoked", *setup_command("n3"))
    install("n1")
    wait_for(lambda: is_refused(old, HOSTS[0]))
    bundle_exits(6, "dkvd --setup prod/n2.bundle", "revoke", "n4", "--timeout=1s")


def test_a_node_is_revoked_only_when_its_machine_opens_nothing():
    def former_node(*words):
        return attempt(DKVCTL, "--config=n3/etc/dkv/dkvctl.conf", "--timeout=2s", *words).returncode

    start_three(archive_flag())
    admin("members", "remove", "n3")
    running.pop("n3").wait(PATIENCE_S)
    bundle_exits(4, "bundle rotate-token", "revoke", "n3")
    admin("put", "first", "v")
    admin("token", "create", "shop", "allow read shop/")
    admin("user", "add", "--no-password", "eve")
    # The heir's maker is gone, and does not lead to the root token any more.
    Path("between").write_text(admin("token", "create", "between", "allow admin *"))
    Path("between").chmod(0o600)
    admin("--token-file=between", "token", "create", "heir", "allow read *")
    admin("token", "revoke", "--yes", "between")
    # A directory of 0.10 has no record of the nodes that it has revoked.
    Path("prod/cluster.json").write_text(json.dumps({k: v for k, v in plan().items() if k != "exposed"}))
    bundle_exits(4, "still has the root token", "revoke", "n3")
    bundle("rotate-token")
    assert text("prod/archive.key").split()[0] not in text("n3/etc/dkv/archive.key")
    install("n1")
    bundle_exits(6, "n2 has not confirmed", "revoke", "n3", "--timeout=2s")
    install("n2")
    wait_for(lambda: attempt(DKVCTL, "--config=prod/admin.conf", "token", "create", "--yes", "new").returncode == 0)
    admin("token", "create", "--keep-secret", "shop", "allow read shop/")
    result = attempt(DKVCTL, "bundle", "revoke", "--dir=prod", "--yes", "n3")
    equal((result.returncode, result.stderr.splitlines()[-1].partition(" --keep ")[2]),
          (4, "heir --keep shop --keep user:eve"), result.stderr)
    admin("token", "revoke", "--yes", "heir")
    bundle_exits(4, "user:eve, made by root", "revoke", "n3", "--keep=shop")
    bundle("revoke", "n3", "--keep=shop", "--keep=user:eve")
    bundle("revoke", "n3")
    for host in HOSTS[:2]:
        assert answer_to(host, text("n3/etc/dkv/token")) in (401, 503)
    assert former_node("get", "first") != 0
    equal(admin("get", "first"), "v")


def test_an_admin_client_is_revoked_only_with_what_it_has_made():
    init("n1=127.0.0.1")
    install("n1")
    admin("token", "create", "of-root", "allow read a/")
    bundle("client", "ops", "allow admin a/")
    bundle("client", "app", "allow read a/")
    run(DKVCTL, "--config=prod/clients/ops/dkvctl.conf", "token", "create", "of-ops", "allow read a/")
    bundle("revoke", "app")
    bundle_exits(4, "of-ops, made by ops", "revoke", "ops")
    admin("token", "revoke", "ops")
    bundle_exits(4, "of-ops, made by ops", "revoke", "ops")
    bundle("revoke", "ops", "--keep=of-ops")


def test_a_revoked_pod_has_the_keys_of_all_pods():
    run(DKVCTL, "init", "--dir=prod", "--target=kubernetes")
    ours = [node | {"http": HTTP} for node in plan()["nodes"]]
    Path("prod/cluster.json").write_text(json.dumps(plan() | {"nodes": ours}))
    bundle_exits(6, "still has the root token", "revoke", "dkv-8", "--timeout=1s")
    bundle("rotate-token")
    bundle_exits(6, "still has the keys of all pods", "revoke", "dkv-8", "--timeout=1s")


def test_setup_fails_if_the_node_would_not_use_its_files():
    init(*THREE)
    run(*setup_command("n1"))
    shutil.copytree("n1/etc/dkv/tls", "own")
    os.symlink("n1/etc/dkv/tls", "link")
    os.mkdir("n1/etc/dkv/conf.d")
    bundle("renew")
    for folder, key, name, code in (("own", "cert", "node", 78), ("own", "crl", "crl", 78), ("link", "crl", "crl", 0)):
        Path("n1/etc/dkv/conf.d/own.conf").write_text(f'[transport "tls"]\n{key} = {Path.cwd()}/{folder}/{name}.pem\n')
        result = attempt(*setup_command("n1"))
        equal((result.returncode, f"own.conf:2: transport.tls.{key}" in result.stderr), (code, code != 0), result)


def test_setup_fails_if_the_node_would_go_on_with_a_retired_secret():
    init(THREE[0], archive_flag())
    run(*setup_command("n1"))
    os.mkdir("n1/etc/dkv/conf.d")
    for key, name, rotation in (("[access]\ntoken_file", "token", "rotate-token"),
                                ("[archive]\nkey_file", "archive.key", "rotate-archive-key")):
        shutil.copy("n1/etc/dkv/" + name, "copy")
        Path("n1/etc/dkv/conf.d/own.conf").write_text(f"{key} = {Path.cwd()}/copy\n")
        run(*setup_command("n1"))
        bundle(rotation)
        result = attempt(*setup_command("n1"))
        assert result.returncode == 78 and "copy has a retired" in result.stderr, result


def test_an_alias_can_be_removed_and_no_change_is_named():
    init("n1=127.0.0.1,a.test,b.test")
    bundle("add", "n1=127.0.0.1,a.test")
    assert b"b.test" not in ssl.PEM_cert_to_DER_cert(Path("prod/ca/n1.pem").read_text())
    bundle_exits(0, "stays as it is", "add", "n1=127.0.0.1,a.test")
    bundle_exits(0, "already has n1 at", "move", "n1=127.0.0.1")


def test_a_client_whose_token_has_expired_gets_no_certificate():
    init(THREE[0])
    install("n1")
    admin("token", "create", "app", "allow read *", "--certificate=app", "--ttl=1s")
    wait_for(lambda: "has expired" in attempt(DKVCTL, "bundle", "client", "--dir=prod", "app").stderr)
    refused(1, "has expired; give it a ttl", DKVCTL, "--config=prod/admin.conf", "--yes", "token", "create", "app")
    admin("token", "create", "app", "--certificate=app", "--expires=never")
    bundle("client", "app")


def test_the_certificate_of_a_user_has_only_its_roles():
    def put(key):
        return attempt(DKVCTL, "--config=prod/clients/shop/dkvctl.conf", "--timeout=2m", "put", key, "x").returncode

    init(THREE[0])
    install("n1")
    admin("user", "add", "--no-password", "shop")
    admin("role", "add", "seller")
    admin("role", "grant", "--prefix", "seller", "readwrite", "shop/")
    admin("user", "grant", "shop", "seller")
    bundle("client", "shop")
    equal((put("shop/a"), put("other")), (0, 8))
    bundle_exits(0, 'The user shop has the roles ["seller"]', "client", "shop")
    bundle("client", "shop", "allow write other")
    bundle("client", "shop")
    equal((put("shop/a"), put("other")), (8, 0))


def test_nothing_grants_all_keys_by_omission():
    grant = DKVCTL, "--config=prod/admin.conf", "role", "grant", "r", "read"
    init(THREE[0])
    install("n1")
    admin("role", "add", "r")
    for words in ["shop"], ["etcdctl"], ["--for=kube-apiserver", "api"]:
        refused(2, "needs rules", DKVCTL, "bundle", "client", "--dir=prod", *words)
    refused(2, "either rules or --all", DKVCTL, "bundle", "client", "--dir=prod", "--all", "shop", "allow read a")
    for words in ["--prefix", ""], ["--from-key", ""], ["", "z"], ["a", ""]:
        refused(2, "is empty", *grant, *words)
    refused(2, "--all goes only with", *grant, "--all", "--prefix", "a")
    equal((admin("token", "list", "-o", "raw"), admin("role", "list", "r", "-o", "raw").split()), ("", ["r", "-", "-"]))
    run(*grant, "--all", "--prefix", "")
    equal(admin("role", "list", "r", "-o", "raw").split(), ["r", "read", "all"])
    admin("role", "revoke", "--prefix", "r", "")
    create = DKVCTL, "--config=prod/admin.conf", "token", "create", "t", "allow read *"
    refused(1, "literal", *create, "deny read my docs/")
    run(*create, '{"literal": "deny read my docs/"}')


run_tests(globals())
