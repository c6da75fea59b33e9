"""No bundle or directory takes a secret back, or drops a key of the archive."""
# needs: plugin:lmdb
import json
import os
import shutil
from pathlib import Path

from bundles import DKVCTL, HOSTS, THREE, admin, attempt, bundle, init, install, refused, run, run_tests, setup_command
from nodes import equal, wait_for
from secrets_lib import (answer_to, archive_flag, get, lose_machines, records, restore_directory, status_text, text,
                         write_and_flush)

WARNING = "may not recover the archive"


def test_a_restored_directory_takes_nothing_back():
    init(THREE[0], archive_flag())
    shutil.copytree("prod", "backup")
    bundle("rotate-token")
    bundle("rotate-archive-key")
    token, keys = text("prod/root.token"), text("prod/archive.key")
    equal(keys.split()[1:], text("backup/archive.key").split())
    run(*setup_command("n1"))
    restore_directory("backup")
    refused(65, "bundle sync", *setup_command("n1"))
    for _ in range(2):
        bundle("renew")
    for _ in range(2):
        said = attempt(*setup_command("n1")).stderr
        assert "outdated root token" in said and "outdated archive key" in said, said
        equal([text("n1/etc/dkv/token"), text("n1/etc/dkv/archive.key")], [token, keys])
    bundle("sync", *records("n1"))
    equal([text("prod/root.token"), text("prod/archive.key")], [token, keys])
    assert "outdated" not in attempt(*setup_command("n1")).stderr
    shutil.copy("backup/root.token", "prod")
    assert "has a retired root token" in attempt(DKVCTL, "bundle", "renew", "--dir=prod").stderr


def has_replicated_a_revocation():
    status, body = get(HOSTS[0], "/certificates", text("prod/root.token"))
    return status == 200 and json.loads(body)["revoked"] and json.loads(body)["replicated"]


def test_status_warns_until_the_bundles_recover_and_no_recovery_revives_a_token():
    init(THREE[0], archive_flag())
    install("n1")
    write_and_flush("first")
    assert WARNING not in status_text()
    Path("n1/etc/dkv/archive.key").write_text(os.urandom(32).hex() + "\n" + text("prod/archive.key"))
    write_and_flush("second")
    wait_for(lambda: "lacks a key that the nodes have" in status_text())
    shutil.copy("n1/etc/dkv/archive.key", "prod")
    assert "lacks a key of archive.key" in status_text()
    bundle("renew")
    assert WARNING not in status_text()

    shutil.copytree("prod", "backup")
    bundle("rotate-token")
    install("n1")
    wait_for(has_replicated_a_revocation)
    write_and_flush("third")
    lose_machines("n1")
    restore_directory("backup")
    install("n1")
    wait_for(lambda: answer_to(HOSTS[0], text("prod/root.token")) == 401)
    assert "is outdated" in status_text()
    bundle("rotate-token")
    install("n1")
    equal(admin("get", "third"), "v")


run_tests(globals())
