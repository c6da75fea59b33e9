/* A queue is loaded by one scan, and then follows the history window.  The scan may show any moment
 * after its start, so changes are idempotent, and removals are repeated when it has ended. */
#include "service/lock/lock_queue.h"

#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/mem.h"
#include "base/table.h"
#include "common/bisect.h"
#include "kv/changes.h"
#include "service/private.h"

struct ticket {
    uint64_t revision; /* of its grant */
    uint64_t id;
};

enum queue_state { QUEUE_UNKNOWN, QUEUE_LOADING, QUEUE_CURRENT };

struct lock_queue {
    struct lock_queues *queues;
    struct kv_table_link link;
    struct list in_all;
    struct list
        waiters; /* of this thread; without any, the queue only awaits the end of its scan */
    struct lock_lease *gate;
    enum queue_state state;
    ARRAY(struct ticket) tickets; /* by revision */
    ARRAY(uint64_t) removed;      /* the revisions of the tickets that have ended during the scan */
    struct service_op op;
    struct lock_scan scan;
};

struct lock_queues {
    struct service *service;
    struct kv_table by_owner;
    struct list all;
    struct lock_keeper keeper;
    struct service_listener listener;
    uint64_t position, epoch; /* in the history window */
};

/* --- the tickets of a queue --- */

/* Gives the index at which the ticket is, or belongs. */
static bool find_ticket(const struct lock_queue *queue, uint64_t revision, size_t *index_out)
{
    const struct ticket *tickets = queue->tickets.at;
    size_t low = 0, high = queue->tickets.count;

    BISECT(low, high, middle, tickets[middle].revision < revision);
    *index_out = low;
    return low < queue->tickets.count && tickets[low].revision == revision;
}

/* This and the next return the ticket's index. */
static size_t add_ticket(struct lock_queue *queue, struct ticket ticket)
{
    size_t index;

    if (find_ticket(queue, ticket.revision, &index))
        return index;
    ARRAY_PUSH(&queue->tickets, ticket);
    memmove(&queue->tickets.at[index + 1], &queue->tickets.at[index],
            (queue->tickets.count - 1 - index) * sizeof(ticket));
    queue->tickets.at[index] = ticket;
    return index;
}

static size_t remove_ticket(struct lock_queue *queue, uint64_t revision)
{
    struct ticket *tickets = queue->tickets.at;
    size_t index;

    if (!find_ticket(queue, revision, &index))
        return index;
    queue->tickets.count--;
    memmove(&tickets[index], &tickets[index + 1],
            (queue->tickets.count - index) * sizeof(*tickets));
    return index;
}

bool lock_queue_is_first(const struct lock_waiter *waiter)
{
    const struct lock_queue *queue = waiter->queue;
    const struct ticket *tickets = queue->tickets.at;

    if (queue->state != QUEUE_CURRENT)
        return false;
    /* A waiter for whose ticket there is no room comes after all that have one. */
    if (queue->tickets.count == 0)
        return queue->waiters.next == &waiter->link && lock_lease_is_refused(waiter->lease);
    return tickets[0].id == waiter->ticket && tickets[0].revision <= queue->queues->position;
}

static void wake_first(const struct lock_queue *queue)
{
    FOR_EACH (lock_waiter, waiter, &queue->waiters, link) {
        if (lock_queue_is_first(waiter))
            waiter->wake(waiter);
    }
}

/* --- scans --- */

void lock_scan_start(struct service_op *op, struct lock_scan *scan, service_done_fn *done)
{
    struct dkv_slice prefix = kv_lease_key(scan->gate_key, scan->name.gate);

    prefix.len = KV_OWN_PREFIX_BYTES + LOCK_ID_PREFIX_BYTES;
    scan->range.keys = (struct kv_range){.kind = KV_RANGE_PREFIX, .key = prefix};
    scan->range.is_own = true;
    buf_reset(&scan->range.after);
    service_read_range(op, &scan->range, done);
}

uint64_t lock_scan_ticket_in(const struct lock_scan *scan, struct dkv_slice key,
                             const struct kv_record *record)
{
    struct kv_lease lease;

    if (kv_lease_decode(key, record->value, &lease) != DKV_OK)
        return 0;
    return lock_has_ticket(&scan->name, &lease) ? lease.id : 0;
}

static bool stop_at_ticket(struct service_range *range, struct dkv_slice key,
                           const struct kv_record *record)
{
    return lock_scan_ticket_in(container_of(range, struct lock_scan, range), key, record) == 0;
}

