/* Evaluates a transaction over a state that it only reads.  Pure; any thread.
 *
 * The machine runs it to learn what to write.  The node that has the client runs it to learn what
 * to answer: on the state before the entry's revision, or on the present one if nothing is written.
 *
 * A source may not have a record yet.  It then notes what was asked for and returns DKV_PENDING,
 * which ends the run; its owner fetches that and runs again.  kv_txn_walk lists all keys and ranges
 * beforehand, which saves rounds. */
#ifndef KV_TXN_RUN_H
#define KV_TXN_RUN_H

#include "kv/txn.h"

/* Returns true for the next record, false for no more. */
typedef bool kv_record_fn(void *ctx, struct dkv_slice key, const struct kv_record *record);

struct kv_source_scan {
    const struct kv_range *range; /* never KV_RANGE_KEY */
    const struct kv_txn_op *get;  /* the get that asks, for its limit and flags; else NULL */
    kv_record_fn *each;
    void *ctx;
};

/* Keys and values must stay valid until the run, and any use of its effects, has ended.  Any status
 * that is not named here ends the run and is returned. */
struct kv_source {
    /* DKV_OK, DKV_ENOENT or DKV_PENDING. */
    int (*get)(struct kv_source *source, struct dkv_slice key, struct kv_record *record_out);
    /* Calls each() for the users' keys of the range in ascending order.  DKV_OK at their end or when
     * each() wants no more; DKV_PENDING if it wants more than has been fetched.  Values may be left
     * out only for a get with KV_GET_KEYS_ONLY or KV_GET_COUNT_ONLY, or beyond its limit. */
    int (*scan)(struct kv_source *source, const struct kv_source_scan *scan);
    /* The lease, or NULL if there is none.  Only the machine sets it: without it no lease is
     * checked, which is right for a transaction that the machine has accepted. */
    const struct kv_lease *(*lease)(struct kv_source *source, uint64_t id);
};

struct kv_op_result {
    uint64_t
        count; /* get: records given, or all with KV_GET_COUNT*; delete: keys; put: 1 if replaced */
    bool has_more;  /* get, KV_DELETE_STEP: the range has further keys */
    bool succeeded; /* inner: its `then` branch runs */
};

/* Hears of the operations that run, in order: begin(), the records, end().  Those of an inner
 * transaction come between its begin() and end().  What it has heard is void unless the run returns
 * DKV_OK with an outcome below KV_OUTCOME_REQUIRE.  Each function may be NULL. */
struct kv_txn_visitor {
    /* `succeeded` is that of an inner transaction. */
    void (*begin)(void *ctx, const struct kv_txn_op *op, bool succeeded);
    /* What a get finds, or KV_OP_PREVIOUS asks for.  False from a get declines this record and the
     * rest, as a limit does. */
    bool (*record)(void *ctx, const struct kv_txn_op *op, struct dkv_slice key,
                   const struct kv_record *record);
    void (*end)(void *ctx, const struct kv_txn_op *op, const struct kv_op_result *result);
    void *ctx;
};

/* What a transaction does to one key.  It may create a key and delete it again. */
struct kv_write {
    struct dkv_slice key;
    bool existed, exists;
    struct kv_record old_record, record;
};

/* What a transaction writes.  Nothing after a refusal.  Zero-initialised is empty;
 * runs may share one to reuse its memory.
 * It borrows from the transaction and the source. */
struct kv_effects {
    struct kv_write *writes; /* in the order of their keys */
    size_t write_count, write_cap;
    const struct kv_txn_op *
        *lease_ops; /* grants and revokes in order; a lease has one of each at most */
    size_t lease_op_count;
};

void kv_effects_fini(struct kv_effects *effects);
/* NULL if the key is not written. */
struct kv_write *kv_effects_find(const struct kv_effects *effects, struct dkv_slice key);
/* Whether there is this grant or revoke. */
bool kv_effects_have(const struct kv_effects *effects, enum kv_txn_op_kind kind, uint64_t lease);

struct kv_txn_run {
    const struct kv_txn *txn;
    struct kv_source *source;
    uint64_t revision;                    /* that its writes get */
    const struct kv_txn_visitor *visitor; /* NULL: gets are skipped */
    struct kv_effects *effects;           /* out, or NULL */
};

/* DKV_OK with a result, DKV_PENDING, or an error of the source.  The keys of a revoked lease are
 * absent for later operations; the machine deletes them and adds them to kv_result_deleted.  It
 * also handles the receipt and the limits of leases. */
int kv_txn_run(const struct kv_txn_run *run, struct kv_result *result_out);

#endif
