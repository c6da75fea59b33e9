/* Counts what each connection and each client holds of the limits that clients share.
 *
 * A pool is one such limit.  A holder is a connection.  A client is all holders with one address and
 * identity.  decision.h has the rules by which a holder gets more.
 *
 * A holder belongs to one thread, and so does a pool unless it is POOL_SHARED.  Nothing here fails. */
#ifndef OVERLOAD_POOL_H
#define OVERLOAD_POOL_H

#include <pthread.h>

#include "base/address.h"
#include "base/list.h"
#include "overload/decision.h"
#include "overload/kinds.h"
#include "overload/overload.h"

enum { POOL_IDENTITY_SIZE = 128 };

struct pool {
    enum pool_kind kind;
    bool is_shared;
    _Atomic uint64_t limit;
    _Atomic uint64_t allowance; /* So much of each holder is not counted. */

    /* A shared pool writes the counts below under its lock.  The atomic ones are read without it. */
    pthread_mutex_t lock;
    _Atomic uint64_t used;
    _Atomic uint64_t clients, holders; /* that count in `used` */
    struct list accounts;              /* of those clients */
    _Atomic(enum overload_verdict) last_wait;
    atomic_bool had_wait; /* since the last sweep */
    unsigned full_sweeps; /* in a row */
    _Atomic uint64_t sweep_due_us;
};

/* The initializer of `name`, a static pool for all threads. */
#define POOL_SHARED(name, its_kind)                                                                \
    {                                                                                              \
        .kind = (its_kind), .is_shared = true, .lock = PTHREAD_MUTEX_INITIALIZER,                  \
        .accounts = {&(name).accounts, &(name).accounts},                                          \
    }

struct pool_holder {
    struct overload_thread *thread;
    char address[ADDRESS_TEXT_SIZE], identity[POOL_IDENTITY_SIZE];
    struct pool_client *client;
    uint64_t held[POOL_KINDS];
    struct pool_account *accounts[POOL_KINDS]; /* of its client; NULL until needed */
    uint64_t in_flight[WORK_KINDS_IN_BYTES];
    enum overload_verdict last_waits[POOL_KINDS];
    size_t references;
    size_t lease_streams;
    struct pool *overdrawn; /* which let it connect before its identity was known, or NULL */
};

/* A pool of one thread.  It may be freed whenever nothing of it is held. */
void pool_init(struct pool *pool, enum pool_kind kind, uint64_t limit);

/* Gives one reference.  The holder holds nothing when the last is dropped. */
struct pool_holder *pool_holder_new(struct overload_thread *thread, const struct sockaddr *from);
void pool_holder_unref(struct pool_holder *holder);
/* An empty identity changes nothing.  False: its client has too many connections to use this one. */
bool pool_holder_identify(struct pool_holder *holder, struct dkv_slice identity);
/* Counts bytes in flight that no pool holds, such as those of a call that is running. */
void pool_holder_add_work(struct pool_holder *holder, enum pressure_work work, int64_t bytes);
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

/* Whether the holder may take so much more.  It takes nothing.  After a wait for memory, the
 * holder's thread has to retry (pressure_must_retry). */
bool pool_admits_request(struct pool *pool, struct pool_holder *holder,
                         const struct overload_request *request);

static inline bool pool_admits(struct pool *pool, struct pool_holder *holder, uint64_t amount)
{
    return pool_admits_request(pool, holder, &(struct overload_request){.amount = amount});
}

/* Whether a response of that length may pass long ones. */
static inline bool pool_is_short_response(const struct pool *pool, uint64_t len)
{
    enum { SHORT_RESPONSE_PART = 32 };

    return len <= pool->limit / SHORT_RESPONSE_PART;
}

/* Whether half of it is in use.  Optional work then stops, and slow readers time out. */
static inline bool pool_is_scarce(const struct pool *pool)
{
    return pool->used >= pool->limit / 2;
}

uint64_t pool_client_held(const struct pool *pool, const struct pool_holder *holder);
uint64_t pool_fair_share(const struct pool *pool);

/* Call it a few times a second.  It warns of a pool that stays full, and finds what its largest
 * client has to give up. */
void pool_sweep(struct pool *pool, uint64_t now_us);

#endif
