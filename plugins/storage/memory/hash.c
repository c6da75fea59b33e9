#include "hash.h"

#include <stdlib.h>
#include <sys/random.h>

#include "common/siphash.h"

enum {
    SLOTS = 1023,
    SEGMENT_FEW = HASH_SEGMENT_MAX / 4, /* two with fewer become one again */
    SEGMENTS_PER_SLAB = 8,
    DIRECTORY_SLACK = 8 /* so that no segment ever needs more bits than the directory has */
};

/* A slot has the lowest 16 bits of the hash in its upper 16 bits, where no pointer of user space has
 * any, and the entry in the others.  0: free. */
struct segment {
    uint32_t depth; /* bits of the hash that its entries have in common */
    uint32_t count;
    uint64_t slots[SLOTS];
};

static inline struct entry *slot_entry(uint64_t slot)
{
    return (struct entry *)(uintptr_t)(slot & (((uint64_t)1 << 48) - 1));
}

static inline uint64_t slot_make(uint64_t of_key, const struct entry *entry)
{
    return of_key << 48 | (uint64_t)(uintptr_t)entry;
}

static inline unsigned slot_home(uint64_t slot)
{
    return (unsigned)((slot >> 48) * SLOTS >> 16);
}

static inline unsigned slot_after(unsigned at)
{
    return at + 1 == SLOTS ? 0 : at + 1;
}

/* Clients choose the keys, and must not be able to choose their slots. */
uint64_t hash_of(const struct hash *hash, struct dkv_slice key)
{
    return siphash13(key.data, key.len, hash->secret);
}

/* --- segments --- */

static inline uint64_t top_bits(uint64_t of_key, unsigned bits)
{
    return bits == 0 ? 0 : of_key >> (64 - bits);
}

static inline struct segment *segment_of(const struct hash *hash, uint64_t of_key)
{
    return hash->directory[top_bits(of_key, hash->depth)];
}

static struct segment *segment_new(struct hash *hash, uint32_t depth)
{
    struct segment *segment = arena_alloc(hash->arena, sizeof(*segment));

    if (segment == NULL)
        return NULL;
    memset(segment, 0, sizeof(*segment));
    segment->depth = depth;
    return segment;
}

static void segment_free(struct hash *hash, struct segment *segment)
{
    arena_free(hash->arena, segment, sizeof(*segment));
}

static void segment_add(struct segment *segment, uint64_t slot)
{
    unsigned at = slot_home(slot);

    while (segment->slots[at] != 0)
        at = slot_after(at);
    segment->slots[at] = slot;
    segment->count++;
}

/* Lets the directory lead to `segment` for all hashes that begin as of_key does. */
static void directory_set(struct hash *hash, uint64_t of_key, struct segment *segment)
{
    size_t shared = (size_t)1 << (hash->depth - segment->depth);
    size_t first = (size_t)top_bits(of_key, segment->depth) * shared;

    for (size_t i = 0; i < shared; i++)
        hash->directory[first + i] = segment;
}

bool hash_init(struct hash *hash, struct arena *arena)
{
    *hash = (struct hash){.arena = arena, .directory = malloc(sizeof(struct segment *))};
    if (hash->directory == NULL ||
        getrandom(hash->secret, sizeof(hash->secret), 0) != sizeof(hash->secret) ||
        (hash->directory[0] = segment_new(hash, 0)) == NULL) {
        hash_end(hash);
        return false;
    }
    return true;
}

void hash_end(struct hash *hash)
{
    free(hash->directory);
    free(hash->other);
    hash->directory = hash->other = NULL;
}

void hash_prefetch(const struct hash *hash, uint64_t of_key)
{
    __builtin_prefetch(&segment_of(hash, of_key)->slots[slot_home(of_key << 48)]);
}

/* Where the key is, or the free slot that ends the search. */
static unsigned position_of(const struct segment *segment, uint64_t of_key, struct dkv_slice key)
{
    uint64_t tag = of_key << 48;
    unsigned at = slot_home(tag);

    while (segment->slots[at] != 0 && (segment->slots[at] >> 48 != tag >> 48 ||
                                       !entry_has_key(slot_entry(segment->slots[at]), key)))
        at = slot_after(at);
    return at;
}

/* The same for the key of an entry, which is not looked at unless it has to be: that would take longer than
 * all else. */
static unsigned position_for(const struct segment *segment, uint64_t of_key,
                             const struct entry *entry)
{
    uint64_t tag = of_key << 48;
    unsigned at = slot_home(tag);

    while (segment->slots[at] != 0 &&
           (segment->slots[at] >> 48 != tag >> 48 ||
            !entry_has_key(slot_entry(segment->slots[at]), entry_key(entry))))
        at = slot_after(at);
    return at;
}

struct entry *hash_find(const struct hash *hash, uint64_t of_key, struct dkv_slice key)
{
    const struct segment *segment = segment_of(hash, of_key);

