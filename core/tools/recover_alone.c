#include "tools/commands.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/buf_text.h"
#include "base/error.h"
#include "base/exit_codes.h"
#include "base/human.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "base/shell.h"
#include "common/space.h"
#include "os/disk_space.h"
#include "tools/check_recovery.h"

struct survivor {
    const char *path;
    struct datadir *dir;
    struct found_data found;
    struct buf others; /* their names, as text */
    struct buf losses; /* of the storage, as text */
    char history[PATH_MAX];
    bool needs_history_space;
};

/* --- may it? --- */

static int refuse(FILE *to, int exit_code, const char *why)
{
    fprintf(to, "%s\nNothing was changed.\n", why);
    return exit_code;
}

static int read_storage(struct survivor *s, struct dkv_error *err)
{
    struct found_data *f = &s->found;
    bool has_failed = f->snapshots.newest.index < f->log.base_index && f->has_failed_check;

    if (found_storage_read(f, err) != DKV_OK)
        return err->status;
    f->needs_salvage = (f->needs_salvage || has_failed) && f->storage.index != 0;
    return f->needs_salvage ? found_storage_report(f, &s->losses, err) : DKV_OK;
}

/* An earlier start may have set aside intact segments, expecting their entries from a leader. */
static int read_log(struct survivor *s, struct buf *report, struct dkv_error *err)
{
    struct datadir_identity dir = s->found.who.dir;
    struct fs *fs = datadir_fs(s->dir);
    raft_index cut;
    int status;

    dir.alone_term = 1; /* The log is read as the start after the answer will read it. */
    status = found_data_read(fs, s->path, &dir, 0, &s->found, report, err);
    cut = s->found.log.hard.cut_index;
    if (status != DKV_OK || cut != s->found.log.last_index + 1)
        return status;
    wal_recovery_fini(&s->found.log);
    buf_reset(report);
    return found_data_read(fs, s->path, &dir, cut, &s->found, report, err);
}

static int read_data(struct survivor *s, FILE *to)
{
    struct dkv_error err = {0};
    struct buf report = {0};
    int status = read_log(s, &report, &err);

    if (status == DKV_OK)
        status = read_storage(s, &err);
    if (status != DKV_OK)
        fprintf(to, "%s%s\n", buf_to_text(&report), err.text);
    buf_fini(&report);
    if (status == DKV_OK)
        return EXIT_CODE_OK;
    return refuse(
        to, exit_code_of(status),
        "This node cannot go on alone with data that cannot be read.  Use another node that "
        "is left, or put back a copy of this node's own data directory.");
}

static bool needs_nobody(const struct survivor *s)
{
    bool starts_after_gap = found_is_alone(&s->found.who) && !s->found.log.has_lost_base;

    return s->found.members_count == 1 && (s->found.log.skipped[0] == '\0' || starts_after_gap) &&
           s->found.log.hard.cut_index == 0 && s->found.log.holes_count == 0 &&
           !s->found.log.tail_unknown && !s->found.needs_salvage &&
           s->found.storage.index <= s->found.log.last_index;
}

static int check_members(struct survivor *s, FILE *to)
{
    bool is_member = false;

    for (size_t i = 0; i < s->found.members_count; i++) {
        if (s->found.members[i].id == s->found.who.self)
            is_member = true;
        else
            buf_addf(&s->others, "%s%s", s->others.len == 0 ? "" : ", ", s->found.members[i].name);
    }
    buf_add_u8(&s->others, 0);
    if (!is_member)
        return refuse(
            to, EXIT_CODE_DATA,
            "This node was removed from the cluster before its log ends.  Use another node "
            "that is left.");
    if (s->found.log.last_index == 0 && s->found.log.hard.cut_index == 0)
        return refuse(
            to, EXIT_CODE_DATA,
            "This node never had an entry, so there is nothing to go on with.  Use another "
            "node that is left.");
    if (needs_nobody(s))
        return refuse(to, EXIT_CODE_OK,
                      "This node is the only member already.  It needs no other node: start it.\n"
                      "If that fails and this answer stays the same, restore a backup.");
    return EXIT_CODE_OK;
}

/* --- what it means --- */

