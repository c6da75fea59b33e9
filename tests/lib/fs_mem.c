#include "fs_mem_private.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"

/* --- names --- */

struct inode *fs_mem__new_inode(struct fs_mem *m, bool is_dir)
{
    struct inode *inode = xcalloc(1, sizeof(*inode));

    inode->is_dir = is_dir;
    inode->number = m->inodes_count;
    m->inodes = xreallocarray(m->inodes, m->inodes_count + 1, sizeof(m->inodes[0]));
    m->inodes[m->inodes_count++] = inode;
    return inode;
}

struct name *fs_mem__find(const struct names *names, const char *path)
{
    for (size_t i = 0; i < names->count; i++) {
        if (strcmp(names->items[i].path, path) == 0)
            return &names->items[i];
    }
    return NULL;
}

void fs_mem__set_name(struct names *names, const char *path, struct inode *inode)
{
    struct name *name = fs_mem__find(names, path);

    if (name == NULL) {
        if (names->count == names->cap) {
            names->cap = names->cap == 0 ? 16 : names->cap * 2;
            names->items = xreallocarray(names->items, names->cap, sizeof(names->items[0]));
        }
        name = &names->items[names->count++];
        snprintf(name->path, sizeof(name->path), "%s", path);
    }
    name->inode = inode;
}

void fs_mem__drop_name(struct names *names, const char *path)
{
    struct name *name = fs_mem__find(names, path);

    if (name != NULL)
        *name = names->items[--names->count];
}

static size_t folder_len(const char *path)
{
    const char *slash = strrchr(path, '/');

    return slash == NULL ? 0 : (size_t)(slash - path);
}

static bool is_in_folder(const char *path, const char *folder)
{
    size_t len = strcmp(folder, ".") == 0 ? 0 : strlen(folder);

    return folder_len(path) == len && strncmp(path, folder, len) == 0;
}

bool fs_mem__has_folder(const struct names *names, const char *path)
{
    char folder[PATH_BYTES];
    const struct name *name;

    if (folder_len(path) == 0)
        return true;
    dkv_assert(folder_len(path) < sizeof(folder));
    memcpy(folder, path, folder_len(path));
    folder[folder_len(path)] = '\0';
    name = fs_mem__find(names, folder);
    return name != NULL && name->inode->is_dir;
}

/* --- pending ops --- */

struct op *fs_mem__add_op(struct fs_mem *m, enum op_kind kind, struct inode *inode)
{
    struct op *op;

    if (m->ops_count == m->ops_cap) {
        m->ops_cap = m->ops_cap == 0 ? 64 : m->ops_cap * 2;
        m->ops = xreallocarray(m->ops, m->ops_cap, sizeof(m->ops[0]));
    }
    op = &m->ops[m->ops_count++];
    memset(op, 0, offsetof(struct op, path)); /* The paths are long, and most ops have none. */
    op->path[0] = op->to[0] = '\0';
    op->kind = kind;
    op->inode = inode;
    return op;
}

static void add_name_op(struct fs_mem *m, enum op_kind kind, struct inode *inode, const char *path,
                        const char *to)
{
    struct op *op = fs_mem__add_op(m, kind, inode);

    snprintf(op->path, sizeof(op->path), "%s", path);
    snprintf(op->to, sizeof(op->to), "%s", to);
}

bool fs_mem__is_name_op(const struct op *op)
{
    return op->kind >= OP_ADD;
}

void fs_mem__apply_name(struct names *names, const struct op *op)
{
    const struct name *from;

    if (op->kind == OP_ADD)
        fs_mem__set_name(names, op->path, op->inode);
    if (op->kind == OP_REMOVE)
        fs_mem__drop_name(names, op->path);
    if (op->kind == OP_RENAME) {
        from = fs_mem__find(names, op->path);
        if (from == NULL)
            return;
        fs_mem__set_name(names, op->to, from->inode);
        fs_mem__drop_name(names, op->path);
    }
}

static void settle(struct fs_mem *m, bool (*is_meant)(const struct op *op, const void *what),
                   const void *what)
{
    size_t kept = 0;

    for (size_t i = 0; i < m->ops_count; i++) {
        struct op *op = &m->ops[i];

        if (!is_meant(op, what)) {
            if (kept++ != i)
                m->ops[kept - 1] = *op;
            continue;
        }
        if (op->kind == OP_WRITE)
            fs_mem__put_op(&op->inode->disk, op);
        else if (op->kind == OP_SIZE)
            fs_mem__resize(&op->inode->disk, op->len);
        else
            fs_mem__apply_name(&m->disk, op);
        free(op->bytes);
    }
    m->ops_count = kept;
}

