/* Private to core/service: the parts of a transaction. */
#ifndef SERVICE_TXN_TXN_PRIVATE_H
#define SERVICE_TXN_TXN_PRIVATE_H

#include "service/private.h"
#include "service/read/revisions.h"
#include "service/txn/txn.h"

/* --- txn_check.c; both set the member at fault --- */

int txn__validate(struct service_txn *t);
/* Checks both branches of all levels, by the newest tokens. */
int txn__authorize(struct service_txn *t);

/* --- txn_receipt.c --- */

/* Adds the receipt that the idempotency key asks for.  Fails as kv_txn_encode does. */
int txn__add_receipt(struct service_txn *t);

/* --- txn_results.c --- */

/* Whether the visitor of this branch needs more than the kv_result. */
bool txn__needs_records(const struct service_txn *t, bool succeeded);
/* Whether its results are worth a turn of their own. */
bool txn__has_many_ops(const struct service_txn *t);
/* Tells the visitor of a branch that needs no records. */
void txn__show_result(struct service_txn *t);

/* --- txn_shape.c --- */

/* All zero for a branch without writes, and without a visitor. */
struct txn_shape {
    bool writes;
    bool replaces_shown;       /* as in service_txn */
    uint64_t result_bytes_max; /* whatever the store holds */
};

struct txn_shape txn__shape(const struct service_txn *t, bool succeeded);
size_t txn__result_bytes_max(const struct service_txn *t);

/* --- txn_read.c --- */

/* Evaluates the transaction on the state at `revision`, which this node has applied, and tells the
 * visitor.  A write must come to t->result again, and a read sets it.  It is an operation on t->op,
 * and checks the rights again before it sets t->has_results. */
void txn__evaluate(struct service_txn *t, uint64_t revision, service_done_fn *done);
/* Evaluates a write on the newest state, only to learn whether its results fit.  It is an operation
 * on t->op.  Their memory stays reserved until txn__free_reader. */
void txn__dry_run(struct service_txn *t, enum service_consistency consistency,
                  service_done_fn *done);
void txn__free_reader(struct service_txn *t);

#endif
