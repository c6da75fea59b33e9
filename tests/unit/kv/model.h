/* A second state machine for a few keys, as plain as possible: it copies its state to undo a
 * transaction, and looks at every key for a range.  It has no limits. */
#ifndef TESTS_UNIT_KV_MODEL_H
#define TESTS_UNIT_KV_MODEL_H

#include "base/buf.h"
#include "kv/timer.h"
#include "kv/txn_run.h"

enum { MODEL_KEYS = 8, MODEL_LEASES = 5, MODEL_RECEIPTS = 12 };

/* In ascending order.  Values and owners must be string literals. */
extern const char *const model_keys[MODEL_KEYS];

/* A lease's id and the first byte of a receipt's name are indexes.  Absent things are all zero. */
struct model {
    uint64_t revision, clock_ms, compacted;
    struct kv_record records[MODEL_KEYS];
    struct kv_lease leases[MODEL_LEASES];
    struct kv_receipt receipts[MODEL_RECEIPTS];
};

size_t model_key_index(struct dkv_slice key);

/* Each is one entry.  `heard` gets what model_visitor would write. */
struct kv_result model_txn(struct model *m, const struct kv_txn *txn, struct buf *heard);
struct kv_result model_plain(struct model *m, const struct kv_command *command);
struct kv_result model_other(struct model *m, const struct kv_command *command);

/* Writes all that it hears as text. */
struct kv_txn_visitor model_visitor(struct buf *heard);

#endif
