#include "service/backup.h"

#include <stdio.h>

#include "service/private.h"
#include "service/auth/rights.h"
#include "service/read/revisions.h"

/* Clusters may share backup.dir, and the permission to back up one does not extend to another. */
static enum needs needs_of(const struct request_backup *request, enum backup_step step)
{
    if (step == BACKUP_READ_FILE)
        return request->file.has_other_identity ? NEEDS_ADMIN_OF_ALL : NEEDS_BACKUP;
    return step == BACKUP_READ || step == BACKUP_LIST ? NEEDS_BACKUP : NEEDS_ADMIN_OF_ALL;
}

static int admit(struct service_op *op, const struct request_backup *request, enum backup_step step)
{
    int status = service_admit(op, needs_of(request, step));

    if (status != DKV_OK || step == BACKUP_LIST)
        return status;
    if (step == BACKUP_READ || step == BACKUP_READ_FILE)
        return service_authorize_backup(op);
    return service_authorize_restore(op, request->tokens == BACKUP_TOKENS_TAKE);
}

/* The first piece tells whose file it is.  ask() admits the others, because a client that leaves
 * during their read takes its credentials along. */
static int admit_to_file(struct service_backup *backup)
{
    const struct request_backup *request = &backup->request;
    int status;

    if (request->file.offset != request->data.len)
        return DKV_OK;
    status = admit(backup->op, request, BACKUP_READ_FILE);
    if (status == DKV_OK)
        service_audit(backup->op, "snapshot.save", request->file.name);
    return status;
}

static void ask(struct service_op *op, struct service_backup *backup, enum backup_step step);

/* The replica chooses the backup's revision with the first piece, so it may follow a revocation. */
static void admit_to_content(struct service_backup *backup)
{
    struct service_op *op = backup->op;

    backup->refusal = admit(op, &backup->request, BACKUP_READ);
    if (backup->refusal != DKV_OK && backup->is_open)
        ask(op, backup, BACKUP_ABORT);
    else
        service__finish(op, backup->refusal);
}

static void on_answered(struct request *head)
{
    struct service_backup *backup = container_of(head, struct service_backup, request.head);
    const struct request_backup *request = &backup->request;
    bool was_open = backup->is_open;

    backup->is_open =
        head->status == DKV_OK &&
        (request->step == BACKUP_WRITE || (request->step == BACKUP_READ && !request->is_last));
    if (head->status == DKV_OK && request->step == BACKUP_READ_FILE)
        service__finish(backup->op, admit_to_file(backup));
    else if (head->status == DKV_OK && request->step == BACKUP_READ && !was_open)
        admit_to_content(backup);
    else
        service__finish(backup->op, backup->refusal != DKV_OK ? backup->refusal : head->status);
}

static bool is_stopping(const struct service *service)
{
    struct node_view view;

    service_node_view(service, &view);
    return view.is_stopping;
}

static void ask(struct service_op *op, struct service_backup *backup, enum backup_step step)
{
    int status = step == BACKUP_ABORT ? DKV_OK : admit(op, &backup->request, step);

    backup->request.why[0] = '\0';
    /* A replica that stops may not answer any more, and ends its sessions by itself. */
    if (is_stopping(op->service)) {
        backup->is_open = false;
        status = DKV_ECANCELED;
    }
    if (status != DKV_OK) {
        service__finish(op, status);
        return;
    }
    if (step == BACKUP_RESTORE || (step == BACKUP_READ && !backup->is_open))
        service_audit(op, step == BACKUP_READ ? "snapshot.save" : "snapshot.restore", "");
    backup->op = op;
    backup->request.step = step;
    backup->request.head = (struct request){
        .kind = REQUEST_BACKUP, .tokens_revision = op->tokens_revision, .done = on_answered};
    service__ask(op->service, &backup->request.head);
}

static void read_first(struct service_op *op)
{
    ask(op, op->query, BACKUP_READ);
}

void service_backup_begin(struct service_op *op, struct service_backup *backup,
                          enum service_consistency consistency, service_done_fn *done)
{
    dkv_assert(backup->request.session == 0);
    service__begin(op, done);
    op->query = backup;
    service__when_readable(op, consistency, read_first);
}

void service_backup_next(struct service_op *op, struct service_backup *backup,
                         service_done_fn *done)
{
    dkv_assert(backup->is_open);
    service__begin(op, done);
    ask(op, backup, BACKUP_READ);
}