static bool is_of_file(const struct op *op, const void *inode)
{
    return !fs_mem__is_name_op(op) && op->inode == inode;
}

static bool is_of_folder(const struct op *op, const void *folder)
{
    return fs_mem__is_name_op(op) && (is_in_folder(op->path, folder) ||
                                      (op->kind == OP_RENAME && is_in_folder(op->to, folder)));
}

/* DKV_OK if this op may go on. */
static int count_op(struct fs_mem *m, enum fs_mem_op op)
{
    if (m->watch != NULL)
        m->watch(m->watch_ctx, &m->base, op);
    m->done++;
    m->syncs += op == FS_MEM_SYNC || op == FS_MEM_SYNC_RANGE || op == FS_MEM_SYNC_DIR;
    if (m->off_at != 0 && m->done >= m->off_at)
        return DKV_EIO;
    return m->fail_at != 0 && m->done == m->fail_at ? m->fail_status : DKV_OK;
}

static bool is_off(const struct fs_mem *m)
{
    return m->off_at != 0 && m->done + 1 > m->off_at;
}

uint64_t fs_mem_used(const struct fs *fs)
{
    const struct fs_mem *m = mem_of(fs);
    uint64_t sum = 0;

    for (size_t i = 0; i < m->now.count; i++)
        sum += m->now.items[i].inode->now.len;
    return sum;
}

static bool has_space(const struct fs_mem *m, const struct inode *inode, uint64_t size)
{
    return size <= inode->now.len || fs_mem_used(&m->base) + size - inode->now.len <= m->capacity;
}

/* What the cache had and the disk never got is gone; what pends is not clean. */
static void drop_clean_pages(struct fs_mem *m, struct inode *inode)
{
    fs_mem__copy_image(&inode->now, &inode->disk);
    for (size_t i = 0; i < m->ops_count; i++) {
        const struct op *op = &m->ops[i];

        if (op->inode != inode || fs_mem__is_name_op(op))
            continue;
        if (op->kind == OP_WRITE)
            fs_mem__put_op(&inode->now, op);
        else
            fs_mem__resize(&inode->now, op->len);
    }
    inode->has_lost = false;
}

/* --- the table --- */

static int mem_open(struct fs *fs, const char *path, unsigned flags, struct fs_file **file_out)
{
    struct fs_mem *m = mem_of(fs);
    const struct name *name = fs_mem__find(&m->now, path);
    struct inode *inode = name == NULL ? NULL : name->inode;
    struct mem_file *file;
    int status;

    if (is_off(m))
        return DKV_EIO;
    if ((flags & FS_CREATE) != 0) {
        status = count_op(m, FS_MEM_CREATE);
        if (status != DKV_OK)
            return status;
        if (inode != NULL)
            return DKV_EINVAL;
        if (!fs_mem__has_folder(&m->now, path))
            return DKV_ENOENT;
        if (m->refuses_names)
            return DKV_ENOSPC;
        inode = fs_mem__new_inode(m, false);
        fs_mem__set_name(&m->now, path, inode);
        add_name_op(m, OP_ADD, inode, path, "");
    }
    if (inode == NULL)
        return DKV_ENOENT;
    if ((flags & FS_DIRECT) != 0 && inode->has_lost)
        drop_clean_pages(m, inode);
    file = xcalloc(1, sizeof(*file));
    file->base.fs = fs;
    file->inode = inode;
    inode->opens++;
    m->opens++;
    *file_out = &file->base;
    return DKV_OK;
}

static int mem_close(struct fs_file *file)
{
    inode_of(file)->opens--;
    mem_of(file->fs)->opens--;
    free(container_of(file, struct mem_file, base));
    return DKV_OK;
}

static int mem_read(struct fs_file *file, void *to, size_t len, uint64_t offset, size_t *len_out)
{
    const struct image *image = &inode_of(file)->now;

    if (is_off(mem_of(file->fs)))
        return DKV_EIO;
    if (offset >= image->len)
        len = 0;
    else if (len > image->len - offset)
        len = image->len - (size_t)offset;
    if (inode_of(file)->hole_len > 0 &&
        offset < inode_of(file)->hole_at + inode_of(file)->hole_len &&
        offset + len > inode_of(file)->hole_at)
        return DKV_EIO;
    if (len > 0)
        fs_mem__get(image, (size_t)offset, to, len);
    mem_of(file->fs)->bytes_read += len;
    *len_out = len;
    return DKV_OK;
}

