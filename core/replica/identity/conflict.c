/* Split brain: two clusters with a member in common have met, and at most one may serve.
 *
 * The younger one fences itself when it hears that the older one has a quorum.  The node that had
 * the contact tells all members, and the leader records the fence in the log, where it stays until
 * an operator lifts it.  A cluster without a quorum fences nobody. */
#include "replica/identity/state.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/log.h"
#include "base/mem.h"
#include "replica/space.h"

enum {
    FORGET_US = 30 * 1000 * 1000, /* so long a rival is shown after the last contact */
    STALL_US = 500 * 1000,        /* an idle loop turns more often */
    PROBES_US = 1500 * 1000,      /* Every running peer repeats its probe within this time. */
    DOUBT_TIMEOUTS = 3 + RAFT_GRACE_TIMEOUTS_MAX,
    FLAG_RESOLVED = 1,
    FLAG_FENCES = 2
};

#define KEEP_BOTH "Both keep their data. See \"Two clusters\" in docs/recovery.md"

static bool is_met_within(const struct replica *r, const struct rival *rival, uint64_t us)
{
    return rival->met_us != 0 && r->now_us < rival->met_us + us;
}

static bool has_stood_still(const struct replica *r, uint64_t now_us)
{
    return now_us > r->identity->turned_us + STALL_US + r->config.election_us;
}

/* A process that was suspended reads frames that have waited in its sockets, and takes their senders
 * for alive until the leader has stepped down and its followers have noticed.  They may have been
 * lost long ago. */
void identity__note_turn(struct replica *r)
{
    if (has_stood_still(r, r->now_us))
        r->identity->doubts_until_us = r->now_us + DOUBT_TIMEOUTS * raft_timeout_us(r->raft);
    r->identity->turned_us = r->now_us;
    if (!replica_has_replayed(r))
        r->identity->replaying_us = r->now_us;
}

void identity__note_start(struct replica *r, raft_index last_index)
{
    r->identity->recovered_index = last_index;
}

static bool has_quorum(const struct replica *r)
{
    uint64_t now_us = r->env->ops->now_us(r->env);

    if (has_stood_still(r, now_us) || now_us < r->identity->doubts_until_us)
        return false;
    return r->role == RAFT_LEADER ||
           (r->leader != 0 &&
            r->now_us < raft_leader_contact_us(r->raft) + 2 * raft_timeout_us(r->raft));
}

static const struct fence *find_fence(const struct identity_state *s)
{
    if (s->record.fence.is_set)
        return &s->record.fence;
    if (s->pending_fence.is_set && s->pending_fences_lifted >= s->record.fences_lifted)
        return &s->pending_fence;
    return NULL;
}

bool replica_is_fenced(const struct replica *replica)
{
    return find_fence(replica->identity) != NULL;
}

uint8_t identity__claim_state(const struct replica *r)
{
    if (replica_is_fenced(r))
        return CLAIM_FENCED;
    return has_quorum(r) ? CLAIM_SERVING : CLAIM_NO_QUORUM;
}

void replica_await_probes(struct replica *r)
{
    r->identity->awaits_probes = true;
}

/* At the last contact the rival heard that this cluster had no quorum, so it has gone on. */
bool identity__must_wait(const struct replica *r)
{
    if (replica_is_fenced(r))
        return false; /* clients are refused, and the node's own barriers must pass */
    /* Probes decide nothing until the log is applied, so their time counts from then too. */
    if (r->identity->awaits_probes && replica_is_single(r) &&
        r->now_us < max_u64(r->leader_since_us + PROBES_US, r->identity->replaying_us + PROBES_US))
        return true;
    for (size_t i = 0; i < RIVALS_MAX; i++) {
        const struct rival *rival = &r->identity->rivals[i];

        if (!is_met_within(r, rival, RECENT_US) || rival->is_resolved)
            continue;
        if (rival->claim.state == CLAIM_SERVING ||
            (rival->claim.state == CLAIM_NO_QUORUM &&
             (r->leader_since_us >= rival->met_us ||
              r->identity->doubts_until_us >= rival->met_us)))
            return true;
    }
    return false;
}

