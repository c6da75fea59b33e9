#include "node/storage/backup_dir.h"

#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/error.h"
#include "base/mem.h"
#include "datadir/mount.h"
#include "replica/backup/folder.h"

void backup_dir_init(struct backup_dir *dir, const struct settings *settings)
{
    struct buf text = {0};

    if (settings->backup.dir[0] == '\0')
        buf_addf(&text, "%s/" BACKUP_DEFAULT_DIR, settings->node.data_dir);
    else
        buf_addf(&text, "%s", settings->backup.dir);
    *dir = (struct backup_dir){.path = xstrndup((const char *)text.data, text.len)};
    buf_fini(&text);
}

void backup_dir_fini(struct backup_dir *dir)
{
    free(dir->path);
    *dir = (struct backup_dir){0};
}

static const char *parent_of(const char *path, char scratch[PATH_MAX])
{
    (void)snprintf(scratch, PATH_MAX, "%s", path);
    return dirname(scratch);
}

int backup_dir_open(struct backup_dir *dir, struct fs **fs_out, uint64_t *id_out,
                    struct dkv_error *err)
{
    char scratch[PATH_MAX];
    /* If it has vanished with its volume, a new one would hide that and fill the disk below. */
    bool may_create = !dir->has_existed || mount_is_at(parent_of(dir->path, scratch));
    struct stat facts;

    if ((may_create && mkdir(dir->path, 0700) != 0 && errno != EEXIST) ||
        access(dir->path, W_OK | X_OK) != 0 || stat(dir->path, &facts) != 0)
        return dkv_error_set(err, DKV_EIO,
                             "backup.dir %s: %s; mount or create it, and let dkvd write to it",
                             dir->path, strerror(errno));
    dir->has_existed = true;
    *id_out = (uint64_t)facts.st_dev << 32 ^ (uint64_t)facts.st_ino;
    return fs_posix_open(dir->path, fs_out, err);
}
