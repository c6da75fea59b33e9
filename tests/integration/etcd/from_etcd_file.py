"""dkvctl snapshot from-etcd on the files of a real etcd, and users on the way back.

The stage etcd37 runs it on etcd 3.7 too."""
# needs: ETCD=etcd ETCDCTL=etcdctl plugin:lmdb
# stages: full:gcc full:asan
import base64
import contextlib
import gzip
import hashlib
import io
import json
import os
import random
import resource
import shutil
import subprocess
import tempfile
import zipfile
from pathlib import Path

from etcd_member import EtcdMember
from nodes import WORK, Tap, equal, is_sanitized, tests_of, wait_for
from users_lib import UsersCluster

ALL = {"key": b"\0", "range_end": b"\0"}
LEASES = {0x1234: 3000, -5: 4000, 77: 5000}
PASSWORDS = {"root": "secret", "shop": 'pass "word"', "größe": "schlüssel", "long": "x" * 72}
BACKUP = Path(WORK, "etcd.backup")
IS_3_4 = "Version: 3.4" in subprocess.check_output([os.environ["ETCD"], "--version"], text=True)


def dkvctl(*args, code=0, says="", **options):
    done = subprocess.run([os.environ["TEST_DKVCTL"], "--timeout", "2m", *args], capture_output=True, **options)
    assert done.returncode == code and says in done.stderr.decode(), done
    return done


def convert(source, *flags, **options):
    BACKUP.unlink(missing_ok=True)
    return json.loads(dkvctl("snapshot", "from-etcd", source, BACKUP, "-o", "json", *flags, **options).stdout)


def refuse(source, code, says, **options):
    BACKUP.write_text("older")
    done = dkvctl("snapshot", "from-etcd", source, BACKUP, code=code, says=says, **options)
    equal([path.read_text() for path in BACKUP.parent.glob(BACKUP.name + "*")], ["older"])
    return done.stderr.decode()


def file_of(data):
    path = Path(tempfile.mkdtemp(dir=WORK), "some file")
    path.write_bytes(data)
    return path


def with_hash(database):
    return file_of(database + hashlib.sha256(database).digest())


def member(*flags):
    return EtcdMember("--bcrypt-cost", "4", *flags)


@contextlib.contextmanager
def restored():
    with UsersCluster(1, "lmdb", "[http]\nrequest_timeout = 2m") as cluster:
        has_tokens = json.loads(dkvctl("snapshot", "verify", "-o", "json", BACKUP).stdout)["has_tokens"]
        flags = ["--with-tokens"] if has_tokens else []
        dkvctl("--endpoints", cluster.nodes[0].url, "snapshot", "restore", "--yes", *flags, BACKUP)
        yield cluster


def revision_of(api):
    with contextlib.closing(api.send("kv/range", key=b"a")) as connection:
        return int(json.load(connection.getresponse())["header"]["revision"])


def put_all(api, keys, **fields):
    for first in range(0, len(keys), 100):
        api.must("kv/txn", success=[{"request_put": {"key": key, "value": key, **fields}}
                                    for key in keys[first:first + 100]])


def add_keys(api):
    rng = random.Random(1)
    for lease, ttl in {**LEASES, 99: 1000}.items():
        api.must("lease/grant", ID=lease, TTL=ttl)
    put_all(api, [b"many/%04d" % i for i in rng.sample(range(8000), 8000)])
    keys = [b"a", b"a\0", b"a\0\0", b"\x01\n\x1b", b"\xff" * 4096, "größe".encode()]
    keys += [b"shop/" + rng.randbytes(3) for _ in range(40)]
    for step in range(300):
        if rng.random() < 0.25:
            api.must("kv/deleterange", key=rng.choice(keys))
        else:
            api.must("kv/put", key=rng.choice(keys), value=rng.randbytes(rng.choice([0, 1, 200, 9000])),
                     lease=rng.choice([0, 0, 0x1234, -5, 99]))
        if step == 150:
            api.must("kv/compaction", revision=revision_of(api), physical=True)
    put_all(api, keys[:6])
    for i in range(3):
        api.must("kv/put", key=b"large/%d" % (i % 2), value=rng.randbytes(1_500_000))
    api.must("lease/revoke", ID=99)
    api.must("kv/deleterange", key=b"many/1", range_end=b"many/3")


