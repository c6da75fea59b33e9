/* Compares the records that a storage has with the digest and the number of keys that the machine has
 * noted beside them.  A flipped bit in a key or a value, a key that is missing or there twice: each
 * changes the sum.
 *
 * Background thread, in steps, over a view that was pinned on the home thread. */
#ifndef KV_CHECK_H
#define KV_CHECK_H

#include "kv/machine/machine.h"

struct kv_check {
    struct dkv_snapshot *view; /* borrowed */
    struct kv_state expected;  /* of the view */
    struct kv_state sum;       /* of the records so far */
    struct dkv_snapshot_read read;
    int status;
    /* Optional.  It gets each record, also the machine's state. */
    void (*each)(struct kv_check *check, struct dkv_slice key, struct dkv_slice value);
};

void kv_check_begin(struct kv_check *check, struct dkv_snapshot *view,
                    const struct kv_state *expected);
/* Reads about so many bytes.  DKV_PENDING: there is more; DKV_OK: all of it is as it should be;
 * DKV_ECORRUPT: it is damaged, err says how; else the view could not be read. */
int kv_check_step(struct kv_check *check, size_t bytes_max, struct dkv_error *err);

#endif