static void explain_data(const struct survivor *s, FILE *to)
{
    const struct wal_recovery *log = &s->found.log;

    fprintf(to, "this node   its log ends at entry %llu, term %llu\n",
            (unsigned long long)log->last_index,
            (unsigned long long)wal_recovery_term(log, log->last_index));
    if (log->tail_unknown || log->hard.lost_term != 0)
        fprintf(to,
                "            CAREFUL: it lacks entries that it once had.  Another node may have "
                "them.\n");
    if (log->skipped[0] != '\0')
        fprintf(to,
                "            CAREFUL: %s\n            The entries up to there are applied, and the "
                "later ones are kept.\n",
                log->skipped);
    if (log->cut[0] != '\0')
        fprintf(to,
                "            CAREFUL: %s\n            Later writes, which may be to any key, are "
                "lost unless the storage or a\n            snapshot has them.\n",
                log->cut);
    if (s->found.unverified_index != 0)
        fprintf(to,
                "            If the storage has entry %llu, the start also keeps the log after "
                "it.\n",
                (unsigned long long)s->found.unverified_index);
    if (log->holes_count > 0)
        fprintf(to,
                "            CAREFUL: entry %llu is corrupted.  If neither the storage nor a "
                "snapshot has it,\n            it is lost with all entries behind it, which may be "
                "to any key.\n",
                (unsigned long long)log->first_hole);
    if (s->found.snapshots.damaged[0] != '\0')
        fprintf(to, "            CAREFUL: %s\n", s->found.snapshots.damage.text);
    if (s->found.needs_salvage)
        fprintf(
            to,
            "storage     CAREFUL: it has failed a check.  The start sets its file aside in %s,\n"
            "            and applies the log after entry %llu to what is left.\n%.*s",
            s->found.storage.folder, (unsigned long long)s->found.storage.index, (int)s->losses.len,
            s->losses.data);
    else if (log->base_index > s->found.snapshots.newest.index)
        fprintf(
            to,
            "            Only its storage has what was before entry %llu.  If that is lost too, "
            "the start says so.\n",
            (unsigned long long)log->base_index + 1);
}

/* --- space --- */

/* Returns the bytes that the recovery frees of one file. */
typedef uint64_t file_fn(int folder_fd, const char *name, const struct stat *file);

/* A file with a second name keeps its space, so it is left out. */
static uint64_t sum_files(const char *folder, file_fn *visit)
{
    DIR *dir = opendir(folder);
    const struct dirent *entry;
    struct stat file;
    uint64_t bytes = 0;

    if (dir == NULL)
        return 0;
    while ((entry = readdir(dir)) != NULL) {
        if (fstatat(dirfd(dir), entry->d_name, &file, AT_SYMLINK_NOFOLLOW) == 0 &&
            S_ISREG(file.st_mode) && file.st_nlink == 1)
            bytes += visit(dirfd(dir), entry->d_name, &file);
    }
    (void)closedir(dir);
    return bytes;
}

static uint64_t allocated_bytes(int folder_fd, const char *name, const struct stat *file)
{
    (void)folder_fd;
    (void)name;
    return (uint64_t)file->st_blocks * 512;
}

static uint64_t remove_file(int folder_fd, const char *name, const struct stat *file)
{
    return unlinkat(folder_fd, name, 0) == 0 ? allocated_bytes(folder_fd, name, file) : 0;
}

/* A file gives up the space behind its end when it is set aside, and never later. */
static uint64_t reserve_bytes(int folder_fd, const char *name, const struct stat *file)
{
    uint64_t allocated = allocated_bytes(folder_fd, name, file);

    if (strstr(name, "damaged") != NULL)
        return 0;
    return allocated - min_u64(allocated, (uint64_t)file->st_size);
}

static bool is_one_disk(const char *path, const char *other)
{
    struct stat a, b;

    return stat(path, &a) == 0 && stat(other, &b) == 0 && a.st_dev == b.st_dev;
}

