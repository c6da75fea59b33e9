/* Private to core/overload: the state of a node, and the records of its clients. */
#ifndef OVERLOAD_PRIVATE_H
#define OVERLOAD_PRIVATE_H

#include "base/log.h"
#include "overload/warning.h"

struct overload {
    struct pressure pressure;
    /* How many clients have each kind of work in flight. */
    _Atomic uint64_t clients_at_work[WORK_KINDS];
    /* The log limits the rate of each site, so one pool cannot hide another. */
    struct log_site refusal_sites[POOL_KINDS], close_sites[POOL_KINDS];

    /* It guards what follows, and the references and lists of clients and accounts.  The lock of a
     * shared pool is taken before it. */
    pthread_mutex_t lock;
    void *clients; /* a tree by name */
    struct {
        char text[OVERLOAD_WARNING_SIZE];
        uint64_t until_us;
    } warnings[POOL_KINDS];
};

/* All holders with one address and identity, on all threads. */
struct pool_client {
    struct overload *node;
    char name[ADDRESS_TEXT_SIZE + sizeof(" as ") + POOL_IDENTITY_SIZE];
    size_t references;
    struct list accounts;
    _Atomic uint64_t in_flight[WORK_KINDS];
};

/* What one client holds of one pool.  Once that is nothing, it may outlive the pool. */
struct pool_account {
    struct pool *pool;
    struct pool_client *client;
    size_t references;
    struct list in_client;

    /* These are written like the counts of its pool. */
    _Atomic uint64_t held;
    uint64_t holders;
    _Atomic uint64_t excess; /* that it has to give up, as of the last sweep */
    struct list in_pool;     /* while it holds something */
};

/* Shows and logs that a pool stays full, and who holds the most of it. */
void overload__warn(const struct pool_account *largest, uint64_t now_us);

#endif
