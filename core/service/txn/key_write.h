/* A write of one key, for which the service chooses the command: a plain one, which is shorter and
 * needs no memory here, or else a transaction.
 *
 * It follows the contract of op.h, on the thread of the service. */
#ifndef SERVICE_TXN_KEY_WRITE_H
#define SERVICE_TXN_KEY_WRITE_H

#include "kv/txn.h"
#include "service/op.h"

struct service_key_write {
    struct kv_command command; /* a put or a delete, with its condition */
    /* A put has at most one of these.  With a ttl_ms the key gets a lease of its own. */
    uint64_t lease, ttl_ms;
    bool keeps_lease; /* An absent key then gives KV_OUTCOME_REQUIRE. */
    /* Unless it is NULL, a put without a value is this add.  A key on a lease then keeps it. */
    const struct kv_addition *addition;
    bool is_append; /* The put has no condition, and its key is the prefix of the new one. */
    struct dkv_slice idempotency_key; /* as in service_txn */
};

/* What a write needs if it becomes a transaction. */
struct service_key_txn;

/* Ends as service_write or service_txn does; with DKV_OK, service_write_result has the result.  The
 * right to write the key has been checked, except for an add or an append.  The slices of `write` are borrowed
 * until release().  `*txn` starts as NULL, and the front end frees it in release(). */
void service_write_key(struct service_op *op, const struct service_key_write *write,
                       struct service_key_txn **txn, service_done_fn *done);
void service_key_txn_free(struct service_key_txn **txn);

/* These are for done(), and take NULL too. */

/* Whether the result or the refusal comes from a receipt. */
bool service_key_txn_is_replayed(const struct service_key_txn *txn);
/* The lease to which the write has attached the key, or 0. */
uint64_t service_key_txn_lease(const struct service_key_txn *txn);

#endif
