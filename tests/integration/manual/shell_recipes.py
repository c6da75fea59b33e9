"""Runs the guides' short recipes for the shell on a node from `dkvctl init`, each also with its obvious mistake."""
# needs: etcdctl openssl plugin:lmdb
# It is about the scripts, which sanitizers do not see.
# stages: gcc
import json
import os
import re
import shutil
import signal
import subprocess
from pathlib import Path

from bundles import DKVCTL, THREE, await_voters, bundle, init, install
from nodes import PATIENCE_S, SRCDIR, WORK, Tap, equal, free_port, tests_of, wait_for

PAGES = "".join(Path(SRCDIR, f"docs/{page}.md").read_text(encoding="utf-8")
                for page in ("archive", "backup", "dkvctl", "etcd", "monitoring", "storage"))
RECIPES = dict(re.findall(r"<!-- run: (\S+) -->\n```sh\n(.*?)```", PAGES, re.S))
UNUSED = set(RECIPES) - {"cold-copy", "logs"}  # recovery_manual.sh and operator.sh run these.
PROGRAMS = {
    "date": f'exec {shutil.which("date")} -d "$NOW" "$@"',
    "make": "echo >>reports",
    "server": "echo $$ >server.pid; exec sleep 600",
    "ssh": 'shift; exec "$@"',
    "sudo": 'exec "$@"'}
DEAD_ENDPOINT = f"--endpoints 127.0.0.1:{free_port()}"


def recipe(name, right="", wrong=""):
    UNUSED.discard(name)
    assert right in RECIPES[name], f"the recipe lacks {right}"
    return RECIPES[name].replace(right, wrong)


def shell(script, code=0, **variables):
    """Like a reader's shell, it goes on after a failed line."""
    result = subprocess.run(["bash", "-c", script], env=os.environ | variables, stdin=subprocess.DEVNULL,
                            capture_output=True, text=True, timeout=2 * PATIENCE_S)
    equal(result.returncode, code, script + result.stderr)
    return result


def keys(prefix):
    return {line["key"]: line["value"]
            for line in map(json.loads, shell("dkvctl export --leased").stdout.splitlines())
            if line["key"].startswith(prefix)}


def is_private(*names):
    return all(Path(name).stat().st_mode & 0o077 == 0 for name in names)


def contents(*names):
    return [Path(name).read_bytes() for name in names]


def test_a_cron_job_runs_once_a_day():
    line = recipe("cron")
    assert "%" not in line and line.count("\n") == 1, "a crontab would cut the line"
    shell(f"{line.strip()} & {line.strip()} & wait", NOW="2030-01-01T23:00Z")
    shell(line, 4, NOW="2030-01-01T23:01Z", TZ="EAST-9")
    equal(contents("reports"), [b"\n"])
    shell(recipe("cron", "dkvctl", "dkvctl " + DEAD_ENDPOINT), 6, NOW="2030-01-02T23:00Z")
    shell(recipe("cron", "--if-absent", "--if-absnet"), 2, NOW="2030-01-02T23:00Z")
    equal(contents("reports"), [b"\n"])
    shell(line, NOW="2030-01-02T23:00Z")
    shell("dkvctl del cron/report/2030-01-02")
    shell(line, NOW="2030-01-02T23:00Z")
    equal(contents("reports"), [b"\n" * 3])


def test_a_service_is_registered_only_while_it_runs():
    pid = Path("server.pid")
    # A stall of a busy machine must not end the lease.
    with subprocess.Popen(["sh", "-c", "exec " + recipe("register", "15s", "10m")]) as service:
        try:
            wait_for(lambda: pid.exists() and pid.read_text(), "the server")
            equal(list(keys("services/")), ["services/web/web1:80"])
            os.kill(int(pid.read_text()), signal.SIGKILL)
            equal(service.wait(PATIENCE_S), 128 + signal.SIGKILL)
        finally:
            service.terminate()
    equal(keys("services/"), {})
    shell(recipe("register", "./server", "./sevrer"), 127)
    equal(keys("services/"), {})


def test_a_command_gets_each_change() -> None:
    with subprocess.Popen(["sh", "-c", "exec " + recipe("watch")], stdout=subprocess.PIPE, text=True) as watch:
        try:
            equal(watch.stdout.readline(), "delete: \n")
            shell("dkvctl put config/motd hello")
            equal(watch.stdout.readline(), "put: hello\n")
        finally:
            watch.terminate()


def test_a_command_publishes_a_value_on_its_lease():
    put = re.search(r"`(dkvctl put --lease .*?)`", PAGES)[1]
    shell(f"dkvctl lock --ttl 10m published -- sh -c '{put.replace('DKVCTL_', 'DKV_')}'", 2)
    equal(keys("KEY"), {})
    lease = shell(f"dkvctl lock --ttl 10m published -- sh -ec '{put}; echo $DKVCTL_LEASE'").stdout
    equal(keys("KEY"), {"KEY": "VALUE"})
    shell("dkvctl lease revoke --yes " + lease)
    equal(keys("KEY"), {})


