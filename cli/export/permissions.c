#include "cli/export/permissions.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

/* Linux allows no longer value. */
enum { ATTRIBUTE_MAX = 64 * 1024 };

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

bool permissions_copy(int from, int to, mode_t added)
{
    struct stat wanted, present;
    bool is_folder;

    if (fstat(from, &wanted) != 0 || fstat(to, &present) != 0)
        return false;
    if ((wanted.st_uid != present.st_uid || wanted.st_gid != present.st_gid) &&
        fchown(to, wanted.st_uid, wanted.st_gid) != 0)
        return false;
    /* A file with new content must not inherit the right to run as its owner. */
    is_folder = S_ISDIR(wanted.st_mode);
    wanted.st_mode &= is_folder ? 07777 : 0777;
    /* With an ACL, the mode's bits for the group are only a mask, and would grant more alone. */
    return copy_attribute(from, to, "system.posix_acl_access") &&
           (!is_folder || copy_attribute(from, to, "system.posix_acl_default")) &&
           copy_attribute(from, to, "security.selinux") && fchmod(to, wanted.st_mode | added) == 0;
}
