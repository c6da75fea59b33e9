/* When a node asks for the verdict of archive/verdict.h, and what the writer does about a no. A
 * follower asks too, because its bucket or key may not be the leader's. */
#include "replica/archive/state.h"

#include <stdio.h>

#include "base/log.h"
#include "replica/identity/api.h"
#include "replica/identity/identity.h"
#include "replica/space.h"

#define LEADER_US   SECONDS(3600)
#define FOLLOWER_US SECONDS(86400)
#define REREAD_US   SECONDS(2 * 86400)
/* A task reads for so long, and then lets uploads and flushes go on. */
#define READ_US SECONDS(1)

enum { FLUSH_RETRY_US = 250 * 1000, RETRY_DOUBLINGS_MAX = 6, FLUSH_COST = 64, HOURLY_COST = 6 };

static bool names_source_timeline(const struct archive_host *host)
{
    return host->source_timeline != NULL && host->source_timeline[0] != '\0';
}

void verdict__describe_cluster(struct replica *r)
{
    const struct cluster_origin *origin = identity__origin(r);
    struct archive_cluster *c = &r->archive->inquiry.cluster;

    r->archive->inquiry.is_reading = false;
    r->archive->inquiry.verdict.verified = r->archive->inquiry.verified;
    r->archive->inquiry.backup_index = backup__last_restore(r);
    *c = (struct archive_cluster){.claim = {.index = origin->claim, .nonce = origin->nonce},
                                  .parent_index = origin->parent_index,
                                  .uploaded = r->archive->progress.index};
    cluster_origin_timeline(origin, replica_identity(r), c->claim.timeline.bytes);
    memcpy(c->parent.bytes, origin->parent, sizeof(origin->parent));
    if (origin->awaits_base)
        c->succeeds = names_source_timeline(&r->config.archive) ? ARCHIVE_SUCCEEDS_NAMED
                                                                : ARCHIVE_SUCCEEDS_LATEST;
    else if (identity__is_from_backup(r) && origin->claim == 0 && origin->parent_index == 0)
        c->succeeds = ARCHIVE_SUCCEEDS_BACKUP;
}

/* --- the task --- */

int verdict__plan(struct archive_writer *w)
{
    struct archive_inquiry *q = &w->replica->archive->inquiry;

    if (q->cluster.succeeds == ARCHIVE_SUCCEEDS_BACKUP &&
        backup__read_restored(w->replica->env->fs, q->backup_index, &q->backup,
                              &(struct dkv_error){0}) == DKV_OK)
        q->cluster.backup = &q->backup;
    return archive_verdict_plan(&q->verdict, &q->cluster, &w->err);
}

static bool has_read_enough(const struct archive_inquiry *q)
{
    return q->reads == READS_NOTHING ||
           (q->reads == READS_UNVERIFIED && archive_verdict_is_verified(&q->verdict));
}

static int ask(struct archive_writer *w)
{
    struct archive_inquiry *q = &w->replica->archive->inquiry;
    struct env *env = w->replica->env;
    uint64_t until_us;
    int status;

    if (!q->is_reading) {
        status = verdict__plan(w);
        if (status != DKV_OK)
            return status;
        if (q->verdict.standing.cost <= q->reread_cost) {
            archive_verdict_rewind(&q->verdict);
            q->reads = q->verdict.standing.cost <= FLUSH_COST ? READS_ALL : READS_UNREAD;
        }
        if (has_read_enough(q))
            return DKV_OK;
    }
    until_us = env->ops->now_us(env) + READ_US;
    do {
        status = archive_verdict_read(&q->verdict, &w->err);
    } while (status == DKV_PENDING && !has_read_enough(q) && env->ops->now_us(env) < until_us);
    return status;
}

void verdict__note(struct replica *r, enum archive_answer answer, const char *problem)
{
    struct archive_inquiry *q = &r->archive->inquiry;
    bool is_no = answer > ARCHIVE_RECOVERABLE;

    if (is_no && answer != q->answer)
        log_error("snapshot", "archive.unrecoverable", "a recovery would not give this cluster",
                  LOG_STR("err", problem), LOG_STR("next", archive_next_step(answer)), LOG_END);
    q->answer = answer;
    q->has_vanished = false;
    r->config.archive.has_seen_data |= answer == ARCHIVE_RECOVERABLE;
    (void)snprintf(q->problem, sizeof(q->problem), "%s", is_no ? problem : "");
    /* Its key may be retired, so the node writes nothing until a survey has read the object. */
    if (answer == ARCHIVE_INACCESSIBLE) {
        r->archive->writer.term = 0;
        (void)snprintf(q->problem, sizeof(q->problem), "%s cannot read it: %s",
                       replica__name_of(r, r->config.self), problem);
    }
    q->due_us = 0;
    if (is_no)
        q->due_us = r->now_us + (SECONDS(1) << q->failures);
    else if (answer == ARCHIVE_RECOVERABLE)
        q->due_us = r->now_us + (r->role == RAFT_LEADER ? LEADER_US : FOLLOWER_US);
    q->failures = is_no ? q->failures + (q->failures < RETRY_DOUBLINGS_MAX) : 0;
}

static void note_yes(struct replica *r, int status)
{
    struct archive_inquiry *q = &r->archive->inquiry;

    verdict__note(r, ARCHIVE_RECOVERABLE, "");
    if (archive_verdict_is_verified(&q->verdict) && (q->reads != READS_ALL || status == DKV_OK)) {
        q->passed_round = q->round;
        q->passed_index = q->cluster.uploaded;
    }
    q->is_reading = status == DKV_PENDING && !has_read_enough(q);
}

