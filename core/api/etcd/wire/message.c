#include "api/etcd/wire/message.h"

#include <event2/buffer.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/list.h"
#include "base/mem.h"
#include "service/txn/txn.h"

enum {
    CHUNK_BYTES = 8 << 10,
    /* The structs of the largest transaction, beside its keys and values. */
    STRUCT_BYTES_MAX = 12 << 20,
    STRUCT_BYTES_PER_BYTE = 128,
    /* A chunk may stay a quarter empty. */
    BYTES_PER_BYTE = 2,
    /* Each level of a transaction has itself and an operation. */
    DEPTH_MAX = 2 * KV_TXN_DEPTH_MAX + 2,
    BLOCK_BYTES = 60 << 10,
    SMALL_MESSAGE_BYTES = 512
};

struct message_chunk {
    struct message_chunk *next;
    uint64_t bytes[];
};

/* --- requests --- */

void message_arena_reset(struct message_arena *arena, size_t request_len)
{
    size_t structs = STRUCT_BYTES_PER_BYTE * request_len + CHUNK_BYTES;

    while (arena->chunks != NULL) {
        struct message_chunk *chunk = arena->chunks;

        arena->chunks = chunk->next;
        free(chunk);
    }
    arena->at = (uint8_t *)arena->room;
    arena->left = sizeof(arena->room);
    arena->bytes = 0;
    arena->bytes_max =
        BYTES_PER_BYTE * request_len + (structs < STRUCT_BYTES_MAX ? structs : STRUCT_BYTES_MAX);
    arena->is_exhausted = false;
}

static void *add_chunk(struct message_arena *arena, size_t len)
{
    struct message_chunk *chunk =
        len <= arena->bytes_max - arena->bytes ? mem_try(sizeof(*chunk) + len) : NULL;

    if (chunk == NULL) {
        arena->is_exhausted = true;
        return NULL;
    }
    chunk->next = arena->chunks;
    arena->chunks = chunk;
    arena->bytes += len;
    return chunk->bytes;
}

void *message_arena_alloc(struct message_arena *arena, size_t count, size_t size)
{
    size_t len;
    uint8_t *at;

    if (__builtin_mul_overflow(count, size, &len) || len > SIZE_MAX / 2)
        len = SIZE_MAX / 2;
    len = (len + 7) & ~(size_t)7;
    if (len > arena->left) {
        if (len > CHUNK_BYTES / 4)
            return add_chunk(arena, len);
        at = add_chunk(arena, CHUNK_BYTES);
        if (at == NULL)
            return NULL;
        arena->at = at;
        arena->left = CHUNK_BYTES;
    }
    at = arena->at;
    arena->at += len;
    arena->left -= len;
    return at;
}

static void *allocate(void *arena, size_t size)
{
    return message_arena_alloc(arena, 1, size);
}

static void keep(void *arena, void *memory)
{
    (void)arena;
    (void)memory;
}

/* Gives the number of a field, and the length of what is left of it. */
static bool take_field_head(struct decoder *from, unsigned *number_out, uint64_t *len_out)
{
    uint64_t tag = decoder_varint(from);

    *number_out = (unsigned)(tag >> WIRE_TYPE_BITS);
    switch (tag % (1 << WIRE_TYPE_BITS)) {
    case WIRE_VARINT:
        *len_out = 0;
        (void)decoder_varint(from);
        break;
    case WIRE_FIXED64:
        *len_out = sizeof(uint64_t);
        break;
    case WIRE_FIXED32:
        *len_out = sizeof(uint32_t);
        break;
    case WIRE_BYTES:
        *len_out = decoder_varint(from);
        break;
    default:
        return false;
    }
    return !from->failed && tag <= UINT32_MAX;
}

