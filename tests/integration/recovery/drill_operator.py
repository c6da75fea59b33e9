"""The operator of a recovery drill, who does only what `dkvctl status` prints and what docs/recovery.md says.

The guide's blocks run as they are written, with the paths of the drill's machine. A step in prose is taken only if
its section has the words for it. The operator knows which disks and machines are lost, but not what they held.
"""
import functools
import os
import re
import shlex
import shutil
import socket
import subprocess
import textwrap
import time
from pathlib import Path

from drill_site import DKVCTL, DKVD, BundledSite, attempt, run, write
from nodes import PATIENCE_S, SRCDIR, wait_for

GUIDE = Path(os.environ.get("GUIDE", SRCDIR + "/docs/recovery.md")).read_text()
POLL_S = 0.3
STEPS_MAX = 30
# The nodes are children of the drill, so systemctl asks it. dkvctl is repeated if it has met an election.
SHELL = """
set -e -o pipefail
systemctl() {{ echo "$1" >&{channel} && read -r <&{channel}; }}
sudo() {{ shift 2 && "$@"; }}
dkvd() {{ case $1 in --health | --archive-*) {dkvd} --config {conf} "$@" ;; *) {dkvd} "$@" ;; esac }}
dkvctl() {{ until {dkvctl} --yes "$@"; do code=$?; ((code >= 5 && code <= 7)) && sleep || return $code; done }}
sleep() {{ ((SECONDS < {patience})) || exit 1; command sleep {poll}; }}
"""


class Section:
    def __init__(self, heading):
        self.text = GUIDE.partition(f"\n## {heading}\n")[2].partition("\n## ")[0]
        assert self.text, "the guide has no section " + heading

    def says(self, words):
        return words in " ".join(self.text.split())

    def block(self, words):
        """Gives the first block that has these words, or None."""
        blocks = re.findall(r"^ *```\w+\n(.*?)^ *```", self.text, re.M | re.S)
        return next((textwrap.dedent(block) for block in blocks if words in block), None)


ALL_LOST, MAJORITY_LOST, DISK_LOST, SET_ASIDE = map(
    Section, ("All nodes are lost", "A majority is lost", "A disk is lost", "Set data aside"))


@functools.cache
def revision_of(backup):
    return int(run(DKVCTL, "snapshot", "verify", backup, "-o", "raw").split()[0])


