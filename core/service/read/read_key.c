/* One key at a revision: what the storage has, unless the history knows a later change. */
#include "service/read/admission.h"
#include "service/read/history_jobs.h"
#include "service/keys.h"
#include "service/read/reads.h"

/* The record outlives the storage's call and the window's blob. */
static void keep(struct service_op *op, const struct kv_record *record)
{
    struct service_past *past = &op->past;

    buf_set(&past->value, record->value);
    past->record = *record;
    past->record.value =
        record->value.len > 0 ? reads_slice(&past->value) : (struct dkv_slice){"", 0};
    op->record = &past->record;
    op->service->turn_bytes += record->value.len;
}

static int undo(struct service_op *op, struct kv_change change)
{
    int status = values__decompress_old(op->service, &change);

    op->record = NULL;
    if (change.has_old && status == DKV_OK)
        keep(op, &change.old_record);
    return status;
}

/* The storage's value stays compressed until it is known to be the answer. */
static int decompress_kept(struct service_op *op)
{
    struct kv_record plain = *op->record;
    int status = values__decompress_stored(op->service, &plain);

    if (status == DKV_OK)
        keep(op, &plain);
    return status;
}

/* No limit counts the value, so it must not stay while the request waits.  done() may free the op. */
static void finish_get(struct service_op *op, int status)
{
    struct buf value;

    if (status == DKV_OK && op->record == NULL)
        status = DKV_ENOENT;
    if (status == DKV_OK && op->record->plain_len != 0)
        status = decompress_kept(op);
    value = op->past.value;
    op->past.value = (struct buf){0};
    service__finish(op, status == DKV_EUNAVAIL ? SERVICE_EAWAY : status);
    buf_fini(&value);
}

static void on_files_read(struct history_job *job, int status)
{
    if (status == DKV_OK && job->undo.changes.len > 0)
        status = undo(job->op, *(const struct kv_change *)(const void *)job->undo.changes.data);
    finish_get(job->op, status);
}

/* DKV_PENDING: a job ends the operation. */
static int undo_later_changes(struct service_op *op)
{
    struct history *history = service_history(op->service);
    const struct history_keys keys = {.first = op->key, .last = op->key};
    struct history_past *past;
    struct kv_change change;
    uint64_t epoch;
    bool is_on_disk;
    int status;

    /* A record that is old enough needs no search, if it is from the same content. */
    if (op->record != NULL && op->record->revision <= op->past.revision) {
        status = reads_check_past(op, &epoch, &is_on_disk);
        return status == DKV_OK && epoch != op->past.epoch ? SERVICE_EREPLACED : status;
    }
    status = history_past_open(history, op->past.revision, op->past.epoch, &keys, &past);
    if (status == HISTORY_ECOMPACTED) {
        history_jobs_undo(op, &keys, 1, HISTORY_VALUES, on_files_read);
        return DKV_PENDING;
    }
    if (status != DKV_OK)
        return status;
    if (history_past_next(past, &change))
        status = undo(op, change);
    service_spend(op->service, history_past_work(past));
    history_past_close(&past);
    return status;
}

static void end_get(struct service_op *op, int status)
{
    /* A plugin that reports success has broken its contract if it gave no record. */
    if (status == DKV_OK && op->record == NULL)
        status = DKV_EIO;
    if (status == DKV_OK || status == DKV_ENOENT)
        status = op->past.revision == 0 ? DKV_OK : undo_later_changes(op);
    if (status != DKV_PENDING)
        finish_get(op, status);
}

static void on_found(struct kv_get *get, const struct kv_record *record)
{
    struct service_op *op = container_of(get, struct service_op, get);

    /* The sweep may have failed the read already. */
    if (op->done != NULL)
        keep(op, record);
}

static void on_get_done(struct kv_get *get, int status)
{
    struct service_op *op = container_of(get, struct service_op, get);

    if (reads_end(op))
        end_get(op, status);
}

static void on_admitted_get_done(struct kv_get *get, int status)
{
    read_admission_end_scan(container_of(get, struct service_op, get)->service);
    on_get_done(get, status);
}

/* Such a get keeps the storage's value while a job looks for an older one. */
static bool counts_as_job(const struct service_op *op)
{
    bool is_on_disk = false;
    uint64_t epoch;

    if (op->past.revision != 0 && read_admission_limits_scans(op->service))
        (void)reads_check_past(op, &epoch, &is_on_disk);
    return is_on_disk;
}

static void get_now(struct service_op *op)
{
    struct kv_reader *reader = op->service->backend->reader;
    int status;

    if (op->service->turn_bytes >= SERVICE_TURN_BYTES_MAX) {
        service__defer(op, get_now);
        return;
    }
    if (!reads_have_client(op) || !reads_may_begin(op) || !reads_prepare_past(op, get_now))
        return;
    op->record = NULL;
    op->get.found = on_found;
    op->get.done = counts_as_job(op) ? on_admitted_get_done : on_get_done;
    op->get.deadline_ms = kv_reader_is_async(reader) ? reads_deadline_ms(op) : 0;
    status = op->past.is_own ? kv_reader_get_own(reader, &op->get, op->key)
                             : kv_reader_get(reader, &op->get, op->key);
    if (status == DKV_PENDING && op->get.done == on_admitted_get_done)
        read_admission_begin_scan(op->service);
    if (status == DKV_PENDING)
        reads_wait(op);
    else
        end_get(op, status);
}

static void begin_get(struct service_op *op)
{
    op->is_list = false;
    reads_begin_past(op, op->past.revision);
    get_now(op);
}

void reads_get_visible(struct service_op *op)
{
    int status;

    service_pin(op);
    status = service__reauthorize(op);
    if (status != DKV_OK) {
        service__finish(op, status);
        return;
    }
    op->revision = op->past.revision = op->past.pin.revision;
    op->past.is_own = false;
    service__note_shown(op, op->revision);
    begin_get(op);
}

void service_read_key(struct service_op *op, struct dkv_slice key, uint64_t revision,
                      service_done_fn *done)
{
    dkv_assert(key.len > 0 && key.len <= KV_READER_KEY_MAX);
    service__begin(op, done);
    op->key = key;
    op->past.is_own = kv_key_is_own(key);
    op->past.revision = revision;
    begin_get(op);
}

void service_get_at(struct service_op *op, struct dkv_slice key, uint64_t revision,
                    enum service_consistency consistency, service_done_fn *done)
{
    dkv_assert((op->rights & ACCESS_READ) != 0);
    dkv_assert(key.len > 0 && key.len <= KV_KEY_BYTES_MAX && !kv_key_is_own(key) && revision > 0);
    service__begin(op, done);
    reads_set_key(op, key);
    op->past.is_own = false;
    service__when_at(op, revision, consistency, begin_get);
}
