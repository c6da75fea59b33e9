"""--check-config and --check-recovery agree with a start on the same input, and change nothing."""
# needs: cc prlimit plugin:lmdb plugin:tls
# stages: gcc full:asan
import os
import shutil
import socket
import subprocess
from pathlib import Path
from typing import NamedTuple

from nodes import PATIENCE_S, SRCDIR, WORK, Cluster, Tap, equal, is_sanitized, wait_for

IS_ROOT, NOBODY = os.geteuid() == 0, 65534
# Root ignores modes, so it runs the node as another user, who must reach the program.
AS_USER = {"user": NOBODY, "group": NOBODY, "extra_groups": []} if IS_ROOT else {}
BIN, HOME = Path(WORK, "bin"), Path(WORK, "home")
DATA = HOME / "data"
SERVES, WAITS = 0, "waits"
taken = socket.create_server(("127.0.0.1", 0))
TAKEN = f"127.0.0.1:{taken.getsockname()[1]}"


class Case(NamedTuple):
    end: object  # of the start: SERVES, WAITS or its exit code
    change: str = ""  # a command that runs in the data directory
    says: str = ""  # in the output of each check that can know
    setting: str = ""
    launcher: str = ""
    data: str = "lmdb"
    warns: str = ""  # in the output of both checks
    unknown_to: tuple = ()  # the checks that pass, and say what they have not checked


CONFIG, RECOVERY = "--check-config", "--check-recovery"


def configured(end, setting, says, change="", **more):
    return Case(end, change, says, setting, unknown_to=(RECOVERY,), **more)


def on_file_system(number, name, end=SERVES, allows="no"):
    return configured(end, f"node.allow_any_filesystem={allows}", name,
                      launcher=f"env LD_PRELOAD={BIN}/shim.so SHIM_FS_TYPE={number}")


WRITTEN = "LOCK", "wal/vote", "wal/base", "wal/*.seg", "store/lmdb/data.mdb"
READ = "FORMAT", "NODE", "IDENTITY", "wal", "snap", "store", "store/lmdb"
CASES = [
    Case(SERVES),
    Case(SERVES, data="memory"),
    Case(SERVES, "rm -r snap LOCK"),
    Case(SERVES, "chmod 400 FORMAT NODE snap/*", data="memory"),
    Case(SERVES, "echo x | tee IDENTITY STORAGE >URLS"),
    Case(SERVES, "touch notes wal/notes; chmod 0 notes wal/notes"),
    Case(SERVES, "chmod a-w store store/lmdb"),
    Case(SERVES, "chmod a-w snap", warns="snap: Permission denied"),
    Case(SERVES, "cd store/*; chmod a-w . db.*/[0CIM]*; chmod 0 db.*/OPTIONS*", data="rocksdb"),
    Case(77, "chmod a-w store/*/db.*/LOCK", "LOCK", data="rocksdb"),
    Case(77, "rm store/lmdb/dkv.lock; chmod a-w store/lmdb", "dkv.lock"),
    configured(77, "storage.plugin=lmdb", "store/lmdb", "chmod a-w store", data="memory"),
    Case(78, "rm -r store; touch store", "Not a directory", data="memory"),
    Case(77, "chmod 500 .", "Permission denied"),
    *(Case(77, f"chmod a-w {name}", name.split("*")[0]) for name in WRITTEN),
    *(Case(77, f"chmod 0 {name}", name) for name in READ),
    *(Case(77, f"chown 0 {name}", f"run: chown -R {NOBODY}") for name in WRITTEN + ("wal", "*")),
    *(Case(78, f"mv {name} ..; ln -s ../{name} .", name) for name in ("LOCK", "wal", "snap", "store")),
    Case(78, "rm LOCK; mkdir LOCK", "LOCK"),
    Case(78, "rm -r snap; touch snap", "snap"),
    Case(65, "rm FORMAT", "FORMAT"),
    Case(65, "echo dkv data 9 >FORMAT", "dkv data 9"),
    *(Case(70, f"echo x >{name}", name) for name in ("NODE", "PEERS", "REJOIN", "wal/vote", "wal/base")),
    *(Case(70, f"rm -r {name}", name[:3]) for name in ("NODE", "wal", "wal/*.seg")),
    Case(70, "rm snap/*", "no intact snapshot", data="memory"),
    Case(70, "rm -r snap store", "no intact snapshot", unknown_to=(RECOVERY,)),
    Case(70, "rm -r snap; echo x >store/lmdb/data.mdb", "found corrupted or empty"),
    configured(SERVES, f"storage.lmdb.path={HOME}/lmdb", "", "mv store/lmdb ..; touch ../lmdb/x; chmod 0 ../lmdb/x"),
    configured(77, f"storage.lmdb.path={HOME}/lmdb", "data.mdb", "mv store/lmdb ..; chmod 0 ../lmdb/data.mdb"),
    configured(65, "cluster.name=other", "belongs to node n1"),
    configured(78, "storage.plugin=lmbd", "lmbd"),
    configured(SERVES, f"node.data_dir={HOME}/new", ""),
    configured(78, f"node.data_dir={HOME}/{'x' * 256}", "create data directory"),
    configured(WAITS, f"node.data_dir={HOME}/no/parent", "create its parent"),
    configured(WAITS, f"node.data_dir={HOME}/link", "link", "ln -s nowhere ../link"),
    configured(WAITS, "cluster.bootstrap=no", "forbids a new cluster",
               "sed -i -e /^peers/,+2d -e '/^data_dir/s/$/2/' ../dkv.conf"),
    configured(78, f"log.file={HOME}/logs/", "Is a directory"),
    configured(69, f"log.file={HOME}/log", "No such file", f"ln -s {HOME}/no/log ../log"),
    configured(69, f"log.file={HOME}/log", "No such file", "ln -s next ../log; ln -s no/log ../next"),
    configured(SERVES, f"log.file={HOME}/ro/log", "", "mkdir ../ro; ln -s ../log ../ro; chmod a-w ../ro"),
    *(configured(69, f"{port}.listen={TAKEN}", "in use") for port in ("http", "peer", "metrics")),
    configured(71, "", "dkvd needs", launcher="prlimit --nofile=150"),
    on_file_system("6969", "nfs", 78),
    on_file_system("6969", "(nfs)", allows="yes"),
    on_file_system("fe534d42", "(smb2)"),
    on_file_system("c36400", "(ceph)"),
    on_file_system("65735546", "(fuse)"),
    on_file_system("bd00bd0", "(0xbd00bd0)"),
]


