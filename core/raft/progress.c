/* The leader's view of one follower (dissertation 10.2.1).
 *
 * PROBE: the leader guesses where the logs part and sends one message at a time.  REPLICATE: it
 * sends ahead of the replies, as fast as the connection drains, up to a limit in messages and bytes.
 * SNAPSHOT: the log no longer reaches back far enough. */
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "raft/core.h"

static void forget_inflight(struct raft_peer *p)
{
    p->inflight_head = 0;
    p->inflight_count = 0;
    p->inflight_bytes = 0;
}

void raft__peer_fetch_drop(struct raft_peer *p)
{
    p->fetch_first = 0;
    raft__stash_free(&p->fetched);
}

void raft__peer_reset(struct raft *r, struct raft_peer *p)
{
    raft__peer_fetch_drop(p);
    forget_inflight(p);
    p->state = RAFT_PEER_PROBE;
    p->match = 0;
    p->next = r->tail.last + 1;
    p->probe_sent = false;
    p->paused_until_us = 0;
    p->progress_us = 0;
    p->commit_sent = 0;
    p->contact_us = 0;
    p->heartbeat_seq = 0;
    p->read_acked = 0;
    p->read_rank = 0;
    p->lease_until_us = 0;
    p->heartbeat_due = false;
    p->recovery = 0;
    p->is_partial = false;
    p->snapshot_asked = false;
    p->snapshot_index = 0;
}

void raft__peer_fini(struct raft_peer *p)
{
    raft__peer_fetch_drop(p);
    free(p->inflight);
    free(p->inflight_sizes);
    memset(p, 0, sizeof(*p));
}

void raft__peer_probe(struct raft_peer *p, raft_index next)
{
    dkv_assert(next > p->match);
    forget_inflight(p);
    raft__peer_fetch_drop(p);
    p->state = RAFT_PEER_PROBE;
    p->next = next;
    p->probe_sent = false;
    p->snapshot_asked = false;
    p->snapshot_index = 0;
}

void raft__peer_replicate(struct raft_peer *p)
{
    raft__peer_probe(p, p->match + 1);
    p->state = RAFT_PEER_REPLICATE;
    p->paused_until_us = 0;
}

/* The logs are known to match up to there, so a probe would only cost round trips. */
bool raft_resume_peer(struct raft *r, raft_id peer)
{
    struct raft_peer *p = raft__peer(r, peer);

    if (r->role != RAFT_LEADER || p == NULL || p->state != RAFT_PEER_PROBE || p->match == 0 ||
        p->next != p->match + 1 || p->match < r->tail.base)
        return false;
    raft__peer_replicate(p);
    return true;
}

void raft__peer_snapshot(struct raft_peer *p)
{
    forget_inflight(p);
    raft__peer_fetch_drop(p);
    p->state = RAFT_PEER_SNAPSHOT;
    p->snapshot_asked = false;
    p->snapshot_index = 0;
}

/* Other frames on the connection must not shut out the entries. */
static uint64_t unsent_bytes(const struct raft_peer *p)
{
    return min_u64(p->unsent_bytes, p->inflight_bytes);
}

static bool is_connection_full(const struct raft_peer *p)
{
    return p->window_bytes != 0 &&
           unsent_bytes(p) >= min_u64(p->window_bytes, RAFT_UNSENT_BYTES_MAX);
}

static bool awaits_connection(const struct raft *r, const struct raft_peer *p)
{
    return p->next <= r->tail.last && is_connection_full(p);
}

static bool awaits_replies(const struct raft *r, const struct raft_peer *p)
{
    return p->inflight_count >= r->config.inflight_msgs_max ||
           p->inflight_bytes >= r->config.inflight_bytes_max;
}

bool raft__peer_window_is_full(const struct raft *r, const struct raft_peer *p)
{
    return awaits_replies(r, p) || is_connection_full(p);
}

bool raft_set_send_window(struct raft *r, raft_id peer, uint64_t window_bytes, uint64_t unsent)
{
    struct raft_peer *p = raft__peer(r, peer);
    bool was_waiting;

    dkv_assert(window_bytes > 0);
    if (p == NULL)
        return false;
    was_waiting = awaits_connection(r, p);
    p->window_bytes = window_bytes;
    p->unsent_bytes = unsent;
    return was_waiting && !is_connection_full(p);
}

bool raft_awaits_send_window(const struct raft *r)
{
    for (uint32_t i = 0; r->role == RAFT_LEADER && i < r->peers_count; i++) {
        if (awaits_connection(r, &r->peers[i]))
            return true;
    }
    return false;
}

bool raft_peer_is_backlogged(struct raft *r, raft_id peer)
{
    const struct raft_peer *p = raft__peer(r, peer);

    if (p == NULL || p->state != RAFT_PEER_REPLICATE || awaits_replies(r, p) ||
        r->now_us >= p->contact_us + raft_timeout_us(r))
        return false;
    return is_connection_full(p) || p->next <= (unsent_bytes(p) > 0 ? r->tail.last : r->commit);
}

/* What is left of the peer's window after all entries that have not left this node. */
static uint64_t peer_credit(const struct raft *r, const struct raft_peer *p)
{
    uint64_t bytes = unsent_bytes(p);

    if (p->window_bytes == 0 || p->id == r->config.self)
        return UINT64_MAX;
    /* This is the usual case, and spares a walk over the entries. */
    if (r->uncommitted_bytes < p->window_bytes / 2)
        return p->window_bytes - r->uncommitted_bytes;
    if (p->next <= r->commit || p->next < r->tail.ring_first)
        return 0;
    for (raft_index i = p->next; i <= r->tail.last && bytes < p->window_bytes; i++)
        bytes += raft__entry_bytes(raft__tail_at(&r->tail, i));
    return p->window_bytes - min_u64(p->window_bytes, bytes);
}

uint64_t raft_proposal_credit(const struct raft *r)
{
    SCRATCH uint64_t credits[MEMBERS_MAX];

    if (r->role != RAFT_LEADER)
        return UINT64_MAX;
    for (uint32_t i = 0; i < r->peers_count; i++)
        credits[i] = peer_credit(r, &r->peers[i]);
    return raft__agreed_value(r, credits);
}

void raft__peer_inflight_add(struct raft *r, struct raft_peer *p, raft_index last, uint32_t bytes)
{
    uint32_t max = r->config.inflight_msgs_max;
    uint32_t at = (p->inflight_head + p->inflight_count) % max;

    dkv_assert(p->inflight_count < max);
    if (p->inflight == NULL) {
        p->inflight = xcalloc(max, sizeof(*p->inflight));
        p->inflight_sizes = xcalloc(max, sizeof(*p->inflight_sizes));
    }
    if (p->inflight_count == 0)
        p->progress_us = r->now_us;
    p->append_sent_us = r->now_us;
    p->inflight[at] = last;
    p->inflight_sizes[at] = bytes;
    p->inflight_count++;
    p->inflight_bytes += bytes;
    p->unsent_bytes += bytes;
}

void raft__peer_inflight_free(const struct raft *r, struct raft_peer *p, raft_index upto)
{
    while (p->inflight_count > 0 && p->inflight[p->inflight_head] <= upto) {
        p->inflight_bytes -= p->inflight_sizes[p->inflight_head];
        p->inflight_head = (p->inflight_head + 1) % r->config.inflight_msgs_max;
        p->inflight_count--;
    }
}
