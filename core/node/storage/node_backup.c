/* The daemon's side of replica/backup/host.h. It uses only what stays fixed while the node runs, and
 * had_empty_backup_dir. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "access/users.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/mem.h"
#include "common/denied.h"
#include "datadir/mount.h"
#include "node/node_private.h"
#include "node/storage/backup_marker.h"
#include "node/storage/restore_room.h"
#include "history/files.h"
#include "os/disk_space.h"
#include "replica/backup/folder.h"

enum { MIB = 1 << 20, LOG_RESERVE_BYTES = 256 * MIB, RESERVE_SHARE = 4 };

static uint64_t wall_clock_us(void *ctx)
{
    (void)ctx;
    return (uint64_t)clock_wall_us();
}

char *node__backup_dir(const struct settings *settings)
{
    struct buf path = {0};

    if (settings->backup.dir[0] != '\0')
        return xstrdup(settings->backup.dir);
    buf_addf(&path, "%s/" BACKUP_DEFAULT_DIR, settings->node.data_dir);
    buf_add_u8(&path, 0);
    return (char *)path.data;
}

/* It is opened by its path for each use, because a volume may be mounted there, or unmounted, at any
 * time.  One thread at a time calls this. */
static int open_dir(void *ctx, struct fs **fs_out, uint64_t *id_out, struct dkv_error *err)
{
    struct node *n = ctx;
    const char *path = n->backup_dir, *data_dir = n->settings->node.data_dir;
    bool has_files = mount_has_files(path);
    /* A new volume at the parent will do, wherever the last one was mounted. */
    bool is_new_volume = access(path, F_OK) != 0 && mount_is_at(mount_parent_of(path).text);
    /* An empty directory is not remembered, and may have vanished with its volume. */
    bool may_create = !n->had_empty_backup_dir || is_new_volume;
    struct stat facts;

    if (!has_files && !is_new_volume &&
        (mount_place_is_lost(data_dir, path, err) || mount_is_in_fstab_only(path, err))) {
        n->had_empty_backup_dir = false;
        err->status = DKV_EIO;
        return dkv_error_wrap(err, "backup.dir");
    }
    mount_make_place(data_dir, path);
    if ((may_create && mkdir(path, 0700) != 0 && errno != EEXIST) ||
        access(path, W_OK | X_OK) != 0 || stat(path, &facts) != 0)
        return dkv_error_set(err, DKV_EIO, "backup.dir %s: %s", path,
                             errno == ENOENT ? "No such file or directory; mount or create it"
                                             : denied_explain(path, W_OK | X_OK, errno).text);
    n->had_empty_backup_dir = !has_files;
    if (n->datadir != NULL && is_new_volume)
        mount_forget_place(datadir_fs(n->datadir), path);
    if (n->datadir != NULL && (has_files || is_new_volume))
        mount_note_place(datadir_fs(n->datadir), data_dir, path);
    *id_out = (uint64_t)facts.st_dev << 32 ^ (uint64_t)facts.st_ino;
    return fs_posix_open(path, fs_out, err);
}

/* The folder that the storage's options name, behind any decorator. */
const char *node__storage_dir(const struct node *n)
{
    const struct conf_folder *folder;

    for (size_t i = 0; (folder = conf_folder_at(n->conf, i)) != NULL; i++) {
        if (strcmp(folder->section->kind, "storage") == 0)
            return folder->entry->items[0].text;
    }
    return n->store_dir[0] != '\0' ? n->store_dir : n->settings->node.data_dir;
}

static int check_room(void *ctx, const struct kv_footprint *content, uint64_t unwritten_bytes,
                      struct dkv_error *err)
{
    const struct node *n = ctx;
    struct restore_room room = {.store = n->store, .data_dir = n->settings->node.data_dir};

