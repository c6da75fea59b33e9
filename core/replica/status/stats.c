/* The replica's metrics: gathered from their owners when somebody asks. */

#include <stdio.h>

#include "replica/client/api.h"
#include "replica/snapshot/api.h"
#include "replica/status/api.h"

static void add_peer(const struct replica *r, const struct replica_peer *peer,
                     const struct raft_status *raft, struct peer_stats *to)
{
    const struct raft_peer_status *progress = replica__progress(raft, peer->member.id);
    uint64_t started_us;

    to->id = peer->member.id;
    (void)snprintf(to->name, sizeof(to->name), "%s", peer->member.name);
    to->is_connected = replica__can_reach(r, to->id);
    to->is_silent = status__is_silent(r, peer);
    to->has_lag = progress != NULL;
    if (progress != NULL && raft->commit > progress->match)
        to->lag = raft->commit - progress->match;
    if (snapshot__progress(peer, &to->snapshot_sent_bytes, &to->snapshot_bytes, &started_us))
        to->snapshot_us = r->now_us - started_us;
}

static void add_timings(const struct replica *r, struct replica_stats *stats)
{
    stats->slow_cause = status__slowness(r, stats->slow_why, sizeof(stats->slow_why));
    for (size_t i = 0; i < r->peers_count; i++) {
        const struct replica_member *member = &r->peers[i].member;
        struct timing_stats *to = &stats->timings[stats->timings_count];

        if (status__timing(r, member->id, &to->timing)) {
            (void)snprintf(to->name, sizeof(to->name), "%s", member->name);
            stats->timings_count++;
        }
    }
}

void replica_stats(const struct replica *replica, struct replica_stats *stats_out)
{
    const struct replica *r = replica;
    struct raft_status raft;
    struct wal_stats wal;

    raft_status(r->raft, &raft);
    wal_stats(r->wal, &wal);
    *stats_out = (struct replica_stats){.counters = r->counters,
                                        .proposals_pending = client__writes_count(r),
                                        .frames_refused = r->frames.refused,
                                        .leader_for_us = r->now_us - r->leader_since_us,
                                        .wal_sync = wal.sync,
                                        .wal_written_bytes = wal.written_bytes,
                                        .wal_file_bytes = wal.file_bytes,
                                        .wal_entries_repaired = wal.holes_filled};
    add_timings(r, stats_out);
    for (size_t i = 0; i < r->peers_count; i++) {
        if (r->peers[i].member.id != r->config.self && r->peers[i].member.name[0] != '\0')
            add_peer(r, &r->peers[i], &raft, &stats_out->peers[stats_out->peers_count++]);
    }
}
