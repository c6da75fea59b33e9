/* What follows from an idempotency key: the receipt of a write, and the ids of its new leases.
 *
 * A repetition may reach a node of another version, so these hashes must never change. */
#include <string.h>

#include "access/secret.h"
#include "base/blob.h"
#include "base/codec.h"
#include "service/auth/rights.h"
#include "service/txn/txn_private.h"

/* An id has 63 bits, because clients of etcd keep it in a signed number. */
enum { RANDOM_BITS = 48, PERIOD_BITS = 63 - RANDOM_BITS, PERIOD_US = 128 * 1000 };

static void hash(const void *data, size_t len, uint8_t hash_out[KV_RECEIPT_HASH_BYTES])
{
    struct access_hash sha256;

    access_hash_of((struct dkv_slice){data, len}, &sha256);
    memcpy(hash_out, sha256.bytes, KV_RECEIPT_HASH_BYTES);
}

/* Each token has keys of its own, so that none can replay or block the writes of another. */
static void name_receipt(struct service_op *op, struct service_txn *t)
{
    struct dkv_slice caller;
    struct buf text = {0};

    dkv_assert(t->idempotency_key.len > 0);
    if (t->has_receipt_name)
        return;
    caller = service_caller_name(op);
    buf_add_u8(&text, 0);
    if (caller.len > 0) {
        text.data[0] = (uint8_t)caller.len;
        buf_add(&text, caller.data, caller.len);
    }
    buf_add(&text, t->idempotency_key.data, t->idempotency_key.len);
    hash(text.data, text.len, t->txn.receipt_name);
    buf_fini(&text);
    t->has_receipt_name = true;
}

int txn__add_receipt(struct service_txn *t)
{
    /* The caller's flags may change between two attempts, so only the request itself counts. */
    const struct kv_txn request = {.flags = t->txn.flags & KV_TXN_PLAIN,
                                   .block =
                                       t->receipt_block != NULL ? *t->receipt_block : t->txn.block};
    struct blob *encoded;
    int status = kv_txn_encode(&request, &encoded);

    if (status != DKV_OK)
        return status;
    hash(encoded->bytes, encoded->len, t->txn.receipt_request);
    blob_unref(encoded);
    name_receipt(t->op, t);
    t->txn.flags |= KV_TXN_RECEIPT;
    t->txn.receipt_ttl_ms = t->op->service->backend->idempotency_ttl_ms;
    return DKV_OK;
}

static uint64_t derive_id(struct service_op *op, struct service_txn *t)
{
    uint8_t text[KV_RECEIPT_HASH_BYTES + sizeof(uint32_t)], id[KV_RECEIPT_HASH_BYTES];

    name_receipt(op, t);
    memcpy(text, t->txn.receipt_name, KV_RECEIPT_HASH_BYTES);
    put_u32(text + KV_RECEIPT_HASH_BYTES, t->new_leases++);
    hash(text, sizeof(text), id);
    return get_u64(id) >> 1;
}

static uint64_t draw_bits(struct service *service)
{
    if (service->random_count == 0) {
        service__random(service, service->random, sizeof(service->random));
        service->random_count = sizeof(service->random) / sizeof(service->random[0]);
    }
    return service->random[--service->random_count];
}

/* The time comes first, so that the records of new leases are neighbours in an ordered storage, and a
 * batch changes few of its pages. */
static uint64_t draw_id(struct service *service)
{
    uint64_t period = service__now_us(service) / PERIOD_US % (1u << PERIOD_BITS);

    return period << RANDOM_BITS | draw_bits(service) >> (64 - RANDOM_BITS);
}

uint64_t service_txn_new_lease(struct service_op *op, struct service_txn *txn)
{
    uint64_t id = 0;

    while (id == 0)
        id = txn->idempotency_key.len > 0 ? derive_id(op, txn) : draw_id(op->service);
    return id;
}
