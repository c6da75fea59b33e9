#include "cli/export/tree.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/assert.h"
#include "cli/fields.h"

/* Beyond this, one sync of the file system is faster, although it waits for other programs' data. */
enum { SINGLE_SYNCS_MAX = 100 };

struct walk {
    /* It gets a folder after the folder's entries. */
    bool (*visit)(struct walk *walk, int parent, const char *name, mode_t mode);
    const struct manifest *manifest;
    struct buf path; /* of the present entry; that of a folder ends with a slash */
    dev_t device;
    unsigned depth;
};

int tree_open(int parent, const char *name)
{
    return openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
}

int tree_open_entry(int parent, const char *name)
{
    return openat(parent, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
}

bool tree_make(int parent, const char *name, mode_t mode)
{
    mode_t mask = umask(0);
    bool is_made;

    umask(mask & ~(mode_t)S_IRWXU);
    is_made = mkdirat(parent, name, mode) == 0;
    umask(mask);
    return is_made;
}

/* A bind mount may have the device of its parent.  Linux never renames ".", but first refuses to
 * cross a mount. */
static bool is_mount_point(int parent, const char *name)
{
    char inside[NAME_MAX + sizeof("/.")];

    (void)snprintf(inside, sizeof(inside), "%s/.", name);
    return renameat(parent, ".", parent, inside) != 0 && errno == EXDEV;
}

bool tree_each(int directory, bool (*visit)(void *context, const char *name), void *context)
{
    int fd = tree_open(directory, "."), error;
    DIR *folder = fd < 0 ? NULL : fdopendir(fd);
    const struct dirent *entry;

    if (folder == NULL) {
        if (fd >= 0)
            close(fd);
        return false;
    }
    do {
        errno = 0;
        entry = readdir(folder);
    } while (entry != NULL && (text_is(entry->d_name, ".") || text_is(entry->d_name, "..") ||
                               visit(context, entry->d_name)));
    error = errno;
    closedir(folder);
    errno = error;
    return entry == NULL && error == 0;
}

static bool walk_folder(struct walk *walk, int parent, const char *name);

static bool walk_entry(struct walk *walk, int parent, const char *name)
{
    struct stat facts;

    buf_add_text(&walk->path, name);
    if (fstatat(parent, name, &facts, AT_SYMLINK_NOFOLLOW) != 0)
        return false;
    if (S_ISDIR(facts.st_mode)) {
        buf_add_u8(&walk->path, '/');
        /* No export has made such a folder. */
        if (facts.st_dev != walk->device || is_mount_point(parent, name) ||
            walk->depth > TREE_DEPTH_MAX) {
            errno = EEXIST;
            return false;
        }
        if (!walk_folder(walk, parent, name))
            return false;
    }
    return walk->visit(walk, parent, name, facts.st_mode);
}

/* The entries of one folder of a walk. */
struct level {
    struct walk *walk;
    int fd;
    size_t path_len;
};

static bool walk_child(void *context, const char *name)
{
    const struct level *level = context;

    level->walk->path.len = level->path_len;
    return walk_entry(level->walk, level->fd, name);
}

static bool walk_folder(struct walk *walk, int parent, const char *name)
{
    struct level level = {.walk = walk, .fd = tree_open(parent, name), .path_len = walk->path.len};
    int error;

    if (level.fd < 0)
        return false;
    walk->depth++;
    error = tree_each(level.fd, walk_child, &level) ? 0 : errno;
    walk->depth--;
    close(level.fd);
    if (error == 0)
        walk->path.len = level.path_len;
    errno = error;
    return error == 0;
}

/* `path_out`, unless it is NULL, gets the entry at which the walk has failed. */
static bool walk_tree(struct walk walk, int parent, const char *name, struct buf *path_out)
{
    struct stat facts;
    int error;

    if (fstatat(parent, name, &facts, AT_SYMLINK_NOFOLLOW) != 0)
        return false;
    walk.device = facts.st_dev;
    error = walk_folder(&walk, parent, name) ? 0 : errno;
    if (path_out != NULL)
        buf_set(path_out, slice_of_buf(&walk.path));
    buf_fini(&walk.path);
    errno = error;
    return error == 0;
}

static bool check_entry(struct walk *walk, int parent, const char *name, mode_t mode)
{
    struct dkv_slice path = slice_of_buf(&walk->path);

    (void)parent;
    (void)name;
    errno = EEXIST;
    return (S_ISREG(mode) || S_ISDIR(mode)) &&
           (slice_is(path, MANIFEST_NAME) || manifest_has(walk->manifest, path));
}

bool tree_check(int directory, struct manifest *manifest_out, struct buf *path_out)
{
    *manifest_out = (struct manifest){0};
    buf_set(path_out, slice_of(MANIFEST_NAME));
    if (!manifest_read(manifest_out, directory) && errno != ENOENT) {
        errno = errno == EBADMSG ? EEXIST : errno;
        return false;
    }
    return walk_tree((struct walk){.visit = check_entry, .manifest = manifest_out}, directory, ".",
                     path_out);
}

bool tree_check_entry(int directory, const char *name, const struct manifest *manifest,
                      struct buf *path_out)
{
    struct walk walk = {.visit = check_entry, .manifest = manifest, .depth = 1};
    struct stat facts;
    bool is_good;

    if (fstat(directory, &facts) != 0)
        return false;
    walk.device = facts.st_dev;
    is_good = walk_entry(&walk, directory, name);
    dkv_assert(path_out->data == NULL);
    *path_out = walk.path;
    return is_good;
}

static bool sync_entry(struct walk *walk, int parent, const char *name, mode_t mode)
{
    int fd = openat(parent, name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC), error;

    (void)walk;
    if (fd < 0)
        return false;
    /* Some file systems cannot sync a directory. */
    error = fsync(fd) == 0 || (S_ISDIR(mode) && errno == EINVAL) ? 0 : errno;
    close(fd);
    errno = error;
    return error == 0;
}

bool tree_sync(int directory, uint64_t count)
{
    if (count > SINGLE_SYNCS_MAX)
        return syncfs(directory) == 0;
    return walk_tree((struct walk){.visit = sync_entry}, directory, ".", NULL) &&
           sync_entry(NULL, directory, ".", S_IFDIR);
}

/* A folder that the user has made read-only would otherwise stop all later exports. */
static bool remove_entry(struct walk *walk, int parent, const char *name, mode_t mode)
{
    int flags = S_ISDIR(mode) ? AT_REMOVEDIR : 0;

    (void)walk;
    return unlinkat(parent, name, flags) == 0 ||
           (errno == EACCES && fchmod(parent, S_IRWXU) == 0 && unlinkat(parent, name, flags) == 0);
}

static bool remove_unless_manifest(struct walk *walk, int parent, const char *name, mode_t mode)
{
    return slice_is(slice_of_buf(&walk->path), MANIFEST_NAME) ||
           remove_entry(walk, parent, name, mode);
}

bool tree_remove(int parent, const char *name)
{
    struct stat facts;

    if (fstatat(parent, name, &facts, AT_SYMLINK_NOFOLLOW) != 0)
        return errno == ENOENT;
    return walk_tree((struct walk){.visit = remove_unless_manifest}, parent, name, NULL) &&
           walk_tree((struct walk){.visit = remove_entry}, parent, name, NULL) &&
           unlinkat(parent, name, AT_REMOVEDIR) == 0;
}
