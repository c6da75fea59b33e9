/* Backup files in the data directory, for other rooms. */
#include "replica/backup/state.h"

#include "base/error.h"

void backup__begin_copy(struct replica *r, const char *path)
{
    saver__begin(r, &r->backup->copier, false);
    r->backup->copier.copy_path = path;
}

int backup__poll_copy(struct replica *r, struct backup_copy *copy_out, struct dkv_error *err)
{
    struct backup_saver *s = &r->backup->copier;
    int status = saver__poll(r, s);

    if (status == DKV_OK)
        *copy_out = (struct backup_copy){s->source.export.state, s->source.time_us, s->bytes};
    else if (status != DKV_PENDING)
        *err = s->err;
    return status;
}

bool backup__cancel_copy(struct replica *r)
{
    struct backup_saver *s = &r->backup->copier;

    atomic_store(&s->is_cancelled, true);
    return !s->is_active || saver__poll(r, s) != DKV_PENDING;
}

int backup__read_file(const struct replica *r, const char *path, uint64_t offset, size_t len,
                      struct buf *to, struct dkv_error *err)
{
    struct fs *fs = r->env->fs;
    struct fs_file *file;
    size_t got = 0;
    int status = fs->ops->open(fs, path, FS_READ | FS_BULK, &file);

    if (status == DKV_OK) {
        status = fs->ops->read(file, buf_reserve(to, len), len, offset, &got);
        (void)fs->ops->close(file);
    }
    if (status != DKV_OK)
        return dkv_error_set(err, status, "read %s: %s", path, status_text(status));
    to->len += got;
    return DKV_OK;
}
