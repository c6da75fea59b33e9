/* Making snapshots and cutting the log.
 *
 * Storage that survives a crash by itself is only asked how far it is durable, and the log is cut
 * below that; a file is made when a peer needs one.  Storage in memory gets a file each time. */
#include "replica/snapshot/state.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/exit_codes.h"
#include "base/file.h"
#include "base/log.h"
#include "base/mem.h"
#include "replica/addon.h"
#include "replica/apply.h"
#include "replica/client/api.h"
#include "history/disk/disk.h"
#include "replica/log.h"
#include "replica/repair/api.h"
#include "replica/space.h"

void snapshot__note_startable(struct replica *r, raft_index index)
{
    struct snapshots *s = r->snapshots;

    if (s->startable >= index)
        return;
    s->older = s->startable;
    s->startable = index;
}

/* One of the same index has replaced the one before. */
void snapshot__note_newest(struct replica *r, const struct snapshot_file *file)
{
    struct snapshots *s = r->snapshots;

    if (s->newest.index > file->index)
        return;
    s->newest = *file;
    s->newest_is_bad = false;
    s->noted_us = r->now_us;
}

/* Until there is another, a start has to do with the one before, and with the log since. */
void snapshot__distrust(struct replica *r, const struct snapshot_file *file)
{
    struct snapshots *s = r->snapshots;

    if (s->newest.index != file->index && s->startable != file->index)
        return;
    s->newest_is_bad = s->newest_is_bad || s->newest.index == file->index;
    s->file_wanted = true;
    if (s->startable != file->index)
        return;
    s->startable = s->older;
    s->older = 0;
}

void snapshot__abandon_file(struct replica *r)
{
    atomic_store(&r->snapshots->is_file_unwanted, true);
}

void replica__snapshots_stop(struct replica *r)
{
    snapshot__abandon_file(r);
    atomic_store(&r->snapshots->is_stopping, true);
}

/* The view was pinned, but the node stops before it is written. */
void snapshot__leave_storage(struct replica *r)
{
    apply_job_close_view(&r->snapshots->apply_job);
}

/* --- cutting the log --- */

_Static_assert(RAFT_MEMBERS_BYTES_MAX <= KV_SNAPSHOT_MEMBERS_MAX, "the members fit in a snapshot");
_Static_assert(RAFT_MEMBERS_BYTES_MAX <= WAL_BASE_DATA_MAX, "the members fit in the base");

uint32_t snapshot__encode_members(const struct raft_members *members, uint8_t **to)
{
    size_t size = raft_members_size(members);

    dkv_assert(size <= KV_SNAPSHOT_MEMBERS_MAX);
    *to = xrealloc(*to, size);
    return (uint32_t)raft_members_encode(members, *to);
}

/* The lowest cut, from `cut` on, that leaves at most snapshot.catch_up_size.  The rest stays, because
 * another member may need less, and so may one whose position is not yet known. */
static raft_index cut_within_catch_up(const struct replica *r, raft_index cut)
{
    uint64_t limit = r->config.limits.log_catch_up_bytes;
    raft_index highest = r->state.index;

    if (wal_bytes_after(r->wal, cut) <= limit)
        return cut;
    while (cut < highest) {
        raft_index middle = cut + (highest - cut) / 2;

        if (wal_bytes_after(r->wal, middle) <= limit)
            highest = middle;
        else
            cut = middle + 1;
    }
    return cut;
}

/* Up to where the log can be cut without harm to others, as long as that is within limits. */
static raft_index harmless_cut(const struct replica *r)
{
    raft_index wanted = snapshot__first_wanted(r), forget = repair__compact_through(r);
    raft_index cut = hooks__compaction_limit(r);

    if (!replica__is_full(r))
        cut = min_u64(cut, cut_within_catch_up(r, wanted - 1));
    return cut > forget ? cut : forget; /* nobody can be sent a hole */
}

/* Up to where the log has to be cut for its files to keep within limits, whatever else would like to
 * have it longer; 0: they do.  On a full disk, as far as a file can be gained. */
static raft_index needed_cut(const struct replica *r)
{
    uint64_t limit = replica__log_files_max(&r->config);
    raft_index cut = wal_cut_for(r->wal, wal_is_full(r->wal) ? 0 : limit);
    raft_index forget = repair__compact_through(r);
    SCRATCH struct raft_status status;

    raft_status(r->raft, &status);
    if (forget > status.compacted && forget > cut)
        return forget;
    if (cut == status.compacted) /* of a file that was the last one then, and so had to stay */
        return cut;
    cut = min_u64(cut, harmless_cut(r));
    return cut > status.compacted ? cut : 0;
}