def add_users(api):
    for name, password in PASSWORDS.items():
        api.must("auth/user/add", name=name, password=password)
    api.must("auth/user/add", name="certificate", options={"no_password": True})
    roles = {"shop": [("READWRITE", b"shop/", b"shop0"), ("READ", b"a\0", b"")], "unused": [],
             "tail": [("WRITE", b"\xfe", b"\0"), ("READ", b"many/", b"many0")]}
    for name, permissions in roles.items():
        api.must("auth/role/add", name=name)
        for permission in permissions:
            api.must("auth/role/grant", name=name, perm=dict(zip(("permType", "key", "range_end"), permission)))
    for user, role in ("root", "root"), ("shop", "shop"), ("shop", "tail"), ("größe", "tail"), ("certificate", "shop"):
        api.must("auth/user/grant", user=user, role=role)
    api.must("auth/enable")


def answers_on_users(api):
    root = api.login("root")
    users, roles = root.must("auth/user/list")["users"], root.must("auth/role/list")["roles"]
    yield from ((name, root.must("auth/user/get", name=name)) for name in users)
    yield from ((name, root.must("auth/role/get", role=name)) for name in roles)
    yield api.call("kv/range", key=b"a")
    yield isinstance(api.call("auth/authenticate", name="certificate", password=""), tuple)
    for name, password in PASSWORDS.items():
        yield api.call("auth/authenticate", name=name, password="wrong")
        user = api.login(name, password)
        for key in b"a", b"a\0", b"shop/x", b"many/0001", b"\xff":
            yield name, key, user.call("kv/range", key=key)
            yield name, key, user.call("kv/txn", failure=[{"request_put": {"key": key}}])


def answers(api):
    yield from answers_on_users(api)
    root = api.login("root")
    if not IS_3_4:
        yield root.must("auth/status")
    yield from root.must("kv/range", **ALL)["kvs"]
    yield root.must("kv/range", key=b"shop/", range_end=b"shop0", sort_target="MOD", sort_order="DESCEND", limit=9)
    for lease in sorted(lease["ID"] for lease in root.must("lease/leases")["leases"]):
        answer = root.must("lease/timetolive", ID=lease, keys=True)
        yield lease, answer["grantedTTL"], sorted(answer.get("keys", [])), LEASES[int(lease)] - int(answer["TTL"]) < 900
    revision = root.must("kv/range", key=b"a")["kvs"][0]["mod_revision"]
    for _ in range(2):
        yield root.must("kv/txn", compare=[{"key": b"a", "target": "MOD", "mod_revision": revision}],
                        success=[{"request_put": {"key": b"a"}}]).get("succeeded")
    yield root.must("kv/range", key=b"a")["kvs"][0]["version"]
    root.must("lease/revoke", ID=-5)
    yield root.must("kv/range", count_only=True, **ALL)


def compare(got, wanted):
    for one, other in zip(got, wanted, strict=True):
        equal(one, other)


def test_a_snapshot_gives_the_same_answers():
    with member() as etcd:
        add_keys(etcd.api)
        add_users(etcd.api)
        snapshot, revision = etcd.save("--user", "root:secret"), revision_of(etcd.api.login("root"))
        wanted = list(answers(etcd.api))
    done = dkvctl("snapshot", "from-etcd", snapshot, BACKUP, "-o", "json")
    equal((json.loads(done.stdout)["revision"], done.stderr), (revision, b""))
    with restored() as cluster:
        cluster.restart()
        assert revision_of(cluster.gateway().login("root")) > revision
        compare(answers(cluster.gateway()), wanted)


def test_a_restore_says_what_became_of_the_users():
    with member() as etcd:
        etcd.api.must("auth/user/add", name="shop", password="x")
        convert(etcd.save())
    with restored() as cluster:
        restore = "--endpoints", cluster.nodes[0].url, "snapshot", "restore", "--yes", "--end-locks", BACKUP
        dkvctl(*restore, says="warning: the backup's users, roles and passwords were left out")
        dkvctl(*restore, "--with-tokens", says="have replaced the cluster's users and tokens")


def test_a_members_database_is_taken_only_when_it_is_complete():
    with member("--backend-batch-interval", "1h") as etcd:
        etcd.api.must("kv/put", key=b"only in the WAL", value=b"x")
        refuse(etcd.database, 4, "in use by a running etcd")
        etcd.kill()
        refuse(etcd.database, 4, "only in the member's WAL")
        equal(convert(file_of(etcd.database.read_bytes()), says="no WAL was found")["keys"], 0)
        etcd.start()
        etcd.api.must("lease/grant", ID=1, TTL=1000)
        etcd.api.must("kv/deleterange", key=b"absent")
        wanted = etcd.api.must("kv/range", **ALL)
        etcd.stop()
        refuse(etcd.directory, 2, "member/snap/db")
        equal(convert(etcd.database, says="it has no hash")["keys"], 1)
    with restored() as cluster:
        equal(cluster.gateway().must("kv/range", **ALL), wanted)
        equal(cluster.gateway().must("lease/leases"), {"leases": [{"ID": "1"}]})


