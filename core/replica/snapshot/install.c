/* Installs a snapshot that has come from the leader: first in the log, then in the storage. */
#include "replica/snapshot/state.h"

#include "base/assert.h"
#include "base/exit_codes.h"
#include "base/log.h"
#include "base/site.h"
#include "replica/apply.h"
#include "replica/client/api.h"
#include "replica/log.h"
#include "replica/repair/api.h"

static void restore_done(struct apply_job *job)
{
    struct replica *r = job->owner;
    struct snapshots *s = r->snapshots;
    struct raft_event event = {.type = RAFT_SNAPSHOT_INSTALLED};

    if (job->status == DKV_ECANCELED)
        return; /* the node stops; its next start does it */
    if (replica__may_pass(job->status)) {
        log_error("snapshot", "snapshot.restore_failed",
                  "the storage cannot take the leader's snapshot; it is tried again",
                  LOG_STR("err", job->err.text), LOG_END);
        r->storage_is_full = job->status == DKV_ENOSPC;
        s->restore_again_us = replica__now(r) + SNAPSHOT_RETRY_SOON_US;
        return;
    }
    if (job->status == KV_EDAMAGED) {
        /* The snapshot is complete on this disk, and the restart restores it. */
        replica_storage_damaged(r, "the restore of a snapshot found a corrupted page");
        replica__begin_anew(r);
        return;
    }
    if (job->status != DKV_OK) {
        replica__fail(r, EXIT_CODE_IO, "%s", job->err.text);
        return;
    }
    apply__content_replaced(r, &job->state);
    r->is_restoring = false;
    site_pass("install.restored");
    event.index = s->install.index;
    s->install.index = 0;
    log_info("snapshot", "snapshot.installed", "installed snapshot from leader",
             LOG_U64("index", event.index), LOG_U64("keys", r->state.keys), LOG_END);
    (void)replica__step(r, &event);
    replica__answer_overtaken(r);
    replica__release_barriers(r);
}

void replica__retry_restore(struct replica *r)
{
    struct snapshots *s = r->snapshots;

    if (s->restore_again_us == 0 || s->restore_again_us > r->now_us)
        return;
    s->restore_again_us = 0;
    r->config.ops->apply(r->config.ctx, &s->restore_job);
}

void replica__log_was_reset(struct replica *r)
{
    struct snapshots *s = r->snapshots;
    struct snapshot_file file = {s->install.index, s->install.term};
    struct raft_event event = {.type = RAFT_SNAPSHOT_STORED, .index = file.index};

    /* The one before was at the start, for a storage that was ahead of the log. */
    if (file.index == 0 || wal_is_resetting(r->wal))
        return;
    site_pass("install.log_reset");
    snapshot__note_startable(r, file.index);
    (void)replica__step(r, &event);
    if (r->is_damaged) { /* nothing is written into it: the next start restores the snapshot */
        replica__begin_anew(r);
        return;
    }
    snapshot__restore(r, &file, &s->restore_job, restore_done);
}

/* First the log, in one atomic step, then the storage: a crash in between leaves a log that begins
 * after the snapshot, and a start that finds the storage behind restores it from the file.  So the log
 * takes entries while the storage is restored. */
void replica__install(struct replica *r, const struct raft_install *install)
{
    struct snapshots *s = r->snapshots;

    dkv_assert(s->install.index == 0);
    s->install = *install;
    r->is_restoring = true;
    snapshot__abandon_file(r);
    replica__abandon_retry(r); /* the snapshot has those entries, and Raft goes on behind it */
    s->install_members_len = snapshot__encode_members(install->members, &s->install_members);
    wal_submit_reset(r->wal, install->index, install->term, s->install_members,
                     s->install_members_len);
}