/* The last entry that this node itself can do without: a start has it from elsewhere (`safe`), the
 * storage has applied it, and nobody is reading it. */
static raft_index last_dispensable(const struct replica *r, raft_index safe, raft_index durable)
{
    raft_index last = min_u64(safe, r->state.index);

    last = min_u64(last, durable); /* the own disk may be behind the storage */
    return min_u64(last, replica__first_fetched(r) - 1);
}

/* The last entry that followers can do without.  snapshot.keep_size of the log stays for those that are
 * slow: less if the log would not keep within its limits, more for one that is catching up. */
static raft_index last_not_kept(const struct replica *r, const struct raft_status *status)
{
    uint64_t bytes = wal_bytes_after(r->wal, status->compacted);
    uint64_t bytes_per_entry = bytes / (status->last - status->compacted) + 1;
    uint64_t kept = r->config.limits.log_keep_bytes / bytes_per_entry;
    raft_index last = status->last - min_u64(kept, status->last), needed = needed_cut(r);

    return min_u64(last > needed ? last : needed, harmless_cut(r));
}

/* The entry up to which the log can be cut now; 0: it stays as it is. */
static raft_index cut_point(const struct replica *r, raft_index safe)
{
    SCRATCH struct raft_status status;
    raft_index cut;

    raft_status(r->raft, &status);
    if (status.last <= status.compacted)
        return 0;
    cut = min_u64(last_dispensable(r, safe, status.durable), last_not_kept(r, &status));
    if (cut > status.compacted)
        return cut;
    /* The log begins there already, but a file is left that can go now. */
    return cut == status.compacted && cut == needed_cut(r) ? cut : 0;
}

/* Who is sent a snapshot while more is written than may be kept would never catch up, and nobody would know
 * why. */
static void tell_if_harmful(const struct replica *r, raft_index cut)
{
    if (r->role != RAFT_LEADER || cut < snapshot__first_wanted(r) ||
        cut <= repair__compact_through(r))
        return;
    log_warn(
        "snapshot", "snapshot.log_given_up",
        "the log is cut although a node that catches up needs it: that node gets another snapshot",
        LOG_STR("why", replica__is_full(r) ? "the disk is full"
                                           : "it is longer than snapshot.catch_up_size"),
        LOG_U64("index", cut), LOG_END);
}

void snapshot__compact_log(struct replica *r, raft_index cut)
{
    struct raft_event event = {.type = RAFT_COMPACTED};
    uint8_t *members = NULL;
    uint32_t members_len;

    event.compacted.index = cut;
    event.compacted.term = raft_term_at(r->raft, cut);
    members_len = snapshot__encode_members(raft_members_at(r->raft, cut), &members);
    wal_compact(r->wal, cut, event.compacted.term, members, members_len);
    free(members);
    if (replica__step(r, &event) != DKV_OK)
        replica__fail(r, EXIT_CODE_DAMAGE, "Raft refused to forget the log up to %llu",
                      (unsigned long long)cut);
}

static void cut_log(struct replica *r, raft_index safe)
{
    raft_index *later = &r->snapshots->cut_later, cut;

    if (r->is_damaged) /* the snapshot that replaces the content has to lie in the log */
        return;
    if (wal_is_cutting(r->wal)) {
        *later = *later > safe ? *later : safe;
        return;
    }
    *later = 0;
    cut = cut_point(r, safe);
    if (cut == 0)
        return;
    tell_if_harmful(r, cut);
    snapshot__compact_log(r, cut);
}

/* --- making a file: pin on the home thread, write in the background --- */

static void postpone(struct replica *r, const char *why)
{
    r->snapshots->making = MAKING_NOTHING;
    r->snapshots->retry_us = replica__now(r) + SNAPSHOT_RETRY_US;
    (void)dkv_error_set(&r->snapshots->failure, DKV_EUNAVAIL, "make a snapshot: %s", why);
}

static void made_nothing(struct replica *r, const char *why)
{
    postpone(r, why);
    log_warn("snapshot", "snapshot.failed", "failed to save snapshot; will retry",
             LOG_STR("err", why), LOG_END);
}

