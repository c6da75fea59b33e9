/* The keys of one range in the order of their creation, at each revision from `base` to `through`.
 *
 * etcd's clients queue for a lock in that order, and the storage has only the order of the keys.
 * The owner adds the keys that exist at `base`, sorts them, and then passes on each later change.
 * Pure; any one thread. */
#ifndef SERVICE_LOCK_CREATION_INDEX_H
#define SERVICE_LOCK_CREATION_INDEX_H

#include "base/array.h"
#include "base/buf.h"
#include "kv/changes.h"

/* Asks for the oldest or the newest of the keys that exist at `revision` and were created from `min`
 * to `max`.  Of those that were created together it takes the least key. */
struct creation_query {
    uint64_t revision, min, max;
    bool wants_newest;
};

struct creation_answer {
    struct buf key; /* empty if no key matches */
    uint64_t create_revision;
    bool has_more;  /* Another key matches too. */
    uint64_t count; /* of all keys of the range */
};

/* It starts zeroed. */
struct creation_index {
    uint64_t base, through;
    ARRAY(struct creation_entry) entries;
    ARRAY(uint64_t) deletions; /* their revisions, in order */
    struct buf keys;
};

/* Answers a query without an index.  It takes all keys in their order, and starts zeroed. */
void creation_answer_add(struct creation_answer *answer, const struct creation_query *query,
                         struct dkv_slice key, uint64_t create_revision);

/* After false from either of these, the index is of no use. */
bool creation_index_add(struct creation_index *index, struct dkv_slice key,
                        uint64_t create_revision);
bool creation_index_apply(struct creation_index *index, const struct kv_change *change);
void creation_index_sort(struct creation_index *index);

void creation_index_find(const struct creation_index *index, const struct creation_query *query,
                         struct creation_answer *answer_out);
/* Whether most of its keys were deleted by this revision, so that a new index would be better. */
bool creation_index_is_outdated(const struct creation_index *index, uint64_t revision);
size_t creation_index_bytes(const struct creation_index *index);
/* It is empty afterwards. */
void creation_index_fini(struct creation_index *index);

#endif
