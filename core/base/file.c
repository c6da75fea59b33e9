#include "base/file.h"

#include "base/assert.h"
#include "base/error.h"

enum { SYNC_BYTES = 512 << 10 };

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
    dkv_assert(old_size <= size);
    return old_size / SYNC_BYTES == size / SYNC_BYTES ? DKV_OK : file->fs->ops->sync(file);
}

int file_write_paced(struct fs_file *file, const void *data, size_t len, uint64_t offset,
                     bool is_last)
{
    int status = file_write(file, data, len, offset);

    if (status != DKV_OK)
        return status;
    return is_last ? file->fs->ops->sync(file) : file_sync_paced(file, offset, offset + len);
}
