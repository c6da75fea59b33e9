#include "service/read/history_jobs.h"

#include <stdlib.h>

#include "base/mem.h"

enum {
    /* A get weighs 1.  The others hold a few megabytes, and take milliseconds. */
    RANGE_WEIGHT = 8,
    WEIGHT_MAX = 32,
    WAITING_MAX = 4096,
    AMPLE_BYTES = 256 << 20 /* With so much memory, reads need no further limit. */
};

/* --- admission --- */

bool history_jobs_lack_memory(const struct service *service)
{
    size_t bytes = service->backend->read_bytes_max;

    return bytes != 0 && bytes < AMPLE_BYTES;
}

/* Where memory is short, every read weighs as a range, because it may find the largest value. */
static bool has_room(const struct service *service)
{
    const struct service_backend *backend = service->backend;
    const struct pressure *pressure = backend->pressure->node;
    size_t weight = service->history_jobs.weight;

    if (!history_jobs_lack_memory(service))
        return weight < WEIGHT_MAX;
    if (pressure_is_contested(pressure) && pressure_spare_bytes(pressure) == 0)
        return weight == 0 && pressure_may_run_alone(backend->pressure, WORK_READS);
    return weight / RANGE_WEIGHT * max_u64(backend->value_max, BUDGET_STEP) <
           backend->read_bytes_max;
}

static void release_weight(struct service *service, size_t weight)
{
    struct service_history_jobs *jobs = &service->history_jobs;

    dkv_assert(jobs->weight >= weight);
    jobs->weight -= weight;
    pressure_add(service->backend->pressure, WORK_READS, -(int64_t)weight);
    if (jobs->waiting.count > 0)
        service->backend->turn_wanted(service->backend);
}

void history_jobs_begin_read(struct service *service)
{
    if (!history_jobs_lack_memory(service))
        return;
    service->history_jobs.weight += RANGE_WEIGHT;
    pressure_add(service->backend->pressure, WORK_READS, RANGE_WEIGHT);
}

void history_jobs_end_read(struct service *service)
{
    if (history_jobs_lack_memory(service))
        release_weight(service, RANGE_WEIGHT);
}

void history_jobs_admit_next(struct service_op *op, void (*proceed)(struct service_op *op))
{
    struct service_history_jobs *jobs = &op->service->history_jobs;

    op->proceed = proceed;
    list_push_front(&jobs->waiting.ops, &op->link);
    jobs->waiting.count++;
    op->service->backend->turn_wanted(op->service->backend);
}

static struct service_op *pop_waiting(struct service_history_jobs *jobs)
{
    bool has_begun = !list_is_empty(&jobs->waiting.ops);

    dkv_assert(jobs->waiting.count > 0);
    jobs->waiting.count--;
    return container_of(list_pop(has_begun ? &jobs->waiting.ops : &jobs->new_ops),
                        struct service_op, link);
}

bool history_jobs_admit(struct service_op *op, void (*retry)(struct service_op *op))
{
    struct service_history_jobs *jobs = &op->service->history_jobs;

    if (jobs->admitted == op || (jobs->waiting.count == 0 && has_room(op->service))) {
        jobs->admitted = NULL;
        return true;
    }
    if (jobs->waiting.count >= WAITING_MAX) {
        service__finish(op, DKV_ENOMEM);
        return false;
    }
    op->proceed = retry;
    service__enqueue(&jobs->new_ops, jobs->rounds, op);
    jobs->waiting.count++;
    return false;
}

void history_jobs__turn(struct service *service)
{
    struct service_history_jobs *jobs = &service->history_jobs;

    while (jobs->waiting.count > 0 && has_room(service)) {
        if (service_is_turn_full(service)) {
            service->backend->turn_wanted(service->backend);
            return;
        }
        service_spend(service, (size_t)8 * BUDGET_KEY);
        jobs->admitted = pop_waiting(jobs);
        jobs->admitted->proceed(jobs->admitted);
        jobs->admitted = NULL;
    }
}

/* Neither queue is in the order of age. */
static void refuse_overdue(struct service_history_jobs *jobs, struct list *ops)
{
    FOR_EACH (service_op, op, ops, link) {
        if (service_op_is_overdue(op)) {
            list_remove(&op->link);
            jobs->waiting.count--;
            service__finish(op, DKV_ENOMEM);
        }
    }
}

bool history_jobs_sweep(struct service *service)
{
    struct service_history_jobs *jobs = &service->history_jobs;

    refuse_overdue(jobs, &jobs->new_ops);
    refuse_overdue(jobs, &jobs->waiting.ops);
    return jobs->running.count > 0;
}

void history_jobs__cancel(struct service *service)
{
    while (service->history_jobs.waiting.count > 0)
        service__finish(pop_waiting(&service->history_jobs), DKV_ECANCELED);
}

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
    release_weight(service, job->weight);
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
        .weight = op->is_list || history_jobs_lack_memory(service) ? RANGE_WEIGHT : 1};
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
    jobs->weight += job->weight;
    pressure_add(backend->pressure, WORK_READS, (int64_t)job->weight);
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
