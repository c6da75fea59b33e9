#include "kv/state.h"

#include <string.h>

#include "base/assert.h"
#include "base/codec.h"
#include "kv/lease.h"
#include "kv/receipt.h"

/* The first versions of the states that need commands of version 4 to 9. */
enum { NEEDS_4 = 3, NEEDS_5 = 7, NEEDS_6 = 11, NEEDS_7 = 15, NEEDS_8 = 19, NEEDS_9 = 23 };

enum { LARGE_BITS = KV_LARGE_KEY | KV_LARGE_VALUE, TIME_AND_TRANSACTIONS = 3 };

static const uint8_t KEY[] = {KV_SPACE_META, 's', 't', 'a', 't', 'e'};

struct dkv_slice kv_state_key(void)
{
    return (struct dkv_slice){KEY, sizeof(KEY)};
}

bool kv_state_is_at(struct dkv_slice key)
{
    return key.len == sizeof(KEY) && memcmp(key.data, KEY, sizeof(KEY)) == 0;
}

void kv_state_move(uint8_t *bytes, uint64_t directory)
{
    put_u64(bytes, bytes[0] | directory << 8);
}

static void encode_v23(uint8_t *to, const struct kv_state *state)
{
    memset(to + KV_STATE_V15_BYTES, 0, KV_STATE_BYTES_MAX - KV_STATE_V15_BYTES);
    put_u64(to + 184, state->downtime_ms);
    put_u64(to + 192, state->readings.ttl_clock_ms);
    kv_readings_encode(to + 200, &state->readings);
    put_u64(to + 280, state->inline_leases);
    put_u64(to + 288, state->first_deadline_ms);
}

void kv_state_encode(uint8_t *to, const struct kv_state *state, const struct kv_home *home)
{
    dkv_assert(state->is_v2 || !state->needs_version_4);
    dkv_assert(state->needs_version_4 || !state->needs_version_5);
    dkv_assert(state->needs_version_5 || !state->needs_version_6);
    dkv_assert(state->needs_version_6 || state->version_7_since_ms == 0);
    dkv_assert(state->version_7_since_ms != 0 || !state->needs_version_8);
    dkv_assert(state->needs_version_8 || !state->needs_version_9);
    to[0] = (uint8_t)(1 + state->is_v2);
    if (state->needs_version_8)
        to[0] = (uint8_t)((state->needs_version_9 ? NEEDS_9 : NEEDS_8) + state->large);
    else if (state->needs_version_6)
        to[0] = (uint8_t)((state->version_7_since_ms != 0 ? NEEDS_7 : NEEDS_6) + state->large);
    else if (state->needs_version_4)
        to[0] = (uint8_t)((state->needs_version_5 ? NEEDS_5 : NEEDS_4) + state->large);
    kv_state_move(to, home->directory);
    put_u64(to + 8, state->digest.low);
    put_u64(to + 16, state->digest.high);
    put_u64(to + 24, state->keys);
    memcpy(to + 32, home->cluster_id, sizeof(home->cluster_id));
    put_u64(to + 48, state->term);
    if (!state->is_v2)
        return;
    put_u64(to + 56, state->base);
    put_u64(to + 64, state->clock_ms);
    put_u64(to + 72, state->compacted);
    put_u64(to + 80, state->changed);
    put_u64(to + 88, state->leases);
    put_u64(to + 96, state->attachments);
    put_u64(to + 104, state->receipts);
    if (!state->needs_version_5)
        return;
    put_u64(to + 112, state->time_ms);
    put_u64(to + 120, state->version_5_since);
    put_u64(to + 128,
            state->has_time && state->has_transactions ? TIME_AND_TRANSACTIONS : state->has_time);
    put_u64(to + 136, state->leap_from_ms);
    put_u64(to + 144, state->leap_to_ms);
    put_u64(to + 152, state->forgotten);
    put_u64(to + 160, state->purged);
    if (state->version_7_since_ms == 0)
        return;
    put_u64(to + 168, state->key_revision);
    put_u64(to + 176, state->version_7_since_ms);
    if (state->needs_version_9)
        encode_v23(to, state);
}

/* Zero: it was stored before there was an id, or by a test that does not care. */
static bool is_elsewhere(const uint8_t *at, const struct kv_home *home)
{
    uint64_t stored = get_u64(at) >> 8, own = home->directory << 8 >> 8;

    return stored != 0 && own != 0 && stored != own;
}

