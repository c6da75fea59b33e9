/* The gateway's JSON, to and from packed messages.  The descriptors of protobuf-c name the fields, so
 * nothing here knows a method.  Any thread. */
#ifndef API_ETCD_WIRE_JSON_H
#define API_ETCD_WIRE_JSON_H

#include "api/etcd/wire/message.h"

enum {
    JSON_WHY_MAX = 200,
    JSON_VALUES_MAX = 1 << 17, /* in a request, which bounds the time to read it */
    JSON_DEPTH_MAX = 64 /* Each of a transaction's 16 levels has an object, a list and an item. */
};

/* Takes the next object from *text, and appends it as a packed message of the type.
 * DKV_ENOENT: only blanks are left.  DKV_EINVAL: `why` has the cause.  SERVICE_ETOO_DEEP,
 * DKV_ETOOBIG. */
int json_read_message(struct dkv_slice *text, const ProtobufCMessageDescriptor *type,
                      struct buf *to, char why[JSON_WHY_MAX]);

/* The length of the number with which the text begins; 0 if there is none. */
size_t json_number_len(struct dkv_slice text);
/* False unless the whole text is a number without a fraction that fits int64_t or uint64_t. */
bool json_number_to_integer(struct dkv_slice text, bool is_signed, uint64_t *value_out);

/* Writes one message that the module has packed, in as many pieces as the caller likes. */
struct json_writer {
    struct json_level {
        const ProtobufCMessageDescriptor *type;
        const ProtobufCFieldDescriptor *last; /* the field that was written last, or NULL */
        uint64_t end;
    } levels[JSON_DEPTH_MAX];
    size_t depth; /* 0: the message is complete */
    uint64_t position;
    uint64_t bytes_left; /* of the field of bytes that is being written */
};

void json_writer_begin(struct json_writer *writer, const ProtobufCMessageDescriptor *type,
                       size_t len, struct buf *to);
/* Removes bytes of the message from `from`, until it is complete or `to` has `until` bytes. */
void json_writer_run(struct json_writer *writer, struct evbuffer *from, struct buf *to,
                     size_t until);

#endif
