/* The limits that clients share, and the rule by which they do.
 *
 * A holder is a connection.  A client is all holders with one address and identity.  Anybody may fill
 * a pool.  Then only those who hold little get more, so that the largest waits or is refused.
 *
 * A holder belongs to one thread, and so does a pool unless it is_shared. */
#ifndef BASE_POOL_H
#define BASE_POOL_H

#include "base/address.h"

enum pool_kind {
    POOL_CONNECTIONS,
    POOL_ADDRESS,
    POOL_WAITING,
    POOL_WAITING_BODIES,
    POOL_STREAMS,
    POOL_STREAM_INPUT,
    POOL_WATCHES,
    POOL_REQUESTS, /* From here on it is work in progress, which ends or times out. */
    POOL_BODIES,
    POOL_ANSWERS,
    POOL_CALLS,
    POOL_MESSAGES,
    POOL_QUEUED,
    POOL_RESPONSES,
    POOL_KINDS
};

enum { POOL_IDENTITY_SIZE = 128, POOL_TEXT_SIZE = 320, POOL_OVERDRAFT_PART = 4 };

struct pool {
    enum pool_kind kind;
    bool is_shared;
    _Atomic uint64_t limit;
    _Atomic uint64_t allowance; /* So much of each holder is not counted. */

    /* The rest starts zeroed. */
    _Atomic uint64_t used;
    uint64_t clients, holders;        /* that count in `used` */
    unsigned refused, refused_before; /* clients, since the last sweep and the one before */
    unsigned full_sweeps;             /* in a row */
    _Atomic uint64_t sweep_due_us;
};

struct pool_holder {
    char address[ADDRESS_TEXT_SIZE], identity[POOL_IDENTITY_SIZE];
    uint64_t held[POOL_KINDS];
    struct pool_account *accounts[POOL_KINDS]; /* of its client; NULL until needed */
    size_t references;
    size_t lease_streams;
    struct pool *overdrawn; /* which let it connect before its identity was known, or NULL */
};

/* Gives one reference.  The holder holds nothing when the last is dropped. */
struct pool_holder *pool_holder_new(const struct sockaddr *from);
void pool_holder_unref(struct pool_holder *holder);
/* An empty identity changes nothing.  False: its client has too many connections to use this one. */
bool pool_holder_identify(struct pool_holder *holder, struct dkv_slice identity);
/* Whether it has work in progress or renews leases, and so is never closed for others. */
bool pool_holder_is_busy(const struct pool_holder *holder);
/* Whether to close it now, so that an overdrawn pool returns to its limit. */
bool pool_holder_must_close(const struct pool_holder *holder);

void pool_add(struct pool *pool, struct pool_holder *holder, int64_t amount);
/* Counts `amount` in place of *counted, and sets that. */
static inline void pool_set(struct pool *pool, struct pool_holder *holder, size_t *counted,
                            size_t amount)
{
    if (amount != *counted)
        pool_add(pool, holder, (int64_t)(amount - *counted));
    *counted = amount;
}

/* Whether the holder may take so much more.  Unless it holds little, `headroom` must stay free.  That
 * is the whole limit while others wait before it, and negative for work that must not wait. */
bool pool_admits(struct pool *pool, struct pool_holder *holder, uint64_t amount, int64_t headroom);
/* Whether so much exceeds the spare memory, and must wait for work in flight on any thread. */
bool pool_lacks_memory(const struct pool *pool, uint64_t amount);
/* The headroom with which short responses pass long ones. */
static inline int64_t pool_headroom(const struct pool *pool, uint64_t len)
{
    return len <= pool->limit / 32 ? -(int64_t)pool->limit / 8 : 0;
}

static inline bool pool_is_scarce(const struct pool *pool)
{
    return pool->used >= pool->limit / 2;
}

/* These two are not for shared pools. */
uint64_t pool_client_held(const struct pool *pool, const struct pool_holder *holder);
uint64_t pool_fair_share(const struct pool *pool);

/* Call it a few times a second.  It finds and logs the largest client of a pool that stays full. */
void pool_sweep(struct pool *pool, uint64_t now_us);
/* On any thread.  Writes a sentence for each pool that was full in the last seconds. */
void pool_describe_full(uint64_t now_us, size_t size, char *text_out);

#endif
