"""Programs that make a library of another language send requests.

A driver reads JSON lines and writes JSON lines. All lines of one request have the same `id`, so requests can overlap.
The last line of a response has `ends` or `error`.
"""
import contextlib
import itertools
import json
import queue
import subprocess
import threading

from deployment import PATIENCE_S
from service import Failed


def next_line(response):
    """It waits longer than the node, whose error says more."""
    try:
        return response.get(timeout=2 * PATIENCE_S)
    except queue.Empty:
        return {"error": "the request hangs"}


class Driver:
    def __init__(self, *command):
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.ids, self.responses, self.lock = itertools.count(), {}, threading.Lock()
        self.reader = threading.Thread(target=self.read, daemon=True)
        self.reader.start()

    def read(self):
        for line in map(json.loads, self.process.stdout):
            if response := self.responses.get(line["id"]):
                response.put(line)
        for response in list(self.responses.values()):
            response.put({"error": "the driver has exited"})

    def send(self, **line):
        with self.lock:
            print(json.dumps(line), file=self.process.stdin, flush=True)

    def call(self, pieces=None, **request):
        """Yields the lines of the response. `pieces` is a body that is streamed."""
        number, response = next(self.ids), queue.SimpleQueue()
        self.responses[number] = response
        try:
            self.send(id=number, streams=pieces is not None, **request)
            if pieces is not None:
                for piece in itertools.takewhile(lambda _: response.empty(), pieces):
                    self.send(id=number, piece=piece)
                self.send(id=number, ends=True)
            while "ends" not in (line := next_line(response)):
                if "error" in line:
                    raise Failed(line["error"])
                yield line
        finally:
            del self.responses[number]

    def close(self):
        self.process.kill()
        self.process.wait()
        self.reader.join()
        self.process.stdout.close()
        with contextlib.suppress(BrokenPipeError):
            self.process.stdin.close()
