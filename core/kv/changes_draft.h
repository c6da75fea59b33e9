/* A blob of changes that gets the old records of a large delete as they are read, so that they are
 * copied only once.  Their places are a guess, because later operations may add or withdraw changes.
 * If it was wrong, the changes are encoded into another blob as usual.  One thread. */
#ifndef KV_CHANGES_DRAFT_H
#define KV_CHANGES_DRAFT_H

#include "kv/changes.h"

/* Zero-initialised is closed. */
struct kv_draft {
    struct blob *blob;
    size_t len; /* where the next change is expected */
    size_t writer_len;
};

/* What a change takes in a blob. */
size_t kv_draft_change_bytes(const struct kv_change *change);

/* Makes room for the deletes of one entry, behind earlier changes of so many bytes.  A key and its
 * record are expected to average `record_bytes`.  Without memory the draft stays closed. */
void kv_draft_open(struct kv_draft *draft, size_t earlier_bytes, size_t record_bytes,
                   size_t writer_len);
void kv_draft_close(struct kv_draft *draft);
/* Copies the record of the key that is deleted next, and points *stored to the copy.  False: the
 * draft is closed or full. */
bool kv_draft_add(struct kv_draft *draft, struct dkv_slice key, struct dkv_slice *stored);

/* Like kv_changes_begin, but moves the draft's blob into the encoder, which overwrites the records
 * that are not among the changes.  False: the guess was wrong, and nothing has changed. */
bool kv_draft_begin(struct kv_draft *draft, struct kv_changes_encoder *encoder,
                    const struct kv_change *changes, size_t count);

#endif
