/* A candidate writes its key, and then watches that key and its predecessor, which is the newest of
 * the older ones.  So a handover costs one log entry, the holder's delete, and wakes one waiter. */
#include "service/lock/election.h"
#include "service/keys.h"
#include "service/private.h"
#include "service/read/reads.h"

enum {
    /* A lagging node may see the turn of a key that has long expired, so a longer wait ends with a
     * linearizable read.  This is a quarter of the shortest lease of etcd's clients. */
    UNVERIFIED_MAX_US = 500 * 1000,
    RETRY_PAUSE_US = 100 * 1000,
    WITHDRAWALS_MAX = 16
};

static struct service_campaign *campaign_of(const struct service_op *op)
{
    return container_of(op->compound, struct service_campaign, txn);
}

static bool has_client(const struct service_campaign *c)
{
    return c->watch.op->front_end->is_connected(c->watch.op);
}

static struct kv_range candidates(const struct service_campaign *c)
{
    return (struct kv_range){.kind = KV_RANGE_PREFIX, .key = c->prefix};
}

static bool lacks_leader(int status)
{
    return status == DKV_EUNAVAIL || status == DKV_EUNCERTAIN;
}

static void stop_watching(struct service_campaign *c)
{
    service_watch_cancel(&c->watch);
    service_watch_cancel(&c->predecessor_watch);
}

static void finish(struct service_campaign *c, int status)
{
    dkv_assert(!service_watch_is_active(&c->watch));
    service__call_done(&c->done, c->watch.op, status);
}

/* --- leaving the queue --- */

static void fail(struct service_campaign *c, int status);

static void on_withdrawn(struct service_op *op, int status)
{
    struct service_campaign *c = campaign_of(op);

    c->may_withdraw =
        (lacks_leader(status) || status == DKV_ENOMEM || status == REQUEST_EOUTDATED) &&
        ++c->withdrawals < WITHDRAWALS_MAX;
    fail(c, c->failure);
}

/* The client may have asked again with the same lease, and even have won.  That request has written
 * the key again, so the condition protects it. */
static void withdraw(struct service_op *op, int status)
{
    struct service_campaign *c = campaign_of(op);

    if (status == DKV_ECANCELED) {
        finish(c, c->failure);
        return;
    }
    c->condition.target = KV_TARGET_REVISION;
    c->condition.number = c->put_revision;
    c->ops[0] = (struct kv_txn_op){.kind = KV_TXN_DELETE, .range = c->condition.range};
    c->txn.txn.block = (struct kv_txn_block){
        .conditions = &c->condition, .condition_count = 1, .then_ops = c->ops, .then_count = 1};
    service_txn(op, &c->txn, on_withdrawn);
}

/* The withdrawal is deferred, because a closing node takes no requests. */
static void fail(struct service_campaign *c, int status)
{
    struct service_op *op = c->watch.op;

    dkv_assert(status != DKV_OK);
    stop_watching(c);
    service_unpin(op);
    c->failure = status;
    if (c->may_withdraw && status != SERVICE_ECANDIDATE_GONE && !op->service->is_draining &&
        !op->is_held)
        service_defer_cleanup(op, withdraw);
    else
        finish(c, status);
}

void service_campaign_abandon(struct service_campaign *campaign)
{
    if (service_watch_is_active(&campaign->watch))
        fail(campaign, SERVICE_EGONE);
}

/* --- waiting --- */

static void on_readable(struct service_op *op, int status);

static void verify(struct service_op *op, int status)
{
    campaign_of(op)->verified_us = service__now_us(op->service);
    campaign_of(op)->has_waited = false;
    if (status == DKV_OK)
        service_await_revision(op, 0, SERVICE_LINEARIZABLE, on_readable);
    else
        on_readable(op, status);
}

static void read_locally(struct service_op *op, int status)
{
    if (status == DKV_OK)
        service_await_revision(op, 0, SERVICE_STALE, on_readable);
    else
        on_readable(op, status);
}

static void look_again(struct service_campaign *c, service_done_fn *read)
{
    stop_watching(c);
    (void)service__park(c->watch.op);
    service_defer(c->watch.op, read);
}

