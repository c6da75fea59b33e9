/* Queries over the whole history: its files and the window.
 *
 * Those that take a reader block, so they run on a thread that serves no client.  Each does a
 * bounded amount of work, and says how far it got.  They fail with HISTORY_ECOMPACTED, HISTORY_EFETCHING
 * or HISTORY_EREPLACED.  A damaged file is reported to the history, and counts as a gap. */
#ifndef HISTORY_QUERY_H
#define HISTORY_QUERY_H

#include "base/array.h"
#include "base/buf.h"
#include "kv/machine/arena.h"
#include "kv/txn.h"
#include "history/past.h"
#include "history/reader.h"

/* --- what a read at a revision must undo --- */

enum history_detail {
    HISTORY_VALUES,
    HISTORY_HEADERS /* The records have empty values. */
};

/* The query of past.h, with copied results.  The caller owns it, and it starts zeroed. */
struct history_undo {
    uint64_t revision, epoch;
    struct history_keys keys;
    size_t limit; /* of keys that existed at the revision; at least 1 */
    enum history_detail detail;

    struct buf changes; /* of struct kv_change, without new records, in the order of the visit */
    bool is_cut;        /* Keys after the last of them were not looked at. */
    struct kv_arena arena;
};

int history_undo_run(struct history *history, struct history_reader *reader,
                     struct history_undo *undo);
void history_undo_fini(struct history_undo *undo);

/* --- the changes of ranges, with both records --- */

/* Wants the changes of users' keys in the revisions (after, until]. */
struct history_pass_range {
    struct kv_range keys;
    uint64_t after, until;
    struct dkv_slice after_key; /* backward: in the revision `until`, only greater keys count */
    size_t limit;               /* of changes; forward, a revision is never split for it */

    /* Results.  A pass that is not done has moved `after`, or backward `until` and `after_key`, past
     * the changes that it gives.  At least one range moves, is done or drops changes. */
    struct blob *changes; /* as in kv/changes.h, but in the order of the pass; NULL: none */
    bool is_done;         /* Forward, `after` is then at most the visible revision. */
    size_t dropped;       /* changes of the next revision, which exceeds `revision_bytes` */

    /* The pass's own. */
    ARRAY(struct history_event) events;
    bool is_full;
};

/* One pass for many ranges.  The files have no new records, so it takes three steps:
 *
 *   1. history_pass_collect finds the changes.
 *   2. While history_pass_wants names a key, the caller supplies what the storage has for it.
 *   3. history_pass_complete takes the other new records from the later changes of their keys.
 *
 * The caller owns the struct, which starts zeroed, and the ranges. */
struct history_pass {
    struct history_pass_range *ranges;
    size_t count;
    /* Forward, changes come as they happened.  Backward, the newest revision comes first, and its
     * keys are sorted. */
    bool is_backward;
    bool keys_only, deletes_only;
    uint64_t revision_bytes; /* Forward, step 1 stops before a larger revision; 0: no limit. */

    struct kv_arena arena; /* The caller may keep the keys of its ranges here. */
    uint64_t epoch;
    size_t range_at, event_at, supplied_bytes;
};

int history_pass_collect(struct history *history, struct history_reader *reader,
                         struct history_pass *pass);
bool history_pass_wants(struct history_pass *pass, struct dkv_slice *key_out);
/* Gives up to `max` keys that history_pass_wants will name next, unless the pass is cut short. */
size_t history_pass_peek(struct history_pass *pass, struct dkv_slice *keys_out, size_t max);
/* Copies the record, which is NULL for an absent key. */
void history_pass_supply(struct history_pass *pass, const struct kv_record *record);
/* It may also fail with DKV_ENOMEM, or with DKV_EIO if the storage contradicts the history. */
int history_pass_complete(struct history *history, struct history_reader *reader,
                          struct history_pass *pass);
void history_pass_fini(struct history_pass *pass);

#endif
