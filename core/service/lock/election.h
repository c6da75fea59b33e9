/* Elections in the form that etcd's clients use, also for their locks.
 *
 * Each candidate has a key under one prefix, and the key that was created first leads.  The keys are
 * all the state, so clients that write them by themselves are in the same queue.
 *
 * The operations follow the contract of op.h, on the thread of the service, and check their rights.
 * They wait without a time limit, also while the cluster has no leader.  The front end owns the
 * structs, which start zeroed, and keeps them and all that they point to until release(). */
#ifndef SERVICE_LOCK_ELECTION_H
#define SERVICE_LOCK_ELECTION_H

#include "service/lock/creation.h"
#include "service/txn/txn.h"
#include "service/watch/watch.h"

struct service_campaign {
    struct dkv_slice prefix, key, value;
    uint64_t lease;
    uint64_t ttl_ms;  /* Unless it is 0, the lease is granted with the key. */
    bool keeps_value; /* of a key that exists */

    /* Results with DKV_OK. */
    uint64_t create_revision;
    uint64_t revision; /* at which the key led */

    /* The service's own. */
    service_done_fn *done;
    struct service_txn txn;
    struct kv_condition condition;
    struct kv_txn_op ops[3];
    struct service_creation_search predecessor;
    struct service_watch watch;             /* of the key */
    struct service_watch predecessor_watch; /* It is active only together with `watch`. */
    uint64_t put_revision;
    uint64_t verified_us; /* The key existed at this time or later. */
    unsigned withdrawals;
    int failure;
    bool has_waited;   /* since verified_us */
    bool may_withdraw; /* No earlier request can have won with this key. */
};

/* Writes the key, and waits until it leads.  It needs write on the key and list on the prefix.
 * SERVICE_ENAME_TAKEN: the lock of lock.h with its name is held.
 * SERVICE_ECANDIDATE_GONE: the key was deleted meanwhile.  After other failures the key is deleted,
 * unless the node stops: the client can then resume its place on another node. */
void service_campaign(struct service_op *op, struct service_campaign *campaign,
                      service_done_fn *done);
/* The client has left.  Afterwards the campaign has ended, or an operation runs on the op. */
void service_campaign_abandon(struct service_campaign *campaign);
void service_campaign_fini(struct service_campaign *campaign);

struct service_observer {
    struct dkv_slice prefix;

    /* Results with DKV_OK, besides op->record. */
    struct buf key;
    uint64_t revision; /* also with SERVICE_ENO_CANDIDATE */

    /* The service's own. */
    service_done_fn *done;
    struct service_creation_search oldest;
    struct service_watch watch;
    uint64_t create_revision; /* of `key`; 0: there is no leader, or it must be searched */
    bool is_following;
};

/* Reads the leader linearizably, or fails with SERVICE_ENO_CANDIDATE.  It needs read and list on the
 * prefix. */
void service_observe(struct service_op *op, struct service_observer *observer,
                     service_done_fn *done);
/* After that: waits for the next leader, or the next write of the leader's key.  If the history no
 * longer has it, the result is the present leader. */
void service_observe_next(struct service_observer *observer, service_done_fn *done);
/* As service_campaign_abandon. */
void service_observer_abandon(struct service_observer *observer);
void service_observer_fini(struct service_observer *observer);

#endif
