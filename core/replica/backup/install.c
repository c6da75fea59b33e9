/* Applies a RESTORE entry. The backup becomes an ordinary snapshot of that entry, which is then
 * loaded as the leader's would be. A start after a crash finds the snapshot, or applies the entry
 * again. A node without the file gives up its content, and gets that snapshot from the leader. */
#include "replica/backup/state.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/blob.h"
#include "base/error.h"
#include "base/exit_codes.h"
#include "base/file.h"
#include "base/log.h"
#include "base/mem.h"
#include "history/history.h"
#include "replica/apply.h"
#include "replica/client/api.h"
#include "replica/repair/api.h"
#include "replica/snapshot/api.h"

static void release(struct raft_entry *entry)
{
    blob_unref(entry->owner);
    *entry = (struct raft_entry){0};
}

/* A job may still work on an earlier entry, which the leader's snapshot has overtaken. */
void install__take(struct replica *r, const struct raft_entry *entry)
{
    struct backup_install *in = &r->backup->install;

    dkv_assert(entry->index == r->state.index + 1 && entry->owner != NULL);
    r->backup->has_met_restore = true;
    release(&in->next);
    in->next = *entry;
    (void)blob_ref(entry->owner);
}

bool install__is_active(const struct replica *r)
{
    return r->backup->install.entry.index != 0 || r->backup->install.next.index != 0;
}

void install__close(struct replica *r)
{
    struct backup_install *in = &r->backup->install;

    release(&in->next);
    release(&in->entry);
    free(in->info);
}

static bool is_overtaken(const struct replica *r)
{
    return r->is_restoring || r->state.index >= r->backup->install.entry.index;
}

/* Raft hands out the entries after `index` again. */
static void report_applied(struct replica *r, raft_index index)
{
    (void)replica__step(r, &(struct raft_event){.type = RAFT_APPLIED_PART, .index = index});
}

static void explain_stall(struct replica *r, int status, const char *why)
{
    struct backup_install *in = &r->backup->install;
    unsigned long long mib = (in->file_bytes >> 20) + 1;

    if (status == DKV_ENOMEM)
        (void)snprintf(in->stall, sizeof(in->stall), "free at least %llu MiB of memory", mib);
    else if (status != DKV_ENOSPC)
        (void)snprintf(in->stall, sizeof(in->stall), "%.299s", why);
    else if (!in->has_snapshot)
        (void)snprintf(in->stall, sizeof(in->stall),
                       "free space on the disk of node.data_dir, for a snapshot of %llu MiB", mib);
    else
        (void)snprintf(in->stall, sizeof(in->stall),
                       "the storage needs space for at least %llu MiB beside the old data: %s", mib,
                       r->config.storage_is_durable
                           ? "free space on its disk, or raise its limit (lmdb: map_size)"
                           : "free memory, or raise its limit (redis: maxmemory)");
}

/* The entry is committed, so all that this node can do is to try again. */
static void retry(struct replica *r, int status, const char *why)
{
    struct backup_install *in = &r->backup->install;
    const struct backup_coordinator *c = &r->backup->coordinator;
    bool has_complained = in->stall[0] != '\0';
    char text[BACKUP_WHY_MAX];

    in->retry_us = r->now_us + SECONDS(1);
    r->storage_is_full = status == DKV_ENOSPC;
    explain_stall(r, status, why);
    if (has_complained)
        return;
    log_error("snapshot", "restore.stalled",
              "a restore is committed, and this node cannot apply it yet; it keeps trying",
              LOG_STR("err", why), LOG_END);
    (void)snprintf(text, sizeof(text), "it is committed, but this node cannot apply it yet: %.240s",
                   in->stall);
    if (c->phase == RESTORE_ORDERED && c->id == in->restore.id)
        upload__end(r, DKV_EUNCERTAIN, text);
}