def stopped_node(storage, count=1):
    """Its log is compacted, so a start needs the backend or a snapshot."""
    cluster = Cluster(count, storage, "[cluster]\nvalue_max = 16KiB\n[snapshot]\nlog_size = 64KiB\nkeep_size = 0")
    node = cluster.nodes[0]
    cluster.configuration = lambda each: Cluster.configuration(cluster, each).replace("8MiB", "128KiB")

    def is_compacted():
        with cluster:
            for _ in range(60):
                node.put("key", "x" * 8000)
            wait_for(Path(node.path, "STORAGE").exists)
        return "after entry 0," not in run([BIN / "dkvd", RECOVERY, node.path]).stdout
    wait_for(is_compacted)
    return node


def run(command, **options):
    return subprocess.run(command, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          timeout=PATIENCE_S, **options)


def prepare(case):
    run(["chmod", "-R", "u+rwX", HOME])
    shutil.rmtree(HOME, ignore_errors=True)
    node = nodes[case.data]
    shutil.copytree(node.path, DATA)
    (HOME / "dkv.conf").write_text(node.cluster.configuration(node).replace(node.path, str(DATA)))
    if IS_ROOT:
        run(["chown", "-R", str(NOBODY), HOME], check=True)
    run(["sh", "-ec", case.change], cwd=DATA, check=True, **({} if "chown" in case.change else AS_USER))
    return node


def list_files():
    return run(["find", HOME, "-printf", "%p %s %m %C@\n"]).stdout


def start(node, command):
    log = Path(node.path + ".log")
    log.write_text("")
    node.spawn(command, **AS_USER)
    wait_for(lambda: node.process.poll() is not None or "node.waiting" in log.read_text() or
             (any(each.exists() and "node.started" in each.read_text() for each in (log, HOME / "log")) and
              node.is_ready()), "the end of the start")
    if node.process.poll() is not None:
        return node.process.wait(), log.read_text()
    return WAITS if "node.waiting" in log.read_text() else SERVES, log.read_text()


