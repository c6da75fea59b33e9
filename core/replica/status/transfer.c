/* A leader that cannot do its work gives way to a member that can.  Where its own disk is full, every
 * write of the cluster is refused, though others may have space.  Where its storage does not answer,
 * entries are committed, but no client hears of it. */
#include "replica/status/state.h"

#include "base/log.h"
#include "replica/apply.h"
#include "replica/snapshot/api.h"
#include "replica/space.h"

/* One that got leadership and lost it again is not asked at once: hand-overs stop writes. */
enum { HAND_OVER_INTERVAL_US = 15 * 1000 * 1000 };
/* Nor often for a snapshot, for which perhaps nobody has room. */
enum { SNAPSHOT_INTERVAL_US = 600 * 1000 * 1000 };

/* A batch may wait for two commits of the storage, each with its history. */
enum { SYNCS_PER_BATCH = 8 };
/* A sync that hangs grows without end, and must not excuse the storage for ever. */
enum { ALLOWANCE_MAX_US = 30 * 1000 * 1000 };

/* A sync that takes so many times raft.disk_stall_timeout is not merely slow. */
enum { HUNG_STALLS = 5 };

static uint64_t stalled_us(const struct replica *r)
{
    return r->is_restoring || r->is_damaged ? 0 : apply__stalled_us(r);
}

/* For how long a storage may show no progress, where syncs and batches take so long. */
static uint64_t stall_limit_us(const struct replica *r, uint64_t sync_us, uint64_t batch_us)
{
    return r->config.disk_stall_us +
           min_u64(SYNCS_PER_BATCH * sync_us + 2 * batch_us, ALLOWANCE_MAX_US);
}

bool replica__is_stuck(const struct replica *r)
{
    uint64_t us = stalled_us(r);

    return us >= r->config.disk_stall_us &&
           us >= stall_limit_us(r, wal_sync_us(r->wal, r->now_us), apply__last_batch_us(r));
}

bool status__log_hangs(const struct replica *r)
{
    return wal_pending_sync_us(r->wal, r->now_us) >= HUNG_STALLS * r->config.disk_stall_us;
}

static void tell_if_stuck(struct replica *r)
{
    bool is_stuck = replica__is_stuck(r) && !r->storage_is_full;

    if (is_stuck && !r->status->reported_stuck)
        log_warn("raft", "raft.storage_stuck",
                 "the storage of this node does not answer: reads that ask for the newest state "
                 "get 503 until it does",
                 LOG_STR("storage", r->config.storage_name),
                 LOG_U64("applied_index", r->state.index), LOG_END);
    else if (!is_stuck && r->status->reported_stuck)
        log_info("raft", "raft.storage_answers", "the storage of this node answers again",
                 LOG_U64("applied_index", r->state.index), LOG_END);
    r->status->reported_stuck = is_stuck;
}

void status__note_message(struct replica *r, const struct raft_message *m)
{
    if (m->type == RAFT_MSG_TIMEOUT_NOW)
        r->status->transfer_term = m->term + 1;
    else if (m->type == RAFT_MSG_VOTE && (m->flags & RAFT_FORCED) != 0)
        r->status->transfer_term = m->term;
}

bool status__is_planned(const struct replica *r, const struct raft_output *role_change)
{
    return role_change->why == RAFT_WHY_MEMBERS_CHANGED ||
           (role_change->why != RAFT_WHY_DISK_STALL && role_change->term > r->term &&
            role_change->term == r->status->transfer_term);
}

static bool is_fast(const struct heir_candidate *c)
{
    return !c->peer->is_slower && replica__is_in_contact(c->replica, c->progress) &&
           c->progress->match >= c->replica->status->timing.placement.applied_before;
}

/* `is_preferred` may be NULL. */
static const struct replica_peer *find_heir(heir_filter_fn *is_preferred, struct replica *r,
                                            heir_filter_fn *may_lead)
{
    const struct replica_peer *best = NULL;
    struct heir_candidate c = {.replica = r};
    struct raft_status status;

    raft_status(r->raft, &status);
    c.compacted = status.compacted;
    for (uint32_t i = 0; i < status.peers_count; i++) {
        c.progress = &status.peers[i];
        c.peer = replica__peer(r, c.progress->id);
        if (c.peer == NULL || c.progress->is_recovering || c.progress->match < c.best_match ||
            !may_lead(&c) || (is_preferred != NULL && !is_preferred(&c)))
            continue;
        best = c.peer;
        c.best_match = c.progress->match;
    }
    return best;
}

const struct replica_peer *replica__find_heir(struct replica *r, heir_filter_fn *may_lead)
{
    const struct replica_peer *fast = find_heir(is_fast, r, may_lead);

    return fast != NULL ? fast : find_heir(NULL, r, may_lead);
}

