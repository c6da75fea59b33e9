/* A sorted array.  Its limit keeps a sum or an insertion within microseconds, so it needs no tree. */
#include "history/counts/blocks.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "common/bisect.h"
#include "history/private.h"
#include "kv/txn.h"

enum { UNMERGED_MIN = 256 };

/* It ends where the next one begins. */
struct block {
    uint8_t *first;
    uint32_t first_len;
    bool is_counted;
    /* The newest key may be gone, so count.newest is only an upper bound. */
    bool lacks_newest;
    struct key_count count;
};

static void add_count(struct key_count *sum, const struct key_count *count)
{
    sum->keys += count->keys;
    sum->newest = max_u64(sum->newest, count->newest);
    sum->since = max_u64(sum->since, count->since);
}

/* --- the array --- */

size_t blocks_len(const struct blocks *blocks)
{
    return blocks->array.count;
}

uint64_t blocks_target_keys(const struct blocks *blocks)
{
    return (uint64_t)BLOCK_KEYS_MIN << blocks->doublings;
}

/* Where a block begins; after the last one there is no bound. */
static struct dkv_slice bound_at(const struct blocks *blocks, size_t i)
{
    if (i == blocks_len(blocks))
        return (struct dkv_slice){"", 0};
    return (struct dkv_slice){blocks->array.at[i].first, blocks->array.at[i].first_len};
}

/* How many blocks begin at the key or before it.  The last of them has the key. */
static size_t rank_of(const struct blocks *blocks, struct dkv_slice key)
{
    size_t low = 0, high = blocks_len(blocks);

    BISECT(low, high, middle, kv_key_compare(bound_at(blocks, middle), key) <= 0);
    return low;
}

static int compare_ends(struct dkv_slice a, struct dkv_slice b)
{
    if (a.len == 0 || b.len == 0)
        return (a.len == 0) - (b.len == 0);
    return kv_key_compare(a, b);
}

/* The new block has no count. */
static struct block *insert_at(struct blocks *blocks, size_t i, struct dkv_slice first)
{
    struct block *block;

    ARRAY_PUSH(&blocks->array, (struct block){0});
    block = &blocks->array.at[i];
    memmove(block + 1, block, (blocks_len(blocks) - 1 - i) * sizeof(*block));
    *block = (struct block){.first = xmalloc(first.len + 1), .first_len = (uint32_t)first.len};
    if (first.len > 0)
        memcpy(block->first, first.data, first.len);
    blocks->key_bytes += first.len;
    return block;
}

void blocks_fini(struct blocks *blocks)
{
    for (size_t i = 0; i < blocks_len(blocks); i++)
        free(blocks->array.at[i].first);
    free(blocks->array.at);
    *blocks = (struct blocks){0};
}

/* --- changes --- */

static void apply_change(struct block *block, const struct kv_change *change)
{
    struct key_count *count = &block->count;

    /* A storage that was changed from outside may have a key that no scan has seen. */
    if (change->has_old && count->keys == 0)
        block->is_counted = false;
    if (!block->is_counted)
        return;
    count->keys = count->keys + change->has_new - change->has_old;
    count->since = change->revision;
    if (change->has_new || count->keys == 0) {
        count->newest = change->has_new ? change->revision : 0;
        block->lacks_newest = false;
    } else if (change->old_record.revision == count->newest) {
        block->lacks_newest = true;
    }
}

static bool has_rank(const struct blocks *blocks, struct dkv_slice key, size_t rank)
{
    return rank > 0 && kv_key_compare(bound_at(blocks, rank - 1), key) <= 0 &&
           compare_ends(key, bound_at(blocks, rank)) < 0;
}

void blocks_apply(struct blocks *blocks, const struct blob *changes, uint64_t after)
{
    struct kv_change change;
    size_t rank = 0;

    for (size_t offset = 0; kv_changes_next(changes, &offset, &change);) {
        if (change.revision <= after || kv_key_is_own(change.key))
            continue;
        /* The keys of a deleted range come in order, and need no search. */
        if (!has_rank(blocks, change.key, rank))
            rank = rank_of(blocks, change.key);
        if (rank > 0)
            apply_change(&blocks->array.at[rank - 1], &change);
    }
}

/* --- looking up --- */

static bool is_too_new(const struct block *block, const struct blocks_query *query)
{
    return (query->excludes_deletes ? block->count.since : block->count.newest) >
           query->revision_max;
}

static bool is_usable(const struct block *block, const struct blocks_query *query)
{
    return block->is_counted && !is_too_new(block, query) &&
           !(query->needs_newest && block->lacks_newest);
}

/* It stays within block i, so that its result can be inserted, unless it would be too old for that. */
static struct blocks_part part_to_scan(const struct blocks *blocks,
                                       const struct blocks_query *query, size_t i)
{
    const struct block *block = &blocks->array.at[i];
    struct blocks_part part = {.count.keys = block->is_counted ? block->count.keys : UINT64_MAX};
    size_t next = i + 1;

    while (next < blocks_len(blocks) && is_too_new(&blocks->array.at[next], query))
        next++;
    if (next > i + 1)
        part.count.keys = UINT64_MAX;
    part.end = bound_at(blocks, next);
    if (compare_ends(query->keys.end, part.end) < 0)
        part.end = query->keys.end;
    return part;
}

struct blocks_part blocks_first_part(const struct blocks *blocks, const struct blocks_query *query)
{
    const struct key_interval *keys = &query->keys;
    struct key_count sum = {0};
    size_t first, end, next;

