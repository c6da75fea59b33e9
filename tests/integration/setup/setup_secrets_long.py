"""Secrets move only forward on every target, with files of 0.5, with edits, and with wrong clocks."""
# needs: plugin:lmdb
# stages: full:gcc full:asan
import hashlib
import json
import os
import re
import shutil
from pathlib import Path

from bundles import (DKVCTL, DKVD, HOSTS, THREE, admin, attempt, await_voters, bundle, bundle_exits, init, install,
                     plan, refused, rotate_ca, run, run_tests, setup_command, start, start_three, stop)
from clocks import DAY_S, shifted_clock
from nodes import equal, wait_for
from secrets_lib import (answer_to, archive_flag, lose_machines, records, restore_directory, status_text, text,
                         write_and_flush)


def secrets_of(place):
    token = "root.token" if Path(place, "cluster.json").exists() else "token"
    return text(place, token), text(place, "archive.key").split()


def rotate_both():
    bundle("rotate-token")
    bundle("rotate-archive-key")
    return secrets_of("prod")


def force_rotation_of_ca(*names, **options):
    for _ in range(5):
        bundle_exits(0, "", "rotate-ca", "--force", "--timeout=200ms", **options)
        for name in names:
            run(*setup_command(name))


def renew_with_high_serial():
    Path("prod/cluster.json").write_text(json.dumps(plan() | {"serial": plan()["serial"] + DAY_S}))
    bundle("renew")


def remove_lineages():
    """Leaves all files as release 0.5 writes them."""
    for path in Path().rglob("*.lineage"):
        path.unlink()
    for path in Path().rglob("*.bundle"):
        body = re.sub(r"(file tls/crl.pem )(\d+)\n((?:#.*\n)*)", lambda m: f"{m[1]}{int(m[2]) - len(m[3])}\n",
                      text(path).rpartition("sha256 ")[0])
        path.write_text(f"{body}sha256 {hashlib.sha256(body.encode()).hexdigest()}\n")


def test_rotations_of_release_0_5_hold_and_reach_a_node_that_missed_them():
    init(*THREE, archive_flag())
    shutil.copytree("prod", "backup")
    for name in ("n1", "n3"):
        run(*setup_command(name))
    Path("prod/root.token").write_text(run(DKVD, "--make-token"))
    Path("prod/archive.key").write_text(os.urandom(32).hex() + "\n" + text("prod/archive.key"))
    bundle("renew")
    run(*setup_command("n1"))
    force_rotation_of_ca()
    remove_lineages()
    newest = secrets_of("prod")
    bundle("renew")
    run(*setup_command("n3"), "--keep-data")
    restore_directory("backup")
    renew_with_high_serial()
    assert "outdated root token" in attempt(*setup_command("n1")).stderr
    equal([secrets_of("n1/etc/dkv"), secrets_of("n3/etc/dkv")], [newest] * 2)


def test_a_directory_that_0_5_has_rebuilt_takes_no_token_from_a_node_that_was_off():
    init(*THREE)
    for name in ("n2", "n3"):
        run(*setup_command(name))
    bundle("rotate-token")
    run(*setup_command("n1"))
    token = text("prod/root.token")
    shutil.rmtree("prod")
    bundle("rotate-ca", *records("n1", "n2", "n3"))
    remove_lineages()
    bundle("sync", *records("n1"))
    run(*setup_command("n2"))
    equal(text("n2/etc/dkv/token"), token)
    force_rotation_of_ca()
    run(*setup_command("n3"), "--keep-data")
    bundle("sync", *records("n3"))
    equal([text("n3/etc/dkv/token"), text("prod/root.token")], [token] * 2)


def test_a_directory_from_before_the_archive_or_its_credentials_gets_them():
    Path("s3").write_text("[default]\naws_access_key_id = id\naws_secret_access_key = secret\n")
    init(THREE[0])
    shutil.copytree("prod", "no-archive")
    bundle("renew", archive_flag())
    shutil.copytree("prod", "no-credentials")
    bundle("renew", "--archive-credentials=s3")
    run(*setup_command("n1"))
    conf = text("n1/etc/dkv/dkv.conf")
    restore_directory("no-archive")
    renew_with_high_serial()
    refused(65, "would turn the archive off", *setup_command("n1"))
    for backup in ("no-archive", "no-credentials"):
        restore_directory(backup)
        bundle("sync", *records("n1"))
        run(*setup_command("n1"))
        equal([text("n1/etc/dkv/dkv.conf"), text("prod/archive.credentials")], [conf, text("s3")])


def test_sync_warns_before_it_retires_a_token_that_may_be_newer():
    init(THREE[0])
    shutil.copytree("prod", "backup")
    bundle("rotate-token")
    run(*setup_command("n1"))
    restore_directory("backup")
    bundle("rotate-token")
    bundle_exits(0, "never had the nodes' root token", "sync", *records("n1"))


