/* Evaluates a transaction over a state that it only reads.  Pure; any thread.
 *
 * The machine runs it to learn what to write.  The node that has the client runs it to learn what
 * to answer: on the state before the entry's revision, or on the present one if nothing is written.
 *
 * A run is resumable.  It pauses when its source has to fetch a record or its budget is spent, and
 * the next call goes on from there, so no work is done twice. */
#ifndef KV_TXN_RUN_H
#define KV_TXN_RUN_H

#include "base/array.h"
#include "base/budget.h"
#include "base/status.h"
#include "kv/machine/arena.h"
#include "kv/txn.h"
#include "kv/value.h"

/* A key or range that a run reads.  The last two fields change as the run moves through it. */
struct kv_source_read {
    const struct kv_range *range;
    const struct kv_txn_op *op; /* NULL for a condition */
    bool needs_values;          /* Otherwise only the limits of kv/txn.h depend on them. */
    uint64_t expected;          /* The run needs so many more records like this; 0: unknown. */
};

/* A record stays valid until the next call.  The keys that a delete reads, and the value that
 * KV_PUT_IGNORE_VALUE keeps, stay valid for the whole run.  Any status that is not named here
 * is returned by the run, which repeats the call when it is resumed. */
struct kv_source {
    /* The record of a KV_RANGE_KEY: DKV_OK or DKV_ENOENT. */
    int (*get)(struct kv_source *source, const struct kv_source_read *read,
               struct kv_record *record_out);
    /* Moves the source's one cursor to the start of a range of another kind. */
    void (*seek)(struct kv_source *source, const struct kv_range *range);
    /* The next user's key of that range in ascending order: DKV_OK, or DKV_ENOENT at its end. */
    int (*next)(struct kv_source *source, const struct kv_source_read *read,
                struct dkv_slice *key_out, struct kv_record *record_out);
    /* The lease, even if it has expired: DKV_OK or DKV_ENOENT.  Only the machine sets it: without it
     * no lease is checked, which is right for a transaction that the machine has accepted. */
    int (*lease)(struct kv_source *source, uint64_t id, struct kv_lease *lease_out);
    /* Whether etcd's lock of this name has candidates (kv/lease.h).  It is set as lease() is. */
    bool (*has_candidates)(struct kv_source *source, struct dkv_slice name);
    /* As in kv_lease_is_expired.  The source gives expired records too, with is_expired set. */
    uint64_t expired_before_ms;
};

struct kv_op_result {
    uint64_t
        count; /* get: records given, or all with KV_GET_COUNT*; delete: keys; put, add: 1 if replaced */
    int64_t sum;          /* add */
    struct dkv_slice key; /* append */
    uint64_t locks_left;  /* delete */
    bool has_more;        /* get, KV_DELETE_STEP: the range has further keys */
    bool succeeded;       /* inner: its `then` branch runs */
};

/* Hears of the operations that run, in order: begin(), the records, end().  Those of an inner
 * transaction come between its begin() and end().  What it has heard is void unless the run returns
 * DKV_OK with an outcome below KV_OUTCOME_REQUIRE.  Each function may be NULL. */
struct kv_txn_visitor {
    /* `succeeded` is that of an inner transaction. */
    void (*begin)(void *ctx, const struct kv_txn_op *op, bool succeeded);
    /* What a get finds, or KV_OP_PREVIOUS asks for.  False from a get declines this record and the
     * rest, as a limit does.  Key and record are borrowed until it returns. */
    bool (*record)(void *ctx, const struct kv_txn_op *op, struct dkv_slice key,
                   const struct kv_record *record);
    void (*end)(void *ctx, const struct kv_txn_op *op, const struct kv_op_result *result);
    void *ctx;
};

/* What a transaction does to one key.  It may create a key and delete it again. */
struct kv_write {
    struct dkv_slice key;
    bool existed, exists; /* A key has existed even if old_record.is_expired. */
    uint32_t last_step;   /* in kv_effects.steps */
    struct kv_record old_record, record;
};

/* What a transaction writes.  Nothing after a refusal.  Zero-initialised is empty;
 * runs may share one to reuse its memory.
 * It borrows from the transaction and the source. */
