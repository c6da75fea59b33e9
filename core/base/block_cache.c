#include "base/block_cache.h"

#include <malloc.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "base/list.h"
#include "base/mem.h"
#include "base/minmax.h"

/* The size classes are the powers of two, by which buffers grow. */
enum { CLASSES = 11, NO_CLASS = CLASSES };

_Static_assert(BLOCK_CACHE_BLOCK_MIN << (CLASSES - 1) == BLOCK_CACHE_BLOCK_MAX,
               "each size has a class");

/* It lies at the start of the block. */
struct kept_block {
    struct list by_age, in_class;
    size_t bytes;
};

static struct {
    pthread_mutex_t lock; /* for every change, and for reading the lists */
    atomic_bool is_enabled;
    atomic_size_t bytes;
    /* The first block_cache_set_enabled initializes them. */
    struct list oldest_first, newest_first[CLASSES];
} cache = {.lock = PTHREAD_MUTEX_INITIALIZER};

/* --- size classes --- */

static size_t size_of_class(unsigned size_class)
{
    return (size_t)BLOCK_CACHE_BLOCK_MIN << size_class;
}

static unsigned class_of_request(size_t size)
{
    unsigned size_class = 0;

    if (size < BLOCK_CACHE_BLOCK_MIN || size > BLOCK_CACHE_BLOCK_MAX || !cache.is_enabled)
        return NO_CLASS;
    while (size_of_class(size_class) < size)
        size_class++;
    return size_class;
}

/* malloc rounds sizes up a little.  A block that is still larger would be wasted on its class. */
static unsigned class_of_block(size_t bytes)
{
    for (unsigned size_class = 0; size_class < CLASSES; size_class++) {
        size_t size = size_of_class(size_class);

        if (bytes <= size + size / 16)
            return bytes >= size ? size_class : NO_CLASS;
    }
    return NO_CLASS;
}

/* --- the lists --- */

static void unlink_block(struct kept_block *block)
{
    list_remove(&block->by_age);
    list_remove(&block->in_class);
    cache.bytes -= block->bytes;
}

/* Unmapping is slow, so no other thread waits for it. */
static void evict_and_unlock(void)
{
    size_t bytes_max = cache.is_enabled ? BLOCK_CACHE_BYTES_MAX : 0;
    struct list evicted;

    list_init(&evicted);
    while (cache.bytes > bytes_max) {
        struct kept_block *oldest =
            container_of(cache.oldest_first.next, struct kept_block, by_age);

        unlink_block(oldest);
        list_push(&evicted, &oldest->by_age);
    }
    (void)pthread_mutex_unlock(&cache.lock);
    FOR_EACH (kept_block, block, &evicted, by_age)
        free(block);
}

static void *take_newest(unsigned size_class)
{
    struct list *blocks = &cache.newest_first[size_class];
    struct kept_block *block = NULL;

    (void)pthread_mutex_lock(&cache.lock);
    if (!list_is_empty(blocks)) {
        block = container_of(blocks->next, struct kept_block, in_class);
        unlink_block(block);
    }
    (void)pthread_mutex_unlock(&cache.lock);
    return block;
}

void block_cache_set_enabled(bool is_enabled)
{
    (void)pthread_mutex_lock(&cache.lock);
    if (cache.oldest_first.next == NULL) {
        list_init(&cache.oldest_first);
        for (unsigned size_class = 0; size_class < CLASSES; size_class++)
            list_init(&cache.newest_first[size_class]);
    }
    cache.is_enabled = is_enabled;
    evict_and_unlock();
}

size_t block_cache_bytes(void)
{
    return cache.bytes;
}

/* --- allocation --- */

void *block_cache_alloc(size_t size)
{
    unsigned size_class = class_of_request(size);
    void *block;

    if (size_class == NO_CLASS)
        return xmalloc(size);
    block = take_newest(size_class);
    return block != NULL ? block : xmalloc(size_of_class(size_class));
}

/* realloc would use up the smaller blocks, through which the next buffer grows too. */
void *block_cache_resize(void *block, size_t old_size, size_t size)
{
    unsigned size_class = class_of_request(size);
    void *moved;

    if (size_class == NO_CLASS)
        return xrealloc(block, size);
    if (block == NULL)
        return block_cache_alloc(size);
    if (size_of_class(size_class) == old_size)
        return block;
    moved = memcpy(block_cache_alloc(size), block, min_u64(old_size, size));
    block_cache_free(block);
    return moved;
}

void block_cache_free(void *block)
{
    size_t bytes = cache.is_enabled ? malloc_usable_size(block) : 0;
    unsigned size_class = class_of_block(bytes);
    struct kept_block *kept = block;

    if (size_class == NO_CLASS) {
        free(block);
        return;
    }
    kept->bytes = bytes;
    (void)pthread_mutex_lock(&cache.lock);
    list_push(&cache.oldest_first, &kept->by_age);
    list_push_front(&cache.newest_first[size_class], &kept->in_class);
    cache.bytes += bytes;
    evict_and_unlock();
}
