#include "order.h"

#include <stdlib.h>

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

static size_t through(const struct run *run)
{
    return run != NULL ? run->through : 0;
}

static void keep_newest(struct run *run, const struct change *sorted, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const struct entry *entry = sorted[i].entry;

        if (i + 1 == count || sorted[i].digit != sorted[i + 1].digit ||
            key_compare(entry_key(entry), entry_key(sorted[i + 1].entry)) != 0)
            run->entries[run->count++] = entry;
    }
}

static const struct run *run_new(struct generation *generation, struct chunk_pool *pool,
                                 const struct run *older, size_t count)
{
    struct change *changes = malloc(count * sizeof(*changes));
    const struct entry *entry = generation->staged;
    struct run *run = NULL;

    if (changes == NULL)
        return generation->runs;
    for (size_t i = count; i-- > 0; entry = entry->previous)
        changes[i].entry = entry;
    if (changes_sort(changes, count))
        run = chunks_allocate(&generation->chunks, pool, sizeof(*run) + count * sizeof(uint64_t));
    if (run != NULL) {
        *run = (struct run){older, generation->staged, through(older) + count, 0};
        keep_newest(run, changes, count);
    }
    free(changes);
    return run != NULL ? run : generation->runs;
}

/* A new run replaces the shorter ones before it, once they add up to the next length. */
const struct run *runs_extend(struct generation *generation, struct chunk_pool *pool)
{
    size_t total = generation->count + generation->staged_count;
    size_t shortest = atomic_load(&generation->scans) > 0 ? RUN_SHORT : RUN_LONG;

    for (size_t length = RUN_LONG; length >= shortest; length /= RUN_GROWTH) {
        const struct run *older = generation->runs;

        while (older != NULL && older->through - through(older->older) < length)
            older = older->older;
        if (total - through(older) >= length)
            return run_new(generation, pool, older, total - through(older));
    }
    return generation->runs;
}

size_t run_seek(const struct run *run, struct dkv_slice key)
{
    size_t low = 0, high = run->count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (key_compare(entry_key(run->entries[middle]), key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}
