/* One ordered walk over the overlay and LMDB as they were at one moment.
 *
 * merge_note() fixes the moment: with the gate's protection (the reader's own lock, or store->lock)
 * and together with the start of the LMDB view.  The rest needs no lock.  A heap merges the runs of
 * the overlay, and each of its unsorted entries as a run of one. */
#ifndef LMDB_MERGE_H
#define LMDB_MERGE_H

#include "format/cursor.h"
#include "order.h"
#include "store.h"

struct merge_item {
    const struct entry *entry;
    const struct entry *const *next, *const
                                         *end; /* the rest of its run; in reverse, before `next` */
};

/* What merge_next() gives of each value. */
enum merge_output { MERGE_VALUES, MERGE_HEADS };

/* A generation as it was at merge_note(). */
struct merge_source {
    struct generation *generation; /* a reference, like `base`; or NULL */
    struct run *base;
    const struct run *runs;
    const struct entry *newest;
    size_t count;
};

struct merge {
    struct merge_source sources[2]; /* the current one first */
    struct merge_item *heap;
    size_t count, capacity;
    size_t tombstones; /* that were passed */
    struct cursor cursor;
    bool has_row;
    struct row row;              /* of the next short key, if has_row; its key is verified */
    struct long_walk *long_walk; /* NULL if the content has no long keys */
    struct row *file_row;        /* the earlier of both; NULL at the end of the file */
    struct dkv_slice file_key;
    bool is_row_taken; /* the cursor has to move before the next step */
    struct dkv_slice prefix;

    /* These are set after merge_note(). */
    enum merge_output output;
    bool is_reverse;
};

void merge_note(struct merge *merge, const struct lmdb_store *store);

/* Borrows view and prefix until merge_end(); after only for the call.  A failed start needs merge_end() too. */
int merge_start(struct merge *merge, struct view *view, unsigned content, struct dkv_slice prefix,
                struct dkv_slice after);

/* DKV_ENOENT at the end.  The slices are good until the next call. */
int merge_next(struct merge *merge, struct dkv_slice *key_out, struct dkv_slice *value_out);

/* Gives up the references; the view is the caller's. */
void merge_end(struct merge *merge);

#endif
