#include "cli/export/directory.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/assert.h"
#include "cli/export/export.h"
#include "cli/export/permissions.h"
#include "cli/export/tree.h"
#include "cli/files/stream.h"
#include "cli/term/escape.h"

/* One reading of the keys. */
struct pass {
    struct key_cursor keys;
    const struct swap *swap;
    struct export_summary summary;
    struct manifest manifest;
    struct buf path; /* of the present key's file, within the directory */
    struct buf bytes;
    int old_manifest; /* or -1 in a first export */
    /* For the folders around the present key, by depth.  Each is searched at most once. */
    struct permissions_model models[TREE_DEPTH_MAX + 1];
    bool has_model[TREE_DEPTH_MAX + 1];
    uid_t owner; /* for a first export, or -1 to leave the files to the caller */
};

static void pass_fini(struct pass *pass)
{
    key_cursor_fini(&pass->keys);
    manifest_fini(&pass->manifest);
    buf_fini(&pass->path);
    buf_fini(&pass->bytes);
}

/* --- names --- */

/* It blames the key that ends after `path_len` bytes of the path. */
static int refuse_key(struct pass *pass, int exit, size_t path_len, const char *reason)
{
    struct buf shown = {0};

    escape_line(&shown, (struct dkv_slice){pass->keys.key.data, pass->keys.range.len + path_len});
    say_error(exit, "cannot write the key \"%.5000s\" to %s: %s", buf_to_text(&shown),
              pass->swap->path, reason);
    buf_fini(&shown);
    return exit;
}

static const char *fault_of_part(struct dkv_slice part, size_t depth)
{
    if (part.len == 0)
        return "its name has an empty part";
    if (slice_is(part, ".") || slice_is(part, ".."))
        return "its name has the part \".\" or \"..\"";
    if (part.len > NAME_MAX)
        return "a part of its name is too long for a file";
    if (depth > TREE_DEPTH_MAX)
        return "its name is too long, because it has more than 100 folders";
    if (depth == 0 && slice_is(part, MANIFEST_NAME))
        return "an export lists its files under that name";
    if (depth == 0 && swap_reserves(part))
        return "an export keeps its files under that name";
    return NULL;
}

static const char *fault_of_path(struct pass *pass)
{
    const char *part = buf_to_text(&pass->path);

    if (slice_find_control(slice_of_buf(&pass->path)) != NULL)
        return "its name has a control character";
    if (strlen(pass->swap->path) + 1 + pass->path.len >= PATH_MAX)
        return "its name is too long for a path";
    for (size_t depth = 0;; depth++) {
        size_t len = strcspn(part, "/");
        const char *fault = fault_of_part((struct dkv_slice){part, len}, depth);

        if (fault != NULL || part[len] == '\0')
            return fault;
        part += len + 1;
    }
}

static bool is_left_out(struct pass *pass)
{
    const struct key_cursor *keys = &pass->keys;
    bool is_leased = keys->lease[0] != '\0' && !keys->ctl->args.has[FLAG_COPY_LEASED];

    pass->summary.leased += is_leased;
    return is_leased || key_is_folder_marker(slice_of_buf(&keys->key), keys->value.len);
}

/* Moves to the next key that is a file, unless the keys are over.  Its path is safe to use. */
static int next_file(struct pass *pass)
{
    struct key_cursor *keys = &pass->keys;
    const char *fault;
    int exit;

    do {
        exit = key_cursor_next(keys);
        pass->summary.revision = keys->revision;
        if (exit != CTL_OK || keys->is_over)
            return exit;
    } while (is_left_out(pass));
    if (keys->key.len < keys->range.len)
        return say_error(CTL_FAILED, "the node has listed a key that lacks the prefix");
    buf_set(&pass->path,
            (struct dkv_slice){keys->key.data + keys->range.len, keys->key.len - keys->range.len});
    pass->summary.count++;
    fault = fault_of_path(pass);
    return fault == NULL ? CTL_OK : refuse_key(pass, CTL_FAILED, pass->path.len, fault);
}

/* --- comparing --- */

/* A short read counts as a difference, which only costs a needless export. */
static bool is_file_equal(struct pass *pass)
{
    struct dkv_slice value = slice_of_buf(&pass->keys.value);
    int fd = tree_open_entry(pass->swap->present, buf_to_text(&pass->path));
    uint8_t *bytes = buf_reserve(&pass->bytes, value.len + 1);
    ssize_t len;

    if (fd < 0)
        return false;
    len = read(fd, bytes, value.len + 1);
    close(fd);
    return len == (ssize_t)value.len && memcmp(bytes, value.data, value.len) == 0;
}

