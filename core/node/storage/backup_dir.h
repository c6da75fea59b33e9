/* The directory for this node's backups. It is opened by its path for each use, because a volume may
 * be mounted there, or unmounted, at any time. */
#ifndef NODE_STORAGE_BACKUP_DIR_H
#define NODE_STORAGE_BACKUP_DIR_H

#include "base/fs.h"
#include "conf/settings.h"

struct backup_dir {
    char *path;
    bool has_existed;
};

void backup_dir_init(struct backup_dir *dir, const struct settings *settings);
void backup_dir_fini(struct backup_dir *dir);
/* As open_dir of replica/backup/host.h, on one thread at a time. It never creates a parent. */
int backup_dir_open(struct backup_dir *dir, struct fs **fs_out, uint64_t *id_out,
                    struct dkv_error *err);

#endif
