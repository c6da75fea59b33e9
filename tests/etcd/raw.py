"""A client that sends any HTTP/2 frames, also those that gRPC's library would not."""
import socket
import struct
import urllib.parse

import hpack

from client import METHODS, PATIENCE, Status

DATA, HEADERS, RST_STREAM, SETTINGS, PING, GOAWAY, WINDOW_UPDATE, CONTINUATION = 0, 1, 3, 4, 6, 7, 8, 9
END_STREAM, ACK, END_HEADERS = 1, 1, 4
MAX_CONCURRENT_STREAMS, INITIAL_WINDOW_SIZE = 3, 4
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
FRAME_MAX = 16384
WINDOW_DEFAULT = 65535
WINDOW_LARGE = 2**30


def frame(kind, flags, stream, payload=b""):
    return len(payload).to_bytes(3, "big") + struct.pack(">BBI", kind, flags, stream) + payload


def framed(message, compressed=0):
    """A message of gRPC, from bytes or from one of etcd's messages."""
    body = message if isinstance(message, bytes) else message.SerializeToString()
    return struct.pack(">BI", compressed, len(body)) + body


class Stream:
    def __init__(self, number, name, window):
        self.number, self.name, self.window = number, name, window
        self.headers, self.data = {}, bytearray()
        self.ended, self.reset = False, None

    def messages(self):
        """The complete messages so far."""
        found, at = [], 0
        while at + 5 <= len(self.data):
            end = at + 5 + int.from_bytes(self.data[at + 1:at + 5], "big")
            if end > len(self.data):
                break
            found.append(METHODS[self.name].response.FromString(bytes(self.data[at + 5:end])))
            at = end
        return found

    def status(self):
        if "grpc-status" not in self.headers:
            return None
        return Status(int(self.headers["grpc-status"]), urllib.parse.unquote(self.headers.get("grpc-message", "")))


class Connection:
    def __init__(self, address, window=WINDOW_LARGE, connected=None):
        """`window` is what the server may send on each stream until grant() allows more."""
        host, port = address.split(":")
        self.socket = connected or socket.create_connection((host, int(port)), PATIENCE)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.input = self.socket.makefile("rb")
        self.address, self.encoder, self.decoder = address, hpack.Encoder(), hpack.Decoder()
        self.streams, self.settings, self.window = {}, None, WINDOW_DEFAULT
        self.goaway, self.closed, self.pongs = None, False, 0
        self.write(PREFACE + frame(SETTINGS, 0, 0, struct.pack(">HI", INITIAL_WINDOW_SIZE, window)))
        self.grant(0, WINDOW_LARGE)
        self.read_until(lambda: self.settings is not None)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.input.close()
        self.socket.close()

    def write(self, data):
        try:
            self.socket.sendall(data)
        except ConnectionError:
            # The next read sees what the server has sent before it closed.
            pass

    def grant(self, number, size):
        self.write(frame(WINDOW_UPDATE, 0, number, struct.pack(">I", size)))

    def first_window(self):
        return (self.settings or {}).get(INITIAL_WINDOW_SIZE, WINDOW_DEFAULT)

    def opening(self, name, headers=None):
        """A new stream and the frames that open it. A header whose value is None is left out."""
        stream = Stream(2 * len(self.streams) + 1, name, self.first_window())
        self.streams[stream.number] = stream
        headers = {":method": "POST", ":scheme": "http", ":path": METHODS[name].path, ":authority": self.address,
                   "content-type": "application/grpc", "te": "trailers", **(headers or {})}
        block = self.encoder.encode([item for item in headers.items() if item[1] is not None], huffman=False)
        return stream, b"".join(frame(CONTINUATION if at else HEADERS, END_HEADERS * (at + FRAME_MAX >= len(block)),
                                      stream.number, block[at:at + FRAME_MAX])
                                for at in range(0, len(block), FRAME_MAX))

    def open(self, name, data=b"", end=True, headers=None):
        stream, frames = self.opening(name, headers)
        self.write(frames)
        self.send(stream, data, end)
        return stream

    def send(self, stream, data, end=False):
        """Sends within the server's windows, until the server ends the stream."""
        data = memoryview(data)
        while data:
            self.read_until(lambda: stream.ended or min(self.window, stream.window) > 0)
            if stream.ended or self.closed:
                return
            size = min(len(data), FRAME_MAX, self.window, stream.window)
            self.write(frame(DATA, 0, stream.number, data[:size]))
            self.window, stream.window, data = self.window - size, stream.window - size, data[size:]
        if end:
            self.write(frame(DATA, END_STREAM, stream.number))

    def call(self, name, data, end=True, headers=None):
        return self.finish(self.open(name, data, end, headers))

    def finish(self, stream):
        self.read_until(lambda: stream.ended)
        return stream

    def ping(self):
        """Returns when the server has read all that was sent before."""
        pongs = self.pongs
        self.write(frame(PING, 0, 0, bytes(8)))
        self.read_until(lambda: self.pongs > pongs)

    def read_until(self, condition):
        while not self.closed and not condition():
            try:
                head = self.input.read(9)
                payload = self.input.read(int.from_bytes(head[:3], "big"))
            except ConnectionError:
                head = b""
            if len(head) < 9:
                self.closed = True
            else:
                self.take(*struct.unpack(">BBI", head[3:]), payload)

    def take(self, kind, flags, number, payload):
        stream = self.streams.get(number)
        if kind == SETTINGS and not flags & ACK:
            before = self.first_window()
            self.settings = {**(self.settings or {}), **dict(struct.iter_unpack(">HI", payload))}
            for each in self.streams.values():
                each.window += self.first_window() - before
            self.write(frame(SETTINGS, ACK, 0))
        elif kind == PING and flags & ACK:
            self.pongs += 1
        elif kind == PING:
            self.write(frame(PING, ACK, 0, payload))
        elif kind == GOAWAY:
            self.goaway = int.from_bytes(payload[4:8], "big")
        elif kind == WINDOW_UPDATE:
            (stream or self).window += int.from_bytes(payload, "big")
        elif kind == RST_STREAM and stream:
            stream.ended, stream.reset = True, int.from_bytes(payload, "big")
        elif kind == HEADERS:
            stream.headers.update(self.decoder.decode(payload))
        elif kind == DATA:
            stream.data += payload
        if kind in (HEADERS, DATA) and flags & END_STREAM:
            stream.ended = True
