/* Founds a cluster from a backup. One of the members that have it acts as the client of an ordinary
 * restore, and tries until that is applied. So a crash at any point needs no recovery of its own. */
#include "replica/backup/state.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/file.h"
#include "base/log.h"
#include "replica/identity/api.h"
#include "replica/identity/identity.h"

enum { PIECE_BYTES = 1 << 20 };
#define RETRY_US SECONDS(2)

bool backup__awaits_restore(const struct replica *r)
{
    return (identity__awaits_restore(r) || survivor__awaits_restore(r)) &&
           !replica__lacks_valid_state(r);
}

bool backup__awaits_content(const struct replica *r)
{
    return backup__awaits_restore(r) || identity__awaits_archive(r) ||
           (r->config.archive.store != NULL && identity__origin(r)->awaits_base &&
            !replica__lacks_valid_state(r));
}

int founding__compare(const struct replica *r, uint64_t offset, const struct buf *piece,
                      struct dkv_error *err)
{
    const struct backup_host *host = &r->config.backup_host;
    struct buf own = {0};
    int status;

    dkv_assert(piece->len > 0);
    status = host->read_founding(host->ctx, offset, piece->len, &own, err);
    if (status == DKV_OK && (own.len != piece->len || memcmp(own.data, piece->data, own.len) != 0))
        status = dkv_error_set(err, BACKUP_EREFUSED,
                               "its backup.restore_from differs; give all nodes the same file");
    buf_fini(&own);
    return status;
}

static void fail(struct backup_founding *f, const char *why)
{
    struct replica *r = f->replica;
    char error[sizeof(f->error)];

    f->is_active = false;
    /* A large file that keeps failing occupies the disks for half of the time at most. */
    f->retry_us = r->now_us + RETRY_US + (r->now_us - f->began_us);
    (void)snprintf(error, sizeof(error), "%.150s: %.240s",
                   f->path != NULL ? "the archive" : r->config.backup_host.founding_name, why);
    if (strcmp(error, f->error) != 0 && !r->backup->is_cancelled)
        log_error("snapshot", "restore.founding_failed",
                  "the cluster cannot be bootstrapped from its backup; it serves nothing, and "
                  "keeps trying",
                  LOG_STR("err", error), LOG_END);
    memcpy(f->error, error, sizeof(error));
}

static void read_piece(struct replica_job *job)
{
    struct backup_founding *f = container_of(job, struct backup_founding, job);
    const struct backup_host *host = &f->replica->config.backup_host;

    buf_reset(&f->request.data);
    if (f->path != NULL)
        f->status = file_read_path(f->replica->env->fs, f->path, f->offset, PIECE_BYTES,
                                   &f->request.data, &f->err);
    else
        f->status =
            host->read_founding(host->ctx, f->offset, PIECE_BYTES, &f->request.data, &f->err);
}

static void on_read(struct replica_job *job)
{
    struct backup_founding *f = container_of(job, struct backup_founding, job);

    f->offset += f->request.data.len;
    if (f->status != DKV_OK)
        f->request.step = BACKUP_ABORT;
    else
        f->request.step = f->request.data.len < PIECE_BYTES ? BACKUP_RESTORE : BACKUP_WRITE;
    backup__ask(f->replica, &f->request);
}

static void read_next(struct backup_founding *f)
{
    replica__submit(f->replica, ENV_QUEUE_SNAPSHOTS, &f->job, read_piece, on_read);
}

static void on_answer(struct request *request)
{
    struct backup_founding *f = container_of(request, struct backup_founding, request.head);

    dkv_assert(f->is_active);
    if (f->request.step == BACKUP_ABORT) {
        fail(f, f->err.text);
    } else if (request->status == DKV_ENOTSUP) {
        fail(f, "the version or the storage of a member does not support restores");
    } else if (request->status != DKV_OK) {
        fail(f, f->request.why[0] != '\0' ? f->request.why : status_text(request->status));
    } else if (f->request.step == BACKUP_WRITE) {
        read_next(f);
    } else {
        f->is_active = false;
        buf_fini(&f->request.data);
    }
}

/* Two at once would only delay each other, because the leader takes one such restore at most. */
static bool is_coordinator(const struct replica *r)
{
    for (size_t i = 0; i < r->peers_count; i++) {
        raft_id id = r->peers[i].member.id;

        if (id < r->config.self && identity__has_backup(r, id) && replica__can_reach(r, id))
            return false;
    }
    return identity__has_backup(r, r->config.self);
}

