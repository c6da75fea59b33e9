/* Private to the files of the loop, which is the top floor of core/replica. */
#ifndef REPLICA_LOOP_H
#define REPLICA_LOOP_H

#include "replica/addon.h"

/* addons.c */
void addons__open(struct replica *r);
void addons__ask(struct replica *r, struct request *request);
/* A frame that no add-on takes is counted as refused. */
void addons__on_frame(struct replica *r, raft_id from, uint8_t type, const struct blob *payload);

/* invariants.c */
void replica__check_invariants(struct replica *r);

#endif
