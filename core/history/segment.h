/* Private to core/history: a run of consecutive blobs, which leaves the window as a whole.
 *
 * Only the newest segment grows, under the window's lock.  The others are immutable but for their
 * index, so a reader that has a reference needs no lock. */
#ifndef HISTORY_SEGMENT_H
#define HISTORY_SEGMENT_H

#include <stdatomic.h>

#include "history/past.h"

/* The changes, by key and then by revision. */
struct segment_index {
    size_t count;
    struct segment_place {
        uint32_t blob, offset;
        /* The users' keys that the changes up to this one have created, less those deleted. */
        int32_t growth;
    } places[];
};

struct segment {
    _Atomic uint32_t refs;
    uint32_t count, capacity; /* of blobs */
    uint64_t first, last;     /* revisions */
    size_t changes;
    size_t bytes; /* with its blobs, and with the index even before that is built */
    _Atomic(struct segment_index *) index;
    struct list link; /* while it waits to be released */
    struct blob *blobs[];
};

/* A reference to the first `count` blobs of a segment. */
struct segment_view {
    struct segment *segment;
    uint32_t count;
    bool is_whole; /* The segment is complete, and its shared index is worth building. */
};

struct segment *segment_new(uint32_t capacity);
struct segment *segment_ref(struct segment *segment);
void segment_unref(struct segment *segment);

/* What a blob adds to `bytes`. */
size_t segment_cost(const struct blob *changes);
void segment_add(struct segment *segment, struct blob *changes); /* takes a reference of its own */
/* The first of `count` blobs that has a change after the revision; `count` if none has. */
uint32_t segment_find(const struct segment *segment, uint32_t count, uint64_t revision);

/* The index of a complete segment, which the first reader that needs it builds.  Borrowed. */
const struct segment_index *segment_shared_index(struct segment *segment);
/* Gives an index of the changes after a revision, for these keys only, or for all with NULL. */
struct segment_index *segment_build_index(const struct segment_view *view, uint64_t revision,
                                          const struct history_keys *keys);

/* From history.c: gives views of the segments that have changes after the revision, the oldest
 * first, and fails as history_past_open does.  The caller releases them, and frees the array. */
int history__view(struct history *history, uint64_t revision, uint64_t epoch,
                  struct segment_view **views_out, size_t *count_out);

#endif
