"""The S3 plugin with a web identity, a container credentials endpoint, and AWS's other variables."""
# needs: cc curl openssl strace module:botocore module:swift namespace:net
# stages: full:gcc full:asan
import contextlib
import os
import re
import struct
from pathlib import Path
from unittest import mock

import botocore.credentials
import botocore.session

from buckets import (BUCKET, KEY_ID, SECRET, Archive, Proxy, Request, Server, assert_no_secret, credentials, expect,
                     flush, new_directory, new_file, refusal, run)
from nodes import SRCDIR, WORK, Cluster, Tap, equal, free_port, tests_of, wait_for
from providers import LIFETIME_S, ROLE, Container, Sts, sts_error

UNAVAILABLE, PERMISSION, CONFIG = 69, 77, 78
YEAR_S = 365 * 86400
KEYS = {"AWS_ACCESS_KEY_ID": KEY_ID, "AWS_SECRET_ACCESS_KEY": SECRET}
MOVING_CLOCK = WORK + "/moving_clock.so"


def dkvd(tool, *settings, wrapper=(), **variables):
    conf = new_file(f"[node]\nname = tool\ndata_dir = {new_directory()}\n[archive]\nurl = s3://{BUCKET}/tool\n"
                    + "\n".join(("encrypt = no", *settings)))
    return run(*wrapper, os.environ["TEST_DKVD"], "--config", conf, tool, **variables)


def check(provider, *settings, **variables):
    return dkvd("--archive-check", *settings,
                **{"AWS_ENDPOINT_URL": provider.bucket.endpoint, **provider.variables(), **variables})


