#include "api/rest/write.h"

#include "api/rest/params.h"

static void on_written(struct service_op *op, int status)
{
    struct call *call = call_of(op);

    call->is_replayed = service_key_txn_is_replayed(call->key_txn);
    call->lease = service_key_txn_lease(call->key_txn);
    call->key_written(op, status);
}

void write_one_key(struct call *call, struct service_key_write *write, service_done_fn *done)
{
    if (!params_take_idempotency_key(call, &write->idempotency_key))
        return;
    call->key_written = done;
    service_write_key(&call->op, write, &call->key_txn, on_written);
}