/* A search has no watch, which would have noticed a revocation. */
static void answer(struct service_campaign *c, int outcome)
{
    const struct kv_range keys = candidates(c);
    int status = has_client(c) ? service_watch_authorize(&c->watch, &keys) : SERVICE_EGONE;

    if (status == DKV_OK)
        status = outcome;
    if (status == DKV_OK)
        finish(c, DKV_OK);
    else
        fail(c, status);
}

/* One transaction may delete a key and create it again. */
static bool ends_candidate(const struct service_changes *changes, struct dkv_slice key)
{
    struct kv_change change;
    size_t cursor = 0;

    while (service_changes_next(changes, &cursor, &change)) {
        if (kv_key_compare(change.key, key) == 0)
            return change.has_old && (!change.has_new || change.new_record.create_revision !=
                                                             change.old_record.create_revision);
    }
    return false;
}

static enum service_delivery on_changes(struct service_watch *watch,
                                        struct service_changes *changes)
{
    struct service_campaign *c = campaign_of(watch->op);

    if (ends_candidate(changes, c->key))
        fail(c, SERVICE_ECANDIDATE_GONE);
    else if (ends_candidate(changes, reads_slice(&c->predecessor.answer.key)))
        look_again(c, read_locally);
    return SERVICE_TAKEN;
}

static void on_ended(struct service_watch *watch, int status)
{
    struct service_campaign *c = campaign_of(watch->op);

    if (status == SERVICE_ECOMPACTED || status == SERVICE_EWAIT_OVER)
        look_again(c, verify);
    else
        fail(c, status);
}

/* A watch of a single key would need the right to read it, and a candidate has only list. */
static int watch_key(struct service_watch *watch, struct dkv_slice key, uint64_t revision,
                     uint64_t deadline_us)
{
    const struct service_watch_scope scope = {.keys = {.kind = KV_RANGE_PREFIX, .key = key},
                                              .deadline_us = deadline_us};

    return service_watch_start(watch, &scope, revision);
}

/* With a deadline it only pauses. */
static void wait_after(struct service_campaign *c, uint64_t revision, uint64_t deadline_us)
{
    int status = SERVICE_EGONE;

    service_unpin(c->watch.op);
    c->has_waited = true;
    if (has_client(c))
        status = service__park(c->watch.op) ? watch_key(&c->watch, c->key, revision, deadline_us)
                                            : DKV_ENOMEM;
    if (status == DKV_OK && deadline_us == 0)
        status =
            watch_key(&c->predecessor_watch, reads_slice(&c->predecessor.answer.key), revision, 0);
    if (status != DKV_OK)
        on_ended(&c->watch, status);
}

/* --- finding the predecessor --- */

/* A watch that begins after all revisions serves as the timer of the next attempt. */
static void on_read_failed(struct service_campaign *c, int status)
{
    if (lacks_leader(status) || status == DKV_ENOMEM || status == SERVICE_ECOMPACTED ||
        status == SERVICE_EREPLACED || status == REQUEST_ERESTORING)
        wait_after(c, INT64_MAX, service__now_us(c->watch.op->service) + RETRY_PAUSE_US);
    else
        fail(c, status);
}

static void on_searched(struct service_op *op, int status)
{
    struct service_campaign *c = campaign_of(op);

    if (status != DKV_OK) {
        on_read_failed(c, status);
    } else if (c->predecessor.answer.key.len > 0) {
        c->may_withdraw = true;
        wait_after(c, c->revision, 0);
    } else if (c->has_waited && service__now_us(op->service) - c->verified_us > UNVERIFIED_MAX_US) {
        look_again(c, verify);
    } else {
        answer(c, DKV_OK);
    }
}

static void on_key(struct service_op *op, int status)
{
    struct service_campaign *c = campaign_of(op);

    if (status == DKV_ENOENT ||
        (status == DKV_OK && op->record->create_revision > c->put_revision)) {
        answer(c, SERVICE_ECANDIDATE_GONE);
        return;
    }
    if (status != DKV_OK) {
        on_read_failed(c, status);
        return;
    }
    c->create_revision = op->record->create_revision;
    c->predecessor.keys = candidates(c);
    c->predecessor.query = (struct creation_query){
        .revision = c->revision, .max = c->create_revision - 1, .wants_newest = true};
    service_search_creation(op, &c->predecessor, on_searched);
}

