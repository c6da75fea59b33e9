"""Corrupts the files of a single node, and runs the tools that check and recover it."""
import os
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

from nodes import PATIENCE_S, Node, equal, wait_for

SHORT_LOG = "[snapshot]\nlog_size = 4KiB\nkeep_size = 0\n"
DATA, NOTE = "store/lmdb/data.mdb", "snap/storage-is-damaged"


def dkvd(*args: str, answer: str = "yes", launcher: tuple[str, ...] = ()) -> tuple[int, str]:
    done = subprocess.run([*launcher, os.environ["TEST_DKVD"], *args], input=answer + "\n", text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=PATIENCE_S)
    return done.returncode, done.stdout


def log_base(node: Node) -> int:
    return int.from_bytes(Path(node.path, "wal/base").read_bytes()[56:64], "little")


def log_of(node: Node) -> str:
    return Path(node.path + ".log").read_text(errors="replace")


def starts(node: Node) -> bool:
    """Whether the node serves after its check of the storage.  If not, it has exited with 70."""
    before = len(log_of(node))
    node.start()
    wait_for(lambda: node.process.poll() is not None
             or ("storage.checked" in log_of(node)[before:] and node.is_ready()))
    if node.process.poll() is not None:
        equal(node.process.wait(), 70)
        node.process = None
    return node.process is not None


def checks(node: Node) -> tuple[int, int]:
    return dkvd("--check-recovery", node.path)[0], dkvd("--check-config", "--config", node.path + ".conf")[0]


def recover(node: Node) -> str:
    code, report = dkvd("--recover-alone", node.path)
    equal(code, 0, report)
    equal(checks(node), (0, 0), report)
    assert starts(node), report
    return report


def overwrite(node: Node, files: str, text: bytes) -> None:
    paths = [path for path in Path(node.path).glob(files) if text in path.read_bytes()]
    assert paths, text
    for path in paths:
        path.write_bytes(path.read_bytes().replace(text, b"?" * len(text)))


def copies(node: Node, count: int) -> Iterator[int]:
    """Gives each round the data directory that the stopped node has now."""
    shutil.copytree(node.path, node.path + ".copy", ignore=shutil.ignore_patterns("*.spare"))
    for number in range(count):
        node.kill()
        shutil.rmtree(node.path)
        shutil.copytree(node.path + ".copy", node.path)
        yield number
