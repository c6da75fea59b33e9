/* The state at an earlier revision, as the difference from what the storage shows.
 *
 * A read at revision R calls history_prepare, asks the storage, and only then opens the past.  A key
 * that has changed after R was then what the old record of its first such change says, and every
 * other key was what the storage has shown.  That holds for whatever moment the storage showed,
 * because changes enter the window before they reach the storage.  Any thread. */
#ifndef HISTORY_PAST_H
#define HISTORY_PAST_H

#include "history/history.h"

struct history_past;

/* DKV_OK with the epoch for history_past_open, HISTORY_ECOMPACTED or HISTORY_EREPLACED.  The
 * revision is at most `visible`. */
int history_prepare(struct history *history, uint64_t revision, uint64_t *epoch_out);

/* Builds some of the indexes over the changes in (revision, until], which takes a few milliseconds
 * at most; false when none is missing.  history_past_open builds all that are left, so a thread that
 * must not stall calls this first, once in each turn. */
bool history_build_indexes(struct history *history, uint64_t revision, uint64_t until);

/* The keys from `first` to `last`, both included.  The slices are borrowed until the past is closed. */
struct history_keys {
    struct dkv_slice first, last;
    bool is_reverse;  /* They are visited from `last` to `first`. */
    bool skips_start; /* The key at which the visit begins is left out. */
};

/* DKV_OK, HISTORY_ECOMPACTED or HISTORY_EREPLACED.  Close it before the thread does anything else. */
int history_past_open(struct history *history, uint64_t revision, uint64_t epoch,
                      const struct history_keys *keys, struct history_past **past_out);
/* Gives the first change after the revision of the next key that has one, in the order of the visit;
 * false at the end.  The change is borrowed until the past is closed. */
bool history_past_next(struct history_past *past, struct kv_change *change_out);
/* What it has cost so far, in the unit of base/budget.h. */
size_t history_past_work(const struct history_past *past);
void history_past_close(struct history_past **past);

#endif
