/* An observer waits for a change of the leader's key, and then reads the election at that revision.
 * So it misses no leader, and holds no queue for a client that reads slowly. */
#include "service/lock/election.h"
#include "service/keys.h"
#include "service/read/reads.h"
#include "service/private.h"

static struct kv_range candidates(const struct service_observer *o)
{
    return (struct kv_range){.kind = KV_RANGE_PREFIX, .key = o->prefix};
}

static int authorize(struct service_observer *o)
{
    const struct kv_range keys = candidates(o);

    return service_watch_authorize(&o->watch, &keys);
}

static void finish(struct service_observer *o, int status)
{
    service_watch_cancel(&o->watch);
    service_unpin(o->watch.op);
    service__call_done(&o->done, o->watch.op, status);
}

static void on_readable(struct service_op *op, int status);

static void read_present(struct service_op *op, int status)
{
    struct service_observer *o = op->compound;

    o->revision = o->create_revision = 0;
    if (status == DKV_OK)
        service_await_revision(op, 0, SERVICE_LINEARIZABLE, on_readable);
    else
        finish(o, status);
}

static void on_failed(struct service_observer *o, int status)
{
    if (!o->is_following || (status != SERVICE_ECOMPACTED && status != SERVICE_EREPLACED)) {
        finish(o, status);
        return;
    }
    (void)service__park(o->watch.op);
    service_defer(o->watch.op, read_present);
}

/* --- waiting --- */

static void await_change(struct service_observer *o)
{
    struct service_watch_scope scope = {.keys = candidates(o)};
    struct service_op *op = o->watch.op;
    int status = SERVICE_EGONE;

    if (o->create_revision != 0)
        scope.keys = (struct kv_range){.kind = KV_RANGE_KEY, .key = reads_slice(&o->key)};
    service_unpin(op);
    if (op->front_end->is_connected(op))
        status =
            service__park(op) ? service_watch_start(&o->watch, &scope, o->revision) : DKV_ENOMEM;
    if (status != DKV_OK)
        on_failed(o, status);
}

static void read_changed(struct service_op *op, int status)
{
    struct service_observer *o = op->compound;

    if (status == DKV_OK)
        service_await_revision(op, o->revision, SERVICE_STALE, on_readable);
    else
        finish(o, status);
}

static enum service_delivery on_changes(struct service_watch *watch,
                                        struct service_changes *changes)
{
    struct service_observer *o = container_of(watch, struct service_observer, watch);
    struct kv_change change;
    size_t cursor = 0;

    if (!service_changes_next(changes, &cursor, &change) || !change.has_new ||
        change.new_record.create_revision != o->create_revision)
        o->create_revision = 0;
    o->revision = changes->revision;
    service_watch_cancel(watch);
    (void)service__park(watch->op);
    service_defer(watch->op, read_changed);
    return SERVICE_TAKEN;
}

static void on_ended(struct service_watch *watch, int status)
{
    on_failed(container_of(watch, struct service_observer, watch), status);
}

/* --- reading --- */

/* A read has no watch, which would have noticed a revocation. */
static void answer(struct service_observer *o, int outcome)
{
    int status = authorize(o);

    finish(o, status == DKV_OK ? outcome : status);
}

static void on_key(struct service_op *op, int status)
{
    if (status == DKV_OK)
        answer(op->compound, DKV_OK);
    else
        on_failed(op->compound, status);
}

static void read_leader(struct service_observer *o)
{
    if (o->create_revision != 0)
        service_read_key(o->watch.op, reads_slice(&o->key), o->revision, on_key);
    else if (o->is_following)
        await_change(o);
    else
        answer(o, SERVICE_ENO_CANDIDATE);
}

static void on_searched(struct service_op *op, int status)
{
    struct service_observer *o = op->compound;

    if (status != DKV_OK) {
        on_failed(o, status);
        return;
    }
    o->create_revision = o->oldest.answer.create_revision;
    buf_set(&o->key, reads_slice(&o->oldest.answer.key));
    read_leader(o);
}

static void on_readable(struct service_op *op, int status)
{
    struct service_observer *o = op->compound;

    if (status != DKV_OK) {
        on_failed(o, status);
        return;
    }
    if (o->revision == 0)
        o->revision = op->revision;
    /* Revision 0 means that nothing was written yet. */
    if (o->create_revision != 0 || o->revision == 0) {
        read_leader(o);
        return;
    }
    o->oldest.keys = candidates(o);
    o->oldest.query = (struct creation_query){.revision = o->revision, .max = UINT64_MAX};
    service_search_creation(op, &o->oldest, on_searched);
}

void service_observe(struct service_op *op, struct service_observer *observer,
                     service_done_fn *done)
{
    static const struct service_watch_ops ops = {
        .changes = on_changes, .ended = on_ended, .outlives_leader = true};
    int status = service_check_key(op->service, observer->prefix);

    dkv_assert(done != NULL && observer->watch.op == NULL);
    op->compound = observer;
    observer->done = done;
    observer->watch = (struct service_watch){.op = op, .ops = &ops, .kind = SERVICE_WATCH_VALUES};
    read_present(op, status == DKV_OK ? authorize(observer) : status);
}

void service_observe_next(struct service_observer *observer, service_done_fn *done)
{
    dkv_assert(done != NULL && observer->done == NULL);
    observer->done = done;
    observer->is_following = true;
    await_change(observer);
}

void service_observer_abandon(struct service_observer *observer)
{
    if (service_watch_is_active(&observer->watch))
        finish(observer, SERVICE_EGONE);
}

void service_observer_fini(struct service_observer *observer)
{
    dkv_assert(observer->done == NULL);
    buf_fini(&observer->key);
    service_creation_search_fini(&observer->oldest);
}
