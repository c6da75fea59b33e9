#include "replica/lease/timers.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/siphash.h"

enum { CAP_MIN = 64 };

void timers_clear(struct timers *t)
{
    free(t->nodes);
    free(t->heap);
    free(t->buckets);
    *t = (struct timers){.hash_key = {t->hash_key[0], t->hash_key[1]}};
}

static void resize(struct timers *t, uint32_t cap)
{
    dkv_assert(cap > t->count);
    t->nodes = xreallocarray(t->nodes, cap, sizeof(*t->nodes));
    t->heap = xreallocarray(t->heap, cap, sizeof(*t->heap));
    t->buckets = xreallocarray(t->buckets, cap, sizeof(*t->buckets));
    t->cap = cap;
}

/* --- the hash table --- */

/* Returns the highest power of two that is not above n. */
static uint32_t top_bit(uint32_t n)
{
    dkv_assert(n > 0);
    return UINT32_C(1) << (31 - __builtin_clz(n));
}

static uint32_t *bucket_of(const struct timers *t, const struct kv_timer *timer)
{
    uint32_t top = top_bit(t->count);
    uint32_t at = (uint32_t)siphash13(timer, sizeof(*timer), t->hash_key) & (2 * top - 1);

    return &t->buckets[at < t->count ? at : at - top];
}

static void link_node(struct timers *t, uint32_t node)
{
    uint32_t *bucket = bucket_of(t, &t->nodes[node].timer);

    t->nodes[node].next = *bucket;
    *bucket = node + 1;
}

static void unlink_node(struct timers *t, uint32_t node)
{
    uint32_t *link = bucket_of(t, &t->nodes[node].timer);

    while (*link != node + 1) {
        dkv_assert(*link != 0);
        link = &t->nodes[*link - 1].next;
    }
    *link = t->nodes[node].next;
}

/* Moves the nodes of a bucket to where they belong after the number of buckets has changed. */
static void rehash_bucket(struct timers *t, uint32_t bucket)
{
    uint32_t link = t->buckets[bucket];

    t->buckets[bucket] = 0;
    while (link != 0) {
        uint32_t node = link - 1;

        link = t->nodes[node].next;
        link_node(t, node);
    }
}

struct timer_node *timers_find(const struct timers *t, const struct kv_timer *timer)
{
    if (t->count == 0)
        return NULL;
    for (uint32_t link = *bucket_of(t, timer); link != 0; link = t->nodes[link - 1].next) {
        if (memcmp(&t->nodes[link - 1].timer, timer, sizeof(*timer)) == 0)
            return &t->nodes[link - 1];
    }
    return NULL;
}

/* --- the heap --- */

static void place(struct timers *t, uint32_t at, struct timer_slot slot)
{
    t->heap[at] = slot;
    t->nodes[slot.node].slot = at;
}

/* Puts the slot into the hole at `at`, or above or below it. */
static void sift(struct timers *t, uint32_t at, struct timer_slot slot)
{
    dkv_assert(at < t->count && slot.node < t->count);
    while (at > 0 && t->heap[(at - 1) / 2].deadline_ms > slot.deadline_ms) {
        place(t, at, t->heap[(at - 1) / 2]);
        at = (at - 1) / 2;
    }
    for (uint32_t child = 2 * at + 1; child < t->count; child = 2 * at + 1) {
        if (child + 1 < t->count && t->heap[child + 1].deadline_ms < t->heap[child].deadline_ms)
            child++;
        if (t->heap[child].deadline_ms >= slot.deadline_ms)
            break;
        place(t, at, t->heap[child]);
        at = child;
    }
    place(t, at, slot);
}

struct timer_node *timers_first(const struct timers *t)
{
    dkv_assert(t->count > 0);
    return &t->nodes[t->heap[0].node];
}

bool timers_has_due(const struct timers *t, uint64_t clock_ms)
{
    return t->count > 0 && t->heap[0].deadline_ms < clock_ms;
}

/* The due timers are a subtree at the root of the heap, which is walked breadth first. */
size_t timers_due(const struct timers *t, uint64_t clock_ms, struct kv_timer *due_out, size_t max)
{
    uint32_t *queue;
    size_t count = 1;

    if (max == 0 || !timers_has_due(t, clock_ms))
        return 0;
    queue = xreallocarray(NULL, max, sizeof(*queue));
    queue[0] = 0;
    for (size_t i = 0; i < count; i++) {
        due_out[i] = t->nodes[t->heap[queue[i]].node].timer;
        for (uint32_t child = 2 * queue[i] + 1; child <= 2 * queue[i] + 2; child++) {
            if (count < max && child < t->count && t->heap[child].deadline_ms < clock_ms)
                queue[count++] = child;
        }
    }
    free(queue);
    return count;
}

/* --- changes --- */

static struct timer_node *add(struct timers *t, const struct kv_timer *timer)
{
    uint32_t last = t->count;

    dkv_assert(t->count < UINT32_MAX / 4);
    if (t->count == t->cap)
        resize(t, t->cap == 0 ? CAP_MIN : 2 * t->cap);
    t->count++;
    t->buckets[last] = 0;
    if (last > 0)
        rehash_bucket(t, last - top_bit(last));
    t->nodes[last] = (struct timer_node){.timer = *timer, .slot = last};
    link_node(t, last);
    return &t->nodes[last];
}

struct timer_node *timers_set(struct timers *t, const struct kv_timer *timer, uint64_t deadline_ms,
                              uint64_t ttl_ms)
{
    struct timer_node *node = timers_find(t, timer);

    if (node == NULL)
        node = add(t, timer);
    node->ttl_ms = ttl_ms;
    node->deadline_ms = deadline_ms;
    sift(t, node->slot, (struct timer_slot){deadline_ms, (uint32_t)(node - t->nodes)});
    return node;
}

void timers_postpone(struct timers *t, struct timer_node *node, uint64_t due_ms)
{
    if (due_ms > t->heap[node->slot].deadline_ms)
        sift(t, node->slot, (struct timer_slot){due_ms, (uint32_t)(node - t->nodes)});
}

/* The last node and the last slot fill the holes, and the last bucket is merged into its buddy. */
void timers_remove(struct timers *t, struct timer_node *node)
{
    uint32_t at = (uint32_t)(node - t->nodes), slot = node->slot, last = t->count - 1;

    dkv_assert(at < t->count);
    unlink_node(t, at);
    if (at != last) {
        unlink_node(t, last);
        *node = t->nodes[last];
        t->heap[node->slot].node = at;
        link_node(t, at);
    }
    t->count--;
    rehash_bucket(t, last);
    if (slot != last)
        sift(t, slot, t->heap[last]);
    if (t->cap > CAP_MIN && t->count < t->cap / 4)
        resize(t, t->cap / 2);
}
