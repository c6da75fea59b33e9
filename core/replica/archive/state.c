/* The life cycle of the archive room, and what it shows to the others. */
#include "replica/archive/state.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/mem.h"
#include "replica/identity/api.h"
#include "replica/identity/identity.h"
#include "replica/space.h"

enum { TURN_US = 20 * 1000, DISK_US = 100 * 1000, FREE_SEGMENTS_MIN = 4 };
#define SILENCE_US SECONDS(10)

static void archive__open(struct replica *r)
{
    struct archive_state *a = xcalloc(1, sizeof(*a));

    dkv_assert(r->config.archive.object_bytes <= OBJECT_BYTES);
    /* A node that waits to join has no log yet. */
    if (r->config.is_volatile)
        r->config.archive = (struct archive_host){0};
    r->archive = a;
    list_init(&a->flushes);
    a->writer.replica = a->founding.replica = r;
    a->writer.bucket.store = a->inquiry.verdict.plan.bucket.store = r->config.archive.store;
    if (r->config.archive.object_bytes == 0)
        r->config.archive.object_bytes = OBJECT_BYTES;
}

static int remove_leftover(void *ctx, const char *name)
{
    struct fs *fs = ctx;

    if (strncmp(name, "archive-", strlen("archive-")) != 0)
        return 0;
    (void)fs->ops->remove(fs, BASE_PATH);
    (void)fs->ops->remove(fs, FOUNDING_PATH);
    return 1;
}

static void archive__recover(struct replica *r, raft_index last)
{
    struct fs *fs = r->env->fs;

    (void)last;
    if (!r->config.is_volatile)
        (void)fs->ops->list(fs, BACKUP_WORK_DIR, remove_leftover, fs);
}

static void archive__cancel(struct replica *r)
{
    atomic_store(&r->archive->is_cancelled, true);
    flush__turn(r);
}

static void archive__close(struct replica *r)
{
    struct archive_state *a = r->archive;

    dkv_assert(a->flushes_count == 0);
    retention__drop(r);
    archive_verdict_fini(&a->inquiry.verdict);
    buf_fini(&a->writer.segment.object);
    free(a->backlog.periods);
    free(a);
    r->archive = NULL;
}

static void archive__check(const struct replica *r)
{
    const struct archive_state *a = r->archive;

    dkv_assert(a->backlog.count <= PERIODS_MAX);
    dkv_assert(a->backlog.count == 0 || a->backlog.periods[0].stamp.index > a->progress.index);
    dkv_assert(a->flushes_count > 0 || list_is_empty(&a->flushes));
}

/* A long backlog is given up before it fills the disk, which would refuse writes. */
static void watch_disk(struct replica *r)
{
    const struct replica_config *c = &r->config;
    struct archive_state *a = r->archive;

    if (r->now_us < a->disk_us || c->ops->free_disk_bytes == NULL)
        return;
    a->disk_us = r->now_us + DISK_US;
    a->is_short_of_space = wal_bytes_after(r->wal, a->progress.index) > c->limits.log_bytes_max &&
                           c->ops->free_disk_bytes(c->ctx) < FREE_SEGMENTS_MIN * c->segment_bytes;
}

static void archive__turn(struct replica *r)
{
    struct archive_state *a = r->archive;

    if (r->config.archive.store == NULL || r->is_failed || atomic_load(&a->is_cancelled))
        return;
    if (r->now_us < a->turn_us && !r->is_stopping)
        return;
    a->turn_us = r->now_us + TURN_US;
    watch_disk(r);
    archive__found(r);
    writer__turn(r);
    position__turn(r);
    flush__turn(r);
    archive__send_frames(r);
}

void archive__wake(struct replica *r)
{
    r->archive->turn_us = 0;
    r->needs_turn = true;
}

void archive__set_progress(struct replica *r, const struct archive_progress *progress)
{
    raft_index before = r->archive->progress.index;

    if (progress->base_revision != r->archive->progress.base_revision)
        r->archive->inquiry.due_us = 0;
    if (progress->index != 0) {
        r->config.archive.has_moved = r->config.archive.may_be_copy = false;
        r->config.archive.is_original = true;
    }
    r->archive->progress = *progress;
    backlog__follow_progress(r, before);
}

/* --- local files --- */

struct removal {
    struct env_job job;
    struct fs *fs;
    const char *path;
};

static void remove_file(struct env_job *job)
{
    struct removal *removal = container_of(job, struct removal, job);

    (void)removal->fs->ops->remove(removal->fs, removal->path);
}

static void free_removal(struct env_job *job)
{
    free(container_of(job, struct removal, job));
}