static void do_without_file(struct replica *r)
{
    struct backup_install *in = &r->backup->install;
    raft_index index = in->entry.index;

    /* A joining node may not have the entry yet that makes it the second member. */
    if (r->peers_count == 1 && r->peers[0].member.id == r->config.self) {
        replica__fail(r, EXIT_CODE_DAMAGE,
                      "entry %llu restores a backup that this node no longer has (%s).  Copy that "
                      "backup to " STAGE_DIR "/%016llx.staged in the data directory",
                      (unsigned long long)index, in->err.text, (unsigned long long)in->restore.id);
        return;
    }
    log_warn("snapshot", "restore.lacks_file",
             "this node lacks the file of a restore, and fetches the new data from the leader",
             LOG_STR("err", in->err.text), LOG_U64("index", index), LOG_END);
    release(&in->entry);
    report_applied(r, index - 1);
    (void)replica__step(r, &(struct raft_event){.type = RAFT_STATE_LOST});
    repair__require_content_at(r, index);
    replica__drop_pending(r, 0, RAFT_NUMBER_MAX);
    replica__refuse_reads(r);
    apply__content_replaced(r, NULL);
}

/* --- from the backup to a snapshot --- */

static void keep_as_applied(struct backup_install *in, struct fs *fs, const char *staged,
                            const char *applied)
{
    char earlier[STAGE_PATH_MAX];

    if (fs->ops->rename(fs, staged, applied) != DKV_OK)
        return;
    /* A start now begins with the snapshot of that earlier restore at the latest. */
    folder__applied_path(in->earlier, earlier);
    if (in->earlier != 0 && in->earlier < in->entry.index)
        (void)fs->ops->remove(fs, earlier);
    (void)fs->ops->sync_dir(fs, STAGE_DIR);
}

static void convert(struct replica_job *job)
{
    struct backup_install *in = container_of(job, struct backup_install, job);
    struct snapshot_file file = {in->entry.index, in->entry.term};
    const atomic_bool *is_cancelled = snapshot__stop_flag(job->replica);
    struct fs *fs = job->replica->env->fs;
    char staged[STAGE_PATH_MAX], applied[STAGE_PATH_MAX];

    folder__staged_path(in->restore.id, staged);
    folder__applied_path(in->entry.index, applied);
    keep_as_applied(in, fs, staged, applied);
    if (file_size(fs, applied, &in->file_bytes) != DKV_OK &&
        file_size(fs, staged, &in->file_bytes) != DKV_OK)
        in->file_bytes = 0;
    (void)fs->ops->remove(fs, SNAPSHOT_SAVE_TMP);
    in->status = kv_restore_make_snapshot(fs, applied, SNAPSHOT_SAVE_TMP, &in->restore, in->info,
                                          is_cancelled, &in->err);
    if (in->status == KV_RESTORE_ESOURCE) { /* The rename may have failed. */
        struct dkv_error err = {0};

        in->status = kv_restore_make_snapshot(fs, staged, SNAPSHOT_SAVE_TMP, &in->restore, in->info,
                                              is_cancelled, &err);
        if (in->status != KV_RESTORE_ESOURCE)
            in->err = err;
    }
    if (in->status == DKV_OK) {
        in->status = snapshot__publish(fs, SNAPSHOT_SAVE_TMP, &file, in->keep_from);
        if (in->status != DKV_OK)
            (void)dkv_error_set(&in->err, in->status, "put the snapshot in place: %s",
                                status_text(in->status));
    }
    if (in->status != DKV_OK)
        (void)fs->ops->remove(fs, SNAPSHOT_SAVE_TMP);
}

static void on_converted(struct replica_job *job)
{
    struct backup_install *in = container_of(job, struct backup_install, job);
    struct replica *r = job->replica;

    if (in->status != KV_RESTORE_ESOURCE && in->entry.index > r->backup->applied)
        r->backup->applied = in->entry.index;
    if (in->status == DKV_ECANCELED) {
        in->retry_us = UINT64_MAX; /* The node stops, and its next start does it. */
    } else if (is_overtaken(r) || r->is_damaged) {
        return;
    } else if (in->status == KV_RESTORE_ESOURCE) {
        do_without_file(r);
    } else if (in->status != DKV_OK) {
        retry(r, in->status, in->err.text);
    } else {
        in->has_snapshot = true;
        snapshot__adopt(r, &(struct snapshot_file){in->entry.index, in->entry.term});
    }
}

