"""The RPM restarts a running node only if the new release takes its configuration."""
# stages: gcc
import os
import re
import subprocess
from pathlib import Path

from nodes import SRCDIR, WORK, Tap, equal

SPEC = Path(SRCDIR, "contrib/rpm/dkv.spec").read_text()
CHECK = ["is-active", "daemon-reload", "reload"]


def check_upgrade(failing: str, code: int, verbs: list[str]) -> None:
    """Runs the last scriptlet with a systemctl that notes its verbs, and fails for one."""
    systemctl, log = Path(WORK, "systemctl"), Path(WORK, "verbs")
    systemctl.write_text(f'#!/bin/sh\necho "$1" >>"{log}"\n[ "$1" != "{failing}" ]\n')
    systemctl.chmod(0o700)
    log.write_text("")
    script = re.search(r"^%posttrans\n(.*?)^%", SPEC, re.S | re.M)[1]
    result = subprocess.run(["/bin/sh", "-c", script], env={"PATH": os.path.abspath(WORK)}, capture_output=True,
                            text=True)
    equal((result.returncode, log.read_text().split()), (code, verbs), result.stderr)
    equal("was not restarted" in result.stderr, code != 0)


tap = Tap()
tap.run(check_upgrade, "", 0, CHECK + ["try-restart"], name="a good configuration restarts the node")
tap.run(check_upgrade, "reload", 1, CHECK, name="a refused configuration leaves it running")
tap.run(check_upgrade, "is-active", 0, CHECK[:1], name="a stopped node stays stopped")
tap.run(equal, "with_restart" in SPEC, False, name="no other scriptlet restarts it")
tap.finish()
