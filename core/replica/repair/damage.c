/* Content that is damaged: nobody reads it any more, and it is given up when what replaces it is complete on
 * this node's own disk.  Not before: what others say of their content may not be true any more a moment
 * later, and of two nodes that count on each other none would have any in the end.
 *
 * What replaces it is the whole log, or a snapshot that lies in the log and was read to its end.  If there
 * is none, the leader is asked for one.
 *
 * A file beside the snapshots says so to the next start, which would show the same content again.  A start
 * with a storage that is empty removes it, and so does a single node that finds its storage intact.
 *
 * Content that differs from that of the majority is damaged too, but the node's own snapshots and its own log
 * may have the same error, with correct checksums.  Only a snapshot of the leader replaces it, and a second
 * file says that until the snapshot is there. */
#include "replica/repair/state.h"

#include <stdio.h>

#include "base/exit_codes.h"
#include "base/file.h"
#include "base/log.h"
#include "replica/client/api.h"
#include "history/disk/disk.h"
#include "replica/snapshot/api.h"

enum { TELL_US = 60 * 1000 * 1000, ABSTAIN_ELECTIONS = 10 };
#define DIFFERS_NOTE SNAPSHOT_DIR "/content-differs"

/* A node that is alone has nothing to wait for. */
static void keep_damaged(struct replica *r)
{
    if (replica__has_nobody_to_ask(r)) {
        snapshot__write_note(r->env->fs, SNAPSHOT_CORRUPTION_NOTE); /* The exit awaits no job. */
        replica__fail(
            r, EXIT_CODE_DAMAGE,
            "the storage is corrupted (%s), and this node has neither all of its log nor "
            "a snapshot to rebuild it from.  Put back a copy of the whole data directory, "
            "or run dkvd --recover-alone",
            r->repair->damage);
        return;
    }
    if (r->now_us < r->repair->reported_damaged_us)
        return;
    r->repair->reported_damaged_us = r->now_us + TELL_US;
    log_error("storage", "storage.damaged_kept",
              "the storage is corrupted: this node answers no reads, and keeps what it has until "
              "another node has sent it the data",
              LOG_STR("err", r->repair->damage), LOG_END);
}

static void purge(struct replica_job *job)
{
    const struct replica *r = job->replica;
    struct fs *fs = r->env->fs;

    history_disk_distrust(r->config.history_disk);
    snapshot__remove_before(fs, r->repair->replacement);
    (void)fs->ops->remove(fs, DIFFERS_NOTE);
    (void)fs->ops->sync_dir(fs, SNAPSHOT_DIR);
}

static void purged(struct replica_job *job)
{
    struct replica *r = job->replica;

    r->config.ops->begin_anew(r->config.ctx);
}

void replica__begin_anew(struct replica *r)
{
    if (r->repair->begins_anew)
        return;
    r->repair->begins_anew = r->is_stopping = true;
    log_error("storage", "storage.damaged",
              "the storage is corrupted; the node restarts, and rebuilds its data",
              LOG_STR("err", r->repair->damage), LOG_END);
    replica__snapshots_stop(r);
    r->needs_cancel = r->needs_turn = true;
    if (r->differs) {
        r->repair->replacement = snapshot__startable(r);
        replica__submit(r, ENV_QUEUE_BACKGROUND, &r->repair->purge_job, purge, purged);
    } else {
        r->config.ops->begin_anew(r->config.ctx);
    }
}

/* --- a snapshot on the own disk, which may have lain there for long --- */

static void verify(struct replica_job *job)
{
    struct verification *v = container_of(job, struct verification, job);
    const struct replica *r = job->replica;

    v->status = snapshot__verify(r->env->fs, &v->file, snapshot__stop_flag(r), &v->err);
}

void repair__verify_snapshot(struct replica *r, struct verification *v, replica_job_fn *done)
{
    v->file.index = snapshot__startable(r);
    v->file.term = raft_term_at(r->raft, v->file.index);
    replica__submit(r, ENV_QUEUE_SNAPSHOTS, &v->job, verify, done);
}

static void verify_done(struct replica_job *job)
{
    const struct verification *v = container_of(job, struct verification, job);
    struct replica *r = job->replica;

    if (v->status == DKV_ECANCELED || r->repair->begins_anew)
        return;
    if (v->status == DKV_OK) {
        /* Otherwise a newer one came, which is read too. */
        if (snapshot__startable(r) == v->file.index)
            replica__begin_anew(r);
        return;
    }
    log_error("snapshot", "snapshot.damaged", "a snapshot file is corrupted and is not used",
              LOG_STR("err", v->err.text), LOG_END);
    snapshot__distrust(r, &v->file);
}

