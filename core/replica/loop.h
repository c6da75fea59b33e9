/* Private to the files of the loop, which is the top floor of core/replica. */
#ifndef REPLICA_LOOP_H
#define REPLICA_LOOP_H

#include "replica/addon.h"

/* addons.c */
void addons__open(struct replica *r);
void addons__ask(struct replica *r, struct request *request);

/* frames.c */
extern const struct frame_kind replica__frame_kinds[FRAME_TYPE_LIMIT];
void replica__dispatch(struct replica *r, raft_id from, uint8_t type, struct blob *payload);

/* replica.c */
bool replica__on_raft(struct replica *r, const struct peer_frame *frame);

/* invariants.c */
void replica__check_invariants(struct replica *r);

#endif
