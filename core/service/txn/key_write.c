#include "service/txn/key_write.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/mem.h"
#include "service/keys.h"
#include "service/txn/txn.h"

struct service_key_txn {
    struct service_txn txn;
    struct kv_plain_txn plain;
    uint64_t lease;
};

static bool needs_txn(const struct service_key_write *write)
{
    return write->idempotency_key.len > 0 || write->lease != 0 || write->ttl_ms != 0 ||
           write->keeps_lease || write->addition != NULL;
}

void service_write_key(struct service_op *op, const struct service_key_write *write,
                       struct service_key_txn **txn, service_done_fn *done)
{
    struct service_key_txn *t;

    dkv_assert(write->lease == 0 || write->ttl_ms == 0);
    service_key_txn_free(txn);
    if (!needs_txn(write)) {
        service_write(op, &write->command, done);
        return;
    }
    t = *txn = xcalloc(1, sizeof(*t));
    t->txn.idempotency_key = write->idempotency_key;
    t->lease = write->ttl_ms != 0 ? service_txn_new_lease(op, &t->txn) : write->lease;
    kv_txn_from_command(&write->command, t->lease, write->ttl_ms, &t->plain);
    if (write->addition != NULL)
        kv_plain_txn_make_add(&t->plain, *write->addition);
    if (write->keeps_lease)
        kv_plain_txn_keep_lease(&t->plain);
    t->txn.txn.flags = t->plain.txn.flags;
    t->txn.txn.block = t->plain.txn.block;
    service_txn(op, &t->txn, done);
}

void service_key_txn_free(struct service_key_txn **txn)
{
    if (*txn == NULL)
        return;
    service_txn_fini(&(*txn)->txn);
    free(*txn);
    *txn = NULL;
}

bool service_key_txn_is_replayed(const struct service_key_txn *txn)
{
    return txn != NULL && kv_result_is_replayed(&txn->txn.result);
}

uint64_t service_key_txn_lease(const struct service_key_txn *txn)
{
    unsigned outcome = txn != NULL ? kv_result_outcome(&txn->txn.result) : KV_OUTCOME_NONE;

    if (outcome == KV_OUTCOME_REPLACED && !kv_result_has_number(&txn->txn.result))
        return txn->lease;
    return outcome == KV_OUTCOME_CREATED ? txn->lease : 0;
}
