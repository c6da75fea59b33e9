/* Turns etcd's keys and leases into a backup (kv/files/backup.h), whichever way they were read.
 *
 * The backup is sorted, which storages load fastest and in the least space.  For that, the leases and
 * the names of their keys stay in memory until the end.  Functions that return an exit code have said
 * why they failed. */
#ifndef CLI_ETCD_BACKUP_H
#define CLI_ETCD_BACKUP_H

#include "base/array.h"
#include "kv/files/backup.h"

struct etcd_backup_config {
    uint64_t key_max, value_max; /* of the cluster that is to take the backup */
    bool skips_unsupported;
    /* Gets the backup in pieces.  False ends the copy with CTL_FAILED, and without a message. */
    bool (*write)(void *context, struct dkv_slice piece);
    void *context;
};

struct etcd_key {
    struct dkv_slice key, value;
    uint64_t create_revision, revision, version, lease;
};

struct etcd_lease {
    uint64_t id;
    uint64_t ttl_ms, left_ms; /* The reader sets them.  A lease without a TTL is left out. */
    uint64_t keys, bytes;
    struct buf attachments; /* { u32 size | u16 key_len | key }* */
};

/* It starts zeroed, but for `config`. */
struct etcd_backup {
    const struct etcd_backup_config *config;
    uint64_t revision;               /* 0 before etcd_backup_begin */
    ARRAY(struct etcd_lease) leases; /* by id */
    uint64_t unsupported;            /* keys */
    struct kv_backup_writer writer;
    struct buf out, stored_key, stored;
};

/* Whether an etcd at this revision could have the key. */
bool etcd_key_is_valid(const struct etcd_key *key, uint64_t revision);

void etcd_backup_begin(struct etcd_backup *backup, const char *source, uint64_t revision);
/* Both lend the lease until the next one is added.  Adding is fastest in the order of ids. */
struct etcd_lease *etcd_backup_find_lease(const struct etcd_backup *backup, uint64_t id);
struct etcd_lease *etcd_backup_add_lease(struct etcd_backup *backup, uint64_t id);
/* Takes valid keys in their order, and adds unknown leases.  A key that dkv cannot hold is named and
 * left out, so that one run lists them all. */
int etcd_backup_add_key(struct etcd_backup *backup, const struct etcd_key *key);
/* Fails if keys were left out and the configuration does not allow that. */
int etcd_backup_end_keys(const struct etcd_backup *backup);
/* `users` is the document of access/table.h, or empty. */
int etcd_backup_end(struct etcd_backup *backup, struct dkv_slice users);
void etcd_backup_fini(struct etcd_backup *backup);

#endif
