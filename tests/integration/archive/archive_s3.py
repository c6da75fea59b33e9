"""The S3 plugin against a real server, and the causes that dkvd --archive-check names."""
# needs: curl openssl module:swift
# stages: full:gcc asan tsan
import email.utils
import json
import os
import threading
import time

from buckets import (BUCKET, KEY, KEY_ID, SECRET, Archive, Proxy, Request, Server, credentials, dkvctl, expect, flush,
                     new_directory, new_file, refusal, run)
from nodes import BUILDDIR, SRCDIR, Cluster, Tap, equal, free_port, quote, tests_of, wait_for
from providers import Container, Sts

USAGE, UNAVAILABLE, IO, PERMISSION, CONFIG = 64, 69, 74, 77, 78


def check(server, *arguments, **keys):
    return Archive(server).dkvd("--archive-check", *arguments, **keys)


def test_conformance_with_pages_of_four_names(server):
    archive = Archive(server, page_size=4)
    amount = ["--long"] if os.environ.get("TEST_FULL") else ["--skip", "1,6,8"]
    output = expect(run(BUILDDIR + "/dkv-plugin-check", *amount, "s3", "stranger.url=s3://no-such-bucket",
                        *(f"{key}={value}" for key, value in archive.items())), 0)
    assert "SKIP" not in output, output


def test_the_check_passes_beside_foreign_names(server):
    for name in "a b", "a&<b>", "a+b=c", "~~~???>>>", "100%", "\u00e9":
        server.put_empty("/foreign/check/" + quote(name))
    proxy = Proxy(server)
    expect(check(proxy, "--set", "archive.s3.page_size=1", url=f"s3://{BUCKET}/foreign/"), 0, "the archive works")
    assert sum("continuation-token=" in path for _, path, _ in proxy.requests) >= 6


def test_the_server_names_bucket_region_and_credentials(server):
    expect(check(server, url="s3://no-such-bucket"), UNAVAILABLE, "bucket: it does not exist", "NoSuchBucket")
    expect(check(server, region="eu-west-3"), CONFIG, "region: ")
    for wrong in credentials(secret="wrong"), credentials(key_id="dkv:nobody"):
        expect(check(server, credentials_file=new_file(wrong)), PERMISSION, "credentials: ")


def test_wrong_addresses(server):
    expect(check(server, endpoint=f"http://127.0.0.1:{free_port()}"), UNAVAILABLE, "address: ")
    expect(check(Proxy(server, Request.hang), "--set", "archive.s3.timeout=1s"), UNAVAILABLE, "does not answer in time")
    for status in 200, 404:
        expect(check(Proxy(server, lambda _: (status, {}, b"<html>Sign in</html>"))), CONFIG, "FAILED: address: ")


def test_certificates(server):
    certs = new_directory() / "certs"
    expect(run(SRCDIR + "/scripts/make-certs", certs, "s3=127.0.0.1"), 0)
    proxy = Proxy(server, certificate=certs / "s3")
    expect(check(proxy), CONFIG, "certificate: ")
    equal(proxy.requests, [])
    expect(check(proxy, ca_file=certs / "ca.pem"), 0)


def test_refusals_of_aws_are_named_and_not_repeated(server):
    elsewhere = Proxy(server)
    for answer, code, text in (
        (refusal(301, "PermanentRedirect", x_amz_bucket_region="eu-north-1"), CONFIG, "archive.region = eu-north-1"),
        (refusal(307, "TemporaryRedirect", x_amz_bucket_region="sa-east-1", Location=elsewhere.endpoint), CONFIG,
         "archive.region = sa-east-1"),
        (refusal(400, "ExpiredToken"), PERMISSION, "credentials: the session token has expired"),
        (refusal(403, "RequestTimeTooSkewed", Date=email.utils.formatdate(time.time() + 3600)), PERMISSION,
         "s behind the server's"),
        (refusal(507, "InsufficientStorage"), IO, "bucket: it is full"),
    ):
        proxy = Proxy(server, lambda _: answer)
        expect(check(proxy), code, text)
        equal([method for method, _, _ in proxy.requests].count("PUT"), 1)
    equal(elsewhere.requests, [])


def test_an_unknown_refusal_is_one_of_permission_only_for_a_put(server):
    for status in 400, 405, 409, 412:
        proxy = Proxy(server, lambda _: refusal(status, "Unheard"))
        expect(Archive(proxy).dkvd("--archive-list"), IO, f"HTTP {status} Unheard")
        expect(check(proxy), PERMISSION, "put     FAILED")


