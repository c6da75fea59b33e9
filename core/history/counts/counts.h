/* Counting keys without visiting them (docs/internals/decisions/0048-history-on-disk.md).
 *
 * The history keeps blocks (blocks.h) at its visible revision, and drops them with each epoch.  The
 * count at an earlier revision is theirs, less the growth since then.  Any thread. */
#ifndef HISTORY_COUNTS_COUNTS_H
#define HISTORY_COUNTS_COUNTS_H

#include "base/buf.h"
#include "history/counts/blocks.h"
#include "history/reader.h"

/* The beginning of an interval.  The caller owns it, and it starts zeroed. */
struct history_part {
    struct buf end;
    /* Otherwise the caller scans its keys, of which there are about `expected` at most. */
    bool is_counted;
    uint64_t expected;
    /* It is that of the revision count.since. */
    struct key_count count;
    /* At which a scan must read. */
    uint64_t revision;

    /* Its own. */
    uint64_t epoch, block_keys;
    struct blocks scanned;
    struct key_count *block;
};

/* DKV_OK, or HISTORY_EREPLACED if the window is closed or has left the epoch. */
int history_part_find(struct history *history, uint64_t epoch, const struct blocks_query *query,
                      struct history_part *part);
/* Takes the next key of a scan at part->revision; `previous` is the key that it took before.
 * False: the part is long enough, and now ends before this key. */
bool history_part_add(struct history_part *part, struct dkv_slice previous, struct dkv_slice key,
                      uint64_t revision);
/* After a scan without errors: keeps its counts for later lookups. */
void history_part_keep(struct history *history, struct history_part *part);
void history_part_fini(struct history_part *part);

/* The keys that were created, less those that were deleted, in the revisions (after, through]. */
struct history_growth {
    struct key_interval keys;
    uint64_t after, through, epoch;
    int64_t sum;
    /* Of the last step, in the unit of base/budget.h. */
    size_t work;
};

/* Adds to `sum` and raises `after`, which is `through` in the end.  It blocks and fails as the
 * queries of query.h do.  Without a reader it has only the window, as history_past_open has. */
int history_growth_step(struct history *history, struct history_reader *reader,
                        struct history_growth *growth);

#endif
