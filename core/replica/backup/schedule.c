/* Backups on a schedule. Each follows a read barrier, or a node that is cut off would replace good
 * backups by copies of its old content, and report success. */
#include "replica/backup/state.h"

#include <stdio.h>

#include "base/log.h"
#include "replica/client/api.h"

#define RETRY_US SECONDS(60)

/* The schedule goes on from the newest file, so that restarts neither skip nor repeat backups. */
void schedule__recover(struct replica *r)
{
    struct backup_view *view = &r->backup->schedule.view;
    struct backup_folder folder = saver__folder(r);
    char name[BACKUP_NAME_MAX];

    if (!folder__find_newest(&folder, name, &view->success_s))
        return;
    view->result = VIEW_BACKUP_OK;
    saver__path(r, name, view->file);
}

void backup__view(const struct replica *r, struct backup_view *view_out)
{
    uint64_t now_s = backup__time_s(r);

    *view_out = r->backup->schedule.view;
    view_out->interval_s = r->config.backup_interval_us / SECONDS(1);
    view_out->age_s = now_s > view_out->success_s ? now_s - view_out->success_s : 0;
}

static void fail(struct replica *r, const char *why)
{
    struct backup_schedule *s = &r->backup->schedule;
    uint64_t interval_us = r->config.backup_interval_us;

    s->phase = SCHEDULE_IDLE;
    s->retry_us = r->now_us + (interval_us < RETRY_US ? interval_us : RETRY_US);
    s->view.result = VIEW_BACKUP_FAILED;
    (void)snprintf(s->view.error, sizeof(s->view.error), "%.299s", why);
    log_error("snapshot", "backup.failed", "a scheduled backup has failed; it is tried again",
              LOG_STR("err", why), LOG_END);
}

static void succeed(struct replica *r)
{
    struct backup_schedule *s = &r->backup->schedule;
    const struct kv_backup_info *info = &s->saver.source.export.info;

    s->phase = SCHEDULE_IDLE;
    s->view = (struct backup_view){.result = VIEW_BACKUP_OK, .success_s = info->time_s};
    saver__path(r, s->saver.name, s->view.file);
    log_info("snapshot", "backup.saved", "a scheduled backup is complete",
             LOG_STR("file", s->view.file), LOG_U64("revision", info->revision),
             LOG_U64("keys", info->keys), LOG_END);
}

static void on_barrier(struct request *request)
{
    struct backup_schedule *s = container_of(request, struct backup_schedule, barrier.head);
    struct replica *r = s->replica;

    if (request->status == DKV_ECANCELED || r->backup->is_cancelled) {
        s->phase = SCHEDULE_IDLE;
    } else if (request->status != DKV_OK) {
        fail(r, "this node cannot confirm with a leader that its content is up to date");
    } else {
        s->phase = SCHEDULE_SAVING;
        saver__begin(r, &s->saver, false);
        r->needs_turn = true;
    }
}

static bool is_due(const struct replica *r)
{
    const struct backup_schedule *s = &r->backup->schedule;
    uint64_t now_s;

    if (r->config.backup_interval_us == 0 || r->config.is_volatile || r->is_stopping ||
        r->now_us < s->retry_us)
        return false;
    /* The election after a start is no failure. */
    if (r->leader_since_us == 0 && r->now_us < r->backup->opened_us + RETRY_US)
        return false;
    now_s = backup__time_s(r);
    return s->view.result != VIEW_BACKUP_OK || now_s < s->view.success_s ||
           SECONDS(now_s - s->view.success_s) >= r->config.backup_interval_us;
}

void schedule__turn(struct replica *r)
{
    struct backup_schedule *s = &r->backup->schedule;
    int status;

    if (s->phase == SCHEDULE_IDLE && is_due(r)) {
        s->phase = SCHEDULE_BARRIER;
        s->barrier =
            (struct request_barrier){.head = {.kind = REQUEST_BARRIER, .done = on_barrier}};
        replica__ask_barrier(r, &s->barrier);
    }
    if (s->phase != SCHEDULE_SAVING)
        return;
    status = saver__poll(r, &s->saver);
    if (status == DKV_OK)
        succeed(r);
    else if (status != DKV_PENDING)
        fail(r, s->saver.err.text);
}
