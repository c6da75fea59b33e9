/* Backups on a schedule. Each follows a read barrier, or a node that is cut off would replace good
 * backups by copies of its old content, and report success. */
#include "replica/backup/state.h"

#include <stdio.h>
#include <string.h>

#include "base/log.h"
#include "replica/client/api.h"
#include "replica/identity/api.h"

#define RETRY_US  SECONDS(60)
#define LIST_US   SECONDS(2)
#define BEHIND_US SECONDS(1)

/* --- what the directory holds --- */

static void list_folder(struct replica_job *job)
{
    struct backup_schedule *s = container_of(job, struct backup_schedule, listing.job);
    struct backup_listing *l = &s->listing;

    if (saver__open_folder(s->replica, &l->folder, &l->err) != DKV_OK)
        return;
    (void)folder__find_newest(&l->folder, l->newest, &l->newest_s);
    saver__close_folder(s->replica, &l->folder);
}

static void note_missing_dir(struct backup_schedule *s, const char *why)
{
    if (!s->view.is_dir_missing)
        log_error("snapshot", "backup.dir_missing",
                  "the backup directory cannot be written, so this node saves no backups",
                  LOG_STR("err", why), LOG_END);
    s->listed = (struct backup_folder){0};
    s->view.is_dir_missing = true;
    s->view.result =
        s->replica->config.limits.backup_interval_us != 0 ? VIEW_BACKUP_FAILED : VIEW_BACKUP_NONE;
    s->view.file[0] = '\0';
    (void)snprintf(s->view.error, sizeof(s->view.error), "%.299s", why);
}

static void on_listed(struct replica_job *job)
{
    struct backup_schedule *s = container_of(job, struct backup_schedule, listing.job);
    const struct backup_listing *l = &s->listing;
    struct replica *r = s->replica;

    s->phase = SCHEDULE_IDLE;
    s->list_us = r->now_us + LIST_US;
    if (l->err.status != DKV_OK) {
        note_missing_dir(s, l->err.text);
    } else if (l->folder.dir_id != s->listed.dir_id ||
               strcmp(l->folder.owner, s->listed.owner) != 0) {
        /* After a start or a mount, the schedule goes on from the newest file that is there. */
        s->listed = l->folder;
        s->retry_us = 0;
        s->view = (struct backup_view){.success_s = l->newest_s};
        if (l->newest_s != 0) {
            s->view.result = VIEW_BACKUP_OK;
            saver__path(r, l->newest, s->view.file);
        }
    } else if (l->newest_s < s->view.success_s) {
        /* No new one is due, or a job that moves each backup elsewhere would never end. */
        s->view.file[0] = '\0';
    }
}

static void list_if_due(struct replica *r)
{
    struct backup_schedule *s = &r->backup->schedule;

    if (r->now_us < s->list_us || r->config.is_volatile ||
        (r->config.limits.backup_interval_us == 0 && r->config.backup_host.open_dir == NULL))
        return;
    s->phase = SCHEDULE_LISTING;
    s->listing = (struct backup_listing){.folder = saver__folder(r)};
    replica__submit(r, ENV_QUEUE_SNAPSHOTS, &s->listing.job, list_folder, on_listed);
}

/* --- the schedule --- */

void schedule__view(const struct replica *r, struct backup_view *view_out)
{
    uint64_t now_s = r->backup->schedule.view.success_s == 0 ? 0 : backup__time_s(r);

    *view_out = r->backup->schedule.view;
    view_out->interval_s = r->config.limits.backup_interval_us / SECONDS(1);
    view_out->age_s = now_s > view_out->success_s ? now_s - view_out->success_s : 0;
}

static void fail(struct replica *r, const char *why)
{
    struct backup_schedule *s = &r->backup->schedule;
    uint64_t interval_us = r->config.limits.backup_interval_us;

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
    s->listed = s->saver.folder;
    s->list_us = 0; /* The host remembers a directory once it finds files there. */
    s->view = (struct backup_view){.result = VIEW_BACKUP_OK, .success_s = info->time_s};
    saver__path(r, s->saver.name, s->view.file);
    log_info("snapshot", "backup.saved", "saved scheduled backup", LOG_STR("file", s->view.file),
             LOG_U64("revision", info->revision), LOG_U64("keys", info->keys), LOG_END);
}

static bool has_just_started(const struct replica *r)
{
    return r->now_us < r->backup->opened_us + RETRY_US;
}

static void on_barrier(struct request *request)
{
    struct backup_schedule *s = container_of(request, struct backup_schedule, barrier.head);
    struct replica *r = s->replica;

    if (request->status == DKV_ECANCELED || r->backup->is_cancelled) {
        s->phase = SCHEDULE_IDLE;
    } else if (request->status != DKV_OK && r->leader != 0 && has_just_started(r)) {
        /* A node that has joined or was away must catch up first, which is no failure. */
        s->phase = SCHEDULE_IDLE;
        s->retry_us = r->now_us + BEHIND_US;
    } else if (request->status != DKV_OK) {
        fail(r, "this node cannot confirm with a leader that its data is up to date");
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

    if (r->config.limits.backup_interval_us == 0 || r->config.is_volatile || r->is_stopping ||
        r->now_us < s->retry_us || s->view.is_dir_missing || backup__awaits_content(r))
        return false;
    /* The election after a start is no failure. */
    if (r->leader_since_us == 0 && has_just_started(r))
        return false;
    /* The name of a backup has the identity, which a new cluster is about to get. */
    if (r->leader != 0 && identity__is_founding(r))
        return false;
    now_s = backup__time_s(r);
    return s->view.result != VIEW_BACKUP_OK || now_s < s->view.success_s ||
           SECONDS(now_s - s->view.success_s) >= r->config.limits.backup_interval_us;
}

void schedule__turn(struct replica *r)
{
    struct backup_schedule *s = &r->backup->schedule;
    int status;

    if (s->phase == SCHEDULE_IDLE)
        list_if_due(r);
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
