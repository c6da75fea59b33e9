"""A client without a token."""
import contextlib
import threading


@contextlib.contextmanager
def intruding(node):
    """Reads and writes without a token all the time. Yields the statuses of the answers."""
    statuses, done = set(), threading.Event()

    def ask(*request):
        while not done.is_set():
            with contextlib.suppress(OSError):
                statuses.add(node.ask(*request, token=None).status)
    threads = [threading.Thread(target=ask, args=each) for each in (
        ("GET", "/kv/secret?consistency=stale"), ("GET", "/kv/secret"), ("PUT", "/kv/secret", "changed"))]
    for thread in threads:
        thread.start()
    try:
        yield statuses
    finally:
        done.set()
        for thread in threads:
            thread.join()
