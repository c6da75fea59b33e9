/* Flow control: entries and forwarded writes leave as fast as their connections drain.
 *
 * TCP knows the round trip and the bandwidth, so only the queue in front of it is limited, to what
 * has drained in the last two periods.  Slow disks and long round trips leave that queue empty.
 * Writes beyond the limit wait outside the log, where others can still overtake them. */
#include "replica/client/state.h"

enum {
    PERIOD_US = 50 * 1000,
    WINDOW_BYTES_MIN = 32 << 10,
    /* Writes do not wait for a follower with a faster line, or with an older backlog. */
    THIN_WINDOW_BYTES = 2 << 20,
    BACKLOG_US_MAX = 10 * 1000 * 1000,
    SMALL_WRITE_BYTES = 4 << 10 /* These wait only for the quorum. */
};

static bool is_paced(const struct replica *r)
{
    return r->config.ops->unsent_bytes != NULL;
}

static uint64_t unsent_bytes(const struct replica *r, const struct replica_peer *peer)
{
    if (peer->client.unsent_bytes == 0)
        return 0;
    return r->config.ops->unsent_bytes(r->config.ctx, peer->member.id);
}

static uint64_t window_bytes(const struct client_peer *peer)
{
    return max_u64(WINDOW_BYTES_MIN, peer->drained_bytes[0] + peer->drained_bytes[1]);
}

static void begin_period(struct replica *r)
{
    bool is_adjacent = r->now_us < r->client->flow.period_end_us + PERIOD_US;

    for (size_t i = 0; i < r->peers_count; i++) {
        uint64_t *drained = r->peers[i].client.drained_bytes;

        drained[1] = is_adjacent ? drained[0] : 0;
        drained[0] = 0;
    }
    r->client->flow.period_end_us = r->now_us + PERIOD_US;
}

static void measure_connection(struct replica *r, struct replica_peer *peer)
{
    uint64_t unsent = unsent_bytes(r, peer);

    if (unsent < peer->client.unsent_bytes) {
        peer->client.drained_bytes[0] += peer->client.unsent_bytes - unsent;
        if (unsent > 0)
            client__note_transfer(r, peer->member.id);
    }
    peer->client.unsent_bytes = unsent;
    if (r->role == RAFT_LEADER &&
        raft_set_send_window(r->raft, peer->member.id, window_bytes(&peer->client), unsent))
        r->needs_poll = true;
}

static bool deserves_waiting(struct replica *r, struct replica_peer *peer, uint64_t elapsed_us)
{
    struct client_peer *c = &peer->client;

    if (r->role != RAFT_LEADER || peer->member.is_learner ||
        !raft_peer_is_backlogged(r->raft, peer->member.id)) {
        c->backlogged_us = 0;
        return false;
    }
    c->backlogged_us += elapsed_us;
    return c->backlogged_us < BACKLOG_US_MAX && window_bytes(c) < THIN_WINDOW_BYTES;
}

static bool has_idle_quorum(const struct replica *r)
{
    size_t idle = 0;

    for (size_t i = 0; i < r->peers_count; i++)
        idle += !r->peers[i].member.is_learner && r->peers[i].client.unsent_bytes == 0 &&
                replica__can_reach(r, r->peers[i].member.id);
    return idle > r->voters_count / 2;
}

/* TCP divides the leader's line unevenly, so one follower may fall behind with all its clients.  With
 * the line to itself, it needs at most the time that the quorum has needed.  If only its own line is
 * thin, the quorum has needed none. */
static void update_catch_up(struct replica *r)
{
    struct flow *f = &r->client->flow;
    uint64_t elapsed_us = r->now_us - min_u64(r->now_us, f->measured_us);
    bool has_laggard = false;

    f->measured_us = r->now_us;
    for (size_t i = 0; i < r->peers_count; i++)
        has_laggard = deserves_waiting(r, &r->peers[i], elapsed_us) || has_laggard;
    if (!has_laggard)
        f->catch_up_us = 0;
    else if (!has_idle_quorum(r))
        f->catch_up_us += elapsed_us;
    else
        f->catch_up_us -= min_u64(f->catch_up_us, elapsed_us);
}

void client__measure_connections(struct replica *r)
{
    if (!is_paced(r))
        return;
    if (r->now_us >= r->client->flow.period_end_us)
        begin_period(r);
    for (size_t i = 0; i < r->peers_count; i++)
        measure_connection(r, &r->peers[i]);
    update_catch_up(r);
}

bool client__may_send_more(const struct replica *r)
{
    if (r->is_failed || (r->client->writes_held.count == 0 && !raft_awaits_send_window(r->raft)))
        return false;
    for (size_t i = 0; i < r->peers_count; i++) {
        if (unsent_bytes(r, &r->peers[i]) < r->peers[i].client.unsent_bytes)
            return true;
    }
    return false;
}

/* --- which writes go on --- */

static uint64_t credit_bytes(struct replica *r)
{
    const struct replica_peer *leader = replica__peer(r, r->leader);
    uint64_t window;

    if (r->role == RAFT_LEADER)
        return raft_proposal_credit(r->raft);
    if (leader == NULL)
        return UINT64_MAX;
    window = min_u64(window_bytes(&leader->client), RAFT_UNSENT_BYTES_MAX);
    /* A file on its way to the leader must not shut out the writes. */
    if (list_is_empty(&r->client->writes_relayed))
        return window;
    return window - min_u64(window, leader->client.unsent_bytes);
}

/* A node that does not lead returns a peer's write at once. */
static bool may_be_held(const struct replica *r, const struct request_write *write)
{
    return write->head.kind != REQUEST_RENEW && (!write->is_relayed || r->role == RAFT_LEADER);
}

void client__queue_write(struct replica *r, struct request_write *write)
{
    if (r->client->writes_held.count > 0 && may_be_held(r, write))
        fair_queue_push(&r->client->writes_held, write);
    else
        list_push(&r->client->writes_new, &write->head.link);
}

static void release(struct replica *r, struct request_write *write)
{
    list_push(&r->client->writes_new, &write->head.link);
    r->needs_turn = true;
}

/* Any credit lets a whole write pass, so the largest ones get their turn too. */
void client__pace_writes(struct replica *r)
{
    struct client_state *c = r->client;
    /* Otherwise the new writes have had their turn, and must not line up again. */
    bool may_hold = c->writes_held.count == 0;
    /* Shorter backlogs are usual even on a fast line. */
    uint32_t bytes_max = c->flow.catch_up_us > PERIOD_US ? SMALL_WRITE_BYTES : UINT32_MAX;
    struct request_write *next;
    uint64_t credit;

    if (!is_paced(r) || (may_hold && list_is_empty(&c->writes_new)))
        return;
    credit = credit_bytes(r);
    if (may_hold && credit == UINT64_MAX)
        return;
    FOR_EACH (request_write, write, &c->writes_new, head.link) {
        if (credit > 0 && write->command->len <= bytes_max) {
            credit -= min_u64(credit, write->command->len);
        } else if (may_hold && may_be_held(r, write)) {
            list_remove(&write->head.link);
            fair_queue_push(&c->writes_held, write);
            r->needs_turn = true;
        }
    }
    while (credit > 0 && (next = fair_queue_pop(&c->writes_held, bytes_max)) != NULL) {
        credit -= min_u64(credit, next->command->len);
        release(r, next);
    }
}

void client__release_writes(struct replica *r)
{
    while (r->client->writes_held.count > 0)
        release(r, fair_queue_pop(&r->client->writes_held, UINT32_MAX));
}
