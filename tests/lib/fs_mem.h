/* A directory in memory that loses what was not synced.
 *
 * Every change is an op that pends until sync() of its file or sync_dir() of its folder; a crash
 * decides which pending ops reached the disk, for writes by the sector of 512 bytes.  New names
 * pend too, also those of synced files.  After a sync that failed the cache has what the disk will
 * never get, as on Linux, until the file is opened with FS_DIRECT.  Ops that change something are
 * counted, so that a test can fail or cut the power at each of them in turn.  One thread. */
#ifndef TESTS_FS_MEM_H
#define TESTS_FS_MEM_H

#include "base/fs.h"

enum fs_mem_crash_mode {
    FS_MEM_LOSE_ALL,
    FS_MEM_KEEP_ALL,    /* as a killed process: what was not synced pends still */
    FS_MEM_KEEP_PREFIX, /* of the ops; the next one is torn */
    FS_MEM_KEEP_SOME,   /* any sectors; names in order */
    FS_MEM_TEAR,        /* as before, and lost sectors may read as zeros or garbage */
    FS_MEM_CRASH_MODES
};

/* What changes something. */
enum fs_mem_op {
    FS_MEM_CREATE,
    FS_MEM_WRITE,
    FS_MEM_SYNC,
    FS_MEM_SYNC_RANGE, /* of write_sync */
    FS_MEM_SIZE,
    FS_MEM_RENAME,
    FS_MEM_LINK,
    FS_MEM_REMOVE,
    FS_MEM_MKDIR,
    FS_MEM_SYNC_DIR,
    FS_MEM_OPS
};

/* Gives an empty one, freed by ops->free. */
struct fs *fs_mem_new(void);
/* Gives what there would be after a power cut now; the argument stays as it is.  Close all
 * files of fs before freeing it. */
struct fs *fs_mem_crash(const struct fs *fs, enum fs_mem_crash_mode mode, uint64_t seed);

/* Called before each op that changes something; what fs is then may be looked at and copied. */
typedef void fs_mem_watch_fn(void *ctx, const struct fs *fs, enum fs_mem_op op);
void fs_mem_watch(struct fs *fs, fs_mem_watch_fn *watch, void *ctx); /* NULL: nobody */

/* From now on syncs of this kind do nothing and say that all is well: a test must see that. */
void fs_mem_forget(struct fs *fs, enum fs_mem_op op);

uint64_t fs_mem_ops(const struct fs *fs); /* changing ops so far */
uint64_t fs_mem_syncs(const struct fs *fs);
unsigned fs_mem_open_files(const struct fs *fs);
uint64_t fs_mem_bytes_read(const struct fs *fs);
/* Op number nth (from 1, counted from now) fails with this status and changes nothing; 0 = none. */
void fs_mem_fail_at(struct fs *fs, uint64_t nth, int status);
bool fs_mem_has_failed(const struct fs *fs); /* that op has come */
/* Op number nth and all later ones, of any kind, fail with DKV_EIO and change nothing. */
void fs_mem_power_off_at(struct fs *fs, uint64_t nth);
bool fs_mem_is_off(const struct fs *fs); /* that point has come */
/* Reads of the file that touch these bytes give DKV_EIO from now on. */
void fs_mem_make_unreadable(struct fs *fs, const char *path, uint64_t offset, uint64_t len);
/* These bits of a byte change, in the cache and on the disk: no power cut takes that back. */
void fs_mem_rot(struct fs *fs, const char *path, size_t offset, uint8_t bits);
/* Growing files beyond this many bytes in all gives DKV_ENOSPC. */
void fs_mem_set_capacity(struct fs *fs, uint64_t bytes);
/* Creations, renames and links give DKV_ENOSPC, as when a directory needs a block on a full disk. */
void fs_mem_refuse_names(struct fs *fs, bool refuses);
uint64_t fs_mem_used(const struct fs *fs); /* by all files */
/* Reads what a power cut would leave at least.  False: the name or the length is not synced. */
bool fs_mem_read_synced(const struct fs *fs, const char *path, size_t offset, void *to, size_t len);
/* The bytes of a file, borrowed until it grows or fs is freed; NULL if there is no such file.
 * What a test changes there is read at once, and taken back by fs_mem_crash. */
uint8_t *fs_mem_bytes(struct fs *fs, const char *path, size_t *len_out);

#endif