int export_directory_compare(struct key_cursor keys, const struct swap *swap,
                             struct export_summary *summary_out, bool *is_equal_out)
{
    struct pass pass = {.keys = keys, .swap = swap};
    bool is_equal = swap_is_linked(swap) && tree_check(swap->present, &pass.manifest, &pass.path) &&
                    pass.manifest.files > 0;
    int exit = CTL_OK;

    while (is_equal && (exit = next_file(&pass)) == CTL_OK && !pass.keys.is_over)
        is_equal = is_file_equal(&pass);
    *is_equal_out = is_equal && exit == CTL_OK && pass.summary.count == pass.manifest.files;
    *summary_out = pass.summary;
    pass_fini(&pass);
    return exit;
}

/* --- writing --- */

static void close_quietly(int fd)
{
    int error = errno;

    if (fd >= 0)
        close(fd);
    errno = error;
}

/* Opens what the path was in the old version.  errno is ENOENT if it had none of this type. */
static int open_old(const struct pass *pass, const char *path, mode_t type)
{
    int old = tree_open_entry(pass->swap->present, path);
    struct stat facts;

    if (old >= 0 && (fstat(old, &facts) != 0 || (facts.st_mode & S_IFMT) == type))
        return old;
    if (old >= 0 || errno == ENOTDIR)
        errno = ENOENT;
    close_quietly(old);
    return -1;
}

static void forget_model(struct pass *pass, size_t depth)
{
    if (pass->has_model[depth])
        close_quietly(pass->models[depth].fd);
    pass->has_model[depth] = false;
}

static size_t depth_of(const char *path)
{
    size_t depth = 0;

    for (; *path != '\0'; path++)
        depth += *path == '/';
    return depth;
}

/* A new file is like the files of the nearest folder around it that had any. */
static bool copy_from_neighbors(struct pass *pass, int fd, const char *path)
{
    char folder[PATH_MAX + sizeof("./")];

    (void)snprintf(folder, sizeof(folder), "./%s", path);
    for (size_t depth = depth_of(path) + 1; depth-- > 0;) {
        struct permissions_model *model = &pass->models[depth];
        bool was_known = pass->has_model[depth];

        *strrchr(folder, '/') = '\0';
        pass->has_model[depth] = true;
        if (!was_known && !permissions_find_model(pass->swap->present, folder, model))
            return false;
        if (model->fd >= 0)
            return permissions_copy(model->fd, fd, model->kept);
    }
    return permissions_copy(pass->old_manifest, fd, 0777);
}

/* In a first export, the umask has decided the mode. */
static bool give_to_owner(const struct pass *pass, int fd)
{
    return pass->owner == (uid_t)-1 || permissions_offer(fd, pass->owner);
}

static bool keep_permissions(struct pass *pass, int fd, const char *path)
{
    int old;
    bool is_good;

    if (pass->old_manifest < 0)
        return give_to_owner(pass, fd);
    old = open_old(pass, path, S_IFREG);
    if (old < 0)
        return errno == ENOENT && copy_from_neighbors(pass, fd, path);
    is_good = permissions_copy(old, fd, 0777);
    close_quietly(old);
    return is_good;
}

static int open_parent(const struct swap *swap, const char *path)
{
    char parent[PATH_MAX];

    (void)snprintf(parent, sizeof(parent), "%s", path);
    return tree_open(depth_of(path) > 0 ? swap->fresh : swap->directory, dirname(parent));
}

/* A new folder is like the one that it is in.  Returns the descriptor, or -1. */
static int make_folder_as_before(const struct pass *pass, const char *path)
{
    int model = open_old(pass, path, S_IFDIR), fd;
    bool is_new = model < 0 && errno == ENOENT;

    if (is_new)
        model = open_parent(pass->swap, path);
    fd = model >= 0 ? permissions_make_folder(pass->swap->fresh, path, model, 0, is_new) : -1;
    close_quietly(model);
    return fd;
}

static bool make_folder(struct pass *pass, const char *path)
{
    const struct swap *swap = pass->swap;
    bool is_first = pass->old_manifest < 0, is_good;
    int fd = -1;

    forget_model(pass, depth_of(path) + 1);
    if (!is_first)
        fd = make_folder_as_before(pass, path);
    else if (tree_make(swap->fresh, path, swap->is_new ? 0700 : 0777))
        fd = tree_open(swap->fresh, path);
    is_good = fd >= 0 && (!is_first || give_to_owner(pass, fd));
    close_quietly(fd);
    return is_good;
}