/* --- the next step --- */

static bool is_startable_suspect(const struct replica *r)
{
    return r->differs &&
           (r->repair->replacement == 0 || snapshot__startable(r) < r->repair->replacement);
}

void replica__replace_damaged(struct replica *r)
{
    struct repair_state *s = r->repair;
    struct raft_status status;

    if (!r->is_damaged || r->repair->begins_anew || r->is_failed || s->verification.job.is_busy)
        return;
    raft_status(r->raft, &status);
    /* A file that is being restored belongs to that job, and is known to be startable already. */
    if (!s->is_rebuilding && s->content.index != 0 && s->content.index <= status.durable) {
        snapshot__note_startable(r, s->content.index);
        s->content.index = 0;
    }
    if ((status.compacted == 0 || r->lacks_content) && !r->differs) {
        replica__begin_anew(r);
    } else if (snapshot__startable(r) >= status.compacted && !is_startable_suspect(r)) {
        repair__verify_snapshot(r, &s->verification, verify_done);
    } else {
        keep_damaged(r);
        if (r->role != RAFT_LEADER && s->content.index == 0)
            replica__ask_for_content(r);
    }
}

/* --- from one start to the next --- */

static void write_notes(struct replica_job *job)
{
    const struct replica *r = job->replica;

    if (r->differs)
        snapshot__write_note(r->env->fs, DIFFERS_NOTE);
    snapshot__write_note(r->env->fs, SNAPSHOT_CORRUPTION_NOTE);
}

static void distrust(struct replica *r, const char *what)
{
    r->is_damaged = true;
    snprintf(r->repair->damage, sizeof(r->repair->damage), "%s", what);
    r->config.ops->storage_damaged(r->config.ctx);
}

void replica__recall_damage(struct replica *r)
{
    struct fs *fs = r->env->fs;

    if (r->config.is_volatile)
        return;
    if (file_size(fs, DIFFERS_NOTE, &(uint64_t){0}) == DKV_OK) {
        replica__content_differs(r);
        return;
    }
    if (r->config.storage_is_away ||
        file_size(fs, SNAPSHOT_CORRUPTION_NOTE, &(uint64_t){0}) != DKV_OK)
        return;
    if (r->config.state.index == 0 ||
        (r->peers_count == 1 && r->config.ops->is_storage_intact != NULL &&
         r->config.ops->is_storage_intact(r->config.ctx)))
        (void)fs->ops->remove(fs, SNAPSHOT_CORRUPTION_NOTE);
    else
        distrust(r, "it was found before the last stop");
}

/* What is read or applied from now on could be wrong, and so could the results that are on their way: there
 * are none any more, also while the content is kept because nobody else has it. */
void replica_storage_damaged(struct replica *replica, const char *what)
{
    struct replica *r = replica;

    if (r->is_damaged || r->is_failed)
        return;
    distrust(r, what);
    if (!r->config.is_volatile)
        replica__submit(r, ENV_QUEUE_BACKGROUND, &r->repair->damage_job, write_notes, NULL);
    replica__drop_pending(r, 0, RAFT_NUMBER_MAX);
    replica__refuse_reads(r);
    replica__replace_damaged(r);
}

/* --- content that differs --- */

void replica__content_differs(struct replica *r)
{
    raft_index saved = snapshot__startable(r); /* after a power cut the storage may have less */
    raft_index suspect = r->state.index > saved ? r->state.index : saved;

    r->differs = true;
    r->repair->differs_us = r->now_us;
    r->repair->log.content_least = max_u64(r->repair->log.content_least, suspect);
    replica_storage_damaged(r, "its data differs from that of the majority");
}

/* The new content can only come from a leader.  If the others cannot elect one by themselves, this node helps:
 * a vote is about the log, not about the content. */
bool replica__abstains(const struct replica *r, const struct raft_message *m)
{
    uint64_t since_us =
        r->leader_since_us > r->repair->differs_us ? r->leader_since_us : r->repair->differs_us;

    if (!r->differs)
        return false;
    if (r->leader == 0 && r->now_us >= since_us + ABSTAIN_ELECTIONS * r->config.election_us)
        return false;
    return m->type == RAFT_MSG_PREVOTE || m->type == RAFT_MSG_VOTE ||
           (m->type == RAFT_MSG_TIMEOUT_NOW && m->to == r->config.self);
}
