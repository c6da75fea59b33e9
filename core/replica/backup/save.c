/* Saves a backup in the backup directory. It gets its name only after it was synced and read back,
 * and older ones are removed only after that. */
#include "replica/backup/state.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/file.h"
#include "replica/identity/identity.h"

enum { PIECE_BYTES = 512 << 10, FOLDER_PATH_MAX = 2 * BACKUP_NAME_MAX };

/* The content may shrink, so a size that was refused counts only for so long. */
#define REFUSAL_US SECONDS(15 * 60)

struct backup_folder saver__folder(struct replica *r)
{
    const struct replica_config *c = &r->config;
    struct backup_folder folder = {0};
    char identity[CLUSTER_IDENTITY_TEXT_SIZE];

    /* A cluster with the data of 0.2 has no identity until it has adopted one. */
    if (cluster_identity_is_set(replica_identity(r)))
        cluster_identity_format(replica_identity(r), identity);
    else
        (void)snprintf(identity, sizeof(identity), "%012llx", (unsigned long long)c->incarnation);
    (void)snprintf(folder.owner, sizeof(folder.owner), "%.*s", BACKUP_OWNER_LEN, identity);
    folder__set_prefix(&folder, c->cluster_name == NULL ? "dkv" : c->cluster_name,
                       replica__name_of(r, c->self));
    return folder;
}

void saver__path(const struct replica *r, const char *name, char path_out[BACKUP_PATH_MAX])
{
    (void)snprintf(path_out, BACKUP_PATH_MAX, "%.270s/%.239s",
                   r->config.backup_dir == NULL ? BACKUP_DEFAULT_DIR : r->config.backup_dir, name);
}

/* --- the job --- */

int saver__open_folder(const struct replica *r, struct backup_folder *folder, struct dkv_error *err)
{
    const struct backup_host *host = &r->config.backup_host;

    if (host->open_dir != NULL) {
        folder->dir = ".";
        return host->open_dir(host->ctx, &folder->fs, &folder->dir_id, err);
    }
    folder->dir = BACKUP_DEFAULT_DIR;
    folder->fs = r->env->fs;
    return DKV_OK;
}

void saver__close_folder(const struct replica *r, struct backup_folder *folder)
{
    if (folder->fs != r->env->fs)
        folder->fs->ops->free(folder->fs);
    folder->fs = NULL;
}

static int failed(struct backup_saver *s, const char *what, int status)
{
    return status == DKV_OK ? DKV_OK
                            : dkv_error_set(&s->err, status, "%s: %s", what, status_text(status));
}

/* The size of a backup is not known in advance, and the log grows meanwhile. */
static int check_growth(struct backup_saver *s, uint64_t bytes, uint64_t more_bytes)
{
    const struct backup_host *host = &s->job.replica->config.backup_host;
    enum backup_place place = s->copy_path != NULL ? BACKUP_IN_DATA_DIR : BACKUP_IN_BACKUP_DIR;
    int status;

    if (host->check_growth == NULL || !s->leaves_reserve)
        return DKV_OK;
    status = host->check_growth(host->ctx, place, bytes, more_bytes, &s->err);
    s->refused_bytes = status == DKV_OK ? 0 : bytes + more_bytes + (bytes > 0 ? PIECE_BYTES : 0);
    return status;
}

/* Writes are stopped while the replaced content is saved, so no lock can be taken after this. */
static int check_locks(struct backup_saver *s, bool is_at_end)
{
    const struct buf *lock = &s->source.export.lock;

    if (is_at_end && s->kept.lease != 0 && !s->source.export.has_kept)
        return dkv_error_set(&s->err, SERVICE_ELOCK_GONE,
                             "the lock that this restore runs under has ended meanwhile");
    /* Such a key may be a lock too, as the leader key of Patroni is. */
    if (lock->len == 0 && s->source.export.granted_lease != 0)
        return dkv_error_set(&s->err, BACKUP_EREFUSED,
                             "a client holds keys on the lease %016llx, which may be locks that a "
                             "restore would free for a second one; stop the holders of all leases, "
                             "or end the leases with --end-locks (in REST, locks=end)",
                             (unsigned long long)s->source.export.granted_lease);
    if (!s->keeps_locks || lock->len == 0)
        return DKV_OK;
    return dkv_error_set(&s->err, BACKUP_EREFUSED,
                         "a client holds the lock \"%s\", which a restore would free for a second "
                         "one; stop the holders of all locks, or end the locks with --end-locks "
                         "(in REST, locks=end)",
                         stage__show_key((struct dkv_slice){lock->data, lock->len}).text);
}

