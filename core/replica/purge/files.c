/* The files that a purge removes, and its record: the empty file snap/REVISION.purged. */
#include "replica/purge/state.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/file.h"
#include "history/disk/disk.h"
#include "replica/archive/api.h"
#include "replica/backup/folder.h"
#include "replica/snapshot/folder.h"

#define RECORD_ENDING ".purged"
/* What the node does not know may be somebody's only copy. */
#define MOVE_ADVICE "move it elsewhere, and delete what you do not need"

static uint64_t number_of(const char *name)
{
    return strtoull(name, NULL, 16);
}

static int note_record(void *ctx, const char *name)
{
    if (file_has_ending(name, RECORD_ENDING))
        *(uint64_t *)ctx = number_of(name);
    return 0;
}

uint64_t purge__read_record(struct fs *fs)
{
    uint64_t revision = 0;

    (void)fs->ops->list(fs, SNAPSHOT_DIR, note_record, &revision);
    return revision;
}

/* A snapshot that is being received now fails without its file, and is sent again. */
static enum file_fate fate_in_snapshots(const void *ctx, const char *name)
{
    const struct purge_state *p = ctx;

    if (file_has_ending(name, ".snap"))
        return number_of(name) < p->cut ? FILE_REMOVE : FILE_KEEP;
    return file_has_ending(name, ".tmp") || file_has_ending(name, RECORD_ENDING) ? FILE_REMOVE
                                                                                 : FILE_REPORT;
}

/* Complete backups are the operator's to replace. */
static enum file_fate fate_in_backups(const void *ctx, const char *name)
{
    (void)ctx;
    return file_has_ending(name, ".tmp") ? FILE_REMOVE : FILE_KEEP;
}

/* The other files belong to a restore or an upload, which removes them at its end. */
static enum file_fate fate_in_restores(const void *ctx, const char *name)
{
    const struct purge_state *p = ctx;

    if (p->is_base_clean && strcmp(name, ARCHIVE_BASE_FILE) == 0)
        return FILE_KEEP;
    if (!file_has_ending(name, ".applied"))
        return FILE_REPORT;
    return number_of(name) <= p->cut ? FILE_REMOVE : FILE_KEEP;
}

static void end_job(struct purge_job *files, int status, const char *remedy)
{
    const struct dkv_error found = files->err;

    files->status = status;
    if (status == STATUS_EFOREIGN)
        (void)dkv_error_set(&files->err, status, "%s%s may hold old values; %s", found.text,
                            found.text[0] == '/' ? "" : " in its data directory", remedy);
}

void purge__remove_files(struct replica_job *job)
{
    const struct replica *r = job->replica;
    struct purge_state *p = r->purge;
    struct dkv_error *err = &p->files.err;
    int status = wal_purge_files(r->env->fs, p->first_segment, p->cut, err);

    if (status == DKV_OK)
        status = file_sweep(r->env->fs, SNAPSHOT_DIR, fate_in_snapshots, p, err);
    if (status == DKV_OK)
        status = file_sweep(r->env->fs, BACKUP_DEFAULT_DIR, fate_in_backups, p, err);
    if (status == DKV_OK && r->config.history_disk != NULL)
        status = history_disk_purge(r->config.history_disk, p->revision, err);
    end_job(&p->files, status, MOVE_ADVICE);
}

static int create_record(struct fs *fs, uint64_t revision, struct dkv_error *err)
{
    char path[SNAPSHOT_PATH_MAX];
    struct fs_file *file;
    int status;

    (void)snprintf(path, sizeof(path), SNAPSHOT_DIR "/%016" PRIx64 RECORD_ENDING, revision);
    (void)fs->ops->remove(fs, path);
    status = fs->ops->open(fs, path, FS_WRITE | FS_CREATE, &file);
    if (status == DKV_OK)
        status = file_finish(file, fs->ops->sync_dir(fs, SNAPSHOT_DIR));
    return status == DKV_OK
               ? DKV_OK
               : dkv_error_set(err, status, "create %s: %s", path, status_text(status));
}

void purge__write_record(struct replica_job *job)
{
    const struct replica *r = job->replica;
    struct purge_state *p = r->purge;
    struct dkv_error *err = &p->files.err;
    int status = file_sweep(r->env->fs, STAGE_DIR, fate_in_restores, p, err);

    if (status != DKV_OK) {
        end_job(&p->files, status, "it goes when the restore or the archive's upload has ended");
        return;
    }
    status = saver__remove_unfinished(r, &p->backups, err);
    if (status == DKV_OK && r->config.ops->check_unused_storages != NULL)
        status = r->config.ops->check_unused_storages(r->config.ctx, err);
    if (status == DKV_OK)
        status = create_record(r->env->fs, p->revision, err);
    end_job(&p->files, status, MOVE_ADVICE);
}
