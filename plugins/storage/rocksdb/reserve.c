#include "reserve.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "status.h"

#define HEADROOM_MIN ((uint64_t)16 << 20)
#define HEADROOM_MAX ((uint64_t)2 << 30)
#define HELD_MAX     ((uint64_t)64 << 20)
#define LEFT_FOR_LOG ((uint64_t)1 << 20)
#define DISK_SHARE   16 /* The headroom is at most this part of the disk. */

int reserve_open(struct reserve *reserve, const struct folder *folder, struct dkv_error *err)
{
    struct statvfs disk;

    reserve->fd = openat(folder->fd, "reserve", O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (reserve->fd < 0)
        return status_of_errno("create a file in", folder->path, err);
    pthread_mutex_init(&reserve->lock, NULL);
    reserve->disk_bytes = fstatvfs(reserve->fd, &disk) == 0 && disk.f_blocks != 0
                              ? (uint64_t)disk.f_blocks * disk.f_frsize
                              : UINT64_MAX;
    atomic_store(&reserve->free_bytes, UINT64_MAX);
    return DKV_OK;
}

void reserve_close(struct reserve *reserve)
{
    if (reserve->fd < 0)
        return;
    (void)close(reserve->fd);
    pthread_mutex_destroy(&reserve->lock);
}

/* The file stays empty, so that a copy of the directory does not carry the reserve. A file system
 * that cannot allocate in advance counts as having room. */
static bool allocate(int fd, uint64_t bytes)
{
    return fallocate(fd, FALLOC_FL_KEEP_SIZE, 0, (off_t)bytes) == 0 ||
           (errno != ENOSPC && errno != EDQUOT);
}

static uint64_t allocated_bytes(int fd)
{
    struct stat file;

    return fstat(fd, &file) == 0 ? (uint64_t)file.st_blocks * 512 : 0;
}

static uint64_t headroom_bytes(const struct reserve *reserve)
{
    uint64_t bytes = HEADROOM_MIN;

    while (bytes < atomic_load(&reserve->data_bytes) && bytes < HEADROOM_MAX)
        bytes *= 2;
    return MIN(bytes, reserve->disk_bytes / DISK_SHARE);
}

static void adjust(struct reserve *reserve, uint64_t available, bool is_writing)
{
    uint64_t held = allocated_bytes(reserve->fd), room = available + held;
    uint64_t headroom = headroom_bytes(reserve), wanted = MIN(headroom / 2, HELD_MAX);
    uint64_t possible = room > LEFT_FOR_LOG ? room - LEFT_FOR_LOG : 0;
    bool is_full = room < headroom;

    wanted = MIN(wanted, possible);
    /* An earlier release would help compactions, but another program could then take the space. */
    if (is_full && is_writing) {
        if (held != 0 && ftruncate(reserve->fd, 0) == 0)
            held = 0;
    } else if (held < wanted) {
        is_full = !allocate(reserve->fd, wanted) || is_full;
        held = allocated_bytes(reserve->fd);
    }
    atomic_store(&reserve->held_bytes, held);
    atomic_store(&reserve->free_bytes, room);
    atomic_store(&reserve->is_full, is_full);
}

void reserve_update(struct reserve *reserve, bool is_writing)
{
    struct statvfs disk;

    pthread_mutex_lock(&reserve->lock);
    if (fstatvfs(reserve->fd, &disk) == 0 && disk.f_blocks != 0)
        adjust(reserve, (uint64_t)disk.f_bavail * disk.f_frsize, is_writing);
    pthread_mutex_unlock(&reserve->lock);
}

bool reserve_probe(const struct folder *folder, uint64_t bytes)
{
    int fd = openat(folder->fd, "probe", O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    bool has_room;

    if (fd < 0)
        return errno != ENOSPC && errno != EDQUOT;
    (void)unlinkat(folder->fd, "probe", 0);
    has_room = allocate(fd, bytes);
    (void)close(fd);
    return has_room;
}
