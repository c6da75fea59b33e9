/* Writes the keys, leases and users of a backup into an empty running etcd.
 *
 * The file is read twice: nothing is written before all of it is verified.  Keys with a lease wait
 * in a spool, so memory holds one batch, and a few bytes for each of them and each lease. */
#ifndef CLI_ETCD_LOAD_H
#define CLI_ETCD_LOAD_H

#include "cli/etcd/load_users.h"
#include "kv/files/backup.h"

struct load_result {
    struct kv_backup_info backup;
    uint64_t keys, leases;            /* that were written */
    uint64_t expired_keys;            /* whose lease has ended in etcd meanwhile */
    int64_t first_revision, revision; /* etcd's, before and after */
    struct loaded_users auth;         /* The caller takes its arrays. */
};

static inline bool load_revisions_rise(const struct load_result *result)
{
    return (uint64_t)result->first_revision >= result->backup.revision;
}

/* Returns the exit code, and has said why it failed.  `path` is only for messages. */
int load_etcd(struct gateway *gateway, FILE *file, const char *path,
              struct load_result *result_out);

#endif
