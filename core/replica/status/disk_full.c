/* Full disks.  A leader refuses writes where its own disk is full (transfer.c looks for one that has
 * space), and also where no majority has space: they would not be committed, and would take the last
 * room on the others' disks, which elections need.  Deletes are taken from a reserve of the log, for they
 * are how clients make room. */
#include "replica/status/state.h"

#include <stdio.h>
#include <string.h>

#include "base/log.h"
#include "replica/addon.h"

bool replica__is_full(const struct replica *r)
{
    return wal_is_full(r->wal) || r->storage_is_full;
}

bool replica__takes_values(const struct replica *r)
{
    return (!replica__is_full(r) && r->refuses_values == NULL) || hooks__is_freeing_space(r);
}

struct room {
    uint32_t able, full; /* voters that can be reached */
};

static struct room look_around(const struct replica *r, bool is_for_deletes)
{
    struct room room = {0, 0};

    for (size_t i = 0; i < r->peers_count; i++) {
        const struct replica_peer *peer = &r->peers[i];
        bool is_self = peer->member.id == r->config.self;
        bool is_full = is_self ? replica__is_full(r) : peer->is_full;

        if (is_for_deletes)
            is_full = is_self ? wal_is_exhausted(r->wal) : peer->is_exhausted;
        if (peer->member.is_learner ||
            (!is_self && !r->config.ops->is_reachable(r->config.ctx, peer->member.id)))
            continue;
        if (is_full)
            room.full++;
        else
            room.able++;
    }
    return room;
}

static bool is_majority(const struct replica *r, uint32_t count)
{
    return 2 * count > r->voters_count;
}

/* Where too many are away it is not space that is missing. */
static bool is_short_of_space(const struct replica *r, bool is_for_deletes)
{
    struct room room = look_around(r, is_for_deletes);

    return !is_majority(r, room.able) && is_majority(r, room.able + room.full);
}

bool replica__lacks_space(const struct replica *r)
{
    return replica__is_full(r) || is_short_of_space(r, false);
}

bool replica__lacks_reserve(const struct replica *r)
{
    return wal_is_exhausted(r->wal) || is_short_of_space(r, true);
}

bool replica__majority_has_space(const struct replica *r)
{
    return is_majority(r, look_around(r, false).able);
}

void replica__name_the_full(const struct replica *r, char *names, size_t size)
{
    size_t used = 0;

    names[0] = '\0';
    if (r->role != RAFT_LEADER || !is_short_of_space(r, false))
        return;
    for (size_t i = 0; i < r->peers_count; i++) {
        const struct replica_peer *peer = &r->peers[i];

        if (peer->is_full && used + strlen(peer->member.name) + 3 < size)
            used += (size_t)snprintf(names + used, size - used, "%s%s", used > 0 ? ", " : "",
                                     peer->member.name);
    }
}

/* Or people would look for what is wrong on the node that refuses. */
static void report_others(struct replica *r)
{
    bool are_full = r->role == RAFT_LEADER && !replica__is_full(r) && replica__lacks_space(r);

    if (are_full && !r->status->reported_others_full)
        log_warn("raft", "raft.majority_full",
                 "writes are refused: so many other nodes have a full disk, or are away, that no "
                 "majority could store them",
                 LOG_U64("full", look_around(r, false).full), LOG_U64("members", r->voters_count),
                 LOG_END);
    r->status->reported_others_full = are_full;
}

static void report_own_log(struct replica *r)
{
    bool is_full = wal_is_full(r->wal);

    if (is_full && !r->status->reported_log_full)
        log_warn("wal", "wal.full",
                 "no new segment can be made for the log: free space in node.data_dir", LOG_END);
    if (!is_full && r->status->reported_log_full)
        log_info("wal", "wal.has_room", "the log has space again", LOG_END);
    r->status->reported_log_full = is_full;
}

void replica__report_full_disks(struct replica *r)
{
    report_own_log(r);
    report_others(r);
}
