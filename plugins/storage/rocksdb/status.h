/* Errors of RocksDB and of the system as the daemon's status codes. Any thread. */
#ifndef ROCKSDB_STATUS_H
#define ROCKSDB_STATUS_H

#include "common/error.h"
#include "dkv/types.h"

/* Takes an error text of RocksDB, or NULL for success. DKV_PENDING: the call was told not to wait,
 * and would have had to. err may be NULL. */
int status_take(char *text, struct dkv_error *err);
/* Reports errno. */
int status_of_errno(const char *verb, const char *path, struct dkv_error *err);

#endif
