/* This node's part of a purge. Each phase is polled, and gives a status or DKV_PENDING. */
#include "replica/purge/state.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/log.h"
#include "replica/archive/api.h"
#include "replica/snapshot/api.h"

#define FOLLOWERS_US SECONDS(10)
#define UPLOAD_US    SECONDS(30)
enum { RETRY_DOUBLINGS_MAX = 8 };

/* --- the log --- */

static void on_flushed(struct request *request)
{
    container_of(request, struct purge_state, flush.head)->is_flushing = false;
}

/* The archive would lose acknowledged writes with the log that it still lacks. The upload takes turns
 * with the parts of a base, so it may outlast the request timeout although nothing fails. */
static int await_archive(struct replica *r, struct dkv_error *err)
{
    struct purge_state *p = r->purge;

    if (hooks__compaction_limit(r) >= p->cut)
        return DKV_OK;
    if (p->is_flushing)
        return DKV_PENDING;
    if (p->flush.head.status != DKV_OK) {
        (void)dkv_error_set(err, DKV_EUNAVAIL, "the log stays until the archive has it: %s",
                            p->flush.why[0] != '\0' ? p->flush.why : "no leader answers");
        p->flush.head.status = DKV_OK;
        return err->status;
    }
    p->is_flushing = true;
    p->flush = (struct request_flush){.head = {.kind = REQUEST_FLUSH, .done = on_flushed},
                                      .wait_us = UPLOAD_US};
    archive__ask_flush(r, &p->flush.head);
    return DKV_PENDING;
}

/* One that is only a little behind should not need a snapshot. */
static bool awaits_follower(const struct replica *r)
{
    struct raft_status status;

    if (r->role != RAFT_LEADER || r->now_us >= r->purge->patience_us)
        return false;
    raft_status(r->raft, &status);
    for (uint32_t i = 0; i < status.peers_count; i++) {
        if (status.peers[i].match < r->purge->cut && replica__is_in_contact(r, &status.peers[i]))
            return true;
    }
    return false;
}

static int compact_log(struct replica *r, struct dkv_error *err)
{
    struct purge_state *p = r->purge;
    int status = wal_purge_step(r->wal, &p->cut);

    if (status == DKV_ENOSPC || (status == DKV_PENDING && wal_is_full(r->wal)))
        return dkv_error_set(err, DKV_ENOSPC, "the disk of the log is full; free space there");
    if (status == DKV_OK)
        status = snapshot__cover(r, p->cut, err);
    if (status != DKV_OK)
        return status;
    p->first_segment = wal_purge_first_segment(r->wal);
    if (p->first_segment != 0)
        return snapshot__release_before(r, p->cut) ? DKV_OK : DKV_PENDING;
    status = await_archive(r, err);
    if (status != DKV_OK)
        return status;
    if (!awaits_follower(r))
        snapshot__force_cut(r, p->cut);
    return DKV_PENDING;
}

/* --- from one phase to the next --- */

static void on_job_done(struct replica_job *job)
{
    container_of(job, struct purge_job, job)->has_run = true;
    job->replica->purge->tick_us = 0;
}

/* On this queue no snapshot or backup is half written meanwhile. */
static int run_job(struct replica *r, replica_job_fn *work, struct dkv_error *err)
{
    struct purge_job *files = &r->purge->files;

    if (files->has_run) {
        files->has_run = false;
        *err = files->err;
        return files->status;
    }
    if (!files->job.is_busy)
        replica__submit(r, ENV_QUEUE_SNAPSHOTS, &files->job, work, on_job_done);
    return DKV_PENDING;
}

static bool has_work_under_way(const struct purge_state *p)
{
    return p->files.job.is_busy || p->files.has_run ||
           (p->rewrite.phase != REWRITE_IDLE && list_is_empty(&p->defragments_served));
}

