/* KV/Put, KV/DeleteRange and KV/Compact.  Each is answered when this node has applied it. */
#include "api/etcd/handlers/write.h"

#include <event2/buffer.h>

#include "api/etcd/methods.h"
#include "api/etcd/handlers/plan.h"
#include "service/keys.h"
#include "service/read/revisions.h"
#include "service/auth/rights.h"
#include "service/service.h"
#include "service/txn/txn.h"

/* A put uses only the transaction of `request`. */
struct write {
    struct service_delete request;
    struct kv_txn_op put;
    struct kv_txn_visitor visitor;
    struct evbuffer *previous; /* NULL without prev_kv */
};

void etcd_add_previous(struct evbuffer *to, const struct kv_txn_op *op, struct dkv_slice key,
                       const struct kv_record *record)
{
    Pb__PutResponse put = PB__PUT_RESPONSE__INIT;
    Pb__DeleteResponse removal = PB__DELETE_RESPONSE__INIT;
    Pb__KeyValue kv;

    put.prev_kv = etcd_key_value(key, record, &kv);
    removal.n_prev_kvs = 1;
    removal.prev_kvs = &put.prev_kv;
    message_add(to, op->kind == KV_TXN_PUT ? &put.base : &removal.base);
}

int etcd_check_applied(const struct service_op *op, uint64_t revision, int status)
{
    return status == DKV_OK && revision > service_newest_revision(op->service) ? ETCD_ETIMED_OUT
                                                                               : status;
}

int etcd_hold_results(struct rpc *rpc, const struct service_txn *txn, size_t result_bytes,
                      size_t held_bytes)
{
    rpc_note_progress(rpc);
    rpc_set_state_bytes(rpc, result_bytes + held_bytes);
    /* The call has been given room for a short response, and a write cannot be undone. */
    if (rpc->op.is_write && !txn->is_dry_run && result_bytes <= RPC_SHORT_RESPONSE_BYTES)
        return DKV_OK;
    return service_txn_must_show(txn, result_bytes) || rpc_may_hold(rpc, 0) ? DKV_OK : DKV_ENOMEM;
}

int etcd_results_error(int error)
{
    if (error == DKV_ENOMEM)
        return ETCD_ERESULTS_TOO_LARGE;
    return error == SERVICE_ECOMPACTED ? ETCD_ERESULTS_COMPACTED : ETCD_ETIMED_OUT;
}

static int on_progress(struct service_op *op, size_t held_bytes)
{
    struct write *write = rpc_of(op)->state;

    /* The remaining steps of a delete go on without their records. */
    if (write->request.lacks_results) {
        (void)evbuffer_drain(write->previous, evbuffer_get_length(write->previous));
        (void)etcd_hold_results(rpc_of(op), &write->request.step, 0, 0);
        return write->request.step.results_error;
    }
    return etcd_hold_results(rpc_of(op), &write->request.step, evbuffer_get_length(write->previous),
                             held_bytes);
}

static bool keep_previous(void *ctx, const struct kv_txn_op *op, struct dkv_slice key,
                          const struct kv_record *record)
{
    struct rpc *rpc = ctx;
    struct write *write = rpc->state;

    etcd_add_previous(write->previous, op, key, record);
    return true;
}

static void fini(struct rpc *rpc)
{
    struct write *write = rpc->state;

    service_txn_fini(&write->request.step);
    if (write->previous != NULL)
        evbuffer_free(write->previous);
}

static struct write *begin(struct rpc *rpc, bool wants_previous)
{
    static const struct rpc_hooks hooks = {.fini = fini};
    struct write *write = rpc_add_state(rpc, sizeof(*write), &hooks);

    write->request.step.awaits_apply = true;
    if (wants_previous) {
        write->previous = message_buffer_new();
        write->visitor = (struct kv_txn_visitor){.record = keep_previous, .ctx = rpc};
        write->request.step.visitor = &write->visitor;
        write->request.step.on_progress = on_progress;
        write->request.step.result_bytes_max = rpc->server->limits.response_bytes_max;
    }
    return write;
}

/* --- Put --- */

