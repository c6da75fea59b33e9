#include "cli/export/swap.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/clock.h"
#include "cli/exit.h"
#include "cli/export/permissions.h"
#include "cli/export/tree.h"
#include "cli/fields.h"
#include "cli/files/stream.h"
#include "cli/term/escape.h"
#include "cli/term/term.h"

/* A version has this name with a number. */
#define OWN  "..dkv-"
#define WORK OWN "work"

/* These are in the work directory.  The folder is being written, so it holds nothing of a user. */
#define SCRATCH "scratch"
/* These links become ..data.  The second exists until the check has passed. */
#define NEXT     "next"
#define PREVIOUS "previous"

/* musl 1.2 declares neither renameat2 nor its RENAME_EXCHANGE. */
enum { EXCHANGE = 1 << 1 };
enum { LINK_SIZE = sizeof(MANIFEST_FOLDER "/") + NAME_MAX, LOCK_POLL_US = 10000 };

/* What the visitors of a folder's entries work on. */
struct visit {
    const struct swap *swap;
    struct manifest manifest;
    struct buf why;   /* for a failure that errno does not explain */
    bool has_skipped; /* an old version that this user may not remove */
};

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

static bool remove_link(int parent, const char *name)
{
    return unlinkat(parent, name, 0) == 0 || errno == ENOENT;
}

/* Says what errno means for the entry, whose path in the directory is `folder` and `name`. */
static bool blame(struct visit *visit, const char *folder, struct dkv_slice name)
{
    struct buf shown = {0};
    int error = errno;

    buf_addf(&shown, "%s/%s", visit->swap->path, folder);
    escape_line(&shown, name);
    if (error == EEXIST)
        buf_addf(&visit->why, "%s is not from an export, and would be lost; move it elsewhere",
                 buf_to_text(&shown));
    else
        buf_addf(&visit->why, "cannot replace %s: %s", buf_to_text(&shown), strerror(error));
    buf_fini(&shown);
    errno = error;
    return false;
}

/* Frees the visit, and gives the exit code. */
static int finish_visit(struct visit *visit, bool is_good)
{
    int exit = CTL_OK;

    if (!is_good && visit->why.len > 0)
        exit = say_error(exit_of_errno(errno), "%s", buf_to_text(&visit->why));
    else if (!is_good)
        exit = fail("write", visit->swap->path);
    manifest_fini(&visit->manifest);
    buf_fini(&visit->why);
    return exit;
}

/* --- versions --- */

bool swap_reserves(struct dkv_slice name)
{
    return slice_is(name, MANIFEST_FOLDER) || slice_begins_with(name, OWN);
}

static bool is_version(const char *name)
{
    return text_skip(&name, OWN) && *name != '\0' && name[strspn(name, "0123456789")] == '\0';
}

/* False with errno unless the link leads to a version. */
static bool read_version(int parent, const char *link, char version_out[SWAP_VERSION_SIZE])
{
    ssize_t len = readlinkat(parent, link, version_out, SWAP_VERSION_SIZE - 1);

    version_out[len > 0 ? len : 0] = '\0';
    errno = len < 0 && errno != EINVAL ? errno : EEXIST;
    return is_version(version_out);
}

/* Without a link, it is the version 0, which need not exist. */
static int open_present(struct swap *swap)
{
    struct visit visit = {.swap = swap};

    close_descriptor(&swap->present);
    if (read_version(swap->directory, MANIFEST_FOLDER, swap->version))
        swap->present = tree_open(swap->directory, swap->version);
    else
        (void)snprintf(swap->version, sizeof(swap->version), OWN "0");
    return finish_visit(&visit, swap->present >= 0 || errno == ENOENT ||
                                    blame(&visit, "", slice_of(MANIFEST_FOLDER)));
}

/* `shown_as` is the path by which the user knows the version's entries. */
static bool has_only_exported_files(struct visit *visit, const char *version, const char *shown_as)
{
    int fd = tree_open(visit->swap->directory, version);
    struct manifest manifest = {0};
    struct buf obstacle = {0};
    bool is_good = (fd >= 0 && tree_check(fd, &manifest, &obstacle)) ||
                   blame(visit, shown_as, slice_of_buf(&obstacle));

    close_descriptor(&fd);
    manifest_fini(&manifest);
    buf_fini(&obstacle);
    return is_good;
}

/* Who may reach a version is up to the directory alone, whose mode the user may widen later. */
static int make_version(const struct swap *swap, int *fd_out)
{
    *fd_out =
        permissions_make_folder(swap->work, SCRATCH, swap->directory, S_IXGRP | S_IXOTH, true);
    return *fd_out >= 0 ? CTL_OK : fail("write", swap->path);
}

