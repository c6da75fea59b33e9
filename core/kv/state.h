/* The machine's own state, as it stands beside the records in the storage.
 *
 *   u8 version (1) | 7 bytes of the data directory's id | u64 digest low | u64 digest high
 *   | u64 number of keys | cluster_id[16] | u64 term
 *
 * All is the same on every node but the id of the data directory, which tells a storage outside of it that was
 * left behind by an earlier node of the same name: its content is that of another log, whatever the indexes
 * say.  Little-endian. */
#ifndef KV_STATE_H
#define KV_STATE_H

#include <stdbool.h>
#include <stdint.h>

#include "dkv/types.h"
#include "kv/record.h"

enum { KV_STATE_BYTES = 56 };

/* What the state is after `index`, which the storage keeps by itself. */
struct kv_state {
    uint64_t index, term; /* of the last entry that was applied */
    struct kv_digest digest;
    uint64_t keys;
};

/* Where the content belongs. */
struct kv_home {
    uint8_t cluster_id[16];
    uint64_t directory; /* the random id of the data directory; 0: no matter which */
};

/* The digest and the number of keys in 64 bits, for nodes to compare; never 0.  It is on the wire. */
static inline uint64_t kv_state_mark(const struct kv_state *state)
{
    uint64_t mark = state->digest.low + state->digest.high + state->keys;

    return mark == 0 ? 1 : mark;
}

struct dkv_slice kv_state_key(void);
bool kv_state_is_at(struct dkv_slice key);

void kv_state_encode(uint8_t *to, const struct kv_state *state, const struct kv_home *home);
/* Leaves the index alone.  DKV_ENOTSUP: of a newer version; DKV_ECORRUPT: no state; STATUS_EFOREIGN: of another
 * cluster; KV_EELSEWHERE: of another data directory. */
int kv_state_decode(struct dkv_slice value, const struct kv_home *home, struct kv_state *state_out);
/* Makes a state that another node has encoded, in its snapshot, that of this directory. */
void kv_state_move(uint8_t *bytes, uint64_t directory);

enum { KV_EELSEWHERE = -2203 };

#endif
