/* Probes the nodes of cluster.peers that were never members, since they may serve another cluster.
 *
 * A probe is a hello that claims no cluster, so it changes nothing on a receiver of any release.
 * Only its sender acts, and so a wrong list of peers stops no cluster but its own. */
#include "admission/private.h"

#include <string.h>

bool admission__is_probed(const struct admission *a, const char *name)
{
    return admission__is_listed(a, name) && strcmp(name, a->identity->dir.node_name) != 0 &&
           !replica_was_ever_member(a->replica, name);
}

uint8_t admission__probe_flags(const struct admission *a, const char *peer)
{
    bool is_single = replica_is_single(a->replica), is_mutual = admission__is_probed(a, peer);
    bool is_empty = !is_mutual && is_single && replica_is_empty(a->replica);

    return NET_PROBE_SAME_NAME | (is_single ? NET_PROBE_SINGLE : 0) |
           (is_mutual ? NET_PROBE_MUTUAL : 0) | (is_empty ? NET_PROBE_EMPTY : 0) |
           (replica_has_member(a->replica, peer) ? NET_PROBE_MEMBER : 0);
}

/* Several members are fenced only by several others, and only if each side lists the other. */
static bool must_fence(const struct admission *a, unsigned flags, bool is_younger)
{
    if (!replica_is_single(a->replica))
        return is_younger && (flags & NET_PROBE_MUTUAL) && !(flags & NET_PROBE_SINGLE);
    /* That cluster dials its member, and fences itself if it is the younger one. */
    if (flags & NET_PROBE_MEMBER)
        return is_younger;
    return is_younger || !(flags & NET_PROBE_SINGLE) ||
           (a->config.cluster->join.count > 0 && !(flags & NET_PROBE_MUTUAL));
}

void admission__judge_probe_answer(struct admission *a, const struct net_hello_answer *answer)
{
    const struct cluster_identity *own = replica_identity(a->replica);
    const struct cluster_identity *other = &answer->claim.identity;
    const unsigned flags = answer->probe_flags;
    bool is_younger = cluster_identity_is_older(other, own);
    /* Releases before 0.7 refuse a probe, and tell too little to justify a fence. */
    bool is_old = answer->verdict == NET_WRONG_CLUSTER;

    if ((!is_old && !(flags & NET_PROBE_SAME_NAME)) || !admission__is_probed(a, answer->name) ||
        !cluster_identity_is_set(own) || !cluster_identity_is_set(other) ||
        cluster_identity_equal(own, other))
        return;
    if (!(flags & NET_PROBE_EMPTY))
        replica_hear_probed(a->replica, answer->name, &answer->claim,
                            !is_old && must_fence(a, flags, is_younger));
}