    if (n->is_storage_away)
        return DKV_OK;
    room.storage_dir = node__storage_dir(n);
    if (n->history_disk != NULL)
        room.history_bytes = history_get_reach(n->history).disk_bytes;
    /* The history must outlast a backup whose rest is cut or does not fit. */
    room.history = content->is_partial ? NULL : n->history_disk;
    return restore_room_check(&room, content, unwritten_bytes, err);
}

static bool share_a_disk(const char *path, const char *other_path)
{
    struct stat one, other;

    return stat(path, &one) == 0 && stat(other_path, &other) == 0 && one.st_dev == other.st_dev;
}

static bool needs_disk_of(const struct node *n, const char *dir)
{
    char log_dir[PATH_MAX];

    (void)snprintf(log_dir, sizeof(log_dir), "%s/wal", n->settings->node.data_dir);
    return share_a_disk(dir, log_dir) || share_a_disk(dir, n->settings->node.data_dir) ||
           share_a_disk(dir, node__storage_dir(n));
}

/* Compacting the log may take a snapshot, which is about as large as the backup.  A base is soon
 * removed, and must fit into what scheduled backups leave. */
static uint64_t reserve_for(enum backup_place place, uint64_t file_bytes, uint64_t disk_bytes)
{
    bool is_base = place == BACKUP_IN_DATA_DIR;
    uint64_t reserve = LOG_RESERVE_BYTES + (is_base ? 0 : file_bytes);

    if (reserve > disk_bytes / RESERVE_SHARE)
        reserve = disk_bytes / RESERVE_SHARE;
    return is_base ? reserve / 2 : reserve;
}

static int check_growth(void *ctx, enum backup_place place, uint64_t bytes, uint64_t more_bytes,
                        struct dkv_error *err)
{
    const struct node *n = ctx;
    const char *dir = place == BACKUP_IN_DATA_DIR ? n->settings->node.data_dir : n->backup_dir;
    struct disk_space disk;
    uint64_t reserve;

    if (!needs_disk_of(n, dir))
        return DKV_OK;
    disk = disk_space_of(dir);
    reserve = reserve_for(place, bytes + more_bytes, disk.total_bytes);
    if (disk.available_bytes >= reserve + more_bytes)
        return DKV_OK;
    return dkv_error_set(err, DKV_ENOSPC, "no space: %llu MiB must stay free for the log; %s",
                         (unsigned long long)(reserve / MIB),
                         place == BACKUP_IN_DATA_DIR
                             ? "free some space on the disk of the leader's data directory"
                             : "remove old backups, or put backup.dir on another disk");
}

/* An archive has later data than any backup, and a check of its own. */
static bool is_guarded_by_dir(const struct settings *s)
{
    return s->backup.dir[0] != '\0' && !s->archive.is_on;
}

/* With archive.restore = no, it finds one only if that setting is a leftover. */
static bool find_scheduled(const struct node *n, struct backup_entry *latest_out,
                           char pass_over_out[ARCHIVE_PASS_OVER_DIGITS + 1])
{
    const struct settings *s = n->settings;
    const struct archive_marking marking = node__marking(n);
    struct backup_folder folder = {.dir = "."};
    bool is_found;

    pass_over_out[0] = '\0';
    if (!is_guarded_by_dir(s) ||
        fs_posix_open(s->backup.dir, &folder.fs, &(struct dkv_error){0}) != DKV_OK)
        return false;
    folder__set_prefix(&folder, s->cluster.name, s->node.name);
    is_found = folder__find_latest_of_any(&folder, latest_out) &&
               (!marking.is_no || backup_shows_leftover(&folder, &marking, pass_over_out));
    folder.fs->ops->free(folder.fs);
    return is_found;
}

bool node__has_scheduled_backups(const struct node *n,
                                 char pass_over_out[ARCHIVE_PASS_OVER_DIGITS + 1])
{
    return find_scheduled(n, &(struct backup_entry){0}, pass_over_out);
}

