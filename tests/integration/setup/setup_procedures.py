"""Draws sequences of an operator's procedures, each of which ends with the loss of all nodes.

The directory then recovers every flushed write, unless `dkvctl status` has said that it may not, and no
retired secret is accepted.  TEST_SEEDS lists the seeds, and TEST_STEPS gives the length of a sequence.
"""
# needs: plugin:lmdb
# stages: full:gcc
import json
import os
import random
import shutil
import signal
from pathlib import Path

from bundles import (DKVCTL, DKVD, HOSTS, admin, attempt, await_voters, bundle, in_own_directory, install, plan, run,
                     running, setup_command, start, start_three, stop)
from nodes import Tap, equal, note, wait_for
from secrets_lib import (answer_to, archive_flag, lose_machines, records, restore_directory, status_text, text,
                         write_and_flush)

NAMES = ("n1", "n2", "n3")


class Operator:
    """Follows the manual and the commands' advice, and knows which secrets the nodes must have."""

    def __init__(self, seed):
        self.random = random.Random(seed)
        self.copies, self.backups, self.snapshots, self.retired_clients = 0, [], [], []
        start_three(archive_flag())
        self.tokens, self.keys = [text("prod/root.token")], text("prod/archive.key").split()
        self.written = {"first"}
        write_and_flush("first")
        self.save_snapshot()
        self.back_up_directory()

    def new_name(self, prefix):
        self.copies += 1
        return f"{prefix}{self.copies}"

    def check_files(self):
        equal(len(set(self.tokens + self.keys)), len(self.tokens + self.keys))
        for name in running:
            keys = text(name, "etc/dkv/archive.key").split()
            equal((text(name, "etc/dkv/token"), keys[0], set(keys)), (self.tokens[-1], self.keys[-1], set(self.keys)))

    def install(self):
        install(*self.random.sample(sorted(running), len(running)))
        self.check_files()
        for name in running:
            wait_for(lambda: answer_to(HOSTS[NAMES.index(name)], self.tokens[-1]) == 200, name + " to serve")

    def issue_client(self):
        name = self.new_name("client")
        bundle("client", "--all", name)
        shutil.copytree("prod/clients/" + name, name)
        wait_for(lambda: answer_to(HOSTS[NAMES.index(min(running))], client=name) == 200, name + " to be served")
        return name

    def back_up_directory(self):
        self.backups.append(shutil.copytree("prod", self.new_name("backup")))

    def save_snapshot(self):
        self.snapshots.append((self.new_name("snapshot"), set(self.written)))
        admin("snapshot", "save", self.snapshots[-1][0])

    def restore_snapshot(self):
        path, written = self.random.choice(self.snapshots)
        admin("snapshot", "restore", path)
        self.written = set(written)

    def renew(self):
        if plan().get("rotation"):
            return self.take_step_of_ca()
        bundle("renew")
        self.install()

    def rotate_token(self):
        bundle("rotate-token")
        self.tokens.append(text("prod/root.token"))
        self.install()

    def rotate_token_by_hand(self):
        self.finish_rotation()
        self.tokens.append(run(DKVD, "--make-token"))
        Path("prod/root.token").write_text(self.tokens[-1])
        self.renew()

    def rotate_key(self):
        bundle("rotate-archive-key")
        self.keys.append(text("prod/archive.key").split()[0])
        self.install()

    def rotate_key_by_hand(self):
        self.keys.append(self.random.randbytes(32).hex())
        for keys in (self.keys[-2::-1] + self.keys[-1:], self.keys[::-1]):
            for name in running:
                Path("keys").write_text("\n".join(keys) + "\n")
                os.chmod("keys", 0o600)
                os.replace("keys", name + "/etc/dkv/archive.key")
        Path("prod/archive.key").write_text("\n".join(keys) + "\n")

    def take_step_of_ca(self):
        needs_force = len(running) < len(NAMES) or not plan().get("rotation") or bool(self.retired_clients)
        bundle("rotate-ca", *["--force"] * needs_force)
        self.install()

    def finish_rotation(self):
        while plan().get("rotation"):
            self.take_step_of_ca()

    def rotate_ca(self):
        self.finish_rotation()
        self.retired_clients.append(self.issue_client())
        self.take_step_of_ca()
        self.finish_rotation()

    def revoke_client(self):
        self.retired_clients.append(self.issue_client())
        bundle("revoke", self.retired_clients[-1])

    def switch_node_off_or_on(self):
        if len(running) == len(NAMES):
            return stop(self.random.choice(NAMES))
        name, = set(NAMES) - set(running)
        bundle("sync", *records(*running))
        run(*setup_command(name), "--keep-data")
        start(name)
        await_voters(len(NAMES))
        self.install()

    def lose_directory(self):
        shutil.rmtree("prod")
        bundle("rotate-ca", *records(*self.random.sample(NAMES, len(NAMES))))
        self.install()

    def install_old_directory(self):
        serial = plan()["serial"]
        restore_directory(self.random.choice(self.backups))
        # Serials follow the clock, which this test outruns. A lower one is refused whatever its secrets are.
        Path("prod/cluster.json").write_text(json.dumps(plan() | {"serial": serial}))
        attempt(DKVCTL, "bundle", "renew", "--dir=prod")
        for name, process in running.items():
            attempt(*setup_command(name), "--keep-data")
            process.send_signal(signal.SIGHUP)
        self.check_files()

    def update_directory(self):
        result = attempt(DKVCTL, "bundle", "sync", "--dir=prod", *records(*running))
        if "from before a rotation" in result.stderr:
            return self.lose_directory()
        equal(result.returncode, 0, result)
        self.install()

    def restore_directory(self):
        self.install_old_directory()
        self.update_directory()

    def draw_procedure(self):
        procedure = self.random.choice([
            self.rotate_token, self.rotate_token_by_hand, self.rotate_key, self.rotate_key_by_hand, self.rotate_ca,
            self.take_step_of_ca, self.renew, self.revoke_client, self.restore_directory, self.restore_directory,
            self.lose_directory, self.switch_node_off_or_on, self.switch_node_off_or_on, self.restore_snapshot])
        note(procedure.__name__)
        procedure()
        key = self.new_name("key")
        write_and_flush(key)
        self.written.add(key)
        self.random.choice([self.back_up_directory, self.save_snapshot])()

    def lose_all_nodes(self, has_old_directory):
        """A warning is followed, so that every run shows a recovery."""
        if has_old_directory:
            note("install_old_directory")
            self.install_old_directory()
        if "may not recover" in (said := status_text()) or "Cluster prod" not in said:
            note("status has warned or failed")
            self.update_directory()
            wait_for(lambda: "may not recover" not in status_text())
        lose_machines(*NAMES)
        install(*NAMES)

    def check_recovery(self):
        equal(set(admin("list").split()), self.written)
        for host in HOSTS:
            wait_for(lambda: answer_to(host, self.tokens[-1]) == 200)
            for token in self.tokens[:-1]:
                equal(wait_for(lambda: (answer := answer_to(host, token)) != 503 and answer), 401)
            for client in self.retired_clients:
                assert answer_to(host, client=client) != 200, client


def run_seed(seed):
    operator = Operator(seed)
    for _ in range(int(os.environ.get("TEST_STEPS", 8))):
        operator.draw_procedure()
    operator.lose_all_nodes(has_old_directory=operator.random.random() < 0.5)
    operator.check_recovery()


def run_with_outdated_directory(rotate):
    """A few seeds may never draw a run that only the warning saves."""
    operator = Operator(0)
    rotate(operator)
    write_and_flush("first")
    operator.lose_all_nodes(has_old_directory=True)
    operator.check_recovery()


tap = Tap()
for rotation in Operator.rotate_token, Operator.rotate_key:
    tap.run(in_own_directory, lambda: run_with_outdated_directory(rotation), name=rotation.__name__)
for word in os.environ.get("TEST_SEEDS", "1 2 3 4").split():
    tap.run(in_own_directory, lambda: run_seed(int(word)), name=f"seed {word}")
tap.finish()
