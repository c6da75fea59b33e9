#include "base/job_thread.h"

#include <errno.h>
#include <poll.h>

#include "base/assert.h"

static void run(void *ctx)
{
    struct job_thread *t = ctx;
    struct pollfd fd = {.fd = mailbox_fd(&t->jobs), .events = POLLIN};

    while (!thread_should_stop(&t->thread)) {
        struct list *node = list_pop(&t->taken);

        if (node != NULL) {
            struct env_job *job = container_of(node, struct env_job, link);

            job->work(job);
            mailbox_post(t->finished, node);
        } else if (!mailbox_drain(&t->jobs, &t->taken) && mailbox_sleep(&t->jobs)) {
            while (poll(&fd, 1, -1) < 0)
                dkv_assert(errno == EINTR);
        }
    }
}

int job_thread_start(struct job_thread *t, const char *name, struct mailbox *finished,
                     struct dkv_error *err)
{
    int status = mailbox_open(&t->jobs, err);

    if (status != DKV_OK)
        return status;
    t->finished = finished;
    list_init(&t->taken);
    status = thread_start(&t->thread, name, NULL, run, t, err);
    if (status != DKV_OK)
        mailbox_close(&t->jobs);
    return status;
}

void job_thread_submit(struct job_thread *t, struct env_job *job)
{
    dkv_assert(job->work != NULL && job->done != NULL);
    mailbox_post(&t->jobs, &job->link);
}

void job_thread_stop(struct job_thread *t)
{
    /* This never runs, because the thread looks at the flag before each job. */
    struct list wake_up, *node;

    thread_request_stop(&t->thread);
    mailbox_post(&t->jobs, &wake_up);
    thread_join(&t->thread);
    (void)mailbox_drain(&t->jobs, &t->taken);
    list_remove(&wake_up);
    while ((node = list_pop(&t->taken)) != NULL)
        mailbox_post(t->finished, node);
    mailbox_close(&t->jobs);
}

static bool end_jobs(struct mailbox *finished, bool is_dropped)
{
    struct list jobs, *node;

    list_init(&jobs);
    if (!mailbox_drain(finished, &jobs))
        return false;
    while ((node = list_pop(&jobs)) != NULL) {
        struct env_job *job = container_of(node, struct env_job, link);

        if (!is_dropped)
            job->done(job);
        else if (job->drop != NULL)
            job->drop(job);
    }
    return true;
}

bool job_thread_complete(struct mailbox *finished)
{
    return end_jobs(finished, false);
}

void job_thread_drop(struct mailbox *finished)
{
    (void)end_jobs(finished, true);
}
