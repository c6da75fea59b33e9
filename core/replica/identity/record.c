#include "replica/identity/record.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"

enum { FLAG_CONFIRMED = 1, FLAG_FENCED = 2, FLAG_FROM_BACKUP = 8, LENGTH_BYTES = 2 };
enum { ORIGIN_BYTES = 25, CLAIM_BYTES = 24 };

static size_t former_bytes(const struct former_member *former)
{
    return LENGTH_BYTES + strlen(former->name) + LENGTH_BYTES + strlen(former->address) + 1;
}

static void encode_former(struct buf *to, const struct cluster_record *record, size_t room)
{
    uint32_t first = record->former_count;

    for (; first > 0 && former_bytes(&record->former[first - 1]) <= room; first--)
        room -= former_bytes(&record->former[first - 1]);
    buf_add_u16(to, (uint16_t)(record->former_count - first));
    for (uint32_t i = first; i < record->former_count; i++) {
        buf_add_string(to, record->former[i].name);
        buf_add_string(to, record->former[i].address);
        buf_add_u8(to, record->former[i].is_called);
    }
}

/* It comes last, where release 0.3 ignores it, and only if it is set. Release 0.4 ignores the
 * claim. */
static void encode_origin(struct buf *to, const struct cluster_origin *origin)
{
    static const uint8_t none[sizeof(origin->parent)];

    if (!origin->awaits_base && origin->claim == 0 &&
        memcmp(origin->parent, none, sizeof(none)) == 0)
        return;
    buf_add(to, origin->parent, sizeof(origin->parent));
    buf_add_u64(to, origin->parent_index);
    buf_add_u8(to, origin->awaits_base);
    buf_add_u64(to, origin->claim);
    buf_add_u64(to, origin->nonce);
    buf_add_u64(to, origin->branch);
}

static void decode_origin(struct decoder *d, struct cluster_origin *origin)
{
    if (decoder_left(d) < ORIGIN_BYTES)
        return;
    put_u64(origin->parent, decoder_u64(d));
    put_u64(origin->parent + 8, decoder_u64(d));
    origin->parent_index = decoder_u64(d);
    origin->awaits_base = decoder_u8(d) != 0;
    if (decoder_left(d) < CLAIM_BYTES)
        return;
    origin->claim = decoder_u64(d);
    origin->nonce = decoder_u64(d);
    origin->branch = decoder_u64(d);
}

void cluster_record_encode(struct buf *to, const struct cluster_record *record)
{
    dkv_assert(cluster_identity_is_set(&record->identity));
    buf_reset(to);
    cluster_identity_encode(to, &record->identity);
    buf_add_u8(to, (uint8_t)((record->is_confirmed ? FLAG_CONFIRMED : 0) |
                             (record->is_from_backup ? FLAG_FROM_BACKUP : 0) |
                             (record->fence.is_set ? FLAG_FENCED : 0)));
    buf_add_u32(to, record->fences_lifted);
    if (record->fence.is_set) {
        cluster_identity_encode(to, &record->fence.rival);
        buf_add_string(to, record->fence.node);
    }
    encode_former(to, record,
                  RAFT_CONTEXT_MAX - to->len - LENGTH_BYTES - ORIGIN_BYTES - CLAIM_BYTES);
    encode_origin(to, &record->origin);
    dkv_assert(to->len <= RAFT_CONTEXT_MAX);
}

bool cluster_record_decode(const uint8_t *data, size_t len, struct cluster_record *record_out)
{
    struct cluster_record *record = record_out;
    struct decoder d;
    uint8_t flags;

    memset(record, 0, sizeof(*record));
    if (len == 0)
        return true;
    d = decoder_of(data, len);
    cluster_identity_decode(&d, &record->identity);
    flags = decoder_u8(&d);
    record->is_confirmed = (flags & FLAG_CONFIRMED) != 0;
    record->is_from_backup = (flags & FLAG_FROM_BACKUP) != 0;
    record->fence.is_set = (flags & FLAG_FENCED) != 0;
    record->fences_lifted = decoder_u32(&d);
    if (record->fence.is_set) {
        cluster_identity_decode(&d, &record->fence.rival);
        (void)decoder_string(&d, record->fence.node, sizeof(record->fence.node));
    }
    record->former_count = decoder_u16(&d);
    for (uint32_t i = 0; i < record->former_count && i < FORMER_MEMBERS_MAX; i++) {
        (void)decoder_string(&d, record->former[i].name, sizeof(record->former[i].name));
        (void)decoder_string(&d, record->former[i].address, sizeof(record->former[i].address));
        record->former[i].is_called = decoder_u8(&d) != 0;
    }
    decode_origin(&d, &record->origin);
    if (!d.failed && record->former_count <= FORMER_MEMBERS_MAX &&
        cluster_identity_is_set(&record->identity))
        return true;
    memset(record, 0, sizeof(*record));
    return false;
}

void cluster_record_add_former(struct cluster_record *record, const char *name, const char *address,
                               bool is_called)
{
    struct former_member *former = record->former;
    uint32_t at = 0;

    while (at < record->former_count && strcmp(former[at].name, name) != 0)
        at++;
    if (at == FORMER_MEMBERS_MAX)
        at = 0;
    if (at < record->former_count) {
        record->former_count--;
        memmove(&former[at], &former[at + 1], (record->former_count - at) * sizeof(*former));
    }
    dkv_assert(record->former_count < FORMER_MEMBERS_MAX);
    former += record->former_count++;
    (void)snprintf(former->name, sizeof(former->name), "%s", name);
    (void)snprintf(former->address, sizeof(former->address), "%s", address);
    former->is_called = is_called;
}
