#include "os/disk_space.h"

#include <sys/statvfs.h>

struct disk_space disk_space_of(const char *path)
{
    struct statvfs disk;

    /* Some file systems report no size at all. */
    if (statvfs(path, &disk) != 0 || disk.f_blocks == 0)
        return (struct disk_space){.available_bytes = UINT64_MAX};
    return (struct disk_space){.total_bytes = (uint64_t)disk.f_blocks * disk.f_frsize,
                               .available_bytes = (uint64_t)disk.f_bavail * disk.f_frsize};
}