static int write_pieces(struct backup_saver *s, struct fs_file *file)
{
    struct buf piece = {0};
    int status = DKV_OK, step = DKV_PENDING;

    s->source.export.finds_granted_lease = s->keeps_locks;
    s->source.export.kept = s->kept;
    for (s->bytes = 0; status == DKV_OK && step == DKV_PENDING; s->bytes += piece.len) {
        buf_reset(&piece);
        step = kv_export_step(&s->source.export, s->source.pin.view, PIECE_BYTES, &piece, &s->err);
        if (step != DKV_OK && step != DKV_PENDING)
            break;
        status = check_locks(s, step == DKV_OK);
        if (status == DKV_OK)
            status = check_growth(s, s->bytes, piece.len);
        if (status != DKV_OK) {
            buf_fini(&piece);
            return status;
        }
        status = file_write_paced(file, piece.data, piece.len, s->bytes, step == DKV_OK);
        if (status == DKV_OK && atomic_load(&s->is_cancelled))
            status = DKV_ECANCELED;
    }
    buf_fini(&piece);
    return status != DKV_OK ? failed(s, "write", status) : step;
}

static int write_file(struct backup_saver *s, const char *path)
{
    struct fs *fs = s->folder.fs;
    struct fs_file *file;
    int status = fs->ops->mkdir(fs, s->folder.dir), closed;

    if (status == DKV_OK)
        status = fs->ops->sync_dir(fs, ".");
    if (status != DKV_OK)
        return failed(s, "create the directory", status);
    (void)fs->ops->remove(fs, path);
    /* Otherwise each retry would write most of a backup to the log's disk, only to remove it. */
    status = check_growth(s, 0, s->refused_bytes);
    if (status != DKV_OK)
        return status;
    status = fs->ops->open(fs, path, FS_WRITE | FS_CREATE | FS_BULK, &file);
    if (status != DKV_OK)
        return failed(s, "create", status);
    status = write_pieces(s, file);
    closed = fs->ops->close(file);
    return status != DKV_OK ? status : failed(s, "close", closed);
}

static int publish(struct backup_saver *s, const char *temporary)
{
    struct fs *fs = s->folder.fs;
    struct kv_backup_info info;
    char path[FOLDER_PATH_MAX];
    int status =
        kv_backup_read_file(fs, temporary, 0, NULL, NULL, &s->is_cancelled, &info, &s->err);

    if (status != DKV_OK && status != DKV_ENOENT)
        return DKV_EIO;
    (void)snprintf(path, sizeof(path), "%s/%s", s->folder.dir, s->name);
    if (status == DKV_OK)
        status = fs->ops->rename(fs, temporary, path);
    if (status == DKV_ENOENT)
        return dkv_error_set(&s->err, DKV_EIO,
                             "the unfinished file is gone; a purge of a cluster with the same "
                             "names in this backup.dir removes it");
    if (status == DKV_OK)
        status = fs->ops->sync_dir(fs, s->folder.dir);
    if (status != DKV_OK || s->is_replaced_content)
        return failed(s, "rename", status);
    return failed(s, "it is complete, but an old one cannot be removed",
                  folder__prune(&s->folder, s->name, s->keep));
}

static void work(struct replica_job *job)
{
    struct backup_saver *s = container_of(job, struct backup_saver, job);
    char temporary[FOLDER_PATH_MAX];

    s->status = saver__open_folder(job->replica, &s->folder, &s->err);
    if (s->status != DKV_OK) {
        apply_job_close_view(&s->source.pin);
        return;
    }
    (void)snprintf(temporary, sizeof(temporary), "%s/%s%s-%s.tmp", s->folder.dir, s->folder.prefix,
                   s->folder.owner, s->is_replaced_content ? "replaced" : "scheduled");
    s->status = write_file(s, temporary);
    apply_job_close_view(&s->source.pin);
    /* This file may have taken the room that the restore has counted on. */
    if (s->status == DKV_OK && s->is_replaced_content)
        s->status = backup__check_room(job->replica, &s->incoming, 0, &s->err);
    if (s->status == DKV_OK)
        s->status = publish(s, temporary);
    if (s->status != DKV_OK)
        (void)s->folder.fs->ops->remove(s->folder.fs, temporary);
    saver__close_folder(job->replica, &s->folder);
    /* The host remembers a directory when it finds files in it. */
    if (s->status == DKV_OK &&
        saver__open_folder(job->replica, &s->folder, &(struct dkv_error){0}) == DKV_OK)
        saver__close_folder(job->replica, &s->folder);
}

