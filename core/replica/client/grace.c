/* How long requests may outlast http.request_timeout: only while the cluster is slow but advances.
 * Without a leader, or with a storage that hangs, nothing advances, and they end on time. */
#include "replica/client/state.h"

#include "replica/lease/api.h"

enum {
    GRACE_TIMEOUTS_MAX = 2,
    SLOW_APPLY_SHARE = 5, /* An entry is slow if it takes this share of the timeout. */
    OUTAGE_TTL_SHARE = 4, /* A renewal waits out an outage of this share of its TTL. */
    /* A value may cross a line of 1 Mbit/s to the leader, and then once for each of four followers. */
    TRANSFER_US_PER_BYTE = 40
};

void client__note_transfer(struct replica *r, raft_id peer)
{
    if (r->role == RAFT_LEADER || peer == r->leader)
        r->client->grace.transfer_until_us = r->now_us + r->config.limits.request_timeout_us;
}

/* The newest entry that a request on this node may wait for. */
static raft_index newest_index(const struct replica *r)
{
    const struct list *barriers = &r->client->barriers_waiting;
    SCRATCH struct raft_status status;

    raft_status(r->raft, &status);
    if (list_is_empty(barriers))
        return status.last;
    return max_u64(status.last,
                   container_of(barriers->prev, struct request_barrier, head.link)->index);
}

static void observe_apply(struct replica *r)
{
    uint64_t timeout_us = r->config.limits.request_timeout_us;
    struct grace *g = &r->client->grace;
    bool has_advanced = r->state.index > g->applied_index;
    raft_index newest = newest_index(r);

    g->applied_index = r->state.index;
    if (has_advanced || r->state.index >= r->commit_index)
        g->storage_ok_us = r->now_us;
    if (has_advanced && g->timed_index != 0 &&
        r->now_us >= g->timed_since_us + timeout_us / SLOW_APPLY_SHARE)
        g->slow_apply_until_us = r->now_us + timeout_us;
    /* The entry may have been dropped before this node was elected. */
    if (r->state.index >= g->timed_index || (r->role == RAFT_LEADER && g->timed_index > newest)) {
        g->timed_took_us = g->timed_index == 0 ? 0 : r->now_us - g->timed_since_us;
        g->timed_index = newest > r->state.index ? newest : 0;
        g->timed_since_us = r->now_us;
    }
}

/* This needs no leader, because slow disks also make an election slow. */
static uint64_t grace_for_disks_us(const struct replica *r)
{
    uint64_t disks_us = raft_patience_us(r->raft) - raft_timeout_us(r->raft);
    uint64_t timeout_us = r->config.limits.request_timeout_us;

    return min_u64(disks_us - min_u64(disks_us, timeout_us / 2), GRACE_TIMEOUTS_MAX * timeout_us);
}

void client__update_grace(struct replica *r)
{
    uint64_t timeout_us = r->config.limits.request_timeout_us;
    struct grace *g = &r->client->grace;

    observe_apply(r);
    if (r->role != RAFT_LEADER || !client__holds_all_writes(r))
        g->admitting_us = r->now_us;
    g->is_transferring = r->leader != 0 && r->now_us < g->transfer_until_us &&
                         r->now_us < g->storage_ok_us + timeout_us / 2;
    if (g->is_transferring || (r->leader != 0 && r->now_us < g->slow_apply_until_us))
        g->us = GRACE_TIMEOUTS_MAX * timeout_us;
    else
        g->us = grace_for_disks_us(r);
    if (r->config.header != NULL)
        r->config.header->grace_us = g->us;
}

void client__set_keeps_up(struct replica *r, bool keeps_up)
{
    r->client->grace.keeps_up = keeps_up;
}

uint64_t client__apply_latency_us(const struct replica *r)
{
    const struct grace *g = &r->client->grace;

    return g->timed_index == 0 ? 0 : max_u64(g->timed_took_us, r->now_us - g->timed_since_us);
}

bool client__writes_in_time(const struct replica *r)
{
    const struct grace *g = &r->client->grace;

    /* The times are sampled in ticks, which is too coarse for a very short timeout. */
    return max_u64(client__apply_latency_us(r), r->now_us - g->admitting_us) <=
           max_u64(r->config.limits.request_timeout_us, r->config.election_us) + g->us;
}

/* This node has lost its quorum, or has missed its leader for longer than an election takes. */
static bool is_cut_off(const struct replica *r)
{
    uint64_t heard_us = replica__leader_contact_us(r);
    uint64_t election_us = heard_us == r->led_until_us ? 0 : raft_patience_us(r->raft);

    return r->leader == 0 && heard_us != 0 &&
           r->now_us >= heard_us + 2 * raft_timeout_us(r->raft) + election_us;
}

uint64_t client__renewal_wait_max_us(const struct replica *r, const struct request_renew *renewal)
{
    return is_cut_off(r) ? lease__ttl_ms(r, renewal->lease) * 1000 / OUTAGE_TTL_SHARE : 0;
}

bool client__renewal_may_wait(const struct replica *r, const struct request_renew *renewal)
{
    return is_cut_off(r) &&
           r->now_us < replica__leader_contact_us(r) + client__renewal_wait_max_us(r, renewal);
}

/* Another leader may be counting the TTL, so the client must be able to try another node in time. */
static bool must_return(const struct replica *r, const struct request_renew *renewal)
{
    return is_cut_off(r) && (renewal->is_polled || !client__renewal_may_wait(r, renewal));
}

uint64_t client__write_deadline_us(const struct replica *r, const struct request_write *write)
{
    const struct grace *g = &r->client->grace;
    uint64_t deadline_us = write->head.deadline_us + g->us;

    /* A caller may ask again from its callback, and that request must last until the next tick. */
    if (write->head.kind == REQUEST_RENEW &&
        must_return(r, container_of(write, const struct request_renew, write)))
        return write->accepted_us + 1;
    if (g->is_transferring)
        deadline_us += (uint64_t)write->command->len * TRANSFER_US_PER_BYTE;
    return min_u64(deadline_us, write->give_up_us);
}
