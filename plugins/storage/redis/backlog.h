/* Reads that wait for their turn, in order, on the thread of a reader.
 *
 * Only one request of a backlog is in flight at a time, and each reply has a limit in bytes.  That
 * bounds the memory that readers take in Redis, where it counts towards maxmemory.  The operations
 * belong to the caller, and are linked through plugin[0]. */
#ifndef REDIS_BACKLOG_H
#define REDIS_BACKLOG_H

#include "store.h"

struct backlog {
    struct redis_store *store;
    struct dkv_op *first, *last;
    struct event *wake, *expiry;
    void (*send)(
        void *ctx); /* called from the loop when something waits and nothing is in flight */
    void *ctx;
    bool is_in_flight;
};

/* The caller has set store, send and ctx.  False: no memory; close it all the same. */
bool backlog_open(struct backlog *backlog, struct event_base *loop);
/* Ends what waits with DKV_ECANCELED. */
void backlog_close(struct backlog *backlog);

void backlog_append(struct backlog *backlog, struct dkv_op *op);
void backlog_prepend(struct backlog *backlog, struct dkv_op *op);
/* NULL: it is empty. */
struct dkv_op *backlog_take(struct backlog *backlog);
/* Says that the request of the last send() is over, or was not made. */
void backlog_release(struct backlog *backlog);

static inline struct dkv_op *backlog_next(const struct dkv_op *op)
{
    return op->plugin[0];
}

#endif
