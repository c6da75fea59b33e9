/* Connects Raft with the write-ahead log. Private to core/replica. */
#ifndef REPLICA_LOG_H
#define REPLICA_LOG_H

#include "replica/internal.h"

int replica__open_log(struct replica *r, struct wal_recovery *recovery_out, struct dkv_error *err);
void replica__close_log(struct replica *r);
void replica__log(struct replica *r, const struct raft_output *out);
void replica__fetch(struct replica *r, const struct raft_want_fetch *want);
raft_index replica__first_fetched(const struct replica *r); /* UINT64_MAX: nothing is */

#endif