def test_slow_down_and_lost_answers_are_retried(server):
    faults = [lambda _: refusal(503, "SlowDown"), lambda request: request.forward() and request.drop()]
    expect(check(Proxy(server, lambda request: faults and faults.pop()(request))), 0)
    proxy = Proxy(server, lambda _: refusal(503, "SlowDown"))
    expect(check(proxy), UNAVAILABLE, "SlowDown")
    equal(len(proxy.requests), 4)


def test_an_error_with_status_200_is_no_success(server):
    failure = 200, {"ETag": "x"}, b' \n<?xml version="1.0"?><Error><Code>InternalError</Code></Error>'
    for method in "PUT", "GET", "DELETE":
        faults = [failure]
        expect(check(Proxy(server, lambda request: request.command == method and faults and faults.pop())), 0)
        failing = Proxy(server, lambda request: request.command == method and failure)
        assert "(HTTP 200 InternalError)" in check(failing)[1]


def test_an_error_with_status_200_may_follow_white_space_or_lack_a_code(server):
    late = b'<?xml version="1.0" encoding="UTF-8"?>\n' + b" " * 500 + b"<Error><Code>InternalError</Code></Error>"
    for body in late, b"<Error><Message>Try again.</Message></Error>":
        for method in "GET", "DELETE":
            proxy = Proxy(server, lambda request: request.command == method and (200, {}, body))
            assert "server: it has failed (HTTP 200" in check(proxy)[1]


def test_errors_have_the_request_id(server):
    in_body = 403, {}, b"<Error><Code>AccessDenied</Code><RequestId>4442587FB7D0A2F9</RequestId></Error>"
    expect(check(Proxy(server, lambda _: in_body)), PERMISSION, "(HTTP 403 AccessDenied, request id 4442587FB7D0A2F9)")
    expect(check(Proxy(server, lambda _: (200, {"x-amz-request-id": "tx1"}, b""))), CONFIG, "request id tx1")
    proxy = Proxy(server, lambda _: (408, {"x-amz-request-id": "tx2"}, b"<html>"))
    expect(check(proxy), UNAVAILABLE, "timed out", "(HTTP 408, request id tx2)")
    equal(len(proxy.requests), 4)
    assert "request id" not in check(Proxy(server, lambda _: refusal(403, "X", x_amz_request_id="\x1b[2J")))[1]


def test_a_proxy_is_named_without_its_password(server):
    dead, refusing = f"127.0.0.1:{free_port()}", Proxy(server, lambda _: (407, {}, b""))
    secure = server.endpoint.replace("http:", "https:")
    login = "http://user:" + quote(SECRET).replace("/", "%2F") + "@"
    for endpoint in server.endpoint, secure:
        output = expect(check(server, endpoint=endpoint, environment={"all_proxy": f"{login}{dead}/"}), UNAVAILABLE,
                        f"proxy: {dead} cannot be reached")
        assert "s3cr3t" not in output, output
        expect(check(server, endpoint=endpoint, environment={"all_proxy": refusing.endpoint}), PERMISSION, "proxy: ",
               "HTTP 407")
    expect(check(server, endpoint=f"http://{dead}", environment={"all_proxy": dead, "no_proxy": "127.0.0.1"}),
           UNAVAILABLE, "FAILED: address: ")


def test_server_side_encryption(server):
    header, key_id = "x-amz-server-side-encryption", "arn:aws:kms:eu-west-1:1:alias/dkv"
    kms = ["--set", "archive.s3.server_side_encryption=aws:kms", "--set", "archive.s3.kms_key_id=" + key_id]

    def policy(request):
        if request.command == "PUT":
            asked = request.headers[header], request.headers[header + "-aws-kms-key-id"]
            return (200, {"ETag": "x"}, b"") if asked == ("aws:kms", key_id) else refusal(403, "AccessDenied")

    proxy = Proxy(server, policy)
    expect(check(proxy), PERMISSION, "put     FAILED", "server_side_encryption")
    assert "put     ok" in check(proxy, *kms)[1]
    for method, _, headers in proxy.requests:
        assert method == "PUT" or header not in headers
    # The real server verifies the signature before it looks at these headers.
    assert "Signature" not in check(server, *kms)[1]
    for answer in refusal(400, "KMS.DisabledException"), refusal(403, "AccessDenied", "no kms:GenerateDataKey "):
        expect(check(Proxy(server, lambda _: answer), *kms), PERMISSION, "FAILED: encryption: ")
    expect(check(server, *kms[2:]), CONFIG, "needs server_side_encryption")
    expect(check(server, *kms[:2], "--set", "archive.s3.kms_key_id=a b"), CONFIG, "must be the id")


