/* The directory for this node's backups, as the replica gets it. */
#ifndef NODE_BACKUP_DIR_H
#define NODE_BACKUP_DIR_H

#include "base/fs.h"
#include "conf/settings.h"

struct backup_dir {
    struct fs *fs; /* NULL for the default, which the replica creates when it needs it */
    char *path;
};

/* Creates backup.dir if its parent exists. DKV_EINVAL: the setting cannot be used. */
int backup_dir_open(const struct settings *settings, struct backup_dir *dir_out,
                    struct dkv_error *err);
void backup_dir_close(struct backup_dir *dir);

#endif
