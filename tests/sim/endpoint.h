/* A node's core/admission under a plan, with the configuration and the connections that core/node
 * gives it in the daemon. The file PEERS is on the node's disk, and shares its faults. */
#ifndef SIM_ENDPOINT_H
#define SIM_ENDPOINT_H

#include "admission/admission.h"
#include "world.h"

struct endpoint {
    struct admission *admission; /* NULL while the node is down */
    struct identity identity;
    struct settings_cluster cluster;
    struct conf_peer peers[NODES_MAX];
    struct replica_member places[NODES_MAX];
    struct env_test env;
    struct host *joiner;           /* has the idle replica of a joining node; otherwise NULL */
    raft_id join_links[NODES_MAX]; /* the number under which a joining node dials each place */
    bool calls_former[NODES_MAX];
};

/* Before and after the start of the replica. */
void endpoint_configure(struct node *n, const struct replica_config *config);
void endpoint_open(struct node *n);
/* For a node that is down, and has the first `places` nodes in cluster.join. */
void endpoint_open_joiner(struct node *n, uint32_t places);
void endpoint_close(struct node *n);
void endpoint_free(struct node *n);
void endpoint_turn(struct node *n);
/* The peer that the node dials at this place, or 0. Of two, it is the one that runs there. */
raft_id endpoint_peer_at(const struct node *n, uint32_t place);

/* NULL while the node is down, and in a scripted test. */
static inline struct admission *admission_of(const struct node *n)
{
    return n->endpoint == NULL ? NULL : n->endpoint->admission;
}

#endif
