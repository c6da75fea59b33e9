"""The dkvd processes of a test in Python. Each must end in a way that the test has asked for."""
import re
import signal
import subprocess
import time
from pathlib import Path
from typing import Any, Optional

# A leader whose followers stop with it would wait seconds for a successor. A second signal ends that wait.
HURRY_AFTER_S = 0.3
_unchecked: list["Daemon"] = []


class Daemon(subprocess.Popen):
    """A test that expects an exit calls wait(), and checks the code itself."""

    def __init__(self, command: list, log: str, owner: object = None, **options: Any) -> None:
        self.log, self.owner = Path(log).absolute(), owner
        self.expected: set[int] = set()
        with open(log, "a") as output:
            super().__init__(command, stdin=subprocess.DEVNULL, stdout=output, stderr=output, **options)
        self.is_killed = False
        _unchecked.append(self)

    def kill(self) -> None:
        self.is_killed = True
        if self.poll() is None:
            self.expected.add(-signal.SIGKILL)
        super().kill()

    def terminate(self) -> None:
        # A daemon that has only just started has no handler yet.
        if self.poll() is None:
            self.expected |= {0, -signal.SIGTERM}
        super().terminate()

    def wait(self, timeout: Optional[float] = None) -> int:
        code = super().wait(timeout)
        if not self.is_killed:
            self.expected.add(code)
        return code

    def ends_by(self, deadline: float) -> bool:
        while self.poll() is None and time.monotonic() < deadline:
            time.sleep(0.005)
        return self.returncode is not None

    def hurry(self) -> None:
        """Once the handler is gone, the signal would cut the check for leaks short."""
        caught = re.search(r"SigCgt:\s*(\w+)", Path(f"/proc/{self.pid}/status").read_text())
        if caught and int(caught[1], 16) >> (signal.SIGTERM - 1) & 1:
            self.terminate()

    def fault(self) -> Optional[str]:
        if self.returncode in self.expected:
            return None
        log = self.log.read_text(errors="replace") if self.log.is_file() else ""
        if self.returncode == 0 and "node.removed" in log:
            return None
        what = "does not stop" if self.returncode is None else f"has exited with {self.returncode}"
        return "\n".join([f"{self.log.stem} {what}", *log.splitlines()[-15:]])


def end_daemons(patience_s: float, owner: object = None) -> list[str]:
    """Stops those of an owner, or all, and describes each exit that the test did not ask for."""
    daemons = [daemon for daemon in _unchecked if owner is None or daemon.owner is owner]
    began, faults = time.monotonic(), []
    for daemon in daemons:
        _unchecked.remove(daemon)
        # In the other order, SIGCONT could cancel the stop by which LeakSanitizer attaches.
        daemon.send_signal(signal.SIGCONT)
        daemon.terminate()
    for daemon in daemons:
        if not daemon.ends_by(began + HURRY_AFTER_S):
            daemon.hurry()
    for daemon in daemons:
        daemon.ends_by(began + patience_s)
        if fault := daemon.fault():
            faults.append(fault)
        daemon.kill()
        daemon.wait()
    return faults
