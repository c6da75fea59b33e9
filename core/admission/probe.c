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

/* This only saves a needless restart: the owner checks the log again once it is closed. */
bool admission__may_reset(const struct admission *a)
{
    return a->identity->was_unwritten && replica_is_single(a->replica) &&
           replica_is_empty(a->replica);
}

/* A node that stops already does not restart, but it refuses the requests that it still holds. */
enum admission_action admission__reset(struct admission *a)
{
    if (!a->is_stopping)
        return admission__end_with(a, ADMISSION_RESTART_TO_RESET);
    replica_was_refused(a->replica);
    return ADMISSION_CONTINUE;
}

uint8_t admission__probe_flags(const struct admission *a, const char *peer)
{
    bool is_single = replica_is_single(a->replica), is_mutual = admission__is_probed(a, peer);
    bool is_empty = is_mutual ? admission__may_reset(a) : is_single && replica_is_empty(a->replica);

    return NET_PROBE_SAME_NAME | (is_single ? NET_PROBE_SINGLE : 0) |
           (is_mutual ? NET_PROBE_MUTUAL : 0) | (is_empty ? NET_PROBE_EMPTY : 0) |
           (a->identity->only_joins ? NET_PROBE_ONLY_JOINS : 0) |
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

enum admission_action admission__judge_probe_answer(struct admission *a,
                                                    const struct net_hello_answer *answer)
{
    const struct cluster_identity *own = replica_identity(a->replica);
    const struct cluster_identity *other = &answer->claim.identity;
    const unsigned flags = answer->probe_flags;
    const unsigned joins = NET_PROBE_MUTUAL | NET_PROBE_EMPTY | NET_PROBE_ONLY_JOINS;
    bool is_younger = cluster_identity_is_older(other, own);
    /* Releases before 0.7 refuse a probe, and tell too little to justify a fence. */
    bool is_old = answer->verdict == NET_WRONG_CLUSTER;

    if ((!is_old && !(flags & NET_PROBE_SAME_NAME)) || !admission__is_probed(a, answer->name) ||
        !cluster_identity_is_set(own) || !cluster_identity_is_set(other) ||
        cluster_identity_equal(own, other))
        return ADMISSION_CONTINUE;
    /* A node that cannot bootstrap after its reset needs this cluster to join. */
    if ((flags & joins) == joins && !(a->identity->only_joins && is_younger))
        return ADMISSION_CONTINUE;
    if (admission__may_reset(a))
        return admission__reset(a);
    if (!(flags & NET_PROBE_EMPTY))
        replica_hear_probed(a->replica, answer->name, &answer->claim,
                            !is_old && must_fence(a, flags, is_younger));
    return ADMISSION_CONTINUE;
}