/* Returns whether the disk of `path` has so many bytes, once the history is removed. */
static bool explain_disk(struct survivor *s, const char *path, uint64_t bytes, FILE *to)
{
    uint64_t available = disk_space_of(path).available_bytes;
    uint64_t history = is_one_disk(path, s->history) ? sum_files(s->history, allocated_bytes) : 0;
    uint64_t needed = bytes - min_u64(bytes, history);

    s->needs_history_space |= history > 0 && available < bytes && available >= needed;
    fprintf(to, "space       The recovery needs up to %s of free space in %s",
            human_size((double)needed).text, path);
    if (available != UINT64_MAX)
        fprintf(to, ", which has %s", human_size((double)available).text);
    fputs(".\n", to);
    if (available < needed)
        fprintf(to, "            CAREFUL: %s are missing.\n",
                human_size((double)(needed - available)).text);
    return available >= needed;
}

/* Returns false if space is known to be missing. */
static bool explain_space(struct survivor *s, FILE *to)
{
    const struct kv_salvage *storage = &s->found.storage;
    struct space_need need;
    bool fits;

    if (storage->index == 0) {
        fputs(
            "space       The recovery needs free space for several copies of the data, whose size "
            "only\n            a start can tell with this storage.\n",
            to);
        return true;
    }
    need =
        space_estimate(SPACE_SALVAGE, &storage->live, disk_space_of(storage->folder).total_bytes);
    /* The start sets the file aside before it makes the new storage, but after the salvage. */
    if (s->found.needs_salvage)
        need.storage_bytes -=
            min_u64(need.storage_bytes, sum_files(storage->folder, reserve_bytes));
    if (is_one_disk(s->path, storage->folder))
        return explain_disk(s, s->path, need.data_dir_bytes + need.storage_bytes, to);
    fits = explain_disk(s, s->path, need.data_dir_bytes, to);
    return explain_disk(s, storage->folder, need.storage_bytes, to) && fits;
}

/* Returns false if the recovery cannot succeed. Intact data is served even without the restore. */
static bool explain_restore(struct survivor *s, FILE *to)
{
    fputs(
        "history     The history of all keys is deleted: earlier revisions can no longer be read,\n"
        "            watched or undone.\n",
        to);
    if (explain_space(s, to))
        return true;
    if (!s->found.needs_salvage)
        fputs("            Without them the node serves, but may issue the revisions and fencing "
              "tokens of\n            lost writes again.\n",
              to);
    return !s->found.needs_salvage;
}

/* --- the question --- */

static void explain(const struct survivor *s, FILE *to)
{
    const char *name = s->found.who.dir.node_name, *others = (const char *)s->others.data;

    if (s->found.members_count == 1) {
        explain_data(s, to);
        fputs("lost        Acknowledged writes that are in neither this log nor the storage, also "
              "revocations.\n",
              to);
        return;
    }
    fprintf(to,
            "Node %s of cluster %s can go on without the other members: %s.\n\n"
            "when        Only if so many of them are lost permanently that no majority can be "
            "started.\n"
            "            Else start them: nothing is lost then.\n",
            name, s->found.who.dir.cluster_name, others);
    explain_data(s, to);
    char *path = shell_word(s->path);

    fprintf(
        to,
        "which node  Only one can go on: the one that has most.  Stop all nodes that are left, "
        "and run there\n"
        "              dkvd --check-recovery %s\n"
        "            The highest term at the end of the log has most; of those with the same "
        "term, the\n            highest entry.\n"
        "lost        Writes that were acknowledged are lost if this node does not have them.  "
        "Writes that\n            got no answer may be done.\n"
        "revisions   Before it serves, the node restores its own data, so that they do not "
        "fall.\n"
        "never       Never start one of the others again with the data that it has now: %s.\n"
        "            With a majority they are the older cluster, and this one stops serving when "
        "they meet.\n            Move their data directories aside first; then they ask to join "
        "this one.\n",
        path, others);
    free(path);
}

static bool reads_yes(FILE *in)
{
    char line[16];

    if (fgets(line, sizeof(line), in) == NULL)
        return false;
    line[strcspn(line, "\r\n")] = '\0';
    return strcmp(line, "yes") == 0;
}

/* --- the decision --- */

/* The next start carries it out.  The snapshot gets its name last, so that after a crash no start
 * takes it for the whole data of the old cluster. */
