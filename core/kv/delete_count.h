/* Counts what a range delete will remove and how many entries it takes, without reading values.
 *
 * The count is made in short scans, and is exact if no key changes from the first of them until the
 * last entry.  The caller has to ensure that.  One thread at a time. */
#ifndef KV_DELETE_COUNT_H
#define KV_DELETE_COUNT_H

#include "base/buf.h"
#include "dkv/storage.h"
#include "kv/txn.h"

/* The caller sets `op`, and zeroes the rest. */
struct kv_delete_count {
    struct kv_txn_op op; /* borrows its range */
    uint64_t keys, bytes;
    uint32_t steps;
    bool is_complete;

    /* Only after DKV_PENDING. */
    void (*done)(void *ctx, int status);
    void *ctx;

    size_t step_keys, step_bytes, scan_keys, scan_bytes;
    bool has_sizes, is_damaged;
    struct buf prefix, after, last; /* stored keys */
    struct dkv_scan scan;
};

/* Whether the command only deletes a range, so that its result follows from a count.  Borrows. */
bool kv_command_is_range_delete(const void *data, size_t len, struct kv_txn_op *op_out);

/* Before the first scan: the range has no key up to this one. */
void kv_delete_count_skip(struct kv_delete_count *count, struct dkv_slice key);
/* One more scan, on the reader's thread.  It may be pending, and an error is final.  DKV_ENOTSUP: the
 * storage cannot count this range cheaply. */
int kv_delete_count_scan(struct kv_delete_count *count, struct dkv_reader *reader);
void kv_delete_count_fini(struct kv_delete_count *count);

#endif
