/* The machine's own state, as it stands beside the records in the storage.
 *
 *   u8 version (1) | 7 bytes of the data directory's id | u64 digest low | u64 digest high
 *   | u64 number of keys | cluster_id[16] | u64 term
 *
 * Version 2 goes on, and is written from the first command of version 3 on:
 *
 *   | u64 base | u64 clock | u64 compacted | u64 changed | u64 leases | u64 attachments | u64 receipts
 *
 * Version 3 has the same fields, and is written from the first command of version 4 on.  The bits
 * of `large` are added to that number.
 *
 * Version 7, again plus those bits, is written from the first command of version 5 on, and goes on:
 *
 *   | u64 time | u64 version_5_since | u64 has_time | u64 leap_from | u64 leap_to
 *   | u64 forgotten | u64 purged
 *
 * has_time is 3 with has_transactions.  Release 0.5 only compares it with 0.
 *
 * Version 11, plus those bits, has the same fields, and follows the first command of version 6.
 * Version 15, plus those bits, follows the first command of version 7, and goes on:
 *
 *   | u64 key_revision | u64 version_7_since_ms
 *
 * Version 19, plus those bits, has the same fields, and follows the first command of version 8.
 * Version 23, plus those bits, follows the first command of version 9, and goes on:
 *
 *   | u64 downtime | u64 the TTL clock at the readings | 8 readings as in kv/downtime.h, or zeros
 *   | u64 inline leases | u64 first deadline
 *
 * All is the same on every node but the id of the data directory, which tells a storage outside of it that was
 * left behind by an earlier node of the same name: its content is that of another log, whatever the indexes
 * say.  Little-endian. */
#ifndef KV_STATE_H
#define KV_STATE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/status.h"
#include "dkv/types.h"
#include "kv/downtime.h"
#include "kv/record.h"

enum {
    KV_STATE_BYTES = 56, /* of version 1 */
    KV_STATE_V2_BYTES = 112,
    KV_STATE_V15_BYTES = 184,
    KV_STATE_BYTES_MAX = 296
};

_Static_assert(KV_STATE_BYTES_MAX <= KV_STORED_VALUE_MIN, "every storage holds the state");

/* A user's key, or its value, beyond the default limits of release 0.3. */
enum { KV_LARGE_KEY = 1, KV_LARGE_VALUE = 2 };

static inline uint8_t kv_large_bits(size_t key_len, size_t value_len)
{
    return (key_len > 500 ? KV_LARGE_KEY : 0) | (value_len > 1 << 20 ? KV_LARGE_VALUE : 0);
}

/* What the state is after `index`, which the storage keeps by itself. */
struct kv_state {
    uint64_t index, term; /* of the last entry that was applied */
    struct kv_digest digest;
    uint64_t keys;

    bool is_v2;           /* all members read commands of version 3; without it the rest is 0 */
    bool needs_version_4; /* a command of that version was applied */
    uint8_t large;        /* KV_LARGE_*: what was put from that command on */
    uint64_t base;        /* revision minus index; only a restore raises it */
    uint64_t clock_ms;    /* the sum of all TICKs */
    uint64_t compacted;   /* the highest revision of a COMPACT, SOFT_COMPACT or PURGE */
    uint64_t forgotten;   /* the same without SOFT_COMPACT */
    uint64_t changed;     /* no key has changed, and no lease begun or ended, after this revision */
    uint64_t leases, attachments, receipts; /* numbers of records */

    bool needs_version_5; /* implies needs_version_4; without it the rest is 0 */
    uint64_t time_ms;     /* the last time in the log, since 1970; 0: none */
    bool has_time; /* The last command was made at that time, and not at an unknown later one. */
    bool has_transactions; /* A TXN was applied.  That is forgotten without has_time, and by 0.5. */
    /* The widest recent step between two times in the log.  A clock may have gone wrong there. */
    uint64_t leap_from_ms, leap_to_ms;
    uint64_t version_5_since; /* the revision of the first such command, or of the last restore */
    uint64_t purged;          /* the revision of the last PURGE; it outlasts a restore */
    bool needs_version_6;     /* Values may be compressed. */

    uint64_t version_7_since_ms; /* the clock at the first such command, and at least 1; 0: none */
    /* For etcd's headers: the last revision that changed a user's key, or a later one if a history
     * has lost that change.  It is 0 until the first ADVANCE. */
    uint64_t key_revision;
    bool needs_version_8; /* A command of that version was applied, so every member reads it. */
    bool needs_version_9; /* The same holds for version 9, which implies needs_version_8. */

    /* These are 0 without needs_version_9. */
    uint64_t downtime_ms; /* the time that clock_ms has not counted */
    struct kv_readings readings;
    uint64_t inline_leases; /* of `leases`; see kv_lease.key */
    /* No lease of the TTL clock has an earlier deadline.  If it is 0, there is no such lease. */
    uint64_t first_deadline_ms;

