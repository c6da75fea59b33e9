"""A memory cgroup of 256 MiB below that of this process, or with cgroup v2 beside it."""
import contextlib
import os
from pathlib import Path
from typing import Iterator

LIMIT = 256 << 20


class Cgroup:
    """The limit is on the parent of the process's group, as that of a pod or a slice is."""

    def __init__(self, name: str) -> None:
        groups = dict(line.split(":", 2)[1:] for line in Path("/proc/self/cgroup").read_text().splitlines())
        self.is_v1 = "memory" in groups
        parent = "/memory" + groups["memory"] if self.is_v1 else os.path.dirname(groups[""])
        self.path = Path("/sys/fs/cgroup" + parent, f"dkv-test.{os.getpid()}.{name}")
        self.inner = self.path / "inner"

    @contextlib.contextmanager
    def made(self) -> Iterator["Cgroup"]:
        with contextlib.ExitStack() as stack:
            for path in self.path, self.inner:
                path.mkdir()
                stack.callback(path.rmdir)
            self.set_limit(LIMIT)
            if self.is_v1:
                (self.inner / "memory.swappiness").write_text("0")
            elif (self.path / "memory.swap.max").exists():
                (self.path / "memory.swap.max").write_text("0")
            yield self

    def set_limit(self, limit: int) -> None:
        (self.path / ("memory.limit_in_bytes" if self.is_v1 else "memory.max")).write_text(str(limit))

    def command(self, *words: str) -> list[str]:
        return ["sh", "-c", 'echo 0 >"$0" && exec "$@"', str(self.inner / "cgroup.procs"), *words]

    def count_sockets(self) -> None:
        """Version 1 counts them apart from the limit, and only once they have one of their own."""
        if self.is_v1:
            (self.inner / "memory.kmem.tcp.limit_in_bytes").write_text(str(16 * LIMIT))

    def anonymous_bytes(self) -> int:
        """Asks the processes, because memory.stat can lag by seconds."""
        pages = 0
        for pid in set((self.inner / "cgroup.procs").read_text().split()):
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                resident, shared = Path("/proc", pid, "statm").read_text().split()[1:3]
                pages += int(resident) - int(shared)
        return pages * os.sysconf("SC_PAGE_SIZE")

    def socket_bytes(self) -> int:
        if self.is_v1:
            return int((self.inner / "memory.kmem.tcp.usage_in_bytes").read_text())
        return int(dict(line.split() for line in (self.path / "memory.stat").read_text().splitlines())["sock"])

    def usage(self) -> tuple[int, int]:
        """Anonymous memory and socket buffers, which the kernel cannot reclaim."""
        return self.anonymous_bytes(), self.socket_bytes()
