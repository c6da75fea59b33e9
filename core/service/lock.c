/* An attempt is one transaction.  A request that waits has a watch on the key and a place in the
 * key's queue on this thread.  Only the first in a queue tries when the key is deleted, so that a
 * handover costs one log entry for each thread and not for each waiter. */
#include "service/lock.h"

#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/mem.h"
#include "service/rights.h"
#include "service/watch_private.h"

struct lock_queue {
    struct kv_table_link link;
    struct list waiters;
    uint64_t taken, freed; /* the newest revisions at which the key is known to exist, and not to */
    size_t key_len;
    uint8_t key[];
};

static struct service_lock *lock_of(const struct service_op *op)
{
    return container_of(op->compound, struct service_lock, txn);
}

static void attempt(struct service_lock *lock);

/* --- queues --- */

static struct dkv_slice key_of(const struct kv_table_link *link)
{
    const struct lock_queue *queue = container_of(link, const struct lock_queue, link);

    return (struct dkv_slice){queue->key, queue->key_len};
}

static void join_queue(struct service_lock *lock)
{
    struct service *service = lock->watch.op->service;
    struct kv_table_link *link;
    uint64_t hash;

    if (service->lock_queues == NULL) {
        service->lock_queues = xmalloc(sizeof(*service->lock_queues));
        watch__table_init(service->lock_queues, key_of);
    }
    hash = kv_table_hash(service->lock_queues, lock->key);
    link = kv_table_find(service->lock_queues, hash, lock->key);
    if (link == NULL) {
        struct lock_queue *queue = xcalloc(1, sizeof(*queue) + lock->key.len);

        list_init(&queue->waiters);
        queue->key_len = lock->key.len;
        memcpy(queue->key, lock->key.data, lock->key.len);
        link = &queue->link;
        kv_table_add(service->lock_queues, hash, link);
    }
    lock->queue = container_of(link, struct lock_queue, link);
    list_push(&lock->queue->waiters, &lock->in_queue);
}

void lock__free(struct service *service)
{
    if (service->lock_queues == NULL)
        return;
    dkv_assert(service->lock_queues->count == 0);
    kv_table_fini(service->lock_queues);
    free(service->lock_queues);
}

static void raise_to(uint64_t *known, uint64_t revision)
{
    if (revision > *known)
        *known = revision;
}

static void on_turn(struct service_op *op, int status);

/* The attempt is deferred, so that a row of waiters that fail at once does not recurse. */
static void try_if_due(struct service_lock *lock)
{
    const struct lock_queue *queue = lock->queue;
    bool is_first = queue->waiters.next == &lock->in_queue;

    if (lock->is_trying || !(lock->must_try || (is_first && queue->freed > queue->taken)))
        return;
    lock->is_trying = true;
    (void)lock->park(lock->watch.op);
    service_defer(lock->watch.op, on_turn);
}

static void wake_first(const struct lock_queue *queue)
{
    try_if_due(container_of(queue->waiters.next, struct service_lock, in_queue));
}

static void leave_queue(struct service_lock *lock)
{
    struct lock_queue *queue = lock->queue;

    service_watch_cancel(&lock->watch);
    if (queue == NULL)
        return;
    lock->queue = NULL;
    list_remove(&lock->in_queue);
    if (list_is_empty(&queue->waiters)) {
        kv_table_remove(lock->watch.op->service->lock_queues, &queue->link);
        free(queue);
    } else {
        wake_first(queue);
    }
}

static void finish(struct service_lock *lock, int status)
{
    service_done_fn *done = lock->done;

    dkv_assert(done != NULL);
    lock->done = NULL;
    leave_queue(lock);
    done(lock->watch.op, status);
}

/* --- waiting --- */

static void stop_waiting(struct service_lock *lock, int status)
{
    if (lock->is_trying)
        lock->end_status = status;
    else
        finish(lock, status);
}

void service_lock_abandon(struct service_lock *lock)
{
    if (lock->done != NULL)
        stop_waiting(lock, SERVICE_EGONE);
}

static enum service_delivery on_changes(struct service_watch *watch,
                                        struct service_changes *changes)
{
    struct service_lock *lock = container_of(watch, struct service_lock, watch);
    struct kv_change change;
    size_t cursor = 0;

    while (service_changes_next(changes, &cursor, &change)) {
        raise_to(change.has_new ? &lock->queue->taken : &lock->queue->freed, change.revision);
        /* Another request has taken the lock with the same lease. */
        if (change.has_new && change.new_record.lease == lock->lease)
            lock->must_try = true;
    }
    try_if_due(lock);
    wake_first(lock->queue);
    return SERVICE_TAKEN;
}

