/* Start-time fair queueing between size classes, and round robin between the clients of a class. */
#include "replica/client/fair_queue.h"

#include "base/assert.h"
#include "base/blob.h"
#include "base/minmax.h"

enum { FIRST_CLASS_BYTES = 256, CLASS_FACTOR = 4 };

void fair_queue_init(struct fair_queue *q)
{
    *q = (struct fair_queue){0};
    for (unsigned i = 0; i < FAIR_QUEUE_CLASSES; i++) {
        for (unsigned bucket = 0; bucket < FAIR_QUEUE_BUCKETS; bucket++)
            list_init(&q->classes[i].buckets[bucket]);
    }
}

static unsigned class_of(uint32_t bytes)
{
    uint32_t bytes_max = FIRST_CLASS_BYTES;
    unsigned i = 0;

    for (; i + 1 < FAIR_QUEUE_CLASSES && bytes > bytes_max; i++)
        bytes_max *= CLASS_FACTOR;
    return i;
}

void fair_queue_push(struct fair_queue *q, struct request_write *write)
{
    struct fair_queue_class *c = &q->classes[class_of(write->command->len)];
    unsigned bucket = write->client_hash % FAIR_QUEUE_BUCKETS;

    /* A class saves up no share while it is idle. */
    c->start = max_u64(c->start, q->virtual_time);
    list_push(&c->buckets[bucket], &write->head.link);
    c->used_buckets |= UINT64_C(1) << bucket;
    q->count++;
}

static void remove_write(struct fair_queue *q, struct fair_queue_class *c,
                         struct request_write *write)
{
    unsigned bucket = write->client_hash % FAIR_QUEUE_BUCKETS;

    dkv_assert(q->count > 0);
    list_remove(&write->head.link);
    if (list_is_empty(&c->buckets[bucket]))
        c->used_buckets &= ~(UINT64_C(1) << bucket);
    q->count--;
}

static struct fair_queue_class *next_class(struct fair_queue *q, unsigned last)
{
    struct fair_queue_class *next = NULL;

    for (unsigned i = 0; i <= last; i++) {
        if (q->classes[i].used_buckets != 0 && (next == NULL || q->classes[i].start < next->start))
            next = &q->classes[i];
    }
    return next;
}

struct request_write *fair_queue_pop(struct fair_queue *q, uint32_t bytes_max)
{
    struct fair_queue_class *c = next_class(q, class_of(bytes_max));
    struct request_write *write;
    uint64_t later_buckets;

    if (c == NULL)
        return NULL;
    later_buckets = c->used_buckets & ~UINT64_C(1) << c->last_bucket;
    c->last_bucket =
        (unsigned)__builtin_ctzll(later_buckets != 0 ? later_buckets : c->used_buckets);
    write = container_of(c->buckets[c->last_bucket].next, struct request_write, head.link);
    remove_write(q, c, write);
    q->virtual_time = c->start;
    c->start += write->command->len;
    return write;
}

void fair_queue_take_expired(struct fair_queue *q, uint64_t now_us, struct list *expired)
{
    for (unsigned i = 0; i < FAIR_QUEUE_CLASSES; i++) {
        struct fair_queue_class *c = &q->classes[i];

        for (uint64_t rest = c->used_buckets; rest != 0; rest &= rest - 1) {
            FOR_EACH (request_write, write, &c->buckets[__builtin_ctzll(rest)], head.link) {
                if (write->head.deadline_us > now_us)
                    continue;
                remove_write(q, c, write);
                list_push(expired, &write->head.link);
            }
        }
    }
}
