#include "service/read/history_jobs.h"

#include <stdlib.h>

#include "base/mem.h"
#include "service/read/admission.h"

void history_jobs__free(struct service *service)
{
    dkv_assert(service->history_jobs.running.count == 0);
    if (service->history_jobs.reader != NULL)
        history_reader_free(&service->history_jobs.reader);
}

/* --- one job --- */

static void on_work(struct env_job *base)
{
    struct history_job *job = container_of(base, struct history_job, base);

    job->status = job->work(job);
    if (atomic_fetch_sub(&job->service->history_jobs.unfinished, 1) > 1)
        return;
    history_reader_rest(job->reader);
    if (pressure_is_short(job->service->backend->pressure->node))
        history_reader_drop_block(job->reader);
}

static void end_job(struct history_job *job, int status)
{
    struct service *service = job->service;
    struct service_history_jobs *jobs = &service->history_jobs;

    list_remove(&job->op->link);
    jobs->running.count--;
    read_admission_release(service, job->weight);
    if (reads_unhold(job->op))
        job->done(job, status);
    history_undo_fini(&job->undo);
    buf_fini(&job->keys);
    free(job);
}

static void on_done(struct env_job *base)
{
    struct history_job *job = container_of(base, struct history_job, base);

    end_job(job, job->status);
}

static void on_drop(struct env_job *base)
{
    end_job(container_of(base, struct history_job, base), DKV_ECANCELED);
}

struct history_job *history_job_new(struct service_op *op, void *ctx)
{
    struct service *service = op->service;
    struct service_history_jobs *jobs = &service->history_jobs;
    struct history_job *job = xmalloc(sizeof(*job));

    if (jobs->reader == NULL)
        jobs->reader =
            history_reader_new(service_history(service), history_fs(service_history(service)));
    *job = (struct history_job){
        .op = op,
        .history = service_history(service),
        .reader = jobs->reader,
        .ctx = ctx,
        .base = {.work = on_work, .done = on_done, .drop = on_drop},
        .service = service,
        .weight = op->is_list || read_admission_limits_scans(service) ? READ_RANGE_WEIGHT : 1};
    return job;
}

void history_job_submit(struct history_job *job, history_work_fn *work, history_done_fn *done)
{
    struct service_history_jobs *jobs = &job->service->history_jobs;
    struct service_backend *backend = job->service->backend;
    struct service_op *op = job->op;
    int status;

    dkv_assert(op->done != NULL && !op->is_held);
    job->work = work;
    job->done = done;
    op->is_held = true;
    op->read_since_us = service__now_us(op->service);
    list_push(&jobs->running.ops, &op->link);
    jobs->running.count++;
    read_admission_hold(job->service, job->weight);
    atomic_fetch_add(&jobs->unfinished, 1);
    backend->sweep_wanted(backend);
    status = backend->offload(backend, &job->base);
    if (status == DKV_OK)
        return;
    atomic_fetch_sub(&jobs->unfinished, 1);
    end_job(job, status);
}

void history_job_finish(struct history_job *job, int status)
{
    service__finish(job->op, status);
}

/* --- reads at a revision --- */

static int run_undo(struct history_job *job)
{
    int status = history_undo_run(job->history, job->reader, &job->undo);

    /* A compaction may have replaced a file while it was read. */
    if (status == HISTORY_EFETCHING)
        status = history_undo_run(job->history, job->reader, &job->undo);
    return status;
}

void history_jobs_undo(struct service_op *op, const struct history_keys *keys, size_t limit,
                       enum history_detail detail, history_done_fn *done)
{
    struct history_job *job = history_job_new(op, NULL);
    struct history_undo *undo = &job->undo;

    *undo = (struct history_undo){.revision = op->past.revision,
                                  .epoch = op->past.epoch,
                                  .keys = *keys,
                                  .limit = limit,
                                  .detail = detail};
    (void)buf_reserve(&job->keys, keys->last.len + keys->first.len + 1);
    buf_add(&job->keys, keys->last.data, keys->last.len);
    buf_add(&job->keys, keys->first.data, keys->first.len);
    undo->keys.last.data = job->keys.data;
    undo->keys.first.data = job->keys.data + keys->last.len;
    history_job_submit(job, run_undo, done);
}