/* An older base leaves the disk when its upload ends. The wait is bounded, because it keeps the turn. */
static int write_record(struct replica *r, struct dkv_error *err)
{
    struct purge_state *p = r->purge;

    if (!has_work_under_way(p)) {
        raft_index base_index;
        bool has_base = archive__has_base_file(r, &base_index);

        p->is_base_clean = has_base && base_index >= p->cut;
        if (p->upload_until_us == 0)
            p->upload_until_us = r->now_us + UPLOAD_US;
        if (has_base && !p->is_base_clean && archive__is_advancing(r) &&
            r->now_us < p->upload_until_us)
            return DKV_PENDING;
    }
    return run_job(r, purge__write_record, err);
}

static int run_phase(struct replica *r, struct dkv_error *err)
{
    struct purge_state *p = r->purge;

    if (!has_work_under_way(p) && (replica__lacks_valid_state(r) || r->trouble[0] != '\0'))
        return dkv_error_set(err, DKV_EUNAVAIL, "its storage is unavailable, or is being rebuilt");
    if (!has_work_under_way(p) && r->storage_is_full)
        return dkv_error_set(err, DKV_ENOSPC, "its storage is full; free space there");
    if (r->config.is_volatile && p->phase != PHASE_STORAGE)
        return DKV_OK;
    switch (p->phase) {
    case PHASE_BEGIN:
        wal_purge_begin(r->wal);
        return DKV_OK;
    case PHASE_LOG:
        return compact_log(r, err);
    case PHASE_FILES:
        return run_job(r, purge__remove_files, err);
    case PHASE_STORAGE:
        wal_purge_end(r->wal);
        return list_is_empty(&p->defragments_served) ? purge__rewrite(r, DKV_REWRITE_PURGE, err)
                                                     : DKV_PENDING;
    default:
        dkv_assert(p->phase == PHASE_RECORD);
        return write_record(r, err);
    }
}

/* It gives up its turn, so that the other members are not held up. */
static void fail(struct replica *r, const char *why)
{
    struct purge_state *p = r->purge;

    p->is_active = false;
    p->retry_us = r->now_us + (SECONDS(1) << min_u64(p->failures++, RETRY_DOUBLINGS_MAX));
    (void)snprintf(p->error, sizeof(p->error), "%.399s", why);
    log_warn("storage", "purge.blocked", "old values may be left on this node; it tries again",
             LOG_STR("err", why), LOG_U64("revision", p->revision), LOG_END);
}

static void begin(struct replica *r)
{
    struct purge_state *p = r->purge;

    p->revision = r->state.purged;
    p->phase = PHASE_BEGIN;
    p->began_us = p->retry_us = r->now_us;
    p->upload_until_us = 0;
    p->failures = 0;
    p->error[0] = '\0';
}

static void take_turn(struct replica *r)
{
    struct purge_state *p = r->purge;

    p->is_active = true;
    p->error[0] = '\0';
    p->patience_us = r->now_us + FOLLOWERS_US;
    /* The flush of an earlier purge may have failed after that purge had ceased to wait for it. */
    if (!p->is_flushing)
        p->flush.head.status = DKV_OK;
    p->backups = saver__folder(r);
    if (p->failures == 0)
        log_info("storage", "purge.begins", "removing old values from the files of this node",
                 LOG_U64("revision", p->revision), LOG_END);
}

void purge__advance(struct replica *r)
{
    struct purge_state *p = r->purge;
    struct dkv_error err = {0};
    int status = DKV_PENDING;

    if (r->state.purged != 0 && r->state.purged != p->revision && !has_work_under_way(p))
        begin(r);
    if (p->phase != PHASE_DONE && !p->is_active && p->turn == r->config.self &&
        r->now_us >= p->retry_us)
        take_turn(r);
    while (p->is_active && (status = run_phase(r, &err)) == DKV_OK)
        p->is_active = ++p->phase != PHASE_DONE;
    if (status == DKV_PENDING)
        return;
    p->turn = 0;
    if (status == DKV_OK)
        log_info("storage", "purge.done", "the files of this node have no older value",
                 LOG_U64("revision", p->revision), LOG_END);
    else
        fail(r, err.text);
}
