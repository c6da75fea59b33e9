/* What the files of the cache share: the store over the inner one, and why a reader never sees an old
 * value.
 *
 * The inner store has everything, so an entry may go at any time, and what is missing is asked for there.
 * A get() may be answered from the cache only with what the inner store would have answered at some moment
 * during the call.  For that each batch goes through three steps, all on the home thread:
 *
 *   1. Before the inner apply() the keys of the batch are closed: their entries are not shown, and their
 *      guards are odd.
 *   2. The inner apply().  Whoever reads one of these keys now, or while it is pending, is answered by the
 *      inner store, which decides from when on the batch is seen, as a whole.
 *   3. After it has succeeded the entries get the new values and the keys are opened.  From then on
 *      everybody who reads sees the batch, from the inner store as well as from here.
 *
 * So between the moment when a batch is visible in the inner store and the end of step 3 no key of it is
 * answered from the cache.  Therefore nobody who has seen one key of the batch finds another one without
 * it.
 *
 * A get() that misses notes the guard of its key before it asks the inner store (shard.h).  Its answer is
 * kept only if the guard is still the same and even.  Then no batch with this key was between step 1 and
 * the end of step 3 at any time since the read began, so the answer is also what the inner store would say
 * now.  An answer from before a batch, or from the middle of one, is given to the reader, who may see it,
 * but not to the cache.
 *
 * When the inner apply() fails, nothing has changed, and the keys are opened as they were.  After
 * DKV_EUNCERTAIN, and after any failure that came later than the call, the batch may be there or not, or
 * even arrive in a moment: its entries go and its guards stay odd until another batch has succeeded, which
 * the inner store allows only when this is settled.  The same holds for restore_commit(), for which
 * everything is emptied and all guards are closed.
 *
 * A batch that the store has already (index at or below the applied one) is answered DKV_OK and changes
 * nothing, so its values must not come into the cache either: it is passed on and that is all.
 *
 * After DKV_ELOST or DKV_ECORRUPT from any inner call the cache is out of use, until the daemon opens the
 * store again. */
#ifndef CACHE_STORE_H
#define CACHE_STORE_H

#include <stdatomic.h>

#include "dkv/wrap.h"
#include "common/siphash.h"
#include "shard.h"

struct cache_options {
    uint64_t size, expire_after_write_ms, expire_after_access_ms;
};

struct cache_store {
    struct dkv_wrap_store wrap;
    const struct dkv_host *host;
    struct shard *shards;
    size_t shards_count; /* a power of two */
    uint64_t secret[2];  /* of the hash */
    bool has_expiry;
    atomic_bool is_out_of_use;

    /* Home thread, or the one that restores in its place. */
    uint64_t applied; /* by the inner store; only if is_applied_known */
    bool is_applied_known;
    bool is_uncertain;                    /* whether the last batch or restore is there */
    bool is_repeated;                     /* the batch under way: the store has it already */
    struct dkv_apply inner_apply, *apply; /* what the inner store gets, and what it is for */
    struct dkv_index inner_sync, *sync;
};

/* Where a key belongs. */
struct place {
    struct shard *shard;
    uint32_t hash;
};

static inline struct cache_store *cache_of(struct dkv_store *base)
{
    return (struct cache_store *)base;
}

static inline struct place cache_place(const struct cache_store *s, struct dkv_slice key)
{
    uint64_t hash = siphash13(key.data, key.len, s->secret);

    return (struct place){&s->shards[hash >> 32 & (s->shards_count - 1)], (uint32_t)hash};
}

/* In ticks.  Only entries that expire need the clock. */
static inline uint32_t cache_now(const struct cache_store *s)
{
    return s->has_expiry ? (uint32_t)(s->host->now_ms(s->host->ctx) / TICK_MS) : 0;
}

/* Every answer of the inner store comes through here. */
static inline int cache_heard(struct cache_store *s, int status)
{
    if (status == DKV_ELOST || status == DKV_ECORRUPT)
        atomic_store(&s->is_out_of_use, true);
    return status;
}

/* read.c */
int cache_reader_open(struct dkv_store *base, struct event_base *loop,
                      struct dkv_reader **reader_out, struct dkv_error *err);
void cache_reader_close(struct dkv_reader *base);
int cache_get(struct dkv_reader *base, struct dkv_get *get);
int cache_scan(struct dkv_reader *base, struct dkv_scan *scan);
int cache_scan_keys(struct dkv_reader *base, struct dkv_scan *scan);
int cache_scan_reverse(struct dkv_reader *base, struct dkv_scan *scan);
int cache_scan_keys_reverse(struct dkv_reader *base, struct dkv_scan *scan);
int cache_summary(struct dkv_reader *base, struct dkv_summary *summary);

/* write.c */
int cache_apply(struct dkv_store *base, struct dkv_apply *apply);
int cache_sync(struct dkv_store *base, struct dkv_index *sync);
int cache_restore_commit(struct dkv_restore *base, struct dkv_op *op);

#endif