/* protobuf-c limits neither its recursion nor the number of fields, and so not its time. */
static int check_shape(const ProtobufCMessageDescriptor *type, struct dkv_slice bytes,
                       unsigned depth, size_t *fields)
{
    struct decoder rest = decoder_of(bytes.data, bytes.len);
    int status = depth < DEPTH_MAX ? DKV_OK : SERVICE_ETOO_DEEP;

    while (decoder_left(&rest) > 0 && status == DKV_OK) {
        const ProtobufCFieldDescriptor *field;
        unsigned number;
        uint64_t len;

        if (!take_field_head(&rest, &number, &len) || len > decoder_left(&rest))
            return ETCD_EMALFORMED;
        if (++*fields > MESSAGE_FIELDS_MAX)
            return DKV_ETOOBIG;
        field = protobuf_c_message_descriptor_get_field(type, number);
        /* protobuf-c would end the string there, and so turn one name into another. */
        if (field != NULL && field->type == PROTOBUF_C_TYPE_STRING &&
            memchr(rest.at, 0, len) != NULL)
            return ACCESS_ENAME;
        if (field != NULL && field->type == PROTOBUF_C_TYPE_MESSAGE)
            status =
                check_shape(field->descriptor, (struct dkv_slice){rest.at, len}, depth + 1, fields);
        (void)decoder_bytes(&rest, len);
    }
    return status;
}

int message_unpack(struct message_arena *arena, const ProtobufCMessageDescriptor *type,
                   struct dkv_slice bytes, void **message_out)
{
    ProtobufCAllocator allocator = {allocate, keep, arena};
    size_t fields = 0;
    int status = check_shape(type, bytes, 0, &fields);

    if (status != DKV_OK)
        return status;
    *message_out = protobuf_c_message_unpack(type, &allocator, bytes.len, bytes.data);
    if (*message_out != NULL)
        return DKV_OK;
    return arena->is_exhausted ? DKV_ETOOBIG : ETCD_EMALFORMED;
}

/* --- responses --- */

struct evbuffer *message_buffer_new(void)
{
    struct evbuffer *buffer = evbuffer_new();

    dkv_assert(buffer != NULL);
    return buffer;
}

/* libevent rounds a block up to a power of two, and frees it only when all of it has been sent. */
void message_add_bytes(struct evbuffer *to, const void *data, size_t len)
{
    for (size_t at = 0; at < len; at += BLOCK_BYTES) {
        int failed = evbuffer_add(to, (const uint8_t *)data + at,
                                  len - at < BLOCK_BYTES ? len - at : BLOCK_BYTES);

        dkv_assert(failed == 0);
    }
}

void message_move(struct evbuffer *to, struct evbuffer *from)
{
    int failed = evbuffer_add_buffer(to, from);

    dkv_assert(failed == 0);
}

struct appender {
    ProtobufCBuffer base;
    struct evbuffer *to;
};

static void append(ProtobufCBuffer *base, size_t len, const uint8_t *data)
{
    message_add_bytes(container_of(base, struct appender, base)->to, data, len);
}

/* Reserving space for a long message would leave up to half of each block of the buffer unused. */
void message_add(struct evbuffer *to, const void *message)
{
    struct appender appender = {{append}, to};
    uint8_t small[SMALL_MESSAGE_BYTES];

    if (protobuf_c_message_get_packed_size(message) <= sizeof(small))
        message_add_bytes(to, small, protobuf_c_message_pack(message, small));
    else
        (void)protobuf_c_message_pack_to_buffer(message, &appender.base);
}

void message_add_to_buf(struct buf *to, const void *message)
{
    uint8_t *at = buf_reserve(to, protobuf_c_message_get_packed_size(message));

    to->len += protobuf_c_message_pack(message, at);
}

static size_t put_field_head(uint8_t to[2 * VARINT_BYTES_MAX], unsigned number, size_t len)
{
    size_t used = put_varint(to, (uint64_t)number << WIRE_TYPE_BITS | WIRE_BYTES);

    return used + put_varint(to + used, len);
}

void message_begin_field(struct evbuffer *to, unsigned number, size_t len)
{
    uint8_t head[2 * VARINT_BYTES_MAX];

    message_add_bytes(to, head, put_field_head(head, number, len));
}

size_t message_field_size(unsigned number, size_t len)
{
    uint8_t head[2 * VARINT_BYTES_MAX];

    return put_field_head(head, number, len) + len;
}
