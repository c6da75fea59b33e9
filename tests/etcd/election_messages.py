"""Adds the methods of v3lock and v3election, and the hashes, to those of client.py.

python3-etcd3 lacks their messages. The tests send them to a real etcd too.
"""
from google.protobuf import descriptor_pb2, message_factory

from client import METHODS, Method
from messages import FIELD, pb

HEADER = "header:.etcdserverpb.ResponseHeader"
# The fields of each message, which are numbered from 1.
MESSAGES = {
    "Empty": "",
    "Done": HEADER,
    "Key": "name:bytes key:bytes rev:int64 lease:int64",
    "Lock": "name:bytes lease:int64",
    "Locked": HEADER + " key:bytes",
    "Unlock": "key:bytes",
    "Campaign": "name:bytes lease:int64 value:bytes",
    "Elected": HEADER + " leader:.Key",
    "Proclaim": "leader:.Key value:bytes",
    "Resign": "leader:.Key",
    "Name": "name:bytes",
    "Leader": HEADER + " kv:.mvccpb.KeyValue",
    "Revision": "revision:int64",
    "Hashed": HEADER + " hash:uint32 compact_revision:int64 hash_revision:int64",
}
SERVICES = {
    "v3lockpb.Lock": [("Lock", "Lock", "Locked"), ("Unlock", "Unlock", "Done")],
    "v3electionpb.Election": [("Campaign", "Campaign", "Elected"), ("Proclaim", "Proclaim", "Done"),
                              ("Resign", "Resign", "Done"), ("Leader", "Name", "Leader"),
                              ("Observe", "Name", "Leader")],
    "etcdserverpb.Maintenance": [("Hash", "Empty", "Hashed"), ("HashKV", "Revision", "Hashed")],
}


def register():
    known = pb.PutRequest.DESCRIPTOR.file
    file = descriptor_pb2.FileDescriptorProto(name="election.proto", syntax="proto3",
                                              dependency=[each.name for each in (known, *known.dependencies)])
    for name, fields in MESSAGES.items():
        message = file.message_type.add(name=name)
        for number, (label, kind) in enumerate((field.split(":") for field in fields.split()), 1):
            typed = ({"type": FIELD.TYPE_MESSAGE, "type_name": kind} if kind[0] == "."
                     else {"type": "TYPE_" + kind.upper()})
            message.field.add(name=label, number=number, label=FIELD.LABEL_OPTIONAL, **typed)
    known.pool.Add(file)
    make = getattr(message_factory, "GetMessageClass", None) or message_factory.MessageFactory(known.pool).GetPrototype
    for service, methods in SERVICES.items():
        for name, *kinds in methods:
            METHODS[name] = Method(f"/{service}/{name}", f"{service.split('.')[1]}/{name}".lower(),
                                   *(make(known.pool.FindMessageTypeByName(kind)) for kind in kinds))
