"""What the tests of contrib/python share."""
import asyncio
import concurrent.futures
import contextlib
import inspect
import select
import socket
import struct
import sys
import threading

from nodes import PATIENCE_S, SRCDIR, equal, wait_for

sys.path.insert(0, SRCDIR + "/contrib/python")
import dkv  # noqa: E402


@contextlib.contextmanager
def raises(kind, text="", **attributes):
    try:
        yield
    except kind as error:
        assert text in str(error), error
        equal({name: getattr(error, name) for name in attributes}, attributes)
    else:
        raise AssertionError(f"no {kind.__name__}")


def in_thread(function):
    """Returns a function that waits for the result."""
    future = concurrent.futures.Future()

    def run():
        try:
            future.set_result(function())
        except Exception as error:
            future.set_exception(error)
    threading.Thread(target=run, daemon=True).start()
    return lambda: future.result(PATIENCE_S)


class Awaited:
    """Gives an AsyncClient, and what it returns, the interface of Client. One loop in another thread runs them."""
    loop = None

    def __init__(self, inner):
        self.inner = inner

    def __reduce__(self):
        return Awaited, (self.inner,)

    @classmethod
    def call(cls, function, *args, **kwargs):
        async def perform():
            result = function(*args, **kwargs)
            result = await result if inspect.isawaitable(result) else result
            if isinstance(result, (dkv.AsyncClient, dkv.AsyncWatch)) and not inspect.iscoroutinefunction(function):
                await result.__aenter__()
            is_async = isinstance(result, (dkv.AsyncClient, dkv.AsyncWatch, dkv.AsyncLock, dkv.AsyncLease))
            return Awaited(result) if is_async else result
        if not cls.loop:
            cls.loop = asyncio.new_event_loop()
            threading.Thread(target=cls.loop.run_forever, daemon=True).start()
        return asyncio.run_coroutine_threadsafe(perform(), cls.loop).result()

    def __getattr__(self, name):
        member = getattr(self.inner, name)
        return (lambda *args, **kwargs: self.call(member, *args, **kwargs)) if callable(member) else member

    def __enter__(self):
        return self.call(self.inner.__aenter__)

    def __exit__(self, *failure):
        return self.call(self.inner.__aexit__, *failure)

    def __iter__(self):
        return self

    def __next__(self):
        try:
            return self.call(self.inner.__anext__)
        except StopAsyncIteration:
            raise StopIteration from None


CLIENTS = {"Client": dkv.Client, "AsyncClient": lambda *args, **kwargs: Awaited.call(dkv.AsyncClient, *args, **kwargs)}


def run_with(tap, kind, tests):
    """The word AsyncClient on the command line selects the tests of that client."""
    for test in tests:
        tap.run(test, name=f"{test.__name__}, with {kind}")


class Relay:
    """Passes connections on to the node. It can cut some answers short, or withhold all.

    It spares the GET /node with which a connection begins, unless `spares_check` is false.
    """

    def __init__(self, node, address=("127.0.0.1", 0)):
        self.port, self.listener = node.port, socket.create_server(address)
        self.url = f"http://{address[0]}:{self.listener.getsockname()[1]}"
        self.connections, self.cuts, self.is_silent, self.spares_check = 0, [], False, True
        self.open, self.tls = set(), None
        # A request on one of these connections is counted, and gets a reset or no answer.
        self.forgotten, self.resets, self.dropped = set(), False, 0
        # It sees each piece of a request, and may return an answer in place of the node's.
        self.on_request = lambda data: None
        threading.Thread(target=self.accept, daemon=True).start()

    def leave_idle(self, client, count):
        """Makes the client open so many connections."""
        def hold(_):
            wait_for(lambda: len(self.open) >= count)
        self.on_request = hold
        for end in [in_thread(lambda: client.get("any")) for _ in range(count)]:
            end()
        self.on_request = lambda data: None

    def accept(self):
        while near := self.listener.accept()[0]:
            self.connections += 1
            self.open.add(near)
            threading.Thread(target=self.relay, args=(near,), daemon=True).start()

    def relay(self, near):
        try:
            with contextlib.suppress(OSError):
                self.pass_on(self.tls.wrap_socket(near, server_side=True) if self.tls else near)
        finally:
            self.open.discard(near)

    def pass_on(self, near):
        with contextlib.suppress(OSError), near, socket.create_connection(("127.0.0.1", self.port)) as far:
            requests, is_spared = 0, False
            while data := (source := select.select([near, far], [], [])[0][0]).recv(1 << 16):
                if source is near:
                    requests += 1
                    is_spared = self.spares_check and requests == 1 and data.startswith(b"GET /node ")
                if near in self.forgotten:
                    self.dropped += source is near
                    if self.resets:
                        return near.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                elif is_spared:
                    (far if source is near else near).sendall(data)
                elif source is near and (answer := self.on_request(data)):
                    return near.sendall(answer)
                elif source is near:
                    far.sendall(data)
                elif self.cuts:
                    return near.sendall(data[:self.cuts.pop()])
                elif not self.is_silent:
                    near.sendall(data)
