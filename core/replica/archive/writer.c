/* Who writes to the bucket, which task comes next, and when a failed one is repeated. */
#include "replica/archive/state.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/log.h"
#include "replica/archive/stop.h"
#include "replica/identity/identity.h"

enum {
    FIRST_RETRY_US = 250 * 1000,
    RETRY_DOUBLINGS_MAX = 5,
    OLD_BACKUP_DOUBLINGS = 14,
    OUTAGE_FAILURES = 3
};

/* A leader that has lost its quorum may have no successor, so it uploads the rest of its log. */
static bool has_duty(const struct replica *r)
{
    const struct archive_writer *w = &r->archive->writer;

    return r->role == RAFT_LEADER || (r->leader == 0 && w->term != 0 && w->is_chain_open);
}

/* A stopping leader goes on after its handover, because its successor may be stopping too. */
bool writer__is_active(const struct replica *r)
{
    return (has_duty(r) || r->archive->writer.stop_index != 0) &&
           cluster_identity_is_set(replica_identity(r)) && !replica_is_fenced(r) &&
           !replica__lacks_valid_state(r) && !backup__awaits_restore(r);
}

void archive__stop(struct replica *r)
{
    if (has_duty(r))
        r->archive->writer.stop_index = r->commit_index;
}

bool replica_is_flushing(const struct replica *replica)
{
    const struct archive_writer *w = &replica->archive->writer;
    uint64_t since_us;

    if (position__is_behind(replica, replica->archive->progress.index))
        return true;
    return replica->config.archive.store != NULL && writer__is_active(replica) &&
           !w->has_given_up && backlog__oldest_write(replica, w->stop_index, &since_us);
}

/* --- for the tasks --- */

static int check_claim(struct archive_writer *w)
{
    struct archive_standing standing;
    int status = archive_check_claim(&w->bucket, &w->replica->archive->inquiry.cluster.claim,
                                     &standing, &w->err);

    w->is_challenged = standing.is_challenged;
    /* Its volume may have gone, which a survey finds out. */
    if (status == DKV_OK && w->claim.was_listed && !standing.has_claim)
        return dkv_error_set(&w->err, STATUS_EFOREIGN, "the archive has lost this cluster's claim");
    return status;
}

static void work(struct replica_job *job)
{
    struct archive_writer *w = container_of(job, struct archive_writer, job);

    w->err = (struct dkv_error){0};
    w->is_challenged = false;
    w->status = w->checks_claim ? check_claim(w) : DKV_OK;
    if (w->status == DKV_OK)
        w->status = w->task->work(w);
    buf_fini(&w->bucket.object);
}

static void on_worked(struct replica_job *job)
{
    struct archive_writer *w = container_of(job, struct archive_writer, job);
    const struct archive_task *task = w->task;
    struct replica *r = w->replica;

    w->task = NULL;
    if (atomic_load(&r->archive->is_cancelled))
        return;
    r->archive->requests = w->bucket.requests + r->archive->inquiry.verdict.plan.bucket.requests;
    r->archive->uploaded_bytes = w->bucket.uploaded_bytes;
    if (w->checks_claim && w->status == STATUS_EFOREIGN)
        w->term = 0;
    else
        task->done(r, w->status);
    if (w->is_challenged)
        r->archive->inquiry.due_us = 0;
    archive__wake(r);
}

void writer__run(struct replica *r, const struct archive_task *task)
{
    struct archive_writer *w = &r->archive->writer;

    dkv_assert(w->task == NULL);
    w->task = task;
    w->began_us = r->now_us;
    /* A former leader may not know the claim of its successor. */
    w->checks_claim = task->needs_claim && r->role == RAFT_LEADER;
    replica__submit(r, ENV_QUEUE_ARCHIVE, &w->job, work, on_worked);
}

bool archive__is_advancing(const struct replica *r)
{
    const struct archive_writer *w = &r->archive->writer;

    return w->failures < OUTAGE_FAILURES && (w->is_chain_open || w->base.phase != BASE_NONE);
}

void writer__fail(struct replica *r, const char *why)
{
    struct archive_writer *w = &r->archive->writer;

    r->archive->failures++;
    w->failures++;
    w->failed_us = r->now_us;
    w->has_given_up = r->is_stopping && w->failures > 1;
    (void)snprintf(w->error, sizeof(w->error), "%.399s", why);
    /* The lines of an outage get rarer: at each power of two. */
    if ((w->failures & (w->failures - 1)) == 0 || w->has_given_up)
        log_error("snapshot", "archive.failed", "the archive does not advance; it is tried again",
                  LOG_STR("err", why), LOG_U64("attempts", w->failures), LOG_END);
    if (w->failures == OUTAGE_FAILURES)
        r->archive->inquiry.due_us = 0;
    base__note_outage(r);
}

void writer__succeed(struct replica *r)
{
    struct archive_writer *w = &r->archive->writer;

    if (w->failures > 0) {
        log_info("snapshot", "archive.resumed", "the archive advances again", LOG_END);
        r->archive->inquiry.due_us = 0;
    }
    w->failures = 0;
    w->error[0] = '\0';
}