/* A peer that waited for it gets one from the next leader, and a disk that is full is left alone. */
static void note_space(struct replica *r, int status)
{
    struct snapshots *s = r->snapshots;

    s->lacks_space = status == DKV_ENOSPC && (s->file_wanted || !r->config.storage_is_durable);
    if (status == DKV_ENOSPC)
        s->noted_us = r->now_us;
    if (!s->lacks_space || r->role == RAFT_LEADER || !r->config.storage_is_durable ||
        s->newest_is_bad)
        return;
    s->file_wanted = s->lacks_space = false;
}

static int write_file(const struct replica *r, struct snapshots *s)
{
    struct fs *fs = r->env->fs;
    /* On a file system that may compress, only a failed attempt shows a lack of space. */
    bool has_lacked_space = s->verdict != SNAPSHOT_FITS;
    int status;

    (void)fs->ops->remove(fs, SNAPSHOT_SAVE_TMP);
    s->verdict = snapshot__judge_space(r, s->save_bytes, &s->err);
    /* An older file that the log no longer continues would go once this one is complete. */
    if (has_lacked_space || s->verdict != SNAPSHOT_FITS) {
        snapshot__remove_before(fs, min_u64(s->save_keep_from, s->save_log_base));
        s->verdict = snapshot__judge_space(r, s->save_bytes, &s->err);
    }
    s->has_begun = s->verdict == SNAPSHOT_FITS;
    if (!s->has_begun)
        return DKV_ENOSPC;
    status = kv_snapshot_save(fs, SNAPSHOT_SAVE_TMP, s->info, s->apply_job.view,
                              &s->is_file_unwanted, &s->err);
    if (status == DKV_ENOSPC) {
        if (file_size(fs, SNAPSHOT_SAVE_TMP, &s->written_bytes) != DKV_OK)
            s->written_bytes = 0;
        s->verdict = snapshot__judge_failure(r, s->save_bytes, s->written_bytes);
    }
    return status;
}

static void save_work(struct replica_job *job)
{
    struct snapshots *s = container_of(job, struct snapshots, save_job);
    const struct replica *r = job->replica;
    struct fs *fs = r->env->fs;
    struct snapshot_file file = {s->info->index, s->info->term};

    s->status = write_file(r, s);
    apply_job_close_view(&s->apply_job);
    if (s->status != DKV_OK) {
        (void)fs->ops->remove(fs, SNAPSHOT_SAVE_TMP);
        return;
    }
    /* A start from this file does not apply the entries before it again. */
    history_disk_sync(r->config.history_disk);
    s->status = snapshot__publish(fs, SNAPSHOT_SAVE_TMP, &file, s->save_keep_from);
    if (s->status != DKV_OK)
        (void)dkv_error_set(&s->err, s->status, "put the snapshot in place: %s",
                            status_text(s->status));
}

static void wait_for_space(struct replica *r)
{
    struct snapshots *s = r->snapshots;

    s->fit.unwritten_bytes = 0;
    if (s->has_begun) {
        s->fit.unwritten_bytes = max_u64(s->save_bytes, s->written_bytes + 1) - s->written_bytes;
        made_nothing(r, s->err.text);
    } else {
        postpone(r, s->err.text);
        if (!s->has_reported_space)
            log_warn("snapshot", "snapshot.lacks_space",
                     "a snapshot would not fit, so none is begun", LOG_STR("err", s->err.text),
                     LOG_END);
        s->has_reported_space = true;
    }
    /* The history fetches its files again after a few seconds, so the next attempt comes sooner. */
    if (s->verdict == SNAPSHOT_FITS_WITHOUT_HISTORY && hooks__free_space(r))
        s->retry_us = r->now_us + SNAPSHOT_RETRY_SOON_US;
    else
        note_space(r, DKV_ENOSPC);
}

static void save_done(struct replica_job *job)
{
    struct snapshots *s = container_of(job, struct snapshots, save_job);
    struct replica *r = job->replica;
    struct snapshot_file file = {s->info->index, s->info->term};

    if (s->status == DKV_ECANCELED && atomic_load(&s->is_file_unwanted)) {
        s->making = MAKING_NOTHING;
        return;
    }
    if (s->verdict != SNAPSHOT_FITS) {
        wait_for_space(r);
        return;
    }
    s->has_reported_space = false;
    note_space(r, s->status);
    if (s->status != DKV_OK) {
        made_nothing(r, s->err.text);
        if (s->status == DKV_ECORRUPT)
            replica_storage_damaged(r, s->err.text);
        return;
    }
    s->making = MAKING_NOTHING;
    snapshot__note_newest(r, &file); /* unless the leader's came in the meantime */
    s->file_wanted = s->newest_is_bad;
    log_info("snapshot", "snapshot.made", "saved snapshot", LOG_U64("index", s->info->index),
             LOG_U64("keys", s->info->keys), LOG_END);
    snapshot__note_startable(r, s->info->index);
    if (!r->config.storage_is_durable)
        cut_log(r, s->older);
    snapshot__start_waiting(r);
}

