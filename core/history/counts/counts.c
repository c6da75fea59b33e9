/* The blocks of the history, which share its lock. */
#include "history/counts/counts.h"

#include "base/assert.h"
#include "history/private.h"

enum {
    PART_BLOCKS = 4,
    /* A scan is not kept if it would have to follow more changes under the lock. */
    FOLLOWED_CHANGES_MAX = 16384
};

int history_part_find(struct history *history, uint64_t epoch, const struct blocks_query *query,
                      struct history_part *part)
{
    struct blocks_part found;

    history__lock(history);
    if (!history->is_open || history->epoch != epoch) {
        history__unlock(history);
        return HISTORY_EREPLACED;
    }
    found = blocks_first_part(&history->blocks, query);
    buf_set(&part->end, found.end);
    part->revision = min_u64(history_visible(history), query->revision_max);
    part->block_keys = blocks_target_keys(&history->blocks);
    history__unlock(history);

    part->epoch = epoch;
    part->is_counted = found.is_counted;
    part->count = found.count;
    if (found.is_counted)
        return DKV_OK;
    part->expected = min_u64(found.count.keys, PART_BLOCKS * part->block_keys);
    part->count = (struct key_count){.since = part->revision};
    blocks_fini(&part->scanned);
    part->block = blocks_append(&part->scanned, query->keys.first, part->revision);
    return DKV_OK;
}

/* The shortest prefix of a key that is greater than the previous key. */
static struct dkv_slice separator_of(struct dkv_slice previous, struct dkv_slice key)
{
    const uint8_t *low = previous.data, *high = key.data;
    size_t len = 0;

    while (len < previous.len && len + 1 < key.len && low[len] == high[len])
        len++;
    return (struct dkv_slice){high, len + 1};
}

static void count_key(struct key_count *count, uint64_t revision)
{
    count->keys++;
    count->newest = max_u64(count->newest, revision);
}

bool history_part_add(struct history_part *part, struct dkv_slice previous, struct dkv_slice key,
                      uint64_t revision)
{
    dkv_assert(!part->is_counted);
    if (part->count.keys == PART_BLOCKS * part->block_keys) {
        buf_set(&part->end, separator_of(previous, key));
        return false;
    }
    if (part->block->keys == part->block_keys)
        part->block = blocks_append(&part->scanned, separator_of(previous, key), part->revision);
    count_key(part->block, revision);
    count_key(&part->count, revision);
    return true;
}

void history_part_keep(struct history *history, struct history_part *part)
{
    dkv_assert(!part->is_counted);
    part->is_counted = true;
    blocks_seal(&part->scanned, (struct dkv_slice){part->end.data, part->end.len});
    history__lock(history);
    if (history->epoch == part->epoch &&
        history__update_blocks(history, &part->scanned, part->revision, FOLLOWED_CHANGES_MAX))
        blocks_insert(&history->blocks, &part->scanned);
    history__unlock(history);
}

void history_part_fini(struct history_part *part)
{
    buf_fini(&part->end);
    blocks_fini(&part->scanned);
}
