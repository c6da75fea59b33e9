/* One generation of the overlay: what was applied and is not yet in LMDB, tombstones included.
 *
 * A generation is filled by the home thread while it is the current one and never changes again
 * once the committer has taken it.  Entries are immutable from the moment they are published and
 * live in an arena that is given up as a whole, so a pointer to an entry is good for as long as its
 * generation is referenced: overwriting a key adds an entry and turns the table's slot to it.
 *
 * Two ways in.  The hash table answers generation_find(); it may be read only under the gate of
 * gate.h, or when the generation is sealed.  The list that starts at `newest` runs backwards
 * through everything ever published and needs no lock at all: who has noted `newest` under the gate
 * and holds a reference sees exactly the state of that moment, whatever is applied later. */
#ifndef LMDB_OVERLAY_H
#define LMDB_OVERLAY_H

#include <endian.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <string.h>

#include "chunk.h"
#include "common/storage.h"
#include "dkv/storage.h"

struct entry {
    const struct entry *previous; /* published before this one, in the same generation */
    uint64_t hash;
    uint64_t sequence; /* grows with every mutation of the store */
    uint32_t value_len;
    uint16_t key_len;
    uint16_t kind;         /* DKV_PUT or DKV_DELETE */
    unsigned char bytes[]; /* key, value */
};

struct slot {
    uint64_t hash;
    const struct entry *entry;
};

struct generation {
    atomic_uint refs;
    atomic_bool is_scanned;          /* since the committer's last look; any reader sets it */
    atomic_size_t passed_tombstones; /* by scans */
    uint64_t index;                  /* the newest applied index in it */
    uint64_t born_ms;                /* when the first mutation came; 0 = none yet */
    uint64_t written_ms;             /* when the last one came */
    uint64_t looked_ms;              /* when the committer last thought of a new base run */
    size_t looked_count;             /* `count` at that time */
    struct slot *slots;
    size_t capacity;   /* a power of two, or 0 */
    size_t used;       /* distinct keys */
    size_t count;      /* published mutations */
    size_t bytes;      /* of memory, roughly */
    size_t live_bytes; /* of the newest puts, which a commit writes */
    const struct entry *newest;
    const struct entry *staged;           /* what generation_publish() will make visible */
    const struct run *runs, *staged_runs; /* order.h; they go with `newest` and `staged` */
    struct run *base;                     /* order.h; a reference, or NULL */
    size_t staged_count;
    size_t staged_bytes;
    struct slot *grown; /* the table that replaces `slots` once all are migrated */
    size_t grown_capacity;
    size_t migrated; /* The slots below this one are in `grown` too. */
    struct chunk *chunks;
};

/* A copy that is in no generation yet.  NULL: out of memory.  The pool may be NULL. */
struct entry *entry_new(struct chunk **chunks, struct chunk_pool *pool,
                        const struct dkv_mutation *mutation);

struct generation *generation_new(uint64_t index); /* NULL: out of memory; one reference */
struct generation *generation_ref(struct generation *generation);
void generation_unref(struct generation *generation); /* NULL is allowed */
/* Before the unref of a retired generation: its memory goes to the pool, unless it is being read. */
void generation_recycle(struct generation *generation, struct chunk_pool *pool);

/* Memory that staging these mutations will take, roughly. */
size_t generation_cost(const struct dkv_mutation *mutations, size_t count);

/* Copies the mutations where no reader finds them yet.  DKV_ENOMEM leaves the generation as it was.
 * Sequence numbers first_sequence, +1, ... are given in order.  The pool may be NULL. */
int generation_stage(struct generation *generation, struct chunk_pool *pool,
                     const uint64_t hash_key[2], uint64_t first_sequence,
                     const struct dkv_mutation *mutations, size_t count);

/* Makes what was staged visible, as the state after index.  Cannot fail. */
void generation_publish(struct generation *generation, uint64_t index);

/* A new one with the newest entry of each key of both, copied, as the state after the newer one.  Its sequence
 * numbers are first_sequence, +1, ..., one for each entry.  NULL: out of memory. */
struct generation *generation_join(const struct generation *older, const struct generation *newer,
                                   const uint64_t hash_key[2], uint64_t first_sequence);

/* The newest entry of the key, or NULL. */
const struct entry *generation_find(const struct generation *generation, uint64_t hash,
                                    struct dkv_slice key);

uint64_t key_hash(struct dkv_slice key, const uint64_t hash_key[2]); /* SipHash-1-3 */

static inline struct dkv_slice entry_key(const struct entry *entry)
{
    return (struct dkv_slice){entry->bytes, entry->key_len};
}

static inline struct dkv_slice entry_value(const struct entry *entry)
{
    return (struct dkv_slice){entry->bytes + entry->key_len, entry->value_len};
}

/* The first bytes of a key as a number that sorts like them. */
static inline uint64_t key_head(struct dkv_slice key)
{
    uint64_t head = 0;

    memcpy(&head, key.data, key.len < sizeof(head) ? key.len : sizeof(head));
    return be64toh(head);
}

#endif
