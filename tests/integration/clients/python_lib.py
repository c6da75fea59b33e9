"""What the tests of contrib/python share."""
import contextlib
import select
import socket
import threading

from nodes import equal


@contextlib.contextmanager
def raises(kind, text="", **attributes):
    try:
        yield
    except kind as error:
        assert text in str(error), error
        equal({name: getattr(error, name) for name in attributes}, attributes)
    else:
        raise AssertionError(f"no {kind.__name__}")


class Relay:
    """Passes connections on to the node. It can cut some answers short, or withhold all.

    It spares the GET /node with which a connection begins, unless `spares_check` is false.
    """

    def __init__(self, node, address=("127.0.0.1", 0)):
        self.port, self.listener = node.port, socket.create_server(address)
        self.url = f"http://{address[0]}:{self.listener.getsockname()[1]}"
        self.connections, self.cuts, self.is_silent, self.spares_check = 0, [], False, True
        # It sees each piece of a request, and may return an answer in place of the node's.
        self.on_request = lambda data: None
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while near := self.listener.accept()[0]:
            self.connections += 1
            threading.Thread(target=self.relay, args=(near,), daemon=True).start()

    def relay(self, near):
        with contextlib.suppress(OSError), near, socket.create_connection(("127.0.0.1", self.port)) as far:
            requests, is_spared = 0, False
            while data := (source := select.select([near, far], [], [])[0][0]).recv(1 << 16):
                if source is near:
                    requests += 1
                    is_spared = self.spares_check and requests == 1 and data.startswith(b"GET /node ")
                if is_spared:
                    (far if source is near else near).sendall(data)
                elif source is near and (answer := self.on_request(data)):
                    return near.sendall(answer)
                elif source is near:
                    far.sendall(data)
                elif self.cuts:
                    return near.sendall(data[:self.cuts.pop()])
                elif not self.is_silent:
                    near.sendall(data)
