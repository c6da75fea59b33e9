#include "order.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/bisect.h"

enum {
    DIGIT_BYTES = 7,
    KEY_GOES_ON = DIGIT_BYTES + 1,
    INSERTION_SORT_MAX = 32,
    /* Short runs are sorted again into longer ones, so only a generation that is scanned has them. */
    RUN_SHORT = 64,
    RUN_LONG = 4096,
    RUN_GROWTH = 8
};

/* --- a radix sort, because keys share long prefixes and each comparison would miss the cache --- */

/* Changes whose keys are equal in their first `depth` bytes. */
struct group {
    struct change *changes;
    size_t count, depth;
};

/* Seven bytes of the key, and then how many it has of them, or KEY_GOES_ON. */
static uint64_t digit_at(const struct entry *entry, size_t depth)
{
    size_t left = entry->key_len - depth;
    uint64_t digit = 0;

    if (left > DIGIT_BYTES) {
        memcpy(&digit, entry->bytes + depth, sizeof(digit));
        return (be64toh(digit) & ~UINT64_C(0xff)) | KEY_GOES_ON;
    }
    for (size_t i = 0; i < left; i++)
        digit |= (uint64_t)entry->bytes[depth + i] << (56 - 8 * i);
    return digit | left;
}

static void insertion_sort(struct change *changes, size_t count)
{
    for (size_t i = 1; i < count; i++) {
        struct change change = changes[i];
        size_t at = i;

        for (; at > 0 && changes[at - 1].digit > change.digit; at--)
            changes[at] = changes[at - 1];
        changes[at] = change;
    }
}

static void sort_by_byte(struct group group, unsigned shift, struct change *spare)
{
    uint32_t next[256 + 1] = {0};

    for (size_t i = 0; i < group.count; i++)
        next[(group.changes[i].digit >> shift & 0xff) + 1]++;
    for (size_t byte = 1; byte < 256; byte++)
        next[byte] += next[byte - 1];
    for (size_t i = 0; i < group.count; i++)
        spare[next[group.changes[i].digit >> shift & 0xff]++] = group.changes[i];
    memcpy(group.changes, spare, group.count * sizeof(*spare));
}

static void sort_by_digit(struct group group, struct change *spare)
{
    uint64_t differing = 0, previous = 0;
    bool is_sorted = true;

    for (size_t i = 0; i < group.count; i++) {
        uint64_t digit = digit_at(group.changes[i].entry, group.depth);

        group.changes[i].digit = digit;
        differing |= digit ^ group.changes[0].digit;
        is_sorted &= previous <= digit;
        previous = digit;
    }
    if (is_sorted || group.count <= INSERTION_SORT_MAX) {
        insertion_sort(group.changes, group.count);
        return;
    }
    for (unsigned shift = 0; shift < 64; shift += 8) {
        if ((differing >> shift & 0xff) != 0)
            sort_by_byte(group, shift, spare);
    }
}

/* Stores the groups that the digit leaves undecided, and returns their number. */
static size_t find_ties(struct group group, struct group *ties_out)
{
    size_t count = 0, end;

    for (size_t i = 0; i < group.count; i = end) {
        uint64_t digit = group.changes[i].digit;

        end = i + 1;
        while (end < group.count && group.changes[end].digit == digit)
            end++;
        if (end - i > 1 && (digit & 0xff) == KEY_GOES_ON)
            ties_out[count++] =
                (struct group){group.changes + i, end - i, group.depth + DIGIT_BYTES};
    }
    return count;
}

bool changes_sort(struct change *changes, size_t count)
{
    struct change *spare = malloc((count + 1) * sizeof(*spare));
    /* Groups that wait are disjoint, and have two changes at least. */
    struct group *waiting = malloc((count / 2 + 1) * sizeof(*waiting));
    bool has_memory = spare != NULL && waiting != NULL;
    size_t waiting_count = 0;

    if (has_memory)
        waiting[waiting_count++] = (struct group){changes, count, 0};
    while (waiting_count > 0) {
        struct group group = waiting[--waiting_count];

        sort_by_digit(group, spare);
        waiting_count += find_ties(group, waiting + waiting_count);
    }
    free(waiting);
    free(spare);
    return has_memory;
}

/* --- runs --- */

/* Gives `count` entries that end with `newest`, in key order.  NULL: out of memory. */
static struct change *sort_entries(const struct entry *newest, size_t count)
{
    struct change *changes = malloc(count * sizeof(*changes));

