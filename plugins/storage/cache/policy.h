/* Which entry has to go: S3-FIFO (Yang and others, "FIFO queues are all you need for cache eviction",
 * SOSP 2023).
 *
 * New entries come into a small queue, a tenth of the cache.  One that is used at least twice there goes
 * on to the main queue, the others are evicted, and their hashes are kept for a while (ghosts).  Who
 * comes back while its ghost is there goes to the main queue at once.  Entries at the end of the main
 * queue that were used since they came there get another round.
 *
 * So a hit only counts in the entry itself, up to 3, and moves nothing.  Keys that are read once, such
 * as those of a client that reads everything, pass through the small queue and leave the rest alone.
 * docs/internals/decisions/0025-plugins.md compares this with other policies.
 *
 * The policy does not lock and allocates only its ghosts.  It knows nothing of keys and values, so that
 * tests/bench/cache_policies.c can run it alone. */
#ifndef CACHE_POLICY_H
#define CACHE_POLICY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { POLICY_USES_MAX = 3, POLICY_COST_MAX = (1 << 29) - 1, POLICY_GHOST_WAYS = 16 };

/* The first member of an entry.  Small, for there is one for each key. */
struct policy_node {
    struct policy_node *newer, *older;
    uint32_t hash;
    uint32_t cost : 29; /* in any unit; up to POLICY_COST_MAX */
    uint32_t uses : 2;  /* since it came to where it is; up to POLICY_USES_MAX */
    uint32_t is_main : 1;
};

struct policy_queue {
    struct policy_node *newest, *oldest;
    size_t count;
    uint64_t cost;
};

struct policy {
    struct policy_queue small, main;
    uint64_t max; /* of the cost of all entries */
    /* Sets of POLICY_GHOST_WAYS hashes, the newest first; 0 is none.  A set of its own for each range of
     * hashes needs no list, and keeps some ghosts longer than others, which does not matter. */
    uint32_t *ghosts;
    size_t ghost_sets;
};

/* Room for about as many ghosts as there may be entries; false: no memory. */
bool policy_init(struct policy *p, uint64_t max, size_t ghosts);
void policy_fini(struct policy *p);
size_t policy_ghost_bytes(const struct policy *p);

/* The node has its hash and its cost.  Call policy_evict() until there is room for it. */
void policy_add(struct policy *p, struct policy_node *node);
/* `to` takes the place of `from`, with another cost. */
void policy_replace(struct policy *p, const struct policy_node *from, struct policy_node *to);
void policy_remove(struct policy *p, struct policy_node *node);
/* One of the nodes, which stays; NULL if there is none. */
static inline struct policy_node *policy_any(const struct policy *p)
{
    return p->small.oldest != NULL ? p->small.oldest : p->main.oldest;
}

/* Takes one node out and gives it to the caller; NULL if there is none. */
struct policy_node *policy_evict(struct policy *p);

static inline void policy_use(struct policy_node *node)
{
    if (node->uses < POLICY_USES_MAX)
        node->uses++;
}

static inline uint64_t policy_cost(const struct policy *p)
{
    return p->small.cost + p->main.cost;
}

#endif
