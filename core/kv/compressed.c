#include "kv/compressed.h"

#include "base/blob.h"

/* The log's limits count bytes, and must still bound the work of replaying it. */
enum { RATIO_MAX = 64 };

static bool may_be_compressed(enum kv_op op)
{
    return op == KV_OP_PUT || op == KV_OP_TXN;
}

bool kv_command_may_shrink(const struct blob *command)
{
    const struct dkv_slice bytes = {command->bytes, command->len};

    if (bytes.len < KV_COMPRESSED_BYTES_MIN || bytes.len > KV_COMPRESSED_BYTES_MAX)
        return false;
    return may_be_compressed(command->bytes[1] & ~KV_HAS_TRAILER) && compress_may_pay(bytes);
}

struct blob *kv_command_compress(struct compressor *c, struct blob *command)
{
    const struct dkv_slice bytes = {command->bytes, command->len};
    struct blob *entry;

    if (!kv_command_may_shrink(command) || !compressor_run(c, bytes) ||
        c->frame.len < bytes.len / RATIO_MAX)
        return blob_ref(command);
    entry = kv_command_encode_payload((enum kv_op)KV_OP_COMPRESSED,
                                      (struct dkv_slice){c->frame.data, c->frame.len});
    if (entry == NULL)
        return blob_ref(command);
    kv_command_require_version_5(entry);
    return entry;
}

static struct dkv_slice payload_of(const void *data, size_t len)
{
    return (struct dkv_slice){(const uint8_t *)data + KV_PAYLOAD_OFFSET, len - KV_PAYLOAD_OFFSET};
}

size_t kv_entry_decompressed_len(const void *data, size_t len)
{
    if (kv_command_peek_op(data, len) != KV_OP_COMPRESSED)
        return 0;
    return compress_content_len(payload_of(data, len), KV_COMPRESSED_BYTES_MAX);
}

int kv_entry_decode(struct decompressor *d, const void *data, size_t len,
                    struct kv_command *command_out)
{
    struct kv_trailer trailer;
    unsigned version;
    int status;

    d->content.len = 0;
    if (kv_command_peek_op(data, len) != KV_OP_COMPRESSED)
        return kv_command_decode(data, len, command_out) == DKV_OK ? DKV_OK : DKV_ECORRUPT;
    if (!kv_trailer_split(data, len, &trailer, &len, &version) || version != KV_COMMAND_VERSION_5)
        return DKV_ECORRUPT;
    status = decompressor_run(d, payload_of(data, len), KV_COMPRESSED_BYTES_MAX);
    if (status != DKV_OK)
        return status;
    /* The replica finds TICK and RESTORE by their op, so no frame may hide one. */
    if (kv_command_decode(d->content.data, d->content.len, command_out) != DKV_OK ||
        !may_be_compressed(command_out->op))
        return DKV_ECORRUPT;
    command_out->trailer.has_time = trailer.has_time;
    command_out->trailer.time_ms = trailer.time_ms;
    return DKV_OK;
}