static void on_writer_answered(struct replica *r, int status)
{
    struct archive_inquiry *q = &r->archive->inquiry;
    const struct archive_verdict *v = &q->verdict;
    struct archive_writer *w = &r->archive->writer;
    /* Without the right to read, no new base would help. */
    bool is_refused = !archive_is_unusable(status) && w->base.phase == BASE_VERIFYING;

    if (v->answer == ARCHIVE_UNAVAILABLE || v->answer == ARCHIVE_INACCESSIBLE ||
        (v->answer == ARCHIVE_DAMAGED && is_refused)) {
        /* A cluster that was cut off may have been replaced on purpose. */
        w->claim.held_term = 0;
        r->archive->failures++;
        verdict__note(r, is_refused ? ARCHIVE_UNAVAILABLE : v->answer, w->err.text);
    } else if (v->answer == ARCHIVE_CONTESTED || survey__finds_other_history(r) ||
               ((!v->standing.has_claim || v->standing.is_challenged) && !replica__is_full(r))) {
        w->term = 0;
    } else if (v->answer == ARCHIVE_DAMAGED) {
        verdict__note(r, ARCHIVE_DAMAGED, w->err.text);
        writer__note_gap(r, w->err.text);
        writer__reach(r, 0);
        base__note_verdict(r, w->err.text);
    } else {
        w->claim.held_term = w->term;
        note_yes(r, status);
        /* From its first base on, the loss of a timeline must not pass for a failed bootstrap. */
        if (status == DKV_OK && w->claim.name.reason == ARCHIVE_BOOTSTRAP && !replica__is_full(r))
            w->term = w->claim.term = 0;
        if (status == DKV_OK)
            base__note_verdict(r, v->plan.passed.status != DKV_OK ? v->plan.passed.text : NULL);
    }
}

static void on_answered(struct replica *r, int status)
{
    struct archive_inquiry *q = &r->archive->inquiry;
    struct archive_writer *w = &r->archive->writer;
    enum archive_answer answer = q->verdict.answer;

    q->is_reading = false;
    q->verified = q->verdict.verified;
    if (q->term != w->term || q->cluster.claim.nonce != identity__origin(r)->nonce)
        q->due_us = 0;
    else if (q->term == r->term && r->role == RAFT_LEADER)
        on_writer_answered(r, status);
    else if (answer == ARCHIVE_RECOVERABLE)
        note_yes(r, status);
    else
        verdict__note(r, answer == ARCHIVE_DAMAGED ? ARCHIVE_NOT_SHARED : answer, w->err.text);
    if (!q->is_reading)
        archive_verdict_end(&q->verdict);
}

/* --- the schedule --- */

static bool is_wanted(const struct replica *r)
{
    return r->archive->inquiry.is_wanted || flush__awaits_verdict(r);
}

bool verdict__is_due(const struct replica *r)
{
    const struct archive_inquiry *q = &r->archive->inquiry;

    if (r->archive->progress.index == 0 || r->archive->progress.index > r->state.index)
        return false;
    /* A follower that does not hear the leader may lack its claim. */
    if (r->role != RAFT_LEADER && (r->leader == 0 || r->archive->heard_us < r->leader_since_us ||
                                   q->leader_answer > ARCHIVE_RECOVERABLE))
        return false;
    if (is_wanted(r) && (q->failures == 0 || r->now_us >= q->asked_us + FLUSH_RETRY_US))
        return true;
    return !r->is_stopping && (q->is_reading || r->now_us >= q->due_us);
}

void verdict__run_task(struct replica *r)
{
    static const struct archive_task task = {.work = ask, .done = on_answered};
    struct archive_inquiry *q = &r->archive->inquiry;

    /* A new plan would begin again with a damaged base, so a round first verifies all. */
    if (!q->is_reading || (is_wanted(r) && q->passed_round == q->round) || q->due_us == 0) {
        bool leads = r->role == RAFT_LEADER;

        q->reads = leads ? READS_UNREAD : is_wanted(r) ? READS_UNVERIFIED : READS_NOTHING;
        q->reread_cost = is_wanted(r) ? FLUSH_COST : leads ? HOURLY_COST : 0;
        if (q->is_reading && !is_wanted(r)) {
            q->reread_cost = 0;
        } else if (!q->is_reading && leads && r->now_us >= q->reread_us) {
            q->reread_cost = UINT64_MAX;
            q->reread_us = r->now_us + REREAD_US;
        }
        q->round++;
        q->term = r->archive->writer.term;
        q->asked_us = r->now_us;
        q->is_wanted = false;
        verdict__describe_cluster(r);
    }
    writer__run(r, &task);
}

enum archive_answer verdict__answer(const struct replica *r)
{
    const struct archive_inquiry *q = &r->archive->inquiry;
    const struct archive_host *host = &r->config.archive;

    if (r->role != RAFT_LEADER && q->leader_answer > ARCHIVE_RECOVERABLE)
        return q->leader_answer;
    if (q->answer > ARCHIVE_RECOVERABLE)
        return q->answer;
    if (r->archive->progress.index == 0)
        return archive__error(r)[0] != '\0' ? ARCHIVE_UNAVAILABLE : ARCHIVE_UNKNOWN;
    if (host->restore != ARCHIVE_RESTORE_NO &&
        (host->is_source_elsewhere || names_source_timeline(host)))
        return ARCHIVE_OTHER_SOURCE;
    return q->answer;
}
