/* The life cycle and the invariants of the client module. */
#include "replica/client/state.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/mem.h"

void client__open(struct replica *r)
{
    struct client_state *c = xcalloc(1, sizeof(*c));

    fair_queue_init(&c->writes_held);
    list_init(&c->writes_new);
    list_init(&c->writes_relayed);
    list_init(&c->barriers_new);
    list_init(&c->batches);
    list_init(&c->barriers_waiting);
    list_init(&c->barriers_without_clock);
    c->next_batch = 1;
    /* A late answer to an earlier run of this node must not match a ticket of this run. */
    c->next_ticket = r->env->ops->random(r->env) >> 1;
    c->next_ticket -= c->next_ticket % FAIR_QUEUE_BUCKETS;
    r->client = c;
}

void client__close(struct replica *r)
{
    struct client_state *c = r->client;

    pending_fini(&c->pending);
    free(c->payloads);
    free(c->proposed);
    free(c);
    r->client = NULL;
}

static struct request *first_of(const struct list *requests)
{
    return list_is_empty(requests) ? NULL : container_of(requests->next, struct request, link);
}

static struct request *last_of(const struct list *requests)
{
    return list_is_empty(requests) ? NULL : container_of(requests->prev, struct request, link);
}

/* A write is answered when its entry is applied, or has left the log: each that waits has an entry
 * in the log that is not applied. */
static void check_writes(struct replica *r)
{
    const struct pending_slot *first = pending_first(&r->client->pending),
                              *last = pending_last(&r->client->pending);
    struct request *relayed = last_of(&r->client->writes_relayed);

    dkv_assert(first == NULL || first->index > r->state.index);
    dkv_assert(last == NULL || r->is_restoring || last->term == raft_term_at(r->raft, last->index));
    dkv_assert(relayed == NULL ||
               container_of(relayed, struct request_write, head)->ticket < r->client->next_ticket);
    dkv_assert(r->client->writes_count >= r->client->writes_held.count);
    dkv_assert(r->client->writes_count > 0 || r->client->new_deadlines == 0);
    dkv_assert(r->client->writes_count > 0 ||
               (relayed == NULL && list_is_empty(&r->client->writes_new)));
}

/* A read waits only for what is not applied yet, and the one that waits for least is the first. */
static void check_reads(const struct replica *r)
{
    struct request *first = first_of(&r->client->barriers_waiting),
                   *last = last_of(&r->client->barriers_waiting);

    if (first == NULL)
        return;
    dkv_assert(container_of(first, struct request_barrier, head)->index > r->state.index);
    dkv_assert(container_of(first, struct request_barrier, head)->index <=
               container_of(last, struct request_barrier, head)->index);
}

void client__check(struct replica *r)
{
    check_writes(r);
    check_reads(r);
}
