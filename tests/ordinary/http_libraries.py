"""HTTP clients with their default settings.

request(method, url, body) yields a Head, and then the pieces of the response. A body is a string, or an iterable of
strings, which is streamed in chunks. It raises Failed if the connection fails.
"""
import collections
import contextlib
import functools
import os
import subprocess

import urllib3

from driver import Driver
from nodes import SRCDIR, WORK
from service import Failed

# A proxy names the node that it has chosen in this header.
UPSTREAM = "X-Upstream"
Head = collections.namedtuple("Head", "status upstream", defaults=[None])


class Programs:
    """A client that starts a process for each request."""

    def __init__(self):
        self.processes = set()

    @contextlib.contextmanager
    def running(self, *command):
        """Yields the process, and fails unless it exits with 0."""
        process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        self.processes.add(process)
        with contextlib.suppress(BrokenPipeError), process:
            try:
                yield process
                errors = process.stderr.read().decode()
                if process.wait() != 0:
                    raise Failed(f"exit code {process.returncode}: {errors[-300:]}")
            finally:
                process.kill()
                self.processes.remove(process)

    @staticmethod
    def feed(process, pieces):
        """If the program stops reading, its output says why."""
        with contextlib.suppress(BrokenPipeError), process.stdin:
            for piece in pieces:
                process.stdin.write(piece.encode())
                process.stdin.flush()

    def close(self):
        for process in list(self.processes):
            process.kill()


class Curl(Programs):
    def request(self, method, url, body):
        is_whole = isinstance(body, str)
        options = [] if body is None else ["--data-binary", "@-"] if is_whole else ["--upload-file", "-"]
        with self.running("curl", "--disable", "--noproxy", "*", "--silent", "--show-error", "--no-buffer",
                          "--include", "--request", method, *options, url) as curl:
            self.feed(curl, [body] if is_whole else body or [])
            for line in curl.stdout:
                status = int(line.split()[1])
                while curl.stdout.readline().strip():
                    pass
                if status != 100:
                    yield Head(status)
                    yield from map(bytes.decode, curl.stdout)


class Encoded:
    """Unlike a generator, it starts over when urllib3 repeats a request."""

    def __init__(self, pieces):
        self.pieces = pieces

    def __iter__(self):
        return map(str.encode, self.pieces)


class Urllib3:
    def __init__(self, **options):
        self.pools = urllib3.PoolManager(**options)

    def request(self, method, url, body):
        streams = not (body is None or isinstance(body, str))
        try:
            response = self.pools.request(method, url, body=Encoded(body) if streams else body, chunked=streams,
                                          preload_content=False)
            yield Head(response.status, response.headers.get(UPSTREAM))
            yield from map(bytes.decode, response.stream())
            response.release_conn()
        except urllib3.exceptions.HTTPError as error:
            raise Failed(repr(error)) from None

    def close(self):
        self.pools.clear()


class Driven(Driver):
    def request(self, method, url, body):
        fields = {"body": body} if body is None or isinstance(body, str) else {"pieces": body}
        for line in self.call(method=method, url=url, **fields):
            yield Head(line["status"]) if "status" in line else line["piece"]


@functools.cache
def go_program():
    environment = {**os.environ, "CGO_ENABLED": "0", "GO111MODULE": "off"}
    subprocess.run(["go", "build", "-o", WORK + "/nethttp", SRCDIR + "/tests/ordinary/nethttp/main.go"],
                   env=environment, check=True)
    return WORK + "/nethttp"


def net_http():
    return Driven(go_program())


def fetch():
    return Driven("node", "--no-warnings", SRCDIR + "/tests/ordinary/fetch.mjs")
