/* Makes a backup (kv/files/backup.h) of all keys, leases, users and roles of a running etcd.
 *
 * It keeps one page of keys in memory. */
#ifndef CLI_ETCD_COPY_H
#define CLI_ETCD_COPY_H

#include "cli/etcd/backup.h"
#include "cli/etcd/gateway.h"

/* Returns the exit code, and has said why it failed.  Then the backup has no end. */
int copy_etcd(struct gateway *gateway, const struct etcd_backup_config *config);

#endif
