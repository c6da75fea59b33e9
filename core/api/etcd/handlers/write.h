/* What the responses of puts and deletes are made of, alone and in a transaction. */
#ifndef API_ETCD_HANDLERS_WRITE_H
#define API_ETCD_HANDLERS_WRITE_H

#include "api/etcd/handlers/keys.h"
#include "service/op.h"

/* What a transaction may read for its response. */
enum { ETCD_TXN_READ_BYTES_MAX = 48 << 20 };

/* Appends an old record to the packed fields of the response of a put or a delete. */
void etcd_add_previous(struct evbuffer *to, const struct kv_txn_op *op, struct dkv_slice key,
                       const struct kv_record *record);

/* A serializable read must see a write that was answered.  So DKV_OK becomes ETCD_ETIMED_OUT if the
 * service has stopped waiting before this node has applied the revision. */
int etcd_check_applied(const struct service_op *op, uint64_t revision, int status);

#endif