def test_status_warns_if_only_an_outdated_follower_answers():
    start_three(archive_flag())
    admin("leader", "transfer", "n1")
    write_and_flush("first")
    Path("n1/etc/dkv/token").write_text(run(DKVD, "--make-token"))
    install("n1")
    wait_for(lambda: "may not recover the archive: the leader has not told" in status_text())


def test_a_node_misses_all_rotations_of_a_machine_whose_clock_is_behind():
    init(*THREE, archive_flag())
    for name in ("n1", "n2", "n3"):
        run(*setup_command(name))
    shutil.copytree("prod", "backup")
    rotate_both()
    force_rotation_of_ca("n1", "n2", env=shifted_clock(-DAY_S // 2))
    newest = rotate_both()
    run(*setup_command("n2"))
    restore_directory("backup")
    renew_with_high_serial()
    refused(65, "would undo a rotation", *setup_command("n1"), "--keep-data")
    refused(1, "from before a rotation", DKVCTL, "bundle", "sync", "--dir=prod", *records("n1"))
    run(*setup_command("n3"))
    shutil.rmtree("prod")
    bundle_exits(0, "Step 1", "rotate-ca", *records("n2", "n3", "n1"))
    for name in ("n1", "n2", "n3"):
        run(*setup_command(name), "--keep-data")
        equal(secrets_of(name + "/etc/dkv"), newest)


def test_a_restored_directory_rotates_again():
    init(THREE[0], archive_flag())
    shutil.copytree("prod", "backup")
    _, lost_keys = rotate_both()
    run(*setup_command("n1"))
    restore_directory("backup")
    token, keys = rotate_both()
    assert "lacks a key" in attempt(*setup_command("n1")).stderr
    bundle("sync", *records("n1"))
    equal([secrets_of("n1/etc/dkv"), secrets_of("prod")], [(token, keys + lost_keys[:1])] * 2)


def test_edits_on_a_node_outlast_a_setup_and_reach_a_rebuilt_directory():
    init(THREE[0], archive_flag())
    run(*setup_command("n1"))
    Path("n1/etc/dkv/token").write_text(run(DKVD, "--make-token"))
    Path("n1/etc/dkv/archive.key").write_text(os.urandom(32).hex().upper() + "\r\n" + text("prod/archive.key"))
    edited = secrets_of("n1/etc/dkv")
    rebuild, record = (DKVCTL, "bundle", "rotate-ca", "--yes"), text(*records("n1"))
    run(*rebuild, "--dir=beside", *records("n1"))
    run(*rebuild, "--dir=piped", "-", input=record + text("n1/etc/dkv/archive.key"))
    equal(secrets_of("piped")[1], edited[1])
    assert "by hand" in attempt(*rebuild, "--dir=without", "-", input=record).stderr
    assert "only archive.key" in attempt(*rebuild, "--dir=bad", "-", input=record + "other").stderr
    run(*setup_command("n1"))
    Path("n1/etc/dkv/archive.key").write_text("corrupted")
    run(*setup_command("n1"))
    equal([secrets_of("beside"), secrets_of("n1/etc/dkv")], [edited] * 2)


def test_a_lost_key_file_comes_back_with_a_key_that_the_node_has_dropped():
    init(THREE[0], archive_flag())
    run(*setup_command("n1"))
    keys = [os.urandom(32).hex(), *secrets_of("prod")[1]]
    Path("n1/etc/dkv/archive.key").write_text(keys[0])
    os.remove("prod/archive.key")
    refused(1, "cannot read prod/archive.key", DKVCTL, "bundle", "renew", "--dir=prod", archive_flag())
    bundle("sync", *records("n1"))
    equal(secrets_of("prod")[1], keys)


def test_credentials_move_forward():
    for name in ("old", "new"):
        Path(name).write_text(f"[default]\naws_access_key_id = id\naws_secret_access_key = {name}\n")
    init(THREE[0], archive_flag(), "--archive-credentials=old")
    shutil.copytree("prod", "backup")
    bundle("renew", "--archive-credentials=new")
    install("n1")
    write_and_flush("first")
    assert "may not recover" not in status_text()
    restore_directory("backup")
    wait_for(lambda: "other credentials" in status_text())
    renew_with_high_serial()
    assert "outdated credentials" in attempt(*setup_command("n1")).stderr
    equal(text("n1/etc/dkv/archive.credentials"), text("new"))


def test_a_full_or_malformed_key_file_is_refused():
    rotate = (DKVCTL, "bundle", "rotate-archive-key", "--dir=prod")
    init(THREE[0])
    refused(1, "has no archive", *rotate)
    refused(2, "add --archive", DKVCTL, "bundle", "renew", "--dir=prod", "--archive-region=eu")
    bundle_exits(0, "Then restart the nodes one at a time", "renew", archive_flag())
    bundle_exits(0, "no node restarts", "renew")
    Path("prod/archive.key").write_text("".join(f"{i:064x}\n" for i in range(63)))
    run(*rotate)
    run(*setup_command("n1"))
    refused(9, "is full", *rotate)
    Path("prod/archive.key").write_text("password\n")
    refused(1, "archive.key: line 1", *rotate)


def test_an_archive_of_conf_d_moves_into_the_bundles():
    flag, key = archive_flag(), os.urandom(32).hex()
    init(THREE[0])
    os.makedirs("n1/etc/dkv/conf.d")
    Path("n1/etc/dkv/archive.key").write_text(key)
    os.chmod("n1/etc/dkv/archive.key", 0o600)
    Path("n1/etc/dkv/conf.d/archive.conf").write_text(
        f"[archive]\nurl = {flag.partition('=')[2]}\nkey_file = {Path.cwd()}/n1/etc/dkv/archive.key\n")
    install("n1")
    write_and_flush("first")
    assert "lacks the archive's URL" in status_text()
    bundle("renew", flag)
    install("n1")
    assert f'"dkvctl bundle sync --dir {Path("prod").resolve()}"' in status_text()
    bundle("sync", *records("n1"))
    assert "may not recover" not in status_text()
    lose_machines("n1")
    install("n1")
    equal(admin("get", "first"), "v")


def test_status_names_a_retired_ca_and_a_missing_bundle():
    init(THREE[0], archive_flag())
    install("n1")
    write_and_flush("first")
    bundle("rotate-ca")
    shutil.copytree("prod", "backup")
    assert "may not recover" not in status_text()
    install("n1")
    rotate_ca()
    os.remove("prod/n1.bundle")
    assert "n1.bundle may not recover the archive: it is missing" in status_text()
    restore_directory("backup")
    assert "it has a retired CA" in status_text()


def test_a_container_remembers_its_secrets_across_a_restart():
    def restart():
        shutil.rmtree("n1/etc", ignore_errors=True)
        return attempt(*setup_command("n1", "prod/compose/n1/node.bundle"), "--any-host", "--keep-data")

    init("--target=compose", archive_flag())
    shutil.copytree("prod", "backup")
    equal(restart().returncode, 0)
    token, keys = rotate_both()
    run(*setup_command("n1", "prod/compose/n1/node.bundle"))
    assert not re.search(f"PRIVATE KEY|{token}", text("n1/var/lib/dkv/SETUP"))
    restore_directory("backup")
    result = restart()
    assert result.returncode == 65 and "rotate-token" in result.stderr, result
    bundle("rotate-token")
    equal(restart().returncode, 0)
    bundle("sync", *records("n1"))
    equal([secrets_of("n1/etc/dkv"), secrets_of("prod")], [(text("prod/root.token"), keys)] * 2)
    force_rotation_of_ca()
    equal(restart().returncode, 0)
    restore_directory("backup")
    assert "would undo a rotation" in restart().stderr


def test_a_node_starts_beside_the_record_of_a_container():
    init(THREE[0])
    run(*setup_command("n1"), "--any-host", "--keep-data")
    start("n1")
    admin("put", "first", "v")


def applied_secrets():
    return json.dumps({"items": [{"metadata": {"name": re.search(r"name: (\S+)", secret)[1]},
                                  "data": dict(re.findall(r"^  (\S+): (\S{40,})$", secret, re.M))}
                                 for secret in text("prod/secrets.yaml").split("---\n")[1:]]})


def test_the_printed_steps_for_kubernetes_take_nothing_back():
    run(DKVCTL, "init", "--dir=prod", "--target=kubernetes", "dkv-0")
    shutil.copytree("prod", "backup")
    bundle_exits(1, "bundle sync", "rotate-archive-key")
    bundle_exits(1, "lacks the Secrets", "sync", "-", input="")
    bundle_exits(0, "/prod - &&\n  kubectl apply", "renew", "--archive-credentials=-",
                 input="[default]\naws_secret_access_key = secret\n")
    first, newest = applied_secrets(), rotate_both()
    bundle_exits(0, "", "sync", "-", input=first)
    equal(secrets_of("prod"), newest)
    applied = applied_secrets()
    restore_directory("backup")
    bundle_exits(0, "newer root token", "sync", "-", input=applied)
    run(DKVCTL, "bundle", "rotate-ca", "--dir=rebuilt", "--target=kubernetes", "--yes", "-", input=applied_secrets())
    equal([secrets_of("prod"), secrets_of("rebuilt")], [newest] * 2)


def test_a_node_without_its_new_bundle_refuses_the_old_token_and_loses_nothing_as_leader():
    start_three(archive_flag())
    write_and_flush("first")
    leaked = text("prod/root.token")
    stop("n3")
    rotate_both()
    install("n1", "n2")
    write_and_flush("second")
    start("n3")
    wait_for(lambda: answer_to(HOSTS[2], leaked) == 401)
    wait_for(lambda: "n3 has a retired root token" in status_text())
    admin("leader", "transfer", "n3")
    admin("put", "third", "v")
    attempt(DKVCTL, "--config=prod/admin.conf", "archive", "flush", "--timeout=3s")
    install("n3")
    await_voters(3)
    write_and_flush("fourth")
    lose_machines("n1", "n2", "n3")
    install("n1", "n2", "n3")
    equal([admin("get", key) for key in ("first", "second", "third", "fourth")], ["v"] * 4)


run_tests(globals())
