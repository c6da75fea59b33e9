/* How long this node waits, by what it has measured.  The settings are the lower bounds.
 *
 * Only delays that have ended count, so a dead peer or a partition makes no later failover slower.
 * Safety depends on none of this, and the promises of lease.c keep their configured length. */
#include "raft/core.h"

/* All in election timeouts. */
enum {
    PEAK_PERIOD = 20,
    TIMEOUT_MAX = 2, /* Gaps raise the timeout no further, because that delays a failover. */
    GAP_MAX = 3,     /* A longer silence was an outage. */
    LATENCY_MAX = 30 /* So was a longer sync or commit. */
};

/* TCP doubles its wait at each loss, so the next gap may be three times the last. */
enum { GAP_FACTOR = 3 };

/* An election takes four syncs, and the log's move to a new segment up to eight. */
enum { ELECTION_SYNCS = 4, SEGMENT_SYNCS = 8 };

static void peak_add(const struct raft *r, struct raft_peak *peak, uint64_t us)
{
    uint64_t period_us = PEAK_PERIOD * r->config.election_timeout_us;

    if (r->now_us >= peak->since_us + period_us) {
        peak->previous_us = r->now_us < peak->since_us + 2 * period_us ? peak->current_us : 0;
        peak->current_us = 0;
        peak->since_us = r->now_us;
    }
    peak->current_us = max_u64(peak->current_us, us);
}

static uint64_t peak_us(const struct raft *r, const struct raft_peak *peak)
{
    if (r->now_us >= peak->since_us + r->config.election_timeout_us * 2 * PEAK_PERIOD)
        return 0;
    return max_u64(peak->current_us, peak->previous_us);
}

void raft__note_gap(struct raft *r, uint64_t since_us)
{
    uint64_t gap_us = r->now_us - since_us, least_us = r->config.election_timeout_us;

    dkv_assert(since_us <= r->now_us);
    if (since_us != 0 && gap_us < GAP_MAX * least_us && r->now_us >= r->grace_until_us)
        peak_add(r, &r->timeouts, min_u64(GAP_FACTOR * gap_us, TIMEOUT_MAX * least_us));
}

void raft__note_round_trip(struct raft *r, uint64_t sent_us)
{
    if (sent_us <= r->now_us && r->now_us >= r->grace_until_us)
        peak_add(r, &r->timeouts, 2 * (r->now_us - sent_us));
}

uint64_t raft__expected_latency_us(const struct raft *r, uint64_t measured_us)
{
    return min_u64(measured_us, LATENCY_MAX * r->config.election_timeout_us);
}

void raft__note_latency(struct raft *r, uint64_t latency_us)
{
    peak_add(r, &r->latencies, raft__expected_latency_us(r, latency_us));
}

void raft__time_commits(struct raft *r)
{
    if (r->timed_index != 0 && r->commit >= r->timed_index) {
        r->commit_latency_us = r->now_us - r->timed_since_us;
        r->timed_index = 0;
        r->votes_took_us = 0;
        raft__note_latency(r, r->commit_latency_us);
    }
    if (r->timed_index == 0 && r->commit < r->tail.last) {
        r->timed_index = r->tail.last;
        r->timed_since_us = r->now_us;
    }
}

uint64_t raft_timeout_us(const struct raft *r)
{
    return max_u64(r->config.election_timeout_us, peak_us(r, &r->timeouts));
}

/* An idle node goes by its last sync. */
uint64_t raft_patience_us(const struct raft *r)
{
    uint64_t sync_us = raft__expected_latency_us(r, r->sync_latency_us);

    return raft_timeout_us(r) + ELECTION_SYNCS * max_u64(peak_us(r, &r->latencies), sync_us);
}

bool raft__disk_is_stalled(const struct raft *r)
{
    return r->tickets_count > 0 && r->now_us >= r->disk_progress_us + r->config.disk_stall_us;
}

/* What is committed beyond the own disk has been synced by a quorum of the others. */
bool raft__disk_is_outrun(const struct raft *r)
{
    uint64_t others_us = r->commit_latency_us;

    dkv_assert(r->role == RAFT_LEADER);
    if (r->timed_index != 0)
        others_us = max_u64(others_us, r->now_us - r->timed_since_us);
    return raft__disk_is_stalled(r) && r->commit > r->durable &&
           r->now_us - r->disk_progress_us > SEGMENT_SYNCS * others_us;
}
