/* Questions about free space. They change nothing, and know a peer by its last report. */
#ifndef REPLICA_SPACE_H
#define REPLICA_SPACE_H

#include "replica/internal.h"

bool replica__is_full(const struct replica *r);       /* It takes no entries. */
bool replica__takes_values(const struct replica *r);  /* Neither log nor storage stays full. */
bool replica__lacks_space(const struct replica *r);   /* This node is full, or the majority is. */
bool replica__lacks_reserve(const struct replica *r); /* Not even deletes fit into the logs. */

/* Both are false if too few voters can be reached. */
bool replica__majority_has_space(const struct replica *r);
bool replica__majority_lacks_space(const struct replica *r);
uint32_t replica__full_voters(const struct replica *r);

/* For a leader: whether a delete would not get as far as the storage of this full member. */
bool replica__misses_deletes(const struct replica *r, const struct replica_peer *peer,
                             const struct raft_status *status);

bool replica__can_store_and_apply(const struct replica_peer *peer);
/* A leader that is full can transfer leadership to a voter that is not. */
bool replica__has_transfer_target(const struct replica *r);

#endif
