#include "kv/changes.h"

#include "base/assert.h"
#include "base/blob.h"
#include "base/codec.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "kv/changes_draft.h"
#include "kv/txn.h"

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
    key_len = get_u16(at + 8);
    change_out->writer =
        (struct kv_writer){.name.len = at[10], .kind = (enum kv_writer_kind)at[11]};
    old_len = get_u32(at + 12);
    new_len = get_u32(at + 16);
    at += CHANGE_HEADER_BYTES;
    change_out->key = (struct dkv_slice){at, key_len};
    at += key_len;
    change_out->has_old = read_record((struct dkv_slice){at, old_len}, &change_out->old_record);
    at += old_len;
    change_out->has_new = read_record((struct dkv_slice){at, new_len}, &change_out->new_record);
    change_out->writer.name.data = at + new_len;
    *offset += CHANGE_HEADER_BYTES + key_len + old_len + new_len + change_out->writer.name.len;
    return true;
}

void kv_changes_peek(const struct blob *changes, size_t offset, struct kv_change *change_out)
{
    const uint8_t *at = changes->bytes + HEADER_BYTES + offset;

    dkv_assert(HEADER_BYTES + offset < changes->len);
    change_out->revision = get_u64(at);
    change_out->key = (struct dkv_slice){at + CHANGE_HEADER_BYTES, get_u16(at + 8)};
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

size_t kv_draft_change_bytes(const struct kv_change *change)
{
    return CHANGE_HEADER_BYTES + change->key.len + old_size(change) + new_size(change) +
           change->writer.name.len;
}

static uint8_t *write_change(uint8_t *at, const struct kv_change *change)
{
    dkv_assert(change->key.len > 0 && (change->has_old || change->has_new));
    put_u64(at, change->revision);
    put_u16(at + 8, (uint16_t)change->key.len);
    at[10] = (uint8_t)change->writer.name.len;
    at[11] = (uint8_t)change->writer.kind;
    put_u32(at + 12, (uint32_t)old_size(change));
    put_u32(at + 16, (uint32_t)new_size(change));
    at += CHANGE_HEADER_BYTES;
    memcpy(at, change->key.data, change->key.len);
    at += change->key.len;
    /* A record of a draft is in its place already. */
    if (change->has_old &&
        change->old_record.value.data != at + kv_record_header_size(&change->old_record))
        (void)kv_record_encode(at, &change->old_record);
    at += old_size(change);
    if (change->has_new)
        at += kv_record_encode(at, &change->new_record).len;
    if (change->writer.name.len > 0)
        memcpy(at, change->writer.name.data, change->writer.name.len);
    return at + change->writer.name.len;
}

static struct blob *allocate(size_t len)
{
    return len <= UINT32_MAX ? blob_try((uint32_t)len) : NULL;
}

static void begin_in(struct blob *blob, struct kv_changes_encoder *encoder,
                     const struct kv_change *changes, size_t count)
{
    put_u64(blob->bytes, changes[0].revision);
    put_u64(blob->bytes + 8, changes[count - 1].revision);
    put_u64(blob->bytes + 16, count);
    *encoder = (struct kv_changes_encoder){.blob = blob, .len = HEADER_BYTES};
}

bool kv_changes_begin(struct kv_changes_encoder *encoder, const struct kv_change *changes,
                      size_t count)
{
    size_t len = HEADER_BYTES;
    struct blob *blob;

    dkv_assert(count > 0);
    for (size_t i = 0; i < count; i++)
        len += kv_draft_change_bytes(&changes[i]);
    blob = allocate(len);
    if (blob == NULL)
        return false;
    begin_in(blob, encoder, changes, count);
    return true;
}

/* The window counts only the length of a blob, so a draft returns the room that it has not used. */
static struct blob *shrink(struct blob *blob, size_t len)
{
    blob->len = (uint32_t)len;
    return xrealloc(blob, sizeof(*blob) + len);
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
    dkv_assert(encoder->len <= encoder->blob->len);
    if (encoder->len < encoder->blob->len)
        encoder->blob = shrink(encoder->blob, encoder->len);
    return true;
}

/* --- drafts --- */

/* The allocator reuses what the window has freed only below KV_CHANGE_BYTES_MAX.  A draft of that size
 * gets new pages, which the kernel has to clear. */
void kv_draft_open(struct kv_draft *draft, size_t earlier_bytes, size_t record_bytes,
                   size_t writer_len)
{
    uint64_t expected = (uint64_t)KV_CHANGE_KEYS_MAX * record_bytes;
    size_t bytes = min_u64(expected + expected / 4, KV_CHANGE_BYTES_MAX);

    dkv_assert(draft->blob == NULL);
    draft->len = HEADER_BYTES + earlier_bytes;
    draft->writer_len = writer_len;
    draft->blob =
        allocate(draft->len + bytes + KV_CHANGE_KEYS_MAX * (CHANGE_HEADER_BYTES + writer_len));
    if (draft->blob != NULL)
        mem_advise_huge(draft->blob->bytes, draft->blob->len);
}

void kv_draft_close(struct kv_draft *draft)
{
    blob_unref(draft->blob);
    *draft = (struct kv_draft){0};
}

bool kv_draft_add(struct kv_draft *draft, struct dkv_slice key, struct dkv_slice *stored)
{
    size_t offset = draft->len + CHANGE_HEADER_BYTES + key.len;

    if (draft->blob == NULL || stored->len == 0 || offset + stored->len > draft->blob->len)
        return false;
    stored->data = memcpy(draft->blob->bytes + offset, stored->data, stored->len);
    draft->len = offset + stored->len + draft->writer_len;
    return true;
}

/* Whether the changes fit, and those of their records that the draft has are in their places. */
static bool was_guessed(const struct kv_draft *draft, const struct kv_change *changes, size_t count)
{
    size_t len = HEADER_BYTES, placed = 0;

    for (size_t i = 0; i < count; len += kv_draft_change_bytes(&changes[i++])) {
        const struct kv_record *old = &changes[i].old_record;
        uintptr_t offset;

        if (!changes[i].has_old)
            continue;
        offset = (uintptr_t)old->value.data - (uintptr_t)draft->blob->bytes;
        if (offset > draft->len)
            continue;
        if (offset != len + CHANGE_HEADER_BYTES + changes[i].key.len + kv_record_header_size(old))
            return false;
        placed++;
    }
    return placed > 0 && len <= draft->blob->len;
}

bool kv_draft_begin(struct kv_draft *draft, struct kv_changes_encoder *encoder,
                    const struct kv_change *changes, size_t count)
{
    if (draft->blob == NULL || !was_guessed(draft, changes, count))
        return false;
    begin_in(draft->blob, encoder, changes, count);
    *draft = (struct kv_draft){0};
    return true;
}
