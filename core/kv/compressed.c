#include "kv/compressed.h"

static bool may_be_compressed(enum kv_op op)
{
    return op == KV_OP_PUT || op == KV_OP_TXN;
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
        !may_be_compressed(command_out->op) || d->content.data[0] > KV_COMMAND_VERSION_5)
        return DKV_ECORRUPT;
    command_out->trailer.has_time = trailer.has_time;
    command_out->trailer.time_ms = trailer.time_ms;
    return DKV_OK;
}