static int write_files(struct survivor *s, struct dkv_error *err)
{
    struct fs *fs = datadir_fs(s->dir);
    struct snapshot_file file = {0};
    raft_index cut = s->found.inspection.undone_cut;
    int status;

    if (s->needs_history_space)
        (void)sum_files(s->history, remove_file);
    status = cut != 0 ? wal_undo_cut(fs, cut) : DKV_OK;
    if (status != DKV_OK)
        return dkv_error_set(err, status, "wal: %s", status_text(status));
    if (s->found.needs_salvage) {
        (void)fs->ops->mkdir(fs, SNAPSHOT_DIR);
        (void)fs->ops->remove(fs, SNAPSHOT_SAVE_TMP);
        snapshot__write_note(fs, SNAPSHOT_CORRUPTION_NOTE);
        if (found_storage_save(&s->found, SNAPSHOT_SAVE_TMP, &file, err) != DKV_OK)
            return err->status;
        (void)s->found.storage.plugin.salvage(s->found.storage.folder, 0, NULL, NULL);
    }
    s->found.who.dir.alone_term = s->found.log.hard.term + 1;
    status = datadir_write_identity(fs, &s->found.who.dir);
    if (status != DKV_OK)
        return dkv_error_set(err, status, "file NODE: %s", status_text(status));
    status = file.index != 0 ? snapshot__publish(fs, SNAPSHOT_SAVE_TMP, &file, 0) : DKV_OK;
    return status == DKV_OK ? DKV_OK
                            : dkv_error_set(err, status, SNAPSHOT_DIR ": %s", status_text(status));
}

static int write_down(struct survivor *s, FILE *to)
{
    struct dkv_error err = {0};

    if (write_files(s, &err) != DKV_OK) {
        (void)datadir_fs(s->dir)->ops->remove(datadir_fs(s->dir), SNAPSHOT_SAVE_TMP);
        fprintf(to, "data directory %s: %s\n", s->path, err.text);
        return exit_code_of(err.status);
    }
    fprintf(to,
            "Written down.  Start node %s now, and see that it has what you expect.  Then move the "
            "data\ndirectories of any other nodes aside, start them, and let them join.\n"
            "With an archive, and if the node has your keys, also run: dkvctl archive takeover.\n"
            "Do not do so in a rehearsal.\n",
            s->found.who.dir.node_name);
    return EXIT_CODE_OK;
}

static int decide(struct survivor *s, FILE *in, FILE *to)
{
    int code = EXIT_CODE_OK;

    if (s->found.who.dir.members[0] == '\0')
        return refuse(
            to, EXIT_CODE_DATA,
            "No cluster has this node yet, so there is nothing to go on with.  Use another "
            "node that is left.");
    code = read_data(s, to);
    if (code == EXIT_CODE_OK)
        code = check_members(s, to);
    if (code != EXIT_CODE_OK || needs_nobody(s))
        return code;
    explain(s, to);
    if (!explain_restore(s, to))
        return refuse(to, exit_code_of(DKV_ENOSPC),
                      "\nThere is too little free space.  Grow the file system, or move the data "
                      "directory to a\nlarger one, and run this again.");
    fprintf(to, "\nType yes if node %s shall go on alone: ", s->found.who.dir.node_name);
    (void)fflush(to);
    if (!reads_yes(in))
        return refuse(to, EXIT_CODE_PERMISSION, "\nThe answer was not yes.");
    return write_down(s, to);
}

/* Looks first, because opening makes a directory where there is none. */
static int open_data(struct survivor *s, struct dkv_error *err)
{
    struct datadir_identity *dir = &s->found.who.dir;
    struct fs *fs;
    int status = fs_posix_open(s->path, &fs, err);

    if (status != DKV_OK)
        return status;
    status = datadir_inspect(s->path, fs, dir, err);
    fs->ops->free(fs);
    return status == DKV_OK ? datadir_open(s->path, true, dir, &s->dir, err) : status;
}

int recover_alone(const char *data_dir, FILE *in, FILE *to)
{
    struct survivor *s = xcalloc(1, sizeof(*s));
    struct dkv_error err = {0};
    int code, status;

    s->path = data_dir;
    (void)snprintf(s->history, sizeof(s->history), "%s/history", data_dir);
    status = open_data(s, &err);
    code = status == DKV_OK ? decide(s, in, to) : refuse(to, exit_code_of(status), err.text);
    wal_recovery_fini(&s->found.log);
    datadir_close(&s->dir);
    buf_fini(&s->others);
    buf_fini(&s->losses);
    free(s);
    return code;
}
