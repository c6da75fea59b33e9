/* A pass over the history (replica/history/query.h): two jobs, and the storage between them. */
#include "service/history_jobs.h"

enum { GET_WORK = 4 * BUDGET_KEY };

static void finish_job(struct history_job *job, int status)
{
    service__finish(job->op, status);
}

static int complete(struct history_job *job)
{
    return history_pass_complete(job->history, job->reader, job->ctx);
}

static void ask_storage(struct service_op *op, int status);

static void on_record(struct service_op *op, int status)
{
    struct changes_read *read = op->compound;

    read->status = status == DKV_ENOENT ? DKV_OK : status;
    if (read->status == DKV_OK)
        history_pass_supply(&read->pass, status == DKV_OK ? op->record : NULL);
    read->has_answer = true;
    if (!read->is_asking)
        ask_storage(op, read->status);
}

static void ask_storage(struct service_op *op, int status)
{
    struct changes_read *read = op->compound;
    struct dkv_slice key;

    for (; status == DKV_OK && history_pass_wants(&read->pass, &key); status = read->status) {
        service_spend(op->service, GET_WORK);
        read->is_asking = true;
        read->has_answer = false;
        service_read_key(op, key, 0, on_record);
        read->is_asking = false;
        if (!read->has_answer)
            return;
    }
    if (status != DKV_OK) {
        read->done(op, status);
        return;
    }
    service__begin(op, read->done);
    op->is_list = true;
    history_job_submit(history_job_new(op, &read->pass), complete, finish_job);
}

static int collect(struct history_job *job)
{
    return history_pass_collect(job->history, job->reader, job->ctx);
}

static void begin(struct service_op *op)
{
    struct changes_read *read = op->compound;

    if (reads_have_client(op) && history_jobs_admit(op, begin))
        history_job_submit(history_job_new(op, &read->pass), collect, finish_job);
}

void service__read_changes(struct service_op *op, struct changes_read *read, service_done_fn *done)
{
    service__begin(op, ask_storage);
    op->compound = read;
    op->is_list = true;
    read->done = done;
    begin(op);
}
