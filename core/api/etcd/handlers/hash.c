/* Maintenance/HashKV and Maintenance/Hash: a hash of this node's keys at one revision.
 *
 * It reads the storage, unlike the digest that nodes compare.  It leaves out older revisions, of which
 * each node keeps a different number. */
#include "api/etcd/methods.h"
#include "base/codec.h"
#include "base/xxh3.h"
#include "service/auth/rights.h"
#include "service/read/revisions.h"

struct hash {
    struct rpc *rpc;
    struct service_range range;
    uint64_t sum, records;
};

static bool add_record(struct service_range *range, struct dkv_slice key,
                       const struct kv_record *record)
{
    struct hash *hash = container_of(range, struct hash, range);
    const uint64_t numbers[] = {key.len,          record->value.len, record->create_revision,
                                record->revision, record->changes,   record->lease};
    uint8_t head[sizeof(numbers)];

    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++)
        put_u64(head + i * sizeof(numbers[0]), numbers[i]);
    hash->sum = XXH3_64bits_withSeed(head, sizeof(head), hash->sum);
    hash->sum = XXH3_64bits_withSeed(key.data, key.len, hash->sum);
    hash->sum = XXH3_64bits_withSeed(record->value.data, record->value.len, hash->sum);
    rpc_note_record(hash->rpc, hash->records++, record->value.len);
    return true;
}

static void on_hashed(struct service_op *op, int status)
{
    Pb__HashResponse response = PB__HASH_RESPONSE__INIT;
    uint64_t compacted = service_compacted_revision(op->service);
    struct rpc *rpc = rpc_of(op);
    const struct hash *hash = rpc->state;

    if (!rpc_goes_on(rpc, status))
        return;
    response.hash = (uint32_t)hash->sum;
    if (rpc->method->handle == etcd_hash_kv) {
        response.compact_revision = compacted > 0 ? (int64_t)compacted : -1;
        response.hash_revision =
            (int64_t)service_header_revision(op->service, hash->range.revision);
    }
    rpc_respond(rpc, op->revision, &response, NULL);
}

static void on_readable(struct service_op *op, int status)
{
    struct hash *hash = rpc_of(op)->state;

    if (status == DKV_OK &&
        hash->range.revision > service_header_revision(op->service, op->revision))
        status = SERVICE_EFUTURE;
    /* The barrier lets an admin of some keys pass, and the hash covers all. */
    if (!rpc_goes_on(hash->rpc, status) ||
        !rpc_goes_on(hash->rpc, service_admit(op, NEEDS_ADMIN_OF_ALL)))
        return;
    if (hash->range.revision == 0)
        hash->range.revision = op->revision;
    service_read_range(op, &hash->range, on_hashed);
}

static void fini(struct rpc *rpc)
{
    struct hash *hash = rpc->state;

    service_range_fini(&hash->range);
}

static void begin(struct rpc *rpc, uint64_t revision)
{
    static const struct rpc_hooks hooks = {.fini = fini};
    struct hash *hash = rpc_add_state(rpc, sizeof(*hash), &hooks);

    hash->rpc = rpc;
    /* JSON omits a hash of 0, which an empty store would otherwise have. */
    hash->sum = 1;
    hash->range = (struct service_range){.keys = {.kind = KV_RANGE_PREFIX, .key = {"", 0}},
                                         .revision = revision,
                                         .item = add_record};
    if (revision != 0 && revision < service_compacted_revision(rpc->op.service))
        rpc_end(rpc, SERVICE_ECOMPACTED);
    else
        service_await_revision(&rpc->op, revision, SERVICE_STALE, on_readable);
}

void etcd_hash(struct rpc *rpc)
{
    begin(rpc, 0);
}

void etcd_hash_kv(struct rpc *rpc)
{
    const Pb__HashRequest *request = rpc->request;

    begin(rpc, request->revision > 0 ? (uint64_t)request->revision : 0);
}
