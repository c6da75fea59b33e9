"""Clients that have read their CAs only once outlast rotations of the CA."""
# needs: openssl plugin:lmdb
# stages: full:gcc full:asan
import os
import shutil
import ssl

from bundles import (DKVCTL, HOSTS, HTTP, admin, attempt, await_voters, bundle, context_of, init, install, is_refused,
                     post, rotate_ca, run, run_tests, stop)
from nodes import equal


def assert_accepted(cas, host):
    for ca in cas:
        context = ssl.create_default_context(cafile=ca)
        context.verify_flags |= ssl.VERIFY_X509_STRICT
        equal(post(host, HTTP, "/txn", context=context), 401)


def start_one():
    init("n1=" + HOSTS[0])
    install("n1")
    bundle("client", "--all", "app")


def force_step():
    result = attempt(DKVCTL, "bundle", "rotate-ca", "--dir=prod", "--yes", "--force")
    equal(result.returncode, 0, result)
    return result.stdout + result.stderr


def test_two_rotations_a_renewal_and_a_new_node():
    start_one()
    cas, retired = [], []
    for name in "first.pem", "second.pem":
        cas.append(shutil.copy("prod/ca/ca.pem", name))
        retired.append(context_of("app"))
        rotate_ca(operands=["--force"])
        assert_accepted(cas, HOSTS[0])
    bundle("renew")
    bundle("add", "n2=" + HOSTS[1])
    stop("n1")
    install("n1", "n2")
    admin("members", "add", "n2")
    await_voters(2)
    for host in HOSTS[:2]:
        assert_accepted(cas + ["prod/ca/ca.pem"], host)
        assert all(is_refused(context, host) for context in retired)
    equal(admin("certificates").count("\nca "), 1)


def test_a_rotation_that_began_without_cross_signing_gets_it():
    init("n1=" + HOSTS[0])
    shutil.copy("prod/ca/ca.pem", "first.pem")
    for _ in range(3):
        assert "restart" not in force_step()
    os.remove("prod/ca/ca.cross")
    run("openssl", "x509", "-in", "prod/ca/n1.pem", "-out", "leaf.pem")
    os.rename("leaf.pem", "prod/ca/n1.pem")
    force_step()
    run("openssl", "verify", "-x509_strict", "-CAfile", "first.pem", "-untrusted", "prod/ca/n1.pem", "prod/ca/n1.pem")


def test_without_the_old_key_the_clients_to_restart_are_named():
    start_one()
    os.remove("prod/ca/ca.key")
    force_step()
    for step in 2, 3:
        said = force_step()
        assert f"Step {step}" in said and "restart them: app, " in said, said


run_tests(globals())
