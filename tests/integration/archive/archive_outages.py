"""Nodes whose archive is slow, full, gone, refusing or damaged."""
# needs: curl module:swift
# stages: full:gcc full:asan tsan
# order: first
import itertools
import os
import re
import shutil
import tarfile
import threading
import time
from pathlib import Path

from buckets import (KEY, OTHER_KEY, SECRET, Archive, Proxy, Request, Server, assert_no_secret, credentials, dkvctl,
                     expect, flush, new_directory, new_file, refusal, replace_file, run)
from nodes import Cluster, Tap, equal, tests_of, wait_for

DEGRADED, DATA, DAMAGE, CONFIG, PERMISSION = 5, 65, 70, 78, 77
IS_FULL = bool(os.environ.get("TEST_FULL"))


def one_node(archive, **keys):
    return Cluster(1, conf=archive.conf(**{"interval": "100ms", **keys}) + "[http]\nrequest_timeout = 1s")


def status(node):
    return node.ask("GET", "/node").json()["archive"]


def metric(node, name):
    return float(re.search(f"^dkv_archive_{name} (.*)", node.ask("GET", "/metrics").body.decode(), re.M)[1])


def wait_for_error(node, text):
    node.put("written during", text)
    wait_for(lambda: text in (status(node)["error"] or ""), text)
    equal(node.get("written during"), text.encode())


def check_restores(archive, key, value):
    with one_node(archive, restore="required") as cluster:
        equal(cluster.nodes[0].get(key), value)
        cluster.nodes[0].stop()


def check_shows_no_secret(node):
    path = new_directory() / "bundle.tar"
    expect(dkvctl(node, "debug", "bundle", path), 0)
    with tarfile.open(path) as bundle:
        text = "".join(bundle.extractfile(member).read().decode() for member in bundle if member.isfile())
    assert "credentials_file" in text and "dkv_archive_lag_seconds" in text
    assert_no_secret(text + Path(node.path + ".log").read_text())


def test_a_full_gone_or_refusing_bucket_stops_no_write(server):
    proxy = Proxy(server)
    archive = Archive(proxy)
    with one_node(archive) as cluster:
        node = cluster.nodes[0]
        for answer, cause in ((refusal(403, "QuotaExceeded"), "bucket: it is full"),
                              (refusal(404, "NoSuchBucket"), "bucket: it does not exist"),
                              (refusal(400, "ExpiredToken"), "credentials: the session token has expired")):
            proxy.fault = Request.forward
            flush(node)
            proxy.fault = lambda _: answer
            wait_for_error(node, cause)
        wait_for(lambda: cause in node.ask("POST", "/archive/flush").json()["detail"])
        assert metric(node, "lag_seconds") > 0 and metric(node, "failing") == 1
        wait_for(lambda: status(node)["recoverable"] is False, "the verdict")
        expect(dkvctl(node, "status"), DEGRADED, "Archive at revision", "Warning: The archive is failing")
        check_shows_no_secret(node)
        proxy.fault = Request.forward
        flush(node)
        wait_for(lambda: (status(node)["lag_ms"], status(node)["error"]) == (0, None))
    check_restores(archive, "written during", cause.encode())


def test_a_long_request_id_is_shown_whole(server):
    proxy, request_id = Proxy(server), "tx" + "0" * 40 + "-the-long-name-of-a-zone-in-a-gateway"
    with one_node(Archive(proxy)) as cluster:
        flush(cluster.nodes[0])
        proxy.fault = lambda r: r.command == "PUT" and refusal(403, "AccessDenied", x_amz_request_id=request_id)
        wait_for_error(cluster.nodes[0], "AccessDenied")
        assert request_id in status(cluster.nodes[0])["error"], status(cluster.nodes[0])


