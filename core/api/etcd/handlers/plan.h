/* A TxnRequest as a transaction of the service, checked by etcd's rules.
 *
 * The plan lies in the arena of the request and borrows from it.  Pure. */
#ifndef API_ETCD_HANDLERS_PLAN_H
#define API_ETCD_HANDLERS_PLAN_H

#include "api/etcd/handlers/keys.h"

struct service;

struct plan_block;
struct range_result;

/* One RequestOp. */
struct plan_step {
    const Pb__RequestOp *request;
    struct plan_block *inner; /* of a transaction */
    bool is_past;             /* A Range at a revision, which is read after the transaction. */
    bool is_by_creation;      /* A Range that is read after it too, if it has many keys. */
    /* For the caller: the packed response, and which branch of an inner transaction ran. */
    struct evbuffer *response;
    bool succeeded;
    bool follows_change;        /* An earlier step has written a key. */
    struct range_result *range; /* of a Range, until its response is packed */
};

/* steps[i] belongs to ops[i]. */
struct plan_branch {
    struct kv_txn_op *ops;
    struct plan_step *steps;
    size_t count;
};

struct plan_block {
    struct kv_txn_block kv;
    struct plan_branch branches[2]; /* by `succeeded` */
};

struct plan {
    struct plan_block root;
    bool writes, reads_past;
    bool drops_records;   /* A range filters or sorts what it reads, and may return less. */
    bool is_serializable; /* It has nothing but such ranges. */
    size_t puts, deletes; /* of all levels */
};

/* DKV_OK, or the status for the client. */
int plan_txn(const Pb__TxnRequest *request, struct message_arena *arena,
             const struct service *service, struct plan *plan_out);
int plan_put(const Pb__PutRequest *request, struct kv_txn_op *op_out);
/* Replaces a get by an operation that ends the transaction with KV_OUTCOME_REQUIRE.  It fills in and
 * borrows the condition. */
void plan_refuse(struct kv_txn_op *op, struct kv_condition *condition);

/* overlap.c.  ETCD_EDUPLICATE_KEY if a put and another write of its key can both run. */
int plan_check_overlap(const struct plan *plan);

#endif
