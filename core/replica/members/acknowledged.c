/* What members have acknowledged, for the time when they come back.
 *
 * A leader knows it, and tells all others when it loses the connection to a member, and now and then.
 * Each writes it down (file PEERS) and says it in its next greeting: a member whose disk has lost
 * something, or is an older copy, learns it before anybody can ask for its vote. */
#include "replica/members/state.h"

enum { TELL_INTERVAL_US = 30 * 1000 * 1000 };

static bool is_newer(const struct replica_acknowledged *a, const struct replica_acknowledged *b)
{
    return a->term > b->term || (a->term == b->term && a->index > b->index);
}

static void note(struct replica *r, raft_id member, raft_term term, raft_index index)
{
    struct replica_peer *peer = replica__peer(r, member);
    struct replica_acknowledged now = {
        .member = member, .term = term, .log_term = raft_term_at(r->raft, index), .index = index};

    if (peer != NULL && now.log_term != 0 && is_newer(&now, &peer->acknowledged))
        peer->acknowledged = now;
}

/* Leadership may end before anybody asks. */
static void note_all(struct replica *r)
{
    SCRATCH struct raft_status status;

    if (r->role != RAFT_LEADER)
        return;
    raft_status(r->raft, &status);
    note(r, r->config.self, status.hard.term, status.durable);
    for (uint32_t i = 0; i < status.peers_count; i++)
        note(r, status.peers[i].id, status.hard.term, status.peers[i].match);
}

static void add(struct replica *r, const struct replica_acknowledged *a)
{
    buf_add_u64(&r->frame, a->member);
    buf_add_u64(&r->frame, a->term);
    buf_add_u64(&r->frame, a->log_term);
    buf_add_u64(&r->frame, a->index);
}

/* Of one member, or of all: 0. */
static void tell(struct replica *r, raft_id member, bool tells_others)
{
    buf_reset(&r->frame);
    for (size_t i = 0; i < r->peers_count; i++) {
        struct replica_peer *peer = &r->peers[i];

        if ((member != 0 && peer->member.id != member) ||
            !is_newer(&peer->acknowledged, &peer->acknowledged_reported))
            continue;
        peer->acknowledged_reported = peer->acknowledged;
        if (peer->member.id != r->config.self)
            r->config.ops->remember(r->config.ctx, &peer->acknowledged);
        add(r, &peer->acknowledged);
    }
    for (size_t i = 0; i < r->peers_count && tells_others && r->frame.len > 0; i++) {
        if (r->peers[i].member.id != r->config.self && r->peers[i].member.id != member)
            (void)replica__send(r, r->peers[i].member.id, FRAME_ACKNOWLEDGED, &r->frame);
    }
}

void replica__remember_lost_peer(struct replica *r, raft_id peer)
{
    note_all(r);
    tell(r, peer, r->role == RAFT_LEADER);
}

void replica__remember_all(struct replica *r)
{
    tell(r, 0, false);
}

void replica__remember_tick(struct replica *r)
{
    note_all(r);
    if (r->role != RAFT_LEADER || r->now_us < r->members->remember_us)
        return;
    r->members->remember_us = r->now_us + TELL_INTERVAL_US;
    tell(r, 0, true);
}

bool replica__on_acknowledged(struct replica *r, const struct peer_frame *frame)
{
    struct decoder d = frame_decoder(frame);

    while (decoder_left(&d) > 0) {
        struct replica_acknowledged a;

        a.member = decoder_u64(&d);
        a.term = decoder_u64(&d);
        a.log_term = decoder_u64(&d);
        a.index = decoder_u64(&d);
        if (d.failed)
            return false;
        if (a.member == r->config.self)
            replica_remembered(r, &a);
        else if (replica__peer(r, a.member) != NULL)
            r->config.ops->remember(r->config.ctx, &a);
    }
    return true;
}

void replica_remembered(struct replica *replica, const struct replica_acknowledged *a)
{
    struct raft_event event = {.type = RAFT_REMEMBERED};

    event.remembered.term = a->term;
    event.remembered.log_term = a->log_term;
    event.remembered.index = a->index;
    (void)replica__now(replica);
    if (a->term != 0 && replica__step(replica, &event) == DKV_EINVAL)
        replica->frames.refused++;
}
