/* Stands in for a storage that could not be opened yet: it has no content and answers everything with
 * DKV_EUNAVAIL.  So a node whose storage is away votes and stores the log all the same. */
#ifndef NODE_STORAGE_ABSENT_STORE_H
#define NODE_STORAGE_ABSENT_STORE_H

#include "dkv/storage.h"

/* Gives a store, closed through its ops. */
struct dkv_store *absent_store_new(void);

#endif
