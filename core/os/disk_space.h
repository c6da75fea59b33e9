/* The size and the free space of a file system.  Any thread; it may block. */
#ifndef OS_DISK_SPACE_H
#define OS_DISK_SPACE_H

#include <stdbool.h>
#include <stdint.h>

/* If the file system does not tell, total_bytes is 0 and available_bytes is UINT64_MAX. */
struct disk_space {
    uint64_t total_bytes, available_bytes;
};

struct disk_space disk_space_of(const char *path);
/* What this process can still write there.  Root may use the blocks that ext4 reserves for it. */
uint64_t disk_writable_bytes(const char *path);
/* Both are on one file system, or that cannot be told. */
bool disk_is_shared(const char *path, const char *other_path);
/* A file may take less space there than its size. */
bool disk_may_compress(const char *path);

#endif
