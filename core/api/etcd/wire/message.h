/* Protocol buffers: requests are unpacked into an arena, and responses are packed in parts.
 *
 * Two packed messages of one type, one after the other, are a message with the fields of both.  So
 * a long list is packed item by item, and never exists as structs.  Any thread. */
#ifndef API_ETCD_WIRE_MESSAGE_H
#define API_ETCD_WIRE_MESSAGE_H

#include <stdbool.h>
#include <string.h>

#include "api/etcd/etcd.pb-c.h"
#include "base/buf.h"
#include "base/slice.h"
#include "base/varint.h"

struct evbuffer;

enum { WIRE_VARINT = 0, WIRE_FIXED64 = 1, WIRE_BYTES = 2, WIRE_FIXED32 = 5 };
enum {
    WIRE_TYPE_BITS = 3,
    /* Of a request, at all levels: 16 for each member of the largest transaction. */
    MESSAGE_FIELDS_MAX = 1 << 18
};

/* The memory of one request.  It has a limit, because two bytes on the wire can become a struct. */
struct message_arena {
    uint8_t *at;
    size_t left;
    size_t bytes, bytes_max; /* on the heap */
    struct message_chunk *chunks;
    bool is_exhausted;
    uint64_t room[128];
};

/* Frees what it has, and sets the limit for a request of this length.  `chunks` is NULL at first. */
void message_arena_reset(struct message_arena *arena, size_t request_len);
/* Not zeroed.  NULL: the limit is reached. */
void *message_arena_alloc(struct message_arena *arena, size_t count, size_t size);

/* DKV_OK, DKV_ETOOBIG at the limit of the arena or of fields, SERVICE_ETOO_DEEP, ACCESS_ENAME for a
 * string with a zero byte, or ETCD_EMALFORMED. */
int message_unpack(struct message_arena *arena, const ProtobufCMessageDescriptor *type,
                   struct dkv_slice bytes, void **message_out);

/* Each appends any generated struct. */
void message_add(struct evbuffer *to, const void *message);
void message_add_to_buf(struct buf *to, const void *message);

/* Begins a field whose `len` bytes the caller appends, and says how long such a field is in all. */
void message_begin_field(struct evbuffer *to, unsigned number, size_t len);
size_t message_field_size(unsigned number, size_t len);

/* These two end the process when memory is out, as xmalloc does. */
struct evbuffer *message_buffer_new(void);
void message_add_bytes(struct evbuffer *to, const void *data, size_t len);
/* Empties `from`. */
void message_move(struct evbuffer *to, struct evbuffer *from);

static inline struct dkv_slice message_slice(ProtobufCBinaryData bytes)
{
    return (struct dkv_slice){bytes.len > 0 ? (const void *)bytes.data : "", bytes.len};
}

/* protobuf-c has no const in its structs, and packing changes nothing. */
static inline void *message_borrow(const void *data)
{
    union {
        const void *given;
        void *taken;
    } pointer = {data};

    return pointer.taken;
}

static inline ProtobufCBinaryData message_bytes(struct dkv_slice slice)
{
    return (ProtobufCBinaryData){slice.len, message_borrow(slice.data)};
}

#endif
