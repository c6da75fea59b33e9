/* Reads the fields of a protocol buffer in place.  protobuf-c would copy each value, and is absent
 * from builds without etcd's API.  Pure; results are borrowed from the message. */
#ifndef CLI_ETCD_FILE_PROTOBUF_H
#define CLI_ETCD_FILE_PROTOBUF_H

#include "base/codec.h"
#include "dkv/types.h"

/* What the field does not have is zero or empty. */
struct protobuf_field {
    uint64_t id, number;
    struct dkv_slice bytes;
};

/* False at the end, and with message->failed if it is malformed. */
bool protobuf_next(struct decoder *message, struct protobuf_field *field_out);
/* Puts the last field of each id below `count` at that index.  False if the message is malformed. */
bool protobuf_read(struct dkv_slice message, size_t count, struct protobuf_field *fields_out);

#endif