    if (blocks_len(blocks) == 0)
        return (struct blocks_part){.end = keys->end, .count.keys = UINT64_MAX};
    first = rank_of(blocks, keys->first) - 1;
    if (kv_key_compare(bound_at(blocks, first), keys->first) != 0)
        return part_to_scan(blocks, query, first);
    end = keys->end.len == 0 ? blocks_len(blocks) : rank_of(blocks, keys->end) - 1;
    for (next = first; next < end && is_usable(&blocks->array.at[next], query); next++)
        add_count(&sum, &blocks->array.at[next].count);
    if (next == first)
        return part_to_scan(blocks, query, first);
    return (struct blocks_part){.end = bound_at(blocks, next), .is_counted = true, .count = sum};
}

/* --- the limit --- */

/* Whether block i should become a part of the one before it. */
static bool is_needless(const struct blocks *blocks, const struct block *before, size_t i)
{
    const struct block *block = &blocks->array.at[i];
    bool is_next_counted = i + 1 < blocks_len(blocks) && block[1].is_counted;
    uint64_t target = blocks_target_keys(blocks);

    if (before->is_counted)
        return block->is_counted && before->count.keys + block->count.keys <= target;
    return !block->is_counted || (!is_next_counted && block->count.keys < target);
}

static void merge_neighbours(struct blocks *blocks)
{
    size_t kept = 1;

    for (size_t i = 1; i < blocks_len(blocks); i++) {
        struct block *before = &blocks->array.at[kept - 1], *block = &blocks->array.at[i];

        if (!is_needless(blocks, before, i)) {
            blocks->array.at[kept++] = *block;
            continue;
        }
        if (block->count.newest > before->count.newest)
            before->lacks_newest = block->lacks_newest;
        add_count(&before->count, &block->count);
        blocks->key_bytes -= block->first_len;
        free(block->first);
    }
    blocks->array.count = (uint32_t)kept;
}

/* Each merge leaves room for a good number of insertions, which share its cost. */
static void keep_limit(struct blocks *blocks)
{
    size_t len = blocks_len(blocks);

    if (len < blocks->merged_len + blocks->merged_len / 4 + UNMERGED_MIN && len <= BLOCKS_MAX &&
        blocks->key_bytes <= BLOCKS_KEY_BYTES_MAX)
        return;
    blocks->doublings = 0;
    merge_neighbours(blocks);
    while (blocks_len(blocks) > BLOCKS_MAX - BLOCKS_MAX / 4 ||
           blocks->key_bytes > BLOCKS_KEY_BYTES_MAX - BLOCKS_KEY_BYTES_MAX / 4) {
        blocks->doublings++;
        merge_neighbours(blocks);
    }
    blocks->merged_len = blocks_len(blocks);
}

/* --- scans --- */

struct key_count *blocks_append(struct blocks *scanned, struct dkv_slice first, uint64_t revision)
{
    size_t len = blocks_len(scanned);
    struct block *block = insert_at(scanned, len, first);

    block->is_counted = true;
    block->count.since = revision;
    return &block->count;
}

void blocks_seal(struct blocks *scanned, struct dkv_slice end)
{
    dkv_assert(blocks_len(scanned) > 0);
    if (end.len > 0)
        (void)insert_at(scanned, blocks_len(scanned), end);
}

static void copy_count(struct block *to, const struct block *from)
{
    to->is_counted = from->is_counted;
    to->lacks_newest = from->lacks_newest;
    to->count = from->count;
}

/* The count of a block without some of its keys. */
static struct block remainder_of(struct block block, const struct key_count *taken)
{
    if (!block.is_counted || block.count.keys < taken->keys)
        return (struct block){0};
    block.count.keys -= taken->keys;
    if (taken->newest >= block.count.newest)
        block.lacks_newest = true;
    return block;
}

/* Puts the first `len` scanned blocks into block i, which has all their keys. */
static void split(struct blocks *blocks, size_t i, const struct blocks *scanned, size_t len)
{
    bool has_left = kv_key_compare(bound_at(blocks, i), bound_at(scanned, 0)) < 0;
    bool has_right = compare_ends(bound_at(scanned, len), bound_at(blocks, i + 1)) < 0;
    struct key_count sum = {0};
    struct block rest = {0};

    for (size_t j = 0; j < len; j++)
        add_count(&sum, &scanned->array.at[j].count);
    /* Of two remainders only the sum is known, and a few keys are not worth losing that. */
    if (!has_left || !has_right)
        rest = remainder_of(blocks->array.at[i], &sum);
    else if (blocks->array.at[i].is_counted && sum.keys < blocks_target_keys(blocks))
        return;
    copy_count(&blocks->array.at[i], has_left ? &rest : &scanned->array.at[0]);
    for (size_t j = has_left ? 0 : 1; j < len; j++)
        copy_count(insert_at(blocks, ++i, bound_at(scanned, j)), &scanned->array.at[j]);
    if (has_right)
        copy_count(insert_at(blocks, i + 1, bound_at(scanned, len)), &rest);
}

void blocks_insert(struct blocks *blocks, const struct blocks *scanned)
{
    size_t len = 0, rank;

    while (len < blocks_len(scanned) && scanned->array.at[len].is_counted)
        len++;
    if (blocks_len(blocks) == 0)
        (void)insert_at(blocks, 0, (struct dkv_slice){"", 0});
    rank = rank_of(blocks, bound_at(scanned, 0));
    /* Another scan may have split the block meanwhile. */
    if (len == 0 || compare_ends(bound_at(scanned, len), bound_at(blocks, rank)) > 0)
        return;
    split(blocks, rank - 1, scanned, len);
    keep_limit(blocks);
}
