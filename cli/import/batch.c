#include "cli/import/batch.h"

#include <inttypes.h>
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

static void begin_member(struct batch *batch, const char *list)
{
    dkv_assert(batch->count < BATCH_RECORDS_MAX);
    if (batch->count == 0) {
        buf_addf(&batch->body, "{\"%s\":[", list);
        return;
    }
    batch->body.len -= strlen("]}");
    buf_add_u8(&batch->body, ',');
}

static void add_put(struct batch *batch, const char *list, struct dkv_slice key,
                    struct dkv_slice value, uint64_t ttl_ms)
{
    begin_member(batch, list);
    add_field(&batch->body, "{\"put\":{\"key", key);
    add_field(&batch->body, "\",\"value", value);
    if (ttl_ms != 0)
        buf_addf(&batch->body, "\",\"ttl\":\"%" PRIu64 "ms", ttl_ms);
    buf_add_text(&batch->body, "\"}}]}");
}

void batch_add(struct batch *batch, uint64_t hash, struct dkv_slice key, struct dkv_slice value,
               uint64_t ttl_ms)
{
    add_put(batch, "then", key, value, ttl_ms);
    batch_add_hash(batch, hash);
}

void batch_add_trial(struct batch *batch, struct dkv_slice key, struct dkv_slice value)
{
    add_put(batch, "else", key, value, 0);
    batch->count++;
}

void batch_add_condition(struct batch *batch, struct dkv_slice key, const char *test)
{
    begin_member(batch, "if");
    add_field(&batch->body, "{\"key", key);
    buf_addf(&batch->body, "\",%s}]}", test);
    batch->count++;
}