def test_each_missing_permission_is_found(server):
    proxy = Proxy(server, lambda r: (r.command == "DELETE" or "list-type" in r.path) and refusal(403, "AccessDenied"))
    expect(check(proxy), PERMISSION, "put     ok", "get     ok", "list    FAILED: cred", "delete  FAILED: cred")


def new_bucket(server, name, *states):
    """Returns the URL of a bucket whose versioning has gone through these states."""
    server.ask("PUT", "/" + name)
    for state in states:
        set_versioning(server, name, state)
    return f"s3://{name}/prod"


def set_versioning(server, name, state):
    server.ask("PUT", f"/{name}?versioning=",
               '<VersioningConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/">'
               f"<Status>{state}</Status></VersioningConfiguration>")


def deny_versioning(request):
    return "versioning" in request.path and refusal(403, "AccessDenied")


def test_the_check_warns_of_old_versions_and_needs_no_permission_for_it(server):
    plain, enabled = new_bucket(server, "plain"), new_bucket(server, "enabled", "Enabled")
    suspended = new_bucket(server, "suspended", "Enabled", "Suspended")
    for endpoint in server, Proxy(server, deny_versioning):
        assert "version" not in expect(check(endpoint, url=plain), 0)
        for url in enabled, suspended:
            expect(check(endpoint, url=url), 0, "keeps old versions", "noncurrent", "the archive works")
    assert "<DeleteMarker>" in server.ask("GET", "/enabled?versions=")


def test_odd_answers_about_versions_neither_fail_nor_warn(server):
    def with_null_version(request):
        status, headers, body = request.forward()
        return status, {**headers, "x-amz-version-id": "null"}, body

    assert "version" not in expect(check(Proxy(server, with_null_version)), 0)
    for answer in refusal(501, "NotImplemented"), refusal(404, "NoSuchKey"), (200, {}, b"<Status>Enabled"):
        assert "version" not in expect(check(Proxy(server, lambda r: "versioning" in r.path and answer)), 0)


def test_a_purge_says_when_old_versions_may_remain(server):
    proxy = Proxy(server)
    archive = Archive(proxy, url=new_bucket(server, "purged"), retain="1s", base_interval="1s")
    with Cluster(1, conf=archive.conf()) as cluster:
        node = cluster.nodes[0]

        def status():
            return dkvctl(node, "purge", "status")[1]

        def has_expired():
            node.put("other", "value")
            return not node.ask("GET", "/purge/archive").json()["objects"]

        flush(node)
        assert "version" not in dkvctl(node, "purge", "--yes")[1]
        proxy.fault = deny_versioning
        assert "cannot tell whether the archive's bucket keeps old versions" in status()
        set_versioning(server, "purged", "Enabled")
        node.put("password", "leaked")
        flush(node)
        node.ask_settled("DELETE", "/kv/password")
        assert "The archive's bucket keeps old versions" in dkvctl(node, "purge", "--yes")[1]
        wait_for(has_expired, "the retention")
        assert "<DeleteMarker>" in server.ask("GET", "/purged?versions=")
        assert "The archive's bucket keeps old versions" in status()
        report, _ = json.JSONDecoder().raw_decode("{" + expect(dkvctl(node, "purge", "status", "-o", "json"), 0)
                                                  .partition("{")[2])
        equal((report["archive"], report["archive_keeps_versions"]), ([], True))


def blocked_lines(node):
    with open(node.path + ".log") as log:
        return [line for line in log if "purge.blocked" in line]


def test_a_purge_succeeds_while_bases_are_uploaded(server):
    def slow_bases(request):
        if request.command == "PUT" and "/base/" in request.path:
            time.sleep(1)

    proxy = Proxy(server)
    with Cluster(1, conf=Archive(proxy, base_interval="1s").conf()) as cluster:
        node = cluster.nodes[0]

        def uploads_a_base():
            node.put("key", "value")
            return os.path.exists(node.path + "/restore/archive-base.tmp")

        flush(node)
        proxy.fault = slow_bases
        wait_for(uploads_a_base, "a base")
        expect(dkvctl(node, "purge", "--yes"), 1, "All members have purged", "may still hold old values")
        equal(blocked_lines(node), [])