bool status__can_take_over(const struct heir_candidate *c)
{
    const struct raft_peer_status *p = c->progress;

    return p->id != c->replica->config.self && (p->flags & RAFT_MEMBER_LEARNER) == 0 &&
           p->match >= c->compacted && replica__can_reach(c->replica, p->id);
}

/* A voter that still restores a snapshot has the whole log, but cannot lead. It shows in that its
 * storage is older than the beginning of this log. */
bool status__can_succeed_at_stop(const struct heir_candidate *c)
{
    const struct replica *r = c->replica;
    const struct raft_peer_status *p = c->progress;

    return (p->flags & RAFT_MEMBER_VOTER) != 0 && p->match > c->best_match &&
           c->peer->applied_index >= c->compacted &&
           r->now_us < p->contact_us + raft_timeout_us(r->raft);
}

static bool has_been_full(struct replica *r)
{
    if (replica__takes_values(r)) {
        r->status->full_since_us = 0;
        return false;
    }
    if (r->status->full_since_us == 0)
        r->status->full_since_us = r->now_us;
    return r->now_us >= r->status->full_since_us + r->config.disk_stall_us;
}

static bool can_take_writes(const struct heir_candidate *c)
{
    return replica__can_store_and_apply(c->peer) && status__can_take_over(c);
}

static bool has_applied_more(const struct heir_candidate *c)
{
    return can_take_writes(c) && c->peer->applied_index > c->replica->state.index;
}

/* Equally slow storages finish a batch at about the same time, or stall in turns. So a voter must
 * have been ahead for a while, and its own timing must not explain a stall of this length. */
static const struct replica_peer *find_better_storage(struct replica *r)
{
    uint64_t us = stalled_us(r), while_us = r->config.disk_stall_us / 2;
    const struct replica_peer *to = us >= while_us ? replica__find_heir(r, has_applied_more) : NULL;
    struct member_timing timing;

    if (to == NULL) {
        r->status->overtaken_us = 0;
        return NULL;
    }
    if (r->status->overtaken_us == 0)
        r->status->overtaken_us = r->now_us;
    if (r->now_us < r->status->overtaken_us + while_us)
        return NULL;
    if (status__timing(r, to->member.id, &timing) &&
        us >= stall_limit_us(r, timing.sync_us, timing.apply_us))
        return to;
    return replica__is_stuck(r) ? to : NULL;
}

/* It takes writes, is not the one that waits for the snapshot, and does not lack the space too. */
static bool can_make_a_snapshot(const struct heir_candidate *c)
{
    return can_take_writes(c) && c->peer->sender == NULL &&
           !status__peer_warns_of(c->peer, WARNING_SNAPSHOT_SPACE);
}

static void hand_over(struct replica *r, const struct replica_peer *to)
{
    r->status->hand_over_us = r->now_us + HAND_OVER_INTERVAL_US;
    (void)replica__transfer_leadership(r, to);
}

/* Whether another's plugin can make one is known when it tries. */
static void give_way_for_snapshot(struct replica *r)
{
    const struct replica_peer *to;
    bool is_needed = snapshot__lacks_space(r) || snapshot__lacks_support(r);

    if (!is_needed || r->now_us < r->status->hand_over_us || r->now_us < r->status->snapshot_way_us)
        return;
    to = replica__find_heir(r, can_make_a_snapshot);
    if (to == NULL)
        return;
    r->status->snapshot_way_us = r->now_us + SNAPSHOT_INTERVAL_US;
    if (snapshot__lacks_space(r))
        log_warn("raft", "raft.disk_full",
                 "the disk of this leader has no space for a snapshot that another node needs; "
                 "transferring leadership to a node that may have",
                 LOG_STR("to", to->member.name), LOG_END);
    else
        log_warn("raft", "raft.gives_way",
                 "the storage plugin of this leader cannot make the snapshot that another node "
                 "needs; transferring leadership to a node whose plugin may",
                 LOG_STR("to", to->member.name), LOG_END);
    hand_over(r, to);
}

void replica__give_way(struct replica *r)
{
    const struct replica_peer *to;
    bool is_full;

    apply__watch_progress(r);
    tell_if_stuck(r);
    if (r->role != RAFT_LEADER) {
        r->status->full_since_us = r->status->overtaken_us = 0;
        return;
    }
    is_full = has_been_full(r) && replica__majority_has_space(r);
    if (!is_full && !replica__is_stuck(r))
        give_way_for_snapshot(r);
    to = is_full ? replica__find_heir(r, can_take_writes) : find_better_storage(r);
    if (to == NULL || r->now_us < r->status->hand_over_us)
        return;
    if (is_full)
        log_warn("raft", "raft.disk_full",
                 "the disk or the storage of this leader is full; transferring leadership to a "
                 "node that has space",
                 LOG_STR("to", to->member.name), LOG_END);
    else
        log_warn("raft", "raft.gives_way",
                 "the storage of this leader does not answer; transferring leadership to a node "
                 "whose storage does",
                 LOG_STR("to", to->member.name), LOG_END);
    hand_over(r, to);
}