/* --- what is known of rivals --- */

/* Of two clusters with one identity, the one that runs on old copies is fenced. */
static bool is_other_older(const struct replica *r, const struct cluster_identity *other)
{
    if (cluster_identity_equal(other, &r->identity->own))
        return replica_is_fenced(r);
    return cluster_identity_is_older(other, &r->identity->own);
}

static struct rival *slot_for(struct identity_state *s, const struct cluster_identity *identity)
{
    struct rival *oldest = &s->rivals[0];

    for (struct rival *rival = s->rivals; rival < s->rivals + RIVALS_MAX; rival++) {
        if (rival->met_us != 0 && cluster_identity_equal(&rival->claim.identity, identity))
            return rival;
        if (rival->met_us < oldest->met_us)
            oldest = rival;
    }
    oldest->met_us = 0;
    return oldest;
}

static void remember(struct replica *r, const struct rival *news)
{
    struct rival *rival = slot_for(r->identity, &news->claim.identity);
    char own[CLUSTER_IDENTITY_TEXT_SIZE], other[CLUSTER_IDENTITY_TEXT_SIZE];

    if (rival->met_us > news->met_us)
        return;
    if (!is_met_within(r, rival, FORGET_US)) {
        cluster_identity_format(&r->identity->own, own);
        cluster_identity_format(&news->claim.identity, other);
        log_error(
            "raft", "cluster.conflict",
            "a second cluster of this name was detected, and they exchange no entries. " KEEP_BOTH,
            LOG_STR("peer", news->node), LOG_STR("identity", own), LOG_STR("other_identity", other),
            LOG_STR("older", is_other_older(r, &news->claim.identity) ? "other" : "this"), LOG_END);
    }
    *rival = *news;
    r->needs_turn = true;
}

static void fence(struct replica *r, const struct rival *rival, uint32_t fences_lifted)
{
    struct identity_state *s = r->identity;

    if ((cluster_identity_is_older(&s->own, &rival->claim.identity) && !rival->outranks) ||
        fences_lifted < s->record.fences_lifted || replica_is_fenced(r))
        return;
    s->pending_fence = (struct fence){.is_set = true, .rival = rival->claim.identity};
    memcpy(s->pending_fence.node, rival->node, sizeof(rival->node));
    s->pending_fences_lifted = fences_lifted;
}

static void share(struct replica *r, raft_id peer, const struct rival *rival)
{
    const struct identity_state *s = r->identity;
    bool fences = find_fence(s) == &s->pending_fence &&
                  cluster_identity_equal(&s->pending_fence.rival, &rival->claim.identity);

    if (!fences && !is_met_within(r, rival, FORGET_US))
        return;
    buf_reset(&r->frame);
    claim_encode(&r->frame, &rival->claim);
    buf_add_string(&r->frame, rival->node);
    buf_add_u64(&r->frame, r->now_us - rival->met_us);
    buf_add_u8(&r->frame,
               (uint8_t)((rival->is_resolved ? FLAG_RESOLVED : 0) | (fences ? FLAG_FENCES : 0)));
    buf_add_u32(&r->frame, s->pending_fences_lifted);
    (void)replica__send(r, peer, FRAME_RIVAL, &r->frame);
}

void identity__share_rivals(struct replica *r, raft_id peer)
{
    for (size_t i = 0; i < RIVALS_MAX; i++) {
        if (r->identity->rivals[i].met_us != 0)
            share(r, peer, &r->identity->rivals[i]);
    }
}

