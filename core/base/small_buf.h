/* Room for bytes that are usually few: in the struct if they fit, and otherwise on the heap. */
#ifndef BASE_SMALL_BUF_H
#define BASE_SMALL_BUF_H

#include <stdint.h>
#include <stdlib.h>

#include "base/mem.h"

struct small_buf {
    uint8_t *data;
    uint8_t room[512];
};

/* The struct must not move until small_buf_fini. */
static inline uint8_t *small_buf_init(struct small_buf *buf, size_t len)
{
    buf->data = len <= sizeof(buf->room) ? buf->room : xmalloc(len);
    return buf->data;
}

static inline void small_buf_fini(struct small_buf *buf)
{
    if (buf->data != buf->room)
        free(buf->data);
    buf->data = buf->room;
}

#endif