static void on_applied(struct service_op *op, int status)
{
    if (rpc_goes_on(rpc_of(op), etcd_check_applied(op, service_write_result(op)->revision, status)))
        rpc_send_header(rpc_of(op), service_write_result(op)->revision);
}

static void on_written(struct service_op *op, int status)
{
    if (rpc_goes_on(rpc_of(op), status))
        service_await_applied(op, service_write_result(op)->revision, on_applied);
}

/* A plain write is a shorter entry than a transaction, and needs no memory here. */
static void put_plainly(struct rpc *rpc, const struct kv_txn_op *put)
{
    const struct kv_command command = {.op = KV_OP_PUT, .key = put->range.key, .value = put->value};
    struct service_op *op = &rpc->op;
    int status = service_authorize(op, ACCESS_WRITE, command.key);

    op->is_write = true;
    if (rpc_goes_on(rpc, status))
        service_write(op, &command, on_written);
}

static void on_put(struct service_op *op, int status)
{
    Pb__PutResponse response = PB__PUT_RESPONSE__INIT;
    struct rpc *rpc = rpc_of(op);
    const struct write *write = rpc->state;
    const struct service_txn *txn = &write->request.step;

    if (status == DKV_OK && write->previous != NULL && !txn->has_results)
        status = etcd_results_error(txn->results_error);
    if (!rpc_goes_on(rpc, etcd_check_applied(op, txn->result.revision, status)))
        return;
    rpc_respond(rpc, txn->result.revision, &response, write->previous);
}

void etcd_put(struct rpc *rpc)
{
    struct kv_txn_op put;
    struct write *write;

    if (!rpc_goes_on(rpc, plan_put(rpc->request, &put)))
        return;
    if (put.flags == 0 && put.lease == 0) {
        put_plainly(rpc, &put);
        return;
    }
    write = begin(rpc, (put.flags & KV_OP_PREVIOUS) != 0);
    write->put = put;
    write->request.step.txn.block = (struct kv_txn_block){.then_ops = &write->put, .then_count = 1};
    service_txn(&rpc->op, &write->request.step, on_put);
}

/* --- DeleteRange --- */

static void on_deleted(struct service_op *op, int status)
{
    Pb__DeleteResponse response = PB__DELETE_RESPONSE__INIT;
    struct rpc *rpc = rpc_of(op);
    const struct write *write = rpc->state;

    /* Any other error would say that no key was deleted. */
    if (status != DKV_OK && write->request.deleted > 0)
        status = ETCD_ETIMED_OUT;
    if (status == DKV_OK && write->request.lacks_results)
        status = etcd_results_error(write->request.step.results_error);
    if (!rpc_goes_on(rpc, etcd_check_applied(op, write->request.revision, status)))
        return;
    response.deleted = (int64_t)write->request.deleted;
    rpc_respond(rpc, write->request.revision, &response, write->previous);
}

void etcd_delete_range(struct rpc *rpc)
{
    Pb__DeleteRequest *request = rpc->request;
    struct write *write;

    if (!rpc_goes_on(rpc, request->key.len == 0 ? SERVICE_EKEY_EMPTY : DKV_OK))
        return;
    write = begin(rpc, request->prev_kv);
    write->request.range =
        etcd_keys(&request->key, &request->range_end, service_key_max(rpc->op.service));
    write->request.wants_previous = request->prev_kv;
    service_delete_range(&rpc->op, &write->request, on_deleted);
}

/* --- Compact --- */

static void on_compacted(struct service_op *op, int status)
{
    unsigned outcome = status == DKV_OK ? kv_result_outcome(service_write_result(op)) : 0;

    if (outcome == KV_OUTCOME_COMPACTED)
        status = SERVICE_ECOMPACTED;
    on_written(op, outcome == KV_OUTCOME_FUTURE ? SERVICE_EFUTURE : status);
}

void etcd_compact(struct rpc *rpc)
{
    const Pb__CompactRequest *request = rpc->request;

    service_compact(&rpc->op, request->revision > 0 ? (uint64_t)request->revision : 0, true,
                    on_compacted);
}
