/* Which nodes have free space. A leader refuses writes if its own disk is full, and also if no
 * majority has space: they would not be committed, and would take the last space on the others'
 * disks, which elections need. Deletes use a reserve of the log, because they free space. */
#include "replica/space.h"

#include "replica/addon.h"

bool replica__is_full(const struct replica *r)
{
    return wal_is_full(r->wal) || r->storage_is_full;
}

bool replica__takes_values(const struct replica *r)
{
    return (!replica__is_full(r) && r->refuses_values == NULL) ||
           hooks__ask(r, ADDON_IS_FREEING_SPACE);
}

/* Only those that can be reached count. */
struct voters {
    uint32_t able, full;
};

static struct voters count_voters(const struct replica *r, bool is_for_deletes)
{
    struct voters voters = {0, 0};

    for (size_t i = 0; i < r->peers_count; i++) {
        const struct replica_peer *peer = &r->peers[i];
        bool is_self = peer->member.id == r->config.self;
        bool is_full = is_self ? replica__is_full(r) : peer->is_full;

        if (is_for_deletes)
            is_full = is_self ? wal_is_exhausted(r->wal) : peer->is_exhausted;
        if (peer->member.is_learner || !replica__can_reach(r, peer->member.id))
            continue;
        if (is_full)
            voters.full++;
        else
            voters.able++;
    }
    return voters;
}

static bool is_majority(const struct replica *r, uint32_t count)
{
    return 2 * count > r->voters_count;
}

/* Where too many are away it is not space that is missing. */
static bool is_short_of_space(const struct replica *r, bool is_for_deletes)
{
    struct voters voters = count_voters(r, is_for_deletes);

    return !is_majority(r, voters.able) && is_majority(r, voters.able + voters.full);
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
    return is_majority(r, count_voters(r, false).able);
}

bool replica__majority_lacks_space(const struct replica *r)
{
    return is_short_of_space(r, false);
}

uint32_t replica__full_voters(const struct replica *r)
{
    return count_voters(r, false).full;
}

/* A follower applies entries that its log has no space for, but is sent only a window of them. */
bool replica__misses_deletes(const struct replica *r, const struct replica_peer *peer,
                             const struct raft_status *status)
{
    const struct raft_peer_status *progress = replica__progress(status, peer->member.id);

    if (peer->member.id == r->config.self)
        return !replica__takes_values(r) && (replica__lacks_reserve(r) || r->storage_is_full);
    if (!peer->is_full || progress == NULL)
        return false;
    return replica__lacks_reserve(r) || peer->is_stuck ||
           (peer->is_exhausted && progress->next <= status->commit);
}

bool replica__can_store_and_apply(const struct replica_peer *peer)
{
    return peer->has_space && !peer->is_stuck;
}

bool replica__has_transfer_target(const struct replica *r)
{
    if (!replica__majority_has_space(r))
        return false;
    for (size_t i = 0; i < r->peers_count; i++) {
        const struct replica_peer *peer = &r->peers[i];

        if (peer->member.id != r->config.self && !peer->member.is_learner &&
            replica__can_store_and_apply(peer) && replica__can_reach(r, peer->member.id))
            return true;
    }
    return false;
}
