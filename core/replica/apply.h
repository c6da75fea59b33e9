/* Applies committed entries, and owns r->state. Private to core/replica. */
#ifndef REPLICA_APPLY_H
#define REPLICA_APPLY_H

#include "replica/internal.h"

void apply__open(struct replica *r);
void apply__close(struct replica *r);
void apply__check(const struct replica *r);
bool replica__is_restore(
    const struct raft_entry *entry); /* Such an entry is an add-on's to apply. */
void replica__apply(struct replica *r, raft_index first, raft_index last);
void replica__retry_apply(struct replica *r);
/* Asks a storage that is full from time to time whether it still is. */
void replica__look_at_storage(struct replica *r);
/* A status of the storage after which it is asked once more, some time later. */
bool replica__may_pass(int status);
/* The batch that waits to be tried again, if there is one. */
void replica__abandon_retry(struct replica *r);
/* Sets r->state after the whole content was replaced. NULL: the content was lost. */
void apply__content_replaced(struct replica *r, const struct kv_state *state);
bool apply__is_busy(const struct replica *r); /* with a batch of entries */
uint64_t apply__busy_since_us(const struct replica *r);
void apply__watch_progress(struct replica *r); /* in each tick */
/* For how long the batch has made no progress; 0 without one. */
uint64_t apply__stalled_us(const struct replica *r);
/* What the batch before took; 0 if the storage has refused that one or the present one. */
uint64_t apply__last_batch_us(const struct replica *r);

#endif
