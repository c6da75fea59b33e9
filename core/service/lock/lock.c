/* An attempt is one transaction.  A request that waits has a watch on the key and a place in the
 * lock's queue.  Only the first in the queue tries when the key is deleted, so the log entries of a
 * handover do not grow with the waiters.  While etcd's lock of the name has candidates, the watch
 * covers their keys too. */
#include "service/lock/lock.h"

#include "access/secret.h"
#include "base/assert.h"
#include "base/codec.h"
#include "kv/lease.h"
#include "service/txn/lease_share.h"
#include "service/auth/rights.h"
#include "service/private.h"

enum attempt {
    ATTEMPT_GATED,   /* A newcomer takes a free lock only if it has no gate. */
    ATTEMPT_IN_TURN, /* Nobody is ahead. */
    ATTEMPT_BEHIND   /* It only finds out whether its lease has the lock already. */
};

static struct service_lock *lock_of(const struct service_op *op)
{
    return container_of(op->compound, struct service_lock, txn);
}

static void attempt(struct service_lock *lock);
static void propose(struct service_lock *lock, enum attempt kind);
static service_done_fn on_turn, on_changed_key;

/* --- the queue --- */

static void raise_to(uint64_t *known, uint64_t revision)
{
    *known = max_u64(*known, revision);
}

/* The attempt is deferred, so that a row of waiters that fail at once does not recurse. */
static void try_if_due(struct service_lock *lock)
{
    bool is_due = lock->freed > lock->taken && lock_queue_is_first(&lock->waiter);

    if (lock->is_trying || !(lock->must_try || is_due))
        return;
    lock->is_trying = true;
    (void)service__park(lock->watch.op);
    service_defer(lock->watch.op, on_turn);
}

static void on_woken(struct lock_waiter *waiter)
{
    try_if_due(container_of(waiter, struct service_lock, waiter));
}

/* An id of 63 bits.  Each token has tickets of its own, so that none can take the place of another. */
static uint64_t new_id(struct service_lock *lock)
{
    struct dkv_slice caller;
    struct access_hash hash;
    struct buf text = {0};

    if (lock->ticket.len == 0)
        return service_txn_new_lease(lock->watch.op, &lock->txn);
    caller = service_caller_name(lock->watch.op);
    buf_add(&text, lock->scan.name.owner, LOCK_OWNER_BYTES);
    buf_add_u8(&text, (uint8_t)caller.len);
    buf_add(&text, caller.data, caller.len);
    buf_add(&text, lock->ticket.data, lock->ticket.len);
    access_hash_of((struct dkv_slice){text.data, text.len}, &hash);
    buf_fini(&text);
    return get_u64(hash.bytes) >> 1 | 1;
}

static bool will_ask_again(const struct service_lock *lock, int status)
{
    if (lock->ticket.len == 0 || status == DKV_OK)
        return false;
    if (status == SERVICE_EGONE || lock->end_status == SERVICE_EGONE)
        return false;
    return status != SERVICE_ELOCKED || lock->keeps_ticket;
}

