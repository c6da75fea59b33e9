/* The deadlines of leases and receipts: a binary heap by deadline, with a hash table by timer.
 *
 * The table grows by linear hashing, one bucket at a time, so no call rehashes millions of timers
 * on the Raft thread.  Zero-initialised is empty and holds no memory. */
#ifndef REPLICA_LEASE_TIMERS_H
#define REPLICA_LEASE_TIMERS_H

#include "kv/timer.h"

struct timer_node {
    struct kv_timer timer;
    uint8_t use;         /* enum kv_lease_use */
    uint8_t clock;       /* enum kv_lease_clock, of a lease */
    uint32_t next;       /* in its bucket: the position of a node plus 1, or 0 */
    uint32_t slot;       /* its position in the heap */
    uint32_t renewed_ms; /* when this leader last renewed it, modulo 2^32; 0: it has not */
    uint64_t ttl_ms;
    uint64_t deadline_ms;
};

struct timer_slot {
    uint64_t deadline_ms; /* that of the node, or later if it was postponed */
    uint32_t node;
};

/* There are as many buckets as timers.  All three arrays are dense, and have `cap` elements. */
struct timers {
    struct timer_node *nodes;
    struct timer_slot *heap;
    uint32_t *buckets;
    uint32_t count, cap;
    uint64_t hash_key[2]; /* set it while the table is empty */
};

void timers_clear(struct timers *t); /* frees all memory, and keeps the hash key */

/* Returns NULL if there is none.  The node is borrowed until the table changes. */
struct timer_node *timers_find(const struct timers *t, const struct kv_timer *timer);
/* It gives the node in the same way. */
struct timer_node *timers_set(struct timers *t, const struct kv_timer *timer, uint64_t deadline_ms,
                              uint64_t ttl_ms);
/* It is not due until after due_ms, unless it is set again.  Its deadline stays. */
void timers_postpone(struct timers *t, struct timer_node *node, uint64_t due_ms);
void timers_remove(struct timers *t, struct timer_node *node);

struct timer_node *timers_first(const struct timers *t); /* to be due; the table is not empty */
bool timers_has_due(const struct timers *t, uint64_t clock_ms);
/* Gives up to `max` timers whose deadline is before clock_ms, and their number.  The first has the
 * earliest deadline. */
size_t timers_due(const struct timers *t, uint64_t clock_ms, struct kv_timer *due_out, size_t max);

#endif
