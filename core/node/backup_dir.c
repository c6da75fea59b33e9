#include "node/backup_dir.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/error.h"
#include "base/mem.h"
#include "replica/backup/folder.h"

int backup_dir_open(const struct settings *settings, struct backup_dir *dir_out,
                    struct dkv_error *err)
{
    const char *path = settings->backup.dir;
    struct buf text = {0};

    if (path[0] == '\0') {
        buf_addf(&text, "%s/" BACKUP_DEFAULT_DIR, settings->node.data_dir);
        dir_out->path = xstrndup((const char *)text.data, text.len);
        buf_fini(&text);
        return DKV_OK;
    }
    /* A wrong directory should show at the start, and not when a restore needs it. */
    if ((mkdir(path, 0700) != 0 && errno != EEXIST) || access(path, W_OK | X_OK) != 0)
        return dkv_error_set(err, DKV_EINVAL,
                             "backup.dir %s: %s; create it, and let this user write to it", path,
                             strerror(errno));
    if (fs_posix_open(path, &dir_out->fs, err) != DKV_OK) {
        (void)dkv_error_wrap(err, "backup.dir");
        return DKV_EINVAL;
    }
    dir_out->path = xstrdup(path);
    return DKV_OK;
}

void backup_dir_close(struct backup_dir *dir)
{
    if (dir->fs != NULL)
        dir->fs->ops->free(dir->fs);
    free(dir->path);
    *dir = (struct backup_dir){0};
}
