/* Which entries stay in the log for members that catch up.
 *
 * A snapshot is of use only with the log after it, and any voter may lead next.  So the leader and
 * both sides of a transfer tell the voters what they need.  These requests only save work: a lost
 * one costs another snapshot at worst, and snapshot.c limits what they can retain. */
#include "replica/snapshot/state.h"

/* In election timeouts. */
enum { SOURCE_TIMEOUTS = 5, NEW_LEADER_TIMEOUTS = 10 };

/* 0 stands for none.  A need that the log no longer meets retains nothing. */
static raft_index add_need(const struct raft_status *status, raft_index first, raft_index need)
{
    return need > status->compacted && (first == 0 || need < first) ? need : first;
}

/* --- what this node needs --- */

/* A member that is connected stays on the log, because a snapshot would interrupt its clients. */
static bool is_snapshot_cheaper(const struct replica *r, raft_id member, raft_index first)
{
    uint64_t log_bytes, storage_bytes;

    if (r->config.ops->storage_bytes == NULL || replica__can_reach(r, member))
        return false;
    log_bytes = wal_bytes_after(r->wal, first - 1);
    if (log_bytes <= r->config.limits.log_bytes_max)
        return false;
    storage_bytes = r->config.ops->storage_bytes(r->config.ctx);
    return storage_bytes != 0 && storage_bytes < log_bytes;
}

static raft_index first_for_replication(const struct replica *r)
{
    raft_index first = raft_retain_for(r->raft, r->config.self);

    if (raft_retain_from(r->raft) == first)
        return first;
    for (size_t i = 0; i < r->peers_count; i++) {
        raft_id member = r->peers[i].member.id;
        raft_index need = raft_retain_for(r->raft, member);

        if (need < first && !is_snapshot_cheaper(r, member, need))
            first = need;
    }
    return first;
}

/* Raft soon forgets a silent member, which would waste the snapshot that it has just got. */
static raft_index first_after_snapshot(const struct replica *r, const struct raft_status *status,
                                       const struct replica_peer *peer)
{
    const struct raft_peer_status *progress = replica__progress(status, peer->member.id);
    const struct retention_peer *p = &peer->retention;

    if (progress == NULL || progress->match >= p->caught_up_index ||
        r->now_us > progress->contact_us + SNAPSHOT_GIVE_UP_US)
        return 0;
    return max_u64(progress->match, p->snapshot_index) + 1;
}

/* For the snapshots that are being made, are being sent, or have just arrived; 0: there is none. */
static raft_index first_for_snapshots(const struct replica *r, const struct raft_status *status)
{
    const struct snapshots *s = r->snapshots;
    bool is_made = s->making == MAKING_PIN || s->making == MAKING_FILE;
    raft_index first = s->file_wanted && is_made ? s->pinned + 1 : 0;

    for (size_t i = 0; i < r->peers_count; i++) {
        const struct snapshot_sender *sender = r->peers[i].sender;

        if (sender != NULL)
            first = add_need(status, first, max_u64(sender->what.index, sender->awaited) + 1);
        first = add_need(status, first, first_after_snapshot(r, status, &r->peers[i]));
    }
    return first;
}

void snapshot__retain_after(const struct replica *r, struct replica_peer *peer,
                            raft_index snapshot_index)
{
    peer->retention.snapshot_index = snapshot_index;
    peer->retention.caught_up_index = r->commit_index;
}

/* A new leader needs a while to learn where the members stand. */
static bool is_leader_settled(const struct replica *r)
{
    return r->leader != 0 &&
           r->now_us >= r->leader_since_us + NEW_LEADER_TIMEOUTS * raft_timeout_us(r->raft);
}

/* A node that is gone cannot withdraw its request. */
static bool is_in_force(const struct replica *r, const struct replica_peer *peer)
{
    uint64_t age_us = r->now_us - peer->retention.request.at_us;

    if (peer->retention.request.first == 0 || age_us > SNAPSHOT_GIVE_UP_US)
        return false;
    return age_us < SOURCE_TIMEOUTS * raft_timeout_us(r->raft) || !is_leader_settled(r) ||
           replica__can_reach(r, peer->member.id);
}

