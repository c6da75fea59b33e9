#include "kv/machine/arena.h"

#include <stdlib.h>
#include <string.h>

#include "base/mem.h"

enum { CHUNK_BYTES = 96 << 10 };

struct kv_arena_chunk {
    struct kv_arena_chunk *next;
    uint64_t bytes[];
};

void kv_arena_reset(struct kv_arena *arena)
{
    while (arena->chunks != NULL) {
        struct kv_arena_chunk *chunk = arena->chunks;

        arena->chunks = chunk->next;
        free(chunk);
    }
    arena->at = arena->spare;
    arena->left = arena->spare != NULL ? CHUNK_BYTES : 0;
    arena->bytes = 0;
}

void kv_arena_fini(struct kv_arena *arena)
{
    kv_arena_reset(arena);
    free(arena->spare);
    *arena = (struct kv_arena){0};
}

static void *add_chunk(struct kv_arena *arena, size_t len)
{
    struct kv_arena_chunk *chunk = xmalloc(sizeof(*chunk) + len);

    chunk->next = arena->chunks;
    arena->chunks = chunk;
    return chunk->bytes;
}

void *kv_arena_alloc(struct kv_arena *arena, size_t len)
{
    uint8_t *at;

    len = (len + 7) & ~(size_t)7;
    arena->bytes += len;
    if (len > arena->left && len > CHUNK_BYTES / 8)
        return add_chunk(arena, len);
    if (arena->spare == NULL) {
        arena->at = arena->spare = xmalloc(CHUNK_BYTES);
        arena->left = CHUNK_BYTES;
    } else if (len > arena->left) {
        arena->at = add_chunk(arena, CHUNK_BYTES);
        arena->left = CHUNK_BYTES;
    }
    at = arena->at;
    arena->at += len;
    arena->left -= len;
    return at;
}

struct dkv_slice kv_arena_copy(struct kv_arena *arena, struct dkv_slice from)
{
    void *to = kv_arena_alloc(arena, from.len);

    if (from.len > 0)
        memcpy(to, from.data, from.len);
    return (struct dkv_slice){to, from.len};
}
