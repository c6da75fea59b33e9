#include "backlog.h"

#include <event2/event.h>

static void schedule(struct backlog *backlog)
{
    static const struct timeval interval = {.tv_usec = 250000};

    if (backlog->first == NULL)
        return;
    if (!backlog->is_in_flight)
        event_active(backlog->wake, EV_TIMEOUT, 0);
    if (!event_pending(backlog->expiry, EV_TIMEOUT, NULL))
        (void)event_add(backlog->expiry, &interval);
}

static void on_wake(evutil_socket_t fd, short what, void *arg)
{
    struct backlog *backlog = arg;

    (void)fd;
    (void)what;
    if (backlog->first == NULL || backlog->is_in_flight)
        return;
    backlog->is_in_flight = true;
    backlog->send(backlog->ctx);
}

static struct dkv_op *unlink_after(struct backlog *backlog, struct dkv_op *before)
{
    struct dkv_op *op = before == NULL ? backlog->first : backlog_next(before);

    if (op == NULL)
        return NULL;
    if (before == NULL)
        backlog->first = backlog_next(op);
    else
        before->plugin[0] = backlog_next(op);
    if (backlog->last == op)
        backlog->last = before;
    return op;
}

/* Ends one operation for each call, because done() may close the reader. */
static void on_expiry(evutil_socket_t fd, short what, void *arg)
{
    struct backlog *backlog = arg;
    uint64_t now_ms = store_now_ms(backlog->store);
    struct dkv_op *before = NULL, *op = backlog->first;

    (void)fd;
    (void)what;
    for (; op != NULL && (op->deadline_ms == 0 || now_ms < op->deadline_ms); op = backlog_next(op))
        before = op;
    if (op == NULL) {
        schedule(backlog);
        return;
    }
    (void)unlink_after(backlog, before);
    event_active(backlog->expiry, EV_TIMEOUT, 0);
    op->done(op, DKV_EUNAVAIL);
}

bool backlog_open(struct backlog *backlog, struct event_base *loop)
{
    backlog->wake = event_new(loop, -1, 0, on_wake, backlog);
    backlog->expiry = evtimer_new(loop, on_expiry, backlog);
    return backlog->wake != NULL && backlog->expiry != NULL;
}

void backlog_close(struct backlog *backlog)
{
    struct dkv_op *op;

    while ((op = backlog_take(backlog)) != NULL)
        op->done(op, DKV_ECANCELED);
    if (backlog->wake != NULL)
        event_free(backlog->wake);
    if (backlog->expiry != NULL)
        event_free(backlog->expiry);
}

void backlog_append(struct backlog *backlog, struct dkv_op *op)
{
    if (backlog->first == NULL) {
        backlog_prepend(backlog, op);
        return;
    }
    op->plugin[0] = NULL;
    backlog->last->plugin[0] = op;
    backlog->last = op;
}

void backlog_prepend(struct backlog *backlog, struct dkv_op *op)
{
    op->plugin[0] = backlog->first;
    backlog->first = op;
    if (backlog_next(op) != NULL)
        return;
    backlog->last = op;
    schedule(backlog);
}

struct dkv_op *backlog_take(struct backlog *backlog)
{
    return unlink_after(backlog, NULL);
}

void backlog_release(struct backlog *backlog)
{
    backlog->is_in_flight = false;
    schedule(backlog);
}
