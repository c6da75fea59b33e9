/* Makes a backup (kv/files/backup.h) of all keys, leases, users and roles of a running etcd.
 *
 * It keeps one page of keys in memory, and a few bytes for each lease. */
#ifndef CLI_ETCD_COPY_H
#define CLI_ETCD_COPY_H

#include "cli/etcd/gateway.h"

struct copy_config {
    uint64_t key_max, value_max; /* of the cluster that is to take the backup */
    /* Gets the backup in pieces.  False ends the copy with CTL_FAILED, and without a message. */
    bool (*write)(void *context, struct dkv_slice piece);
    void *context;
};

/* Returns the exit code, and has said why it failed.  Then the backup has no end. */
int copy_etcd(struct gateway *gateway, const struct copy_config *config);

#endif