static int mem_write(struct fs_file *file, const struct iovec *iov, int iov_count, uint64_t offset)
{
    struct fs_mem *m = mem_of(file->fs);
    struct inode *inode = inode_of(file);
    int status = count_op(m, FS_MEM_WRITE);

    for (int i = 0; i < iov_count && status == DKV_OK; i++) {
        struct op *op;

        if (!has_space(m, inode, offset + iov[i].iov_len))
            return DKV_ENOSPC;
        if (iov[i].iov_len == 0)
            continue;
        op = fs_mem__add_op(m, OP_WRITE, inode);
        op->offset = (size_t)offset;
        op->len = iov[i].iov_len;
        op->filled = fs_mem__filled(iov[i].iov_base, op->len);
        if (op->filled > 0)
            op->bytes = memcpy(xmalloc(op->filled), iov[i].iov_base, op->filled);
        fs_mem__put_op(&inode->now, op);
        offset += iov[i].iov_len;
    }
    return status;
}

/* As Linux does: pages that could not be written count as clean from then on. */
static void lose_pages(struct fs_mem *m, struct inode *inode,
                       bool (*is_meant)(const struct op *op, const void *what), const void *what)
{
    size_t kept = 0;

    for (size_t i = 0; i < m->ops_count; i++) {
        if (m->ops[i].kind == OP_WRITE && is_meant(&m->ops[i], what))
            free(m->ops[i].bytes);
        else
            m->ops[kept++] = m->ops[i];
    }
    m->ops_count = kept;
    inode->has_lost = true;
}

/* What the sync of all that is_meant comes to. */
static int sync_ops(struct fs_mem *m, struct inode *inode, enum fs_mem_op op,
                    bool (*is_meant)(const struct op *op, const void *what), const void *what)
{
    int status = count_op(m, op);

    if (m->forgotten == op)
        return status;
    if (status == DKV_OK)
        settle(m, is_meant, what);
    else if (!is_off(m))
        lose_pages(m, inode, is_meant, what);
    return status;
}

struct range {
    const struct inode *inode;
    size_t from, to;
};

/* All that pends there: older bytes must not reach the disk after newer ones. */
static bool is_in_range(const struct op *op, const void *range)
{
    const struct range *r = range;

    if (fs_mem__is_name_op(op) || op->inode != r->inode)
        return false;
    return op->kind == OP_SIZE || (op->offset < r->to && op->offset + op->len > r->from);
}

static int mem_write_sync(struct fs_file *file, const struct iovec *iov, int iov_count,
                          uint64_t offset)
{
    struct fs_mem *m = mem_of(file->fs);
    struct range range = {.inode = inode_of(file), .from = (size_t)offset, .to = (size_t)offset};
    int status = mem_write(file, iov, iov_count, offset);

    for (int i = 0; i < iov_count; i++)
        range.to += iov[i].iov_len;
    return status == DKV_OK ? sync_ops(m, inode_of(file), FS_MEM_SYNC_RANGE, is_in_range, &range)
                            : status;
}

static int mem_write_zeros(struct fs_file *file, uint64_t len, uint64_t offset)
{
    struct iovec iov = {NULL, (size_t)len}; /* zeros */

    return mem_write(file, &iov, 1, offset);
}

static int mem_sync(struct fs_file *file)
{
    return sync_ops(mem_of(file->fs), inode_of(file), FS_MEM_SYNC, is_of_file, inode_of(file));
}

static int mem_size(struct fs_file *file, uint64_t *size_out)
{
    *size_out = inode_of(file)->now.len;
    return is_off(mem_of(file->fs)) ? DKV_EIO : DKV_OK;
}

static int set_size(struct fs_file *file, uint64_t size)
{
    struct fs_mem *m = mem_of(file->fs);
    struct inode *inode = inode_of(file);
    int status = count_op(m, FS_MEM_SIZE);

    if (status != DKV_OK)
        return status;
    if (!has_space(m, inode, size))
        return DKV_ENOSPC;
    fs_mem__resize(&inode->now, (size_t)size);
    fs_mem__add_op(m, OP_SIZE, inode)->len = (size_t)size;
    return DKV_OK;
}

static int mem_allocate(struct fs_file *file, uint64_t size)
{
    uint64_t now = inode_of(file)->now.len;

    return set_size(file, size > now ? size : now);
}

static int mem_rename(struct fs *fs, const char *from, const char *to)
{
    struct fs_mem *m = mem_of(fs);
    int status = count_op(m, FS_MEM_RENAME);

    if (status != DKV_OK)
        return status;
    if (fs_mem__find(&m->now, from) == NULL || !fs_mem__has_folder(&m->now, to))
        return DKV_ENOENT;
    if (m->refuses_names)
        return DKV_ENOSPC;
    add_name_op(m, OP_RENAME, NULL, from, to);
    fs_mem__apply_name(&m->now, &m->ops[m->ops_count - 1]);
    return DKV_OK;
}