void identity__meet_rival(struct replica *r, const char *node, const struct cluster_claim *claim,
                          bool will_hear_answer)
{
    struct identity_state *s = r->identity;
    struct rival rival = {.claim = *claim, .met_us = r->now_us};
    bool serves = identity__claim_state(r) == CLAIM_SERVING;

    (void)snprintf(rival.node, sizeof(rival.node), "%s", node);
    /* A younger caller fences itself when it reads the answer. */
    if (will_hear_answer && serves && cluster_identity_is_older(&s->own, &claim->identity))
        rival.claim.state = CLAIM_FENCED;
    rival.is_resolved = serves && rival.claim.state != CLAIM_SERVING;
    if (rival.claim.state == CLAIM_SERVING)
        fence(r, &rival, s->record.fences_lifted);
    remember(r, &rival);
    for (size_t i = 0; i < r->peers_count; i++) {
        if (r->peers[i].member.id != r->config.self)
            share(r, r->peers[i].member.id, &rival);
    }
}

/* That cluster may never hear of this one, so requests must not wait until it is fenced. */
void replica_hear_probed(struct replica *r, const char *name, const struct cluster_claim *claim,
                         bool must_fence)
{
    const struct rival *known = slot_for(r->identity, &claim->identity);
    struct rival rival = {
        .claim = *claim, .met_us = replica__now(r), .is_resolved = true, .outranks = must_fence};

    (void)snprintf(rival.node, sizeof(rival.node), "%s", name);
    if (must_fence && claim->state == CLAIM_SERVING) {
        fence(r, &rival, r->identity->record.fences_lifted);
        identity__meet_rival(r, name, claim, false);
    } else if (known->is_resolved || !is_met_within(r, known, RECENT_US)) {
        remember(r, &rival);
    }
}

bool identity__on_rival(struct replica *r, const struct peer_frame *frame)
{
    struct rival rival = {0};
    struct decoder d = frame_decoder(frame);
    uint64_t age_us;
    uint32_t fences_lifted;
    uint8_t flags;

    claim_decode(&d, &rival.claim);
    (void)decoder_string(&d, rival.node, sizeof(rival.node));
    age_us = decoder_u64(&d);
    flags = decoder_u8(&d);
    fences_lifted = decoder_u32(&d);
    if (d.failed)
        return false;
    rival.met_us = age_us < r->now_us ? r->now_us - age_us : 1;
    rival.is_resolved = (flags & FLAG_RESOLVED) != 0;
    if ((flags & FLAG_FENCES) != 0)
        fence(r, &rival, fences_lifted);
    remember(r, &rival);
    return true;
}

/* --- the fence in the log --- */

static void report(struct replica *r, const struct fence *fence)
{
    char other[CLUSTER_IDENTITY_TEXT_SIZE];

    r->identity->reported_fenced = fence != NULL;
    if (fence == NULL) {
        log_warn("raft", "cluster.unfenced", "the quarantine was lifted: this cluster serves again",
                 LOG_END);
        return;
    }
    cluster_identity_format(&fence->rival, other);
    log_error("raft", "cluster.fenced",
              "another cluster of this name has a quorum, so this one refuses reads and writes "
              "until an operator decides. " KEEP_BOTH,
              LOG_STR("peer", fence->node), LOG_STR("other_identity", other), LOG_END);
}

static bool has_fence(const struct raft_entry *config)
{
    struct raft_members *members = xmalloc(sizeof(*members));
    struct cluster_record *record = xmalloc(sizeof(*record));
    bool is_set = raft_members_decode(config->data, config->len, members) == DKV_OK &&
                  cluster_record_decode(members->context, members->context_len, record) &&
                  record->fence.is_set;

    free(record);
    free(members);
    return is_set;
}

int identity__keep_fence(struct replica *r, const struct wal_recovery *log, struct dkv_error *err)
{
    const struct raft_entry *newest;

    if (!replica__is_alone(&r->config) || log->configs_count == 0)
        return DKV_OK;
    newest = &log->configs[log->configs_count - 1];
    return has_fence(newest) ? wal_repeat_from(r->wal, log, newest->index, err) : DKV_OK;
}

/* This is for a segment that identity__keep_fence could not begin, as after a torn end. */
static bool may_lose_fence(const struct replica *r)
{
    raft_index skippable = wal_cut_for(r->wal, 0);

    return replica__is_alone(&r->config) && skippable != 0 && r->members_index <= skippable &&
           !replica__is_full(r);
}