raft_index snapshot__first_wanted(const struct replica *r)
{
    const struct snapshots *s = r->snapshots;
    SCRATCH struct raft_status status;
    raft_index first;

    raft_status(r->raft, &status);
    first = add_need(&status, first_for_replication(r), first_for_snapshots(r, &status));
    if (r->role != RAFT_LEADER)
        first = add_need(&status, first, s->requested.first);
    for (size_t i = 0; i < r->peers_count; i++) {
        const struct replica_peer *p = &r->peers[i];
        /* A leader's request is a lower bound, so a log that begins later may still suffice. */
        raft_index least = p->member.id == r->leader ? status.compacted + 1 : 0;

        if (is_in_force(r, p))
            first = add_need(&status, first, max_u64(p->retention.request.first, least));
    }
    return first;
}

/* --- what it tells the voters --- */

static struct retention_request own_request(const struct replica *r)
{
    const struct snapshots *s = r->snapshots;
    struct retention_request request = {.at_us = r->now_us};
    SCRATCH struct raft_status status;

    if (snapshot__has_live_source(r)) {
        request.first = s->receiver.what.index + 1;
        request.source = s->receiver.from;
        return request;
    }
    raft_status(r->raft, &status);
    request.first = first_for_snapshots(r, &status);
    if (r->role == RAFT_LEADER) {
        raft_index first = first_for_replication(r);

        /* Every node keeps that much unasked, so a healthy cluster sends no requests. */
        if (first <= status.applied &&
            wal_bytes_after(r->wal, first - 1) > r->config.limits.log_keep_bytes / 2)
            request.first = add_need(&status, request.first, first);
    } else if (!is_leader_settled(r)) {
        request.first = add_need(&status, request.first, s->requested.first);
    }
    return request;
}

static bool is_due(const struct replica *r, const struct retention_request *request)
{
    const struct retention_request *last = &r->snapshots->requested;

    return request->first != last->first || request->source != last->source ||
           (request->first != 0 && r->now_us >= last->at_us + r->config.election_us);
}

void snapshot__retention_tick(struct replica *r)
{
    struct retention_request request = own_request(r);

    if (!is_due(r, &request))
        return;
    r->snapshots->requested = request;
    buf_reset(&r->frame);
    buf_add_u64(&r->frame, request.first);
    buf_add_u64(&r->frame, request.source);
    for (size_t i = 0; i < r->peers_count; i++) {
        if (r->peers[i].member.id != r->config.self)
            (void)replica__send(r, r->peers[i].member.id, FRAME_RETAIN, &r->frame);
    }
    /* A node that joins learns the members only from the snapshot. */
    if (r->leader != 0 && r->leader != r->config.self && replica__peer(r, r->leader) == NULL)
        (void)replica__send(r, r->leader, FRAME_RETAIN, &r->frame);
}

/* --- what the others need --- */

bool snapshot__on_retain(struct replica *r, const struct peer_frame *frame)
{
    struct retention_request request = {.at_us = r->now_us};
    struct decoder d = frame_decoder(frame);

    request.first = decoder_u64(&d);
    request.source = decoder_u64(&d);
    if (d.failed || request.first > RAFT_NUMBER_MAX || (request.source != 0 && request.first == 0))
        return false;
    frame->sender->retention.request = request;
    return true;
}

bool snapshot__awaits_request(struct replica *r, raft_id peer)
{
    const struct replica_peer *known = replica__peer(r, peer);

    if (!known->member.is_learner || known->retention.request.at_us != 0 ||
        r->now_us >= r->leader_since_us + SOURCE_TIMEOUTS * raft_timeout_us(r->raft))
        return false;
    for (size_t i = 0; i < r->peers_count; i++) {
        if (is_in_force(r, &r->peers[i]))
            return true;
    }
    return false;
}

raft_index snapshot__sent_by_other(struct replica *r, raft_id peer)
{
    const struct retention_request *request = &replica__peer(r, peer)->retention.request;
    const struct raft_peer_status *progress;
    struct raft_status status;

    raft_status(r->raft, &status);
    progress = replica__progress(&status, peer);
    if (request->source == 0 || request->source == r->config.self || progress == NULL ||
        r->now_us > request->at_us + SNAPSHOT_GIVE_UP_US)
        return 0;
    /* A peer that answers heartbeats without repeating its request has restarted. */
    if (progress->contact_us > request->at_us + SOURCE_TIMEOUTS * raft_timeout_us(r->raft))
        return 0;
    return request->first - 1;
}
