/* The free disk space that a task needs, estimated from the live data. Whoever copies the data asks
 * here before the work begins. Pure functions, for the daemon and for storage plugins. */
#ifndef COMMON_SPACE_H
#define COMMON_SPACE_H

#include <stdint.h>

enum space_task {
    SPACE_MAKE_SNAPSHOT,    /* as a leader does for a new member */
    SPACE_INSTALL_SNAPSHOT, /* as that member does */
    SPACE_DEFRAGMENT,
    SPACE_SALVAGE /* --recover-alone, and the start that follows it */
};

/* Free pages, replaced values and reserves do not count. */
struct live_data {
    uint64_t records;
    uint64_t record_bytes; /* their keys and values */
    uint64_t stored_bytes; /* what they take in a new storage; 0 if that has no files */
    uint64_t leaf_bytes;   /* the part of that which doubles if leaves are half empty; 0: unknown */
};

/* Where both are on one disk, that disk needs their sum. */
struct space_need {
    uint64_t data_dir_bytes, storage_bytes;
    uint64_t optional_bytes; /* the part of storage_bytes without which the task still succeeds */
};

#define SPACE_MIB ((uint64_t)1 << 20)

static inline uint64_t space__min(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

/* A restore begins only if this much is free. */
static inline uint64_t space__with_margin(uint64_t bytes)
{
    return bytes + bytes / 16 + SPACE_MIB;
}

/* A new storage takes a reserve for deletes, which doubles until it is as large as the data. */
static inline uint64_t space__reserve_bytes(uint64_t stored_bytes, uint64_t disk_bytes)
{
    enum { DISK_SHARE = 16 };
    uint64_t bytes = 8 * SPACE_MIB;

    while (bytes < stored_bytes && bytes < 256 * SPACE_MIB)
        bytes *= 2;
    return disk_bytes == 0 ? bytes : space__min(bytes, disk_bytes / DISK_SHARE);
}

/* `disk_bytes` is the size of the storage's file system, or 0 if that is not known. */
static inline struct space_need space_estimate(enum space_task task, const struct live_data *live,
                                               uint64_t disk_bytes)
{
    enum { RECORD_HEADER_BYTES = 8, EMPTY_STORAGE_BYTES = 256 << 10 };
    uint64_t file = live->record_bytes + live->records * RECORD_HEADER_BYTES;
    uint64_t stored = live->stored_bytes;
    uint64_t reserve = stored == 0 ? 0 : space__reserve_bytes(stored, disk_bytes);

    switch (task) {
    case SPACE_MAKE_SNAPSHOT:
        return (struct space_need){.data_dir_bytes = file};
    case SPACE_INSTALL_SNAPSHOT:
        return (struct space_need){
            .data_dir_bytes = file, .storage_bytes = stored + reserve, .optional_bytes = reserve};
    case SPACE_DEFRAGMENT:
        /* The copy takes its reserve only once the old files are gone. A long one leaves the log
         * some space meanwhile. */
        return (struct space_need){.storage_bytes = EMPTY_STORAGE_BYTES + stored +
                                                    space__min(stored, 2 * SPACE_MIB)};
    default:
        /* The start loads the salvaged snapshot, and then restores that data to raise the
         * revisions. The restore stages a backup, makes a snapshot, and builds a second content
         * beside the first. */
        return (struct space_need){.data_dir_bytes = 2 * file + space__with_margin(file),
                                   .storage_bytes = stored + reserve +
                                                    space__with_margin(stored + live->leaf_bytes)};
    }
}

#endif
