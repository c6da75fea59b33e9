#include "node/serve/worker.h"

#include <event2/event.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/mailbox.h"
#include "base/mem.h"
#include "base/thread.h"

struct worker {
    struct request_origin origin; /* of the requests that its clients make */
    struct rest_config config;
    struct thread thread;
    struct mailbox mail;         /* requests that the raft thread gives back, and its orders */
    struct request history_mail; /* only wakes the loop */
    atomic_bool has_history_mail;
    sem_t halted, may_end;

    /* The worker's thread. */
    struct event_base *base;
    struct event *mail_event;
    struct rest *rest;
    bool has_halted;
};

/* What the raft thread wants of a worker.  It has the head of a request, so that it can travel with
 * those that are given back; done() carries it out on the worker's thread. */
struct order {
    struct request head;
    struct worker *worker;
    enum { ORDER_WAKE, ORDER_LIMITS, ORDER_DRAIN } kind;
    struct rest_limits limits;
};

static void carry_out(struct request *request)
{
    struct order *order = container_of(request, struct order, head);

    if (order->kind == ORDER_LIMITS)
        rest_set_limits(order->worker->rest, &order->limits);
    else if (order->kind == ORDER_DRAIN)
        rest_drain(order->worker->rest);
    free(order);
}

static void give_order(struct order order)
{
    struct order *copy = xmalloc(sizeof(*copy));

    *copy = order;
    copy->head.done = carry_out;
    mailbox_post(&order.worker->mail, &copy->head.link);
}

/* Raft thread. */
static void give_back(struct request_origin *origin, struct request *request)
{
    mailbox_post(&container_of(origin, struct worker, origin)->mail, &request->link);
}

/* --- its loop --- */

static void take_mail(struct worker *w)
{
    struct list mail;

    list_init(&mail);
    (void)mailbox_drain(&w->mail, &mail);
    FOR_EACH (request, request, &mail, link) {
        list_remove(&request->link);
        request->done(request);
    }
}

static void on_mail(evutil_socket_t fd, short what, void *arg)
{
    (void)fd;
    (void)what;
    (void)arg; /* the loop looks at the mailbox after every pass */
}

static void end(struct worker *w)
{
    rest_close(&w->rest);
    event_free(w->mail_event);
    event_base_free(w->base);
}

static int begin(void *ctx, struct dkv_error *err)
{
    struct worker *w = ctx;
    struct event_config *config = event_config_new();
    int status;

    (void)event_config_set_flag(config, EVENT_BASE_FLAG_NOLOCK);
    w->base = event_base_new_with_config(config);
    event_config_free(config);
    if (w->base == NULL)
        return dkv_error_set(err, DKV_ENOMEM, "make an event loop for a worker");
    w->mail_event = event_new(w->base, mailbox_fd(&w->mail), EV_READ | EV_PERSIST, on_mail, w);
    dkv_assert(w->mail_event != NULL);
    (void)event_add(w->mail_event, NULL);
    w->config.base = w->base;
    status = rest_open(&w->config, &w->rest, err);
    if (status == DKV_OK)
        status = rest_listen(w->rest, err);
    if (status != DKV_OK)
        end(w);
    return status;
}

static void wait_until(sem_t *posted)
{
    while (sem_wait(posted) != 0)
        ; /* a signal came */
}

static void run(void *ctx)
{
    struct worker *w = ctx;

    while (!thread_should_stop(&w->thread)) {
        bool can_block;

        take_mail(w);
        rest_flush(w->rest);
        /* The order that should wake the loop for its stop may have been taken just now. */
        can_block = !thread_should_stop(&w->thread) && mailbox_sleep(&w->mail);
        (void)event_base_loop(w->base, EVLOOP_ONCE | (can_block ? 0 : EVLOOP_NONBLOCK));
    }
    w->has_halted = true;
    (void)sem_post(&w->halted);
    wait_until(&w->may_end);
    take_mail(w);
    end(w);
}

bool worker_has_halted(const struct request_origin *origin)
{
    return container_of(origin, const struct worker, origin)->has_halted;
}

/* --- for the raft thread --- */

static void free_worker(struct worker *w)
{
    mailbox_close(&w->mail);
    (void)sem_destroy(&w->halted);
    (void)sem_destroy(&w->may_end);
    free(w);
}

int worker_open(const struct rest_config *config, int number, struct worker **worker_out,
                struct dkv_error *err)
{
    struct worker *w = xcalloc(1, sizeof(*w));
    char name[16];
    int status;

    w->config = *config;
    w->config.origin = &w->origin;
    w->origin.give_back = give_back;
    status = mailbox_open(&w->mail, err);
    if (status != DKV_OK) {
        free(w);
        return status;
    }
    (void)sem_init(&w->halted, 0, 0);
    (void)sem_init(&w->may_end, 0, 0);
    snprintf(name, sizeof(name), "dkv-worker-%d", number % 1000);
    status = thread_start(&w->thread, name, begin, run, w, err);
    if (status != DKV_OK) {
        free_worker(w);
        return status;
    }
    *worker_out = w;
    return DKV_OK;
}

void worker_set_limits(struct worker *worker, const struct rest_limits *limits)
{
    give_order((struct order){.worker = worker, .kind = ORDER_LIMITS, .limits = *limits});
}

static void take_history_mail(struct request *request)
{
    atomic_store(&container_of(request, struct worker, history_mail)->has_history_mail, false);
}

void worker_history_moved(struct worker *worker)
{
    if (!rest_follows_history(worker->rest) || atomic_exchange(&worker->has_history_mail, true))
        return;
    worker->history_mail.done = take_history_mail;
    mailbox_post(&worker->mail, &worker->history_mail.link);
}

void worker_drain(struct worker *worker)
{
    give_order((struct order){.worker = worker, .kind = ORDER_DRAIN});
}

bool worker_is_drained(const struct worker *worker)
{
    return rest_is_drained(worker->rest);
}

/* The order only wakes the loop, which looks whether it has to stop after each pass. */
void worker_halt(struct worker *worker)
{
    thread_request_stop(&worker->thread);
    give_order((struct order){.worker = worker, .kind = ORDER_WAKE});
    wait_until(&worker->halted);
}

void worker_close(struct worker **worker)
{
    struct worker *w = *worker;

    *worker = NULL;
    (void)sem_post(&w->may_end);
    thread_join(&w->thread);
    free_worker(w);
}
