#include "cli/etcd/file/protobuf.h"

#include "base/varint.h"

enum { WIRE_VARINT = 0, WIRE_BYTES = 2, WIRE_TYPE_BITS = 3 };

bool protobuf_next(struct decoder *message, struct protobuf_field *field_out)
{
    uint64_t tag, type, number;

    if (decoder_left(message) == 0)
        return false;
    tag = decoder_varint(message);
    type = tag % (1 << WIRE_TYPE_BITS);
    number = decoder_varint(message);
    *field_out = (struct protobuf_field){.id = tag >> WIRE_TYPE_BITS, .bytes = {"", 0}};
    /* etcd stores no numbers of a fixed width. */
    if (field_out->id == 0 || (type != WIRE_VARINT && type != WIRE_BYTES))
        message->failed = true;
    else if (type == WIRE_VARINT)
        field_out->number = number;
    else
        field_out->bytes = (struct dkv_slice){decoder_bytes(message, number), number};
    return !message->failed;
}

bool protobuf_read(struct dkv_slice message, size_t count, struct protobuf_field *fields_out)
{
    struct decoder rest = decoder_of(message.data, message.len);
    struct protobuf_field field;

    for (size_t i = 0; i < count; i++)
        fields_out[i] = (struct protobuf_field){.bytes = {"", 0}};
    while (protobuf_next(&rest, &field)) {
        if (field.id < count)
            fields_out[field.id] = field;
    }
    return !rest.failed;
}