void service_backup_list(struct service_op *op, struct service_backup *backup,
                         service_done_fn *done)
{
    dkv_assert(backup->request.session == 0);
    service__begin(op, done);
    ask(op, backup, BACKUP_LIST);
}

void service_backup_read_file(struct service_op *op, struct service_backup *backup,
                              service_done_fn *done)
{
    dkv_assert(backup->request.session == 0);
    service__begin(op, done);
    ask(op, backup, BACKUP_READ_FILE);
}

void service_restore_write(struct service_op *op, struct service_backup *backup, bool is_last,
                           service_done_fn *done)
{
    dkv_assert(op->is_write && (backup->is_open || backup->request.session == 0));
    service__begin(op, done);
    ask(op, backup, is_last ? BACKUP_RESTORE : BACKUP_WRITE);
}

void service_backup_abort(struct service_op *op, struct service_backup *backup,
                          service_done_fn *done)
{
    dkv_assert(backup->is_open);
    service__begin(op, done);
    ask(op, backup, BACKUP_ABORT);
}

/* --- the lock that a restore runs under --- */

static void copy_record(struct buf *to, const struct kv_record *record)
{
    to->len = kv_record_encode(buf_reserve(to, kv_record_size(record)), record).len;
}

static void finish_lock(struct service_op *op, int status)
{
    struct service_backup *backup = op->compound;

    if (status == DKV_ENOENT)
        (void)snprintf(backup->request.why, sizeof(backup->request.why),
                       "the lock that this restore runs under is not held with the fencing token "
                       "%llu; it was released, overwritten or expired",
                       (unsigned long long)backup->fence);
    /* A read that has timed out leaves no doubt about the restore. */
    service__call_done(&backup->done, op, status == DKV_EUNCERTAIN ? DKV_EUNAVAIL : status);
}

static void on_lease_read(struct service_op *op, int status)
{
    struct service_backup *backup = op->compound;
    struct kv_lease lease;

    if (status == DKV_OK)
        status = kv_lease_decode(op->key, op->record->value, &lease);
    if (status == DKV_OK)
        copy_record(&backup->request.lock.lease_record, op->record);
    finish_lock(op, status);
}

static void on_lock_read(struct service_op *op, int status)
{
    struct service_backup *backup = op->compound;
    const struct kv_record *record = op->record;

    if (status == DKV_OK && (record->create_revision != backup->fence || record->lease == 0 ||
                             kv_lock_verdict(op->key, record, 0) != KV_LOCK_YES))
        status = DKV_ENOENT;
    if (status != DKV_OK) {
        finish_lock(op, status);
        return;
    }
    copy_record(&backup->request.lock.record, record);
    service_read_key(op, kv_lease_key(backup->lease_key, record->lease), 0, on_lease_read);
}

static void on_lock_readable(struct service_op *op, int status)
{
    const struct buf *key = &((const struct service_backup *)op->compound)->request.lock.key;

    if (status == DKV_OK)
        service_read_key(op, (struct dkv_slice){key->data, key->len}, 0, on_lock_read);
    else
        finish_lock(op, status);
}

void service_restore_keep_lock(struct service_op *op, struct service_backup *backup, uint64_t fence,
                               service_done_fn *done)
{
    dkv_assert(backup->request.session == 0 && backup->request.lock.key.len > 0);
    op->compound = backup;
    backup->done = done;
    backup->fence = fence;
    service_await_readable(op, SERVICE_LINEARIZABLE, on_lock_readable);
}

/* --- the archive --- */

static void on_flushed(struct request *request)
{
    service__finish(container_of(request, struct service_flush, request.head)->op, request->status);
}

void service_flush_archive(struct service_op *op, struct service_flush *flush, bool takes_over,
                           uint64_t wait_ms, service_done_fn *done)
{
    dkv_assert(op->is_free || (op->rights & ACCESS_ADMIN) != 0);
    service__begin(op, done);
    if (takes_over)
        service_audit(op, "archive.takeover", "");
    flush->op = op;
    flush->request.takes_over = takes_over;
    flush->request.wait_us = wait_ms * 1000;
    flush->request.head = (struct request){.kind = REQUEST_FLUSH, .done = on_flushed};
    service__ask(op->service, &flush->request.head);
}
