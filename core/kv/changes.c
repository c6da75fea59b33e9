#include "kv/changes.h"

#include "base/assert.h"
#include "base/blob.h"
#include "base/codec.h"

enum { HEADER_BYTES = 24, CHANGE_HEADER_BYTES = 20 };

uint64_t kv_changes_first(const struct blob *changes)
{
    return get_u64(changes->bytes);
}

uint64_t kv_changes_last(const struct blob *changes)
{
    return get_u64(changes->bytes + 8);
}

size_t kv_changes_count(const struct blob *changes)
{
    return (size_t)get_u64(changes->bytes + 16);
}

static bool read_record(struct dkv_slice stored, struct kv_record *record_out)
{
    int status;

    *record_out = (struct kv_record){0};
    if (stored.len == 0)
        return false;
    status = kv_record_decode(stored, record_out);
    dkv_assert(status == DKV_OK);
    return true;
}

bool kv_changes_next(const struct blob *changes, size_t *offset, struct kv_change *change_out)
{
    const uint8_t *at;
    size_t key_len, old_len, new_len;

    dkv_assert(HEADER_BYTES + *offset <= changes->len);
    if (HEADER_BYTES + *offset == changes->len)
        return false;
    at = changes->bytes + HEADER_BYTES + *offset;
    change_out->revision = get_u64(at);
    key_len = get_u32(at + 8);
    old_len = get_u32(at + 12);
    new_len = get_u32(at + 16);
    at += CHANGE_HEADER_BYTES;
    change_out->key = (struct dkv_slice){at, key_len};
    at += key_len;
    change_out->has_old = read_record((struct dkv_slice){at, old_len}, &change_out->old_record);
    at += old_len;
    change_out->has_new = read_record((struct dkv_slice){at, new_len}, &change_out->new_record);
    *offset += CHANGE_HEADER_BYTES + key_len + old_len + new_len;
    return true;
}

void kv_changes_peek(const struct blob *changes, size_t offset, struct kv_change *change_out)
{
    const uint8_t *at = changes->bytes + HEADER_BYTES + offset;

    dkv_assert(HEADER_BYTES + offset < changes->len);
    change_out->revision = get_u64(at);
    change_out->key = (struct dkv_slice){at + CHANGE_HEADER_BYTES, get_u32(at + 8)};
    change_out->has_old = get_u32(at + 12) > 0;
    change_out->has_new = get_u32(at + 16) > 0;
}

void kv_changes_prefetch(const struct blob *changes, size_t offset)
{
    const uint8_t *at = changes->bytes + HEADER_BYTES + offset;

    __builtin_prefetch(changes);
    __builtin_prefetch(at);
    __builtin_prefetch(at + CHANGE_HEADER_BYTES);
}

static size_t old_size(const struct kv_change *change)
{
    return change->has_old ? kv_record_size(&change->old_record) : 0;
}

static size_t new_size(const struct kv_change *change)
{
    return change->has_new ? kv_record_size(&change->new_record) : 0;
}

static uint8_t *write_change(uint8_t *at, const struct kv_change *change)
{
    dkv_assert(change->key.len > 0 && (change->has_old || change->has_new));
    put_u64(at, change->revision);
    put_u32(at + 8, (uint32_t)change->key.len);
    put_u32(at + 12, (uint32_t)old_size(change));
    put_u32(at + 16, (uint32_t)new_size(change));
    at += CHANGE_HEADER_BYTES;
    memcpy(at, change->key.data, change->key.len);
    at += change->key.len;
    if (change->has_old)
        at += kv_record_encode(at, &change->old_record).len;
    if (change->has_new)
        at += kv_record_encode(at, &change->new_record).len;
    return at;
}

bool kv_changes_begin(struct kv_changes_encoder *encoder, const struct kv_change *changes,
                      size_t count)
{
    size_t len = HEADER_BYTES;
    struct blob *blob;

    dkv_assert(count > 0);
    for (size_t i = 0; i < count; i++)
        len += CHANGE_HEADER_BYTES + changes[i].key.len + old_size(&changes[i]) +
               new_size(&changes[i]);
    blob = len <= UINT32_MAX ? blob_try((uint32_t)len) : NULL;
    if (blob == NULL)
        return false;
    put_u64(blob->bytes, changes[0].revision);
    put_u64(blob->bytes + 8, changes[count - 1].revision);
    put_u64(blob->bytes + 16, count);
    *encoder = (struct kv_changes_encoder){.blob = blob, .len = HEADER_BYTES};
    return true;
}

bool kv_changes_encode(struct kv_changes_encoder *encoder, const struct kv_change *changes,
                       struct budget *budget)
{
    for (size_t count = kv_changes_count(encoder->blob); encoder->count < count; encoder->count++) {
        uint8_t *at = encoder->blob->bytes + encoder->len;
        size_t len;

        if (budget_is_spent(budget))
            return false;
        len = (size_t)(write_change(at, &changes[encoder->count]) - at);
        encoder->len += len;
        budget_spend(budget, len);
    }
    dkv_assert(encoder->len == encoder->blob->len);
    return true;
}