/* The decoder gives zeros beyond the end of a state of version 1. */
static void decode_v2(struct dkv_slice value, struct kv_state *state_out)
{
    struct decoder d =
        decoder_of((const uint8_t *)value.data + KV_STATE_BYTES, value.len - KV_STATE_BYTES);
    uint64_t has_time;

    state_out->is_v2 = value.len > KV_STATE_BYTES;
    state_out->base = decoder_u64(&d);
    state_out->clock_ms = decoder_u64(&d);
    state_out->compacted = decoder_u64(&d);
    state_out->changed = decoder_u64(&d);
    state_out->leases = decoder_u64(&d);
    state_out->attachments = decoder_u64(&d);
    state_out->receipts = decoder_u64(&d);
    state_out->time_ms = decoder_u64(&d);
    state_out->version_5_since = decoder_u64(&d);
    has_time = decoder_u64(&d);
    state_out->has_time = has_time != 0;
    state_out->has_transactions = has_time == TIME_AND_TRANSACTIONS;
    state_out->leap_from_ms = decoder_u64(&d);
    state_out->leap_to_ms = decoder_u64(&d);
    state_out->forgotten = state_out->needs_version_5 ? decoder_u64(&d) : state_out->compacted;
    state_out->purged = decoder_u64(&d);
    state_out->key_revision = decoder_u64(&d);
    state_out->version_7_since_ms = decoder_u64(&d);
    state_out->downtime_ms = decoder_u64(&d);
    state_out->readings.ttl_clock_ms = decoder_u64(&d);
    kv_readings_decode(&d, &state_out->readings);
    state_out->inline_leases = decoder_u64(&d);
    state_out->first_deadline_ms = decoder_u64(&d);
}

static size_t size_of_version(uint8_t version)
{
    return kv_state_size(&(struct kv_state){.is_v2 = version > 1,
                                            .needs_version_5 = version >= NEEDS_5,
                                            .version_7_since_ms = version >= NEEDS_7,
                                            .needs_version_9 = version >= NEEDS_9});
}

int kv_state_decode(struct dkv_slice value, const struct kv_home *home, struct kv_state *state_out)
{
    const uint8_t *at = value.data;

    if (value.len > 0 && (at[0] < 1 || at[0] > NEEDS_9 + LARGE_BITS))
        return DKV_ENOTSUP;
    if (value.len == 0 || value.len != size_of_version(at[0]))
        return DKV_ECORRUPT;
    if (memcmp(at + 32, home->cluster_id, sizeof(home->cluster_id)) != 0)
        return STATUS_EFOREIGN;
    state_out->digest.low = get_u64(at + 8);
    state_out->digest.high = get_u64(at + 16);
    state_out->keys = get_u64(at + 24);
    state_out->term = get_u64(at + 48);
    state_out->needs_version_4 = at[0] >= NEEDS_4;
    state_out->needs_version_5 = at[0] >= NEEDS_5;
    state_out->needs_version_6 = at[0] >= NEEDS_6;
    state_out->needs_version_8 = at[0] >= NEEDS_8;
    state_out->needs_version_9 = at[0] >= NEEDS_9;
    state_out->large = at[0] >= NEEDS_4 ? (uint8_t)((at[0] - NEEDS_4) & LARGE_BITS) : 0;
    decode_v2(value, state_out);
    return is_elsewhere(at, home) ? KV_EELSEWHERE : DKV_OK;
}

static int count_lease(struct kv_state *counts, struct dkv_slice own_key, struct dkv_slice value)
{
    struct kv_lease lease;

    counts->leases++;
    if (kv_lease_decode(own_key, value, &lease) != DKV_OK)
        return DKV_ECORRUPT;
    counts->inline_leases += lease.key.len > 0;
    counts->undecided_leases += lease.clock == KV_CLOCK_UNDECIDED;
    if (lease.clock == KV_CLOCK_TTL &&
        (counts->first_deadline_ms == 0 || lease.deadline_ms < counts->first_deadline_ms))
        counts->first_deadline_ms = lease.deadline_ms;
    return DKV_OK;
}

static int count_own(struct kv_state *counts, struct dkv_slice own_key, struct dkv_slice stored)
{
    struct kv_record record;
    struct kv_queued queued;
    struct kv_attachment attachment;
    struct kv_receipt receipt;

    /* The decoders below refuse an empty value. */
    if (kv_record_decode(stored, &record) != DKV_OK)
        record.value = (struct dkv_slice){NULL, 0};
    if (kv_key_has_own_prefix(own_key, KV_LEASE_PREFIX))
        return count_lease(counts, own_key, record.value);
    if (kv_key_has_own_prefix(own_key, KV_QUEUE_PREFIX))
        return kv_queue_decode(own_key, record.value, &queued);
    if (kv_key_has_own_prefix(own_key, KV_ATTACHMENT_PREFIX)) {
        counts->attachments++;
        return kv_attachment_decode(own_key, record.value, &attachment);
    }
    if (kv_key_has_own_prefix(own_key, KV_RECEIPT_PREFIX)) {
        counts->receipts++;
        return kv_receipt_decode(own_key, record.value, &receipt);
    }
    return DKV_OK;
}

int kv_state_add(struct kv_state *sum, struct dkv_slice stored_key, struct dkv_slice stored)
{
    const uint8_t *space = stored_key.data;
    struct dkv_slice key = {space + 1, stored_key.len - 1};

    if (!kv_space_is_replicated(*space))
        return DKV_OK;
    kv_digest_add(&sum->digest, kv_digest_of(key, stored));
    sum->record_bytes += kv_record_bytes(key, stored.len);
    sum->keys += *space == KV_SPACE_USER;
    return *space == KV_SPACE_OWN ? count_own(sum, key, stored) : DKV_OK;
}

bool kv_state_has_counts(const struct kv_state *state, const struct kv_state *counts)
{
    return state->leases == counts->leases && state->attachments == counts->attachments &&
           state->receipts == counts->receipts && state->inline_leases == counts->inline_leases;
}