static void start_conversion(struct replica *r)
{
    struct backup_install *in = &r->backup->install;

    if (in->info == NULL)
        in->info = xmalloc(sizeof(*in->info));
    snapshot__describe(r, in->entry.index, in->info);
    snapshot__abandon_file(r);
    in->keep_from = snapshot__startable(r);
    in->restore.purged = r->state.purged;
    in->earlier = r->backup->applied;
    replica__submit(r, ENV_QUEUE_SNAPSHOTS, &in->job, convert, on_converted);
}

/* --- from the snapshot into the storage --- */

static void finish(struct replica *r, const struct kv_state *state)
{
    struct backup_install *in = &r->backup->install;
    const struct kv_state replaced = r->state;

    dkv_assert(state->index == in->entry.index);
    history_note_restore(r->config.history, in->restore.revision);
    apply__content_replaced(r, state);
    log_info("snapshot", "restore.done", "the data is now that of a backup",
             LOG_U64("revision", in->restore.revision), LOG_U64("keys", state->keys),
             LOG_U64("leases", state->leases), LOG_U64("replaced_leases", replaced.leases),
             LOG_STR("tokens", in->restore.takes_tokens ? "restored" : "kept"),
             LOG_STR("replaced_on", in->restore.node), LOG_STR("replaced", in->restore.path),
             LOG_END);
    report_applied(r, state->index);
    staged__end(r, in->restore.id, DKV_OK, "");
    upload__on_restored(r, &in->restore, &replaced);
    release(&in->entry);
    replica__answer_overtaken(r);
    replica__release_barriers(r);
}

static void on_loaded(struct apply_job *job)
{
    struct replica *r = job->owner;
    struct backup_install *in = &r->backup->install;

    (void)replica__now(r);
    r->needs_turn = true;
    in->is_loading = false;
    if (job->status == DKV_OK) {
        finish(r, &job->state);
    } else if (job->status == DKV_ECANCELED) {
        in->retry_us = UINT64_MAX;
    } else if (is_overtaken(r)) {
        return;
    } else if (job->status == KV_EDAMAGED) {
        replica_storage_damaged(r, "the restore of a backup found a corrupted page");
    } else if (replica__may_pass(job->status) || job->status == DKV_ENOMEM ||
               job->status == DKV_ECORRUPT) {
        in->has_snapshot = job->status != DKV_ECORRUPT;
        retry(r, job->status, job->err.text);
    } else {
        replica__fail(r, EXIT_CODE_IO, "%s", job->err.text);
    }
}

static void start_loading(struct replica *r)
{
    struct backup_install *in = &r->backup->install;

    in->is_loading = true;
    snapshot__restore(r, &(struct snapshot_file){in->entry.index, in->entry.term}, &in->load,
                      on_loaded);
}

/* --- the next step --- */

static bool take_next(struct replica *r)
{
    struct backup_install *in = &r->backup->install;

    release(&in->entry);
    in->entry = in->next;
    in->next = (struct raft_entry){0};
    in->has_snapshot = false;
    in->stall[0] = '\0';
    in->retry_us = 0;
    if (kv_restore_decode(in->entry.data, in->entry.len, &in->restore) == DKV_OK &&
        in->restore.id != 0 && in->restore.revision >= in->entry.index && !r->config.is_volatile)
        return true;
    replica__fail(r, EXIT_CODE_DAMAGE,
                  "entry %llu cannot be applied: it is corrupted or of a newer version",
                  (unsigned long long)in->entry.index);
    return false;
}

void install__turn(struct replica *r)
{
    struct backup_install *in = &r->backup->install;
    SCRATCH struct raft_status status;

    if (!install__is_active(r) || in->job.is_busy || in->is_loading ||
        (in->next.index != 0 && !take_next(r)))
        return;
    if (is_overtaken(r)) {
        release(&in->entry);
        return;
    }
    /* A start uses no snapshot of an entry that its log lacks. */
    raft_status(r->raft, &status);
    if (r->is_damaged || r->now_us < in->retry_us || status.durable < in->entry.index)
        return;
    if (in->has_snapshot)
        start_loading(r);
    else
        start_conversion(r);
}