    /* Those of `leases` with KV_CLOCK_UNDECIDED.  It is not stored: a machine counts them. */
    uint64_t undecided_leases;

    /* Of keys and values.  It is not stored, so a machine counts the change since it was loaded. */
    int64_t record_bytes;
};

static inline uint64_t kv_state_revision(const struct kv_state *state)
{
    return state->base + state->index;
}

/* The clock of keys with a TTL, which also runs while the cluster is down. */
static inline uint64_t kv_state_ttl_clock_ms(const struct kv_state *state)
{
    return state->clock_ms + state->downtime_ms;
}

/* Whether a lease may exist that counts downtime. */
static inline bool kv_state_has_ttls(const struct kv_state *state)
{
    return state->first_deadline_ms != 0 || state->undecided_leases > 0;
}

/* No key expires before the TTL clock has passed this. */
static inline uint64_t kv_state_first_deadline_ms(const struct kv_state *state)
{
    if (state->needs_version_9 && state->undecided_leases > 0)
        return 0;
    return state->first_deadline_ms != 0 ? state->first_deadline_ms : UINT64_MAX;
}

/* The TTL clock, or 0 if no stored key can have expired. */
static inline uint64_t kv_state_expired_before(const struct kv_state *state)
{
    uint64_t clock_ms = kv_state_ttl_clock_ms(state);

    return kv_state_first_deadline_ms(state) < clock_ms ? clock_ms : 0;
}

/* The leases that every node keeps in memory. */
static inline uint64_t kv_state_loaded_leases(const struct kv_state *state)
{
    return state->leases - state->inline_leases;
}

/* About how many records the storage has.  An inline lease has a place in the queue. */
static inline uint64_t kv_state_records(const struct kv_state *state)
{
    return state->keys + state->leases + state->inline_leases + state->attachments +
           state->receipts;
}

/* Nothing has changed after this revision, so a new history window begins there. */
static inline uint64_t kv_state_floor(const struct kv_state *state)
{
    return state->is_v2 ? state->changed : kv_state_revision(state);
}

/* Where the content belongs. */
struct kv_home {
    uint8_t cluster_id[16];
    uint64_t directory; /* the random id of the data directory; 0: no matter which */
};

/* The state in 64 bits, for nodes to compare; never 0.  It is on the wire.  The fields of version 2
 * add nothing while they are 0, so that older nodes have the same mark. */
static inline uint64_t kv_state_mark(const struct kv_state *state)
{
    uint64_t mark = state->digest.low + state->digest.high + state->keys;
    const uint64_t fields[] = {state->base,   state->clock_ms,    state->compacted, state->changed,
                               state->leases, state->attachments, state->receipts};
    uint64_t mixed = 0;

    for (size_t i = 0; state->is_v2 && i < sizeof(fields) / sizeof(fields[0]); i++)
        mixed = (mixed + fields[i]) * 0x9e3779b97f4a7c15u;
    mark += mixed + state->purged + state->key_revision + state->version_7_since_ms +
            state->downtime_ms + state->first_deadline_ms;
    if (state->needs_version_5)
        mark += state->compacted - state->forgotten;
    return mark == 0 ? 1 : mark;
}

struct dkv_slice kv_state_key(void);
bool kv_state_is_at(struct dkv_slice key);

static inline size_t kv_state_size(const struct kv_state *state)
{
    if (state->needs_version_9)
        return KV_STATE_BYTES_MAX;
    if (state->needs_version_5)
        return KV_STATE_V15_BYTES - (state->version_7_since_ms == 0 ? 2 * sizeof(uint64_t) : 0);
    return state->is_v2 ? KV_STATE_V2_BYTES : KV_STATE_BYTES;
}

/* Writes kv_state_size() bytes. */
void kv_state_encode(uint8_t *to, const struct kv_state *state, const struct kv_home *home);
/* Leaves the index alone.  DKV_ENOTSUP: of a newer version; DKV_ECORRUPT: no state; STATUS_EFOREIGN: of another
 * cluster; KV_EELSEWHERE: of another data directory. */
int kv_state_decode(struct dkv_slice value, const struct kv_home *home, struct kv_state *state_out);
/* Makes a state that another node has encoded, in its snapshot, that of this directory. */
void kv_state_move(uint8_t *bytes, uint64_t directory);

/* A record's part in record_bytes.  The key lacks its name-space byte, which counts too. */
static inline int64_t kv_record_bytes(struct dkv_slice key, size_t stored_len)
{
    return (int64_t)(1 + key.len + stored_len);
}

/* Adds a stored record to the digest, the bytes, the first deadline, and the numbers of keys, leases,
 * attachments and receipts.  The key has its name-space byte.  DKV_ECORRUPT: it is one of the
 * machine's own records, and is malformed. */
int kv_state_add(struct kv_state *sum, struct dkv_slice stored_key, struct dkv_slice stored);
bool kv_state_has_counts(const struct kv_state *state, const struct kv_state *counts);

#endif
