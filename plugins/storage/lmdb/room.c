/* How much room is left: in the map, and on the disk.
 *
 * A disk that is full must not stop what is committed already, nor deletes, which are how clients make room:
 * LMDB writes new pages for both.  So some of the disk is taken in advance, behind the end of the file, and
 * the store says that it is full when there is no more of it to be had.  Where the file system cannot
 * reserve space, the store says so while that much is still free. */
#include "env.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/vfs.h>

#define ZFS_MAGIC     0x2fc12fc1
#define DISK_SHARE    16                  /* of a small disk no more than this part is taken */
#define DISK_LEFT     ((uint64_t)1 << 20) /* for the names of files: the log has to begin new ones */
#define FIRST_RESERVE ((uint64_t)8 << 20) /* of an empty store */
#define KEPT_SHARE    4                   /* and of that, this part is not for values alone */

/* What is taken of the disk behind the end of what is in use. */
static uint64_t taken_bytes(mdb_filehandle_t fd, uint64_t used)
{
    struct stat file;
    uint64_t taken = fstat(fd, &file) == 0 ? (uint64_t)file.st_blocks * 512 : 0;

    return taken > used ? taken - used : 0;
}

uint64_t env_used_bytes(const struct env *env)
{
    uint64_t file = atomic_load(&env->file_bytes), unused = atomic_load(&env->free_bytes);

    return file > unused ? file - unused : 0;
}

void env_grow_reserve(struct env *env, uint64_t bytes)
{
    uint64_t reserve = atomic_load(&env->disk_reserve);

    while (reserve < bytes && reserve < env->disk_reserve_max)
        reserve *= 2;
    atomic_store(&env->disk_reserve,
                 reserve < env->disk_reserve_max ? reserve : env->disk_reserve_max);
}

void env_reserve(struct env *env, const char *path, uint64_t bytes)
{
    struct statvfs disk;
    mdb_filehandle_t fd;
    uint64_t taken = 0;

    env->disk_reserve_max = bytes;
    if (statvfs(path, &disk) == 0 && disk.f_blocks != 0 &&
        (uint64_t)disk.f_blocks * disk.f_frsize / DISK_SHARE < bytes)
        env->disk_reserve_max = (uint64_t)disk.f_blocks * disk.f_frsize / DISK_SHARE;
    /* The reserve of an earlier start stays. The file system's own blocks must not double it. */
    if (mdb_env_get_fd(env->mdb, &fd) == 0)
        taken = taken_bytes(fd, atomic_load(&env->file_bytes));
    atomic_store(&env->disk_reserve, FIRST_RESERVE);
    env_grow_reserve(env, taken - taken / 8);
}

static bool is_on_zfs(mdb_filehandle_t fd)
{
    struct statfs fs;

    return fstatfs(fd, &fs) == 0 && fs.f_type == ZFS_MAGIC;
}

/* Takes what is missing of the reserve, as far as there is.  False: the file system cannot reserve
 * space, or its count of blocks does not show it.  ZFS only checks that the space is free, and with
 * parity or copies it counts more blocks than the file has. */
static bool reserve_take(mdb_filehandle_t fd, uint64_t used, uint64_t reserve, uint64_t left)
{
    uint64_t taken = taken_bytes(fd, used), more = reserve > taken ? reserve - taken : 0;

    if (is_on_zfs(fd))
        return false;
    left = left > DISK_LEFT ? left - DISK_LEFT : 0;
    more = more < left ? more : left;
    if (more == 0)
        return true;
    if (fallocate(fd, FALLOC_FL_KEEP_SIZE, (off_t)used, (off_t)(taken + more)) != 0)
        return errno == ENOSPC || errno == EDQUOT;
    return taken_bytes(fd, used) >= taken + more;
}

/* What commits can still write to the disk without anybody else's help.  If the file system does not
 * tell its size, that is found out when a commit fails. */
static uint64_t disk_room(const struct env *env, uint64_t used)
{
    mdb_filehandle_t fd;
    struct statvfs disk;
    uint64_t left, taken;

    if (mdb_env_get_fd(env->mdb, &fd) != 0 || fstatvfs(fd, &disk) != 0 || disk.f_blocks == 0)
        return UINT64_MAX;
    left = (uint64_t)disk.f_bavail * disk.f_frsize;
    if (reserve_take(fd, used, env->disk_reserve, left)) {
        taken = taken_bytes(fd, used);
    } else {
        /* The log and the history can use the same space, so only half of it counts as reserved. */
        taken = left / 2;
        left -= taken;
    }
    return taken >= env->disk_reserve ? taken + left : taken + atomic_load(&env->free_bytes);
}

static uint64_t map_room(const struct env *env, uint64_t used)
{
    uint64_t room = used < env->map_bytes ? env->map_bytes - used : 0;

    return room < env->disk_reserve ? room + atomic_load(&env->free_bytes) : room;
}

void env_measure(struct env *env)
{
    uint64_t used = atomic_load(&env->file_bytes);
    uint64_t disk, map;

    /* Deletes may have to copy every page. */
    env_grow_reserve(env, used);
    disk = disk_room(env, used);
    map = map_room(env, used);
    atomic_store(&env->full, used >= env->limit + atomic_load(&env->free_bytes));
    atomic_store(&env->disk_full, disk < env->disk_reserve);
    atomic_store(&env->room, disk < map ? disk : map);
}

bool env_has_room_for(const struct env *env, uint64_t bytes)
{
    return bytes + env->disk_reserve / KEPT_SHARE <= atomic_load(&env->room);
}