def test_a_compaction_revives_no_key_and_lowers_no_revision():
    slowly = ["--experimental-compaction-batch-limit=1"] if IS_3_4 else \
        ["--compaction-batch-limit=5000", "--compaction-sleep-interval=1h"]
    with member(*slowly) as etcd:
        put_all(etcd.api, [b"%04d" % i for i in range(4000)])
        etcd.api.must("kv/deleterange", key=b"0010", range_end=b"\0")
        revision = revision_of(etcd.api)
        etcd.api.must("kv/compaction", revision=revision)
        unfinished = etcd.save()
        assert b"finishedCompactRev" not in unfinished.read_bytes()
        etcd.kill()
        etcd.flags = ()
        etcd.start()
        wait_for(lambda: b"finishedCompactRev" in etcd.database.read_bytes(), "the compaction")
        for backup in convert(unfinished), convert(etcd.save()):
            equal((backup["keys"], backup["revision"]), (10, revision))


def test_leases_resume_at_checkpoints_and_may_be_missing():
    with member() as etcd:
        etcd.api.must("lease/grant", ID=1, TTL=1 << 28)
        etcd.api.must("kv/put", key=b"orphan", value=b"VALUE", lease=1)
        database = etcd.save().read_bytes()[:-32]
    # etcd's first checkpoint comes after five minutes. This one has 1,024 of 4,096 seconds left.
    database = database.replace(b"\x08\x01\x10\x80\x80\x80\x80\x01", b"\x08\x01\x10\x80\x20\x18\x80\x08")
    convert(with_hash(database.replace(b"VALUE\x30\x01", b"VALUE\x30\x02")), says="the lease of 1 key does not exist")
    with restored() as cluster:
        lease = cluster.gateway().must("lease/timetolive", ID=1)
        assert lease["grantedTTL"] == "4096" and 500 < int(lease["TTL"]) <= 1024, lease
        assert "lease" not in cluster.gateway().must("kv/range", key=b"orphan")["kvs"][0]


def test_what_dkv_cannot_hold_is_listed_or_skipped():
    with member("--max-request-bytes", "4000000") as etcd:
        etcd.api.must("lease/grant", ID=1, TTL=3000)
        put_all(etcd.api, [b"leased/%05d" % i for i in range(10001)], lease=1)
        put_all(etcd.api, [b"\0\x1b%d" % i for i in range(30)] + [b"k" * 4097, b"\0deleted", b"good"])
        etcd.api.must("kv/deleterange", key=b"\0deleted")
        etcd.api.must("kv/put", key=b"large", value=bytes((2 << 20) + 1))
        etcd.api.must("auth/user/add", name="costly", password="x")
        snapshot = etcd.save()
        for source in snapshot, etcd.url:
            message = refuse(source, 9, "cannot hold 33 keys")
            equal(message.count('the key "\\x00\\x1b'), 30)
            for words in "has 4097 bytes", '"large" has a value of 2097153', '"leased/10000" takes the lease':
                assert words in message, message
            equal(convert(source, "--skip-unsupported", "--value-max=3MiB", says="lacks 32 keys")["keys"], 10002)
        etcd.api.must("auth/role/add", name="zero\0byte")
        refuse(etcd.save(), 9, 'the role "zero\\x00byte"')
    costly = with_hash(snapshot.read_bytes()[:-32].replace(b"$2a$04$", b"$2a$15$").replace(b"$2a$10$", b"$2a$15$"))
    convert(costly, "--skip-unsupported", says="unless they have certificates:\n  costly\n")
    with restored() as cluster:
        cluster.gateway().must("lease/revoke", ID=1)
        equal([base64.b64decode(kv["key"]) for kv in cluster.gateway().must("kv/range", **ALL)["kvs"]], [b"good"])


class Stream(io.BytesIO):
    """In a file that cannot seek, zipfile puts the checksum behind the data, as Go does for k3s."""

    def seek(self, *_):
        raise OSError


def zipped(*files, kind=Stream):
    with zipfile.ZipFile(target := kind(), "w", zipfile.ZIP_DEFLATED) as archive:
        for i, data in enumerate(files):
            archive.writestr(f"etcd-snapshot-{i}", data)
    return target.getvalue()


def flipped(data, offset):
    return data[:offset] + bytes([data[offset] ^ 1]) + data[offset + 1:]


