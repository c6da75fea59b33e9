#include "cli/export/permissions.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "cli/export/tree.h"

/* Linux allows no longer value. */
enum { ATTRIBUTE_MAX = 64 * 1024 };

#define ACCESS_ACL "system.posix_acl_access"

static bool is_absent(ssize_t len)
{
    return len < 0 && (errno == ENODATA || errno == ENOTSUP);
}

/* An equal value is not set again, because that may need a privilege. */
static bool copy_attribute(int from, int to, const char *name)
{
    static char wanted[ATTRIBUTE_MAX], present[ATTRIBUTE_MAX];
    ssize_t present_len = fgetxattr(to, name, present, sizeof(present));
    ssize_t len = fgetxattr(from, name, wanted, sizeof(wanted));

    if (is_absent(len))
        return present_len < 0 || fremovexattr(to, name) == 0;
    if (len < 0)
        return false;
    return (len == present_len && memcmp(wanted, present, (size_t)len) == 0) ||
           fsetxattr(to, name, wanted, (size_t)len, 0) == 0;
}

/* Whether the group decides who may read.  Files of an export are replaced, and not written. */
static bool has_rights_for_group(int fd, mode_t mode)
{
    return ((mode >> 3 ^ mode) & (S_IROTH | S_IXOTH)) != 0 ||
           !is_absent(fgetxattr(fd, ACCESS_ACL, NULL, 0));
}

/* A user namespace answers EINVAL for an id that it does not map. */
static bool is_forbidden(void)
{
    return errno == EPERM || errno == EINVAL;
}

bool permissions_offer(int fd, uid_t owner)
{
    return fchown(fd, owner, (gid_t)-1) == 0 || is_forbidden();
}

/* A user may be unable to give a group.  It is not missed if it reads just as others do, or if the
 * folder above lets in the same users, so that this one can be open to all who reach it. */
static bool copy_owner(int from, int to, struct stat *wanted, bool needs_group)
{
    struct stat present;

    if (fstat(to, &present) != 0 ||
        (wanted->st_uid != present.st_uid && !permissions_offer(to, wanted->st_uid)))
        return false;
    if (wanted->st_gid == present.st_gid || fchown(to, (uid_t)-1, wanted->st_gid) == 0)
        return true;
    if (!is_forbidden())
        return false;
    if (needs_group && has_rights_for_group(from, wanted->st_mode)) {
        errno = EPERM;
        return false;
    }
    if ((wanted->st_mode & S_IWOTH) == 0)
        wanted->st_mode &= ~(mode_t)S_IWGRP;
    wanted->st_mode |= wanted->st_mode >> 3 & (S_IROTH | S_IXOTH);
    return true;
}

/* A chmod by a user outside the group clears a folder's setgid, by which its files get that group. */
static bool set_mode(int fd, mode_t mode)
{
    struct stat present;

    if (fstat(fd, &present) != 0)
        return false;
    return (present.st_mode & 07777 & (mode | ~(mode_t)S_ISGID)) == mode || fchmod(fd, mode) == 0;
}

static bool copy(int from, int to, struct stat wanted, bool needs_group)
{
    bool is_folder = S_ISDIR(wanted.st_mode);

    /* A file with new content must not inherit the right to run as its owner. */
    wanted.st_mode &= is_folder ? 07777 : 0777;
    /* With an ACL, the mode's bits for the group are only a mask, and would grant more alone. */
    return copy_owner(from, to, &wanted, needs_group) && copy_attribute(from, to, ACCESS_ACL) &&
           (!is_folder || copy_attribute(from, to, "system.posix_acl_default")) &&
           copy_attribute(from, to, "security.selinux") && set_mode(to, wanted.st_mode);
}

bool permissions_copy(int from, int to, mode_t kept)
{
    struct stat wanted;

    if (fstat(from, &wanted) != 0)
        return false;
    wanted.st_mode &= kept;
    return copy(from, to, wanted, true);
}

int permissions_make_folder(int parent, const char *name, int model, mode_t added,
                            bool is_within_model)
{
    struct stat wanted;
    mode_t mask;
    int fd, error;

    if (fstat(model, &wanted) != 0)
        return -1;
    wanted.st_mode |= S_IRWXU | added;
    /* With its final mode from the start, the folder keeps an inherited setgid. */
    mask = umask(0);
    fd = mkdirat(parent, name, wanted.st_mode & 01777) == 0 ? tree_open(parent, name) : -1;
    umask(mask);
    if (fd < 0 || copy(model, fd, wanted, !is_within_model))
        return fd;
    error = errno;
    close(fd);
    errno = error;
    return -1;
}

/* --- the model for a new file --- */

static bool have_same_users(int one, int other)
{
    static char acl[ATTRIBUTE_MAX], other_acl[ATTRIBUTE_MAX];
    ssize_t len = fgetxattr(one, ACCESS_ACL, acl, sizeof(acl));
    struct stat facts, other_facts;

    return fstat(one, &facts) == 0 && fstat(other, &other_facts) == 0 &&
           facts.st_uid == other_facts.st_uid && facts.st_gid == other_facts.st_gid &&
           fgetxattr(other, ACCESS_ACL, other_acl, sizeof(other_acl)) == len &&
           (len < 0 || memcmp(acl, other_acl, (size_t)len) == 0);
}

struct search {
    int folder;
    struct permissions_model *model;
};

static bool narrow_model(void *context, const char *name)
{
    const struct search *search = context;
    struct permissions_model *model = search->model;
    struct stat facts;
    int fd;

    if (fstatat(search->folder, name, &facts, AT_SYMLINK_NOFOLLOW) != 0)
        return false;
    if (!S_ISREG(facts.st_mode) || strcmp(name, MANIFEST_NAME) == 0)
        return true;
    fd = tree_open_entry(search->folder, name);
    if (fd < 0)
        return false;
    model->kept &= facts.st_mode | S_IRWXU;
    if (model->fd < 0) {
        model->fd = fd;
        return true;
    }
    if (!have_same_users(model->fd, fd))
        model->kept &= S_IRWXU;
    close(fd);
    return true;
}

bool permissions_find_model(int parent, const char *name, struct permissions_model *model_out)
{
    struct search search = {.folder = tree_open(parent, name), .model = model_out};
    int error;

    *model_out = (struct permissions_model){.fd = -1, .kept = 0666};
    if (search.folder < 0)
        return errno == ENOENT || errno == ENOTDIR;
    error = tree_each(search.folder, narrow_model, &search) ? 0 : errno;
    close(search.folder);
    errno = error;
    return error == 0;
}
