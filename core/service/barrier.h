/* Operations that wait until this node's state is new enough to be read.
 *
 * They follow the contract of op.h, on the thread of the service, and own nothing. */
#ifndef SERVICE_BARRIER_H
#define SERVICE_BARRIER_H

#include "service/op.h"

enum service_consistency {
    SERVICE_LINEARIZABLE, /* after a read barrier */
    SERVICE_STALE         /* from what this node has now */
};

/* The first step of every read in keys.h, for a front end that reads something else, such as the
 * tokens.  Sets op->revision and op->is_stale.  A linearizable read checks its rights again after
 * the barrier.  A stale one may fail with REQUEST_EFENCED, SERVICE_ESTARTING or
 * SERVICE_EREBUILDING. */
void service_await_readable(struct service_op *op, enum service_consistency consistency,
                            service_done_fn *done);

/* The present time on the clock of a lease's deadline, as the op's last barrier had it. */
static inline uint64_t service_clock_of(const struct service_op *op, const struct kv_lease *lease)
{
    return lease->clock == KV_CLOCK_LEASE ? op->barrier.clock_ms : op->barrier.ttl_clock_ms;
}

/* A barrier without a check of rights, for a request that has made its change already and may have
 * revoked its own token by that. */
void service_barrier(struct service_op *op, service_done_fn *done);
/* The same if a leader answers within a second.  Otherwise it ends as a stale read would. */
void service_try_barrier(struct service_op *op, service_done_fn *done);

/* Sets the clock in op->barrier as this node has it now, and asks no other node. */
void service_read_clock(struct service_op *op, service_done_fn *done);

/* Whether a linearizable read is possible, for health checks.  It has a short timeout, and fails at
 * once with SERVICE_ELEADERLESS if no leader is known.  When many probes wait, a further one gets
 * the newest result, or SERVICE_EPROBES if that is too old. */
void service_probe(struct service_op *op, service_done_fn *done);

/* Whether a check may have refused the caller only because this node lacks a new token or right. */
bool service_doubts_refusal(const struct service_op *op, int status);
/* Such a refusal stands only if a barrier leaves the tokens as they were.  DKV_OK: they have changed,
 * so check again.  SERVICE_ETOKENS_BEHIND: no barrier came, or too many probes wait. */
void service_confirm_refusal(struct service_op *op, int status, service_done_fn *done);

#endif