def test_a_flush_waits_for_a_slow_bucket_beside_writes(server):
    def write_and_delay(request):
        leader.put("other", "value")
        if request.command == "GET" and "/log/" in request.path:
            time.sleep(1.1)

    proxy = Proxy(server)
    archive = Archive(proxy)
    with Cluster(2, conf=archive.conf(interval="1s") + "[http]\nrequest_timeout = 1s") as cluster:
        leader, follower = cluster.leader(), cluster.follower()
        flush(leader)
        proxy.fault = write_and_delay
        for node in leader, follower:
            node.put("key", node.name)
            flush(node)
        equal([leader.ask("POST", "/archive/flush?wait=" + wait).status for wait in ("1s", "11m")], [503, 400])
        proxy.fault = lambda _: refusal(403, "QuotaExceeded")
        wait_for(lambda: "it is full" in leader.ask("POST", "/archive/flush?wait=10m").json()["detail"])
    check_restores(Archive(server, url=archive["url"]), "key", follower.name.encode())


def test_a_flush_finds_damage_in_a_slow_bucket(server):
    def delay_or_damage(request):
        if request.command == "GET" and request.path in segments:
            return 200, {}, bytes(len(request.forward()[2]))
        if request.command == "GET" and request.path.endswith("/" + 16 * "0"):
            time.sleep(1.1)

    proxy = Proxy(server)
    archive = Archive(proxy)
    with Cluster(1, conf=archive.conf(interval="1h")) as cluster:
        node = cluster.nodes[0]
        for value in "12":
            node.put("key", value)
            flush(node)
        segments = {path for method, path, _ in proxy.requests if method == "PUT" and "/log/" in path}
        proxy.fault = delay_or_damage
        flush(node)
    expect(archive.dkvd("--archive-extract", new_directory() / "backup"), 0, ", 1 keys")


def test_new_credentials_and_keys_need_no_restart(server):
    archive = Archive(server, credentials_file=new_file(credentials(secret="old")))
    with one_node(archive, restore="no") as cluster:
        node = cluster.nodes[0]
        wait_for_error(node, "credentials: ")
        replace_file(archive["credentials_file"], credentials())
        flush(node)
        replace_file(archive["key_file"], f"{OTHER_KEY} # new\r\n\n{KEY}\n")
        node.put("key", "new")
        flush(node)
    for key in KEY, OTHER_KEY:
        expect(archive.dkvd("--archive-check", key_file=new_file(key)), DAMAGE, "key: no key")
    check_restores(archive, "key", b"new")


def test_a_passing_fault_of_key_or_credentials_leaves_no_gap(server):
    def spoil_in_a_check(request):
        """The listings of a check have succeeded when it gets its first object."""
        if request.command == "GET" and "/base/" in request.path and "list-type" not in request.path:
            proxy.fault = Request.forward
            spoil()

    def is_flushed():
        return node.ask("POST", "/archive/flush?wait=10m").status == 200

    def refuse_all():
        proxy.fault = lambda _: refusal(403, "AccessDenied")

    proxy = Proxy(server)
    archive = Archive(proxy)
    key, secret, revisions = archive["key_file"], archive["credentials_file"], []
    with one_node(archive) as cluster:
        node = cluster.nodes[0]
        flush(node)
        for spoil in (lambda: key.chmod(0o644), key.unlink, lambda: replace_file(key, KEY[:40]),
                      lambda: replace_file(key, OTHER_KEY), lambda: secret.chmod(0o644), secret.unlink,
                      lambda: replace_file(secret, credentials(secret=SECRET[:6])), refuse_all):
            proxy.fault = spoil_in_a_check
            wait_for(lambda: not is_flushed(), "a failed check")
            revisions.append(expect(dkvctl(node, "put", "-o", "raw", "key", "first"), 0).strip())
            node.put("key", "second")
            proxy.fault = Request.forward
            replace_file(key, KEY)
            replace_file(secret, credentials())
            wait_for(is_flushed, "the next upload")
            equal(metric(node, "gaps_total"), 0, f"after fault {len(revisions)}")
    for revision in revisions:
        expect(archive.dkvd("--archive-extract", new_directory() / "backup", "--revision", revision), 0)