static void finish(struct service_lock *lock, int status)
{
    service_watch_cancel(&lock->watch);
    lock_queue_leave(&lock->waiter, will_ask_again(lock, status));
    service__call_done(&lock->done, lock->watch.op, status);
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

static bool ends_candidate(const struct service_lock *lock, const struct kv_change *change)
{
    struct dkv_slice name = change->key;
    uint64_t lease = change->has_old ? change->old_record.lease : 0;

    return lease != 0 && !(change->has_new && change->new_record.lease == lease) &&
           kv_lock_strip_lease(&name, lease) && name.len == lock->key.len;
}

static enum service_delivery on_changes(struct service_watch *watch,
                                        struct service_changes *changes)
{
    struct service_lock *lock = container_of(watch, struct service_lock, watch);
    struct kv_change change;
    size_t cursor = 0;

    while (service_changes_next(changes, &cursor, &change)) {
        if (change.key.len != lock->key.len) {
            if (ends_candidate(lock, &change))
                raise_to(&lock->freed, change.revision);
            continue;
        }
        raise_to(change.has_new ? &lock->taken : &lock->freed, change.revision);
        /* Another request has taken the lock with the same lease. */
        if (change.has_new && change.new_record.lease == lock->lease)
            lock->must_try = true;
    }
    try_if_due(lock);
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

    if (lock->waiter.queue == NULL) {
        if (!service__park(lock->watch.op))
            return SERVICE_ETOO_MANY_WAITING;
        lock->waiter.ticket = lock_ticket_id(&lock->scan.name, new_id(lock));
        lock->waiter.wake = on_woken;
        lock_queue_join(lock->watch.op->service, &lock->scan.name, &lock->waiter);
    }
    raise_to(lock->attempt == ATTEMPT_BEHIND ? &lock->freed : &lock->taken, revision);
    if (!service_watch_is_active(&lock->watch))
        status = service_watch_start(&lock->watch, &lock->scope, revision);
    if (status != SERVICE_ECOMPACTED)
        return status;
    lock->must_try = true;
    return DKV_OK;
}

/* The attempt has found the key taken, or others ahead. */
static void wait_or_give_up(struct service_lock *lock)
{
    int status = lock->end_status;

    lock->is_trying = false;
    if (status == SERVICE_EGONE ||
        (status == DKV_OK && service__now_us(lock->watch.op->service) >= lock->scope.deadline_us))
        status = SERVICE_ELOCKED;
    if (status == DKV_OK)
        status = watch_after(lock, lock->txn.result.revision);
    if (status == DKV_OK)
        try_if_due(lock);
    else
        finish(lock, status);
}

static void wait_for_candidates(struct service_lock *lock)
{
    if (lock->scope.keys.kind == KV_RANGE_KEY) {
        service_watch_cancel(&lock->watch);
        lock->scope.keys.kind = KV_RANGE_PREFIX;
    }
    wait_or_give_up(lock);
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

/* --- after an attempt that found the key, with a lease or a ticket of the client --- */

/* These reads show the present, which may follow a revocation.  The attempt wrote nothing. */
static int authorize_read(struct service_op *op, int read_status)
{
    int status = service_refresh_caller(op);

    if (status == DKV_OK)
        status = service_check_range(op, ACCESS_WRITE, &(struct kv_range){.key = lock_of(op)->key});
    return status == DKV_OK ? read_status : status;
}

static void on_key(struct service_op *op, int status)
{
    struct service_lock *lock = lock_of(op);

    status = authorize_read(op, status);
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

static void on_lease(struct service_op *op, int status)
{
    struct service_lock *lock = lock_of(op);
    struct kv_lease lease;

    status = authorize_read(op, status);
    if (status == DKV_OK)
        status = lease_share_judge(op, op->key, op->record, &lease);
    /* The transaction has checked the keys of a lease that users share. */
    if (status != DKV_OK && status != DKV_PENDING)
        finish(lock, status == DKV_ENOENT ? SERVICE_ENO_LEASE : status);
    else if (kv_result_outcome(&lock->txn.result) == KV_OUTCOME_ELSE)
        service_read_key(op, lock->key, 0, on_key);
    else
        wait_or_give_up(lock);
}

/* --- attempts --- */

/* `lease` is that of a lock whose value was changed, or 0.  The receipt stays that of release 0.6. */
static void propose_unlock(struct service_lock *lock, uint64_t lease, service_done_fn *done)
{
    const struct kv_range key = {.kind = KV_RANGE_KEY, .key = lock->key};

    lock->conditions[0] = (struct kv_condition){
        .range = key, .target = KV_TARGET_CREATED, .relation = KV_EQUAL, .number = lock->fence};
    lock->conditions[1] =
        (struct kv_condition){key, KV_TARGET_LEASE, lease ? KV_EQUAL : KV_NOT_EQUAL, lease, {0}};
    lock->conditions[2] = (struct kv_condition){key, KV_TARGET_VERSION, KV_EQUAL, 1, {0}};
    lock->ops[0] = (struct kv_txn_op){.kind = KV_TXN_DELETE, .range = key};
    lock->request = (struct kv_txn_block){.conditions = lock->conditions,
                                          .condition_count = 1,
                                          .then_ops = lock->ops,
                                          .then_count = 1};
    lock->txn.txn.block = lock->request;
    lock->txn.txn.block.condition_count = lease != 0 ? 2 : 3;
    service_txn(lock->watch.op, &lock->txn, done);
}

static void on_given_back(struct service_op *op, int status)
{
    (void)status;
    finish(lock_of(op), SERVICE_EGONE);
}

/* Nobody would learn the id of the new lease, so the lock would be useless for its whole TTL.  A
 * client with a lease, an idempotency key or a ticket can ask again, and relies on this attempt. */
static bool is_orphan(const struct service_lock *lock)
{
    const struct service_op *op = lock->watch.op;

    return lock->ttl_ms != 0 && lock->idempotency_key.len == 0 && lock->ticket.len == 0 &&
           (!op->front_end->is_connected(op) ||
            (lock->waiter.queue != NULL && lock->end_status == SERVICE_EGONE));
}

static void on_acquired(struct service_lock *lock)
{
    lock->fence = lock->txn.result.revision;
    if (is_orphan(lock))
        propose_unlock(lock, 0, on_given_back);
    else
        finish(lock, DKV_OK);
}

static void on_scanned(struct service_op *op, int status)
{
    struct service_lock *lock = lock_of(op);

    if (status == DKV_OK)
        propose(lock, lock->scan.range.has_more ? ATTEMPT_BEHIND : ATTEMPT_IN_TURN);
    else
        finish(lock, status);
}

/* An entry that wrote nothing has not looked at the lease.  The gate outlives the last waiter, so only
 * the tickets say whether anybody is ahead. */
static void on_applied(struct service_op *op, int status)
{
    struct service_lock *lock = lock_of(op);

    if (status != DKV_OK)
        finish(lock, status);
    else if (lock->txn.is_unlock)
        service_read_key(op, lock->key, 0, on_changed_key);
    else if (lock->is_at_gate)
        lock_queue_find_ticket(op, &lock->scan, on_scanned);
    else
        service_read_key(op, kv_lease_key(lock->lease_key, lock->lease), 0, on_lease);
}

static void on_attempted(struct service_op *op, int status)
{
    struct service_lock *lock = lock_of(op);
    const struct kv_result *result = &lock->txn.result;
    unsigned outcome = kv_result_outcome(result);
    /* The test of the gate counts as a grant, which a cluster at its limit of leases refuses. */
    bool may_have_gate = status == SERVICE_ELEASE_EXISTS || status == REQUEST_EDEADLINES;
    bool has_lease = lock->ttl_ms == 0 || (lock->ticket.len > 0 && outcome == KV_OUTCOME_ELSE);

    lock->is_replayed =
        (status == DKV_OK || status == SERVICE_ENAME_TAKEN) && kv_result_is_replayed(result);
    lock->is_at_gate = lock->attempt == ATTEMPT_GATED && may_have_gate;
    if (lock->is_at_gate || (status == DKV_OK && outcome != KV_OUTCOME_SUCCEEDED && has_lease))
        service_await_applied(op, result->revision, on_applied);
    else if (status == SERVICE_ENAME_TAKEN)
        wait_for_candidates(lock);
    else if (status != DKV_OK)
        finish(lock, status);
    else if (outcome == KV_OUTCOME_SUCCEEDED)
        on_acquired(lock);
    else
        wait_or_give_up(lock);
}

/* The outcome is SUCCEEDED if the key is new, ELSE if the lease has it, and otherwise REQUIRE. */
static void build_request(struct service_lock *lock)
{
    const struct kv_range key = {.kind = KV_RANGE_KEY, .key = lock->key};
    size_t skipped = lock->ttl_ms == 0 ? 1 : 0;

    lock->conditions[0] = (struct kv_condition){.range = key, .target = KV_TARGET_EXISTS};
    lock->conditions[1] =
        (struct kv_condition){.range = key, .target = KV_TARGET_LEASE, .number = lock->lease};
    lock->ops[0] = (struct kv_txn_op){.kind = KV_TXN_REQUIRE, .condition = &lock->conditions[1]};
    lock->ops[1] = (struct kv_txn_op){.kind = KV_TXN_GRANT,
                                      .flags = KV_GRANT_UNTIL_EMPTY,
                                      .lease = lock->lease,
                                      .ttl_ms = lock->ttl_ms};
    lock->ops[2] = (struct kv_txn_op){
        .kind = KV_TXN_PUT, .range = key, .value = lock->value, .lease = lock->lease};
    lock->request = (struct kv_txn_block){.conditions = lock->conditions,
                                          .condition_count = 1,
                                          .then_ops = &lock->ops[1 + skipped],
                                          .then_count = 2 - skipped,
                                          .else_ops = &lock->ops[0],
                                          .else_count = 1};
}

static void propose(struct service_lock *lock, enum attempt kind)
{
    struct kv_txn_block *block = &lock->txn.txn.block;

    /* The mark is no part of the request, whose receipt a node of release 0.4 must recognize. */
    *block = lock->request;
    lock->conditions[2] = kv_condition_lock_is_free(lock->key);
    block->conditions = &lock->conditions[2];
    if (kind == ATTEMPT_GATED) {
        /* This grant fails the transaction if the gate exists.  Without keys it creates nothing. */
        lock->ops[3] = (struct kv_txn_op){.kind = KV_TXN_GRANT,
                                          .flags = KV_GRANT_UNTIL_EMPTY,
                                          .lease = lock->scan.name.gate,
                                          .ttl_ms = LOCK_LEASE_TTL_MS};
        block->then_count++;
    } else if (kind == ATTEMPT_BEHIND) {
        /* Nothing is less than 0, so the `else` branch runs. */
        lock->conditions[2].number = 0;
    }
    lock->attempt = (uint8_t)kind;
    lock->is_trying = true;
    lock->must_try = false;
    service_txn(lock->watch.op, &lock->txn, on_attempted);
}

static void attempt(struct service_lock *lock)
{
    if (lock->waiter.queue == NULL)
        propose(lock, ATTEMPT_GATED);
    else
        propose(lock, lock_queue_is_first(&lock->waiter) ? ATTEMPT_IN_TURN : ATTEMPT_BEHIND);
}

static void begin(struct service_op *op, struct service_lock *lock, service_done_fn *done)
{
    dkv_assert(done != NULL && lock->done == NULL);
    lock->done = done;
    lock->txn.idempotency_key = lock->idempotency_key;
    lock->txn.receipt_block = &lock->request;
    lock->watch = (struct service_watch){.op = op, .ops = &watch_ops, .kind = SERVICE_WATCH_LOCK};
    lock->scope = (struct service_watch_scope){.keys = {.kind = KV_RANGE_KEY, .key = lock->key}};
}

void service_lock(struct service_op *op, struct service_lock *lock, service_done_fn *done)
{
    dkv_assert((lock->lease == 0) != (lock->ttl_ms == 0));
    dkv_assert(lock->wait_ms == 0 || lock->idempotency_key.len == 0);
    dkv_assert(lock->ticket.len == 0 || lock->idempotency_key.len == 0);
    begin(op, lock, done);
    lock->scope.deadline_us = service__now_us(op->service) + lock->wait_ms * 1000;
    lock_name_init(&lock->scan.name, lock->key);
    if (lock->ttl_ms != 0)
        lock->lease = new_id(lock);
    build_request(lock);
    attempt(lock);
}

void service_lock_fini(struct service_lock *lock)
{
    dkv_assert(lock->done == NULL && lock->waiter.queue == NULL);
    service_txn_fini(&lock->txn);
    service_range_fini(&lock->scan.range);
}

static void on_unlocked(struct service_op *op, int status)
{
    struct service_lock *lock = lock_of(op);

    lock->is_replayed = status == DKV_OK && kv_result_is_replayed(&lock->txn.result);
    if (status != DKV_OK || kv_result_outcome(&lock->txn.result) == KV_OUTCOME_SUCCEEDED)
        finish(lock, status);
    else if (lock->has_read_key)
        finish(lock, SERVICE_ELOCK_GONE);
    else
        service_await_applied(op, lock->txn.result.revision, on_applied);
}

/* Before version 9, a put with another lease, or with none, turned the lock into data. */
static void on_changed_key(struct service_op *op, int status)
{
    struct service_lock *lock = lock_of(op);
    struct node_view view;
    uint64_t lease = 0;

    lock->has_read_key = true;
    service_node_view(op->service, &view);
    if (status == DKV_OK && op->record->create_revision == lock->fence && op->record->lease != 0 &&
        kv_lock_verdict(lock->key, op->record, view.version_5_since) != KV_LOCK_NO)
        lease = op->record->lease;
    /* The second entry has a receipt of its own, which a repetition must look for. */
    dkv_assert(lock->txn.has_receipt_name == (lock->idempotency_key.len > 0));
    lock->txn.txn.receipt_name[0] ^= 1;
    if (status == DKV_OK || status == DKV_ENOENT)
        propose_unlock(lock, lease, on_unlocked);
    else
        finish(lock, status);
}

void service_unlock(struct service_op *op, struct service_lock *lock, service_done_fn *done)
{
    dkv_assert(lock->fence != 0);
    begin(op, lock, done);
    lock->is_trying = true;
    lock->txn.is_unlock = true;
    propose_unlock(lock, 0, on_unlocked);
}
