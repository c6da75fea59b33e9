/* Decides what becomes of the data that --setup finds.  Only a single node whose complete log shows
 * no write is discarded: the package starts one on every machine. */
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "admission/identity.h"
#include "base/blob.h"
#include "base/mem.h"
#include "datadir/strays.h"
#include "kv/command.h"
#include "kv/txn.h"
#include "setup/internal.h"
#include "setup/setup.h"
#include "wal/inspect.h"

/* FORMAT has this name during the removal, so no node starts on the rest, and a repetition goes on. */
#define DISCARDED "FORMAT.discarded"

enum content { CONTENT_NONE, CONTENT_UNWRITTEN, CONTENT_WRITTEN, CONTENT_MEMBER, CONTENT_UNKNOWN };

static const char *const disposable[] = {
    "NODE",         "IDENTITY", "EXISTS",  "PEERS", "URLS",   "TRANSPORT",
    "wal",          "snap",     "history", "store", "backup", "restore",
    "CERTIFICATES", "ARCHIVE",  "STORAGE", "CLOCK", DISCARDED};

enum { DISPOSABLE_COUNT = sizeof(disposable) / sizeof(disposable[0]) };

static int is_significant(void *ctx, const char *name)
{
    (void)ctx;
    return strcmp(name, "LOCK") != 0 && strcmp(name, "lost+found") != 0 &&
           strncmp(name, DATADIR_SETUP_RECORD, strlen(DATADIR_SETUP_RECORD)) != 0;
}

static int is_worth_keeping(void *ctx, const char *name)
{
    struct fs *fs = ctx;

    if (strcmp(name, "backup") == 0 || strcmp(name, "restore") == 0)
        return fs->ops->list(fs, name, is_significant, NULL) != 0;
    for (size_t i = 0; i < DISPOSABLE_COUNT; i++) {
        if (strcmp(name, disposable[i]) == 0)
            return false;
    }
    return strcmp(name, "FORMAT") != 0 && is_significant(NULL, name);
}

/* A node that serves etcd's API proposes ADVANCE, or empty transactions whose trailers differ. */
static bool is_no_write(void *ctx, const struct raft_entry *entry)
{
    const struct blob *empty_txn = ctx;
    struct kv_command empty, found;

    if (entry->type != RAFT_ENTRY_DATA)
        return true;
    if (kv_command_decode(entry->data, entry->len, &found) != DKV_OK)
        return false;
    if (found.op == KV_OP_ADVANCE)
        return true;
    return kv_command_decode(empty_txn->bytes, empty_txn->len, &empty) == DKV_OK &&
           found.op == empty.op && found.payload.len == empty.payload.len &&
           memcmp(found.payload.data, empty.payload.data, empty.payload.len) == 0;
}

bool setup_is_unwritten(struct fs *fs, const struct identity *who)
{
    struct wal_identity identity = {.node_id = who->self, .incarnation = who->dir.incarnation};
    struct blob *empty_txn;
    bool is_unwritten;

    if (kv_txn_encode(&(struct kv_txn){0}, &empty_txn) != DKV_OK)
        return false;
    memcpy(identity.cluster_id, who->dir.cluster_id, sizeof(identity.cluster_id));
    is_unwritten = wal_check_all(fs, &identity, is_no_write, empty_txn);
    blob_unref(empty_txn);
    return is_unwritten;
}

static enum content classify(struct fs *fs, const char *path, struct identity *who)
{
    if (fs->ops->list(fs, ".", is_significant, NULL) == 0)
        return CONTENT_NONE;
    if (path_exists(path_format("%s/" DISCARDED, path).text) &&
        !path_exists(path_format("%s/FORMAT", path).text))
        return fs->ops->list(fs, ".", is_worth_keeping, fs) == 0 ? CONTENT_UNWRITTEN
                                                                 : CONTENT_UNKNOWN;
    if (datadir_read_identity(fs, &who->dir) != DKV_OK ||
        identity_adopt_members(who, path, NULL) != DKV_OK)
        return CONTENT_UNKNOWN;
    if (who->members_count > 1 || who->dir.has_company)
        return CONTENT_MEMBER;
    if (!setup_is_unwritten(fs, who))
        return CONTENT_WRITTEN;
    return fs->ops->list(fs, ".", is_worth_keeping, fs) == 0 ? CONTENT_UNWRITTEN : CONTENT_UNKNOWN;
}

static enum content inspect(const char *path, struct identity *who)
{
    enum content content;
    struct fs *fs;

    if (fs_posix_open(path, &fs, NULL) != DKV_OK)
        return path_exists(path) ? CONTENT_UNKNOWN : CONTENT_NONE;
    content = classify(fs, path, who);
    fs->ops->free(fs);
    return content;
}

static bool has_same_names(const struct setup *s, const struct datadir_identity *dir)
{
    return strcmp(dir->node_name, s->bundle.node) == 0 &&
           strcmp(dir->cluster_name, s->bundle.cluster) == 0;
}

/* A single node must not keep its data beside founders, who would form a second cluster. */
static bool is_own_data(const struct setup *s, enum content content,
                        const struct datadir_identity *dir)
{
    if (!has_same_names(s, dir) || (s->is_first && !s->cmdline->keep_data))
        return false;
    return !s->has_foreign_conf || content == CONTENT_MEMBER || s->begins_alone;
}

struct kept {
    struct fs *fs;
    struct datadir_strays strays;
};

static int note_if_worth_keeping(void *ctx, const char *name)
{
    struct kept *kept = ctx;

    if (is_worth_keeping(kept->fs, name))
        datadir_strays_add(&kept->strays, name);
    return 0;
}

