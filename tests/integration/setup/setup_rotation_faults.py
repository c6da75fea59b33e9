"""The CA is rotated under load, with kills, without its key or directory, and after it has expired."""
# needs: strace plugin:lmdb
# stages: full:gcc full:asan
import itertools
import os
import shutil
import signal
from pathlib import Path

from bundles import (DKVCTL, ETCD, HTTP, PEER, THREE, Load, admin, attempt, await_voters, bundle, bundle_exits,
                     context_of, install, is_refused, plan, refused, rotate_ca, run, run_tests, running, setup_command,
                     start, start_three, stop)
from clocks import DAY_S, shifted_clock
from nodes import equal, note, wait_for

ROTATE = (DKVCTL, "bundle", "rotate-ca", "--dir=prod", "--yes")
INSTALLED = [f"n{i}/etc/dkv/installed.bundle" for i in (1, 2, 3)]
# LeakSanitizer does not work under ptrace.
WRAPPED = os.environ | {"ASAN_OPTIONS": "detect_leaks=0"}


def killed_at(rename, *command):
    return attempt("strace", "-o", "/dev/null", "-e", f"inject=/^rename:signal=KILL:when={rename}", *command,
                   env=WRAPPED).returncode == -signal.SIGKILL


def under_load(scenario, *flags):
    start_three(*flags)
    bundle("client", "app", "allow read load/", "allow write load/")
    old_ca = Path("prod/ca/ca.pem").read_text()
    with Load("app") as load:
        wait_for(lambda: "app" in admin("certificates"))
        scenario(load)
        load.await_progress()
    note(f"{2 * sum(load.written.values())} requests")
    for name in list(running):
        assert old_ca not in Path(name, "etc/dkv/tls/ca.pem").read_text()
        stop(name)
    install("n1", "n2", "n3")
    for host, count in load.written.items():
        equal(admin("get", "load/" + host), str(count))
    admin("status")


def take_step_with_kills(step, *operands):
    """Each kill starts from the same directory.  The rotation goes on from the last one."""
    shutil.copytree("prod", f"before{step}")
    for rename in itertools.count(1):
        os.rename("prod", f"repeated{step}.{rename}")
        shutil.copytree(f"before{step}", "prod")
        if not killed_at(rename, *ROTATE, *operands):
            break
        wait_for(lambda: f"Step {step}" in attempt(*ROTATE, *operands, "--timeout=500ms").stdout)
        equal(Path("prod/ca/ca.pem").read_text().count("BEGIN"), 1 if step == 4 else 2)
        shutil.copytree("n1/etc", "trial/etc", dirs_exist_ok=True)
        run(*setup_command("trial", "prod/n1.bundle"))
    shutil.rmtree("prod")
    os.rename(f"repeated{step}.{rename}", "prod")
    equal(plan()["rotation"], step)
    note(f"step {step}: {rename - 1} kills")


def install_with_kills(load):
    for rename in itertools.count(1):
        if not killed_at(rename, *setup_command("n1")):
            break
        running["n1"].send_signal(signal.SIGHUP)
        load.await_progress()
    install(*running)


def test_each_step_is_killed_at_each_rename():
    def scenario(load):
        for step in (1, 2, 3, 4):
            # The nodes do not change meanwhile, and the many commands need the processors.
            load.pause_s = 0.5
            take_step_with_kills(step)
            load.pause_s = 0
            if step == 2:
                load.reload()
            else:
                install_with_kills(load)
            shutil.copytree("prod", f"probe{step}")
            wait_for(lambda: attempt(*ROTATE[:3], "--yes", f"--dir=probe{step}").returncode == 0, "all to follow")
        assert "complete" in bundle("rotate-ca")
    under_load(scenario)


def test_the_key_is_lost():
    def scenario(load):
        bundle("client", "--all", "stolen")
        os.remove("prod/ca/ca.key")
        bundle_exits(1, "rotate-ca", "renew")
        bundle("revoke", "stolen")
        assert is_refused(context_of("stolen"), "127.0.0.1")
        rotate_ca(load)
    under_load(scenario)


def test_the_directory_is_lost_and_again_during_the_rotation():
    def scenario(load):
        shutil.rmtree("prod")
        os.mkdir("prod")
        take_step_with_kills(1, *INSTALLED)
        install("n2")
        shutil.rmtree("prod")
        rotate_ca(load, operands=INSTALLED)
    os.mkdir("archive")
    under_load(scenario, f"--archive=file://{Path.cwd()}/archive")
    admin("archive", "flush")
    equal(attempt(DKVCTL, "--config=prod/clients/app/dkvctl.conf", "put", "other", "x").returncode, 8)


def test_a_node_misses_the_whole_rotation():
    start_three()
    admin("put", "hello", "world")
    stop("n3")
    wait_for(lambda: "unreachable" in admin("members"))
    for _ in range(4):
        bundle("rotate-ca", "--force")
        install(*running)
        bundle_exits(4, "node n3", "rotate-ca", "--timeout=1s")
    refused(65, "missed a rotation", *setup_command("n3"))
    run(*setup_command("n3"), "--keep-data")
    start("n3")
    await_voters(3)
    assert "complete" in bundle("rotate-ca")
    equal(admin("get", "hello"), "world")


def test_the_ca_has_expired():
    def days_ago(days, *command):
        return attempt(*command, env=shifted_clock(-days * DAY_S))

    days_ago(3660, DKVCTL, "init", "--dir=prod", f"--http-port={HTTP}", f"--etcd-port={ETCD}", f"--peer-port={PEER}",
             *THREE)
    for name in ("n1", "n2", "n3"):
        equal(days_ago(3660, *setup_command(name)).returncode, 0)
    assert "gains no time" in days_ago(100, DKVCTL, "bundle", "renew", "--dir=prod").stderr
    refused(1, "the CA expired", DKVCTL, "bundle", "add", "--dir=prod", "n4=127.0.0.4")
    bundle("rotate-ca")
    install("n1", "n2", "n3")
    admin("put", "hello", "world")
    rotate_ca()
    admin("status")


run_tests(globals())