def agree(case):
    node = prepare(case)
    dkvd = [*case.launcher.split(), BIN / "dkvd"]
    command = [*dkvd, "--config", HOME / "dkv.conf", *(["--set", case.setting] if case.setting else [])]
    before = list_files()
    checks = {CONFIG: run([*command, CONFIG], **AS_USER), RECOVERY: run([*dkvd, RECOVERY, DATA], **AS_USER)}
    equal(list_files(), before)
    try:
        end, log = start(node, command)
        equal(end, case.end, log)
        for name, check in checks.items():
            passes = end == SERVES or name in case.unknown_to
            equal(check.returncode, 0 if passes else 78 if name == CONFIG else end, f"{name}: {check.stdout}")
            assert name in case.unknown_to or case.says in check.stdout, check.stdout
            assert case.warns in check.stdout, check.stdout
            assert not passes or "not checked" in check.stdout, check.stdout
        if end == SERVES:
            assert case.says in log and case.says in checks[RECOVERY].stdout, log
            beside = run([*command, CONFIG], **AS_USER)
            assert beside.returncode == 0 and "not checked: ports in use" in beside.stdout, beside.stdout
    finally:
        node.kill()


def test_a_member_needs_no_data_until_it_recovers_alone():
    node = stopped_node("memory", 2)
    shutil.rmtree(node.path + "/snap")
    command = [BIN / "dkvd", "--config", node.path + ".conf"]
    checks = [*command, CONFIG], [BIN / "dkvd", RECOVERY, node.path]
    equal([run(check).returncode for check in checks], [0, 0])
    run([BIN / "dkvd", "--recover-alone", node.path], input="yes\n", check=True)
    equal([run(each).returncode for each in (*checks, command)], [78, 70, 70])


def test_a_start_discards_a_recycled_segment_that_it_cannot_write():
    node = prepare(Case(SERVES, "rm -f wal/*.spare wal/*.old"))
    recycled = DATA / "wal/00000000000fffff.old"
    shutil.copy(max(Path(nodes["memory"].path).glob("wal/*.seg")), recycled)
    recycled.chmod(0o444)
    equal(start(node, [BIN / "dkvd", "--config", HOME / "dkv.conf"])[0], SERVES)
    for _ in range(60):
        node.put("key", "x" * 8000)
    node.stop()
    assert not recycled.exists()


def test_only_the_node_that_is_replaced_may_hold_a_port():
    def check(*settings, user=AS_USER):
        return run([BIN / "dkvd", "--config", HOME / "new.conf", CONFIG, "--set", "access.mode=off",
                    *(word for each in settings for word in ("--set", each))], **user)

    def is_refused(*settings, **more):
        result = check(*settings, **more)
        return result.returncode == 78 and "error: http.listen" in result.stdout and "in use" in result.stdout
    node, moved = prepare(Case(SERVES)), f"node.data_dir={HOME}/new"
    shutil.copy(HOME / "dkv.conf", HOME / "new.conf")
    equal(start(node, [BIN / "dkvd", "--config", HOME / "dkv.conf"])[0], SERVES)
    try:
        for listen in f"127.0.0.1:{node.port}", node.port:
            result = check(moved, f"http.listen={listen}")
            assert result.returncode == 0 and "must stop before this node starts" in result.stdout, result.stdout
        # Only root can tell this dkvd from those of other tests.
        if IS_ROOT:
            elsewhere = f"node.data_dir={WORK}/new"
            equal(check(elsewhere, user={}).returncode, 0)
            assert is_refused(elsewhere, "node.name=n2", f"cluster.peers=n2={node.peer}", user={})
        assert is_refused(moved, f"http.listen={TAKEN}") and is_refused(f"http.listen={TAKEN}")
        with socket.create_server(("127.0.0.2", node.port)):
            equal(check(moved).returncode, 0)
            assert is_refused(moved, f"http.listen=127.0.0.2:{node.port}")
            assert is_refused(moved, f"http.listen={node.port}")
    finally:
        node.kill()


def test_a_running_node_is_recognized_under_another_name_and_with_a_relative_path():
    node = prepare(Case(SERVES, "mkdir ../n2; sed s/n1/n2/ ../dkv.conf >../n2/dkv.conf"))
    (BIN / "dkvd-old").symlink_to("dkvd")
    # Only root sees which process has a socket.
    if IS_ROOT:
        run(["chown", "-R", "0", HOME], check=True)
    node.spawn([BIN / "dkvd-old", "--config", "dkv.conf"], cwd=HOME)
    try:
        wait_for(node.is_ready)
        for folder in HOME, HOME / "n2":
            check = run([BIN / "dkvd", "--config", HOME / "dkv.conf", CONFIG], cwd=folder)
            equal(check.returncode, 0, check.stdout)
    finally:
        node.kill()


