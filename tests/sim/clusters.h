/* The cluster identity in the simulator: greetings (greeting.c), what leads to a second cluster
 * (clusters.c), and the invariants that hold between clusters (histories.c).
 *
 * With the setting `clusters`, a place is a machine with one name and one address.  The node that
 * runs there gets another id each time it joins. */
#ifndef SIM_CLUSTERS_H
#define SIM_CLUSTERS_H

#include "replica/identity/identity.h"
#include "world.h"

static inline bool world_has_clusters(const struct world *w)
{
    return w->plan->settings.clusters != 0;
}

static inline uint32_t place_of(raft_id id)
{
    return (uint32_t)((id - 1) % NODES_MAX);
}

/* greeting.c */
void greeting_configure(struct node *n, struct replica_config *config); /* before a start */
void greeting_after_turn(struct node *n);
bool greeting_is_due(const struct node *caller, uint32_t to);
/* True if the caller is let in.  A refusal may end either node. */
bool greeting_exchange(struct node *caller, struct node *callee);
/* One round of requests to the first `places` nodes and to sponsors. It may start the node. */
void greeting_ask_to_join(struct node *n, uint32_t places);
void greeting_send_bad_hellos(struct node *n);
void greeting_check_end(struct world *w); /* of a world with one cluster */

/* clusters.c */
void clusters_open(struct world *w);
void clusters_carry_out(struct world *w, const struct plan_item *item);
void clusters_join_instead(struct node *n);
void clusters_ask_to_join(struct node *n);
/* After the faults an operator keeps one cluster, in steps.  False: nothing is left to do. */
bool clusters_keep_one(struct world *w);

/* histories.c */
struct history;
void histories_free(struct world *w);
struct history *history_of(const struct node *n); /* NULL: it is down, or has no identity */
uint32_t history_number(const struct history *h); /* from 1, in the order of founding */
struct node *history_leader(const struct world *w, const struct history *h); /* or NULL */
bool history_has_served(const struct history *h, uint64_t since_us);
void histories_turn(struct node *n);
void histories_apply(struct node *n, const struct kv_batch *batch);
/* A frame is handed to the replica. */
void histories_deliver(struct node *from, struct node *to, const struct event *frame);
/* Before the greeting of two nodes, and after one that has ended in a conflict. */
bool histories_can_meet(const struct node *a, const struct node *b);
void histories_meet(struct node *a, struct node *b);
void histories_check_fence(struct node *fenced, struct node *by);
void histories_disturb(struct world *w); /* no two clusters count as being in contact */
void histories_lift(struct node *n);     /* an operator asks it to lift the fence */
/* The newest revision that the node's cluster has acknowledged. */
raft_index histories_acknowledged(const struct node *n);
void histories_acknowledge(struct node *n, uint64_t asked_us, raft_index since, raft_index index);
void histories_check_healed(struct world *w, uint64_t since_us);

#endif
