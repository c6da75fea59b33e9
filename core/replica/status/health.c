/* Whether this node serves and could stand in for another, and whether its cluster takes writes.
 *
 * Once a second the node reads as a client does, and waits until its log has synced what it has
 * read. That time is its lag. The node is ok only while this succeeds, so a fault needs no name to
 * count. Known faults are reported sooner, and by their cause. */
#include "replica/status/state.h"

#include "replica/addon.h"
#include "replica/client/api.h"
#include "replica/space.h"

enum { READ_INTERVAL_US = 1000 * 1000 };
/* However slow the leader is, no client's request outlasts so many timeouts. */
enum { LAG_TIMEOUTS_MAX = 4 };

uint64_t status__lag_allowance_us(const struct replica *r)
{
    if (r->role != RAFT_LEADER)
        return r->status->health.leader_allowance_us;
    return replica_extra_wait_us(r) + 2 * client__apply_latency_us(r);
}

static void on_read(struct request *request)
{
    struct health_state *h = container_of(request, struct health_state, read.head);

    h->phase = READ_ANSWERED;
    h->has_read = request->status == DKV_OK;
}

static void note_failure(struct replica *r)
{
    struct health_state *h = &r->status->health;

    h->result = h->read.index != 0 ? VIEW_HEALTH_LAGGING : VIEW_HEALTH_OTHER;
    h->failed_us = r->now_us;
}

static bool has_stored(const struct replica *r, raft_index index)
{
    SCRATCH struct raft_status status;

    raft_status(r->raft, &status);
    return min_u64(status.durable, r->state.index) >= index;
}

static void follow_read(struct replica *r)
{
    struct health_state *h = &r->status->health;
    uint64_t timeout_us = max_u64(r->config.limits.request_timeout_us, READ_INTERVAL_US);
    uint64_t limit_us =
        min_u64(timeout_us + status__lag_allowance_us(r), LAG_TIMEOUTS_MAX * timeout_us);
    uint64_t lag_us = r->now_us - max_u64(h->due_us, r->leader_since_us);

    if (lag_us > limit_us)
        note_failure(r);
    if (h->phase != READ_ANSWERED)
        return;
    if (h->read.index == 0)
        note_failure(r);
    else if (!has_stored(r, h->read.index))
        return;
    /* A lag near the limit must not make the state flap. */
    else if (lag_us <= limit_us / 2 || r->now_us >= h->failed_us + 2 * timeout_us)
        h->result = VIEW_HEALTH_OK;
    h->phase = READ_IDLE;
    h->due_us = r->now_us + (h->result == VIEW_HEALTH_OK && h->has_read ? READ_INTERVAL_US : 0);
}

void status__begin_read(struct replica *r)
{
    struct health_state *h = &r->status->health;

    if (h->phase != READ_IDLE || r->now_us < h->due_us)
        return;
    /* These refuse a read at once, and repeating it would keep the loop busy. */
    if (r->is_stopping || replica__lacks_valid_state(r) || hooks__ask(r, ADDON_AWAITS_CONTENT)) {
        h->result = VIEW_HEALTH_STARTING;
        h->due_us = r->now_us;
        return;
    }
    h->phase = READ_ASKED;
    h->read = (struct request_barrier){.head = {.kind = REQUEST_BARRIER, .done = on_read},
                                       .ignores_fence = true};
    replica__ask_barrier(r, &h->read);
}

void status__update_health(struct replica *r)
{
    const struct health_state *h = &r->status->health;

    if (h->phase != READ_IDLE)
        follow_read(r);
    client__set_keeps_up(r, h->has_read && h->result == VIEW_HEALTH_OK && !replica__is_stuck(r));
}

enum view_health status__measured_health(const struct replica *r)
{
    const struct health_state *h = &r->status->health;

    if (h->result != VIEW_HEALTH_OK)
        return r->leader == 0 ? VIEW_HEALTH_NO_LEADER : h->result;
    /* The others notice a member that comes or goes at different times. */
    if (h->partitioned_intervals >= TIMING_SAMPLES)
        return VIEW_HEALTH_PARTITIONED;
    return hooks__ask(r, ADDON_FETCHES_HISTORY) ? VIEW_HEALTH_FETCHING_HISTORY : VIEW_HEALTH_OK;
}

static bool has_healthy_follower(const struct replica *r)
{
    for (const struct replica_peer *p = r->peers; p < r->peers + r->peers_count; p++) {
        if (p->member.id != r->config.self && !p->member.is_learner &&
            p->report.health == VIEW_HEALTH_OK && replica__can_reach(r, p->member.id))
            return true;
    }
    return false;
}

bool status__has_ready_voter(const struct replica *r)
{
    enum view_health best = has_healthy_follower(r) ? VIEW_HEALTH_OK : replica__health(r);

    return best == VIEW_HEALTH_OK || best == VIEW_HEALTH_FULL || best == VIEW_HEALTH_PARTITIONED ||
           best == VIEW_HEALTH_FETCHING_HISTORY;
}

bool status__takes_writes(const struct replica *r)
{
    /* A leader without its storage transfers leadership at the next write, if it can. */
    bool has_storage = (r->trouble[0] == '\0' && !replica__is_stuck(r)) || has_healthy_follower(r);

    return r->role == RAFT_LEADER && has_storage && !replica__lacks_space(r) &&
           r->refuses_values == NULL && !replica__is_quorum_overdue(r) && client__writes_in_time(r);
}