    return slot_entry(segment->slots[position_of(segment, of_key, key)]);
}

/* --- growing and shrinking --- */

bool hash_reserve(struct hash *hash, size_t count)
{
    size_t segments = (hash->count + count) / HASH_SEGMENT_MAX + 1;
    unsigned depth = hash->depth;

    free(hash->other);
    hash->other = NULL;
    while ((size_t)1 << depth < segments * DIRECTORY_SLACK)
        depth++;
    if (depth == hash->depth)
        return true;
    hash->other = reallocarray(NULL, (size_t)1 << depth, sizeof(struct segment *));
    if (hash->other == NULL)
        return false;
    for (size_t i = 0; i >> depth == 0; i++)
        hash->other[i] = hash->directory[i >> (depth - hash->depth)];
    hash->other_depth = depth;
    return true;
}

void hash_use_reserved(struct hash *hash)
{
    struct segment **old = hash->directory;

    if (hash->other == NULL || hash->other_depth <= hash->depth)
        return;
    hash->directory = hash->other;
    hash->depth = hash->other_depth;
    hash->other = old;
    hash->other_depth = 0;
}

/* A split takes two segments and gives one back. */
size_t hash_slabs(size_t count)
{
    return 2 + count / SEGMENTS_PER_SLAB;
}

static void split(struct hash *hash, uint64_t of_key)
{
    struct segment *old = segment_of(hash, of_key);
    struct segment *low = segment_new(hash, old->depth + 1);
    struct segment *high = segment_new(hash, old->depth + 1);
    uint64_t bit = (uint64_t)1 << (63 - old->depth);

    for (unsigned i = 0; i < SLOTS; i++) {
        if (i + 8 < SLOTS)
            __builtin_prefetch(slot_entry(old->slots[i + 8]));
        if (old->slots[i] != 0) {
            uint64_t h = hash_of(hash, entry_key(slot_entry(old->slots[i])));

            segment_add((h & bit) != 0 ? high : low, old->slots[i]);
        }
    }
    directory_set(hash, of_key & ~bit, low);
    directory_set(hash, of_key | bit, high);
    segment_free(hash, old);
}

struct entry *hash_set(struct hash *hash, uint64_t of_key, struct entry *entry)
{
    struct segment *segment = segment_of(hash, of_key);
    unsigned at = position_for(segment, of_key, entry);
    struct entry *old = slot_entry(segment->slots[at]);

    segment->slots[at] = slot_make(of_key, entry);
    if (old != NULL)
        return old;
    hash->count++;
    if (++segment->count > HASH_SEGMENT_MAX)
        split(hash, of_key);
    return NULL;
}

/* Two segments that were one become one again when they are nearly empty. */
static void join_if_few(struct hash *hash, uint64_t of_key)
{
    struct segment *segment = segment_of(hash, of_key), *other;

    if (segment->depth == 0 || segment->count > SEGMENT_FEW)
        return;
    other = segment_of(hash, of_key ^ (uint64_t)1 << (64 - segment->depth));
    if (other->depth != segment->depth || other->count > SEGMENT_FEW)
        return;
    for (unsigned i = 0; i < SLOTS; i++) {
        if (other->slots[i] != 0)
            segment_add(segment, other->slots[i]);
    }
    segment->depth--;
    directory_set(hash, of_key, segment);
    segment_free(hash, other);
}

/* What stands behind the free slot moves there, unless its search begins after it. */
void hash_remove(struct hash *hash, uint64_t of_key, const struct entry *entry)
{
    struct segment *segment = segment_of(hash, of_key);
    unsigned hole = position_for(segment, of_key, entry);

    for (unsigned at = slot_after(hole); segment->slots[at] != 0; at = slot_after(at)) {
        unsigned home = slot_home(segment->slots[at]);
        bool is_between = hole <= at ? hole < home && home <= at : hole < home || home <= at;

        if (!is_between) {
            segment->slots[hole] = segment->slots[at];
            hole = at;
        }
    }
    segment->slots[hole] = 0;
    segment->count--;
    hash->count--;
    join_if_few(hash, of_key);
}

bool hash_walk(const struct hash *hash, uint64_t *position,
               void (*visit)(void *ctx, struct entry *entry), void *ctx)
{
    const struct segment *segment = segment_of(hash, *position);
    uint64_t start = top_bits(*position, segment->depth), next = start + 1;
    bool is_end = next >> segment->depth != 0;

    /* After two segments have become one, the walk may stand in the middle. */
    start = segment->depth == 0 ? 0 : start << (64 - segment->depth);
    for (unsigned i = 0; i < SLOTS; i++) {
        struct entry *entry = slot_entry(segment->slots[i]);

        if (entry != NULL && (start == *position || hash_of(hash, entry_key(entry)) >= *position))
            visit(ctx, entry);
    }
    *position = is_end ? 0 : next << (64 - segment->depth);
    return !is_end;
}
