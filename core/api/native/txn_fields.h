/* Private to core/api/native: the keys and the conditions in the body of POST /txn.
 *
 * The results borrow from the JSON.  False: the call has been answered and freed. */
#ifndef API_NATIVE_TXN_FIELDS_H
#define API_NATIVE_TXN_FIELDS_H

#include "api/rest/fields.h"
#include "service/read/bounds.h"

/* A key or a prefix that must be there, under one of these two names. */
bool txn_fields_read_name(const struct fields *f, const char *name, const char *name_b64,
                          struct dkv_slice *name_out);
bool txn_fields_read_key(const struct fields *f, struct kv_range *range_out);
/* The key or the prefix of a get or a delete, whose kind is set.  With bounds the range is a
 * KV_RANGE_BETWEEN that has only the prefix, and the caller narrows it. */
bool txn_fields_read_keys(const struct fields *f, struct kv_txn_op *op,
                          struct service_bounds *bounds_out);
bool txn_fields_read_condition(const struct fields *f, struct kv_condition *condition);

#endif
