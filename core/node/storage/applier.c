#include "node/storage/applier.h"

#include <errno.h>
#include <event2/event.h>
#include <poll.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/mem.h"
#include "base/thread.h"
#include "plugin/host.h"

struct applier {
    struct applier_config config;
    struct kv_machine *machine;
    struct mailbox finished; /* the raft thread reads */

    /* Raft thread.  These jobs are posted, and have not come back yet. */
    struct apply_job *posted_sync;
    size_t posted_restores;

    /* Home thread. */
    struct thread thread;
    struct mailbox inbox;
    struct list stop_mail; /* only wakes the thread, which looks at the flag before the mail */
    struct event *inbox_event;
    struct event *resume_event; /* when folded */
    struct list jobs;
    struct apply_job *job;  /* at work */
    struct apply_job *sync; /* pending beside it; the storage takes batches meanwhile */
    bool is_stopped;        /* no job is begun any more */
    bool is_starting;       /* nobody serves the results of queues yet */
    struct env_job restore_job;
    struct kv_load load; /* after a restore */
};

static void run_jobs(struct applier *a);

/* The owner opens a storage again that has lost content.  Until then the job waits, like one for a storage
 * that is away. */
static void hand_back(struct applier *a, struct apply_job *job, int status)
{
    if (status == DKV_ELOST) {
        atomic_store(a->config.verdict, status);
        status = DKV_EUNAVAIL;
    }
    job->status = status;
    apply_job_take_deadlines(job, a->machine);
    job->state = *kv_machine_state(a->machine);
    job->full =
        a->config.store->ops->full == NULL ? NULL : a->config.store->ops->full(a->config.store);
    if (a->config.store->ops->explain != NULL && job->err.text[0] == '\0')
        a->config.store->ops->explain(a->config.store, &job->err);
    if (job->err.status == DKV_ELOST)
        atomic_store(a->config.verdict, DKV_ELOST);
    mailbox_post(&a->finished, &job->link);
}

static void finish(struct applier *a, int status)
{
    struct apply_job *job = a->job;

    a->job = NULL;
    kv_machine_prepare_sweeps(a->machine);
    hand_back(a, job, status);
}

/* --- the kinds of jobs; each returns a status or DKV_PENDING --- */

static void batch_done(struct kv_batch *batch, int status)
{
    struct apply_job *job = container_of(batch, struct apply_job, batch);
    struct applier *a = job->batch_owner;

    finish(a, status);
    run_jobs(a);
}

static void sync_done(struct dkv_op *op, int status)
{
    struct dkv_index *index = container_of(op, struct dkv_index, op);
    struct apply_job *job = container_of(index, struct apply_job, index);
    struct applier *a = job->batch_owner;

    job->durable_index = index->index;
    a->sync = NULL;
    hand_back(a, job, status);
    run_jobs(a);
}

static void run_sync(struct applier *a, struct apply_job *job)
{
    int status = DKV_ENOTSUP;

    a->sync = job;
    job->index = (struct dkv_index){.op = {.done = sync_done}};
    if (a->config.store->ops->sync != NULL)
        status = a->config.store->ops->sync(a->config.store, &job->index);
    if (status == DKV_PENDING)
        return;
    a->sync = NULL;
    job->durable_index = job->index.index;
    hand_back(a, job, status);
}

static int run_pin(struct applier *a, struct apply_job *job)
{
    int status;

    if (!(a->config.store->caps & DKV_CAP_SNAPSHOT))
        return dkv_error_set(&job->err, DKV_ENOTSUP, "this storage plugin cannot make snapshots");
    status = a->config.store->ops->snapshot_open(a->config.store, &job->view);
    if (status != DKV_OK)
        return dkv_error_set(&job->err, status, "pin a view: %s", status_text(status));
    if (job->view->index == kv_machine_state(a->machine)->index)
        return DKV_OK;
    /* A batch took effect, and the storage could not say so: its results are not known yet. */
    a->config.store->ops->snapshot_close(job->view);
    job->view = NULL;
    return dkv_error_set(&job->err, DKV_EUNAVAIL,
                         "the storage has not confirmed yet what was applied last");
}

static int empty_store(struct dkv_store *store, struct dkv_error *err)
{
    struct dkv_restore *restore;
    int status = store->ops->restore_open(store, 0, &restore);

    if (status == DKV_OK)
        status = store->ops->restore_commit(restore, &(struct dkv_op){0});
    return status == DKV_OK
               ? DKV_OK
               : dkv_error_set(err, status, "begin the replay of the log: %s", status_text(status));
}

static int restore_now(struct applier *a, struct apply_job *job)
{
    if (job->kind == APPLY_REWRITE)
        return kv_rewrite_run(job->rewrite, a->config.store, kv_machine_state(a->machine),
                              &job->err);
    if (job->path[0] == '\0')
        return empty_store(a->config.store, &job->err);
    return kv_snapshot_restore(a->config.env->fs, job->path, a->config.store,
                               a->config.machine.home.directory, job->is_cancelled, &job->err);
}

