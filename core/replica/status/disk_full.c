/* Tells people about full disks, in the log and in the view.  space.c has the rules. */
#include "replica/status/state.h"

#include <stdio.h>
#include <string.h>

#include "base/log.h"
#include "replica/space.h"

void replica__name_the_full(const struct replica *r, char *names, size_t size)
{
    size_t used = 0;

    names[0] = '\0';
    if (r->role != RAFT_LEADER || !replica__majority_lacks_space(r))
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
                 "writes are refused: so many other nodes have a full disk, or are unavailable, "
                 "that no majority could store them",
                 LOG_U64("full", replica__full_voters(r)), LOG_U64("members", r->voters_count),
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
