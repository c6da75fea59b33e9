#include "api/rest/write.h"

#include "api/rest/params.h"
#include "base/assert.h"
#include "service/keys.h"
#include "service/txn/txn.h"

struct write_state {
    struct service_txn txn;
    struct kv_plain_txn plain;
    uint64_t lease;
    service_done_fn *done;
};

static void state_fini(void *state)
{
    struct write_state *s = state;

    service_txn_fini(&s->txn);
}

static void txn_done(struct service_op *op, int status)
{
    struct call *call = call_of(op);
    const struct write_state *s = call->state;

    call->is_replayed = status == DKV_OK && kv_result_is_replayed(&s->txn.result);
    if (status == DKV_OK && kv_result_outcome(&s->txn.result) != KV_OUTCOME_CONDITION)
        call->lease = s->lease;
    s->done(op, status);
}

void write_one_key(struct call *call, const struct kv_command *command, uint64_t lease,
                   uint64_t ttl_ms, service_done_fn *done)
{
    struct dkv_slice idempotency_key;
    struct write_state *s;

    dkv_assert(lease == 0 || ttl_ms == 0);
    if (!params_take_idempotency_key(call, &idempotency_key))
        return;
    /* A plain write keeps the command that every version reads. */
    if (idempotency_key.len == 0 && lease == 0 && ttl_ms == 0) {
        service_write(&call->op, command, done);
        return;
    }
    s = call_new_state(call, sizeof(*s), state_fini);
    s->done = done;
    s->txn.idempotency_key = idempotency_key;
    s->lease = ttl_ms != 0 ? service_txn_new_lease(&call->op, &s->txn) : lease;
    kv_txn_from_command(command, s->lease, ttl_ms, &s->plain);
    s->txn.txn.flags = s->plain.txn.flags;
    s->txn.txn.block = s->plain.txn.block;
    service_txn(&call->op, &s->txn, txn_done);
}