static void restore_work(struct env_job *env_job)
{
    struct applier *a = container_of(env_job, struct applier, restore_job);

    a->job->status = restore_now(a, a->job);
}

static void load_done(struct kv_load *load, int status)
{
    struct applier *a = container_of(load, struct applier, load);

    a->job->err = load->err;
    finish(a, status);
    run_jobs(a);
}

static int load_state(struct applier *a, struct apply_job *job)
{
    int status;

    /* A rewrite leaves the content as it was. */
    if (job->kind == APPLY_REWRITE)
        return DKV_OK;
    a->load = (struct kv_load){.done = load_done};
    status = kv_machine_load(a->machine, &a->load);
    if (status != DKV_PENDING && status != DKV_OK)
        job->err = a->load.err;
    return status;
}

static void restore_done(struct env_job *env_job)
{
    struct applier *a = container_of(env_job, struct applier, restore_job);
    int status = a->job->status;

    if (status == DKV_OK)
        status = load_state(a, a->job);
    if (status == DKV_PENDING)
        return;
    finish(a, status);
    run_jobs(a);
}

static bool may_block(const struct apply_job *job)
{
    return job->kind == APPLY_RESTORE ||
           (job->kind == APPLY_REWRITE && (job->rewrite->call.flags & DKV_REWRITE_BACKGROUND) == 0);
}

static int run_restore(struct applier *a, struct apply_job *job)
{
    int status;

    if (job->kind == APPLY_RESTORE)
        kv_machine_close_history(a->machine);
    if (a->config.is_folded && !a->is_starting && may_block(job)) {
        a->restore_job = (struct env_job){.work = restore_work, .done = restore_done};
        a->config.env->ops->submit(a->config.env, ENV_QUEUE_SNAPSHOTS, &a->restore_job);
        return DKV_PENDING;
    }
    status = restore_now(a, job);
    return status == DKV_OK ? load_state(a, job) : status;
}

/* To wait for the sync here would hold up all entries, so the owner asks again. */
static int run_rewrite(struct applier *a, struct apply_job *job)
{
    if (a->sync == NULL || !may_block(job))
        return run_restore(a, job);
    job->rewrite->is_pending = true;
    return DKV_OK;
}

static int run_job(struct applier *a, struct apply_job *job)
{
    switch (job->kind) {
    case APPLY_ENTRIES:
        job->batch.done = batch_done;
        return kv_machine_apply(a->machine, &job->batch);
    case APPLY_SYNC:
        break;
    case APPLY_PIN:
        return run_pin(a, job);
    case APPLY_RESTORE:
        return run_restore(a, job);
    case APPLY_REWRITE:
        return run_rewrite(a, job);
    case APPLY_LOOK:
        return DKV_OK;
    }
    return DKV_EINVAL;
}

/* A restore and another sync wait for the sync that is pending; they do not come often. */
static struct apply_job *next_job(struct applier *a)
{
    struct apply_job *job;

    if (a->is_stopped || a->job != NULL || list_is_empty(&a->jobs))
        return NULL;
    job = container_of(a->jobs.next, struct apply_job, link);
    if (a->sync != NULL && (job->kind == APPLY_SYNC || job->kind == APPLY_RESTORE))
        return NULL;
    list_remove(&job->link);
    return job;
}

static void run_jobs(struct applier *a)
{
    struct apply_job *job;

    while ((job = next_job(a)) != NULL) {
        int status;

        job->batch_owner = a;
        if (job->kind == APPLY_SYNC) {
            run_sync(a, job);
            continue;
        }
        a->job = job;
        status = run_job(a, job);
        if (status != DKV_PENDING)
            finish(a, status);
    }
}

/* What the storage has under way may wait for a disk that is full, and so for ever: closing the
 * storage ends it. */
static void seal(struct applier *a)
{
    a->is_stopped = true;
    if (a->resume_event != NULL)
        event_free(a->resume_event);
    kv_machine_seal(a->machine);
}

/* --- the home thread's loop --- */

static void on_inbox(evutil_socket_t fd, short what, void *arg)
{
    (void)fd;
    (void)what;
    (void)arg; /* the loop drains after every pass */
}

static void wait_at_home(void *ctx)
{
    struct applier *a = ctx;

    (void)event_base_loop(a->config.home, EVLOOP_ONCE);
}

static int begin_home(void *ctx, struct dkv_error *err)
{
    struct applier *a = ctx;
    int status;

    a->inbox_event =
        event_new(a->config.home, mailbox_fd(&a->inbox), EV_READ | EV_PERSIST, on_inbox, a);
    dkv_assert(a->inbox_event != NULL);
    (void)event_add(a->inbox_event, NULL);
    status = kv_machine_open(a->config.store, a->config.home, &a->config.machine, &a->machine, err);
    if (status != DKV_OK)
        event_free(a->inbox_event);
    return status;
}

static void run_home(void *ctx)
{
    struct applier *a = ctx;

    while (!thread_should_stop(&a->thread)) {
        bool can_block;

        (void)mailbox_drain(&a->inbox, &a->jobs);
        if (thread_should_stop(&a->thread))
            break;
        run_jobs(a);
        can_block = mailbox_sleep(&a->inbox);
        (void)event_base_loop(a->config.home, EVLOOP_ONCE | (can_block ? 0 : EVLOOP_NONBLOCK));
    }
    seal(a);
    event_free(a->inbox_event);
}

