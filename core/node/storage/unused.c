/* A former plugin's files stay in store/, and may be the last copy of something.  So a purge names
 * them, and leaves their removal to the operator.  It deletes the copy that a removal has left. */
#include <limits.h>
#include <stdio.h>

#include "base/error.h"
#include "base/file.h"
#include "node/migration/backend.h"
#include "node/migration/migration.h"
#include "node/node_private.h"
#include "replica/backup/folder.h"

static bool is_in_use(const struct node *n, const char *name)
{
    char path[PATH_MAX];

    (void)snprintf(path, sizeof(path), "%s/store/%s", n->settings->node.data_dir, name);
    return storage_has_folder(opener_storage(n->life->opener), backend_is_same_path, path);
}

static int note_if_in_use(void *ctx, const char *name)
{
    struct node *n = ctx;

    if (is_in_use(n, name))
        (void)snprintf(n->store_dir, sizeof(n->store_dir), "%s/store/%s",
                       n->settings->node.data_dir, name);
    return 0;
}

void node__find_store_dir(struct node *n)
{
    if (n->datadir != NULL && !n->is_storage_away)
        (void)n->env->fs->ops->list(n->env->fs, "store", note_if_in_use, n);
}

static enum file_fate fate_of(const void *ctx, const char *name)
{
    const struct node *n = ctx;
    char path[PATH_MAX];

    (void)snprintf(path, sizeof(path), "%s/store/%s", n->settings->node.data_dir, name);
    if (n->migration != NULL && migration_knows_folder(n->migration, path))
        return FILE_KEEP;
    return is_in_use(ctx, name) || is_in_use(ctx, ".") ? FILE_KEEP : FILE_REPORT;
}

static enum file_fate fate_of_backup(const void *ctx, const char *name)
{
    (void)ctx;
    return file_has_ending(name, ".backup") ? FILE_REPORT : FILE_KEEP;
}

/* No listing shows the backups from before backup.dir was set. */
static int check_former_backups(const struct node *n, struct dkv_error *err)
{
    char path[PATH_MAX];

    (void)snprintf(path, sizeof(path), "%s/" BACKUP_DEFAULT_DIR, n->settings->node.data_dir);
    if (backend_is_same_path(path, n->backup_dir))
        return DKV_OK;
    return file_sweep(n->env->fs, BACKUP_DEFAULT_DIR, fate_of_backup, NULL, err);
}

int node__check_unused_storages(void *ctx, struct dkv_error *err)
{
    const struct node *n = ctx;
    int status = removal_delete_copy(n->datadir);

    if (status != DKV_OK)
        return dkv_error_set(err, status, "delete " REMOVAL_FOLDER "/ in its data directory: %s",
                             status_text(status));
    if (n->migration != NULL)
        status = migration_check_old_copies(n->migration, err);
    if (status == DKV_OK)
        status = check_former_backups(n, err);
    return status == DKV_OK ? file_sweep(n->env->fs, "store", fate_of, n, err) : status;
}