static void pin_done(struct apply_job *job)
{
    struct replica *r = job->owner;
    struct snapshots *s = r->snapshots;
    struct raft_status status;

    if (job->status != DKV_OK) {
        s->is_impossible = job->status == DKV_ENOTSUP;
        s->file_wanted = s->file_wanted && (!s->is_impossible || r->role == RAFT_LEADER);
        if (s->is_impossible)
            s->noted_us = r->now_us; /* the schedule need not try each few seconds */
        made_nothing(r, job->err.text);
        if (job->status == DKV_ECORRUPT)
            replica_storage_damaged(r, job->err.text);
        return;
    }
    raft_status(r->raft, &status);
    /* The leader's snapshot overtook this one, or nobody is going to wait for it; or the log's disk is
     * behind, and a start uses no file of an entry that the log does not have. */
    if (job->state.index < status.compacted || job->state.index > status.durable ||
        r->is_stopping || r->differs) {
        apply_job_close_view(&s->apply_job);
        s->making = MAKING_NOTHING;
        return;
    }
    if (s->info == NULL)
        s->info = xmalloc(sizeof(*s->info));
    snapshot__describe(r, job->state.index, s->info);
    s->info->digest = job->state.digest;
    s->info->keys = job->state.keys;
    s->making = MAKING_FILE;
    s->save_keep_from = s->startable;
    s->save_bytes = snapshot__file_bytes(r, &job->state);
    atomic_store(&s->is_file_unwanted, false);
    replica__submit(r, ENV_QUEUE_SNAPSHOTS, &s->save_job, save_work, save_done);
}

static void sync_done(struct apply_job *job)
{
    struct replica *r = job->owner;

    r->snapshots->making = MAKING_NOTHING;
    r->snapshots->retry_us = replica__now(r) + SNAPSHOT_RETRY_SOON_US;
    if (job->status == DKV_ECORRUPT)
        replica_storage_damaged(r, "a commit found a corrupted page");
    r->snapshots->sync_wanted = false;
    if (job->status != DKV_OK) {
        (void)dkv_error_set(&r->snapshots->failure, job->status, "sync the storage: %s",
                            status_text(job->status));
        return;
    }
    r->snapshots->synced = job->durable_index;
    cut_log(r, job->durable_index);
}

static void post(struct replica *r, enum apply_kind kind, enum snapshot_making making,
                 void (*done)(struct apply_job *job))
{
    struct snapshots *s = r->snapshots;

    s->making = making;
    s->apply_job = (struct apply_job){.kind = kind, .done = done, .owner = r};
    r->config.ops->apply(r->config.ctx, &s->apply_job);
}

/* Storage in memory: as long as a restart would have to read, and less with the next file.  Storage
 * that keeps its content: as long as it can be made shorter. */
static bool log_is_long(const struct replica *r)
{
    raft_index from = r->snapshots->newest.index;
    SCRATCH struct raft_status status;

    if (r->config.storage_is_durable) {
        raft_status(r->raft, &status);
        from = status.compacted;
    } else if (r->state.index <= from) {
        return false;
    }
    return (wal_bytes_after(r->wal, from) > r->config.limits.log_bytes_max || needed_cut(r) != 0) &&
           (!r->config.storage_is_durable || cut_point(r, r->state.index) != 0);
}

/* Storage in memory: files were made so slowly that the log behind the older one is out of
 * proportion.  All of it goes at once, because each cut is a sync. */
static bool is_older_too_old(const struct replica *r)
{
    raft_index newest = r->snapshots->startable;
    SCRATCH struct raft_status status;

    raft_status(r->raft, &status);
    return newest != 0 &&
           wal_bytes_after(r->wal, status.compacted) > 3 * r->config.limits.log_bytes_max &&
           cut_point(r, newest) == newest;
}

/* Without waiting for what a full disk may not let happen.  For storage in memory it costs what the
 * older of its two files is kept for. */