static int refuse_unknown(const char *path)
{
    struct kept kept = {0};

    if (fs_posix_open(path, &kept.fs, NULL) == DKV_OK) {
        (void)kept.fs->ops->list(kept.fs, ".", note_if_worth_keeping, &kept);
        kept.fs->ops->free(kept.fs);
    }
    return setup__refuse(EXIT_CODE_DATA,
                         "the data directory %s has backups, other files or files that cannot be "
                         "read%s%s. Move them elsewhere, and repeat this command.",
                         path, kept.strays.count > 0 ? ": " : "", kept.strays.text);
}

static int refuse_data(const struct setup *s, const char *path, enum content content,
                       const struct datadir_identity *dir)
{
    if (content == CONTENT_UNKNOWN)
        return refuse_unknown(path);
    if (content == CONTENT_MEMBER && has_same_names(s, dir))
        return setup__refuse(EXIT_CODE_DATA,
                             "%s has the data of a node %s of a cluster %s, but no bundle is "
                             "installed.\nIf %s is for that very cluster, add --keep-data, with "
                             "that node.data_dir in conf.d. Otherwise move the data elsewhere.",
                             path, dir->node_name, dir->cluster_name, s->cmdline->argument);
    return setup__refuse(EXIT_CODE_DATA,
                         "%s has the data of node %s of cluster %s, which %s.\n"
                         "To keep the data, take it into the new cluster with a backup:\n"
                         "  1. While the old node runs: dkvctl snapshot save old.backup\n"
                         "  2. Stop it, and move all that is in %s elsewhere.\n"
                         "  3. Repeat this command, and set up the other nodes.\n"
                         "  4. In the new cluster: dkvctl snapshot restore old.backup",
                         path, dir->node_name, dir->cluster_name,
                         content == CONTENT_MEMBER ? "has other members" : "has been written to",
                         path);
}

static int check_directory(struct setup *s, const char *path)
{
    struct identity *who = xcalloc(1, sizeof(*who));
    enum content content = inspect(path, who);
    bool is_used = strcmp(path, s->data_dir.text) == 0;
    int code = EXIT_CODE_OK;

    s->takes_over = false;
    if (content != CONTENT_NONE && !(is_used && is_own_data(s, content, &who->dir))) {
        if (content == CONTENT_UNWRITTEN)
            s->takes_over = is_used;
        else
            code = refuse_data(s, path, content, &who->dir);
    }
    free(who);
    return code;
}

/* The configuration that is replaced may have its data elsewhere, which would be left behind. */
static int check_previous_directory(struct setup *s)
{
    struct conf *conf = setup__load_conf(setup__path(s, BUNDLE_CONF).text, NULL, 0);
    const char *path = conf_settings(conf)->node.data_dir;
    size_t root_len = strlen(s->root.text);
    int code = EXIT_CODE_OK;

    if (path != NULL && strcmp(path, s->data_dir.text) != 0 &&
        strncmp(path, s->root.text, root_len) == 0 && path[root_len] == '/')
        code = check_directory(s, path);
    conf_free(&conf);
    return code;
}

int setup__check_data(struct setup *s)
{
    int code = s->has_foreign_conf ? check_previous_directory(s) : EXIT_CODE_OK;

    return code == EXIT_CODE_OK ? check_directory(s, s->data_dir.text) : code;
}

static int remove_entry(const char *path, const struct stat *facts, int type, struct FTW *walk)
{
    (void)facts;
    (void)type;
    (void)walk;
    return remove(path);
}

static int discard(const char *directory, struct dkv_error *err)
{
    struct path path = path_format("%s/FORMAT", directory);
    int status = DKV_OK;

    if (path_exists(path.text))
        status = files_rename(path.text, path_format("%s/" DISCARDED, directory).text, err);
    for (size_t i = 0; i < DISPOSABLE_COUNT && status == DKV_OK; i++) {
        path = path_format("%s/%s", directory, disposable[i]);
        if (path_exists(path.text) &&
            nftw(path.text, remove_entry, 8, FTW_DEPTH | FTW_PHYS | FTW_MOUNT) != 0)
            status = files_fail(err, "remove", path.text);
    }
    if (status == DKV_OK)
        printf("Took over from the single node in %s, which was never written to.\n", directory);
    return status;
}

/* A write may have arrived since the first check. */
static int discard_if_stopped(struct setup *s)
{
    struct path path = path_format("%s/LOCK", s->data_dir.text);
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    int code, fd = open(path.text, O_RDWR | O_CLOEXEC | O_NOFOLLOW);

    if (fd < 0 && errno != ENOENT)
        return setup__report(s, files_fail(&s->err, "open", path.text));
    if (fd < 0 || fcntl(fd, F_OFD_SETLK, &lock) == 0)
        code = check_directory(s, s->data_dir.text);
    else if (errno == EAGAIN || errno == EACCES)
        code =
            setup__refuse(EXIT_CODE_UNAVAILABLE,
                          "a dkvd runs on %s; stop it, and repeat this command", s->data_dir.text);
    else
        code =
            setup__refuse(EXIT_CODE_UNAVAILABLE, "cannot lock %s: %s", path.text, strerror(errno));
    if (code == EXIT_CODE_OK && s->takes_over)
        code = setup__report(s, discard(s->data_dir.text, &s->err));
    if (fd >= 0)
        close(fd);
    return code;
}

int setup__take_over(struct setup *s)
{
    int code = s->has_systemd ? setup__systemctl("stop") : EXIT_CODE_OK;

    if (code == EXIT_CODE_OK)
        code = discard_if_stopped(s);
    if (code == EXIT_CODE_DATA && s->has_systemd)
        (void)setup__systemctl("start");
    return code;
}