def test_lost_answers_in_a_bucket_that_refuses_overwrites(server):
    stored = set()
    refusals = itertools.cycle([(403, "AccessDenied"), (409, "Conflict"), (412, "PreconditionFailed"),
                                (400, "InvalidRequest"), (405, "MethodNotAllowed")])

    def write_once(request):
        if request.command == "PUT" and request.path in stored:
            return refusal(*next(refusals))
        if request.command == "PUT":
            stored.add(request.path)
            request.forward()
            request.drop()

    archive = Archive(Proxy(server, write_once))
    with one_node(archive) as cluster:
        for value in "123":
            cluster.nodes[0].put("key", value)
            flush(cluster.nodes[0])
        equal(metric(cluster.nodes[0], "failures_total"), 0)
    check_restores(Archive(server, url=archive["url"]), "key", b"3")


def test_files_and_directories_may_come_late(server):
    for archive in Archive(server), Archive():
        late = {archive["key_file"]: "key: "}
        if "endpoint" in archive:
            late[archive["credentials_file"]] = "credentials: "
        else:
            late[archive.directory] = "directory: "
        for path in late:
            path.rename(f"{path}.late")
        for tool in "--check-config", "--archive-check", "--archive-list":
            expect(archive.dkvd(tool), CONFIG, "archive.key_file: ")
        with one_node(archive, restore="no") as cluster:
            for path, cause in reversed(late.items()):
                wait_for_error(cluster.nodes[0], cause)
                os.rename(f"{path}.late", path)
            flush(cluster.nodes[0])
    expect(Archive(server).dkvd(credentials_file=""), CONFIG, "AWS_ACCESS_KEY_ID")


def test_a_node_that_has_joined_takes_over_the_archive(_):
    archive = Archive()
    with Cluster(1, conf=archive.conf(restore="if-present") + "[cluster]\nauto_join = yes") as cluster:
        joiner = cluster.start_joining()
        wait_for(joiner.is_ready)
        wait_for(lambda: joiner.ask("POST", "/cluster/leader", {"name": joiner.name}).status == 200)
        joiner.put("key", "joined")
        flush(joiner)
    check_restores(archive, "key", b"joined")


def test_an_extraction_fetches_in_parallel_and_alone_if_it_must(server):
    proxy, output, lock, waiting = Proxy(server), new_directory() / "backup", threading.Lock(), set()
    archive = Archive(proxy)
    with one_node(archive, interval="1h") as cluster:
        for i in range(20):
            cluster.nodes[0].put(f"key{i}", "value")
            flush(cluster.nodes[0])

    def hold_segments(request):
        if "/log/" in request.path:
            waiting.add(request.path)
            wait_for(lambda: len(waiting) >= 16, "16 requests at once")

    def refuse_parallel_requests(request):
        if not lock.acquire(blocking=False):
            return refusal(503, "SlowDown")
        try:
            return request.forward()
        finally:
            lock.release()

    proxy.fault, proxy.requests = hold_segments, []
    expect(archive.dkvd("--archive-extract", output), 0, " 20 keys")
    equal(sum("/log/" in path for _, path, _ in proxy.requests), len(waiting))
    proxy.fault = refuse_parallel_requests
    expect(archive.dkvd("--archive-extract", output), 0, " 20 keys")


def stop_in_time(node):
    began = time.monotonic()
    node.stop()
    assert not IS_FULL or time.monotonic() - began < 10


def test_a_hanging_bucket_shows_as_lag_and_holds_no_stop(server):
    proxy = Proxy(server)
    with Cluster(1, conf=Archive(proxy).conf(interval="100ms") + '[archive "s3"]\ntimeout = 5m') as cluster:
        node = cluster.nodes[0]
        flush(node)
        proxy.fault = Request.hang
        node.put("key", "1")
        wait_for(lambda: proxy.is_hanging and status(node)["lag_ms"] > 500)
        node.put("key", "2")
        stop_in_time(node)