static void cut_what_can_go(struct replica *r)
{
    struct snapshots *s = r->snapshots;
    raft_index needed = needed_cut(r);

    if (wal_is_cutting(r->wal))
        return;
    if (!r->config.storage_is_durable && is_older_too_old(r))
        cut_log(r, s->startable);
    else if (needed == 0)
        return;
    else if (!r->config.storage_is_durable)
        cut_log(r, s->older >= needed ? s->older : s->startable);
    else if (wal_is_full(r->wal))
        cut_log(r, s->synced);
}

/* One that cannot be made for lack of space waits for its next turn: nobody needs it. */
static bool is_due(struct replica *r)
{
    struct snapshots *s = r->snapshots;

    if (s->noted_us == 0)
        s->noted_us = r->now_us;
    return r->config.limits.snapshot_interval_us != 0 && r->state.index > s->newest.index &&
           r->now_us >= s->noted_us + r->config.limits.snapshot_interval_us;
}

static void sweep_work(struct replica_job *job)
{
    snapshot__remove_before(job->replica->env->fs,
                            container_of(job, struct snapshots, sweep_job)->swept);
}

/* Beside a durable storage, a file that the log no longer continues is of no use, and as large as
 * the data. */
bool snapshot__sweeps_files(const struct replica *r)
{
    return r->config.storage_is_durable && r->config.limits.snapshot_interval_us == 0;
}

/* A start does not know of such files, so there is one sweep after each. */
static void sweep_files(struct replica *r)
{
    struct snapshots *s = r->snapshots;
    SCRATCH struct raft_status status;

    if (s->swept > s->newest.index || s->synced <= s->newest.index || !snapshot__sweeps_files(r) ||
        s->sweep_job.is_busy || replica__lacks_valid_state(r) || wal_is_cutting(r->wal))
        return;
    for (size_t i = 0; i < r->peers_count; i++) {
        if (r->peers[i].sender != NULL && r->peers[i].sender->what.index != 0)
            return;
    }
    raft_status(r->raft, &status);
    if (status.compacted <= s->newest.index)
        return;
    s->swept = status.compacted;
    replica__submit(r, ENV_QUEUE_SNAPSHOTS, &s->sweep_job, sweep_work, NULL);
}

/* 0 while a compaction has yet to record that, and to free the files. */
static raft_index log_base_on_disk(const struct replica *r)
{
    SCRATCH struct raft_status status;

    raft_status(r->raft, &status);
    return wal_is_cutting(r->wal) ? 0 : status.compacted;
}

/* With a storage in memory, only a snapshot lets the log be compacted again. So one that did not
 * fit must get the space of a compaction before new entries take it. */
static bool may_fit_after_compaction(const struct replica *r)
{
    const struct snapshots *s = r->snapshots;

    return !r->config.storage_is_durable && s->verdict != SNAPSHOT_FITS &&
           log_base_on_disk(r) > s->save_log_base;
}

void replica__maybe_compact(struct replica *r)
{
    struct snapshots *s = r->snapshots;
    bool is_long, is_urgent, is_needed;

    if (r->config.is_volatile || r->is_stopping || s->install.index != 0 || r->state.index == 0)
        return;
    if (s->cut_later != 0 && !wal_is_cutting(r->wal))
        cut_log(r, s->cut_later);
    cut_what_can_go(r);
    sweep_files(r);
    /* A peer's snapshot, a purge and the writes to a full log all have to wait for this sync. */
    if (s->making == MAKING_SYNC && (s->file_wanted || s->sync_wanted || wal_is_full(r->wal)))
        s->apply_job.is_awaited = true;
    if (s->making != MAKING_NOTHING || r->differs)
        return;
    is_urgent = may_fit_after_compaction(r);
    if (s->retry_us > r->now_us && !is_urgent)
        return;
    s->save_log_base = log_base_on_disk(r);
    is_long = log_is_long(r);
    s->pinned = r->state.index;
    is_needed = is_urgent || s->file_wanted || (is_long && !r->config.storage_is_durable);
    /* The schedule comes last: the log is cut also where its snapshots fail. */
    if (is_needed && !snapshot__awaits_count(r))
        post(r, APPLY_PIN, MAKING_PIN, pin_done);
    else if ((is_long && r->config.storage_is_durable) || s->sync_wanted)
        post(r, APPLY_SYNC, MAKING_SYNC, sync_done);
    else if (is_due(r) && !snapshot__awaits_count(r))
        post(r, APPLY_PIN, MAKING_PIN, pin_done);
}