def test_a_cold_copy_is_not_compared_with_the_storage_of_the_running_node():
    for storage in sorted(set(storages) - {"memory"}):
        with Cluster(1, storage, f'[storage "{storage}"]\npath = {WORK}/own-{storage}') as cluster:
            node = cluster.leader()
            node.put("key", "copied")
            node.stop()
            copy = shutil.copytree(node.path, node.path + ".copy")
            cluster.start()
            node.put("key", "later")
            node.stop()
            equal(run([BIN / "dkvd", RECOVERY, copy]).returncode, 70)
            cluster.start()
            check = run([BIN / "dkvd", RECOVERY, copy])
            assert check.returncode == 0 and "not checked, because a running node" in check.stdout, check.stdout


def test_the_remedy_for_a_missing_permission_works():
    """A stray file of root must not get the blame."""
    moved = f"mkdir ../p; mv store/lmdb ../p; echo '[storage \"lmdb\"]\npath = {HOME}/p/lmdb' >>../dkv.conf"
    logged = f"mkdir ../p; echo '[log]\nfile = {HOME}/p/log' >>../dkv.conf"
    command = [BIN / "dkvd", "--config", HOME / "dkv.conf"]
    for change, path, remedy in (("chmod 500 .", DATA, "chmod u+w"), ("chmod 0 NODE", DATA / "NODE", "chmod u+r"),
                                 ("chmod 400 wal/vote", DATA / "wal/vote", "chmod u+w"),
                                 (logged + "; chmod 500 ../p", HOME / "p", "chmod u+w"),
                                 (moved + "; chmod 400 ../p/*/data.mdb", HOME / "p/lmdb/data.mdb", "chmod u+w"),
                                 (moved + "; chmod 600 ../p", HOME / "p", "chmod u+x")):
        node = prepare(Case(77, "mkdir -m 0 .snapshot; " + change))
        if IS_ROOT:
            os.chown(DATA / ".snapshot", 0, 0)
        for text in run([*command, CONFIG], **AS_USER).stdout, run(command, **AS_USER).stdout:
            assert str(path) in text and f"run {remedy} on it" in text, f"{change}: {text}"
        run([*remedy.split(), path], check=True)
        equal(run([*command, CONFIG], **AS_USER).returncode, 0, change)
    equal(start(node, command)[0], SERVES)
    node.kill()


def test_the_remedy_for_a_directory_of_root_works():
    """It may be a shared one, such as /var/backups, and chown -R does not follow a link."""
    target = HOME / "p/d"
    chown = f"unless it is shared, run chown -R {NOBODY}"
    for change, key, path, remedy in (("chown 0 p/d", "node.data_dir", target, chown),
                                      ("chown 0 p; chmod 700 p", "node.data_dir", HOME / "p", "run chmod go+x"),
                                      ("mv data/store/lmdb/* p/d; chown -R 0 p/d", "storage.lmdb.path", target, chown)):
        node = prepare(Case(77, f"cd ..; mkdir -p -m 700 p/d; ln -s p/d link; chown -R {NOBODY} p; {change}"))
        command = [BIN / "dkvd", "--config", HOME / "dkv.conf", "--set", f"{key}={HOME}/link"]
        for text in run([*command, CONFIG], **AS_USER).stdout, run(command, **AS_USER).stdout:
            assert f"may not enter {path} (" in text and f"; {remedy} on it" in text, f"{change}: {text}"
        run([*remedy.split("run ")[1].split(), path], check=True)
        equal(start(node, command)[0], SERVES, change)
        node.kill()


def test_a_stray_file_in_a_new_data_directory_is_named():
    node = prepare(Case(65, "rm -r ./*; touch .gitkeep; mkdir .snapshot"))
    command = [BIN / "dkvd", "--config", HOME / "dkv.conf"]
    for done in run([*command, CONFIG], **AS_USER), run(command, **AS_USER):
        assert 'the hidden file ".gitkeep" and 1 more' in done.stdout.replace("\\", ""), done.stdout
    equal(start(node, [*command, "--set", f"node.data_dir={DATA}/new"])[0], SERVES)
    node.kill()