static int mem_link(struct fs *fs, const char *from, const char *to)
{
    struct fs_mem *m = mem_of(fs);
    const struct name *name = fs_mem__find(&m->now, from);
    int status = count_op(m, FS_MEM_LINK);

    if (status != DKV_OK)
        return status;
    if (name == NULL || !fs_mem__has_folder(&m->now, to))
        return DKV_ENOENT;
    if (fs_mem__find(&m->now, to) != NULL)
        return DKV_EINVAL;
    if (m->refuses_names)
        return DKV_ENOSPC;
    add_name_op(m, OP_ADD, name->inode, to, "");
    fs_mem__apply_name(&m->now, &m->ops[m->ops_count - 1]);
    return DKV_OK;
}

static int mem_remove(struct fs *fs, const char *path)
{
    struct fs_mem *m = mem_of(fs);
    int status = count_op(m, FS_MEM_REMOVE);

    if (status != DKV_OK)
        return status;
    if (fs_mem__find(&m->now, path) == NULL)
        return DKV_ENOENT;
    for (size_t i = 0; i < m->now.count; i++) {
        if (is_in_folder(m->now.items[i].path, path))
            return DKV_EINVAL;
    }
    add_name_op(m, OP_REMOVE, NULL, path, "");
    fs_mem__drop_name(&m->now, path);
    return DKV_OK;
}

static int mem_mkdir(struct fs *fs, const char *path)
{
    struct fs_mem *m = mem_of(fs);
    const struct name *name = fs_mem__find(&m->now, path);
    int status = count_op(m, FS_MEM_MKDIR);

    if (status != DKV_OK)
        return status;
    if (name != NULL)
        return name->inode->is_dir ? DKV_OK : DKV_EINVAL;
    if (!fs_mem__has_folder(&m->now, path))
        return DKV_ENOENT;
    add_name_op(m, OP_ADD, fs_mem__new_inode(m, true), path, "");
    fs_mem__apply_name(&m->now, &m->ops[m->ops_count - 1]);
    return DKV_OK;
}

static int mem_sync_dir(struct fs *fs, const char *path)
{
    struct fs_mem *m = mem_of(fs);
    int status = count_op(m, FS_MEM_SYNC_DIR);

    if (status == DKV_OK && m->forgotten != FS_MEM_SYNC_DIR) {
        settle(m, is_of_folder, path);
        fs_mem__free_forgotten(m);
    }
    return status;
}

static int mem_list(struct fs *fs, const char *path, int (*each)(void *ctx, const char *name),
                    void *ctx)
{
    struct fs_mem *m = mem_of(fs);

    if (is_off(m))
        return DKV_EIO;
    if (strcmp(path, ".") != 0 && fs_mem__find(&m->now, path) == NULL)
        return DKV_ENOENT;
    for (size_t i = 0; i < m->now.count; i++) {
        const char *name = m->now.items[i].path;
        size_t skip = folder_len(name);
        int stop;

        if (!is_in_folder(name, path))
            continue;
        stop = each(ctx, name + (skip == 0 ? 0 : skip + 1));
        if (stop != 0)
            return stop;
    }
    return DKV_OK;
}

static void mem_free(struct fs *fs)
{
    struct fs_mem *m = mem_of(fs);

    for (size_t i = 0; i < m->inodes_count; i++) {
        fs_mem__free_image(&m->inodes[i]->now);
        fs_mem__free_image(&m->inodes[i]->disk);
        free(m->inodes[i]);
    }
    for (size_t i = 0; i < m->ops_count; i++)
        free(m->ops[i].bytes);
    free(m->inodes);
    free(m->now.items);
    free(m->disk.items);
    free(m->ops);
    free(m);
}

static const struct fs_ops mem_ops = {
    .open = mem_open,
    .close = mem_close,
    .read = mem_read,
    .write = mem_write,
    .write_sync = mem_write_sync,
    .write_zeros = mem_write_zeros,
    .sync = mem_sync,
    .size = mem_size,
    .allocate = mem_allocate,
    .rename = mem_rename,
    .link = mem_link,
    .remove = mem_remove,
    .mkdir = mem_mkdir,
    .sync_dir = mem_sync_dir,
    .list = mem_list,
    .free = mem_free,
};

struct fs *fs_mem_new(void)
{
    struct fs_mem *m = xcalloc(1, sizeof(*m));

    mem_keep_freed(0, 0);
    m->base.ops = &mem_ops;
    m->capacity = UINT64_MAX / 2;
    return &m->base;
}
