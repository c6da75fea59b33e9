/* The size and the free space of a file system.  Any thread; it may block. */
#ifndef OS_DISK_SPACE_H
#define OS_DISK_SPACE_H

#include <stdint.h>

/* If the file system does not tell, total_bytes is 0 and available_bytes is UINT64_MAX. */
struct disk_space {
    uint64_t total_bytes, available_bytes;
};

struct disk_space disk_space_of(const char *path);

#endif
