#include "cli/export/directory.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/assert.h"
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
    uid_t owner; /* for new files, or -1 to leave them to the caller */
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
    } while (key_is_folder_marker(slice_of_buf(&keys->key), keys->value.len));
    if (keys->key.len < keys->range.len)
        return say_error(CTL_FAILED, "the node has listed a key that lacks the prefix");
    buf_set(&pass->path,
            (struct dkv_slice){keys->key.data + keys->range.len, keys->key.len - keys->range.len});
    pass->summary.count++;
    pass->summary.leased += keys->lease[0] != '\0';
    fault = fault_of_path(pass);
    return fault == NULL ? CTL_OK : refuse_key(pass, CTL_FAILED, pass->path.len, fault);
}

/* --- comparing --- */

/* A short read counts as a difference, which only costs a needless export. */
static bool is_file_equal(struct pass *pass)
{
    struct dkv_slice value = slice_of_buf(&pass->keys.value);
    int fd = openat(pass->swap->present, buf_to_text(&pass->path),
                    O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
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
    bool is_equal = swap->present >= 0 && tree_check(swap->present, &pass.manifest, &pass.path) &&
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

static bool set_owner(const struct pass *pass, const char *path)
{
    return pass->owner == (uid_t)-1 ||
           fchownat(pass->swap->fresh, path, pass->owner, (gid_t)-1, AT_SYMLINK_NOFOLLOW) == 0;
}

static bool write_file(const struct pass *pass, const char *path, struct dkv_slice bytes)
{
    int fd = openat(pass->swap->fresh, path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666);
    int error = 0;

    if (fd < 0)
        return false;
    for (size_t done = 0; done < bytes.len && error == 0;) {
        ssize_t len = write(fd, (const char *)bytes.data + done, bytes.len - done);

        error = len < 0 ? errno : 0;
        done += len < 0 ? 0 : (size_t)len;
    }
    if (close(fd) != 0 && error == 0)
        error = errno;
    errno = error;
    return error == 0 && set_owner(pass, path);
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
    if (!tree_make(pass->swap->fresh, path, 0777) || !set_owner(pass, path))
        return refuse_key(pass, exit_of_errno(errno), pass->path.len, strerror(errno));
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
        return refuse_key(pass, exit_of_errno(errno), pass->path.len, strerror(errno));
    return list_path(pass, pass->path.len);
}

static int finish(struct pass *pass)
{
    struct dkv_slice prefix = pass->keys.range;

    if (pass->summary.count == 0)
        return say_error(CTL_NOT_FOUND, "there are no keys below \"%.*s\"", (int)prefix.len,
                         (const char *)prefix.data);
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
    if (swap->present >= 0 && fstat(swap->present, &facts) == 0 && facts.st_uid != geteuid())
        pass.owner = facts.st_uid;
    (void)signal(SIGXFSZ, SIG_IGN);
    exit = next_file(&pass);
    while (exit == CTL_OK && !pass.keys.is_over) {
        exit = add_file(&pass);
        if (exit == CTL_OK)
            exit = next_file(&pass);
    }
    if (exit == CTL_OK)
        exit = finish(&pass);
    *summary_out = pass.summary;
    pass_fini(&pass);
    return exit;
}