void archive__remove_file(struct replica *r, const char *path)
{
    struct removal *removal = xmalloc(sizeof(*removal));

    *removal =
        (struct removal){.job = {.work = remove_file, .done = free_removal, .drop = free_removal},
                         .fs = r->env->fs,
                         .path = path};
    r->env->ops->submit(r->env, ENV_QUEUE_SNAPSHOTS, &removal->job);
}

/* Followers keep the backlog too, because any of them may be the next writer. */
static raft_index archive__harmless_cut(const struct replica *r)
{
    const struct archive_writer *w = &r->archive->writer;
    raft_index cut = r->archive->progress.index;
    uint64_t backlog_bytes_max = r->config.archive.backlog_bytes_max;

    if (r->config.archive.store == NULL || replica__is_full(r) || r->archive->is_short_of_space)
        return UINT64_MAX;
    if (!w->is_chain_open && (w->base.phase == BASE_SAVING || w->base.phase == BASE_UPLOADING))
        cut = w->base.began_index;
    /* The log waits for the first base. A gap would start another one, which takes as long. */
    if (archive__is_advancing(r))
        backlog_bytes_max = max_u64(backlog_bytes_max, r->config.limits.log_catch_up_bytes);
    return wal_bytes_after(r->wal, cut) > backlog_bytes_max ? UINT64_MAX : cut;
}

/* --- the view --- */

static const char *follower_error(const struct replica *r)
{
    const struct archive_state *a = r->archive;

    if (r->leader == 0 || r->now_us <= r->leader_since_us + SILENCE_US)
        return a->leader_error;
    if (r->now_us > a->heard_us + SILENCE_US)
        return "the leader does not archive; give all nodes the same [archive]";
    if (r->config.archive.restore != ARCHIVE_RESTORE_NO && identity__awaits_restore(r) &&
        r->state.index == r->commit_index && !identity__has_backup(r, r->leader))
        return "the leader lacks archive.restore; give all nodes the same [archive]";
    return a->leader_error;
}

static const char *upload_error(const struct replica *r)
{
    const struct archive_state *a = r->archive;

    if (r->config.archive.checks_backup && identity__awaits_restore(r))
        return a->founding.error;
    if (r->role != RAFT_LEADER && !writer__is_active(r))
        return follower_error(r);
    if (identity__awaits_restore(r) || identity__awaits_archive(r))
        return a->founding.error;
    if (replica_is_fenced(r))
        return "this cluster is fenced";
    if (!cluster_identity_is_set(replica_identity(r)) && !identity__is_founding(r))
        return "the cluster has no identity yet; upgrade and start all members";
    return a->writer.error[0] != '\0' ? a->writer.error : a->writer.base.error;
}

const char *archive__error(const struct replica *r)
{
    const char *error = upload_error(r);

    return error[0] != '\0' ? error : r->archive->inquiry.problem;
}

static void archive__view(const struct replica *r, struct node_view *view)
{
    const struct archive_state *a = r->archive;
    uint64_t since_us;

    if (r->config.archive.store == NULL)
        return;
    view->archive =
        (struct archive_view){.is_on = true,
                              .is_writer = writer__is_active(r),
                              .answer = verdict__answer(r),
                              .interval_us = r->config.archive.interval_us,
                              .revision = a->progress.revision,
                              .backlog_bytes = wal_bytes_after(r->wal, a->progress.index),
                              .base_revision = a->progress.base_revision,
                              .base_time_s = a->progress.base_time_s,
                              .requests = a->requests,
                              .failures = a->failures,
                              .uploaded_bytes = a->uploaded_bytes,
                              .gaps = a->gaps};
    view->archive.has_vanished = view->archive.is_writer &&
                                 view->archive.answer == ARCHIVE_UNAVAILABLE &&
                                 a->inquiry.has_vanished;
    if (backlog__oldest_write(r, UINT64_MAX, &since_us))
        view->archive.lag_us = r->now_us > since_us ? r->now_us - since_us : 1;
    (void)snprintf(view->archive.error, sizeof(view->archive.error), "%s", archive__error(r));
    if (view->restore.is_founding && view->restore.error[0] == '\0')
        (void)snprintf(view->restore.error, sizeof(view->restore.error), "%s", archive__error(r));
}

const struct replica_addon archive__addon = {
    .open = archive__open,
    .recover = archive__recover,
    .resign = archive__stop,
    .cancel = archive__cancel,
    .close = archive__close,
    .check = archive__check,
    .end_turn = archive__turn,
    .request_kind = REQUEST_FLUSH,
    .ask = archive__ask_flush,
    .batch_applied = archive__batch_applied,
    .content_replaced = archive__content_replaced,
    .view = archive__view,
    .compaction_limit = archive__harmless_cut,
};
