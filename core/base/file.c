#include "base/file.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/error.h"

enum { SYNC_BYTES = 512 << 10, IDLE_SYNC_BYTES = 8 << 20 };

int file_size(struct fs *fs, const char *path, uint64_t *size_out)
{
    struct fs_file *file;
    int status = fs->ops->open(fs, path, FS_READ, &file);

    if (status != DKV_OK)
        return status;
    status = fs->ops->size(file, size_out);
    file_close(file);
    return status;
}

void file_close(struct fs_file *file)
{
    if (file != NULL)
        (void)file->fs->ops->close(file);
}

int file_finish(struct fs_file *file, int status)
{
    int closed = file->fs->ops->close(file);

    return status == DKV_OK ? closed : status;
}

int file_read_exactly(struct fs_file *file, void *to, size_t len, uint64_t offset)
{
    size_t got = 0;
    int status = file->fs->ops->read(file, to, len, offset, &got);

    return status == DKV_OK && got != len ? DKV_ECORRUPT : status;
}

int file_read(struct fs_file *file, uint64_t offset, size_t len, struct buf *to)
{
    size_t got = 0;
    int status = file->fs->ops->read(file, buf_reserve(to, len), len, offset, &got);

    if (status == DKV_OK)
        to->len += got;
    return status;
}

int file_read_path(struct fs *fs, const char *path, uint64_t offset, size_t len, struct buf *to,
                   struct dkv_error *err)
{
    struct fs_file *file;
    int status = fs->ops->open(fs, path, FS_READ | FS_BULK, &file);

    if (status == DKV_OK) {
        status = file_read(file, offset, len, to);
        file_close(file);
    }
    return status == DKV_OK ? DKV_OK
                            : dkv_error_set(err, status, "read %s: %s", path, status_text(status));
}

int file_write(struct fs_file *file, const void *data, size_t len, uint64_t offset)
{
    /* An iovec has no const, but the bytes are only read. */
    union {
        const void *given;
        void *base;
    } bytes = {.given = data};

    return len == 0 ? DKV_OK
                    : file->fs->ops->write(file, &(struct iovec){bytes.base, len}, 1, offset);
}

int file_sync_paced(struct fs_file *file, uint64_t old_size, uint64_t size)
{
    const struct fs_ops *ops = file->fs->ops;
    int status = DKV_ENOTSUP;

    dkv_assert(old_size <= size);
    if (old_size / SYNC_BYTES == size / SYNC_BYTES)
        return DKV_OK;
    if (ops->write_behind != NULL && (old_size / IDLE_SYNC_BYTES == size / IDLE_SYNC_BYTES ||
                                      (ops->defers_sync != NULL && ops->defers_sync(file))))
        status = ops->write_behind(file);
    return status == DKV_ENOTSUP ? ops->sync(file) : status;
}

int file_write_paced(struct fs_file *file, const void *data, size_t len, uint64_t offset,
                     bool is_last)
{
    int status = file_write(file, data, len, offset);

    if (status != DKV_OK)
        return status;
    return is_last ? file->fs->ops->sync(file) : file_sync_paced(file, offset, offset + len);
}

bool file_has_ending(const char *name, const char *ending)
{
    const char *dot = strrchr(name, '.');

    return dot != NULL && strcmp(dot, ending) == 0;
}

static int collect_name(void *ctx, const char *name)
{
    if (strcmp(name, "lost+found") != 0)
        buf_add(ctx, name, strlen(name) + 1);
    return 0;
}

static int sweep_file(struct fs *fs, const char *path, enum file_fate fate, struct dkv_error *err)
{
    int status = fate == FILE_REMOVE ? fs->ops->remove(fs, path) : DKV_OK;

    if (fate == FILE_REPORT)
        return dkv_error_set(err, STATUS_EFOREIGN, "%s", path);
    if (status != DKV_OK && status != DKV_ENOENT)
        return dkv_error_set(err, status, "remove %s: %s", path, status_text(status));
    return DKV_OK;
}

int file_sweep(struct fs *fs, const char *dir, file_fate_fn *fate, const void *ctx,
               struct dkv_error *err)
{
    struct buf names = {0};
    int status = fs->ops->list(fs, dir, collect_name, &names), failure = DKV_OK;

    for (size_t at = 0; at < names.len; at += strlen((const char *)names.data + at) + 1) {
        const char *name = (const char *)names.data + at;
        char path[320];

        (void)snprintf(path, sizeof(path), "%s/%s", dir, name);
        if (sweep_file(fs, path, fate(ctx, name), err) != DKV_OK)
            failure = err->status;
    }
    buf_fini(&names);
    if (status == DKV_OK)
        status = fs->ops->sync_dir(fs, dir);
    if (status != DKV_OK && status != DKV_ENOENT)
        return dkv_error_set(err, status, "%s: %s", dir, status_text(status));
    return failure;
}
