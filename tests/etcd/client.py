"""Clients of etcd's API over gRPC and over the JSON gateway, with the same methods."""
import collections
import http.client
import json
import os
import queue
import re
import threading

import grpc
from google.protobuf import json_format, text_format

from messages import pb

# As lib_patience of the shell scripts: no wait is shorter, because the machine may be busy.
PATIENCE = float(os.environ.get("TEST_PATIENCE", 120))
# The metadata by which a server knows the Go client.
CLIENTV3 = {"client-api-version": "3.7"}
# The status of gRPC, and that of HTTP which the gateway makes of it.
HTTP_STATUS = {3: 400, 5: 404, 7: 403, 8: 429, 9: 412, 11: 400, 12: 501, 14: 503, 16: 401}

Method = collections.namedtuple("Method", "path gateway request response")


def method(service, name, gateway=None, request=None, response=None):
    return name, Method(f"/{service if '.' in service else 'etcdserverpb.' + service}/{name}", gateway,
                        getattr(pb, (request or name) + "Request"),
                        getattr(pb, (response or request or name) + "Response"))


METHODS = dict([
    method("KV", "Range", "kv/range"),
    method("KV", "RangeStream", None, "Range", "RangeStream"),
    method("KV", "Put", "kv/put"),
    method("KV", "DeleteRange", "kv/deleterange"),
    method("KV", "Txn", "kv/txn"),
    method("KV", "Compact", "kv/compaction", "Compaction"),
    method("Watch", "Watch", "watch"),
    method("Lease", "LeaseGrant", "lease/grant"),
    method("Lease", "LeaseRevoke", "lease/revoke"),
    method("Lease", "LeaseKeepAlive", "lease/keepalive"),
    method("Lease", "LeaseTimeToLive", "lease/timetolive"),
    method("Lease", "LeaseLeases", "lease/leases"),
    method("Cluster", "MemberList", "cluster/member/list"),
    method("Maintenance", "Status", "maintenance/status"),
    method("Maintenance", "Alarm", "maintenance/alarm"),
    method("Maintenance", "Snapshot"),
    method("Maintenance", "MoveLeader"),
    method("Maintenance", "Defragment"),
    method("Auth", "Authenticate", "auth/authenticate"),
    method("Auth", "AuthStatus", "auth/status"),
    method("grpc.health.v1.Health", "Check", None, "HealthCheck"),
])


class Status(Exception):
    """How a call has ended without an answer."""

    def __init__(self, code, text):
        super().__init__(code, text)
        self.code, self.text = code, text

    def __eq__(self, other):
        return isinstance(other, Status) and self.args == other.args

    def __str__(self):
        return f"status {self.code} {self.text!r}"


def etcd_error(code, text):
    return Status(code, "etcdserver: " + text)


def show(value, limit=3000):
    """A message, a list of them or anything else in one line."""
    if isinstance(value, list):
        text = "[" + ", ".join(show(item, limit) for item in value) + "]"
    elif hasattr(value, "DESCRIPTOR"):
        text = "{" + text_format.MessageToString(value, as_one_line=True) + "}"
    else:
        text = str(value) if isinstance(value, Status) else repr(value)
    text = re.sub(r"([a-z])\1{19,}", lambda run: f"{run[1]}*{len(run[0])}", text)
    return text if len(text) <= limit else text[:limit] + "..."


def prefix(key):
    return {"key": key, "range_end": key[:-1] + bytes([key[-1] + 1])}


class Client:
    def call(self, name, request=None, /, **fields):
        """The answer; raises Status."""
        return self.send(name, METHODS[name].request(**fields) if request is None else request)

    def outcome(self, name, request=None, /, **fields):
        """The answer, or the Status."""
        try:
            return self.call(name, request, **fields)
        except Status as status:
            return status

    def revision(self):
        return self.call("Range", key=b"-").header.revision

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()


def status_of(error):
    return Status(error.code().value[0], error.details())


class GrpcStream:
    """A call with a stream of answers. A thread reads them, so that receive() can time out."""

    def __init__(self, channel, spec, metadata):
        self.requests, self.answers = queue.SimpleQueue(), queue.SimpleQueue()
        start = channel.stream_stream(spec.path, spec.request.SerializeToString, spec.response.FromString)
        self.call = start(iter(self.requests.get, None), metadata=metadata)
        threading.Thread(target=self.read, daemon=True).start()

    def read(self):
        try:
            for answer in self.call:
                self.answers.put(answer)
            self.answers.put(Status(0, ""))
        except grpc.RpcError as error:
            self.answers.put(status_of(error))

    def send(self, request):
        self.requests.put(request)

    def receive(self, timeout=PATIENCE):
        """The next answer, or the Status at the end; raises TimeoutError."""
        try:
            return self.answers.get(timeout=timeout)
        except queue.Empty:
            raise TimeoutError("no answer on a stream") from None

    def rest(self):
        """All further answers, and the Status."""
        answers = []
        while not isinstance(answer := self.receive(), Status):
            answers.append(answer)
        return answers, answer

    def finish(self):
        """Ends the requests, and returns as rest()."""
        self.requests.put(None)
        return self.rest()

    def close(self):
        self.requests.put(None)
        self.call.cancel()