static bool write_file(struct pass *pass, const char *path, struct dkv_slice bytes)
{
    int fd = openat(pass->swap->fresh, path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC,
                    pass->swap->is_new ? 0600 : 0666);
    int error;

    if (fd < 0)
        return false;
    error = keep_permissions(pass, fd, path) ? 0 : errno;
    for (size_t done = 0; done < bytes.len && error == 0;) {
        ssize_t len = write(fd, (const char *)bytes.data + done, bytes.len - done);

        error = len < 0 ? errno : 0;
        done += len < 0 ? 0 : (size_t)len;
    }
    if (close(fd) != 0 && error == 0)
        error = errno;
    errno = error;
    return error == 0;
}

static int refuse_write(struct pass *pass)
{
    if (errno == EPERM)
        return refuse_key(pass, CTL_FAILED, pass->path.len,
                          "its file cannot keep its group; run the export as root, or for "
                          "the directory's own group, let root run chmod g+s on the directory");
    return refuse_key(pass, exit_of_errno(errno), pass->path.len, strerror(errno));
}

static int list_path(struct pass *pass, size_t len)
{
    if (manifest_add(&pass->manifest, (struct dkv_slice){pass->path.data, len}))
        return CTL_OK;
    return say_error(CTL_FAILED, "the node has listed keys out of order");
}

/* The folder is the first `len` bytes of the path.  A key of that name sorts before its keys. */
static int add_folder(struct pass *pass, size_t len)
{
    struct dkv_slice name = {pass->path.data, len};
    const char *path;

    if (manifest_has(&pass->manifest, (struct dkv_slice){name.data, len + 1}))
        return CTL_OK;
    if (manifest_has(&pass->manifest, name))
        return refuse_key(pass, CTL_FAILED, len, "it is also the folder of other keys");
    buf_set(&pass->bytes, name);
    path = buf_to_text(&pass->bytes);
    if (!make_folder(pass, path))
        return refuse_write(pass);
    return list_path(pass, len + 1);
}

static int add_file(struct pass *pass)
{
    int exit = CTL_OK;

    for (size_t len = 0; len < pass->path.len && exit == CTL_OK; len++) {
        if (pass->path.data[len] == '/')
            exit = add_folder(pass, len);
    }
    if (exit != CTL_OK)
        return exit;
    if (!write_file(pass, buf_to_text(&pass->path), slice_of_buf(&pass->keys.value)))
        return refuse_write(pass);
    return list_path(pass, pass->path.len);
}

static int finish(struct pass *pass)
{
    int exit = export_check_counts(pass->keys.range, pass->summary.count, pass->summary.leased);

    if (exit != CTL_OK)
        return exit;
    if (write_file(pass, MANIFEST_NAME, slice_of_buf(&pass->manifest.text)) &&
        tree_sync(pass->swap->fresh, pass->summary.count))
        return CTL_OK;
    return say_error(exit_of_errno(errno), "cannot write %s: %s", pass->swap->path,
                     strerror(errno));
}

int export_directory_write(struct key_cursor keys, const struct swap *swap,
                           struct export_summary *summary_out)
{
    struct pass pass = {.keys = keys, .swap = swap, .owner = (uid_t)-1};
    struct stat facts;
    int exit;

    dkv_assert(swap->fresh >= 0);
    /* After an export by root, the directory's owner must still be able to replace the files. */
    if (fstat(swap->directory, &facts) == 0 && facts.st_uid != geteuid())
        pass.owner = facts.st_uid;
    pass.old_manifest = tree_open_entry(swap->present, MANIFEST_NAME);
    (void)signal(SIGXFSZ, SIG_IGN);
    exit = next_file(&pass);
    while (exit == CTL_OK && !pass.keys.is_over) {
        exit = add_file(&pass);
        if (exit == CTL_OK)
            exit = next_file(&pass);
    }
    if (exit == CTL_OK)
        exit = finish(&pass);
    close_quietly(pass.old_manifest);
    for (size_t depth = 0; depth <= TREE_DEPTH_MAX; depth++)
        forget_model(&pass, depth);
    *summary_out = pass.summary;
    pass_fini(&pass);
    return exit;
}