/* --- links --- */

static bool make_link(int parent, const char *name)
{
    char text[LINK_SIZE];

    (void)snprintf(text, sizeof(text), MANIFEST_FOLDER "/%s", name);
    return symlinkat(text, parent, name) == 0;
}

static bool is_link(int parent, const char *name)
{
    char text[LINK_SIZE + 1] = "";
    const char *rest = text;

    return readlinkat(parent, name, text, LINK_SIZE) > 0 && text_skip(&rest, MANIFEST_FOLDER "/") &&
           text_is(rest, name);
}

static bool has_link(void *context, const char *name)
{
    return is_link(((const struct visit *)context)->swap->directory, name);
}

static bool is_in_order(void *context, const char *name)
{
    const struct swap *swap = ((const struct visit *)context)->swap;

    return text_is(name, MANIFEST_FOLDER) || is_version(name) || text_is(name, WORK) ||
           text_is(name, MANIFEST_LOST_AND_FOUND) || exists(swap->present, name);
}

bool swap_is_linked(const struct swap *swap)
{
    struct visit visit = {.swap = swap};

    return swap->present >= 0 && tree_each(swap->present, has_link, &visit) &&
           tree_each(swap->directory, is_in_order, &visit);
}

static bool add_link(void *context, const char *name)
{
    struct visit *visit = context;

    return has_link(visit, name) || make_link(visit->swap->directory, name) ||
           blame(visit, "", slice_of(name));
}

static bool remove_if_dangling(void *context, const char *name)
{
    const struct swap *swap = ((const struct visit *)context)->swap;

    return (swap->present >= 0 && exists(swap->present, name)) || !is_link(swap->directory, name) ||
           remove_link(swap->directory, name);
}

/* Makes a link of the work directory ..data.  The links to new entries come first, and lead nowhere
 * until then, so the files that can be read are at all times those of one version. */
static int switch_to(struct swap *swap, const char *link)
{
    struct visit visit = {.swap = swap};
    char version[SWAP_VERSION_SIZE];
    int fd = read_version(swap->work, link, version) ? tree_open(swap->directory, version) : -1;
    int exit =
        finish_visit(&visit, (fd >= 0 ? tree_each(fd, add_link, &visit) : errno == ENOENT) &&
                                 sync_directory(swap->directory) &&
                                 renameat(swap->work, link, swap->directory, MANIFEST_FOLDER) == 0);

    close_descriptor(&fd);
    if (exit == CTL_OK)
        exit = open_present(swap);
    if (exit == CTL_OK && (!tree_each(swap->directory, remove_if_dangling, &visit) ||
                           !sync_directory(swap->directory)))
        return fail("write", swap->path);
    return exit;
}

int swap_confirm(struct swap *swap)
{
    if (remove_link(swap->work, PREVIOUS) && sync_directory(swap->work))
        return CTL_OK;
    return fail("write", swap->path);
}

int swap_take_back(struct swap *swap)
{
    if (!exists(swap->work, PREVIOUS))
        return say_error(CTL_FAILED,
                         "the check has failed, and %s was removed or replaced meanwhile, so its "
                         "old files do not come back",
                         swap->path);
    return switch_to(swap, PREVIOUS);
}

/* --- files in the place of links --- */

static bool needs_adoption(const struct swap *swap, const char *name)
{
    return !swap_reserves(slice_of(name)) && !text_is(name, MANIFEST_LOST_AND_FOUND) &&
           !is_link(swap->directory, name);
}

static bool is_exported(void *context, const char *name)
{
    struct visit *visit = context;
    struct buf obstacle = {0};
    bool is_good = !needs_adoption(visit->swap, name) ||
                   tree_check_entry(visit->swap->directory, name, &visit->manifest, &obstacle) ||
                   blame(visit, "", slice_of_buf(&obstacle));

    buf_fini(&obstacle);
    return is_good;
}

/* The entry and a link to it change places, so its path has the same content at all times. */
static bool adopt(void *context, const char *name)
{
    struct visit *visit = context;
    const struct swap *swap = visit->swap;
    int error;

    if (!needs_adoption(swap, name) || !exists(swap->directory, name))
        return true;
    if (!remove_link(swap->present, name) || !make_link(swap->present, name))
        return blame(visit, "", slice_of(name));
    if (syscall(SYS_renameat2, swap->present, name, swap->directory, name, EXCHANGE) == 0)
        return true;
    error = errno;
    /* A link in a version would stop all later exports. */
    (void)remove_link(swap->present, name);
    errno = error;
    (void)blame(visit, "", slice_of(name));
    /* Overlayfs moves no folder of a lower layer. */
    if (error == EXDEV)
        buf_add_text(&visit->why, "; an older export has made it, so remove it and export again");
    return false;
}

