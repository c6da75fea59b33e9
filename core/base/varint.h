/* Numbers of variable length, as in protobuf: seven bits to a byte, the lowest first. */
#ifndef BASE_VARINT_H
#define BASE_VARINT_H

#include "base/buf.h"
#include "base/codec.h"

enum { VARINT_BYTES_MAX = 10 };

/* Returns the number of bytes. */
static inline size_t put_varint(uint8_t *to, uint64_t value)
{
    size_t len = 0;

    for (; value >= 0x80; value >>= 7)
        to[len++] = (uint8_t)(value | 0x80);
    to[len] = (uint8_t)value;
    return len + 1;
}

static inline void buf_add_varint(struct buf *to, uint64_t value)
{
    to->len += put_varint(buf_reserve(to, VARINT_BYTES_MAX), value);
}

/* The decoder fails if the number is incomplete or too long. */
static inline uint64_t decoder_varint(struct decoder *from)
{
    uint64_t value = 0;

    for (unsigned i = 0; i < VARINT_BYTES_MAX; i++) {
        uint8_t byte = decoder_u8(from);

        value |= (uint64_t)(byte & 0x7f) << (7 * i);
        if (byte < 0x80)
            return from->failed ? 0 : value;
    }
    from->failed = true;
    return 0;
}

#endif
