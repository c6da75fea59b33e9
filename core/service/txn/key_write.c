#include "service/txn/key_write.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/mem.h"
#include "service/keys.h"
#include "service/txn/txn.h"

/* An add with a TTL in version 8: before the add, a put gives the lease to a permanent key. */
struct version_8_add {
    struct kv_txn_block block, if_permanent;
    struct kv_condition is_permanent[2];
    struct kv_txn_op ops[3], attach;
};

struct service_key_txn {
    struct service_txn txn;
    struct kv_plain_txn plain;
    uint64_t lease;
    struct version_8_add *version_8_add; /* or NULL */
};

static bool needs_txn(const struct service_key_write *write)
{
    return write->idempotency_key.len > 0 || write->lease != 0 || write->ttl_ms != 0 ||
           write->keeps_lease || write->addition != NULL || write->is_append;
}

static struct version_8_add *new_version_8_add(const struct kv_txn_block *block)
{
    const struct kv_txn_op *grant = &block->then_ops[0], *add = &block->then_ops[1];
    struct version_8_add *v = xmalloc(sizeof(*v));

    dkv_assert(block->then_count == 2 && add->kind == KV_TXN_ADD);
    *v = (struct version_8_add){
        .block = *block,
        .if_permanent = {.conditions = v->is_permanent,
                         .condition_count = 2,
                         .then_ops = &v->attach,
                         .then_count = 1},
        .is_permanent = {{.range = add->range, .target = KV_TARGET_EXISTS, .number = 1},
                         {.range = add->range, .target = KV_TARGET_LEASE}},
        .ops = {*grant, {.kind = KV_TXN_INNER, .inner = &v->if_permanent}, *add},
        .attach = {.kind = KV_TXN_PUT,
                   .flags = KV_PUT_IGNORE_VALUE,
                   .range = add->range,
                   .lease = add->lease}};
    v->block.then_ops = v->ops;
    v->block.then_count = 3;
    return v;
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
    if (write->is_append)
        kv_plain_txn_make_append(&t->plain);
    if (write->keeps_lease)
        kv_plain_txn_keep_lease(&t->plain);
    if (write->addition != NULL && write->ttl_ms != 0) {
        t->version_8_add = new_version_8_add(&t->plain.txn.block);
        t->txn.version_8_block = &t->version_8_add->block;
    }
    t->txn.txn.flags = t->plain.txn.flags;
    t->txn.txn.block = t->plain.txn.block;
    service_txn(op, &t->txn, done);
}

void service_key_txn_free(struct service_key_txn **txn)
{
    if (*txn == NULL)
        return;
    service_txn_fini(&(*txn)->txn);
    free((*txn)->version_8_add);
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
