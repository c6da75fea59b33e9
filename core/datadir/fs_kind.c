#include "datadir/fs_kind.h"

#include <libgen.h>
#include <limits.h>
#include <linux/magic.h>
#include <stdio.h>
#include <string.h>
#include <sys/statvfs.h>
#include <sys/vfs.h>

#include "base/error.h"

/* The numbers are those that <linux/magic.h> may lack. */
static const struct {
    unsigned long magic;
    const char *name;
    bool is_unsafe, is_local;
} kinds[] = {
    {TMPFS_MAGIC, "tmpfs", .is_unsafe = true, .is_local = true},
    {RAMFS_MAGIC, "ramfs", .is_unsafe = true, .is_local = true},
    {OVERLAYFS_SUPER_MAGIC, "overlayfs", .is_unsafe = true, .is_local = true},
    {NFS_SUPER_MAGIC, "nfs", .is_unsafe = true},
    {SMB_SUPER_MAGIC, "cifs", .is_unsafe = true},
    {0xff534d42, "cifs", .is_unsafe = true},
    {V9FS_MAGIC, "9p", .is_unsafe = true},
    {0xfe534d42, "smb2", .is_local = false},
    {0x00c36400, "ceph", .is_local = false},
    {0x65735546, "fuse", .is_local = false},
    {EXT4_SUPER_MAGIC, "ext4", .is_local = true},
    {0x58465342, "xfs", .is_local = true},
    {BTRFS_SUPER_MAGIC, "btrfs", .is_local = true},
    {F2FS_SUPER_MAGIC, "f2fs", .is_local = true},
    {0x2fc12fc1, "zfs", .is_local = true},
    {0xca451a4e, "bcachefs", .is_local = true},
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
        kind_out->is_local = kinds[i].is_local;
    }
    describe_mount((unsigned long)fs.f_flags, kind_out->mount, sizeof(kind_out->mount));
    return true;
}

int fs_kind_check_local(const char *data_dir, struct dkv_error *err)
{
    struct fs_kind kind;
    char copy[PATH_MAX];

    (void)snprintf(copy, sizeof(copy), "%s", data_dir);
    if ((!fs_kind_of(data_dir, &kind) && !fs_kind_of(dirname(copy), &kind)) || kind.is_local)
        return DKV_OK;
    return dkv_error_set(err, DKV_EINVAL,
                         "the file system (%s) is not known to be local; network file systems "
                         "and FUSE can lose acknowledged writes, so use a local disk",
                         kind.name);
}