static int update_marker(void *ctx, const struct cluster_identity *identity)
{
    const struct node *n = ctx;
    const struct settings *s = n->settings;
    struct archive_marking marking = node__marking(n);
    struct backup_folder folder = {.dir = "."};
    int status = open_dir(ctx, &folder.fs, &folder.dir_id, &(struct dkv_error){0});

    if (status != DKV_OK)
        return status;
    folder__set_prefix(&folder, s->cluster.name, s->node.name);
    archive_marker_set_identity(&marking.own, identity);
    /* A directory that gets no scheduled backups has nothing to protect, and stays empty. */
    if (s->backup.interval_us == 0 &&
        !folder__find_latest_of_any(&folder, &(struct backup_entry){0}))
        marking.is_no = false;
    status = backup_update_markers(&folder, &marking);
    folder.fs->ops->free(folder.fs);
    return status;
}

/* A forgotten backup.restore_from would drop all that was saved since it was last used.  The restore
 * explains a file without a head. */
static int check_is_latest(const struct node *n, const struct buf *start, struct dkv_error *err)
{
    struct kv_backup_info info;
    struct backup_entry latest;
    char pass_over[ARCHIVE_PASS_OVER_DIGITS + 1];

    if (kv_backup_read_head((struct dkv_slice){start->data, start->len}, &info,
                            &(struct dkv_error){0}) != DKV_OK ||
        !find_scheduled(n, &latest, pass_over) || latest.time_s < info.time_s ||
        latest.revision <= info.revision)
        return DKV_OK;
    if (pass_over[0] != '\0')
        return dkv_error_set(err, BACKUP_EREFUSED,
                             "archive.restore = no is left over; to step back again, add "
                             "archive.pass_over = %s; or else remove it, and name the newer "
                             "%.110s in backup.restore_from",
                             pass_over, latest.name);
    return dkv_error_set(err, BACKUP_EREFUSED,
                         "backup.dir has a newer one, %.110s; restart the nodes with that in "
                         "backup.restore_from, or to step back, with archive.restore = no",
                         latest.name);
}

/* The file may be replaced between two pieces, which its checksums then show. */
static int read_founding(void *ctx, uint64_t offset, size_t len, struct buf *to,
                         struct dkv_error *err)
{
    const struct node *n = ctx;
    int fd = open(n->settings->backup.restore_from, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    int error = fd < 0 ? errno : 0;

    for (size_t done = 0; error == 0 && done < len;) {
        ssize_t got = pread(fd, buf_reserve(to, len - done), len - done, (off_t)(offset + done));

        if (got == 0)
            break;
        if (got > 0) {
            to->len += (size_t)got;
            done += (size_t)got;
        } else if (errno != EINTR) {
            error = errno;
        }
    }
    if (fd >= 0)
        (void)close(fd);
    if (error != 0)
        return dkv_error_set(err, DKV_EIO, "backup.restore_from cannot be read: %s",
                             strerror(error));
    return offset == 0 ? check_is_latest(n, to, err) : DKV_OK;
}

static bool demands_login(struct dkv_slice tokens)
{
    struct access_table *table = NULL;
    bool demands = access_table_new(tokens, 0, &table, &(struct dkv_error){0}) != DKV_OK ||
                   access_table_users(table)->is_enabled;

    access_table_unref(table);
    return demands;
}

struct backup_host node__backup_host(struct node *n)
{
    const struct settings_backup *backup = &n->settings->backup;

    return (struct backup_host){
        .ctx = n,
        .wall_clock_us = wall_clock_us,
        .open_dir = backup->dir[0] != '\0' ? open_dir : NULL,
        .check_room = check_room,
        .check_growth = check_growth,
        .read_founding = backup->restore_from[0] != '\0' ? read_founding : NULL,
        .update_marker = is_guarded_by_dir(n->settings) && !n->settings->dev ? update_marker : NULL,
        .demands_login = demands_login,
        .founding_name = backup->restore_from[0] != '\0' ? backup->restore_from : "backup.dir",
        .restores_survivor = true};
}
