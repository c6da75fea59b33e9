"""Every use of cryptography, with only the FIPS provider of OpenSSL. Debian has it from version 13 on."""
# needs: openssl
import glob
import os

from buckets import Archive, expect, new_directory, new_file, run
from foreign import ForeignCluster, Platform, check_mixed
from nodes import SRCDIR, WORK, Tap, tests_of

CONF = str(new_file(f"""config_diagnostics = 1
openssl_conf = init
.include {WORK}/fipsmodule.cnf
[init]
providers = providers
alg_section = algorithms
[providers]
fips = fips_sect
base = base
[base]
activate = 1
[algorithms]
default_properties = fips=yes
"""))
FIPS = Platform(launcher=["OPENSSL_CONF=" + CONF])


def test_a_mixed_cluster():
    check_mixed(FIPS)


def test_a_cipher_that_is_ruled_out_is_named():
    cluster = ForeignCluster(FIPS, tls=True, conf="ciphers = ECDHE-ECDSA-CHACHA20-POLY1305")
    conf = new_file(cluster.configuration(cluster.foreign))
    said = FIPS.run("dkvd", "--config", conf, "--check-config", code=78)
    assert "ciphers: the providers" in said, said


def test_certificates_and_bundles():
    root = new_directory()
    FIPS.run("dkvctl", "init", "--dir", root / "cluster", "n1=127.0.0.1")
    FIPS.run("dkvd", "--setup", root / "cluster/n1.bundle", "--root", root / "n1")
    FIPS.run("dkvd", "--config", root / "n1/etc/dkv/dkv.conf", "--check-config",
             "--set", "http.listen=127.0.0.1:0", "--set", "etcd.listen=127.0.0.2:0", "--set", "peer.listen=127.0.0.3:0")


def test_the_encrypted_archive():
    expect(Archive().dkvd("--archive-check", environment={"OPENSSL_CONF": CONF}), 0, "the archive works")


def test_passwords_and_signed_tokens():
    expect(run(SRCDIR + "/tests/python.sh", SRCDIR + "/tests/integration/security/signed_tokens.py",
               "RS256", "PS384", "ES256", "EdDSA", OPENSSL_CONF=CONF), 0, "ok 4")


tap = Tap()
module, = glob.glob("/usr/lib/*/ossl-modules/fips.so")
expect(run("openssl", "fipsinstall", "-pedantic", "-module", module, "-out", WORK + "/fipsmodule.cnf"), 0)
expect(run("openssl", "md5", os.devnull, OPENSSL_CONF=CONF), 1)
for test in tests_of(dict(globals())):
    tap.run(test)
tap.finish()
