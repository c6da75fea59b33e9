"""Programs that run beside a test."""
import contextlib
import os
import pathlib
import signal
import subprocess

from nodes import WORK, wait_for


class Background:
    """A context manager, whose end kills the program with its children."""

    def __init__(self, name, command, environment=None):
        self.log = pathlib.Path(WORK, name + ".log")
        with self.log.open("w") as log:
            self.process = subprocess.Popen(command, env=environment, cwd=WORK, stdin=subprocess.DEVNULL, stdout=log,
                                            stderr=log, start_new_session=True)

    def output(self):
        return self.log.read_text(errors="replace")

    def await_output(self, text):
        wait_for(lambda: text in self.output() or self.process.poll() is not None, text)
        assert text in self.output(), self.output()[-3000:]

    def kill(self):
        if self.process.returncode is None:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(self.process.pid, signal.SIGKILL)
            self.process.wait()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.kill()