void identity__record_fence(struct replica *r)
{
    struct identity_state *s = r->identity;
    const struct fence *fence = find_fence(s);
    struct cluster_record *record;

    if (s->reported_fenced != (fence != NULL))
        report(r, fence);
    if (fence == NULL || r->role != RAFT_LEADER || !s->record.is_confirmed ||
        (fence != &s->pending_fence && !may_lose_fence(r)))
        return;
    record = identity__copy_record(r);
    /* Raft appends no unchanged record, so a fence that stays counts as lifted and set again. */
    if (record->fence.is_set)
        record->fences_lifted++;
    record->fence = *fence;
    (void)identity__propose(r, record); /* the next turn tries again */
    free(record);
}

static const struct rival *find_serving_rival(const struct replica *r)
{
    for (size_t i = 0; i < RIVALS_MAX; i++) {
        const struct rival *rival = &r->identity->rivals[i];

        if (is_met_within(r, rival, RECENT_US) && rival->claim.state == CLAIM_SERVING)
            return rival;
    }
    return NULL;
}

int identity__lift_fence(struct replica *r, struct request_members *request)
{
    const struct rival *rival = find_serving_rival(r);
    bool ends_calls = request->is_forced && replica_member_to_call(r, 0) != NULL;
    struct cluster_record *record;

    dkv_assert(r->role == RAFT_LEADER);
    if (!r->identity->record.is_confirmed || (!replica_is_fenced(r) && !ends_calls))
        return DKV_OK;
    if (request->has_begun && request->step_term == r->term)
        return DKV_OK;
    if (rival != NULL && !request->is_forced) {
        (void)snprintf(request->why, sizeof(request->why),
                       "the other cluster still has a quorum, as node %s says, and would "
                       "quarantine this one again: stop its nodes first",
                       rival->node);
        request->if_late = DKV_EINVAL;
        return DKV_PENDING;
    }
    record = identity__copy_record(r);
    record->fence.is_set = false;
    record->fences_lifted++;
    for (uint32_t i = 0; i < record->former_count && request->is_forced; i++)
        record->former[i].is_called = false;
    if (identity__propose(r, record) == DKV_OK) {
        request->has_begun = true;
        request->step_term = r->term;
    }
    free(record);
    return DKV_PENDING;
}

/* --- for clients --- */

static const struct rival *find_rival(const struct replica *r, const struct fence *fence)
{
    const struct rival *newest = NULL;

    for (size_t i = 0; i < RIVALS_MAX; i++) {
        const struct rival *rival = &r->identity->rivals[i];

        if (!is_met_within(r, rival, FORGET_US) ||
            (fence != NULL && !cluster_identity_equal(&fence->rival, &rival->claim.identity)))
            continue;
        if (newest == NULL || rival->met_us > newest->met_us)
            newest = rival;
    }
    return newest;
}

void replica_view_identity(const struct replica *replica, struct node_view *view)
{
    const struct fence *fence = find_fence(replica->identity);
    const struct rival *rival = find_rival(replica, fence);
    struct conflict_view *conflict = &view->conflict;

    view->identity = replica->identity->own;
    *conflict = (struct conflict_view){.exists = fence != NULL || rival != NULL,
                                       .is_fenced = fence != NULL};
    if (!conflict->exists)
        return;
    conflict->other = rival != NULL ? rival->claim.identity : fence->rival;
    conflict->is_other_older = is_other_older(replica, &conflict->other);
    memcpy(conflict->node, rival != NULL ? rival->node : fence->node, sizeof(conflict->node));
    if (rival == NULL || !is_met_within(replica, rival, RECENT_US))
        conflict->other_state = VIEW_OTHER_UNREACHABLE;
    else if (rival->claim.state == CLAIM_SERVING)
        conflict->other_state = VIEW_OTHER_SERVING;
    else if (rival->claim.state == CLAIM_FENCED)
        conflict->other_state = VIEW_OTHER_FENCED;
    else
        conflict->other_state = VIEW_OTHER_NO_QUORUM;
}