static void on_readable(struct service_op *op, int status)
{
    struct service_campaign *c = campaign_of(op);

    if (status != DKV_OK) {
        on_read_failed(c, status);
        return;
    }
    c->revision = op->revision;
    service_read_key(op, c->key, c->revision, on_key);
}

/* --- entering the queue --- */

static void on_put(struct service_op *op, int status);

static void put_again(struct service_op *op, int status)
{
    if (status == DKV_OK)
        service_txn(op, &campaign_of(op)->txn, on_put);
    else
        finish(campaign_of(op), DKV_EUNCERTAIN);
}

/* A repeated put keeps the key's place, so the loss of the leader need not fail the request. */
static void on_put(struct service_op *op, int status)
{
    struct service_campaign *c = campaign_of(op);

    if (status == DKV_EUNCERTAIN && !op->service->is_draining) {
        c->failure = status;
        service_defer(op, put_again);
        return;
    }
    if (status != DKV_OK) {
        /* An earlier attempt may have taken effect. */
        finish(c, c->failure != DKV_OK ? c->failure : status);
        return;
    }
    c->put_revision = c->txn.result.revision;
    c->may_withdraw = kv_result_outcome(&c->txn.result) == KV_OUTCOME_SUCCEEDED;
    if (c->put_revision <= service_newest_revision(op->service))
        read_locally(op, DKV_OK);
    else
        on_read_failed(c, DKV_EUNCERTAIN);
}

static void build_put(struct service_campaign *c)
{
    const struct kv_range key = {.kind = KV_RANGE_KEY, .key = c->key};
    size_t skipped = c->ttl_ms == 0 ? 1 : 0;

    c->condition = (struct kv_condition){.range = key, .target = KV_TARGET_EXISTS};
    c->ops[0] = (struct kv_txn_op){.kind = KV_TXN_GRANT, .lease = c->lease, .ttl_ms = c->ttl_ms};
    c->ops[1] =
        (struct kv_txn_op){.kind = KV_TXN_PUT, .range = key, .value = c->value, .lease = c->lease};
    c->ops[2] = c->ops[1];
    c->ops[2].flags = c->keeps_value ? KV_PUT_IGNORE_VALUE : 0;
    c->txn.awaits_apply = true;
    c->txn.txn.block = (struct kv_txn_block){.conditions = &c->condition,
                                             .condition_count = 1,
                                             .then_ops = &c->ops[skipped],
                                             .then_count = 2 - skipped,
                                             .else_ops = &c->ops[2],
                                             .else_count = 1};
}

void service_campaign(struct service_op *op, struct service_campaign *campaign,
                      service_done_fn *done)
{
    static const struct service_watch_ops ops = {
        .changes = on_changes, .ended = on_ended, .outlives_leader = true};
    const struct kv_range keys = candidates(campaign);
    int status;

    dkv_assert(done != NULL && campaign->done == NULL);
    dkv_assert(campaign->lease != 0 && (!campaign->keeps_value || campaign->value.len == 0));
    campaign->done = done;
    campaign->watch = (struct service_watch){.op = op, .ops = &ops, .kind = SERVICE_WATCH_KEYS};
    campaign->predecessor_watch = campaign->watch;
    campaign->verified_us = service__now_us(op->service);
    build_put(campaign);
    status = service_check_key(op->service, campaign->key);
    if (status == DKV_OK)
        status = service_watch_authorize(&campaign->watch, &keys);
    if (status == DKV_OK)
        service_txn(op, &campaign->txn, on_put);
    else
        finish(campaign, status);
}

void service_campaign_fini(struct service_campaign *campaign)
{
    dkv_assert(campaign->done == NULL);
    service_txn_fini(&campaign->txn);
    service_creation_search_fini(&campaign->predecessor);
}