def test_a_hanging_disk_holds_no_stop(_):
    """Opening a FIFO blocks as a dead network disk does."""
    archive = Archive()
    with one_node(archive) as cluster:
        flush(cluster.nodes[0])
    for path in list(archive.directory.glob("*/base/*/*")):
        path.unlink()
        os.mkfifo(path)
    node = one_node(archive, restore="required").nodes[0]
    try:
        node.start()
        threads = Path(f"/proc/{node.process.pid}/task")
        wait_for(lambda: "wait_for_partner" in run("cat", *threads.glob("*/wchan"))[1], "a blocked thread")
        stop_in_time(node)
    finally:
        node.kill()


def test_a_copy_archives_nothing_until_it_takes_over(_):
    archive = Archive()
    with one_node(archive) as cluster:
        node = cluster.nodes[0]
        node.put("kept", "1")
        flush(node)
        node.stop()
        copy = shutil.copytree(node.path, node.path + ".copy")
        cluster.start()
        node.put("later", "1")
        flush(node)
        equal((status(node)["recoverable"], metric(node, "unrecoverable")), (True, 0))
        node.stop()
        shutil.rmtree(node.path)
        os.rename(copy, node.path)
        cluster.start()
        wait_for(lambda: status(node)["recoverable"] is False, "the verdict")
        expect(dkvctl(node, "status"), DEGRADED, "NOT recoverable", "run: dkvctl archive takeover --endpoints")
        equal(metric(node, "unrecoverable"), 1)
        expect(archive.dkvd("--archive-extract", new_directory() / "backup"), 0, ", 2 keys")
        expect(dkvctl(node, "archive", "takeover", "--yes"), 0)
        expect(archive.dkvd("--archive-extract", new_directory() / "backup"), 0, ", 1 keys")
        scratch, own = new_directory(), ("--set", f"node.data_dir={node.path}")
        expect(archive.dkvd("--archive-check", "--full", *own, environment={"TMPDIR": str(scratch)}), 0, "extract ok")
        equal(os.listdir(scratch), [])
    with one_node(archive, restore="no") as cluster:
        node = cluster.nodes[0]
        wait_for(lambda: status(node)["recoverable"] is False, "the verdict")
        said = expect(archive.dkvd("--archive-check", "--set", f"node.data_dir={node.path}"), DATA, "dkvctl status")
        said += expect(dkvctl(node, "status"), DEGRADED, "give this one another archive.url.")
        assert "takeover" not in said, said
    expect(Archive().dkvd("--archive-check", restore="required"), DAMAGE, "the archive is empty")


def test_pruning_keeps_what_a_recovery_needs_and_may_be_interrupted(server):
    proxy, output, timelines = Proxy(server), new_directory() / "backup", []
    archive = Archive(proxy)

    def listed():
        return set(re.findall(r"^timeline (\w+)", archive.dkvd("--archive-list")[1], re.M))

    def prune(*flags, **keys):
        return archive.dkvd("--archive-prune", *flags, **{"retain": "1s", **keys})

    def found():
        return one_node(archive, restore="if-present", interval="1h")

    for key in "ab":
        with found() as cluster:
            cluster.nodes[0].put(key, "value")
            flush(cluster.nodes[0])
        timelines += listed() - set(timelines)
    with found() as cluster:
        node = cluster.nodes[0]
        latest, = listed() - set(timelines)
        wait_for(lambda: node.put("c", "value") or flush(node) and prune()[1].count("objects") == 2)
        expect(prune(), 0, f"keep   {latest}", *(f"remove {timeline}" for timeline in timelines), "add --yes")
        for retain in "7d", "0s":
            expect(prune("--yes", retain=retain), 0, "nothing to remove")
        expect(prune("--yes", restore="required", restore_from=f"{archive['url']}/{timelines[0]}"), 0,
               "restore_from names it", "continues it", "nothing to remove")
        expect(prune("--yes", "--timeline", latest), CONFIG, "a recovery takes it")
        expect(prune("--yes", "--timeline", timelines[1]), CONFIG, "continues it")
        expect(prune("--yes", "--timeline", "f" * 32), DATA, "no such timeline")
    proxy.fault = lambda request: f"{latest}/log/" in request.path and (200, {}, b"damaged")
    expect(prune("--yes"), DAMAGE, "nothing is removed")
    equal(listed(), {latest, *timelines})

    def allow_one_delete(request):
        if request.command == "DELETE":
            proxy.fault = lambda later: later.command == "DELETE" and refusal(403, "AccessDenied")

    while listed() != {latest}:
        assert timelines[1] in listed()
        proxy.fault = allow_one_delete
        assert prune("--yes")[0] in (0, PERMISSION)
        assert proxy.fault is not allow_one_delete
        expect(archive.dkvd("--archive-extract", output), 0, " 3 keys", latest)


