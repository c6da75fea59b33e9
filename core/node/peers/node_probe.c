/* For the replica: whether a member answers at an address. */
#include <stdio.h>

#include "node/node_private.h"

int node__probe(void *ctx, const struct replica_member *member, char *why, size_t size)
{
    struct node *n = ctx;
    const char *lost;
    uint32_t verdict;
    bool is_answered;

    if (n->links == NULL) {
        snprintf(why, size, "this node has no peer.listen");
        return DKV_EINVAL;
    }
    is_answered = links_probe(n->links, member->id, member->name, member->address, &verdict, &lost);
    if (lost[0] != '\0')
        snprintf(why, size, "%s", lost);
    if (!is_answered)
        return DKV_PENDING;
    switch (verdict) {
    case NET_WELCOME:
    /* It is the right node, but it was away when the caller joined, or is the caller itself. */
    case NET_UNKNOWN_NODE:
        return DKV_OK;
    case NET_LATER:
        snprintf(why, size, "a node that is still joining listens there");
        return DKV_PENDING;
    case NET_WRONG_NODE:
        snprintf(why, size, "another node listens there");
        return DKV_EINVAL;
    default:
        return DKV_EINVAL;
    }
}

void node__end_probe(void *ctx)
{
    struct node *n = ctx;

    if (n->links != NULL)
        links_end_probe(n->links);
}
