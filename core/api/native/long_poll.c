/* GET /kv/{key}?wait=: a read that waits while it has no news for its client.
 *
 * The change that ends the wait has the answer, so a thousand clients that wait for one key cost no
 * further read.  That is linearizable: the key had this state at a time during the request. */
#include "api/rest/routes.h"

#include "api/rest/params.h"
#include "api/rest/reply.h"
#include "service/keys.h"
#include "service/read/revisions.h"
#include "service/watch/watch.h"

struct long_poll {
    struct service_watch watch;
    struct service_watch_scope scope;
    enum service_consistency consistency;
    struct kv_record known; /* without its value; revision 0: the key is absent */
};

/* Whether the answer is 304, or 404 without a condition.  record is NULL for an absent key. */
static bool is_no_news(const struct call *call, const struct kv_record *record)
{
    return record == NULL ? !call_has_condition(call)
                          : route_key_is_unmodified(call, record->revision);
}

static void answer(struct call *call, const struct kv_record *record)
{
    call->request->on_abort = NULL;
    route_key_reply(call, record == NULL ? DKV_ENOENT : DKV_OK, record);
}

static void answer_no_news(struct call *call)
{
    const struct long_poll *poll = call->state;

    answer(call, poll->known.revision == 0 ? NULL : &poll->known);
}

static void remember(struct long_poll *poll, const struct kv_record *record)
{
    poll->known = record == NULL ? (struct kv_record){0} : *record;
    poll->known.value = (struct dkv_slice){"", 0};
}

static enum service_delivery on_changes(struct service_watch *watch,
                                        struct service_changes *changes)
{
    struct call *call = call_of(watch->op);
    struct kv_change change;
    size_t cursor = 0;
    const struct kv_record *record;

    if (!service_changes_next(changes, &cursor, &change) ||
        !service_changes_decompress(changes, &change, false))
        return SERVICE_TAKEN;
    record = change.has_new ? &change.new_record : NULL;
    call->op.revision = call->op.stale_index = change.revision;
    if (is_no_news(call, record)) {
        remember(call->state, record);
    } else {
        service_watch_cancel(watch);
        answer(call, record);
    }
    return SERVICE_TAKEN;
}

static void on_read(struct service_op *op, int status);

static void on_ended(struct service_watch *watch, int status)
{
    struct call *call = call_of(watch->op);
    const struct long_poll *poll = call->state;

    call->request->on_abort = NULL;
    if (status == SERVICE_EWAIT_OVER) {
        call->op.revision = service_watch_position(watch);
        answer_no_news(call);
        return;
    }
    /* After a snapshot or a restore only the storage knows whether the key has changed. */
    if (status == SERVICE_ECOMPACTED)
        status = service_watch_authorize(watch,
                                         &container_of(watch, struct long_poll, watch)->scope.keys);
    if (status == DKV_OK)
        status = service_authorize(&call->op, ACCESS_READ, call_key(call));
    if (!call_succeeded(call, status))
        return;
    (void)http_request_park(call->request);
    service_get(&call->op, call_key(call), poll->consistency, on_read);
}

static const struct service_watch_ops poll_ops = {
    .changes = on_changes, .ended = on_ended, .skips_gaps = true};

static void on_abort(struct http_request *request, enum http_abort why)
{
    struct service_watch *watch = request->user;

    (void)why;
    service_watch_cancel(watch);
    answer_no_news(call_of(watch->op));
}

static void begin_to_wait(struct call *call, struct long_poll *poll)
{
    uint64_t after =
        call->op.revision > poll->known.revision ? call->op.revision : poll->known.revision;
    int status = http_request_park(call->request)
                     ? service_watch_start(&poll->watch, &poll->scope, after)
                     : SERVICE_ETOO_MANY_WAITING;

    if (status == SERVICE_ECOMPACTED) {
        answer_no_news(call);
    } else if (call_succeeded(call, status)) {
        call->request->user = &poll->watch;
        call->request->on_abort = on_abort;
    }
}

static void on_read(struct service_op *op, int status)
{
    struct call *call = call_of(op);
    struct long_poll *poll = call->state;
    const struct kv_record *record = status == DKV_OK ? op->record : NULL;

    if (status != DKV_OK && status != DKV_ENOENT) {
        reply_status(call, status);
    } else if (!is_no_news(call, record) ||
               service_now_us(op->service) >= poll->scope.deadline_us ||
               http_request_is_half_closed(call->request)) {
        answer(call, record);
    } else {
        remember(poll, record);
        begin_to_wait(call, poll);
    }
}

void route_long_poll(struct call *call, enum service_consistency consistency)
{
    struct long_poll *poll;
    uint64_t wait_ms;

    if (!params_take_duration(call, "wait", ROUTE_WAIT_MAX_MS, &wait_ms))
        return;
    poll = call_new_state(call, sizeof(*poll), NULL);
    poll->watch = (struct service_watch){.op = &call->op, .ops = &poll_ops};
    poll->scope = (struct service_watch_scope){
        .keys = {.kind = KV_RANGE_KEY, .key = call_key(call)},
        .deadline_us = service_now_us(call->op.service) + wait_ms * 1000};
    poll->consistency = consistency;
    service_get(&call->op, call_key(call), consistency, on_read);
}