def test_counters_sessions_and_ranges() -> None:
    equal(shell(recipe("counters"), NOW="2030-01-01T23:00Z").stdout, "10\n9\none is reserved\n1\n")
    shell(recipe("order") * 3, 4)
    equal((keys("stock/"), keys("sold/")), ({"stock/42": "5"}, {"sold/42": "4"}))
    shell(recipe("sessions"))
    equal(keys("sessions/"), {"sessions/abc": '{"cart":[42]}'})
    shell(recipe("sessions", "keep sessions/abc", "keep sessions/gone"), 3)
    names = ["reports/2027-02-01", "reports/2027-01-31", "reports/2026-12-31"]
    shell(" && ".join(f"dkvctl put {name} x" for name in names))
    equal(shell(recipe("ranges")).stdout.split(), [*names, names[1], "2"])
    equal(sorted(keys("reports/"), reverse=True), names[:2])
    shell(recipe("events") * 2)
    equal(list(keys("events/").values()), ["order 7 paid"])


def test_a_failed_export_leaves_the_old_files():
    Path(".env").write_text("PORT=5432\n")
    shell(recipe("settings"))
    assert is_private("shop.env", "shop.json")
    before = contents("shop.env", "shop.json")
    equal((before[0], json.loads(before[1])), (b"PORT=5432\n", {"PORT": 5432}))
    shell("! (" + recipe("settings", "shop/ >", "shpo/ >") + ")")
    shell("dkvctl put shop/PORT/folder 1")
    equal(shell(recipe("settings"), 1).stderr.count("shop/PORT"), 2)
    equal(contents("shop.env", "shop.json"), before)


def test_etcdctl_administers_only_as_root():
    client = bundle("client", "--all", "etcdctl")
    login = re.search(r'--user (".*")', recipe("root"))[1]
    # etcdctl refuses a flag whose variable is set.
    defrag = "env -u ETCDCTL_COMMAND_TIMEOUT " + recipe("defrag")
    for line in "etcdctl user list", "etcdctl snapshot save etcd.backup", defrag:
        assert "permission denied" in shell(f"{client}! {line}").stderr
        shell(client + line.replace("etcdctl", "etcdctl --user " + login))
    shell(client + recipe("root"))
    shell(f"{client}ETCDCTL_USER={login} etcdctl user list")
    assert "authentication failed" in shell(client + "! " + recipe("root", "$(cat prod/root.token)", "x")).stderr


def test_a_failed_backup_leaves_the_last_one():
    shell(recipe("token"))
    shell(recipe("token"), 2)
    shell(recipe("pipe"))
    assert is_private("backups.token", "dkv.backup.gz")
    shell("gzip -dk dkv.backup.gz && dkvctl snapshot verify dkv.backup")
    before = contents("dkv.backup.gz")
    shell(recipe("pipe", "backups.token", "backup.token"), 2)
    equal(contents("dkv.backup.gz"), before)
    shell(bundle("client", "--all", "etcdctl") +
          'etcdctl --user "backups:$(cat backups.token)" snapshot save etcd.backup')


def test_a_second_run_keeps_the_token_of_prometheus() -> None:
    script = recipe("scrape-token", "chown prometheus", f"chown {os.getuid()}")
    shell(script)
    before = contents("dkv.token")
    assert before[0].startswith(b"dkv_") and is_private("dkv.token")
    shell(script, 2)
    equal(contents("dkv.token"), before)


def test_a_key_comes_back_from_a_fetched_backup():
    shell("dkvctl put shop/db/host db1 && dkvctl snapshot save remote.backup")
    shell("dkvctl put shop/db/host wrong && dkvctl put shop/db/port 1")
    shell(recipe("fetch", "FILE", "remote.backup"))
    shell(recipe("fetch", "FILE", "missing.backup"), 1)
    assert is_private("dkv.backup")
    shell(recipe("get-back", "db/host", "db/hots"), 1)
    assert "no terminal to ask" in shell(recipe("get-back"), 2).stderr
    assert "db1" in shell(recipe("get-back", "apply", "apply --yes")).stdout
    equal(keys("shop/db/"), {"shop/db/host": "db1", "shop/db/port": "1"})


def test_a_second_run_keeps_the_key_of_the_archive():
    script = recipe("key", "/etc/dkv/", "").replace("-o dkv", f"-o {os.getuid()}")
    shell(script)
    [key] = contents("archive.key")
    assert re.fullmatch(rb"[0-9a-f]{64}\n", key), key
    shell(script)
    equal(contents("archive.key"), [key])


def main():
    os.chdir(WORK)
    os.umask(0o022)
    for name, script in PROGRAMS.items():
        Path(name).write_text(f"#!/bin/sh\n{script}\n")
        Path(name).chmod(0o700)
    Path("dkvctl").symlink_to(os.path.abspath(DKVCTL))
    os.environ.update(PATH=f"{WORK}:{os.environ['PATH']}", TMPDIR=WORK, DKVCTL_TIMEOUT=f"{PATIENCE_S}s",
                      ETCDCTL_DIAL_TIMEOUT=f"{PATIENCE_S}s", ETCDCTL_COMMAND_TIMEOUT=f"{PATIENCE_S}s")
    init(THREE[0])
    install("n1")
    await_voters(1)
    os.environ["DKVCTL_CONFIG"] = WORK + "/prod/admin.conf"
    tap = Tap()
    for test in tests_of(dict(globals())):
        tap.run(test)
    tap.run(equal, UNUSED, set(), name="every marked recipe has run")
    tap.finish()


main()
