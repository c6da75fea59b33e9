/* Keys and values that are about to be written, and their check against the cluster. */
#ifndef CLI_IMPORT_RECORDS_H
#define CLI_IMPORT_RECORDS_H

#include "cli/client/client.h"
#include "kv/files/footprint.h"

/* The record that comes closest to one of the cluster's limits. */
struct extreme {
    struct buf key;
    size_t value_len;
    uint64_t line;
};

/* Zero it, and set the first two fields. */
struct records {
    const char *name; /* of their file, for messages */
    FILE *spool;      /* owned; NULL if they are only counted */

    uint64_t count;
    uint64_t ttls; /* records that have one */
    struct extreme longest_key, longest_value;
    struct kv_footprint footprint;
    bool has_control_keys;
};

/* `line` is 0 for a record that comes from no line.  False sets errno. */
bool records_add(struct records *records, struct dkv_slice key, struct dkv_slice value,
                 uint64_t line, uint64_t ttl_ms);
/* Checks the cluster's limits, its free space and the client's permissions, and changes no key.
 * *is_empty_out, unless it is NULL, tells whether the cluster is known to have no keys.  Returns the
 * exit code, and has said why it failed. */
int records_check(const struct records *records, struct client *client, bool *is_empty_out);
void records_fini(struct records *records);

#endif
