/* What the responses of puts and deletes are made of, alone and in a transaction. */
#ifndef API_ETCD_HANDLERS_WRITE_H
#define API_ETCD_HANDLERS_WRITE_H

#include "api/etcd/handlers/keys.h"
#include "service/op.h"

struct rpc;
struct service_txn;

/* For service_txn.on_progress: restarts the time-out, and counts the memory of the results so far
 * and of the service.  DKV_ENOMEM beyond etcd.max_response_bytes. */
int etcd_hold_results(struct rpc *rpc, const struct service_txn *txn, size_t result_bytes,
                      size_t held_bytes);
/* The status of a write that took effect, but whose results failed with this error. */
int etcd_results_error(int error);

/* Appends an old record to the packed fields of the response of a put or a delete. */
void etcd_add_previous(struct evbuffer *to, const struct kv_txn_op *op, struct dkv_slice key,
                       const struct kv_record *record);

/* A serializable read must see a write that was answered.  So DKV_OK becomes ETCD_ETIMED_OUT if the
 * service has stopped waiting before this node has applied the revision. */
int etcd_check_applied(const struct service_op *op, uint64_t revision, int status);

#endif