void lock_queue_find_ticket(struct service_op *op, struct lock_scan *scan, service_done_fn *done)
{
    enum { GATE_AND_TICKET = 2 };

    scan->range.item = stop_at_ticket;
    scan->range.expected = GATE_AND_TICKET;
    lock_scan_start(op, scan, done);
}

static bool load_ticket(struct service_range *range, struct dkv_slice key,
                        const struct kv_record *record)
{
    struct lock_queue *queue = container_of(range, struct lock_queue, scan.range);
    uint64_t id = lock_scan_ticket_in(&queue->scan, key, record);

    if (id != 0)
        (void)add_ticket(queue, (struct ticket){record->create_revision, id});
    return true;
}

static void on_loaded(struct service_op *op, int status)
{
    struct lock_queue *queue = container_of(op, struct lock_queue, op);

    if (list_is_empty(&queue->waiters)) {
        service_op_close(op);
        return;
    }
    for (size_t i = 0; i < queue->removed.count; i++)
        (void)remove_ticket(queue, queue->removed.at[i]);
    queue->removed.count = 0;
    queue->state =
        status == DKV_OK && queue->state == QUEUE_LOADING ? QUEUE_CURRENT : QUEUE_UNKNOWN;
    wake_first(queue);
}

/* If an earlier scan is in the way, or this one fails, a sweep tries again. */
static void load(struct lock_queue *queue)
{
    queue->state = QUEUE_UNKNOWN;
    if (queue->op.done != NULL || queue->op.is_held)
        return;
    queue->state = QUEUE_LOADING;
    queue->tickets.count = 0;
    lock_scan_start(&queue->op, &queue->scan, on_loaded);
}

/* --- following the history window --- */

static struct lock_queue *find_queue(const struct lock_queues *queues, struct dkv_slice owner)
{
    struct kv_table_link *link =
        kv_table_find(&queues->by_owner, kv_table_hash(&queues->by_owner, owner), owner);

    return link != NULL ? container_of(link, struct lock_queue, link) : NULL;
}

static void follow_change(struct lock_queues *queues, const struct kv_change *change)
{
    const struct kv_record *record = change->has_new ? &change->new_record : &change->old_record;
    struct lock_queue *queue;
    struct kv_lease lease;
    size_t index;

    queues->position = change->revision;
    if (kv_lease_decode(change->key, record->value, &lease) != DKV_OK ||
        !lock_lease_is_internal(&lease))
        return;
    queue = find_queue(queues, lease.owner);
    if (queue == NULL || !lock_has_ticket(&queue->scan.name, &lease))
        return;
    if (!change->has_new && queue->state == QUEUE_LOADING)
        ARRAY_PUSH(&queue->removed, record->create_revision);
    index = change->has_new ? add_ticket(queue, (struct ticket){record->create_revision, lease.id})
                            : remove_ticket(queue, record->create_revision);
    if (index == 0)
        wake_first(queue);
}

static void follow_run(struct lock_queues *queues, const struct history_run *run)
{
    uint64_t after = queues->position;
    struct kv_change change;

    for (size_t i = 0; i < run->count; i++) {
        size_t offset = 0;

        while (kv_changes_next(run->blobs[i], &offset, &change) &&
               change.revision <= run->through) {
            if (change.revision > after)
                follow_change(queues, &change);
        }
    }
    queues->position = run->through;
}

static void start_over(struct lock_queues *queues)
{
    struct history_status window = history_get_status(service_history(queues->service));

    queues->position = window.visible;
    queues->epoch = window.epoch;
    for (struct list *at = queues->all.next; at != &queues->all; at = at->next)
        load(container_of(at, struct lock_queue, in_all));
}

static void on_moved(struct service_listener *listener)
{
    struct lock_queues *queues = container_of(listener, struct lock_queues, listener);
    struct history *history = service_history(queues->service);
    struct history_run run;
    bool has_more;
    struct history_status window = history_get_status(history);

    do {
        if (window.epoch != queues->epoch ||
            history_read(history, queues->position, &run) != DKV_OK) {
            start_over(queues);
            return;
        }
        follow_run(queues, &run);
        has_more = run.has_more && run.through < window.visible;
        history_run_release(&run);
    } while (has_more);
}

/* --- the life of a queue, which is the front end of its own scans --- */

static bool has_waiters(const struct service_op *op)
{
    return !list_is_empty(&container_of(op, const struct lock_queue, op)->waiters);
}

static void queue_free(struct service_op *op)
{
    struct lock_queue *queue = container_of(op, struct lock_queue, op);

    service_range_fini(&queue->scan.range);
    free(queue->tickets.at);
    free(queue->removed.at);
    free(queue);
}