def test_a_purge_waits_for_a_log_upload_that_outlasts_the_request_timeout(server):
    has_begun, may_end = threading.Event(), threading.Event()

    def hold_the_log(request):
        if request.command == "PUT" and "/log/" in request.path:
            has_begun.set()
            may_end.wait()

    proxy = Proxy(server)
    with Cluster(1, conf=Archive(proxy, interval="1h").conf() + "[http]\nrequest_timeout = 1s\n") as cluster:
        node = cluster.nodes[0]
        flush(node)
        proxy.fault = hold_the_log
        node.ask_settled("POST", "/purge")
        wait_for(has_begun.is_set, "the upload that the purge asks for")
        # Each of these takes the request timeout.
        for _ in range(2):
            equal(node.ask("POST", "/archive/flush").status, 503)
        may_end.set()
        wait_for(lambda: node.ask_settled("GET", "/purge").json()["done"], "the purge")
        equal(blocked_lines(node), [])


def test_a_purge_is_not_blocked_by_the_failed_flush_of_an_earlier_one(server):
    has_purged = threading.Event()

    def fail_after_the_purge(request):
        if request.command == "GET" and "/log/" in request.path:
            has_purged.wait()
        return refusal(403, "AccessDenied") if has_purged.is_set() else None

    def purge():
        node.ask_settled("POST", "/purge")
        wait_for(lambda: node.ask_settled("GET", "/purge").json()["done"], "the purge")

    proxy = Proxy(server)
    with Cluster(1, conf=Archive(proxy, interval="1h").conf() + "[http]\nrequest_timeout = 1s\n") as cluster:
        node = cluster.nodes[0]
        flush(node)
        # The purge needs only the upload, but its flush also reads that back.
        proxy.fault = fail_after_the_purge
        purge()
        has_purged.set()
        # The purge's flush is older than this one, so it fails first.
        equal(node.ask("POST", "/archive/flush").status, 503)
        proxy.fault = Request.forward
        # Without a wait, each flush would have to read the archive back within the request timeout.
        wait_for(lambda: node.ask("POST", "/archive/flush?wait=1m").status == 200, "the archive")
        node.put("key", "value")
        purge()
        equal(blocked_lines(node), [])


def test_credentials_from_the_environment_and_from_a_profile(server):
    environment = {"AWS_ACCESS_KEY_ID": KEY_ID, "AWS_SECRET_ACCESS_KEY": SECRET + "\n"}
    expect(check(server, credentials_file="", environment=environment), 0)
    proxy = Proxy(server)
    text = "\ufeff" + credentials().replace("default", "dkv") + "aws_session_token=t0/k==\n" + credentials(secret="no")
    expect(check(proxy, "--set", "archive.s3.profile=dkv", credentials_file=new_file(text.replace("\n", "\r\n"))), 0)
    headers = proxy.requests[0][2]
    assert headers["x-amz-security-token"] == "t0/k==" and "x-amz-security-token" in headers["authorization"]


def test_credentials_from_a_provider(server):
    for provider in Sts(server), Container(server):
        expect(check(provider.bucket, credentials_file="", environment=provider.variables()), 0)
        equal(provider.issued, 1)


def test_mistakes_in_the_configuration_show_no_secret(server):
    for keys, *texts in (
        ({"credentials_file": ""}, "AWS_ACCESS_KEY_ID"),
        ({"credentials_file": new_file(SECRET), "key_file": new_file(f"{KEY}\n{KEY}0")}, "under [default]", "line 2"),
        ({"key_file": KEY, "credentials_file": SECRET}, "key_file must be", "credentials_file must be"),
        ({"url": f"s3://id:{SECRET}@bucket", "key_file": ""}, "has a user", "archive.encrypt = no"),
        ({"url": server.endpoint, "endpoint": "127.0.0.1"}, "belongs in archive.endpoint", "has no scheme"),
        ({"url": "ftp://x"}, 'no plugin "ftp"'),
        ({"url": "file://relative"}, "absolute path"),
        ({"url": "", "restore": "required"}, "needs archive.url"),
        ({"secret_key": SECRET}, "unknown key"),
    ):
        expect(Archive(server).dkvd("--check-config", **keys), CONFIG, *texts)
    expect(check(server, url=""), CONFIG, "archive.url is not set")
    expect(check(server, "--revision", "1"), USAGE, "--archive-extract")


tap = Tap()
with Server() as s3:
    for test in tests_of(globals()):
        # Only Swift takes a session token that it has not issued, so these two belong to the run on Swift.
        if "VERSITYGW" not in os.environ or not test.__name__.startswith("test_credentials_from_"):
            tap.run(test, s3)
tap.finish()
