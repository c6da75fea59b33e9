#include "os/disk_space.h"

#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/vfs.h>
#include <unistd.h>

enum { ZFS_MAGIC = 0x2fc12fc1 };

struct disk_space disk_space_of(const char *path)
{
    struct statvfs disk;

    /* Some file systems report no size at all. */
    if (statvfs(path, &disk) != 0 || disk.f_blocks == 0)
        return (struct disk_space){.available_bytes = UINT64_MAX};
    return (struct disk_space){.total_bytes = (uint64_t)disk.f_blocks * disk.f_frsize,
                               .available_bytes = (uint64_t)disk.f_bavail * disk.f_frsize};
}

uint64_t disk_writable_bytes(const char *path)
{
    struct statvfs disk;

    if (statvfs(path, &disk) != 0 || disk.f_blocks == 0)
        return UINT64_MAX;
    return (uint64_t)(geteuid() == 0 ? disk.f_bfree : disk.f_bavail) * disk.f_frsize;
}

bool disk_is_shared(const char *path, const char *other_path)
{
    struct stat one, other;

    return stat(path, &one) != 0 || stat(other_path, &other) != 0 || one.st_dev == other.st_dev;
}

bool disk_may_compress(const char *path)
{
    struct statfs fs;

    return statfs(path, &fs) == 0 &&
           (fs.f_type == ZFS_MAGIC || (uint32_t)fs.f_type == BTRFS_SUPER_MAGIC);
}