    if (changes == NULL)
        return NULL;
    for (size_t i = count; i-- > 0; newest = newest->previous)
        changes[i].entry = newest;
    if (changes_sort(changes, count))
        return changes;
    free(changes);
    return NULL;
}

static bool is_replaced(const struct change *sorted, size_t count, size_t i)
{
    return i + 1 < count && sorted[i].digit == sorted[i + 1].digit &&
           key_compare(entry_key(sorted[i].entry), entry_key(sorted[i + 1].entry)) == 0;
}

/* How many entries this run, the older ones and the base cover. */
static size_t covered(const struct generation *generation, const struct run *run)
{
    return MAX(run_through(run), run_through(generation->base));
}

static const struct run *run_new(struct generation *generation, struct chunk_pool *pool,
                                 const struct run *older, size_t total)
{
    size_t count = total - covered(generation, older);
    struct change *sorted = sort_entries(generation->staged, count);
    struct run *run = NULL;

    if (sorted != NULL)
        run = chunks_allocate(&generation->chunks, pool, sizeof(*run) + count * sizeof(uint64_t));
    if (run != NULL) {
        *run = (struct run){.older = older, .through = total};
        for (size_t i = 0; i < count; i++) {
            if (!is_replaced(sorted, count, i))
                run->entries[run->count++] = sorted[i].entry;
        }
    }
    free(sorted);
    return run != NULL ? run : generation->runs;
}

/* A new run replaces the shorter ones before it, once they add up to the next length. */
const struct run *runs_extend(struct generation *generation, struct chunk_pool *pool)
{
    size_t total = generation->count + generation->staged_count;
    size_t shortest = atomic_load(&generation->is_scanned) ? RUN_SHORT : RUN_LONG;

    for (size_t length = RUN_LONG; length >= shortest; length /= RUN_GROWTH) {
        const struct run *older = generation->runs;

        while (older != NULL &&
               covered(generation, older) - covered(generation, older->older) < length)
            older = older->older;
        if (total - covered(generation, older) >= length)
            return run_new(generation, pool, older, total);
    }
    return generation->runs;
}

static size_t seek_between(const struct run *run, size_t low, size_t high, struct dkv_slice key)
{
    BISECT(low, high, middle, key_compare(entry_key(run->entries[middle]), key) < 0);
    return low;
}

size_t run_seek(const struct run *run, struct dkv_slice key)
{
    return seek_between(run, 0, run->count, key);
}

/* --- the base run --- */

/* Each comparison misses the cache, so the search strides by the mean distance of the new keys. */
static void base_fill(struct run *base, const struct run *old, const struct change *sorted,
                      size_t count)
{
    size_t stride = old->count / count + 1, from = 0;

    for (size_t i = 0; i < count; i++) {
        struct dkv_slice key = entry_key(sorted[i].entry);
        size_t to = from;

        if (is_replaced(sorted, count, i))
            continue;
        while (to + stride < old->count &&
               key_compare(entry_key(old->entries[to + stride]), key) < 0)
            to += stride;
        to = seek_between(old, to, MIN(to + stride, old->count), key);
        while (from < to)
            base->entries[base->count++] = old->entries[from++];
        if (from < old->count && key_compare(entry_key(old->entries[from]), key) == 0)
            from++;
        base->entries[base->count++] = sorted[i].entry;
    }
    while (from < old->count)
        base->entries[base->count++] = old->entries[from++];
}

struct run *base_new(const struct run *old, const struct entry *newest, size_t count)
{
    static const struct run empty;
    size_t added = count - run_through(old);
    struct change *sorted;
    struct run *base;

    assert(count > run_through(old));
    old = old != NULL ? old : &empty;
    sorted = sort_entries(newest, added);
    if (sorted == NULL)
        return NULL;
    base = malloc(sizeof(*base) + (old->count + added) * sizeof(uint64_t));
    if (base != NULL) {
        *base = (struct run){.through = count, .refs = 1};
        base_fill(base, old, sorted, added);
    }
    free(sorted);
    return base;
}

struct run *base_ref(struct run *base)
{
    if (base != NULL)
        (void)atomic_fetch_add_explicit(&base->refs, 1, memory_order_relaxed);
    return base;
}

void base_unref(struct run *base)
{
    if (base != NULL && atomic_fetch_sub_explicit(&base->refs, 1, memory_order_acq_rel) == 1)
        free(base);
}
