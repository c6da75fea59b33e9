/* Private to core/history: the changes after a revision, as consecutive spans.
 *
 * A span is a file or a segment of the window, with a cursor in its index.  The first error stays in
 * the timeline, and ends the cursor that met it.  So results count only if the status is DKV_OK. */
#ifndef HISTORY_TIMELINE_H
#define HISTORY_TIMELINE_H

#include "history/reader.h"
#include "history/segment.h"

struct span {
    struct timeline *timeline;
    uint64_t after, through;    /* Its index may also show changes outside of these. */
    struct history_entry entry; /* at the cursor */
    struct span *next;          /* in a merge: another one at the same key */

    struct history_file *file; /* NULL for a segment */
    struct history_cursor *cursor;

    struct segment_view view;
    const struct segment_index *index;
    struct segment_index *own_index;
    size_t position;
};

struct timeline {
    struct span *spans; /* the oldest first */
    size_t count;
    int status;
    size_t work; /* in the unit of base/budget.h */

    struct history_reader *reader;
    struct history_files files;
    const struct history_keys *keys;
};

/* Without a reader it has only the window, and never blocks.  It borrows `keys`, which may be NULL,
 * and then need not show other keys, nor new records.
 * The struct must not move, and is closed also after an error. */
void timeline_open(struct timeline *t, struct history *history, struct history_reader *reader,
                   uint64_t after, uint64_t epoch, const struct history_keys *keys);
/* Returns the status. */
int timeline_close(struct timeline *t);
/* The span whose cursor then has the key's first change after a revision; NULL if there is none. */
struct span *timeline_find(struct timeline *t, struct dkv_slice key, uint64_t after);

/* These move as history_cursor_seek and history_cursor_next do.  False at the end. */
bool span_seek(struct span *span, struct dkv_slice key, uint64_t after);
bool span_skip(struct span *span, uint64_t after); /* a seek forward, with the entry's key */
bool span_next(struct span *span);
/* This one moves as history_cursor_seek_back does.  The next goes to the newest change of the previous
 * key.  Both give false at the beginning. */
bool span_seek_back(struct span *span, struct dkv_slice key, uint64_t through);
bool span_skip_back(struct span *span);
/* Moves back to the key's first change after a revision, which must be older than the entry. */
bool span_rewind(struct span *span, uint64_t after);
/* A file's change is borrowed until the next read, and a segment's until the timeline is closed. */
bool span_read(struct span *span, uint64_t place, struct kv_change *change_out);

static inline bool span_has_new_records(const struct span *span)
{
    return span->file == NULL;
}

#endif
