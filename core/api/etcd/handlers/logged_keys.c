/* The keys that a request names in the access log.  They come from the request as it was sent, so
 * that a refusal has them too. */
#include "api/access_log.h"
#include "api/etcd/handlers/keys.h"
#include "api/etcd/methods.h"

static void add_key(struct access_entry **entry, enum access_use use, ProtobufCBinaryData key)
{
    access_log_add_keys(entry, use, (struct kv_range){KV_RANGE_KEY, .key = message_slice(key)});
}

static void add_range(struct access_entry **entry, enum access_use use, ProtobufCBinaryData key,
                      ProtobufCBinaryData end)
{
    /* etcd_keys would change such a bound, which the handler may still use. */
    if (key.len > KV_KEY_BYTES_MAX || end.len > KV_KEY_BYTES_MAX)
        access_log_add_keys(
            entry, use,
            (struct kv_range){KV_RANGE_BETWEEN, message_slice(key), message_slice(end)});
    else
        access_log_add_keys(entry, use, etcd_keys(&key, &end, KV_KEY_BYTES_MAX));
}

static void add_keys(struct access_entry **entry, enum access_use use, ProtobufCBinaryData key,
                     ProtobufCBinaryData end)
{
    if (end.len == 0)
        add_key(entry, use, key);
    else
        add_range(entry, use, key, end);
}

/* The candidates of a lock or an election. */
static void add_name(struct access_entry **entry, enum access_use use, ProtobufCBinaryData name)
{
    struct buf prefix = {0};

    buf_add(&prefix, message_slice(name).data, name.len);
    buf_add_u8(&prefix, '/');
    access_log_add_keys(entry, use,
                        (struct kv_range){KV_RANGE_PREFIX, .key = {prefix.data, prefix.len}});
    buf_fini(&prefix);
}

static void add_leader(struct access_entry **entry, const Pb__LeaderKey *leader)
{
    if (leader != NULL)
        add_key(entry, ACCESS_USE_WRITE, leader->key);
}

static void add_get(struct access_entry **entry, const Pb__RangeRequest *get)
{
    add_keys(entry, get->keys_only || get->count_only ? ACCESS_USE_LIST : ACCESS_USE_READ, get->key,
             get->range_end);
}

static void add_write(struct access_entry **entry, ProtobufCBinaryData key, ProtobufCBinaryData end,
                      bool shows_previous)
{
    add_keys(entry, ACCESS_USE_WRITE, key, end);
    if (shows_previous)
        add_keys(entry, ACCESS_USE_READ, key, end);
}

static void add_put(struct access_entry **entry, const Pb__PutRequest *put)
{
    add_write(entry, put->key, (ProtobufCBinaryData){0}, put->prev_kv);
}

static void add_delete(struct access_entry **entry, const Pb__DeleteRequest *request)
{
    add_write(entry, request->key, request->range_end, request->prev_kv);
}

static void add_txn(struct access_entry **entry, const Pb__TxnRequest *txn);

static void add_ops(struct access_entry **entry, Pb__RequestOp *const *ops, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (ops[i]->op_case == PB__REQUEST_OP__OP_REQUEST_RANGE)
            add_get(entry, ops[i]->request_range);
        else if (ops[i]->op_case == PB__REQUEST_OP__OP_REQUEST_PUT)
            add_put(entry, ops[i]->request_put);
        else if (ops[i]->op_case == PB__REQUEST_OP__OP_REQUEST_DELETE_RANGE)
            add_delete(entry, ops[i]->request_delete_range);
        else if (ops[i]->op_case == PB__REQUEST_OP__OP_REQUEST_TXN)
            add_txn(entry, ops[i]->request_txn);
    }
}

/* message_unpack has limited the depth. */
static void add_txn(struct access_entry **entry, const Pb__TxnRequest *txn)
{
    for (size_t i = 0; i < txn->n_compare; i++) {
        const Pb__Compare *compare = txn->compare[i];

        add_keys(entry,
                 compare->target == PB__COMPARE__TARGET__VALUE ? ACCESS_USE_READ : ACCESS_USE_LIST,
                 compare->key, compare->range_end);
    }
    add_ops(entry, txn->success, txn->n_success);
    add_ops(entry, txn->failure, txn->n_failure);
}

static void add_watch(struct access_entry **entry, const Pb__WatchRequest *request)
{
    if (request->kind_case == PB__WATCH_REQUEST__KIND_CREATE_REQUEST)
        add_keys(entry, ACCESS_USE_READ, request->create_request->key,
                 request->create_request->range_end);
}

void etcd_log_keys(struct access_entry **entry, const struct rpc *rpc)
{
    const ProtobufCMessageDescriptor *type = rpc->method->request;
    const void *request = rpc->request;

    if (type == &pb__range_request__descriptor)
        add_get(entry, request);
    else if (type == &pb__put_request__descriptor)
        add_put(entry, request);
    else if (type == &pb__delete_request__descriptor)
        add_delete(entry, request);
    else if (type == &pb__txn_request__descriptor)
        add_txn(entry, request);
    else if (type == &pb__watch_request__descriptor)
        add_watch(entry, request);
    else if (type == &pb__lock_request__descriptor)
        add_name(entry, ACCESS_USE_WRITE, ((const Pb__LockRequest *)request)->name);
    else if (type == &pb__unlock_request__descriptor)
        add_key(entry, ACCESS_USE_WRITE, ((const Pb__UnlockRequest *)request)->key);
    else if (type == &pb__campaign_request__descriptor)
        add_name(entry, ACCESS_USE_WRITE, ((const Pb__CampaignRequest *)request)->name);
    else if (type == &pb__proclaim_request__descriptor)
        add_leader(entry, ((const Pb__ProclaimRequest *)request)->leader);
    else if (type == &pb__resign_request__descriptor)
        add_leader(entry, ((const Pb__ResignRequest *)request)->leader);
    else if (type == &pb__leader_request__descriptor)
        add_name(entry, ACCESS_USE_READ, ((const Pb__LeaderRequest *)request)->name);
    else if (rpc->method->response == &pb__snapshot_response__descriptor)
        access_log_add_keys(entry, ACCESS_USE_READ, (struct kv_range){.kind = KV_RANGE_PREFIX});
}
