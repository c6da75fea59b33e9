#include "datadir/fs_kind.h"

#include <linux/magic.h>
#include <stdio.h>
#include <string.h>
#include <sys/statvfs.h>
#include <sys/vfs.h>

#ifndef CIFS_SUPER_MAGIC
#define CIFS_SUPER_MAGIC 0xff534d42
#endif
#ifndef XFS_SUPER_MAGIC
#define XFS_SUPER_MAGIC 0x58465342
#endif
#define ZFS_SUPER_MAGIC 0x2fc12fc1

static const struct {
    unsigned long magic;
    const char *name;
    bool is_unsafe;
} kinds[] = {
    {TMPFS_MAGIC, "tmpfs", true},
    {RAMFS_MAGIC, "ramfs", true},
    {OVERLAYFS_SUPER_MAGIC, "overlayfs", true},
    {NFS_SUPER_MAGIC, "nfs", true},
    {SMB_SUPER_MAGIC, "cifs", true},
    {CIFS_SUPER_MAGIC, "cifs", true},
    {V9FS_MAGIC, "9p", true},
    {EXT4_SUPER_MAGIC, "ext4", false},
    {XFS_SUPER_MAGIC, "xfs", false},
    {BTRFS_SUPER_MAGIC, "btrfs", false},
    {F2FS_SUPER_MAGIC, "f2fs", false},
    {ZFS_SUPER_MAGIC, "zfs", false},
};

static void describe_mount(unsigned long flags, char *to, size_t size)
{
    static const struct {
        unsigned long flag;
        const char *name;
    } options[] = {
        {ST_NOSUID, "nosuid"},   {ST_NODEV, "nodev"},           {ST_NOEXEC, "noexec"},
        {ST_NOATIME, "noatime"}, {ST_NODIRATIME, "nodiratime"}, {ST_RELATIME, "relatime"},
    };

    snprintf(to, size, "%s", (flags & ST_RDONLY) != 0 ? "ro" : "rw");
    for (size_t i = 0; i < sizeof(options) / sizeof(options[0]); i++) {
        size_t used = strlen(to);

        if ((flags & options[i].flag) != 0)
            snprintf(to + used, size - used, ",%s", options[i].name);
    }
}

bool fs_kind_of(const char *path, struct fs_kind *kind_out)
{
    struct statfs fs;
    unsigned long magic;

    if (statfs(path, &fs) != 0)
        return false;
    magic = (unsigned long)fs.f_type & 0xffffffff;
    *kind_out = (struct fs_kind){.is_unsafe = false};
    snprintf(kind_out->name, sizeof(kind_out->name), "0x%lx", magic);
    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        if (kinds[i].magic != magic)
            continue;
        snprintf(kind_out->name, sizeof(kind_out->name), "%s", kinds[i].name);
        kind_out->is_unsafe = kinds[i].is_unsafe;
    }
    describe_mount((unsigned long)fs.f_flags, kind_out->mount, sizeof(kind_out->mount));
    return true;
}
