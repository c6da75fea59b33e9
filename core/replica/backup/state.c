/* The life cycle of the backup add-on, and the way of requests and frames into it. */
#include "replica/backup/state.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/mem.h"
#include "replica/identity/api.h"
#include "replica/time/api.h"

static void backup__open(struct replica *r)
{
    struct backup_state *b = xcalloc(1, sizeof(*b));

    r->backup = b;
    list_init(&b->requests);
    list_init(&b->lister.requests);
    b->opened_us = r->env->ops->now_us(r->env);
    b->schedule.replica = b->founding.replica = r;
}

static void backup__recover(struct replica *r, raft_index last)
{
    (void)last;
    if (r->config.is_volatile)
        return;
    (void)replica__now(r);
    staged__recover(r);
}

static void backup__cancel(struct replica *r)
{
    struct backup_state *b = r->backup;
    struct list *node;

    b->is_cancelled = true;
    atomic_store(&b->schedule.saver.is_cancelled, true);
    atomic_store(&b->proposal.saver.is_cancelled, true);
    atomic_store(&b->copier.is_cancelled, true);
    download__cancel(r);
    if (b->coordinator.phase == RESTORE_ORDERED)
        upload__end(r, DKV_EUNCERTAIN, "this node is stopping");
    else if (b->coordinator.phase != RESTORE_NONE)
        upload__end(r, DKV_ECANCELED, "");
    list_splice(&b->requests, &b->lister.requests);
    while ((node = list_pop(&b->requests)) != NULL)
        backup__answer(container_of(node, struct request_backup, head.link), DKV_ECANCELED, "");
}

static void backup__leave_storage(struct replica *r)
{
    struct backup_state *b = r->backup;

    for (size_t i = 0; i < DOWNLOADS_MAX; i++)
        apply_job_close_view(&b->downloads[i].source.pin);
    apply_job_close_view(&b->copier.source.pin);
    apply_job_close_view(&b->schedule.saver.source.pin);
    apply_job_close_view(&b->proposal.saver.source.pin);
}

static void backup__close(struct replica *r)
{
    struct backup_state *b = r->backup;

    for (size_t i = 0; i < DOWNLOADS_MAX; i++) {
        kv_export_fini(&b->downloads[i].source.export);
        buf_fini(&b->downloads[i].piece);
    }
    kv_export_fini(&b->schedule.saver.source.export);
    kv_export_fini(&b->proposal.saver.source.export);
    kv_export_fini(&b->copier.source.export);
    buf_fini(&b->chunks.chunk);
    buf_fini(&b->lister.data);
    buf_fini(&b->founding.request.data);
    stage__close(r);
    install__close(r);
    free(b);
    r->backup = NULL;
}

static void backup__check(const struct replica *r)
{
    const struct backup_state *b = r->backup;

    dkv_assert(b->coordinator.phase < RESTORE_SPREAD || b->coordinator.request != NULL);
    dkv_assert(b->proposal.phase == PROPOSAL_NONE || r->role == RAFT_LEADER || b->is_cancelled);
    dkv_assert(!b->stage.job.is_busy || b->stage.id != 0);
}

/* --- requests, frames and turns --- */

void backup__ask(struct replica *r, struct request_backup *request)
{
    list_push(&r->backup->requests, &request->head.link);
    r->needs_turn = true;
}

static void ask(struct replica *r, struct request *request)
{
    backup__ask(r, container_of(request, struct request_backup, head));
}

static void take_request(struct replica *r, struct request_backup *request)
{
    if (r->backup->is_cancelled) {
        backup__answer(request, DKV_ECANCELED, "");
    } else if (request->step == BACKUP_READ) {
        download__ask(r, request);
    } else if (request->step == BACKUP_LIST || request->step == BACKUP_READ_FILE) {
        lister__ask(r, request);
    } else if (request->step != BACKUP_ABORT) {
        upload__ask(r, request);
    } else {
        download__abort(r, request->session);
        upload__abort(r, request->session);
        backup__answer(request, DKV_OK, "");
    }
}

