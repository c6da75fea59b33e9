#include "node/serve/offload.h"

#include <errno.h>
#include <event2/event.h>
#include <poll.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/mailbox.h"
#include "base/mem.h"
#include "base/thread.h"

struct offload {
    struct thread thread;
    struct mailbox jobs, finished;
    struct list taken; /* from `jobs`, and not begun yet */
    struct event *finished_event;
};

static void run(void *ctx)
{
    struct offload *o = ctx;
    struct pollfd fd = {.fd = mailbox_fd(&o->jobs), .events = POLLIN};

    while (!thread_should_stop(&o->thread)) {
        struct list *node = list_pop(&o->taken);

        if (node != NULL) {
            struct env_job *job = container_of(node, struct env_job, link);

            job->work(job);
            mailbox_post(&o->finished, node);
        } else if (!mailbox_drain(&o->jobs, &o->taken) && mailbox_sleep(&o->jobs)) {
            while (poll(&fd, 1, -1) < 0)
                dkv_assert(errno == EINTR);
        }
    }
}

static void on_finished(evutil_socket_t fd, short what, void *arg)
{
    struct offload *o = arg;
    struct list jobs, *node;

    (void)fd;
    (void)what;
    list_init(&jobs);
    (void)mailbox_drain(&o->finished, &jobs);
    while ((node = list_pop(&jobs)) != NULL) {
        struct env_job *job = container_of(node, struct env_job, link);

        job->done(job);
    }
    mailbox_rearm(&o->finished);
}

int offload_open(struct event_base *base, struct offload **offload_out, struct dkv_error *err)
{
    struct offload *o = xcalloc(1, sizeof(*o));
    int status = mailbox_open(&o->jobs, err);

    if (status != DKV_OK)
        goto fail;
    status = mailbox_open(&o->finished, err);
    if (status != DKV_OK)
        goto fail_jobs;
    list_init(&o->taken);
    status = thread_start(&o->thread, "dkv-past", NULL, run, o, err);
    if (status != DKV_OK)
        goto fail_finished;
    o->finished_event =
        event_new(base, mailbox_fd(&o->finished), EV_READ | EV_PERSIST, on_finished, o);
    dkv_assert(o->finished_event != NULL);
    (void)event_add(o->finished_event, NULL);
    *offload_out = o;
    return DKV_OK;

fail_finished:
    mailbox_close(&o->finished);
fail_jobs:
    mailbox_close(&o->jobs);
fail:
    free(o);
    return status;
}

void offload_submit(struct offload *offload, struct env_job *job)
{
    dkv_assert(job->drop != NULL);
    mailbox_post(&offload->jobs, &job->link);
}

void offload_close(struct offload **offload)
{
    struct offload *o = *offload;
    struct env_job wake_up = {0};
    struct list *node;

    if (o == NULL)
        return;
    *offload = NULL;
    thread_request_stop(&o->thread);
    mailbox_post(&o->jobs, &wake_up.link);
    thread_join(&o->thread);
    (void)mailbox_drain(&o->jobs, &o->taken);
    (void)mailbox_drain(&o->finished, &o->taken);
    while ((node = list_pop(&o->taken)) != NULL) {
        struct env_job *job = container_of(node, struct env_job, link);

        if (job != &wake_up)
            job->drop(job);
    }
    event_free(o->finished_event);
    mailbox_close(&o->finished);
    mailbox_close(&o->jobs);
    free(o);
}
