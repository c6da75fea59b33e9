#include "datadir/removal.h"

#include <errno.h>
#include <ftw.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/file.h"
#include "base/hex.h"
#include "datadir/internal.h"

#define FILE_NAME  "REJOIN"
#define UNFINISHED REMOVAL_FOLDER ".tmp"

/* The nftw() of musl skips what lies deeper than OPEN_FOLDERS_MAX. */
enum { TEXT_SIZE = 80, ID_DIGITS = 32, OPEN_FOLDERS_MAX = 32, STAT_BLOCK_BYTES = 512 };

/* --- the mark --- */

static void format(const struct removal_mark *mark, char text_out[TEXT_SIZE])
{
    (void)hex_format(mark->cluster_id, sizeof(mark->cluster_id), text_out);
    (void)snprintf(text_out + ID_DIGITS, TEXT_SIZE - ID_DIGITS, " %016" PRIx64 " %" PRIu64 "\n",
                   mark->incarnation, mark->time_s);
}

static bool contradicts_node(struct fs *fs, const struct removal_mark *mark)
{
    struct datadir_identity node;

    return datadir_read_identity(fs, &node) == DKV_OK &&
           (datadir__is_corrupted_copy(&mark->incarnation, &node.incarnation, sizeof(uint64_t)) ||
            datadir__is_corrupted_copy(mark->cluster_id, node.cluster_id, sizeof(node.cluster_id)));
}

int removal_mark_read(struct fs *fs, struct removal_mark *mark_out)
{
    char text[TEXT_SIZE], again[TEXT_SIZE], *rest;
    int status = datadir__read_text(fs, FILE_NAME, text, sizeof(text));

    *mark_out = (struct removal_mark){0};
    if (status != DKV_OK)
        return status == DKV_ENOENT ? DKV_OK : status;
    if (!hex_parse(text, sizeof(mark_out->cluster_id), mark_out->cluster_id))
        return DKV_ECORRUPT;
    mark_out->incarnation = strtoull(text + ID_DIGITS, &rest, 16);
    mark_out->time_s = strtoull(rest, NULL, 10);
    format(mark_out, again);
    return strcmp(text, again) == 0 && !contradicts_node(fs, mark_out) ? DKV_OK : DKV_ECORRUPT;
}

static enum file_fate fate_of_spare(const void *ctx, const char *name)
{
    (void)ctx;
    return file_has_ending(name, ".spare") || file_has_ending(name, ".old") ? FILE_REMOVE
                                                                            : FILE_KEEP;
}

/* The log will not grow again, so its spare segments give a full disk the space to join. */
int removal_mark_write(struct fs *fs, const struct removal_mark *mark)
{
    char text[TEXT_SIZE];
    int status = file_sweep(fs, "wal", fate_of_spare, NULL, &(struct dkv_error){0});

    format(mark, text);
    return status == DKV_OK ? datadir__write_text(fs, FILE_NAME, text) : status;
}

int removal_mark_clear(struct fs *fs)
{
    int status = fs->ops->remove(fs, FILE_NAME);

    return status == DKV_OK ? fs->ops->sync_dir(fs, ".") : status;
}

/* A clock that was set back must not prolong the wait. */
bool removal_is_recent(const char *data_dir, uint64_t now_s)
{
    struct removal_mark mark;
    struct fs *fs;
    int status = fs_posix_open(data_dir, &fs, &(struct dkv_error){0});

    if (status != DKV_OK)
        return false;
    status = removal_mark_read(fs, &mark);
    fs->ops->free(fs);
    return status == DKV_OK && mark.time_s != 0 && now_s >= mark.time_s &&
           now_s - mark.time_s < REMOVAL_DELAY_S;
}

/* --- the copy --- */

/* nftw passes no context. */
static _Thread_local uint64_t counted_bytes;

static int count_entry(const char *path, const struct stat *st, int type, struct FTW *walk)
{
    (void)path;
    (void)walk;
    if (type == FTW_F)
        counted_bytes += (uint64_t)st->st_blocks * STAT_BLOCK_BYTES;
    return 0;
}