static int make_first_version(struct swap *swap)
{
    int exit = make_version(swap, &swap->present);

    if (exit == CTL_OK && (renameat(swap->work, SCRATCH, swap->directory, swap->version) != 0 ||
                           symlinkat(swap->version, swap->directory, MANIFEST_FOLDER) != 0 ||
                           !sync_directory(swap->directory)))
        return fail("write", swap->path);
    return exit;
}

/* An editor may replace a link with a file, and exports before 0.11 have made no links. */
static int adopt_files(struct swap *swap)
{
    struct visit visit = {.swap = swap};
    bool has_link_to_manifest = swap->present >= 0 && is_link(swap->directory, MANIFEST_NAME);
    bool has_manifest =
        manifest_read(&visit.manifest, has_link_to_manifest ? swap->present : swap->directory);
    int exit;

    if (!has_manifest && errno != ENOENT) {
        errno = errno == EBADMSG || errno == ELOOP ? EEXIST : errno;
        return finish_visit(&visit, blame(&visit, "", slice_of(MANIFEST_NAME)));
    }
    exit = finish_visit(&visit, tree_each(swap->directory, is_exported, &visit));
    if (exit == CTL_OK && has_manifest && swap->present < 0)
        exit = make_first_version(swap);
    if (exit != CTL_OK || swap->present < 0)
        return exit;
    visit = (struct visit){.swap = swap};
    return finish_visit(&visit, tree_each(swap->directory, adopt, &visit) &&
                                    has_only_exported_files(&visit, swap->version, ""));
}

/* --- the work directory --- */

/* A version has been in place, where a user or the check may have added a file to it. */
static bool remove_if_old(void *context, const char *name)
{
    struct visit *visit = context;
    const struct swap *swap = visit->swap;
    char folder[NAME_MAX + sizeof("/")];

    if (!is_version(name) || (swap->present >= 0 && text_is(name, swap->version)))
        return remove_if_dangling(visit, name);
    (void)snprintf(folder, sizeof(folder), "%s/", name);
    if (has_only_exported_files(visit, name, folder) && tree_remove(swap->directory, name))
        return true;
    if (errno != EACCES && errno != EPERM)
        return false;
    /* The files of another user's export must not stop all later ones. */
    buf_reset(&visit->why);
    visit->has_skipped = true;
    return true;
}

static bool tidy(struct visit *visit)
{
    const struct swap *swap = visit->swap;

    return remove_link(swap->work, NEXT) && tree_remove(swap->work, SCRATCH) &&
           (swap->present >= 0 || remove_link(swap->directory, MANIFEST_FOLDER)) &&
           tree_each(swap->directory, remove_if_old, visit);
}

static int refuse_other_user(const struct swap *swap)
{
    return say_error(CTL_FAILED,
                     "%s/" WORK " belongs to another user, whose export is running or was killed; "
                     "run the export as that user",
                     swap->path);
}

static bool is_work_in_place(const struct swap *swap, const struct stat *opened)
{
    struct stat facts;

    return fstatat(swap->directory, WORK, &facts, AT_SYMLINK_NOFOLLOW) == 0 &&
           facts.st_ino == opened->st_ino;
}

/* The other export's check may wait for this one, even through a service manager. */
static int wait_for_lock(const struct swap *swap)
{
    uint64_t unchecked_us = clock_now_us();

    for (bool is_first = true; flock(swap->work, LOCK_EX | LOCK_NB) != 0; is_first = false) {
        if (errno != EWOULDBLOCK)
            return fail("lock", swap->path);
        if (is_first)
            say("Waiting for another export to %s.", swap->path);
        if (!exists(swap->work, PREVIOUS))
            unchecked_us = clock_now_us();
        else if (clock_now_us() - unchecked_us > swap->patience_us)
            return say_error(CTL_FAILED,
                             "another export to %s is still in its check; if that check has "
                             "started this export, take it out of the check, and otherwise raise "
                             "--timeout",
                             swap->path);
        (void)usleep(LOCK_POLL_US);
    }
    return CTL_OK;
}

static int make_directory(struct swap *swap)
{
    swap->is_new = tree_make(AT_FDCWD, swap->path, S_IRWXU);
    if (!swap->is_new && errno != EEXIST)
        return fail("create", swap->path);
    close_descriptor(&swap->directory);
    swap->directory = tree_open(AT_FDCWD, swap->path);
    return swap->directory >= 0 ? CTL_OK : fail("open", swap->path);
}

