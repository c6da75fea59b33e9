/* A pass over the history (history/query.h): two jobs, and the storage between them. */
#include "service/read/history_jobs.h"

#include <stdlib.h>

#include "base/mem.h"
#include "service/read/admission.h"

enum { GET_WORK = 4 * BUDGET_KEY, BATCH_GETS_MAX = 64, BATCH_BYTES = 1 << 20 };

struct batch_get {
    struct kv_get get;
    struct batch *batch;
    struct kv_record record;
    struct buf value;
    bool is_found, is_dropped;
};

/* Gets that are in flight together, so that a remote storage needs one round trip for all. */
struct batch {
    struct service_op *op;
    size_t count, pending, bytes;
    int status;
    struct batch_get gets[];
};

static int complete(struct history_job *job)
{
    return history_pass_complete(job->history, job->reader, job->ctx);
}

/* A record beyond the batch's bytes is read again by the next batch. */
static void on_found(struct kv_get *get, const struct kv_record *record)
{
    struct batch_get *g = container_of(get, struct batch_get, get);
    const struct changes_read *read = g->batch->op->compound;
    struct kv_record plain = *record;

    g->is_found = true;
    g->is_dropped = g != g->batch->gets && g->batch->bytes >= BATCH_BYTES;
    /* The sweep may have failed the read already. */
    if (g->is_dropped || g->batch->op->done == NULL)
        return;
    /* Later, a corrupted value could not be told from one of the history. */
    if (g->batch->status == DKV_OK && !read->pass.keys_only)
        g->batch->status = values__decompress_stored(g->batch->op->service, &plain);
    buf_add(&g->value, plain.value.data, plain.value.len);
    g->record = plain;
    g->record.value = reads_slice(&g->value);
    g->batch->bytes += plain.value.len;
}

static void end_get(struct batch_get *g, int status)
{
    if (status == DKV_OK && !g->is_found)
        status = DKV_EIO;
    if (g->batch->status == DKV_OK && status != DKV_ENOENT)
        g->batch->status = status == DKV_EUNAVAIL ? SERVICE_EAWAY : status;
    g->batch->pending--;
}

static void free_batch(struct batch *batch)
{
    for (size_t i = 0; i < batch->count; i++)
        buf_fini(&batch->gets[i].value);
    free(batch);
}

/* Takes the batch.  False: the operation has failed. */
static bool supply(struct batch *batch)
{
    struct service_op *op = batch->op;
    struct changes_read *read = op->compound;
    int status = batch->status;
    struct dkv_slice key;

    for (const struct batch_get *g = batch->gets; g < batch->gets + batch->count; g++) {
        if (status != DKV_OK || g->is_dropped || !history_pass_wants(&read->pass, &key))
            break;
        history_pass_supply(&read->pass, g->is_found ? &g->record : NULL);
    }
    if (batch->bytes >= BATCH_BYTES)
        read->batch_size = 1;
    else if (batch->bytes < BATCH_BYTES / 2 && read->batch_size < BATCH_GETS_MAX &&
             kv_reader_is_async(op->service->backend->reader))
        read->batch_size *= 2;
    op->service->turn_bytes += batch->bytes;
    free_batch(batch);
    if (status != DKV_OK)
        service__finish(op, status);
    return status == DKV_OK;
}

static void ask_storage(struct service_op *op);

static void on_get_done(struct kv_get *get, int status)
{
    struct batch_get *g = container_of(get, struct batch_get, get);
    struct batch *batch = g->batch;
    struct service_op *op = batch->op;

    end_get(g, status);
    if (batch->pending > 0)
        return;
    if (!reads_end(op))
        free_batch(batch);
    else if (supply(batch))
        ask_storage(op);
}

/* False: the operation has failed, or waits for the storage. */
static bool read_batch(struct service_op *op, const struct dkv_slice *keys, size_t count)
{
    struct kv_reader *reader = op->service->backend->reader;
    struct batch *batch = xcalloc(1, sizeof(*batch) + count * sizeof(struct batch_get));

    batch->op = op;
    batch->count = batch->pending = count;
    service_spend(op->service, count * GET_WORK);
    for (size_t i = 0; i < count; i++) {
        struct batch_get *g = &batch->gets[i];
        int status;

        g->batch = batch;
        g->get.found = on_found;
        g->get.done = on_get_done;
        g->get.deadline_ms = kv_reader_is_async(reader) ? reads_deadline_ms(op) : 0;
        status = kv_reader_get(reader, &g->get, keys[i]);
        if (status != DKV_PENDING)
            end_get(g, status);
    }
    if (batch->pending == 0)
        return supply(batch);
    reads_wait(op);
    return false;
}

static void ask_storage(struct service_op *op)
{
    struct changes_read *read = op->compound;
    struct dkv_slice keys[BATCH_GETS_MAX];
    size_t count;

    while ((count = history_pass_peek(&read->pass, keys, read->batch_size)) > 0) {
        if (op->service->turn_bytes >= SERVICE_TURN_BYTES_MAX) {
            service__defer(op, ask_storage);
            return;
        }
        if (!reads_have_client(op) || !reads_may_begin(op) || !read_batch(op, keys, count))
            return;
    }
    op->is_list = true;
    history_job_submit(history_job_new(op, &read->pass), complete, history_job_finish);
}

static void on_completed(struct service_op *op, int status)
{
    const struct changes_read *read = op->compound;

    read_admission_end_scan(op->service);
    read->done(op, status);
}

static void on_collected(struct service_op *op, int status)
{
    struct changes_read *read = op->compound;

    if (status != DKV_OK) {
        read->done(op, status);
        return;
    }
    read_admission_begin_scan(op->service);
    service__begin(op, on_completed);
    op->is_list = false;
    read->batch_size = 1;
    ask_storage(op);
}

static int collect(struct history_job *job)
{
    return history_pass_collect(job->history, job->reader, job->ctx);
}

static void begin(struct service_op *op)
{
    struct changes_read *read = op->compound;

    if (reads_have_client(op) && read_admission_admit(op, begin))
        history_job_submit(history_job_new(op, &read->pass), collect, history_job_finish);
}

void service__read_changes(struct service_op *op, struct changes_read *read, service_done_fn *done)
{
    service__begin(op, on_collected);
    op->compound = read;
    op->is_list = true;
    read->done = done;
    begin(op);
}
