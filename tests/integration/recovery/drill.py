"""The recovery drill: a cluster suffers two losses, and the operator follows the advice of status and the guide.

It crosses each set-up with each first loss. A seed decides the second loss and the details of both. Without
arguments, a sample runs, or with TEST_FULL all combinations. Words run those whose names have one of them, such as
"moved,3,tls,tokens,archive,bare,majority" or ",majority". RELEASE and GUIDE name another release and its guide.
"""
# needs: plugin:lmdb plugin:tls namespace:mount namespace:net
# stages: gcc full:asan
# order: first
import itertools
import json
import os
import random
import re
import shutil
import subprocess
import sys
import tempfile
import traceback
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

from drill_operator import Operator
from drill_site import DKVCTL, BundledSite, HandWrittenSite, run, until_done, write
from nodes import WORK, Tap, end_strictly, equal, is_sanitized, wait_for

LOSSES = "stopped", "minority", "majority", "disks", "disks+machine", "volume"
SAMPLE = 12
SEED = os.environ.get("TEST_SEED", "1")


class Setup(NamedTuple):
    files: str
    size: int
    tls: bool
    tokens: bool
    archive: bool
    asked: str

    def __str__(self):
        features = [name for name in ("tls", "tokens", "archive") if getattr(self, name)]
        return ",".join([self.files, str(self.size), *features, self.asked])

    def exists(self):
        """Bundles always have TLS and tokens, and the only node cannot be replaced."""
        return self.files == "hand-written" or self.tls and self.tokens and (self.files, self.size) != ("replaced", 1)

    def losses(self):
        return LOSSES if self.size > 1 else ("stopped", "disks", "volume")


def combinations():
    setups = itertools.starmap(Setup, itertools.product(
        ("hand-written", "bundles", "moved", "replaced", "revoked"), (1, 3, 5), *[(False, True)] * 3,
        ("bare", "admin.conf")))
    return {f"{setup},{loss}": (setup, loss) for setup in setups if setup.exists() for loss in setup.losses()}


def sample_of(all_combinations):
    """Each choice is the combination with the most pairs of values that the sample still lacks."""
    pairs = {name: set(itertools.combinations(enumerate([*setup, loss]), 2))
             for name, (setup, loss) in all_combinations.items()}
    names, covered, sample = random.Random(SEED).sample(list(pairs), len(pairs)), set(), []
    for _ in range(SAMPLE):
        sample.append(max(names, key=lambda name: len(pairs[name] - covered)))
        names.remove(sample[-1])
        covered |= pairs[sample[-1]]
    return sample


def say(text):
    print(text.strip(), flush=True)


def keys_in(export):
    records = [record for record in map(json.loads, export.splitlines()) if "key" in record]
    assert all(record["value"] == "value of " + record["key"] for record in records), export
    return {record["key"] for record in records}


def keys_of_backup(path):
    return keys_in(run(DKVCTL, "snapshot", "export", path, codes=(0, 3)))


def scheduled_backups(directory):
    return directory.glob("*-r*[0-9].backup")


def revision_in_name(path):
    return int(path.stem.rpartition("-r")[2])


def copy_newest_backup(source, target):
    """Returns False if a node has removed that file meanwhile."""
    try:
        for path in sorted(scheduled_backups(source), key=revision_in_name)[-1:]:
            shutil.copy(path, target)
    except FileNotFoundError:
        return False
    return True


