/* Transactions, and the other writes that need a command of version 3.
 *
 * They follow the contract of op.h, on the thread of the service.  The op was admitted with any
 * needs but NEEDS_NOTHING.  The service validates the request, and checks its rights by the newest
 * tokens.  The front end owns the structs, which start zeroed.  They and all that they point to are
 * borrowed until release(). */
#ifndef SERVICE_TXN_TXN_H
#define SERVICE_TXN_TXN_H

#include "base/status.h"
#include "kv/txn_run.h"
#include "service/barrier.h"

struct txn_reader;

struct service_txn {
    /* The front end sets `block`, and KV_TXN_PLAIN.  The service adds the rest. */
    struct kv_txn txn;
    /* Unless it is empty, a repetition of a write gets the first result and changes nothing. */
    struct dkv_slice idempotency_key;
    /* What identifies the request in its receipt, if attempts differ; NULL: txn.block. */
    const struct kv_txn_block *receipt_block;
    /* It replaces txn.block while a member cannot read KV_TXN_ADDS_ATTACH.  It may be NULL. */
    const struct kv_txn_block *version_8_block;
    enum service_consistency consistency; /* of a transaction without writes */
    bool is_unlock;    /* It passes the client's max_writes, if its key has the client's lease. */
    bool awaits_apply; /* A write ends only when this node has applied it, or has failed to. */
    bool keeps_pin;    /* The front end goes on reading at result.revision, and then unpins. */
    /* Hears of one run, over several turns, when `result` has its branch and revision; NULL if
     * `result` is enough.  The count of a put is valid only with KV_OP_PREVIOUS. */
    const struct kv_txn_visitor *visitor;
    /* A get ends once it has given so many bytes, unless service_txn_writes_after; 0: no limit. */
    size_t page_bytes;
    /* What on_progress() allows at most.  A write whose results may exceed the limit begins with a
     * dry run, which the visitor does not hear.  If they do not fit there, it fails without effect. */
    size_t result_bytes_max;
    bool skips_dry_run; /* It would count records that the visitor drops. */
    /* Runs after each step of reading, with the bytes that the service holds for it, and ends the
     * reading with an error.  If it is NULL, the visitor gets at most 16 MiB, and DKV_ENOMEM comes
     * earlier while other transactions hold much memory. */
    int (*on_progress)(struct service_op *op, size_t held_bytes);

    /* Results with DKV_OK.  The outcome is at most KV_OUTCOME_REQUIRE.  Without writes, the
     * revision is the one that was read.  It is also set if its outcome is the error. */
    struct kv_result result;
    /* If not, the write is done, but the client must not see what the visitor has heard. */
    bool has_results;
    int results_error; /* the last error in reading the results of a write */
    /* The branch that ran shows records that it deletes or overwrites.  It is set before the visitor
     * hears anything. */
    bool replaces_shown;
    bool is_dry_run; /* While it is set, the bytes of on_progress() include those of the results. */

    /* Results of a request that is invalid or forbidden: its member at fault, if there is one. */
    const struct kv_condition *bad_condition;
    const struct kv_txn_op *bad_op;

    /* The service's own. */
    struct service_op *op;
    service_done_fn *done, *dry_run_done;
    struct txn_reader *reader;
    struct lease_share *share;
    size_t reserved_bytes; /* of service.txn_reader_bytes, from the dry run to the results */
    uint32_t new_leases;
    bool has_receipt_name;
};

/* An id for a grant in this transaction.  It is derived from the idempotency key, so that a repetition
 * names the same leases.  Without one it has 15 bits of the time and 48 random ones. */
uint64_t service_txn_new_lease(struct service_op *op, struct service_txn *txn);

/* Sets op->is_write.  A transaction without writes is a read, and makes no entry.  After done() the
 * struct may be used again. */
void service_txn(struct service_op *op, struct service_txn *txn, service_done_fn *done);
/* In release(), also for the one in a struct service_delete. */
void service_txn_fini(struct service_txn *txn);

/* Whether a later operation of its branch writes keys in the range of this get.  Such a get
 * has no second page, because the values are gone by then. */
bool service_txn_writes_after(const struct service_txn *txn, const struct kv_txn_op *get);
/* Whether results of this size must reach the client even if memory is scarce, because the write has
 * removed them from the store. */
bool service_txn_must_show(const struct service_txn *txn, size_t bytes);

/* Deletes a range in as many entries as its size needs.  With an idempotency key it is one entry,
 * or fails with SERVICE_ETOO_MANY_CHANGES.  It leaves locks, unless the range is one key. */
struct service_delete {
    /* The front end may set the idempotency key, awaits_apply, and a visitor for each step. */
    struct service_txn step;
    struct kv_range range;
    bool wants_previous; /* KV_OP_PREVIOUS */
    bool ends_locks;     /* KV_DELETE_ENDS_LOCKS */

    /* Results, also after an error: earlier steps stay done. */
    uint64_t deleted;
    uint64_t locks_left; /* by the last step, which passes all that the earlier ones have left */
    uint64_t revision;   /* of the last step; 0: there was none */
    bool lacks_results;  /* The visitor has missed a step. */
    bool is_replayed;    /* The front end's idempotency key was known. */

    /* The service's own. */
    struct kv_txn_op delete_op;
    service_done_fn *done;
    const struct service_front_end *client;
    struct service_front_end front_end; /* It replaces `client` for the steps. */
    char *certificate, *common_name;
    uint8_t step_key[16];
    uint64_t step_us, attempt_us; /* when they began */
    bool is_uncertain;            /* An attempt may have deleted keys, whatever a later one says. */
};

/* It goes on without its client.  Each of several steps is repeated for up to a minute. */
void service_delete_range(struct service_op *op, struct service_delete *request,
                          service_done_fn *done);

/* Stores etcd's compacted revision, and needs `write` on all keys.  With DKV_OK, op->write.result
 * has KV_OUTCOME_SUCCEEDED, KV_OUTCOME_COMPACTED or KV_OUTCOME_FUTURE. */
void service_compact(struct service_op *op, uint64_t revision, bool keeps_undo,
                     service_done_fn *done);

#endif
