/* The names of the files of this module.
 *
 *   backup.dir/CLUSTER-NODE-TIME-OWNER-rREVISION.backup           from the schedule
 *   backup.dir/CLUSTER-NODE-TIME-OWNER-rREVISION.replaced.backup  from before a restore; kept
 *   restore/ID.staged      waits for its RESTORE entry
 *   restore/INDEX.applied  is needed while the log has that entry
 *
 * Calls that take a file system may block. */
#ifndef REPLICA_BACKUP_FOLDER_H
#define REPLICA_BACKUP_FOLDER_H

#include "base/fs.h"
#include "replica/request_backup.h"

#define BACKUP_DEFAULT_DIR "backup"
#define STAGE_DIR          "restore"
#define STAGE_TMP          "restore/incoming.tmp"

enum { BACKUP_PREFIX_MAX = 160, BACKUP_OWNER_LEN = 12, STAGE_PATH_MAX = 48 };

/* This node's part of a backup directory, which other nodes and clusters may share. */
struct backup_folder {
    struct fs *fs;
    const char *dir;
    uint64_t dir_id; /* as in host.h */
    char prefix[BACKUP_PREFIX_MAX];
    /* A rebuilt cluster has the names of the lost one, and differs only in its identity. */
    char owner[BACKUP_OWNER_LEN + 1];
};

void folder__set_prefix(struct backup_folder *folder, const char *cluster, const char *node);
void folder__name(const struct backup_folder *folder, const struct kv_backup_info *info,
                  bool is_replaced_content, char name_out[BACKUP_NAME_MAX]);
/* Sets all but path and size. False unless it names a backup of a node and cluster with these names. */
bool folder__parse_name(const struct backup_folder *folder, const char *name,
                        struct backup_entry *entry_out);
/* Of the scheduled backups; false if there is none. */
bool folder__find_newest(const struct backup_folder *folder, char name_out[BACKUP_NAME_MAX],
                         uint64_t *time_s_out);
/* Of the scheduled backups of every identity; false if there is none. */
bool folder__find_latest_of_any(const struct backup_folder *folder, struct backup_entry *entry_out);
/* Removes the oldest scheduled backups until `keep` are left, and never `newest`. */
int folder__prune(const struct backup_folder *folder, const char *newest, uint32_t keep);

void folder__staged_path(uint64_t id, char path_out[STAGE_PATH_MAX]);
void folder__applied_path(uint64_t index, char path_out[STAGE_PATH_MAX]);

#endif
