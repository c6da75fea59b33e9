/* The replica's metrics: counted here, or gathered from their owners when somebody asks. */
#include "replica/status/state.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "replica/client/api.h"
#include "replica/snapshot/api.h"

static enum proposal_failure failure_of(int status)
{
    switch (status) {
    case DKV_EUNAVAIL:
        return FAILURE_NO_LEADER;
    case DKV_EUNCERTAIN:
        return FAILURE_TIMEOUT;
    case DKV_ENOSPC:
        return FAILURE_NO_SPACE;
    case DKV_ENOMEM:
        return FAILURE_OVERLOADED;
    case DKV_ECANCELED:
        return FAILURE_STOPPING;
    default:
        return FAILURE_REJECTED;
    }
}

void status__count_failed_write(struct replica *r, int status)
{
    dkv_assert(status != DKV_OK);
    r->status->counters.proposals_failed[failure_of(status)]++;
}

void status__time_apply(struct replica *r)
{
    histogram_observe(&r->status->counters.apply,
                      r->env->ops->now_us(r->env) - apply__busy_since_us(r));
}

/* One entry at a time is timed, so that a write pays nothing for it. */
void status__time_commit(struct replica *r, const struct raft_output *out, raft_index proposed)
{
    struct status_state *s = r->status;

    if (s->timed_index != 0 && out->commit >= s->timed_index) {
        histogram_observe(&s->counters.commit, r->now_us - s->timed_since_us);
        s->timed_index = 0;
    }
    if (s->timed_index == 0 && proposed > s->proposed_index) {
        s->timed_index = proposed;
        s->timed_since_us = r->now_us;
    }
    s->proposed_index = proposed;
}

void status__count_role_change(struct replica *r, const struct raft_output *out)
{
    struct status_state *s = r->status;

    dkv_assert(out->role_changed);
    s->timed_index = s->proposed_index = 0;
    if (out->leader == 0 || out->term == s->leader_term)
        return;
    s->leader_term = out->term;
    s->counters.leader_changes++;
}

static void add_peer(const struct replica *r, const struct replica_peer *peer,
                     const struct raft_status *raft, struct peer_stats *to)
{
    uint64_t started_us;

    to->id = peer->member.id;
    (void)snprintf(to->name, sizeof(to->name), "%s", peer->member.name);
    to->is_connected = r->config.ops->is_reachable(r->config.ctx, to->id);
    for (uint32_t i = 0; i < raft->peers_count; i++) {
        if (raft->peers[i].id != to->id)
            continue;
        to->has_lag = true;
        to->lag = raft->commit > raft->peers[i].match ? raft->commit - raft->peers[i].match : 0;
    }
    if (snapshot__progress(peer, &to->snapshot_sent_bytes, &to->snapshot_bytes, &started_us))
        to->snapshot_us = r->now_us - started_us;
}

void replica_stats(const struct replica *replica, struct replica_stats *stats_out)
{
    const struct replica *r = replica;
    struct raft_status raft;
    struct wal_stats wal;

    raft_status(r->raft, &raft);
    wal_stats(r->wal, &wal);
    *stats_out = (struct replica_stats){.counters = r->status->counters,
                                        .proposals_pending = client__writes_count(r),
                                        .frames_refused = r->frames_refused,
                                        .leader_for_us = r->now_us - r->leader_since_us,
                                        .wal_sync = wal.sync,
                                        .wal_written_bytes = wal.written_bytes,
                                        .wal_file_bytes = wal.file_bytes,
                                        .wal_entries_repaired = wal.holes_filled};
    for (size_t i = 0; i < r->peers_count; i++) {
        if (r->peers[i].member.id != r->config.self)
            add_peer(r, &r->peers[i], &raft, &stats_out->peers[stats_out->peers_count++]);
    }
}
