/* What the responses of puts and deletes are made of, alone and in a transaction. */
#ifndef API_ETCD_WRITE_H
#define API_ETCD_WRITE_H

#include "api/etcd/keys.h"

/* What a transaction may read for its response. */
enum { ETCD_TXN_READ_BYTES_MAX = 48 << 20 };

/* Appends an old record to the packed fields of the response of a put or a delete. */
void etcd_add_previous(struct evbuffer *to, const struct kv_txn_op *op, struct dkv_slice key,
                       const struct kv_record *record);

#endif
