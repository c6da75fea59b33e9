"""`dkvctl bundle` with a wrong clock, a full disk or an outdated directory on the operator's machine."""
# needs: prlimit plugin:lmdb
# stages: full:gcc full:asan
import contextlib
import http.client
import json
import os
import shutil
import ssl
from pathlib import Path

from bundles import (DKVCTL, HOSTS, HTTP, THREE, Load, admin, attempt, await_voters, bundle, bundle_exits, context_of,
                     init, install, is_refused, refused, rotate_ca, run, run_tests, setup_command, start_three, stop)
from clocks import DAY_S, shifted_clock
from nodes import equal, wait_for
from secrets_lib import answer_to, text

BUNDLE = (DKVCTL, "bundle", "--dir=prod", "--yes")


def shifted(days, *words):
    changed = shifted_clock(days * DAY_S).items() - os.environ.items()
    return "env", *map("=".join, changed), *BUNDLE, *words


def start_one():
    init(THREE[0])
    install("n1")
    bundle("client", "--all", "app")


def test_a_fast_clock_leaves_no_certificate_that_is_not_yet_valid():
    start_one()
    refused(1, "over a day behind", *shifted(3, "client", "app"))
    run(*shifted(3, "renew"))
    refused(78, "is a clock wrong", *setup_command("n1"))
    bundle("add", "n2=127.0.0.2")
    run(*setup_command("n1"))
    run(*setup_command("n2"))


def test_a_ca_from_a_fast_clock_reaches_no_client_and_is_replaced():
    start_one()
    with Load("app", HOSTS[:1]) as load:
        load.pause_s = 0.02
        run(*shifted(400, "rotate-ca"))
        install("n1")
        result = attempt(*shifted(400, "rotate-ca", "--timeout=3s"))
        assert result.returncode == 4 and "over a day behind" in result.stderr, result
        refused(1, "--force makes another", *BUNDLE, "rotate-ca")
        rotate_ca(load, operands=["--force"])
    equal(Path("n1/etc/dkv/tls/ca.pem").read_text().count("BEGIN"), 1)


def test_a_clock_that_is_off_by_more_than_the_lifetime_loses_nothing():
    init(THREE[0])
    run(*setup_command("n1"))
    shutil.copy("prod/ca/ca.pem", "old.pem")
    refused(1, "Correct the clock", *shifted(-4000, "rotate-ca"))
    run(*shifted(4000, "rotate-ca"))
    bundle_exits(0, "Step 1", "rotate-ca", "--force")
    install("n1")
    admin("--cacert=old.pem", "put", "hello", "world")


def test_a_disk_that_takes_no_file_does_not_stop_a_revocation():
    start_one()
    result = attempt("prlimit", "--fsize=0", *BUNDLE, "revoke", "app")
    assert result.returncode != 0 and "The cluster refuses the certificates of app" in result.stderr, result
    assert is_refused(context_of("app"), HOSTS[0])
    bundle_exits(0, "Revoked", "revoke", "app")


def peers_of(host):
    """Those whose certificates the node still knows."""
    context = ssl.create_default_context(cafile="prod/ca/ca.pem")
    headers = {"Authorization": "Bearer " + Path("prod/root.token").read_text().strip()}
    with contextlib.closing(http.client.HTTPSConnection(host, HTTP, context=context)) as connection:
        connection.request("GET", "/certificates", headers=headers)
        return [peer["name"] for peer in json.load(connection.getresponse())["peers"]]


def test_a_directory_from_before_a_renewal_admits_what_it_cannot_revoke():
    init(*THREE)
    shutil.copytree("prod", "backup")
    bundle("renew")
    install("n1", "n2", "n3")
    await_voters(3)
    stop("n3")
    wait_for(lambda: "unreachable" in admin("members"))
    wait_for(lambda: all("n3" not in peers_of(host) for host in HOSTS[:2]))
    shutil.rmtree("prod")
    os.rename("backup", "prod")
    bundle_exits(1, "stays valid until", "replace", "n3")


def test_the_leader_is_replaced_while_it_runs():
    start_three()
    leader = wait_for(lambda: [line.split()[0] for line in admin("members").splitlines() if " leader " in line])[0]
    token = text(leader, "etc/dkv/token")
    bundle_exits(0, "The cluster refuses them", "replace", leader)
    install("n1", "n2", "n3")
    await_voters(3)
    wait_for(lambda: all(answer_to(host, token) == 401 for host in HOSTS), "the end of the old machine's token")


run_tests(globals())