/* Any owner counts, because the cluster may have had another identity at the crash. */
static enum file_fate fate_of(const void *prefix, const char *name)
{
    if (strncmp(name, prefix, strlen(prefix)) != 0)
        return FILE_KEEP;
    name += strlen(prefix);
    if (strspn(name, "0123456789abcdef") == BACKUP_OWNER_LEN && name[BACKUP_OWNER_LEN] == '-')
        name += BACKUP_OWNER_LEN + 1;
    return strcmp(name, "scheduled.tmp") == 0 || strcmp(name, "replaced.tmp") == 0 ? FILE_REMOVE
                                                                                   : FILE_KEEP;
}

int saver__remove_unfinished(const struct replica *r, struct backup_folder *folder,
                             struct dkv_error *err)
{
    int status = saver__open_folder(r, folder, err);

    if (status != DKV_OK)
        return status;
    status = file_sweep(folder->fs, folder->dir, fate_of, folder->prefix, err);
    saver__close_folder(r, folder);
    return status == DKV_OK ? DKV_OK : dkv_error_wrap(err, "backup.dir");
}

static void work_on_copy(struct replica_job *job)
{
    struct backup_saver *s = container_of(job, struct backup_saver, job);

    s->folder = (struct backup_folder){.fs = job->replica->env->fs, .dir = BACKUP_WORK_DIR};
    s->status = write_file(s, s->copy_path);
    apply_job_close_view(&s->source.pin);
}

/* --- the raft thread --- */

static void on_worked(struct replica_job *job)
{
    struct backup_saver *s = container_of(job, struct backup_saver, job);
    char path[BACKUP_PATH_MAX];

    s->has_run = true;
    if (s->status == DKV_ECORRUPT)
        replica_storage_damaged(job->replica, s->err.text);
    saver__path(job->replica, s->name, path);
    if (s->status != DKV_OK && !s->is_replaced_content)
        (void)dkv_error_wrap(&s->err, "save %s", s->copy_path != NULL ? s->copy_path : path);
}

void saver__begin(struct replica *r, struct backup_saver *saver, bool is_replaced_content)
{
    dkv_assert(!saver->is_active && !saver->job.is_busy);
    source__begin(r, &saver->source);
    saver->is_active = true;
    saver->has_run = false;
    saver->is_replaced_content = is_replaced_content;
    /* A restore has its own check. A cluster that is founded from the archive serves only once it
     * has a base, so the reserve would keep it down. */
    saver->leaves_reserve = !is_replaced_content && !backup__awaits_content(r);
    if (saver->refused_bytes == 0 || r->now_us >= saver->refused_until_us) {
        saver->refused_bytes = 0;
        saver->refused_until_us = r->now_us + REFUSAL_US;
    }
    saver->keep = r->config.limits.backup_keep;
    atomic_store(&saver->is_cancelled, false);
}

int saver__poll(struct replica *r, struct backup_saver *saver)
{
    struct backup_saver *s = saver;
    int status;

    dkv_assert(s->is_active);
    if (s->job.is_busy)
        return DKV_PENDING;
    status = s->has_run ? s->status : source__pin(r, &s->source, &s->err);
    if (s->has_run || status != DKV_OK) {
        s->is_active = status == DKV_PENDING;
        return status;
    }
    s->folder = saver__folder(r);
    folder__name(&s->folder, &s->source.export.info, s->is_replaced_content, s->name);
    replica__submit(r, ENV_QUEUE_SNAPSHOTS, &s->job, s->copy_path != NULL ? work_on_copy : work,
                    on_worked);
    return DKV_PENDING;
}