struct kv_effects {
    struct kv_write *writes;
    uint16_t *order; /* their indexes, in the order of their keys */
    size_t write_count, write_cap;
    ARRAY(uint16_t) steps; /* the index of a write for each change of its key, in order */
    const struct kv_txn_op *
        *lease_ops; /* grants and revokes in order; a lease has one of each at most */
    size_t lease_op_count;
    struct kv_arena sums; /* the values that adds write, and the keys of appends */
};

void kv_effects_fini(struct kv_effects *effects);
/* The position of the first write whose key is not less. */
size_t kv_effects_position(const struct kv_effects *effects, struct dkv_slice key);
struct kv_write *kv_effects_at(const struct kv_effects *effects, size_t position);
/* Makes room for a write at its position.  Earlier pointers to writes become invalid. */
struct kv_write *kv_effects_insert(struct kv_effects *effects, size_t position);
/* Records that an operation has changed the key of this write. */
void kv_effects_add_step(struct kv_effects *effects, struct kv_write *write);
/* The write of a step, or NULL if a later step changes its key again. */
const struct kv_write *kv_effects_of_step(const struct kv_effects *effects, size_t step);
/* NULL if the key is not written. */
struct kv_write *kv_effects_find(const struct kv_effects *effects, struct dkv_slice key);
/* Whether there is this grant or revoke. */
bool kv_effects_have(const struct kv_effects *effects, enum kv_txn_op_kind kind, uint64_t lease);

/* One pass over a range, which merges the writes so far into what the source has. */
struct kv_txn_pass {
    struct kv_source_read read; /* Its range is NULL between passes. */
    bool sees_writes, has_given;
    size_t next_write;
    bool is_source_done, has_record; /* The source's `key` and `record` wait for their turn. */
    struct dkv_slice key;
    struct kv_record record;
};

/* Where a run stands in one block. */
struct kv_txn_frame {
    const struct kv_txn_block *block;
    bool is_judged, succeeded;
    size_t next; /* of the conditions, and then of the branch's operations */
};

/* The caller sets the fields up to `count`, and zeroes the rest. */
struct kv_txn_run {
    const struct kv_txn *txn;
    struct kv_source *source;
    uint64_t revision;                    /* that its writes get */
    uint64_t sequence;                    /* of its appends, whose keys must be free */
    const struct kv_txn_visitor *visitor; /* NULL: gets are skipped */
    struct kv_effects *effects;           /* out */
    struct budget *budget;
    struct kv_decompressor *decompressor; /* for conditions; NULL if all values are plain */
    bool marks_lock;                      /* the keys that it creates on a lease */
    bool protects_locks;                  /* Version 9 is in use. */
    /* For gets: the number of the source's keys in the range of its cursor.  It may pause the run as
     * the source does.  If it is NULL, the run reads them all. */
    int (*count)(struct kv_source *source, const struct kv_source_read *read, uint64_t *count_out);

    struct kv_txn_frame frames[KV_TXN_DEPTH_MAX];
    size_t depth;
    const struct kv_txn_op *op; /* that has begun and not ended; never an inner transaction */
    struct kv_op_result op_result;
    struct kv_txn_pass pass;
    size_t read_keys, read_bytes;   /* against KV_READ_* */
    size_t old_bytes;               /* of the writes, against KV_CHANGE_BYTES_MAX */
    struct kv_txn_op put_of_append; /* A paused source may still point to it. */
    uint32_t append_count;
    int64_t last_sum;
    uint64_t locks_left;
    bool has_revoked, is_partial, has_added;
    bool needs_clock; /* It has met an expired key, or has skipped a get that could. */
    enum kv_txn_outcome refusal;
};

/* Whether the outermost `then` runs.  It is known before the visitor hears anything. */
bool kv_txn_run_succeeds(const struct kv_txn_run *run);

/* Begins or resumes.  DKV_OK ends the run with a result; KV_EYIELD or a status of the source
 * pauses it.  A paused run holds nothing, and may be dropped.  The keys of a revoked lease are
 * absent for later operations; the machine deletes them and adds them to kv_result_deleted.  It
 * also handles the receipt and the limits of leases.  KV_EDAMAGED ends the run at a corrupted value. */
int kv_txn_run(struct kv_txn_run *run, struct kv_result *result_out);

#endif
