/* A new writer claims the archive, and finds where its timeline ends. It writes nothing to an archive
 * that may be another cluster's, or that has a key which it lacks. */
#include "replica/archive/state.h"

#include "base/log.h"
#include "replica/identity/api.h"
#include "replica/space.h"

#define CHALLENGE_US (CLAIMS_US + SECONDS(5 * 60))
/* If a cold copy and its original start together, the original claims first. */
#define HEAD_START_US SECONDS(2)

/* --- the claim --- */

static bool can_claim(const struct replica *r)
{
    return r->role == RAFT_LEADER && !replica__is_full(r);
}

static void begin_claim(struct replica *r, enum archive_reason reason)
{
    struct archive_claim *c = &r->archive->writer.claim;
    uint64_t last = r->archive->inquiry.verdict.standing.last_claim;

    c->origin = *identity__origin(r);
    c->name =
        writer__new_name(r, ARCHIVE_CLAIM, (last > c->origin.claim ? last : c->origin.claim) + 1);
    c->name.reason = reason;
    c->origin.claim = c->name.index;
    c->origin.nonce = c->name.nonce;
    c->term = r->term;
    c->is_pending = true;
    r->config.archive.may_be_copy = false;
}

/* The objects of two clusters cannot be told apart, so a timeline with a copy's is left behind. */
static void take_over(struct replica *r, bool is_shared)
{
    struct archive_writer *w = &r->archive->writer;
    struct cluster_origin *origin = &w->claim.origin;

    begin_claim(r, ARCHIVE_TAKEOVER);
    if (is_shared) {
        origin->branch = origin->nonce;
        memcpy(origin->parent, w->timeline.bytes, sizeof(origin->parent));
        origin->parent_index = r->archive->progress.index;
    }
    log_warn("snapshot", "archive.takeover", "this cluster takes the archive from another one",
             LOG_STR("by", flush__takes_over(r) ? "command" : "precedence"), LOG_END);
}

static int put_claim(struct archive_writer *w)
{
    archive_object_begin(&w->bucket.object);
    return archive_put(&w->bucket, &w->claim.name, &w->bucket.object, &w->err);
}

/* Another survey follows, so of two clusters that claim at once, one at least sees the other. */
static void on_claim_put(struct replica *r, int status)
{
    struct archive_writer *w = &r->archive->writer;

    w->claim.is_pending = status != DKV_OK;
    if (status != DKV_OK)
        writer__fail(r, w->err.text);
}

/* --- a cluster that may be a copy --- */

/* A takeover would replace the archive's data by a store that is empty, or has begun so. */
static bool lacks_archived_data(const struct replica *r)
{
    const struct archive_cluster *c = &r->archive->inquiry.cluster;
    const struct archive_standing *s = &r->archive->inquiry.verdict.standing;

    if (r->state.keys == 0)
        return true;
    return c->claim.index == 0 && s->end == 0 && !s->is_shared && r->state.base == 0 &&
           archive_id_equal(&c->parent, &(struct archive_id){0});
}

static void stand_by(struct replica *r, const char *why)
{
    writer__reach(r, 0);
    verdict__note(r, lacks_archived_data(r) ? ARCHIVE_UNRELATED : ARCHIVE_CONTESTED, why);
    writer__fail(r, why);
}

static int put_challenge(struct archive_writer *w)
{
    struct archive_name name = w->replica->archive->inquiry.cluster.claim;

    name.kind = ARCHIVE_CLAIM;
    name.reason = ARCHIVE_CHALLENGE;
    archive_object_begin(&w->bucket.object);
    return archive_put(&w->bucket, &name, &w->bucket.object, &w->err);
}

static void on_challenge_put(struct replica *r, int status)
{
    if (status != DKV_OK)
        writer__fail(r, r->archive->writer.err.text);
}

static bool may_be_copy(const struct replica *r)
{
    return r->config.archive.may_be_copy && r->archive->inquiry.cluster.claim.index != 0;
}

/* A living original answers with a new claim. Without an answer, the data has only been moved. */
static void challenge(struct replica *r, uint64_t since_us)
{
    bool is_put = r->archive->inquiry.verdict.standing.is_challenged;

    if (can_claim(r) && flush__takes_over(r)) {
        take_over(r, false);
    } else if (can_claim(r) && is_put && r->now_us >= since_us + CHALLENGE_US) {
        begin_claim(r, ARCHIVE_ELECTION);
    } else {
        stand_by(r, "the data directory was copied or moved from a node that had not stopped; "
                    "uploads begin after 20 minutes, unless the original still runs");
        r->archive->writer.claim.challenged_us = is_put ? since_us : 0;
        r->archive->writer.claim.wants_challenge = !is_put;
    }
}

/* An original that an outage has kept from answering tries again within about a minute. */
static uint64_t prolong_challenge(const struct replica *r, uint64_t since_us)
{
    return since_us != 0 && r->now_us > since_us + CLAIMS_US ? r->now_us - CLAIMS_US : since_us;
}

/* --- the survey --- */

bool survey__finds_other_history(const struct replica *r)
{
    const struct archive_standing *s = &r->archive->inquiry.verdict.standing;
    raft_term own_term = s->end_term == 0 ? 0 : raft_term_at(r->raft, s->end);

    return s->ends_with_copy || s->end > r->state.index ||
           (own_term != 0 && own_term != s->end_term);
}