def founding_error(node):
    try:
        return node.ask("GET", "/node").json()["restore"]["error"] or ""
    except OSError:
        return ""


def test_an_error_is_no_empty_bucket(server):
    proxy = Proxy(server)
    archive = Archive(proxy)
    with one_node(archive, restore="if-present") as cluster:
        cluster.nodes[0].put("key", "kept")
        flush(cluster.nodes[0])
    replace_file(archive["key_file"], OTHER_KEY)
    faults = [((200, {}, b"<ListBucketResult><IsTruncated>false</IsTruncated>"), "address: "), (None, "key: ")]
    if IS_FULL:
        faults += [(refusal(403, "AccessDenied"), "credentials: "), (refusal(404, "NoSuchBucket"), "bucket: ")]
    node = one_node(archive, restore="if-present").nodes[0]
    try:
        for answer, cause in faults:
            proxy.fault = lambda _: answer
            node.start()
            wait_for(lambda: cause in founding_error(node), cause)
            equal(node.ask("GET", "/kv/key").status, 503)
            node.kill()
        proxy.fault = Request.forward
        replace_file(archive["key_file"], KEY)
        node.cluster.start()
        equal(node.get("key"), b"kept")
    finally:
        node.kill()


def test_damage_fails_an_extraction_with_name_and_last_good_revision(_):
    archive, output, revisions = Archive(), new_directory() / "backup", []
    with one_node(archive, interval="1h") as cluster:
        for i in range(5):
            cluster.nodes[0].put("key", f"a confidential value {i}")
            revisions.append(flush(cluster.nodes[0]))
    segment, last = sorted(archive.directory.glob("*/log/*"))[-2:]
    whole, good = segment.read_bytes(), revisions[-3]
    assert b"confidential" not in whole

    def fails(*texts, code=DAMAGE, **keys):
        expect(archive.dkvd("--archive-extract", output, **keys), code, *texts)
        equal(os.listdir(output.parent), [])
        expect(archive.dkvd("--archive-check", **keys), DAMAGE, *texts[:2])

    fails("/base/", "key: no key", key_file=new_file(OTHER_KEY))
    for content, cause in ((whole[:-1], "truncated"), (last.read_bytes(), "swapped"),
                           (whole[:80] + bytes([whole[80] ^ 1]) + whole[81:], "altered")):
        segment.write_bytes(content)
        fails(segment.name, cause, f"last good revision is {good}")
    segment.unlink()
    fails(segment.name[:33], "missing", f"last good revision is {good}", code=DATA)
    expect(archive.dkvd("--archive-extract", output, "--revision", str(good)), 0)
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        equal((status(node), node.ask("POST", "/archive/flush").json()["code"]), (None, "no_archive"))
        expect(dkvctl(node, "snapshot", "restore", "--yes", output), 0)
        equal(node.get("key"), b"a confidential value 2")


tap = Tap()
with Server() as s3:
    for test in tests_of(globals()):
        tap.run(test, s3)
tap.finish()
