#include "node/serve/offload.h"

#include <event2/event.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/job_thread.h"
#include "base/mem.h"
#include "base/refusals.h"

struct offload {
    struct job_thread thread;
    struct mailbox finished;
    struct event *finished_event;
};

static void on_finished(evutil_socket_t fd, short what, void *finished)
{
    (void)fd;
    (void)what;
    (void)job_thread_complete(finished);
    mailbox_rearm(finished);
}

static struct offload *open_offload(struct event_base *base, const char *name)
{
    struct offload *o = xcalloc(1, sizeof(*o));

    if (mailbox_open(&o->finished, NULL) != DKV_OK)
        goto fail;
    if (job_thread_start(&o->thread, name, &o->finished, NULL) != DKV_OK)
        goto fail_finished;
    o->finished_event =
        event_new(base, mailbox_fd(&o->finished), EV_READ | EV_PERSIST, on_finished, &o->finished);
    dkv_assert(o->finished_event != NULL);
    (void)event_add(o->finished_event, NULL);
    return o;

fail_finished:
    mailbox_close(&o->finished);
fail:
    free(o);
    return NULL;
}

bool offload_submit(struct offload **offload, struct event_base *base, const char *name,
                    struct env_job *job)
{
    if (*offload == NULL)
        *offload = open_offload(base, name);
    if (*offload == NULL) {
        LOG_OVERLOADED("open files or threads (ulimit -n, ulimit -u)", "a thread cannot start",
                       LOG_STR("thread", name), LOG_END);
        return false;
    }
    job_thread_submit(&(*offload)->thread, job);
    return true;
}

void offload_close(struct offload **offload)
{
    struct offload *o = *offload;

    if (o == NULL)
        return;
    *offload = NULL;
    job_thread_stop(&o->thread);
    job_thread_drop(&o->finished);
    event_free(o->finished_event);
    mailbox_close(&o->finished);
    free(o);
}
