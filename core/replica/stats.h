/* What a node measures, for GET /metrics and GET /node. The Raft thread fills it in. */
#ifndef REPLICA_STATS_H
#define REPLICA_STATS_H

#include "archive/fingerprints.h"
#include "base/histogram.h"
#include "replica/request.h"
#include "replica/timing.h"

enum proposal_failure {
    FAILURE_NO_LEADER,
    FAILURE_TIMEOUT,
    FAILURE_NO_SPACE,
    FAILURE_OVERLOADED,
    FAILURE_STOPPING,
    FAILURE_REJECTED,
    PROPOSAL_FAILURES
};

/* These count from the replica's start. */
struct replica_counters {
    uint64_t leader_changes;
    uint64_t proposals_failed[PROPOSAL_FAILURES];
    struct histogram commit, apply;
};

struct peer_stats {
    uint64_t id;
    char name[MEMBER_NAME_MAX];
    bool is_connected;
    bool is_silent; /* It is connected, but sends nothing. */
    bool has_lag;   /* Only a leader knows it. */
    uint64_t lag;
    uint64_t snapshot_sent_bytes, snapshot_bytes, snapshot_us; /* snapshot_bytes 0: no transfer */
    /* core/node fills in the rest. */
    uint64_t rtt_us; /* 0: unknown */
    uint64_t sent_bytes, received_bytes, dropped_frames;
    struct histogram rtt;
};

struct timing_stats {
    char name[MEMBER_NAME_MAX];
    struct member_timing timing;
};

struct replica_stats {
    struct replica_counters counters;
    uint64_t proposals_pending, frames_refused;
    uint64_t leader_for_us; /* if a leader is known */
    struct histogram wal_sync;
    uint64_t wal_written_bytes, wal_file_bytes, wal_entries_repaired;
    uint32_t peers_count;
    struct peer_stats peers[MEMBERS_MAX]; /* without this node */
    uint32_t timings_count;
    struct timing_stats timings[MEMBERS_MAX]; /* of the members that have reported lately */
    enum slow_cause slow_cause;               /* of this node */
    char slow_why[160];
};

/* What the operating system says. 0 stands for unknown. */
struct system_stats {
    uint64_t disk_bytes, disk_available_bytes;
    uint64_t storage_disk_bytes, storage_disk_available_bytes; /* The storage may have its own. */
    uint64_t cpu_us, resident_bytes, virtual_bytes, open_fds, max_fds;
    uint64_t memory_limit_bytes; /* of the cgroup, at the start */
};

/* The space to free so that a snapshot fits, and the history can stay. */
struct snapshot_shortage {
    uint64_t bytes;   /* 0: it fits */
    bool is_incoming; /* It is the leader's, and not the next one of this node. */
};

struct node_stats {
    struct replica_stats replica;
    struct snapshot_shortage snapshot_shortage;
    struct system_stats system;
    char cluster_name[MEMBER_NAME_MAX];
    uint64_t start_time_s, uptime_s; /* of the process */
    uint64_t history_bytes;
    struct archive_fingerprints archive_fingerprints;
    bool is_root_token_revoked;
    uint64_t storage_repairs;
    uint64_t slow_request_us;
    double reads_per_s, writes_per_s;
    /* These are static texts on the state files, or NULL. */
    const char *unwritable_file, *unwritable_why, *corrupted_file;
    bool has_lost_peers;
    uint64_t deadlines_max;
    char full_pools[640]; /* from overload_describe_full */
};

/* Fills in all but what core/node knows of the peers. */
struct replica;
void replica_stats(const struct replica *replica, struct replica_stats *stats_out);
struct snapshot_shortage replica_snapshot_shortage(const struct replica *replica);

#endif