bool backup__wake(struct replica *r)
{
    r->needs_turn = r->needs_turn || !r->backup->is_cancelled;
    return !r->backup->is_cancelled;
}

static void backup__turn(struct replica *r)
{
    struct list requests, *node;

    /* An answer may bring the next request at once, which waits for the next turn. */
    list_init(&requests);
    list_splice(&requests, &r->backup->requests);
    while ((node = list_pop(&requests)) != NULL)
        take_request(r, container_of(node, struct request_backup, head.link));
    if (r->backup->is_cancelled || r->is_failed)
        return;
    download__turn(r);
    founding__turn(r);
    schedule__turn(r);
    survivor__turn(r);
    if (!r->backup->has_met_restore)
        return;
    stage__turn(r);
    upload__turn(r);
    propose__turn(r);
    install__turn(r);
    staged__turn(r);
}

bool backup__blocks_writes(const struct replica *r)
{
    return r->backup->proposal.phase != PROPOSAL_NONE || install__is_active(r);
}

static bool backup__waits_for_view(const struct replica *r)
{
    return r->now_us < r->backup->view_wanted_until_us;
}

static void backup__view(const struct replica *r, struct node_view *view)
{
    const struct backup_state *b = r->backup;
    struct restore_view *restore = &view->restore;

    schedule__view(r, &view->backup);
    restore->is_founding = backup__awaits_content(r) && !survivor__awaits_restore(r);
    if (b->install.entry.index != 0)
        (void)snprintf(restore->error, sizeof(restore->error), "%s", b->install.stall);
    else if (restore->is_founding && (backup__awaits_restore(r) || identity__awaits_archive(r)))
        (void)snprintf(restore->error, sizeof(restore->error), "%s", b->founding.error);
}

const struct replica_addon backup__addon = {
    .open = backup__open,
    .recover = backup__recover,
    .cancel = backup__cancel,
    .leave_storage = backup__leave_storage,
    .close = backup__close,
    .check = backup__check,
    .end_turn = backup__turn,
    .request_kind = REQUEST_BACKUP,
    .ask = ask,
    .apply_restore = install__take,
    .view = backup__view,
    .answers[ADDON_BLOCKS_WRITES] = backup__blocks_writes,
    .answers[ADDON_AWAITS_CONTENT] = backup__awaits_content,
    .answers[ADDON_WAITS_FOR_VIEW] = backup__waits_for_view,
};

/* --- for the other files of this folder --- */

void backup__answer(struct request_backup *request, int status, const char *why)
{
    (void)snprintf(request->why, sizeof(request->why), "%.399s", why);
    request_answer(&request->head, status);
}

int backup__check_room(const struct replica *r, const struct kv_footprint *content,
                       uint64_t unwritten_bytes, struct dkv_error *err)
{
    const struct backup_host *host = &r->config.backup_host;

    return host->check_room == NULL ? DKV_OK
                                    : host->check_room(host->ctx, content, unwritten_bytes, err);
}

uint64_t backup__time_s(const struct replica *r)
{
    return time__wall_us(r) / SECONDS(1);
}

uint64_t backup__new_id(struct replica *r)
{
    return r->env->ops->random(r->env) | 1;
}

int backup__client_status(int status)
{
    switch (status) {
    case DKV_OK:
    case DKV_ENOSPC:
    case BACKUP_ELIMITS:
    case BACKUP_EREFUSED:
    case KV_BACKUP_EFOREIGN:
    case KV_BACKUP_ETRUNCATED:
    case KV_BACKUP_EDAMAGED:
    case KV_BACKUP_ENEWER:
        return status;
    case DKV_ENOTSUP:
        return BACKUP_EIMPOSSIBLE;
    default:
        return BACKUP_EFAILED;
    }
}