static void on_ended(struct service_watch *watch, int status)
{
    struct service_lock *lock = container_of(watch, struct service_lock, watch);

    if (status == SERVICE_ECOMPACTED) {
        lock->must_try = true;
        try_if_due(lock);
    } else {
        stop_waiting(lock, status == SERVICE_EWAIT_OVER ? SERVICE_ELOCKED : status);
    }
}

static const struct service_watch_ops watch_ops = {.changes = on_changes, .ended = on_ended};

static int watch_after(struct service_lock *lock, uint64_t revision)
{
    int status = DKV_OK;

    if (lock->queue == NULL) {
        if (!lock->park(lock->watch.op))
            return SERVICE_ETOO_MANY_WAITING;
        join_queue(lock);
    }
    raise_to(&lock->queue->taken, revision);
    if (!service_watch_is_active(&lock->watch))
        status = service_watch_start(&lock->watch, &lock->scope, revision);
    if (status != SERVICE_ECOMPACTED)
        return status;
    lock->must_try = true;
    return DKV_OK;
}

/* The attempt has found the key taken. */
static void wait_or_give_up(struct service_lock *lock)
{
    int status = lock->end_status;

    lock->is_trying = false;
    if (status == SERVICE_EGONE || (status == DKV_OK && clock_now_us() >= lock->scope.deadline_us))
        status = SERVICE_ELOCKED;
    if (status == DKV_OK)
        status = watch_after(lock, lock->txn.result.revision);
    if (status == DKV_OK)
        try_if_due(lock);
    else
        finish(lock, status);
}

static void on_turn(struct service_op *op, int status)
{
    struct service_lock *lock = lock_of(op);

    if (status == DKV_OK)
        status = lock->end_status;
    if (status == DKV_OK)
        status = service_watch_authorize(&lock->watch, &lock->scope.keys);
    if (status == DKV_OK)
        attempt(lock);
    else
        finish(lock, status);
}

/* --- after an attempt that found the key, with a lease of the client --- */

static void on_key(struct service_op *op, int status)
{
    struct service_lock *lock = lock_of(op);

    if (status == DKV_OK && op->record->lease == lock->lease) {
        lock->fence = op->record->create_revision;
        finish(lock, DKV_OK);
    } else if (status != DKV_OK && status != DKV_ENOENT) {
        finish(lock, status);
    } else if (lock->idempotency_key.len > 0 || service_op_is_overdue(op)) {
        finish(lock, SERVICE_ELOCKED);
    } else {
        /* The lease has lost the lock since the attempt. */
        attempt(lock);
    }
}

static int check_owner(const struct service_lock *lock)
{
    struct service_op *op = lock->watch.op;
    struct dkv_slice key = {lock->lease_key, sizeof(lock->lease_key)};
    struct kv_lease lease;
    int status = service_refresh_caller(op);

    if (status == DKV_OK)
        status = kv_lease_decode(key, op->record->value, &lease);
    if (status != DKV_OK)
        return status;
    return kv_lease_allows(lease.owner, service_caller_name(op), service_is_admin_of_all(op))
               ? DKV_OK
               : SERVICE_ENOT_OWNER;
}

static void on_lease(struct service_op *op, int status)
{
    struct service_lock *lock = lock_of(op);

    if (status == DKV_OK)
        status = check_owner(lock);
    if (status != DKV_OK)
        finish(lock, status == DKV_ENOENT ? SERVICE_ENO_LEASE : status);
    else if (kv_result_outcome(&lock->txn.result) == KV_OUTCOME_ELSE)
        service_read_key(op, lock->key, 0, on_key);
    else
        wait_or_give_up(lock);
}

/* The transaction has not looked at the lease, because it wrote nothing. */
static void on_applied(struct service_op *op, int status)
{
    struct service_lock *lock = lock_of(op);

    if (status == DKV_OK)
        service_read_key(op, kv_lease_key(lock->lease_key, lock->lease), 0, on_lease);
    else
        finish(lock, status);
}

/* --- attempts --- */

static void propose_unlock(struct service_lock *lock, service_done_fn *done)
{
    const struct kv_range key = {.kind = KV_RANGE_KEY, .key = lock->key};

    lock->conditions[0] = (struct kv_condition){
        .range = key, .target = KV_TARGET_CREATED, .relation = KV_EQUAL, .number = lock->fence};
    lock->ops[0] = (struct kv_txn_op){.kind = KV_TXN_DELETE, .range = key};
    lock->txn.txn.block = (struct kv_txn_block){.conditions = lock->conditions,
                                                .condition_count = 1,
                                                .then_ops = lock->ops,
                                                .then_count = 1};
    service_txn(lock->watch.op, &lock->txn, done);
}

static void on_given_back(struct service_op *op, int status)
{
    (void)status;
    finish(lock_of(op), SERVICE_EGONE);
}

