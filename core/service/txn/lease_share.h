/* Private to core/service: etcd's rule for leases, which holds between users.  A user may use a lease
 * of another user, or one without an owner, if it may write all keys that are attached to it.
 *
 * The checks are operations for a user who is no admin.  Each keeps its state in *share, which is NULL
 * at first and is freed in release().  They leave op->compound as it was. */
#ifndef SERVICE_TXN_LEASE_SHARE_H
#define SERVICE_TXN_LEASE_SHARE_H

#include "kv/txn.h"
#include "service/op.h"

struct lease_share;

/* Whether the caller is such a user. */
bool lease_share_applies(const struct service_op *op);
/* Whether the caller, of any kind, may use the lease with this record, by the newest tokens.
 * DKV_OK, SERVICE_ENOT_OWNER, and DKV_PENDING if its keys decide; these three give the lease.
 * Otherwise DKV_ECORRUPT, or a refusal of the caller. */
int lease_share_judge(struct service_op *op, struct dkv_slice key, const struct kv_record *record,
                      struct kv_lease *lease_out);

/* After a barrier: checks the right on the keys of one lease, or with id 0 of all leases. */
void lease_share_check_keys(struct service_op *op, struct lease_share **share, uint64_t id,
                            enum access_right right, service_done_fn *done);
/* Checks the leases that the transaction revokes or attaches keys to. */
void lease_share_check_txn(struct service_op *op, struct lease_share **share,
                           const struct kv_txn *txn, service_done_fn *done);
/* After that: whether it has allowed a lease that the state machine would refuse for its owner. */
bool lease_share_overrides_owner(const struct lease_share *share);
void lease_share_free(struct lease_share **share);

#endif
