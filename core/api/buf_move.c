#include "api/buf_move.h"

#include <event2/buffer.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/mem.h"

static void release(const void *data, size_t len, void *memory)
{
    (void)data;
    (void)len;
    free(memory);
}

void buf_move(struct evbuffer **to, struct buf *from)
{
    void *memory;
    int failed;

    if (from->len == 0)
        return;
    if (*to == NULL)
        *to = evbuffer_new();
    dkv_assert(*to != NULL);
    memory = xrealloc(from->data, from->len);
    failed = evbuffer_add_reference(*to, memory, from->len, release, memory);
    dkv_assert(failed == 0);
    *from = (struct buf){0};
}