/* Nobody would learn the id of the new lease, so the lock would be useless for its whole TTL.  A
 * client with a lease or an idempotency key can ask again, and then relies on the first attempt. */
static bool is_orphan(const struct service_lock *lock)
{
    const struct service_op *op = lock->watch.op;

    return lock->ttl_ms != 0 && lock->idempotency_key.len == 0 &&
           (!op->front_end->is_connected(op) ||
            (lock->queue != NULL && lock->end_status == SERVICE_EGONE));
}

static void on_acquired(struct service_lock *lock)
{
    lock->fence = lock->txn.result.revision;
    if (lock->queue != NULL)
        raise_to(&lock->queue->taken, lock->fence);
    if (is_orphan(lock))
        propose_unlock(lock, on_given_back);
    else
        finish(lock, DKV_OK);
}

static void on_attempted(struct service_op *op, int status)
{
    struct service_lock *lock = lock_of(op);
    const struct kv_result *result = &lock->txn.result;

    lock->is_replayed = status == DKV_OK && kv_result_is_replayed(result);
    if (status != DKV_OK)
        finish(lock, status);
    else if (kv_result_outcome(result) == KV_OUTCOME_SUCCEEDED)
        on_acquired(lock);
    else if (lock->ttl_ms == 0)
        service_await_applied(op, result->revision, on_applied);
    else
        wait_or_give_up(lock);
}

/* The outcome is SUCCEEDED if the key is new, ELSE if the lease has it, and otherwise REQUIRE. */
static void attempt(struct service_lock *lock)
{
    const struct kv_range key = {.kind = KV_RANGE_KEY, .key = lock->key};
    size_t skipped = lock->ttl_ms == 0 ? 1 : 0;

    lock->conditions[0] = (struct kv_condition){.range = key, .target = KV_TARGET_EXISTS};
    lock->conditions[1] =
        (struct kv_condition){.range = key, .target = KV_TARGET_LEASE, .number = lock->lease};
    lock->ops[0] = (struct kv_txn_op){.kind = KV_TXN_GRANT,
                                      .flags = KV_GRANT_UNTIL_EMPTY,
                                      .lease = lock->lease,
                                      .ttl_ms = lock->ttl_ms};
    lock->ops[1] = (struct kv_txn_op){
        .kind = KV_TXN_PUT, .range = key, .value = lock->value, .lease = lock->lease};
    lock->ops[2] = (struct kv_txn_op){.kind = KV_TXN_REQUIRE, .condition = &lock->conditions[1]};
    lock->txn.txn.block = (struct kv_txn_block){.conditions = lock->conditions,
                                                .condition_count = 1,
                                                .then_ops = lock->ops + skipped,
                                                .then_count = 2 - skipped,
                                                .else_ops = &lock->ops[2],
                                                .else_count = 1};
    lock->is_trying = true;
    lock->must_try = false;
    service_txn(lock->watch.op, &lock->txn, on_attempted);
}

static void begin(struct service_op *op, struct service_lock *lock, service_done_fn *done)
{
    dkv_assert(done != NULL && lock->done == NULL);
    lock->done = done;
    lock->txn.idempotency_key = lock->idempotency_key;
    lock->watch = (struct service_watch){.op = op, .ops = &watch_ops, .kind = SERVICE_WATCH_LOCK};
    lock->scope = (struct service_watch_scope){.keys = {.kind = KV_RANGE_KEY, .key = lock->key}};
}

void service_lock(struct service_op *op, struct service_lock *lock, service_done_fn *done)
{
    dkv_assert((lock->lease == 0) != (lock->ttl_ms == 0));
    dkv_assert(lock->wait_ms == 0 || (lock->park != NULL && lock->idempotency_key.len == 0));
    begin(op, lock, done);
    lock->scope.deadline_us = clock_now_us() + lock->wait_ms * 1000;
    if (lock->ttl_ms != 0)
        lock->lease = service_txn_new_lease(op, &lock->txn);
    attempt(lock);
}

void service_lock_fini(struct service_lock *lock)
{
    dkv_assert(lock->done == NULL && lock->queue == NULL);
    service_txn_fini(&lock->txn);
}

static void on_unlocked(struct service_op *op, int status)
{
    struct service_lock *lock = lock_of(op);

    lock->is_replayed = status == DKV_OK && kv_result_is_replayed(&lock->txn.result);
    if (status == DKV_OK && kv_result_outcome(&lock->txn.result) != KV_OUTCOME_SUCCEEDED)
        status = SERVICE_ELOCK_GONE;
    finish(lock, status);
}

void service_unlock(struct service_op *op, struct service_lock *lock, service_done_fn *done)
{
    dkv_assert(lock->fence != 0);
    begin(op, lock, done);
    lock->is_trying = true;
    propose_unlock(lock, on_unlocked);
}
