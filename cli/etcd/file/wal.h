/* Finds out whether a member's database lags its write-ahead log.  etcd acknowledges a write once it
 * is in the log, and commits the database later, so a member that was killed lacks its last writes. */
#ifndef CLI_ETCD_FILE_WAL_H
#define CLI_ETCD_FILE_WAL_H

#include <stdio.h>

#include "cli/etcd/file/buckets.h"

struct etcd_wal_lag {
    uint64_t applied; /* the database's index */
    /* The first later entry that may change something, and the first that must; 0 for none. */
    uint64_t possible, certain;
};

/* Takes the segments in their order, each up to its end or a torn record. */
void etcd_wal_scan(struct etcd_wal_lag *lag, FILE *segment);
/* Looks for the log in ../wal beside the database at `path`.  Returns the exit code, and has said
 * what is wrong or unknown. */
int etcd_wal_check(const char *path, const struct buckets_meta *meta);

#endif
