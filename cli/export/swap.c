#include "cli/export/swap.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/assert.h"
#include "cli/exit.h"
#include "cli/export/permissions.h"
#include "cli/export/tree.h"
#include "cli/fields.h"
#include "cli/files/stream.h"
#include "cli/term/escape.h"
#include "cli/term/term.h"

/* The work directory has up to three entries.  This one is being written or removed, so it holds
 * nothing of a user. */
#define SCRATCH "scratch"
/* This is the complete directory that is not in place: first the new one, and then the old. */
#define SPARE "spare"
/* This link exists until the check has passed.  Its text is the inode of the new directory. */
#define UNCHECKED "unchecked"

/* musl 1.2 declares neither renameat2 nor its RENAME_EXCHANGE. */
enum { EXCHANGE = 1 << 1, INODE_TEXT_SIZE = 24 };

static int fail(const char *verb, const char *path)
{
    return say_error(exit_of_errno(errno), "cannot %s %s: %s", verb, path, strerror(errno));
}

static void close_descriptor(int *fd)
{
    if (*fd >= 0)
        close(*fd);
    *fd = -1;
}

static bool sync_directory(int fd)
{
    return fsync(fd) == 0 || errno == EINVAL;
}

static bool exists(int parent, const char *name)
{
    struct stat facts;

    return fstatat(parent, name, &facts, AT_SYMLINK_NOFOLLOW) == 0 || errno != ENOENT;
}

/* Returns false with the reason in `why_out`. */
static bool has_only_exported_files(int directory, const char *path, struct buf *why_out)
{
    struct manifest manifest;
    struct buf obstacle = {0}, shown = {0};
    bool is_good = tree_check(directory, &manifest, &obstacle);
    int error = errno;

    escape_line(&shown, slice_of_buf(&obstacle));
    if (!is_good && error == EEXIST)
        buf_addf(why_out, "%s/%s is not from an export, and would be lost; move it elsewhere", path,
                 buf_to_text(&shown));
    else if (!is_good)
        buf_addf(why_out, "cannot read %s/%s: %s", path, buf_to_text(&shown), strerror(error));
    manifest_fini(&manifest);
    buf_fini(&obstacle);
    buf_fini(&shown);
    return is_good;
}

/* --- the directory --- */

/* A link stays, and its target is replaced. */
static int resolve(struct swap *swap, const char *path)
{
    char folder[PATH_MAX], name[PATH_MAX];
    size_t len;

    if (realpath(path, swap->path) != NULL)
        return CTL_OK;
    if (errno != ENOENT)
        return fail("open", path);
    snprintf(folder, sizeof(folder), "%s", path);
    snprintf(name, sizeof(name), "%s", path);
    if (realpath(dirname(folder), swap->path) == NULL)
        return fail("open the parent of", path);
    len = text_is(swap->path, "/") ? 0 : strlen(swap->path);
    errno = ENAMETOOLONG;
    if ((size_t)snprintf(swap->path + len, PATH_MAX - len, "/%s", basename(name)) >= PATH_MAX - len)
        return fail("create", path);
    if (readlink(swap->path, name, sizeof(name)) > 0)
        return say_error(CTL_FAILED, "%s is a link without a target", path);
    return CTL_OK;
}

/* The check and the user's shell would stay in the old directory. */
static bool contains_current_directory(const char *path)
{
    char current[PATH_MAX];
    const char *rest = current;

    return text_is(path, "/") || (getcwd(current, sizeof(current)) != NULL &&
                                  text_skip(&rest, path) && (*rest == '\0' || *rest == '/'));
}

static int open_parent(struct swap *swap)
{
    const char *slash = strrchr(swap->path, '/');
    char parent[PATH_MAX];
    int len;

    dkv_assert(slash != NULL);
    len = (int)(slash - swap->path) + 1;
    snprintf(parent, sizeof(parent), "%.*s", len, swap->path);
    snprintf(swap->work_path, sizeof(swap->work_path), "%.*s.%s.dkv-work", len, swap->path,
             slash + 1);
    swap->name = swap->path + len;
    swap->work_name = swap->work_path + len;
    swap->parent = tree_open(AT_FDCWD, parent);
    return swap->parent >= 0 ? CTL_OK : fail("open", parent);
}

