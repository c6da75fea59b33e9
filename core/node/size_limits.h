/* Derives the size limits of a node's log, frames, storage and internal keys, so that the node can
 * apply whatever it lets the cluster commit.  Any thread; nothing fails. */
#ifndef NODE_SIZE_LIMITS_H
#define NODE_SIZE_LIMITS_H

#include "dkv/storage.h"

struct conf;
struct storage;

struct size_limits {
    /* The node announces its base limits and its capacity in its hello (admission/limits.c). */
    uint32_t key_max, value_max;
    uint32_t key_capacity, value_capacity;
    unsigned entry_version;

    /* A storage that holds less is refused at the start. */
    uint32_t stored_key_bytes;
    uint64_t stored_value_bytes;
    /* Why the storage lowers one of the announced limits, and the remedy; NULL: it does not. */
    const char *storage_shortfall;

    /* A longer entry gets a segment or a message of its own. */
    uint64_t first_segment_bytes, segment_bytes; /* as in struct wal_config */
    uint32_t message_bytes;
};

/* `store` is NULL while it is not open.  has_transactions: it has applied an entry of version 3. */
struct size_limits size_limits_derive(const struct conf *conf, const struct dkv_store *store,
                                      bool has_transactions);
/* Lowers the capacity to what the options of a loaded storage allow. */
void size_limits_fit_options(struct size_limits *limits, const struct storage *storage);

#endif
