"""etcd's messages, as the attributes of `pb`.

They come from python3-etcd3, not from dkv's .proto, so that a wrong field number shows. That
package has those of etcd 3.3. Later fields are added here; the differential test sends those of
watches and ranges to a real etcd too.
"""
import types

from etcd3.etcdrpc import rpc_pb2
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

FIELD = descriptor_pb2.FieldDescriptorProto
# The message, and the name, number and type of its field.
LATER_FIELDS = [
    ("WatchCreateRequest", "watch_id", 7, "int64"),
    ("WatchCreateRequest", "fragment", 8, "bool"),
    ("WatchRequest", "progress_request", 3, "WatchProgressRequest"),
    ("WatchResponse", "fragment", 7, "bool"),
    ("RangeStreamResponse", "range_response", 1, "RangeResponse"),
    ("Member", "isLearner", 5, "bool"),
    ("MemberListRequest", "linearizable", 1, "bool"),
    ("StatusResponse", "raftAppliedIndex", 7, "uint64"),
    ("StatusResponse", "errors", 8, "string"),
    ("StatusResponse", "dbSizeInUse", 9, "int64"),
    ("StatusResponse", "isLearner", 10, "bool"),
    ("StatusResponse", "storageVersion", 11, "string"),
    ("StatusResponse", "dbSizeQuota", 12, "int64"),
    ("AuthStatusResponse", "header", 1, "ResponseHeader"),
    ("AuthStatusResponse", "enabled", 2, "bool"),
    ("AuthStatusResponse", "authRevision", 3, "uint64"),
    ("HealthCheckRequest", "service", 1, "string"),
    ("HealthCheckResponse", "status", 1, "int32"),
]
LATER_MESSAGES = ["WatchProgressRequest", "RangeStreamResponse", "AuthStatusRequest", "AuthStatusResponse",
                  "HealthCheckRequest", "HealthCheckResponse"]


def add_later_fields(file):
    for name in LATER_MESSAGES:
        file.message_type.add(name=name)
    messages = {message.name: message for message in file.message_type}
    for message, name, number, kind in LATER_FIELDS:
        field = messages[message].field.add(name=name, number=number, label=FIELD.LABEL_OPTIONAL)
        if kind in messages:
            field.type, field.type_name = FIELD.TYPE_MESSAGE, ".etcdserverpb." + kind
        else:
            field.type = FIELD.Type.Value("TYPE_" + kind.upper())
        if name == "errors":
            field.label = FIELD.LABEL_REPEATED
        if message == "WatchRequest":
            field.oneof_index = 0


def load():
    pool = descriptor_pool.DescriptorPool()
    for dependency in rpc_pb2.DESCRIPTOR.dependencies:
        pool.AddSerializedFile(dependency.serialized_pb)
    file = descriptor_pb2.FileDescriptorProto.FromString(rpc_pb2.DESCRIPTOR.serialized_pb)
    add_later_fields(file)
    pool.Add(file)
    make = getattr(message_factory, "GetMessageClass", None) or message_factory.MessageFactory(pool).GetPrototype
    return types.SimpleNamespace(**{message.name: make(pool.FindMessageTypeByName("etcdserverpb." + message.name))
                                    for message in file.message_type})


pb = load()
