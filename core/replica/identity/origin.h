/* The cluster whose content this one has begun with. The archive links its timelines by it, and
 * tells a cluster from its copies by the claim. */
#ifndef REPLICA_IDENTITY_ORIGIN_H
#define REPLICA_IDENTITY_ORIGIN_H

#include "base/cluster_identity.h"
#include "raft/types.h"

struct cluster_origin {
    uint8_t parent[16];      /* its timeline; all zero: none */
    raft_index parent_index; /* the last entry that was taken over; 0 after --recover-alone */
    bool awaits_base;        /* Nothing is served before the archive has a base of this cluster. */
    uint64_t claim, nonce;   /* of the newest claim on the archive; 0: none was made */
    uint64_t branch;         /* If it is not 0, it is the second half of the timeline's name. */
};

static inline void cluster_origin_timeline(const struct cluster_origin *origin,
                                           const struct cluster_identity *identity,
                                           uint8_t timeline_out[16])
{
    memcpy(timeline_out, identity->id, sizeof(identity->id));
    if (origin->branch != 0)
        put_u64(timeline_out + 8, origin->branch);
}

#endif
