#include "cli/import/batch.h"

#include <string.h>
#include <xxhash.h>

#include "base/text.h"
#include "base/assert.h"

void batch_reset(struct batch *batch)
{
    buf_reset(&batch->body);
    batch->count = 0;
    memset(batch->hashes, 0, sizeof(batch->hashes));
}

uint64_t batch_hash(struct dkv_slice key)
{
    return XXH3_64bits(key.data, key.len) | UINT64_C(1) << 63;
}

static size_t slot_of(const struct batch *batch, uint64_t hash)
{
    size_t slot = hash % BATCH_SLOTS;

    dkv_assert(hash != 0);
    while (batch->hashes[slot] != 0 && batch->hashes[slot] != hash)
        slot = (slot + 1) % BATCH_SLOTS;
    return slot;
}

bool batch_has(const struct batch *batch, uint64_t hash)
{
    return batch->hashes[slot_of(batch, hash)] == hash;
}

void batch_add_hash(struct batch *batch, uint64_t hash)
{
    dkv_assert(batch->count < BATCH_RECORDS_MAX);
    batch->hashes[slot_of(batch, hash)] = hash;
    batch->count++;
}

/* Whatever would need an escape goes as base64, which bounds the size of the body. */
static void add_field(struct buf *to, const char *name, struct dkv_slice bytes)
{
    const uint8_t *data = bytes.data;
    bool is_plain = true;

    for (size_t i = 0; i < bytes.len && is_plain; i++)
        is_plain = data[i] >= 0x20 && data[i] < 0x7f && data[i] != '"' && data[i] != '\\';
    buf_add_text(to, name);
    buf_add_text(to, is_plain ? "\":\"" : "_b64\":\"");
    if (is_plain)
        buf_add(to, bytes.data, bytes.len);
    else
        text_add_base64(to, bytes.data, bytes.len);
}

void batch_add(struct batch *batch, uint64_t hash, struct dkv_slice key, struct dkv_slice value)
{
    struct buf *body = &batch->body;

    if (batch->count > 0)
        body->len -= strlen("]}");
    buf_add_text(body, batch->count == 0 ? "{\"then\":[" : ",");
    add_field(body, "{\"put\":{\"key", key);
    add_field(body, "\",\"value", value);
    buf_add_text(body, "\"}}]}");
    batch_add_hash(batch, hash);
}