def test_zip_files_and_pipes_are_read_and_bad_files_refused():
    with member() as etcd:
        equal(convert(etcd.save())["keys"], 0)
        put_all(etcd.api, [b"key %d" % i for i in range(300)])
        snapshot = etcd.save()
    good, page = snapshot.read_bytes(), resource.getpagesize()
    for data in good, zipped(good), zipped(good, kind=io.BytesIO):
        equal((convert(file_of(data))["keys"], convert("-", input=data)["keys"]), (300, 300))
    causes = {
        "is truncated": [good[:size] for size in (30, page, 3 * page, 3 * page + 32, -33, -1)] + [zipped(good)[:-1]],
        "SHA-256 does not match": [flipped(good, good.index(b"key 7")), zipped(flipped(good, len(good) - 1))],
        "is corrupted": [good + b"\n", flipped(good[:-32], 64), flipped(good[:-32], page + 64),
                         good[:2 * page].ljust(len(good) - 32, b"\0"), flipped(zipped(good), 900)],
        "it is empty": [b""], "not a snapshot of etcd": [b"text\n" * 5000], "a backup of dkv": [BACKUP.read_bytes()],
        "unpack it first": [gzip.compress(good)], "has several files": [zipped(good, good)],
        'without the bucket "meta"': [good[:-32].replace(b"meta", b"mine")]}
    for cause, files in causes.items():
        for path in map(file_of, files):
            assert str(path) in refuse(path, 1, cause)
    refuse(WORK + "/absent", 1, "No such file")
    refuse(file_of(zipped(good)), 1, "set TMPDIR", env=dict(os.environ, TMPDIR=WORK + "/absent"))
    refuse(snapshot, 9, "cannot write", preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_FSIZE, (999, 999)))
    dkvctl("snapshot", "from-etcd", snapshot, snapshot, code=2, says="would replace")
    equal(snapshot.read_bytes(), good)
    # A pattern such as *.db makes the second snapshot the target.
    for data in good, zipped(good):
        dkvctl("snapshot", "from-etcd", snapshot, other := file_of(data), code=2, says="would replace")
        equal(other.read_bytes(), data)


def memory_does_not_grow_with_the_values():
    with member() as etcd:
        for i in range(128):
            etcd.api.must("kv/put", key=b"%d" % i, value=bytes(1 << 19))
        snapshot = etcd.save()
    limit = 32 << 20
    equal(convert(snapshot, preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_DATA, (limit, limit)))["keys"], 128)


def a_bumped_revision_is_kept():
    with member() as etcd:
        etcd.api.must("kv/put", key=b"a")
        snapshot = etcd.save()
        etcd.kill()
        shutil.rmtree(etcd.directory)
        etcd.restore(snapshot, "--bump-revision", "1000", "--mark-compacted")
        backup = convert(etcd.database)
        etcd.start()
        equal((backup["keys"], backup["revision"]), (1, revision_of(etcd.api)))
    refuse(with_hash(snapshot.read_bytes()[:-32].replace(b"Version3.7.0", b"Version3.8.0")), 1, "from etcd 3.8.0")


def test_users_and_roles_go_back():
    with UsersCluster(1, conf="[http]\nrequest_timeout = 2m") as cluster, member() as etcd:
        add_users(cluster.gateway())
        admin = "--endpoints", cluster.nodes[0].url, "--user", "root", "--password-file", file_of(b"secret")
        dkvctl(*admin, "token", "create", "app", "allow read app/")
        dkvctl(*admin, "snapshot", "save", "--overwrite", BACKUP)
        etcd.api.must("auth/user/add", name="root", password="secret")
        copy = "snapshot", "to-etcd", BACKUP, etcd.url
        dkvctl(*copy, code=2, says="this etcd lets everyone in", stdin=subprocess.DEVNULL)
        done = dkvctl(*copy, "--yes", "-o", "json", says="NAME):\n  größe\n  long\n  shop\n")
        assert b"not copied:\n  app\n" in done.stderr and b"etcdctl auth enable" in done.stderr, done
        etcd.api.must("auth/enable")
        for name in json.loads(done.stdout)["need_password"]:
            equal(etcd.api.call("auth/authenticate", name=name, password="")[0], 3)
            etcd.api.login("root").must("auth/user/changepw", name=name, password=PASSWORDS[name])
        compare(answers_on_users(etcd.api), answers_on_users(cluster.gateway()))


tap = Tap()
for test in tests_of(dict(globals())):
    tap.run(test)
if not is_sanitized():
    tap.run(memory_does_not_grow_with_the_values)
if "ETCDUTL" in os.environ:
    tap.run(a_bumped_revision_is_kept)
tap.finish()
