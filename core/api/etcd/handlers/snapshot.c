/* Maintenance/Snapshot: a backup of dkv, in the frame that etcdctl expects.
 *
 * etcdctl takes only a length of 32 more than a multiple of 512.  So zeros follow the file, and then
 * the SHA-256 of all before (docs/internals/formats.md). */
#include <openssl/evp.h>

#include "api/etcd/methods.h"
#include "service/backup.h"

enum { BLOCK_BYTES = 512, HASH_BYTES = 32, BLOB_BYTES_MAX = 1 << 20 };

struct snapshot {
    struct service_backup backup;
    EVP_MD_CTX *hash;
    uint64_t len;
};

/* The size is not known beforehand, so remaining_bytes has only what is certain to follow. */
static void send_blob(struct rpc *rpc, const uint8_t *data, size_t len, uint64_t remaining)
{
    Pb__SnapshotResponse response = PB__SNAPSHOT_RESPONSE__INIT;

    response.remaining_bytes = remaining;
    response.blob = message_bytes((struct dkv_slice){data, len});
    response.version = message_borrow(ETCD_VERSION);
    rpc_send(rpc, &response, NULL);
}

static void send_hashed(struct rpc *rpc, const uint8_t *data, size_t len)
{
    struct snapshot *s = rpc->state;

    s->len += len;
    for (size_t at = 0; at < len && !rpc->has_ended; at += BLOB_BYTES_MAX) {
        size_t blob_len = len - at < BLOB_BYTES_MAX ? len - at : BLOB_BYTES_MAX;

        if (rpc_goes_on(rpc, EVP_DigestUpdate(s->hash, data + at, blob_len) == 1 ? DKV_OK
                                                                                 : BACKUP_EFAILED))
            send_blob(rpc, data + at, blob_len, len - at - blob_len + HASH_BYTES);
    }
}

static void send_end(struct rpc *rpc)
{
    static const uint8_t zeros[BLOCK_BYTES];
    struct snapshot *s = rpc->state;
    uint8_t hash[HASH_BYTES];

    send_hashed(rpc, zeros, (BLOCK_BYTES - s->len % BLOCK_BYTES) % BLOCK_BYTES);
    if (rpc->has_ended ||
        !rpc_goes_on(rpc, EVP_DigestFinal_ex(s->hash, hash, NULL) == 1 ? DKV_OK : BACKUP_EFAILED))
        return;
    send_blob(rpc, hash, sizeof(hash), 0);
    rpc_end(rpc, DKV_OK);
}

static void on_piece(struct service_op *op, int status)
{
    struct rpc *rpc = rpc_of(op);
    const struct request_backup *piece = &((struct snapshot *)rpc->state)->backup.request;

    if (!rpc_goes_on(rpc, status))
        return;
    send_hashed(rpc, piece->data.data, piece->data.len);
    if (piece->is_last)
        send_end(rpc);
    else
        rpc_await_room(rpc);
}

static void read_next(struct rpc *rpc)
{
    struct snapshot *s = rpc->state;

    service_backup_next(&rpc->op, &s->backup, on_piece);
}

static void on_aborted(struct service_op *op, int status)
{
    (void)rpc_goes_on(rpc_of(op), status);
}

static void stop(struct rpc *rpc)
{
    struct snapshot *s = rpc->state;

    if (rpc->op.done == NULL && s->backup.is_open)
        service_backup_abort(&rpc->op, &s->backup, on_aborted);
}

static void fini(struct rpc *rpc)
{
    struct snapshot *s = rpc->state;

    buf_fini(&s->backup.request.data);
    EVP_MD_CTX_free(s->hash);
}

void etcd_snapshot(struct rpc *rpc)
{
    static const struct rpc_hooks hooks = {.has_room = read_next, .stop = stop, .fini = fini};
    struct snapshot *s = rpc_add_state(rpc, sizeof(*s), &hooks);

    s->hash = EVP_MD_CTX_new();
    if (rpc_goes_on(rpc, s->hash != NULL && EVP_DigestInit_ex(s->hash, EVP_sha256(), NULL) == 1
                             ? DKV_OK
                             : BACKUP_EFAILED))
        service_backup_begin(&rpc->op, &s->backup, SERVICE_LINEARIZABLE, on_piece);
}