class Drill:
    def __init__(self, name, setup, loss):
        self.random = random.Random(f"{SEED} {name}")
        self.losses = loss, self.random.choice(setup.losses())
        volumes = {volume for volume in ("data", "storage", "backups") if "volume" in self.losses or self.tosses()}
        kind = HandWrittenSite if setup.files == "hand-written" else BundledSite
        self.site = kind(setup, volumes, has_grown=self.tosses())
        self.machines, self.numbers = self.site.machines, itertools.count()
        self.written, self.archived = set(), set()
        self.nightly = Path("nightly.backup").absolute()
        self.has_new_addresses = False

    def tosses(self):
        return self.random.random() < 0.5

    def some(self, count):
        return self.random.sample(self.machines, count)

    # --- the cluster's ordinary life ---

    def write(self):
        """Returns the revision, once every node that runs has applied it."""
        key = f"key{next(self.numbers)}"
        answer = self.site.ask(self.site.running()[0], "PUT", "/kv/" + key, "value of " + key)
        self.written.add(key)
        for machine in self.site.running():
            self.site.ask(machine, "GET", "/kv/" + key)
            machine.keys = set(self.written)
        return int(answer.headers["ETag"].strip('"'))

    def flush(self):
        if self.site.setup.archive:
            self.site.ctl("archive", "flush")
            self.archived = set(self.written)

    def await_scheduled_backups(self, revision):
        def has_backup(machine):
            return any(revision_in_name(path) >= revision for path in scheduled_backups(machine.backup_dir()))
        wait_for(lambda: all(map(has_backup, self.site.running())), "the next scheduled backups")
        copies = Path(tempfile.mkdtemp(dir="."))
        wait_for(lambda: copy_newest_backup(self.machines[-1].backup_dir(), copies))
        equal(keys_of_backup(next(copies.iterdir())), self.written, "the scheduled backup")

    def live_a_day(self):
        self.await_scheduled_backups(self.write())
        self.site.ctl("snapshot", "save", self.nightly)
        equal(keys_of_backup(self.nightly), self.written, "the nightly backup")
        self.flush()

    def write_more(self):
        """The archive, the nightly backup or only the nodes may end up with the newest write."""
        for step in self.random.sample([self.flush, lambda: self.site.ctl("snapshot", "save", self.nightly)], 2):
            self.write()
            if self.tosses():
                step()

    # --- losses ---

    def lose_some(self, machines, are_machines, are_missing=False):
        for machine in machines:
            machine.kill()
        for machine in machines:
            machine.lose(are_missing) if are_machines else machine.lose_disk()

    def restart(self, machines):
        """systemd may start a node before the operator arrives."""
        if self.tosses():
            for machine in machines:
                if machine.is_installed:
                    machine.start()

    def suffer_stopped(self):
        stopped = self.some(self.random.randint(1, len(self.machines)))
        if len(self.machines) > 1:
            stopped[0].stop()
        self.write_more()
        for machine in stopped:
            machine.kill() if self.tosses() else machine.stop()

    def suffer_minority(self):
        lost = self.some(len(self.machines) // 2)
        self.write_more()
        self.lose_some(lost, self.tosses())
        self.write()
        self.restart(lost)

    def suffer_majority(self):
        lagging, *lost = self.some(len(self.machines) // 2 + 2)
        lagging.kill() if self.tosses() else lagging.stop()
        self.write_more()
        if self.tosses():
            for machine in self.machines:
                machine.kill()
        self.lose_some(lost, self.tosses(), are_missing=self.tosses())
        # A leader among the survivors would still bring that node up to date.
        for machine in self.site.running():
            wait_for(lambda: self.site.ask(machine, "GET", "/node").json()["role"] != "leader", "the leader's end")
        lagging.start()
        self.restart(lost)

    def suffer_disks(self, missing=()):
        self.write_more()
        are_machines = self.tosses()
        self.lose_some(self.machines, are_machines=False)
        self.lose_some([machine for machine in self.machines if are_machines and machine not in missing], True)
        self.lose_some(missing, True, are_missing=True)
        self.has_new_addresses = are_machines and self.tosses()
        self.restart(self.machines)

    def suffer_volume(self):
        machine, volume = self.random.choice(self.machines), self.random.choice(sorted(self.site.volumes))
        say(f"the volume for the {volume} of {machine.name} is replaced")
        self.write_more()
        machine.lose_volume(volume)
        self.restart([machine])

    def suffer(self, loss):
        say(f"--- {loss}, with volumes for {sorted(self.site.volumes)}")
        if loss == "disks+machine":
            self.suffer_disks(self.some(1))
        else:
            getattr(self, "suffer_" + loss)()

    # --- what must hold ---

    def check_advice(self, report):
        survivors = [machine for machine in self.machines if machine.keys is not None]
        for name in re.findall(r"let (n\d) go on alone", report):
            assert 2 * len(survivors) <= len(self.machines), "status gives up a majority that has its data"
            assert self.site.running() == self.machines, "status names a survivor while a member is down"
            assert all(other.keys <= self.site.named(name).keys for other in survivors), name + " lacks writes"
        assert "server answers" not in report, "status takes a node for another server"

    def present_keys(self):
        return keys_in(until_done(*self.site.ctl_command(), "export", codes=(0, 3)))

    def surviving_backups(self):
        """Running nodes replace their files, so the operator gets copies."""
        copies = Path(tempfile.mkdtemp(prefix="backups", dir=".")).absolute()
        shutil.copy(self.nightly, copies)
        for machine in self.machines:
            wait_for(lambda: copy_newest_backup(machine.backup_dir(), copies))
        return sorted(copies.iterdir())

    def survive(self, loss):
        self.has_new_addresses = False
        self.suffer(loss)
        backups = self.surviving_backups()
        saved = set().union(*map(keys_of_backup, backups))
        surviving = saved.union(self.archived, *(machine.keys or () for machine in self.machines))
        operator = Operator(self.site, backups, self.check_advice, say)
        operator.has_new_addresses, operator.prefers_majority = self.has_new_addresses, self.tosses()
        # The operator may know that no backup is newer than the last upload, and otherwise doubts it.
        operator.trusts_archive = self.tosses() and self.site.setup.archive and saved <= self.archived
        operator.recover()
        self.written = self.present_keys()
        equal(surviving - self.written, set(), "these writes had survived, and are lost")
        if self.site.setup.tokens:
            self.site.ask(self.machines[0], "GET", "/kv/key0", token_file="app.token")
        self.live_a_day()

    def run(self):
        self.site.begin()
        if self.site.setup.tokens:
            write(self.site.prod / "app.token", self.site.ctl("token", "create", "app", "allow read *"))
        self.live_a_day()
        for loss in self.losses:
            self.survive(loss)


def run_inside(name):
    run("ip", "link", "set", "lo", "up")
    try:
        Drill(name, *combinations()[name]).run()
        end_strictly()
    except Exception:
        traceback.print_exc(file=sys.stdout)
        end_strictly(has_failed=True)
        for log in sorted(Path().glob("n*.log")):
            say(f"{log}:\n" + "\n".join(re.findall(r".* (?:WARN|ERROR|FATAL) +(?!net:|http:).*", log.read_text())[-6:]))
        sys.exit(1)


def run_apart(name):
    """Each drill has its own addresses and mounts, and no process outlives it."""
    with tempfile.TemporaryDirectory(dir=WORK) as directory:
        return subprocess.run(["unshare", "--net", "--mount", sys.executable, "-B", os.path.abspath(__file__)],
                              env=os.environ | {"DRILL": name}, cwd=directory, text=True, stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)


def check(result):
    assert result.returncode == 0, result.stdout


def main():
    tap, everything = Tap(), combinations()
    runs_all = sys.argv[1:] or os.environ.get("TEST_FULL") and not is_sanitized()
    names = [name for name in (everything if runs_all else sample_of(everything)) if tap.selects(name)]
    # A drill mostly waits for elections and backups.
    with ThreadPoolExecutor(int(os.environ.get("DRILLS_AT_ONCE", 2 * os.cpu_count()))) as pool:
        for name, result in zip(names, pool.map(run_apart, names)):
            tap.run(check, result, name=name)
    tap.finish()


if "DRILL" in os.environ:
    run_inside(os.environ["DRILL"])
else:
    main()
