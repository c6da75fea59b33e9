/* Memory that never moves and is freed all at once.  Zero-initialised is empty. */
#ifndef KV_MACHINE_ARENA_H
#define KV_MACHINE_ARENA_H

#include <stdint.h>

#include "dkv/types.h"

struct kv_arena_chunk;

struct kv_arena {
    struct kv_arena_chunk *chunks;
    uint8_t *spare; /* the first chunk, which a reset keeps */
    uint8_t *at;
    size_t left;
    size_t bytes; /* allocated since the last reset */
};

void kv_arena_fini(struct kv_arena *arena);
void kv_arena_reset(struct kv_arena *arena);
/* Aligned to 8 bytes, and not zeroed. */
void *kv_arena_alloc(struct kv_arena *arena, size_t len);
struct dkv_slice kv_arena_copy(struct kv_arena *arena, struct dkv_slice from);

#endif
