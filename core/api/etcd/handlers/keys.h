/* etcd's ranges and records in dkv's terms.  Pure. */
#ifndef API_ETCD_HANDLERS_KEYS_H
#define API_ETCD_HANDLERS_KEYS_H

#include "api/etcd/wire/message.h"
#include "kv/txn.h"

/* The range that has the same stored keys as `key` and `range_end`, which it borrows.  A bound that
 * is longer than any key is shortened in place.  A key that cannot exist gives an empty range. */
struct kv_range etcd_keys(ProtobufCBinaryData *key, ProtobufCBinaryData *range_end, size_t key_max);

/* It borrows key and value. */
Pb__KeyValue *etcd_key_value(struct dkv_slice key, const struct kv_record *record,
                             Pb__KeyValue *kv_out);

#endif