/* A cluster that has held the archive all along is the original, and whoever came later a copy. */
static void contest(struct replica *r, const char *why)
{
    const struct archive_standing *s = &r->archive->inquiry.verdict.standing;
    struct archive_writer *w = &r->archive->writer;
    bool precedes =
        s->was_first && (w->claim.held_term == r->term || r->now_us < w->claim.held_until_us);

    if (can_claim(r) && (precedes || flush__takes_over(r))) {
        take_over(r, s->is_shared || survey__finds_other_history(r));
    } else if (can_claim(r) && s->may_succeed) {
        begin_claim(r, ARCHIVE_BOOTSTRAP);
    } else {
        stand_by(r, why);
    }
}

static void begin_writing(struct replica *r)
{
    const struct archive_verdict *v = &r->archive->inquiry.verdict;
    struct archive_writer *w = &r->archive->writer;

    writer__succeed(r);
    w->term = w->claim.held_term = r->archive->inquiry.term;
    w->claim.was_listed = v->standing.has_claim;
    w->is_chain_open = v->answer == ARCHIVE_RECOVERABLE;
    if (!w->is_chain_open || r->archive->inquiry.answer != ARCHIVE_RECOVERABLE)
        verdict__note(r, ARCHIVE_UNKNOWN, "");
    r->archive->inquiry.due_us = 0;
    if (w->is_chain_open) {
        w->chain = (struct archive_chain){v->plan.done->name, v->plan.base, v->standing.log_bytes};
    } else if (v->standing.end != 0 || r->archive->progress.index != 0) {
        verdict__note(r, ARCHIVE_DAMAGED, w->err.text);
        writer__note_gap(r, w->err.text);
    }
    writer__reach(r, w->is_chain_open ? v->plan.last : 0);
}

/* A new beginning would pass for a working archive, although it may be on the wrong disk. */
static bool has_vanished(const struct replica *r)
{
    const struct archive_verdict *v = &r->archive->inquiry.verdict;

    return r->config.archive.has_seen_data && v->answer == ARCHIVE_DAMAGED &&
           v->standing.last_claim == 0;
}

static void await_return(struct replica *r)
{
    static const char why[] =
        "the archive had this cluster's data, and is empty now; mount its volume, or put its "
        "objects back; to start it over, run: dkvctl archive takeover";

    if (can_claim(r) && flush__takes_over(r)) {
        take_over(r, false);
        return;
    }
    verdict__note(r, ARCHIVE_UNAVAILABLE, why);
    r->archive->inquiry.has_vanished = true;
    writer__fail(r, why);
}

static void on_surveyed(struct replica *r, int status)
{
    struct archive_inquiry *q = &r->archive->inquiry;
    struct archive_writer *w = &r->archive->writer;
    uint64_t challenged_us = w->claim.challenged_us;

    (void)status;
    w->claim.challenged_us = 0;
    if (!writer__is_active(r) || (q->term != r->term && r->role == RAFT_LEADER)) {
        /* A later writer may have changed what it has found. */
    } else if (q->verdict.answer == ARCHIVE_INACCESSIBLE && can_claim(r) && flush__takes_over(r)) {
        /* The key is lost. A new timeline leaves the old one whole, in case it is found. */
        take_over(r, true);
    } else if (q->verdict.answer == ARCHIVE_UNAVAILABLE ||
               q->verdict.answer == ARCHIVE_INACCESSIBLE) {
        w->claim.challenged_us = prolong_challenge(r, challenged_us);
        verdict__note(r, q->verdict.answer, w->err.text);
        writer__fail(r, q->problem);
    } else if (has_vanished(r)) {
        await_return(r);
    } else if (can_claim(r) && w->claim.term == r->term && !q->verdict.standing.has_claim) {
        w->claim.is_pending = true;
        writer__fail(r, "the archive has lost this cluster's claim");
    } else if (survey__finds_other_history(r)) {
        contest(r, "the archive has entries that this cluster lacks, so its data directories are "
                   "copies, or were rolled back");
    } else if (q->verdict.answer == ARCHIVE_CONTESTED) {
        contest(r, w->err.text);
    } else if (may_be_copy(r)) {
        challenge(r, challenged_us != 0 ? challenged_us : r->now_us);
    } else if (can_claim(r) && (w->claim.term != r->term || q->verdict.standing.is_challenged)) {
        begin_claim(r, q->verdict.standing.end == 0 ? ARCHIVE_BOOTSTRAP : ARCHIVE_ELECTION);
    } else {
        begin_writing(r);
    }
    archive_verdict_end(&q->verdict);
}

void survey__begin(struct replica *r)
{
    static const struct archive_task survey_task = {.work = verdict__plan, .done = on_surveyed};
    static const struct archive_task claim_task = {.work = put_claim, .done = on_claim_put};
    static const struct archive_task challenge_task = {.work = put_challenge,
                                                       .done = on_challenge_put};
    struct archive_writer *w = &r->archive->writer;
    struct archive_claim *c = &w->claim;

    if (r->config.archive.has_moved && !r->is_stopping &&
        r->now_us < r->leader_since_us + HEAD_START_US)
        return;
    verdict__describe_cluster(r);
    w->timeline = c->name.timeline = r->archive->inquiry.cluster.claim.timeline;
    c->origin.awaits_base = identity__origin(r)->awaits_base;
    if (c->wants_challenge) {
        c->wants_challenge = false;
        writer__run(r, &challenge_task);
    } else if (!c->is_pending || c->term != r->term || !can_claim(r)) {
        r->archive->inquiry.term = r->term;
        r->archive->inquiry.cluster.uploaded = 0;
        writer__run(r, &survey_task);
    } else if (identity__record_origin(r, &c->origin)) {
        writer__run(r, &claim_task);
    } else {
        r->archive->turn_us = 0;
    }
}