/* An export removes the work directory before it unlocks it, which leaves `work` at -1. */
static int try_lock(struct swap *swap)
{
    bool is_new = tree_make(swap->directory, WORK, S_IRWXU);
    struct stat facts = {0};
    int exit;

    if (!is_new && errno != EEXIST)
        return errno == ENOENT || errno == EBADF ? make_directory(swap) : fail("write", swap->path);
    swap->work = tree_open(swap->directory, WORK);
    if (swap->work < 0 && errno == ENOENT)
        return CTL_OK;
    if (swap->work < 0 || fstat(swap->work, &facts) != 0)
        exit = errno == EACCES ? refuse_other_user(swap) : fail("open", swap->path);
    else if (!is_new && facts.st_uid != geteuid())
        exit = refuse_other_user(swap);
    else
        exit = wait_for_lock(swap);
    if (exit != CTL_OK || !is_work_in_place(swap, &facts))
        close_descriptor(&swap->work);
    return exit;
}

static int lock(struct swap *swap)
{
    struct visit visit = {.swap = swap};
    int exit = CTL_OK;

    while (exit == CTL_OK && swap->work < 0)
        exit = try_lock(swap);
    if (exit == CTL_OK && exists(swap->work, PREVIOUS)) {
        say_warning("an export was killed during its check, so the old files of %s come back",
                    swap->path);
        exit = swap_take_back(swap);
    }
    if (exit == CTL_OK)
        exit = open_present(swap);
    if (exit == CTL_OK)
        exit = finish_visit(&visit, tidy(&visit));
    /* What could not be recovered stays for the next export. */
    if (exit != CTL_OK)
        close_descriptor(&swap->work);
    return exit;
}

/* --- the steps --- */

/* A link stays, and its target gets the files. */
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

int swap_open(struct swap *swap, const char *path, uint64_t patience_us)
{
    int exit;

    *swap = (struct swap){
        .patience_us = patience_us, .directory = -1, .present = -1, .work = -1, .fresh = -1};
    exit = resolve(swap, path);
    if (exit != CTL_OK)
        return exit;
    swap->directory = tree_open(AT_FDCWD, swap->path);
    if (swap->directory < 0)
        return errno == ENOENT ? CTL_OK : fail("open", swap->path);
    exit = open_present(swap);
    /* In this order, `present` is never a version whose check is still running. */
    return exit == CTL_OK && exists(swap->directory, WORK) ? lock(swap) : exit;
}

int swap_begin(struct swap *swap)
{
    int exit = swap->work < 0 ? lock(swap) : CTL_OK;

    if (exit == CTL_OK)
        exit = adopt_files(swap);
    return exit == CTL_OK ? make_version(swap, &swap->fresh) : exit;
}

static bool sync_parent(const struct swap *swap)
{
    int parent = tree_open(swap->directory, "..");
    bool is_synced = parent >= 0 && sync_directory(parent);

    close_descriptor(&parent);
    return is_synced;
}

int swap_install(struct swap *swap)
{
    uint64_t number = strtoull(swap->version + strlen(OWN), NULL, 10) + 1;
    char version[SWAP_VERSION_SIZE];
    int exit;

    dkv_assert(swap->work >= 0 && swap->fresh >= 0);
    (void)snprintf(version, sizeof(version), OWN "%" PRIu64, number);
    if (renameat(swap->work, SCRATCH, swap->directory, version) != 0 ||
        symlinkat(version, swap->work, NEXT) != 0 ||
        symlinkat(swap->version, swap->work, PREVIOUS) != 0 || !sync_directory(swap->work) ||
        (swap->is_new && !sync_parent(swap)))
        return fail("write", swap->path);
    exit = switch_to(swap, NEXT);
    if (exit != CTL_OK)
        (void)swap_take_back(swap);
    return exit;
}

void swap_close(struct swap *swap)
{
    struct visit visit = {.swap = swap};

    close_descriptor(&swap->fresh);
    /* If the old files could not be brought back, the next export tries that again. */
    if (swap->work >= 0 && !exists(swap->work, PREVIOUS) &&
        (!tidy(&visit) || unlinkat(swap->directory, WORK, AT_REMOVEDIR) != 0) && errno != ENOENT)
        say_warning("old files stay in %s: %s", swap->path,
                    visit.why.len > 0 ? buf_to_text(&visit.why) : strerror(errno));
    if (visit.has_skipped)
        say_warning("old files stay in a folder %s/" OWN "NUMBER, which only its owner may remove",
                    swap->path);
    if (swap->work >= 0 && swap->is_new && swap->present < 0)
        (void)rmdir(swap->path);
    close_descriptor(&swap->work);
    close_descriptor(&swap->present);
    close_descriptor(&swap->directory);
    buf_fini(&visit.why);
}