class Operator:
    """`backups` are the files that have survived. `check` gets each status."""

    def __init__(self, site, backups, check, say):
        self.site, self.check, self.say = site, check, say
        self.newest_backup = max(backups, key=revision_of)
        # The operator sits at the machine whose data is oldest, where the advice is hardest to get right.
        self.seat = min(site.machines, key=lambda m: (not m.process, m.keys is None, len(m.keys or ())))
        self.endpoints = None
        self.has_restore_conf = self.has_new_cluster = self.have_started_early = False
        self.has_new_addresses = self.prefers_majority = self.trusts_archive = False
        self.report, self.is_done, self.latecomers = "", False, []

    # --- tools ---

    def flags(self):
        if self.site.setup.asked == "admin.conf":
            return [f"--config={self.site.admin_conf}"]
        return ["--endpoints=" + (self.endpoints or self.site.bare_address(self.seat)), *self.site.credentials()]

    def sit_at(self, machine):
        self.seat, self.endpoints = machine, None

    def status(self):
        """Gives the exit code and the next steps."""
        result = attempt(DKVCTL, *self.flags(), "status")
        steps = [" ".join(step.split()) for step in result.stdout.split("\nNext: ")[1:]]
        report = "\n".join([(result.stdout or result.stderr).partition("\n")[0], *steps])
        if report != self.report:
            self.say("status: " + report)
        self.report = report
        self.check(report)
        return result.returncode, steps

    def shell(self, machine, block, answer="", may_fail=False):
        self.say(f"{machine.name}$ {block.strip()}")
        block = block.replace("/var/lib/dkv", f"{machine.root}/var/lib/dkv")
        ours, theirs = socket.socketpair()
        prelude = SHELL.format(channel=theirs.fileno(), dkvd=DKVD, conf=machine.conf, patience=PATIENCE_S, poll=POLL_S,
                               dkvctl=shlex.join([DKVCTL, *self.flags()]))
        with ours, open("shell.out", "w+") as output:
            with theirs:
                shell = subprocess.Popen(["bash", "-c", prelude + block], stdin=subprocess.PIPE, stdout=output,
                                         stderr=output, text=True, pass_fds=[theirs.fileno()])
            shell.stdin.write(answer)
            shell.stdin.close()
            for verb in ours.makefile():
                {"start": machine.start, "stop": machine.stop}[verb.strip()]()
                ours.sendall(b"done\n")
            code = shell.wait()
        text = Path("shell.out").read_text()
        assert code == 0 or may_fail, f"the guide's block exits with {code}:\n{text}"
        return text

    def present(self):
        return [machine for machine in self.site.machines if not machine.is_missing]

    def survivors(self):
        return [machine for machine in self.site.machines if machine.keys is not None]

    def start(self, machine):
        self.say("start " + machine.name)
        if not machine.is_installed:
            machine.install()
        machine.start()

    def set_aside(self, machine):
        if machine.is_installed:
            self.shell(machine, SET_ASIDE.block("mktemp"))
            if SET_ASIDE.says("a `path` of its own"):
                machine.set_storage_aside()
        machine.keys = None

    # --- the sections of the guide ---

    def start_nodes_that_are_down(self, machines):
        """Returns whether there was one."""
        down = [machine for machine in machines if not machine.process and not machine.is_missing]
        for machine in down:
            if machine.keys is None and DISK_LOST.says("[set aside]"):
                self.set_aside(machine)
            if machine in self.latecomers and ALL_LOST.says("only a running node in `peers`"):
                write(machine.drop_in("restore.conf"), f"[cluster]\npeers = {self.seat.name}={self.seat.host}:8300\n")
            self.start(machine)
        return bool(down)

    def restore_conf(self, machine, backup):
        settings = ALL_LOST.block("restore = required")
        if backup:
            copy = machine.root / "var/backups/dkv.backup"
            copy.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(backup, copy)
            settings = settings.partition("[archive]")[0] + ALL_LOST.block("restore_from").replace(
                "/var/backups/dkv.backup", str(copy))
        present = self.present()
        if present == self.site.machines:
            return settings
        has_majority = 2 * len(present) > len(self.site.machines) and not self.site.added
        if has_majority and self.prefers_majority and ALL_LOST.says("`bootstrap = yes`"):
            return settings.replace("bootstrap = all", "bootstrap = yes")
        if ALL_LOST.says("`peers = "):
            settings += "[cluster]\npeers = " + ", ".join(f"{m.name}={m.host}:8300" for m in present) + "\n"
        return settings

    def start_from(self, backup):
        self.say(f"restore from {backup or 'the archive'}")
        for machine in self.present():
            machine.stop()
        for machine in self.present():
            write(machine.drop_in("restore.conf"), self.restore_conf(machine, backup))
            self.start(machine)
        self.has_restore_conf = self.has_new_cluster = True
        self.sit_at(self.present()[0])

    def all_nodes_are_lost(self):
        self.have_started_early = bool(self.site.running())
        self.latecomers = [machine for machine in self.site.machines if machine.is_missing]
        for machine in self.present():
            if machine.has_orphaned_storage and ALL_LOST.says("[set it aside]"):
                machine.set_storage_aside()
        if self.has_new_addresses and isinstance(self.site, BundledSite):
            for machine in self.site.machines:
                self.site.give_new_address(machine)
        takes_archive = self.trusts_archive or self.site.setup.archive and not ALL_LOST.says("name the newest backup")
        self.start_from(None if takes_archive else self.newest_backup)

    def check_keys(self):
        block = ALL_LOST.block("snapshot restore")
        if not block:
            return
        diff, restore = block.replace("/var/backups/dkv.backup", str(self.newest_backup)).splitlines()
        if not self.site.setup.tokens and ALL_LOST.says("Leave out `--with-tokens`"):
            restore = restore.replace("--with-tokens ", "")
        if re.search(r"\b[1-9]\d* to create", self.shell(self.seat, diff, may_fail=True)):
            self.shell(self.seat, restore)

    def end_restore(self):
        if self.have_started_early:
            self.check_keys()
        for machine in self.site.machines:
            machine.drop_in("restore.conf").unlink(missing_ok=True)
        self.has_restore_conf = False

    def has_newer_source(self):
        block = MAJORITY_LOST.block("snapshot verify")
        if not block:
            return False
        log_end = int(re.search(r"ends at revision (\d+)", self.report)[1])
        if not self.site.setup.archive:
            block = re.sub(r".*--archive-list.*\n", "", block)
        shown = self.shell(self.seat, block.replace("/var/backups/dkv.backup", str(self.newest_backup)))
        archived = re.findall(r"revisions \d+ to (\d+)", shown)[-1:]
        return max([revision_of(self.newest_backup), *map(int, archived)]) > log_end

    def choose_survivor(self):
        def log_end(machine):
            shown = self.shell(machine, MAJORITY_LOST.block("^ends"))
            entry, term = re.search(r"entry (\d+), term (\d+)", shown).groups()
            return int(term), int(entry)
        return max(self.survivors(), key=log_end)

    def restore_a_newer_source(self):
        """Returns whether there is one."""
        if not self.has_newer_source():
            return False
        for machine in self.present():
            self.set_aside(machine)
        self.all_nodes_are_lost()
        return True

    def force_a_new_cluster(self):
        # The export fails on a node that has crashed, so it is not repeated.
        once = shlex.join([DKVCTL, *self.flags(), "--timeout=1s"])
        self.shell(self.seat, MAJORITY_LOST.block("export --stale").replace("dkvctl", once), may_fail=True)
        if self.restore_a_newer_source():
            return
        survivor = self.choose_survivor()
        self.sit_at(survivor)
        self.shell(survivor, MAJORITY_LOST.block("--recover-alone"), "yes\n")
        if self.site.setup.archive and MAJORITY_LOST.says("`dkvctl archive takeover`"):
            self.shell(survivor, "dkvctl archive takeover")
        for machine in self.site.machines:
            if machine is not survivor:
                self.set_aside(machine)
                if MAJORITY_LOST.says("`cluster.bootstrap = no`"):
                    write(machine.drop_in("join.conf"), "[cluster]\nbootstrap = no\n")
                machine.is_missing = False
                self.start(machine)

    # --- the steps of status; each returns whether it has done something ---

    def on_down(self, names):
        return self.start_nodes_that_are_down(map(self.site.named, names.split(", ")))

    def on_endpoints(self, endpoints=None):
        if endpoints is None:
            endpoints = ",".join(map(self.site.url, self.site.machines))
        before, self.endpoints = self.flags(), endpoints
        return self.flags() != before

    def on_command(self, command):
        self.say("$ " + command)
        result = attempt(DKVCTL, "--yes", *shlex.split(command)[1:])
        self.say(result.stderr)
        return result.returncode == 0

    def on_lost_majority(self):
        if 2 * len(self.survivors()) > len(self.site.machines) or self.has_new_cluster:
            return False
        self.has_new_cluster = True
        self.force_a_new_cluster()
        return True

    def on_survivor(self, name, command):
        self.has_new_cluster = True
        if "may have later writes" in self.report and self.restore_a_newer_source():
            return True
        survivor = self.site.named(name)
        for machine in self.site.machines if "stop all nodes" in command else [survivor]:
            machine.stop()
        self.sit_at(survivor)
        self.shell(survivor, re.search(r'"(dkvd .*)"', command)[1].replace("DATA_DIR", "/var/lib/dkv"), "yes\n")
        self.start(survivor)
        for machine in self.site.machines:
            if machine is not survivor and "Set the data of the other nodes aside" in command:
                self.set_aside(machine)
                self.start(machine)
        return True

    def on_newer_archive(self):
        self.start_from(None)
        return True

    def follow(self, steps):
        actions = [
            (r'add "--endpoints (\S+)"', self.on_endpoints),
            (r"(?:Check that dkvd runs|Start dkvd) on (n\d(?:, n\d)*)", self.on_down),
            (r"[Gg]ive all nodes in --endpoints", self.on_endpoints),
            (r'To let it in, run "(dkvctl .*)"', self.on_command),
            (r"takeover, run: (dkvctl .*)", self.on_command),
            (r"let (n\d) go on alone.*?: (.*)", self.on_survivor),
            (r'"A majority is lost"', self.on_lost_majority),
            (r"The restore is stalled .*the archive has", self.on_newer_archive),
        ]
        for step in steps:
            for pattern, action in actions:
                found = re.search(pattern, step)
                if found and action(*found.groups()):
                    return True
        return False

    def take_a_step(self):
        """Returns whether the operator has done something, or has nothing left to do."""
        self.site.await_ports()
        code, steps = self.status()
        has_answer = self.report.startswith("Cluster")
        if has_answer and "UNAVAILABLE" not in self.report:
            if self.has_restore_conf:
                self.end_restore()
            for machine in self.site.machines:
                machine.is_missing = False
        if self.follow(steps):
            return True
        # A new cluster cannot know of a machine that has come later.
        if (not has_answer or code == 0) and self.start_nodes_that_are_down(self.site.machines):
            return True
        self.is_done = code == 0 and not steps and f"HEALTHY. {len(self.site.machines)} voter" in self.report
        if not self.is_done:
            time.sleep(POLL_S)
        return self.is_done

    def recover(self):
        if not self.survivors():
            self.site.await_ports()
            self.status()
            self.all_nodes_are_lost()
        for _ in range(STEPS_MAX):
            wait_for(self.take_a_step, "a step that helps")
            if self.is_done:
                for machine in self.latecomers:
                    machine.drop_in("restore.conf").unlink(missing_ok=True)
                return
        raise AssertionError("the advice leads in a circle")