class Grpc(Client):
    kind = "gRPC"

    def __init__(self, address, metadata=None, credentials=None):
        options = [("grpc.max_receive_message_length", -1), ("grpc.enable_http_proxy", 0),
                   ("grpc.use_local_subchannel_pool", 1), ("grpc.enable_retries", 0)]
        self.channel = (grpc.secure_channel(address, credentials, options) if credentials
                        else grpc.insecure_channel(address, options))
        self.metadata = tuple((metadata or {}).items())

    def send_bytes(self, path, body):
        try:
            return self.channel.unary_unary(path)(body, timeout=PATIENCE, metadata=self.metadata)
        except grpc.RpcError as error:
            raise status_of(error) from None

    def send(self, name, request):
        return METHODS[name].response.FromString(self.send_bytes(METHODS[name].path, request.SerializeToString()))

    def stream(self, name, request=None):
        stream = GrpcStream(self.channel, METHODS[name], self.metadata)
        if request is not None:
            stream.send(request)
        return stream

    def pieces(self, name, request=None, /, **fields):
        """All answers of a method that streams them; raises Status."""
        stream = self.stream(name, METHODS[name].request(**fields) if request is None else request)
        answers, status = stream.finish()
        if status.code != 0:
            raise status
        return answers

    def watch(self, **fields):
        return self.stream("Watch", pb.WatchRequest(create_request=fields))

    def close(self):
        self.channel.close()


def from_json(document, kind):
    """The message. Its JSON must be in etcd's form: names of the .proto, strings, no zero values."""
    message = json_format.ParseDict(document, kind(), ignore_unknown_fields=True)
    usual = json_format.MessageToDict(message, preserving_proto_field_name=True)
    assert document == usual, f"the gateway writes {document}, not {usual}"
    return message


def from_error(document):
    # The gateway of etcd 3.4 has another form for errors on a stream.
    if isinstance(document.get("error"), dict):
        document = document["error"]
    return Status(document.get("code", document.get("grpc_code")), document.get("message"))


class GatewayStream:
    def __init__(self, connection, response, kind):
        self.connection, self.response, self.kind = connection, response, kind

    def receive(self):
        """The next answer, or the Status at the end; raises TimeoutError."""
        line = self.response.readline()
        if not line:
            return Status(0, "")
        document = json.loads(line)
        return from_json(document["result"], self.kind) if "result" in document else from_error(document)

    def close(self):
        self.response.close()
        self.connection.close()


class Gateway(Client):
    kind = "the gateway"

    def __init__(self, address, headers=None, context=None):
        self.address, self.headers, self.context = address, headers or {}, context
        self.connection = self.connect()
        self.json_options = {"preserving_proto_field_name": True}
        self.http_status = None

    def connect(self):
        if self.context:
            return http.client.HTTPSConnection(self.address, timeout=PATIENCE, context=self.context)
        return http.client.HTTPConnection(self.address, timeout=PATIENCE)

    def http(self, verb, path, body=None, headers=None):
        """The status and the body of the response."""
        self.connection.request(verb, path, body, {**self.headers, **(headers or {})})
        response = self.connection.getresponse()
        self.http_status = response.status
        return response.status, response.read()

    def to_json(self, request):
        return json.dumps(json_format.MessageToDict(request, **self.json_options)).encode()

    def send(self, name, request):
        status, body = self.http("POST", "/v3/" + METHODS[name].gateway, self.to_json(request))
        document = json.loads(body)
        if status != 200 or "error" in document:
            raise from_error(document)
        return from_json(document["result"] if name == "LeaseKeepAlive" else document, METHODS[name].response)

    def stream(self, name, request):
        connection = self.connect()
        connection.request("POST", "/v3/" + METHODS[name].gateway, self.to_json(request), self.headers)
        return GatewayStream(connection, connection.getresponse(), METHODS[name].response)

    def watch(self, **fields):
        return self.stream("Watch", pb.WatchRequest(create_request=fields))

    def close(self):
        self.connection.close()