void writer__reach(struct replica *r, raft_index index)
{
    const struct archive_base *base = &r->archive->writer.chain.base;
    struct archive_progress progress = {.index = index,
                                        .revision = base->state.base + index,
                                        .base_revision = kv_state_revision(&base->state),
                                        .base_time_s = base->time_us / SECONDS(1)};

    r->config.archive.has_seen_data |= index != 0;
    /* A former leader hears from the present one. */
    if (writer__is_active(r))
        archive__set_progress(r, index != 0 ? &progress : &(struct archive_progress){0});
    else
        r->archive->writer.term = 0;
}

void writer__note_gap(struct replica *r, const char *why)
{
    r->archive->writer.is_chain_open = false;
    r->archive->gaps++;
    log_error("snapshot", "archive.gap",
              "some revisions cannot be extracted from the archive; a new base backup follows",
              LOG_STR("why", why), LOG_U64("revision", r->archive->progress.revision), LOG_END);
}

struct archive_name writer__new_name(struct replica *r, enum archive_kind kind, raft_index index)
{
    uint64_t time_s = time__wall_us(r) / SECONDS(1), random = r->env->ops->random(r->env);
    /* Claims of one number differ only in their nonces, so all those bits are random. */
    uint64_t claim = kind == ARCHIVE_CLAIM ? random >> 32 : r->archive->inquiry.cluster.claim.index;

    return (struct archive_name){.timeline = r->archive->writer.timeline,
                                 .kind = kind,
                                 .index = index,
                                 .nonce = archive_nonce_make(time_s, claim, random)};
}

/* --- the turn --- */

static bool is_backing_off(const struct replica *r)
{
    const struct archive_writer *w = &r->archive->writer;
    unsigned doublings;

    if (w->failures == 0)
        return false;
    doublings = w->failures <= RETRY_DOUBLINGS_MAX ? w->failures - 1 : RETRY_DOUBLINGS_MAX;
    /* Such a survey lists the whole archive, and only an operator is likely to change its result. */
    if ((r->archive->inquiry.answer == ARCHIVE_CONTESTED ||
         r->archive->inquiry.answer == ARCHIVE_UNRELATED) &&
        r->archive->inquiry.cluster.succeeds == ARCHIVE_SUCCEEDS_BACKUP)
        doublings = OLD_BACKUP_DOUBLINGS;
    if (r->is_stopping || flush__index(r) != 0 || flush__awaits_verdict(r))
        doublings = 0;
    return r->now_us < w->failed_us + ((uint64_t)FIRST_RETRY_US << doublings);
}

/* Returns false while some of the work is still under way. */
static bool drop_work(struct replica *r)
{
    struct archive_writer *w = &r->archive->writer;

    w->term = 0;
    if (w->task != NULL || w->segment.phase == SEGMENT_READING)
        return false;
    w->is_chain_open = false;
    w->restore_index = 0;
    segment__drop(r);
    retention__drop(r);
    base__drop(r);
    return w->base.phase == BASE_NONE;
}

static void on_claim_checked(struct replica *r, int status)
{
    if (status != DKV_OK)
        r->archive->inquiry.due_us = 0;
}

/* Segments and the other tasks take turns, so that neither starves. */
static void run_next_task(struct replica *r)
{
    static const struct archive_task idle_task = {.work = check_claim, .done = on_claim_checked};
    struct archive_writer *w = &r->archive->writer;
    bool has_other = verdict__is_due(r) || base__has_task(r) || w->retention.is_due;
    bool yields =
        has_other && w->was_segment && !r->is_stopping && (w->failures == 0 || verdict__is_due(r));

    w->was_segment = w->segment.phase == SEGMENT_READY && !yields;
    if (w->was_segment)
        segment__upload(r);
    else if (verdict__is_due(r))
        verdict__run_task(r);
    else if (base__has_task(r))
        base__run_task(r);
    else if (w->retention.is_due)
        retention__run_task(r);
    else if (r->now_us >= w->began_us + CLAIMS_US)
        writer__run(r, &idle_task);
}

void writer__turn(struct replica *r)
{
    struct archive_writer *w = &r->archive->writer;

    if (r->is_stopping)
        archive__stop(r);
    if (!writer__is_active(r)) {
        if (drop_work(r) && verdict__is_due(r))
            verdict__run_task(r);
        r->archive->inquiry.reread_us = 0;
        w->failures = 0;
        w->error[0] = w->base.error[0] = '\0';
        return;
    }
    if (w->term == 0 || (w->term != r->term && r->role == RAFT_LEADER)) {
        /* With its first entry, a leader has applied all that an earlier one can have uploaded. */
        if (drop_work(r) && (r->state.term == r->term || r->is_stopping) && !is_backing_off(r))
            survey__begin(r);
        return;
    }
    base__prepare(r);
    if (is_backing_off(r))
        return;
    segment__prepare(r);
    if (w->task == NULL)
        run_next_task(r);
}