/* --- for the raft thread --- */

static void on_resume(evutil_socket_t fd, short what, void *arg)
{
    struct applier *a = arg;

    (void)fd;
    (void)what;
    kv_machine_resume(a->machine);
}

/* Unlike an activated event, a timer waits until the loop has polled its sockets. */
static void resume_later(void *ctx)
{
    struct applier *a = ctx;

    (void)event_add(a->resume_event, &(struct timeval){0});
}

static int start_home(struct applier *a, struct dkv_error *err)
{
    int status;

    if (!a->config.is_folded)
        return thread_start(&a->thread, "dkv-apply", begin_home, run_home, a, err);
    a->config.machine.yield = resume_later;
    a->config.machine.yield_ctx = a;
    status = kv_machine_open(a->config.store, a->config.home, &a->config.machine, &a->machine, err);
    if (status != DKV_OK)
        return status;
    a->resume_event = evtimer_new(a->config.home, on_resume, a);
    dkv_assert(a->resume_event != NULL);
    return DKV_OK;
}

int applier_open(const struct applier_config *config, struct applier **applier_out,
                 struct kv_state *state_out, struct dkv_error *err)
{
    struct applier *a = xcalloc(1, sizeof(*a));
    int status;

    a->config = *config;
    a->config.machine.wait = wait_at_home;
    a->config.machine.wait_ctx = a;
    list_init(&a->jobs);
    status = mailbox_open(&a->finished, err);
    if (status != DKV_OK)
        goto fail_self;
    status = mailbox_open(&a->inbox, err);
    if (status != DKV_OK)
        goto fail_finished;
    status = start_home(a, err);
    if (status != DKV_OK)
        goto fail_inbox;
    *state_out = *kv_machine_state(a->machine);
    *applier_out = a;
    return DKV_OK;

fail_inbox:
    mailbox_close(&a->inbox);
fail_finished:
    mailbox_close(&a->finished);
fail_self:
    free(a);
    return status;
}

void applier_stop(struct applier *a)
{
    if (a->config.is_folded) {
        seal(a);
        return;
    }
    list_init(&a->stop_mail);
    thread_request_stop(&a->thread);
    mailbox_post(&a->inbox, &a->stop_mail);
    thread_join(&a->thread);
}

void applier_close(struct applier **applier)
{
    struct applier *a = *applier;

    if (a == NULL)
        return;
    *applier = NULL;
    dkv_assert(a->is_stopped);
    kv_machine_close(&a->machine);
    mailbox_close(&a->inbox);
    mailbox_close(&a->finished);
    free(a);
}

static void note_posted(struct applier *a, struct apply_job *job)
{
    if (job->kind == APPLY_SYNC)
        a->posted_sync = job;
    else if (job->kind == APPLY_RESTORE)
        a->posted_restores++;
    else if (job->kind == APPLY_REWRITE && a->posted_sync != NULL)
        a->posted_sync->is_awaited = true;
}

static void note_finished(struct applier *a, const struct apply_job *job)
{
    if (job == a->posted_sync)
        a->posted_sync = NULL;
    else if (job->kind == APPLY_RESTORE)
        a->posted_restores--;
}

static bool waits_for_storage(const struct applier *a)
{
    return a->posted_restores > 0 || (a->posted_sync != NULL && a->posted_sync->is_awaited);
}

void applier_post(struct applier *applier, struct apply_job *job)
{
    note_posted(applier, job);
    list_init(&job->link);
    if (applier->config.is_folded)
        list_push(&applier->jobs, &job->link);
    else
        mailbox_post(&applier->inbox, &job->link);
}

bool applier_turn(struct applier *applier)
{
    struct list finished;
    struct list *node;

    host_set_waiting(waits_for_storage(applier));
    if (applier->config.is_folded)
        run_jobs(applier);
    list_init(&finished);
    if (!mailbox_drain(&applier->finished, &finished))
        return false;
    while ((node = list_pop(&finished)) != NULL) {
        struct apply_job *job = container_of(node, struct apply_job, link);

        note_finished(applier, job);
        job->done(job);
    }
    return true;
}

struct mailbox *applier_mailbox(struct applier *applier)
{
    return &applier->finished;
}

static void note_run(struct apply_job *job)
{
    (void)job;
}

void applier_run(struct applier *applier, struct apply_job *job)
{
    struct pollfd fd = {.fd = mailbox_fd(&applier->finished), .events = POLLIN};

    job->done = note_run;
    applier->is_starting = true;
    applier_post(applier, job);
    while (!applier_turn(applier)) {
        if (applier->config
                .is_folded) { /* an answer of the storage comes through this thread's loop */
            wait_at_home(applier);
            continue;
        }
        if (!mailbox_sleep(&applier->finished))
            continue;
        while (poll(&fd, 1, -1) < 0)
            dkv_assert(errno == EINTR);
    }
    applier->is_starting = false;
}
