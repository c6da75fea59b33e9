"""Runs the commands and units of docs/app-settings.md on three nodes, and kills the leader on the way.

A test cannot install units, so a script in place of systemctl starts their ExecStart lines."""
# needs: git plugin:lmdb
import contextlib
import os
import re
import signal
import subprocess
from pathlib import Path

import dkvctl
from nodes import BUILDDIR, PATIENCE_S, SRCDIR, WORK, Cluster, Tap, equal, wait_for

PAGE = Path(SRCDIR, "docs/app-settings.md").read_text(encoding="utf-8")
BLOCKS = dict(re.findall(r"^## ([^\n]+).*?^```console\n(.*?)^```", PAGE, re.M | re.S))
COMMAND = re.compile(r"^\$ (.*\n)", re.M)
HOME = Path(WORK)
PROGRAMS = {
    "sudo": 'exec "$@"',
    "server": 'echo "$LOG_LEVEL $DB_HOST ${BANNER-none}" >>~/starts; exec tail -f /dev/null',
    "systemctl": 'for unit; do :; done; [ ! -e ~/$unit.pid ] || kill "$(cat ~/$unit.pid)"\n'
                 '$unit.service </dev/null >>~/journal 2>&1 & echo $! >~/$unit.pid',
    **{unit: "exec " + line.replace("/opt/shop/", "")
       for unit, line in re.findall(r"/system/(\S+\.service)`.*?ExecStart=([^\n]+)", PAGE, re.S)}}
# What the service has started with after each section that restarts it.
STARTS = {"Restart it after each change": "info db1 Sale", "Change a setting": "info db2 none",
          "Undo it": "info db1 Sale"}


class Reader:
    def __init__(self, cluster):
        self.cluster, self.revision, self.starts = cluster, None, []
        nodes = sorted(cluster.nodes, key=lambda node: node is not cluster.leader())
        self.environment = dkvctl.environment() | dict(HOME=WORK, PATH=f"{WORK}:{BUILDDIR}:{os.environ['PATH']}",
                                                       DKVCTL_ENDPOINTS=",".join(node.url for node in nodes))
        (HOME / ".gitconfig").write_text("[user]\nname = test\nemail = test@example.com\n")
        (HOME / "starts").touch()
        for name, script in PROGRAMS.items():
            (HOME / name).write_text(f"#!/bin/sh\n{script}\n")
            (HOME / name).chmod(0o700)

    def shell(self, script, code=0):
        result = subprocess.run(["sh", "-ec", "[ ! -d settings ] || cd settings\n" + script], cwd=WORK,
                                env=self.environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                stderr=subprocess.STDOUT, encoding="utf-8", timeout=2 * PATIENCE_S)
        equal(result.returncode, code, result.stdout)
        return " ".join(result.stdout.split())

    def follow(self, title):
        if title == "Change a setting":
            self.cluster.leader().kill()
        script = "".join(COMMAND.findall(BLOCKS[title]))
        output = self.shell(script.replace("--revision 12", f"--revision {self.revision}"))
        shown = re.escape(" ".join(COMMAND.sub("", BLOCKS[title]).split())).replace("…", ".+").replace("12", r"(\d+)")
        match = re.fullmatch(shown, output)
        assert match, f"the page does not show:\n{output}"
        if match.groups():
            self.revision = match[1]
        if title in STARTS:
            self.starts.append(STARTS[title])
        wait_for(lambda: (HOME / "starts").read_text().splitlines() == self.starts, f"the starts {self.starts}")

    def make_the_obvious_mistakes(self):
        before = self.shell("dkvctl list --values")
        for title, right, wrong, code in (("Copy or promote an environment", "prod/ |", "prdo/ |", 1),
                                          ("Start the service", "prod/shop/", "prod/shpo/", 3),
                                          ("Start the service", "prod/shop/", "prod/shop", 2),
                                          ("Apply them", "prod/shop/", "prod/shop", 2),
                                          ("Apply them", "shop.env", "/dev/null", 1)):
            self.shell("".join(COMMAND.findall(BLOCKS[title])).replace(right, wrong), code)
        equal(self.shell("dkvctl list --values"), before)


def main():
    assert STARTS.keys() < BLOCKS.keys() and len(BLOCKS) == PAGE.count("```console")
    tap = Tap()
    with Cluster(3, storage="lmdb") as cluster:
        reader = Reader(cluster)
        try:
            for title in BLOCKS:
                tap.run(reader.follow, title, name=title)
            tap.run(reader.make_the_obvious_mistakes)
        finally:
            for unit in "shop-settings", "shop":
                with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                    os.kill(int((HOME / f"{unit}.pid").read_text()), signal.SIGTERM)
    tap.finish()


main()
