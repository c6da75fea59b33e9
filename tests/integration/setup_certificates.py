"""Lifetimes, renewal and revocation, as docs/certificates.md describes them."""
# needs: openssl plugin:lmdb
import json
import ssl
import time
from pathlib import Path

from bundles import DKVCTL, THREE, attempt, bundle, init, run, run_tests
from nodes import equal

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


def test_820_days_are_within_the_limit_of_apple():
    init("n1=127.0.0.1,kv.test", "--days=820")
    assert date_of("n1") - date_of("n1", field="-startdate") < 825 * DAY_S
    text = run("openssl", "x509", "-noout", "-text", "-in", "prod/ca/n1.pem")
    for needed in ("DNS:kv.test", "TLS Web Server Authentication", "SHA256"):
        assert needed in text, text


run_tests(globals())
