"""Nodes on simulated kernels, file systems and providers of OpenSSL."""
# needs: cc openssl prlimit plugin:lmdb plugin:tls
# uses: module:swift
# stages: gcc
import base64
import hashlib
import os
import struct
import subprocess
from pathlib import Path

from buckets import Archive, Proxy, Server, expect, run
from foreign import ForeignCluster, Platform, check_alone, check_mixed
from nodes import SRCDIR, WORK, Tap, equal, is_sanitized, tests_of, wait_for

LIBRARY, NEARLY_FULL = WORK + "/shim.so", Path(WORK, "nearly-full")


def shim(words):
    return Platform(launcher=[f"LD_PRELOAD={LIBRARY}", f"SHIM={words}", f"SHIM_NEARLY_FULL={NEARLY_FULL}"])


def test_large_pages_of_the_kernel_do_not_reach_the_file():
    for words in "pages-16k", "pages-64k":
        with open(check_alone(shim(words)).path + "/store/lmdb/data.mdb", "rb") as file:
            equal(struct.unpack_from("<I", file.read(44), 40), (4096,))


def test_little_address_space_allows_a_purge():
    # With 39 bits, the largest gap ends at the program, after two thirds.
    for size in 2**39 * 2 // 3, 8 << 30, 2 << 30, 1 << 30:
        check_alone(Platform(launcher=["prlimit", f"--as={size}"]))


def test_file_systems_without_reservations_are_full_only_when_they_are():
    for words in "sparse zfs", "sparse", "no-fallocate":
        with ForeignCluster(shim(words)) as cluster:
            node = cluster.foreign
            cluster.write(node)
            node.put("deleted", "value")
            NEARLY_FULL.touch()
            try:
                wait_for(lambda: node.ask("PUT", "/kv/probe", "value").status == 507, "a refusal")
                equal(node.ask_settled("DELETE", "/kv/deleted").status, 204)
            finally:
                NEARLY_FULL.unlink()
            wait_for(lambda: node.ask("PUT", "/kv/probe", "value").status < 300, "free space")
            cluster.purge()
            cluster.verify()


def test_a_file_system_that_tells_no_size():
    check_alone(shim("no-size"))


def test_a_node_without_x25519_serves_all_clients():
    with ForeignCluster(shim("fips"), tls=True) as cluster:
        for groups, code in ("X25519:P-256", 0), ("X25519:P-384", 0), ("X25519", 1):
            expect(run("openssl", "s_client", "-connect", f"127.0.0.1:{cluster.foreign.port}", "-groups", groups), code)
        said = shim("no-groups").run("dkvd", "--config", cluster.foreign.path + ".conf", "--check-config", code=78)
        assert "OpenSSL offers no key exchange" in said and "cert =" not in said, said


def a_node_without_x25519_works_beside_others():
    check_mixed(shim("fips"))


def uploads_have_a_checksum_without_md5():
    matches = []

    def compare(request):
        if request.body:
            matches.append(base64.b64decode(request.headers.get("x-amz-checksum-sha256", "")) ==
                           hashlib.sha256(request.body).digest())
    with Server() as server:
        archive = Archive(Proxy(server, compare))
        expect(archive.dkvd("--archive-check", environment={"LD_PRELOAD": LIBRARY, "SHIM": "fips"}), 0)
    equal(set(matches), {True})


tap = Tap()
subprocess.run(["cc", "-shared", "-fPIC", "-o", LIBRARY, SRCDIR + "/tests/platforms/shim.c"], check=True)
slow = [a_node_without_x25519_works_beside_others, uploads_have_a_checksum_without_md5]
for test in tests_of(dict(globals())) + (slow if os.environ.get("TEST_FULL") else []):
    if is_sanitized():
        tap.skip(test.__name__, "a sanitizer needs the real pages and address space")
    else:
        tap.run(test)
tap.finish()