def test_an_unreadable_file_is_explained():
    def output(*settings):
        return run([BIN / "dkvd", "--config", HOME / "dkv.conf", CONFIG,
                    *(word for each in settings for word in ("--set", each))], **AS_USER).stdout

    def explains(text, what, *settings):
        owner = f"{what} has mode 0200 and owner {uid}:"
        found = output(*settings)
        assert any(text in line and f"denied for user {uid}" in line and owner in line
                   for line in found.splitlines()), found
    uid, file = AS_USER.get("user", os.geteuid()), HOME / "file"
    prepare(Case(SERVES, "cd ..; touch file; mkdir closed; chmod 200 file closed"))
    explains("access.token_file", "it", "access.mode=token", f"access.token_file={file}")
    explains("access.token_file", f"{HOME}/closed", "access.mode=token", f"access.token_file={HOME}/closed/a/token")
    explains("access.jwt_key_file", "it", f"access.jwt_key_file={file}")
    explains("key:", "it", f"archive.url=file://{HOME}/archive", f"archive.key_file={file}")
    tls = (f"transport.tls.{key}={file}" for key in ("ca", "cert", "key"))
    explains(f"= {file}", "it", "transport.plugin=tls", *tls)
    with open(HOME / "dkv.conf", "a") as conf:
        conf.write("include = closed/*.conf\n")
    explains("error: include", "it")
    (HOME / "closed").rename(HOME / "conf.d")
    explains("error: cannot read the directory", "it")
    (HOME / "dkv.conf").chmod(0o200)
    explains("error: cannot open the file", "it")


def test_a_backend_without_files_is_named():
    prepare(Case(70, "rm -r snap store/lmdb/data.mdb"))
    assert "holds no storage" in run([BIN / "dkvd", RECOVERY, DATA], **AS_USER).stdout


def test_root_reads_the_data_of_another_user():
    prepare(Case(SERVES, "chmod -R a-w ."))
    before = list_files()
    check = run([BIN / "dkvd", RECOVERY, DATA])
    assert check.returncode == 0 and "not checked permissions" in check.stdout, check.stdout
    equal(list_files(), before)


os.umask(0o022)
os.chmod(WORK, 0o711)
BIN.mkdir()
shutil.copy(os.environ["TEST_DKVD"], BIN / "dkvd")
storages = ["lmdb", "memory"]
if os.environ.get("TEST_FULL") and Path(os.environ["DKV_PLUGIN_PATH"], "rocksdb.so").exists():
    storages.append("rocksdb")
for plugin in storages + ["tcp", "tls", "file"]:
    shutil.copy(f"{os.environ['DKV_PLUGIN_PATH']}/{plugin}.so", BIN)
os.environ["DKV_PLUGIN_PATH"] = str(BIN)
run(["cc", "-shared", "-fPIC", "-o", BIN / "shim.so", SRCDIR + "/tests/platforms/shim.c"], check=True)
run(["chmod", "-R", "755", BIN], check=True)
nodes = {storage: stopped_node(storage) for storage in storages}

tap = Tap()
for row in (each for each in CASES if each.data in nodes):
    title = " ".join(filter(None, (row.data, row.change, row.setting, row.launcher))).replace(WORK, "")[:120]
    if "chown" in row.change and not IS_ROOT:
        tap.skip(title, "this user cannot be two users")
    elif "LD_PRELOAD" in row.launcher and is_sanitized():
        tap.skip(title, "a sanitizer must be the first library")
    else:
        tap.run(agree, row, name=title, title=title)
if os.environ.get("TEST_FULL"):
    tap.run(test_a_member_needs_no_data_until_it_recovers_alone)
tap.run(test_only_the_node_that_is_replaced_may_hold_a_port)
tap.run(test_a_running_node_is_recognized_under_another_name_and_with_a_relative_path)
tap.run(test_a_cold_copy_is_not_compared_with_the_storage_of_the_running_node)
tap.run(test_an_unreadable_file_is_explained)
tap.run(test_the_remedy_for_a_missing_permission_works)
tap.run(test_a_stray_file_in_a_new_data_directory_is_named)
tap.run(test_a_backend_without_files_is_named)
tap.run(test_a_start_discards_a_recycled_segment_that_it_cannot_write)
if IS_ROOT:
    tap.run(test_the_remedy_for_a_directory_of_root_works)
    tap.run(test_root_reads_the_data_of_another_user)
tap.finish()