static struct dkv_slice owner_of(const struct kv_table_link *link)
{
    return (struct dkv_slice){container_of(link, const struct lock_queue, link)->scan.name.owner,
                              LOCK_OWNER_BYTES};
}

static struct lock_queue *queue_open(struct lock_queues *queues, const struct lock_name *name)
{
    static const struct service_front_end front_end = {.is_connected = has_waiters,
                                                       .release = queue_free};
    struct service *service = queues->service;
    struct lock_queue *queue = xcalloc(1, sizeof(*queue));

    if (list_is_empty(&queues->all)) {
        service_listen(service, &queues->listener);
        start_over(queues);
        service->backend->sweep_wanted(service->backend);
    }
    queue->queues = queues;
    queue->scan = (struct lock_scan){.range.item = load_ticket, .name = *name};
    queue->gate = lock_lease_open(&queues->keeper, name, name->gate, NULL, NULL);
    list_init(&queue->waiters);
    list_push(&queues->all, &queue->in_all);
    kv_table_add(&queues->by_owner, kv_table_hash(&queues->by_owner, owner_of(&queue->link)),
                 &queue->link);
    service_op_init(&queue->op, service, &front_end);
    return queue;
}

static void queue_close(struct lock_queue *queue)
{
    struct lock_queues *queues = queue->queues;

    /* Other threads and nodes may still have waiters behind the gate. */
    lock_lease_close(queue->gate, false);
    kv_table_remove(&queues->by_owner, &queue->link);
    list_remove(&queue->in_all);
    if (list_is_empty(&queues->all))
        service_unlisten(queues->service, &queues->listener);
    if (queue->op.done == NULL)
        service_op_close(&queue->op);
}

/* --- the queues of a thread --- */

static struct lock_queues *queues_new(struct service *service)
{
    struct lock_queues *queues = xcalloc(1, sizeof(*queues));
    uint64_t hash_key[2];

    service__random(service, hash_key, sizeof(hash_key));
    queues->service = service;
    queues->listener.moved = on_moved;
    kv_table_init(&queues->by_owner, hash_key, owner_of);
    list_init(&queues->all);
    lock_keeper_init(&queues->keeper, service->backend);
    return queues;
}

void lock__free(struct service *service)
{
    struct lock_queues *queues = service->lock_queues;

    creation__free(service);
    if (queues == NULL)
        return;
    dkv_assert(list_is_empty(&queues->all));
    lock_keeper_fini(&queues->keeper);
    kv_table_fini(&queues->by_owner);
    free(queues);
}

void lock__turn(struct service *service)
{
    if (service->lock_queues != NULL)
        lock_keeper_turn(&service->lock_queues->keeper, service__now_us(service));
}

bool lock__sweep(struct service *service)
{
    struct lock_queues *queues = service->lock_queues;

    if (queues == NULL || list_is_empty(&queues->all))
        return false;
    FOR_EACH (lock_queue, queue, &queues->all, in_all) {
        if (queue->state == QUEUE_UNKNOWN)
            load(queue);
    }
    lock__turn(service);
    return true;
}

/* --- waiters --- */

static void wake(void *ctx)
{
    struct lock_waiter *waiter = ctx;

    waiter->wake(waiter);
}

void lock_queue_join(struct service *service, const struct lock_name *name,
                     struct lock_waiter *waiter)
{
    struct lock_queue *queue;

    dkv_assert(waiter->queue == NULL && waiter->ticket != 0 && waiter->wake != NULL);
    if (service->lock_queues == NULL)
        service->lock_queues = queues_new(service);
    queue = find_queue(service->lock_queues, (struct dkv_slice){name->owner, LOCK_OWNER_BYTES});
    if (queue == NULL)
        queue = queue_open(service->lock_queues, name);
    waiter->queue = queue;
    waiter->lease = lock_lease_open(&queue->queues->keeper, name, waiter->ticket, wake, waiter);
    list_push(&queue->waiters, &waiter->link);
    if (queue->state == QUEUE_UNKNOWN)
        load(queue);
}

void lock_queue_leave(struct lock_waiter *waiter, bool keeps_ticket)
{
    struct lock_queue *queue = waiter->queue;

    if (queue == NULL)
        return;
    lock_lease_close(waiter->lease, !keeps_ticket);
    list_remove(&waiter->link);
    waiter->queue = NULL;
    if (list_is_empty(&queue->waiters))
        queue_close(queue);
    else
        wake(container_of(queue->waiters.next, struct lock_waiter, link));
}