/* A node that is behind may only have yet to apply the restore. */
static bool is_up_to_date(const struct replica *r)
{
    return r->leader != 0 && r->state.term == r->term && r->state.index == r->commit_index &&
           cluster_identity_is_set(replica_identity(r)) && !backup__blocks_writes(r);
}

static bool is_due(const struct replica *r)
{
    const struct backup_founding *f = &r->backup->founding;

    return identity__awaits_restore(r) && !replica__lacks_valid_state(r) && !f->is_active &&
           r->now_us >= f->retry_us && is_up_to_date(r);
}

static void begin(struct replica *r, const char *path)
{
    struct backup_founding *f = &r->backup->founding;

    f->is_active = true;
    f->path = path;
    f->began_us = r->now_us;
    f->offset = 0;
    buf_fini(&f->request.data);
    f->request = (struct request_backup){.head = {.kind = REQUEST_BACKUP, .done = on_answer}};
    read_next(f);
}

void backup__found_from(struct replica *r, const char *path)
{
    if (is_due(r))
        begin(r, path);
}

static void report_old_backups(struct replica *r)
{
    const struct replica_peer *holder = identity__find_old_backups(r);
    struct backup_founding *f = &r->backup->founding;
    const char *pass_over = r->config.backup_host.pass_over;
    char why[sizeof(f->error)];

    if (holder == NULL || (r->role != RAFT_LEADER && pass_over[0] == '\0'))
        return;
    if (pass_over[0] != '\0')
        (void)snprintf(why, sizeof(why),
                       "it has backups, and archive.restore = no is left over from an earlier "
                       "start; to recover, restart the nodes without it and with the newest in "
                       "backup.restore_from; to start empty again, add archive.pass_over = %s",
                       pass_over);
    else
        (void)snprintf(
            why, sizeof(why),
            "it has backups of a cluster with these names on %s, and the nodes are empty; to "
            "recover, restart them with the newest in backup.restore_from; to start empty, "
            "with archive.restore = no",
            holder->member.name);
    f->began_us = r->now_us;
    fail(f, why);
}

static void update_marker(struct replica_job *job)
{
    struct backup_marker_update *m = container_of(job, struct backup_marker_update, job);
    const struct backup_host *host = &job->replica->config.backup_host;

    m->status = host->update_marker(host->ctx, &m->identity);
}

/* The schedule reports a directory that fails. */
static void on_marker_updated(struct replica_job *job)
{
    struct backup_marker_update *m = container_of(job, struct backup_marker_update, job);

    m->due_us = m->status == DKV_OK ? UINT64_MAX : job->replica->now_us + RETRY_US;
}

/* The job is queued before the first scheduled backup. It is repeated after each, because the files
 * may have been moved away. */
static void begin_marker_update(struct replica *r)
{
    struct backup_marker_update *m = &r->backup->marker;
    uint64_t saved_s = r->backup->schedule.view.success_s;

    if (r->config.backup_host.update_marker == NULL || m->job.is_busy ||
        (r->now_us < m->due_us && saved_s == m->saved_s) || r->is_stopping ||
        !cluster_identity_is_set(replica_identity(r)) || replica__lacks_valid_state(r) ||
        backup__awaits_content(r))
        return;
    m->identity = *replica_identity(r);
    m->saved_s = saved_s;
    replica__submit(r, ENV_QUEUE_SNAPSHOTS, &m->job, update_marker, on_marker_updated);
}

void founding__turn(struct replica *r)
{
    struct backup_founding *f = &r->backup->founding;

    begin_marker_update(r);
    if (r->leader != 0 && r->now_us >= f->retry_us && identity__awaits_archive(r))
        report_old_backups(r);
    if (!is_due(r))
        return;
    if (r->config.backup_host.read_founding != NULL && !r->config.archive.checks_backup &&
        is_coordinator(r))
        begin(r, NULL);
    else if (f->path == NULL || r->role != RAFT_LEADER)
        f->error[0] = '\0';
}

raft_index backup__last_restore(const struct replica *r)
{
    return r->backup->applied;
}

int backup__read_restored(struct fs *fs, raft_index index, struct kv_backup_info *info_out,
                          struct dkv_error *err)
{
    char path[STAGE_PATH_MAX];
    struct buf start = {0};
    int status;

    folder__applied_path(index, path);
    status = file_read_path(fs, path, 0, PIECE_BYTES, &start, err);
    if (status == DKV_OK)
        status = kv_backup_read_head((struct dkv_slice){start.data, start.len}, info_out, err);
    buf_fini(&start);
    return status;
}