static int open_present(struct swap *swap)
{
    close_descriptor(&swap->present);
    swap->present = tree_open(swap->parent, swap->name);
    return swap->present >= 0 || errno == ENOENT ? CTL_OK : fail("open", swap->path);
}

static int refuse_mount_point(const struct swap *swap)
{
    return say_error(CTL_FAILED,
                     "%s is a mount point or part of a container's image, which cannot be "
                     "replaced; export to a new folder in it",
                     swap->path);
}

static int check_replaceable(const struct swap *swap)
{
    struct stat facts, parent;
    struct buf why = {0};
    int exit = CTL_OK;

    if (swap->present < 0)
        return CTL_OK;
    if (fstat(swap->present, &facts) != 0 || fstat(swap->parent, &parent) != 0)
        return fail("open", swap->path);
    if (facts.st_dev != parent.st_dev)
        return refuse_mount_point(swap);
    if (faccessat(swap->parent, swap->name, W_OK, AT_EACCESS) != 0)
        return fail("write", swap->path);
    if (!has_only_exported_files(swap->present, swap->path, &why))
        exit = say_error(CTL_FAILED, "%s, or export to a new directory", buf_to_text(&why));
    buf_fini(&why);
    return exit;
}

/* --- taking back --- */

static bool exchange(const struct swap *swap)
{
    return syscall(SYS_renameat2, swap->work, SPARE, swap->parent, swap->name, EXCHANGE) == 0;
}

static bool format_inode(int parent, const char *name, char text_out[INODE_TEXT_SIZE])
{
    struct stat facts;

    if (fstatat(parent, name, &facts, AT_SYMLINK_NOFOLLOW) != 0)
        return false;
    snprintf(text_out, INODE_TEXT_SIZE, "%ju", (uintmax_t)facts.st_ino);
    return true;
}

static bool is_unchecked_in_place(const struct swap *swap)
{
    char noted[INODE_TEXT_SIZE] = "", present[INODE_TEXT_SIZE];

    return readlinkat(swap->work, UNCHECKED, noted, sizeof(noted) - 1) > 0 &&
           format_inode(swap->parent, swap->name, present) && text_is(noted, present);
}

static bool restore(const struct swap *swap)
{
    bool is_moved = exists(swap->work, SPARE)
                        ? exchange(swap)
                        : renameat(swap->parent, swap->name, swap->work, SPARE) == 0;

    return is_moved && sync_directory(swap->parent);
}

int swap_confirm(struct swap *swap)
{
    if (unlinkat(swap->work, UNCHECKED, 0) == 0 ? sync_directory(swap->work) : errno == ENOENT)
        return CTL_OK;
    return fail("write", swap->work_path);
}

int swap_take_back(struct swap *swap)
{
    if (!is_unchecked_in_place(swap))
        return say_error(CTL_FAILED,
                         "the check has failed, and %s was removed or replaced meanwhile, so its "
                         "old files do not come back",
                         swap->path);
    if (!restore(swap))
        return fail("bring back the old files of", swap->path);
    return swap_confirm(swap);
}

/* --- the work directory --- */

/* The spare has been in place, where a user or the check may have added a file to it. */
static bool empty_work(const struct swap *swap, struct buf *why_out)
{
    char path[sizeof(swap->work_path) + sizeof("/" SPARE)];
    int spare = tree_open(swap->work, SPARE);
    bool has_spare = spare >= 0 || errno != ENOENT, is_good;

    snprintf(path, sizeof(path), "%s/" SPARE, swap->work_path);
    is_good = !has_spare || has_only_exported_files(spare, path, why_out);
    close_descriptor(&spare);
    if (!is_good)
        return false;
    if (tree_remove(swap->work, SCRATCH) &&
        (!has_spare || (renameat(swap->work, SPARE, swap->work, SCRATCH) == 0 &&
                        tree_remove(swap->work, SCRATCH))))
        return true;
    buf_addf(why_out, "cannot remove the files in %s: %s", swap->work_path, strerror(errno));
    return false;
}

