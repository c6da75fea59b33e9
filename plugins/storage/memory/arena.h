/* Memory for many small objects: entries, nodes and tables of one content.
 *
 * Objects of nearly the same size share a slab of 64 KiB, without a header of their own.  What belongs
 * to one content lies in one arena, so all of it can be given back at once, which matters for
 * content that a restore has replaced.  The system gets memory back when all slabs of a block of 2 MiB
 * are empty.
 *
 * An arena does not lock: one thread at a time. */
#ifndef MEMORY_ARENA_H
#define MEMORY_ARENA_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
    ARENA_SLAB_BYTES = 64 << 10,
    ARENA_SMALL_MAX = 16 << 10, /* what is larger comes from malloc() */
    ARENA_CLASSES = 161
};

struct region;
struct slab;
struct large;

struct arena {
    struct region *regions;
    struct slab *partial[ARENA_CLASSES]; /* slabs with room, by size of their objects */
    struct large *large;
    size_t object_bytes; /* as they were asked for */
    size_t free_slabs;   /* empty ones */
    size_t used_blocks;  /* of 2 MiB, with memory of the system */
    size_t empty_blocks; /* those of them without an object */
};

/* NULL: no memory; never after arena_reserve() and for no more than that. */
void *arena_alloc(struct arena *arena, size_t size);
/* size is that of arena_alloc(). */
void arena_free(struct arena *arena, void *object, size_t size);
/* The next objects of up to ARENA_SMALL_MAX bytes will be there, as long as they fill no more than
 * `slabs` slabs, where each size counts its own.  False: no memory. */
bool arena_reserve(struct arena *arena, size_t slabs);
/* Frees all objects. */
void arena_clear(struct arena *arena);

#endif
