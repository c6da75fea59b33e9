/* Reads, writes and closes files, on any struct fs. All calls block (base/fs.h). */
#ifndef BASE_FILE_H
#define BASE_FILE_H

#include "base/buf.h"
#include "base/fs.h"

int file_size(struct fs *fs, const char *path, uint64_t *size_out);

/* Ignores errors, so it is for a file that was only read, or is given up. NULL is fine. */
void file_close(struct fs_file *file);
/* Closes a file that was written. Returns `status`, or if that is DKV_OK the result of the close. */
int file_finish(struct fs_file *file, int status);

/* DKV_ECORRUPT: the file ends before. */
int file_read_exactly(struct fs_file *file, void *to, size_t len, uint64_t offset);
/* Both append `len` bytes to `to`, or fewer at the end of the file. */
int file_read(struct fs_file *file, uint64_t offset, size_t len, struct buf *to);
int file_read_path(struct fs *fs, const char *path, uint64_t offset, size_t len, struct buf *to,
                   struct dkv_error *err);

int file_write(struct fs_file *file, const void *data, size_t len, uint64_t offset);

/* One sync of a large file would hold up those of the log, so such a file is synced as it grows.
 * This syncs if the growth from one size to the other has passed a multiple of 512 KiB. While the
 * log is idle it only starts the writing there, and syncs every 8 MiB. Slow syncs are spaced out,
 * so that they take a tenth of the time. */
int file_sync_paced(struct fs_file *file, uint64_t old_size, uint64_t size);
/* Appends at `offset`, which is the file's size, and syncs likewise. The last chunk always syncs. */
int file_write_paced(struct fs_file *file, const void *data, size_t len, uint64_t offset,
                     bool is_last);

bool file_has_ending(const char *name, const char *ending);

enum file_fate { FILE_KEEP, FILE_REMOVE, FILE_REPORT };
typedef enum file_fate file_fate_fn(const void *ctx, const char *name);

/* Durably removes files of a directory, which need not exist. It fails, and names the file, if one
 * cannot be removed, and with STATUS_EFOREIGN for one that is to be reported. */
int file_sweep(struct fs *fs, const char *dir, file_fate_fn *fate, const void *ctx,
               struct dkv_error *err);

#endif