static int refuse_other_user(const struct swap *swap)
{
    return say_error(CTL_FAILED,
                     "%s belongs to another user, whose export is running or was killed; run the "
                     "export as that user",
                     swap->work_path);
}

static int refuse_parent(const struct swap *swap)
{
    bool can_help = errno != ENOSPC && errno != EDQUOT && swap->present >= 0 &&
                    faccessat(swap->parent, swap->name, W_OK, AT_EACCESS) == 0;

    return say_error(exit_of_errno(errno), "cannot create %s: %s%s", swap->work_path,
                     strerror(errno),
                     can_help ? "\nThe new files are written beside the directory. Export to a new "
                                "folder in it instead."
                              : "");
}

static bool is_work_in_place(const struct swap *swap, const struct stat *opened)
{
    struct stat facts;

    return fstatat(swap->parent, swap->work_name, &facts, AT_SYMLINK_NOFOLLOW) == 0 &&
           facts.st_ino == opened->st_ino;
}

static bool wait_for_lock(const struct swap *swap)
{
    if (flock(swap->work, LOCK_EX | LOCK_NB) == 0)
        return true;
    if (errno != EWOULDBLOCK)
        return false;
    say("Waiting for another export to %s.", swap->path);
    return flock(swap->work, LOCK_EX) == 0;
}

/* An export removes the work directory before it unlocks it, which leaves `work` at -1. */
static int try_lock(struct swap *swap)
{
    bool is_new = tree_make(swap->parent, swap->work_name, S_IRWXU);
    struct stat facts;
    int exit = CTL_OK;

    if (!is_new && errno != EEXIST)
        return refuse_parent(swap);
    swap->work = tree_open(swap->parent, swap->work_name);
    if (swap->work < 0 && errno == ENOENT)
        return CTL_OK;
    if (swap->work < 0 || fstat(swap->work, &facts) != 0)
        exit = errno == EACCES ? refuse_other_user(swap) : fail("open", swap->work_path);
    else if (!is_new && facts.st_uid != geteuid())
        exit = refuse_other_user(swap);
    else if (!wait_for_lock(swap))
        exit = fail("lock", swap->work_path);
    else if (is_work_in_place(swap, &facts))
        return CTL_OK;
    close_descriptor(&swap->work);
    return exit;
}

static int take_back_killed(struct swap *swap)
{
    int exit = check_replaceable(swap);

    if (exit != CTL_OK)
        return exit;
    say_warning("an export was killed during its check, so the old files of %s come back",
                swap->path);
    return swap_take_back(swap);
}

static int recover(struct swap *swap)
{
    struct buf why = {0};
    int exit = is_unchecked_in_place(swap) ? take_back_killed(swap) : swap_confirm(swap);

    if (exit == CTL_OK && !empty_work(swap, &why))
        exit = say_error(CTL_FAILED, "%s", buf_to_text(&why));
    buf_fini(&why);
    return exit == CTL_OK ? open_present(swap) : exit;
}

static int lock(struct swap *swap)
{
    int exit = CTL_OK;

    while (exit == CTL_OK && swap->work < 0)
        exit = try_lock(swap);
    if (exit == CTL_OK)
        exit = open_present(swap);
    if (exit == CTL_OK)
        exit = recover(swap);
    /* What could not be recovered stays for the next export. */
    if (exit != CTL_OK)
        close_descriptor(&swap->work);
    return exit;
}

/* --- the steps --- */

