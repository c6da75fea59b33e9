/* Keeps the blocks of buffers that were freed, for the next buffer of their size.
 *
 * Under a memory limit, malloc returns the memory of a large answer to the kernel at once, so that
 * it leaves no hole in the heap.  But new pages cost several times as much as filling them.
 *
 * The process has one cache, for any thread.  While it is disabled, as it is at the start, these
 * functions are those of mem.h.  All blocks come from malloc, so free() takes them too. */
#ifndef BASE_BLOCK_CACHE_H
#define BASE_BLOCK_CACHE_H

#include <stdbool.h>
#include <stddef.h>

enum {
    BLOCK_CACHE_BYTES_MAX = 8 << 20,
    /* Only blocks of these sizes are kept.  A long evbuffer may consist of the smallest. */
    BLOCK_CACHE_BLOCK_MIN = 4 << 10,
    BLOCK_CACHE_BLOCK_MAX = 4 << 20
};

/* Disabling it frees all that it keeps. */
void block_cache_set_enabled(bool is_enabled);
size_t block_cache_bytes(void);

/* Like xmalloc.  The block may take up to twice the size. */
void *block_cache_alloc(size_t size);
/* Like xrealloc, with the same allowance.  `block` has `old_size` bytes, or is NULL. */
void *block_cache_resize(void *block, size_t old_size, size_t size);
/* Like free, for any block from malloc.  The oldest blocks make room for it. */
void block_cache_free(void *block);

#endif