class Pod(contextlib.ExitStack):
    """A node with the provider's identity, whose monotonic clock the test moves."""

    def __init__(self, provider, **keys):
        super().__init__()
        self.provider, self.clock, self.passed_s = provider, new_file("\0" * 16), 0
        self.archive = Archive(provider.bucket, credentials_file="", interval="100ms", **keys)
        with mock.patch.dict(os.environ, provider.variables(), LD_PRELOAD=MOVING_CLOCK, MOVING_CLOCK=str(self.clock),
                             ASAN_OPTIONS=os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"):
            self.node = self.enter_context(Cluster(1, conf=self.archive.conf())).nodes[0]
        self.callback(lambda: assert_no_secret(self.log()))

    def log(self):
        return Path(self.node.path + ".log").read_text()

    def pass_time(self, seconds):
        self.passed_s += int(seconds)
        with self.clock.open("r+b") as file:
            file.write(struct.pack("qq", 0, self.passed_s))
        self.provider.ahead_s += seconds

    def upload(self):
        self.node.put("key", "value")
        flush(self.node)

    def await_error(self, text):
        self.node.put("key", text)
        wait_for(lambda: text in (self.node.ask("GET", "/node").json()["archive"]["error"] or ""), text)

    def failures(self):
        return int(re.search(rb"^dkv_archive_failures_total (\d+)", self.node.ask("GET", "/metrics").body, re.M)[1])


def test_botocore_asks_the_same_and_accepts_the_answers(server):
    sts, container = Sts(server), Container(server)
    with mock.patch.dict(os.environ, AWS_EC2_METADATA_DISABLED="true", HOME=WORK):
        client = botocore.session.Session().create_client("sts", "us-east-1", endpoint_url=sts.endpoint,
                                                          aws_access_key_id=KEY_ID, aws_secret_access_key=SECRET)
    ask = {"RoleArn": ROLE, "RoleSessionName": "a+b", "WebIdentityToken": sts.token}
    assert client.assume_role_with_web_identity(**ask)["Credentials"]["SessionToken"] in sts.expirations
    form = sts.form
    expect(check(sts, AWS_ROLE_SESSION_NAME="a+b"), 0)
    equal(sts.form, form)
    equal({(method, path, headers["Authorization"]) for method, path, headers in sts.requests}, {("POST", "/", None)})
    sts.rotate_token()
    with contextlib.suppress(client.exceptions.ExpiredTokenException):
        assert not client.assume_role_with_web_identity(**ask)

    token = {"AWS_CONTAINER_AUTHORIZATION_TOKEN": container.token}
    loaded = botocore.credentials.ContainerProvider({**container.variables(), **token}).load()
    assert loaded.token in container.expirations
    expect(check(container, **token, AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE=""), 0)
    expect(check(container, AWS_CONTAINER_AUTHORIZATION_TOKEN="the file comes first"), 0)


def test_only_configured_addresses_are_contacted(server):
    def trace(code, **variables):
        output = new_directory() / "trace"
        expect(dkvd("--archive-check", wrapper=("strace", "-f", "-e", "trace=connect", "-o", output),
                    ASAN_OPTIONS="detect_leaks=0", **variables), code)
        return {f"http://{host}:{port}" for port, host in re.findall(r'htons\((\d+)\).*?"(.*?)"', output.read_text())}

    equal(trace(CONFIG, AWS_ENDPOINT_URL=server.endpoint), set())
    for provider in Sts(server), Container(server):
        variables = {**provider.variables(), "AWS_ENDPOINT_URL_S3": provider.bucket.endpoint}
        equal(trace(0, **variables), {provider.endpoint, provider.bucket.endpoint})
        provider.fault = lambda _: (307, {"Location": server.endpoint}, b"")
        equal(trace(UNAVAILABLE, **variables, all_proxy=server.endpoint), {provider.endpoint})


def test_renewal_comes_in_time_with_wrong_clocks_and_rotated_tokens(server):
    for provider, ahead_s in (Sts(server), YEAR_S), (Container(server), -YEAR_S):
        provider.ahead_s = ahead_s
        with Pod(provider) as pod:
            for _ in range(3):
                pod.upload()
                issued = provider.issued
                provider.rotate_token()
                pod.pass_time(0.6 * LIFETIME_S)
                pod.upload()
                assert provider.issued > issued
            equal((provider.refused, pod.failures()), (0, 0))
            assert provider.issued < len(provider.bucket.requests) / 2


def test_a_session_that_ends_unexpectedly_is_replaced_at_once(server):
    provider = Container(server)
    provider.sends_date, provider.ahead_s = False, YEAR_S
    with Pod(provider) as pod:
        pod.upload()
        pod.pass_time(2 * LIFETIME_S)
        pod.upload()
        assert provider.refused > 0
        equal(pod.failures(), 0)


def test_uploads_outlast_a_silent_sts_until_the_session_expires(server):
    sts = Sts(server)
    with Pod(sts) as pod:
        pod.upload()
        sts.fault = Request.hang
        pod.pass_time(0.6 * LIFETIME_S)
        pod.upload()
        assert "the renewal has failed" in pod.log()
        equal(pod.failures(), 0)
        sts.fault = lambda _: sts_error(400, "IDPCommunicationError")
        pod.pass_time(LIFETIME_S)
        pod.await_error("cannot reach the issuer")
        sts.fault = sts.answer
        pod.upload()


def test_the_token_and_sts_may_come_late_also_for_a_restore(server):
    sts = Sts(server)
    sts.token_file.unlink()
    sts.fault = Request.drop
    with Pod(sts, restore="no") as pod:
        pod.await_error("No such file")
        sts.rotate_token()
        pod.await_error("credentials: STS: ")
        sts.fault = sts.answer
        pod.upload()
    faults = [sts_error(403, "AccessDenied")] + [sts_error(503, "ServiceUnavailable")] * 4
    sts.fault = lambda request: faults.pop() if faults else sts.answer(request)
    with Pod(sts, url=pod.archive["url"], restore="if-present") as restored:
        equal(restored.node.get("key"), b"value")


def test_failures_name_their_cause(server):
    sts, container = Sts(server), Container(server)
    expect(check(sts, AWS_ROLE_ARN=ROLE + "x"), PERMISSION, "trust policy (HTTP 403 AccessDenied, request id r-1)")
    expect(check(sts, AWS_ROLE_SESSION_NAME="a b"), PERMISSION, "AWS_ROLE_SESSION_NAME")
    expect(check(sts, AWS_ROLE_ARN=""), CONFIG, "needs AWS_ROLE_ARN")
    expect(check(sts, AWS_ACCESS_KEY_ID=KEY_ID), CONFIG, "set both")
    expect(check(sts, AWS_WEB_IDENTITY_TOKEN_FILE=SECRET), CONFIG, "absolute path")
    expect(check(sts, AWS_ENDPOINT_URL_STS=f"http://127.0.0.1:{free_port()}"), UNAVAILABLE, "credentials: STS: ")
    for text, code, cause in (("\n", CONFIG, "is empty"), ("x" * 20001, CONFIG, "too long"), ("a\0", CONFIG, "UTF-8"),
                              (SECRET + "\nX: y", CONFIG, "control character"), (f"\ufeff{SECRET}\r\n", 0, "works"),
                              ("x" * 20000, PERMISSION, "refuses the token")):
        expect(check(container, AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE=new_file(text)), code, cause)
    for body in b"", b"<html/>", b"[]", b'{"AccessKeyId": "a\\nb", "SecretAccessKey": "s"}':
        for provider in sts, container:
            provider.fault = lambda _: (200, {}, body)
            expect(check(provider), UNAVAILABLE, "no valid credentials")


def test_sts_is_verified_and_retried(server):
    certs = new_directory() / "certs"
    expect(run(SRCDIR + "/scripts/make-certs", certs, "sts=127.0.0.1"), 0)
    sts, faults = Sts(server, certs / "sts"), [sts_error(400, "Throttling"), sts_error(400, "InvalidIdentityToken")]
    expect(check(sts), CONFIG, "STS: certificate: ")
    equal(sts.requests, [])
    sts.fault = lambda request: faults.pop() if faults else sts.answer(request)
    expect(check(sts, AWS_CA_BUNDLE=certs / "ca.pem"), 0)


def test_the_precedence_of_variables(_):
    def settings(*lines, **variables):
        output = expect(dkvd("--dump-config=ini", *lines, **KEYS, **variables), 0)
        return [re.search(rf'^#?{key} = "?([^"\s]*)', output, re.M)[1] for key in ("endpoint", "region")]

    one, two = "http://127.0.0.1:1", "http://127.0.0.1:2"
    general = {"AWS_ENDPOINT_URL": one + "\n", "AWS_DEFAULT_REGION": "d"}
    equal(settings(**general, AWS_REGION="", DKV_ARCHIVE_ENDPOINT=""), [one, "d"])
    equal(settings(**general, AWS_REGION="r", AWS_ENDPOINT_URL_S3=two), [two, "r"])
    equal(settings(**general, AWS_IGNORE_CONFIGURED_ENDPOINT_URLS="true"), ["", "d"])
    equal(settings("endpoint = " + two, "region = us-east-1", **general), [two, "us-east-1"])
    equal(settings(f"credentials_file = {new_file(credentials())}", **general), [one, "d"])
    expect(dkvd("--check-config", **KEYS, AWS_ENDPOINT_URL=f"http://u:{SECRET}@127.0.0.1"), CONFIG, "AWS_ENDPOINT_URL")


def test_keys_and_the_default_region_mean_what_they_did_in_0_4(server):
    sts, proxy = Sts(server), Proxy(server)
    endpoint = "endpoint = " + proxy.endpoint
    expect(check(sts, endpoint, **KEYS, AWS_REGION="eu-west-3"), 0)
    regions = [headers["authorization"].split("/")[2] for _, _, headers in proxy.requests]
    equal((regions[0], set(regions[1:])), ("eu-west-3", {"us-east-1"}))
    expect(check(sts, endpoint, f"credentials_file = {new_file(credentials())}", AWS_REGION="eu-west-3"), 0)
    equal(sts.requests + sts.bucket.requests, [])
    proxy.fault = lambda _: refusal(301, "PermanentRedirect", x_amz_bucket_region="sa-east-1")
    expect(check(sts, endpoint, **KEYS, AWS_REGION="eu-west-3"), CONFIG, "archive.region = sa-east-1")


expect(run("cc", "-shared", "-fPIC", "-o", MOVING_CLOCK, SRCDIR + "/tests/integration/harness/moving_clock.c"), 0)
tap = Tap()
with Server() as s3:
    for test in tests_of(globals()):
        tap.run(test, s3)
tap.finish()