uint64_t removal_tree_bytes(const char *path)
{
    counted_bytes = 0;
    (void)nftw(path, count_entry, OPEN_FOLDERS_MAX, FTW_PHYS);
    return counted_bytes;
}

uint64_t removal_copy_bytes(const struct datadir *dir)
{
    char path[PATH_MAX];
    int len = snprintf(path, sizeof(path), "%s/" REMOVAL_FOLDER, datadir_path(dir));

    return len < PATH_MAX ? removal_tree_bytes(path) : 0;
}

static int delete_entry(const char *path, const struct stat *st, int type, struct FTW *walk)
{
    (void)st;
    (void)type;
    (void)walk;
    return remove(path) == 0 || errno == ENOENT ? 0 : -1;
}

int removal_delete_tree(const char *path)
{
    if (nftw(path, delete_entry, OPEN_FOLDERS_MAX, FTW_DEPTH | FTW_PHYS) != 0)
        return status_from_errno(errno);
    return DKV_OK;
}

int removal_delete_copy(struct datadir *dir)
{
    char path[PATH_MAX];
    int status;

    if (snprintf(path, sizeof(path), "%s/" REMOVAL_FOLDER, datadir_path(dir)) >= PATH_MAX)
        return DKV_ETOOBIG;
    /* What a crash leaves of the copy must not pass for a data directory. */
    (void)datadir_fs(dir)->ops->remove(datadir_fs(dir), REMOVAL_FOLDER "/FORMAT");
    status = removal_delete_tree(path);
    if (status != DKV_OK)
        return status == DKV_ENOENT ? DKV_OK : status;
    return datadir_fs(dir)->ops->sync_dir(datadir_fs(dir), ".");
}

static int copy_text(struct fs *fs, const char *from, const char *to)
{
    char text[2 * DATADIR_MEMBERS_TEXT_MAX];
    int status = datadir__read_text(fs, from, text, sizeof(text));

    return status == DKV_OK ? datadir__write_text(fs, to, text) : status;
}

/* Backups, revocations and the operator's files stay. The copy is a data directory of its own. */
static int move_data(struct fs *fs)
{
    static const char *const names[] = {"wal",   "snap",     "store",   "history", "restore",
                                        "PEERS", "IDENTITY", "ARCHIVE", "URLS",    "STORAGE"};
    int status = fs->ops->mkdir(fs, UNFINISHED);

    if (status == DKV_OK)
        status = copy_text(fs, "NODE", UNFINISHED "/NODE");
    if (status == DKV_OK)
        status = copy_text(fs, "FORMAT", UNFINISHED "/FORMAT");
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]) && status == DKV_OK; i++) {
        char to[TEXT_SIZE];

        (void)snprintf(to, sizeof(to), UNFINISHED "/%s", names[i]);
        status = fs->ops->rename(fs, names[i], to);
        status = status == DKV_ENOENT ? DKV_OK : status;
    }
    if (status == DKV_OK)
        status = fs->ops->sync_dir(fs, UNFINISHED);
    return status == DKV_OK ? fs->ops->sync_dir(fs, ".") : status;
}

/* The new incarnation in NODE tells a later start that the move is complete. */
int removal_set_aside(struct datadir *dir, const struct removal_mark *mark, uint64_t incarnation,
                      struct datadir_identity *identity)
{
    struct fs *fs = datadir_fs(dir);
    int status;

    dkv_assert(mark->incarnation != 0);
    if (identity->incarnation == mark->incarnation) {
        status = removal_delete_copy(dir);
        if (status == DKV_OK)
            status = move_data(fs);
        if (status != DKV_OK)
            return status;
        identity->incarnation = incarnation;
        status = datadir_forget_cluster(dir, identity);
        if (status != DKV_OK)
            return status;
    }
    status = fs->ops->rename(fs, UNFINISHED, REMOVAL_FOLDER);
    return status == DKV_OK || status == DKV_ENOENT ? fs->ops->sync_dir(fs, ".") : status;
}