int swap_open(struct swap *swap, const char *path)
{
    int exit;

    *swap = (struct swap){.parent = -1, .present = -1, .work = -1, .fresh = -1};
    exit = resolve(swap, path);
    if (exit == CTL_OK && contains_current_directory(swap->path))
        return say_error(CTL_FAILED, "%s is replaced as a whole, so run the export outside it",
                         swap->path);
    if (exit == CTL_OK)
        exit = open_parent(swap);
    if (exit == CTL_OK)
        exit = open_present(swap);
    /* In this order, `present` is never a directory whose check is still running. */
    return exit == CTL_OK && exists(swap->parent, swap->work_name) ? lock(swap) : exit;
}

int swap_begin(struct swap *swap)
{
    int exit = swap->work < 0 ? lock(swap) : CTL_OK;

    if (exit == CTL_OK)
        exit = check_replaceable(swap);
    if (exit != CTL_OK)
        return exit;
    if (tree_make(swap->work, SCRATCH, S_IRWXU | S_IRWXG | S_IRWXO))
        swap->fresh = tree_open(swap->work, SCRATCH);
    if (swap->fresh < 0)
        return fail("write", swap->work_path);
    if (swap->present >= 0 && !permissions_copy(swap->present, swap->fresh))
        return say_error(exit_of_errno(errno),
                         "cannot keep the owner, group and mode of %s: %s; run the export as root, "
                         "or export to a new folder in it",
                         swap->path, strerror(errno));
    return CTL_OK;
}

/* overlayfs cannot move a directory of a container's image.  If that is empty, a copy can take its
 * place first. */
static bool exchange_copy(const struct swap *swap)
{
    int copy = tree_make(swap->work, SCRATCH, S_IRWXU) ? tree_open(swap->work, SCRATCH) : -1;
    bool is_copied = copy >= 0 && permissions_copy(swap->present, copy) &&
                     renameat(swap->work, SCRATCH, swap->parent, swap->name) == 0;

    close_descriptor(&copy);
    errno = EXDEV;
    return is_copied && exchange(swap);
}

static int refuse_exchange(const struct swap *swap)
{
    if (errno == EBUSY || errno == EXDEV)
        return refuse_mount_point(swap);
    if (errno != EINVAL && errno != ENOSYS && errno != ENOTSUP)
        return fail("replace", swap->path);
    return say_error(CTL_FAILED,
                     "the file system of %s cannot exchange two directories in one step; export to "
                     "a new directory, or to a local disk",
                     swap->path);
}

static bool note_unchecked(const struct swap *swap)
{
    char inode[INODE_TEXT_SIZE];

    return format_inode(swap->work, SPARE, inode) && symlinkat(inode, swap->work, UNCHECKED) == 0 &&
           sync_directory(swap->work) && sync_directory(swap->parent);
}

int swap_install(struct swap *swap, bool needs_check)
{
    dkv_assert(swap->work >= 0 && swap->fresh >= 0);
    if (renameat(swap->work, SCRATCH, swap->work, SPARE) != 0 ||
        (needs_check && !note_unchecked(swap)))
        return fail("write", swap->work_path);
    if (swap->present >= 0 && !exchange(swap) && !(errno == EXDEV && exchange_copy(swap)))
        return refuse_exchange(swap);
    if (swap->present < 0 && renameat(swap->work, SPARE, swap->parent, swap->name) != 0)
        return fail("create", swap->path);
    if (!sync_directory(swap->parent))
        say_warning("cannot sync the parent of %s: %s", swap->path, strerror(errno));
    return CTL_OK;
}

void swap_close(struct swap *swap)
{
    struct buf why = {0};

    close_descriptor(&swap->fresh);
    close_descriptor(&swap->present);
    /* If the old files could not be brought back, the next export tries that again. */
    if (swap->work >= 0 && !is_unchecked_in_place(swap) && swap_confirm(swap) == CTL_OK) {
        if (!empty_work(swap, &why))
            say_warning("%s", buf_to_text(&why));
        else if (unlinkat(swap->parent, swap->work_name, AT_REMOVEDIR) != 0)
            say_warning("cannot remove %s: %s", swap->work_path, strerror(errno));
    }
    close_descriptor(&swap->work);
    close_descriptor(&swap->parent);
    buf_fini(&why);
}
