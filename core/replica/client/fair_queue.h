/* Writes that wait for a connection, in an order that lets no writer shut out another.
 *
 * Each size class gets an equal share of the bytes, and within a class the clients take turns.  So
 * only writes of one client and of similar size keep their order.  All that wait are concurrent, so
 * every order is linearizable.
 *
 * Raft thread.  The queue borrows its writes, whose commands must not change meanwhile. */
#ifndef REPLICA_CLIENT_FAIR_QUEUE_H
#define REPLICA_CLIENT_FAIR_QUEUE_H

#include "replica/request.h"

enum { FAIR_QUEUE_CLASSES = 7, FAIR_QUEUE_BUCKETS = 64 };

struct fair_queue_class {
    struct list buckets[FAIR_QUEUE_BUCKETS]; /* by the hash of the client */
    uint64_t used_buckets;                   /* a bit for each that is not empty */
    unsigned last_bucket;                    /* that was served */
    uint64_t start;                          /* the virtual time of its next write, in bytes */
};

struct fair_queue {
    struct fair_queue_class classes[FAIR_QUEUE_CLASSES];
    uint64_t virtual_time; /* the start of the write that was served last */
    size_t count;
};

void fair_queue_init(struct fair_queue *q);
void fair_queue_push(struct fair_queue *q, struct request_write *write);
/* The next write of the classes up to that of `bytes_max`; NULL if they are empty. */
struct request_write *fair_queue_pop(struct fair_queue *q, uint32_t bytes_max);
/* Appends to `expired` the writes whose deadline is not after `now_us`. */
void fair_queue_take_expired(struct fair_queue *q, uint64_t now_us, struct list *expired);

#endif
