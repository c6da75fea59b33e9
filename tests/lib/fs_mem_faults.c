#include "fs_mem_private.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/rng.h"

/* --- crash --- */

static void tear(struct image *disk, const struct op *op, enum fs_mem_crash_mode mode,
                 struct rng *rng)
{
    size_t end = op->offset + op->len, keep_to = op->offset + (size_t)rng_below(rng, op->len + 1);

    for (size_t at = op->offset, next; at < end; at = next) {
        uint8_t lost[SECTOR] = {0};

        next = (at / SECTOR + 1) * SECTOR;
        next = next < end ? next : end;
        if (mode == FS_MEM_KEEP_PREFIX ? next <= keep_to : rng_below(rng, 2) == 0) {
            fs_mem__put_part(disk, op, at, next);
        } else if (mode == FS_MEM_TEAR && rng_below(rng, 2) == 0) {
            bool is_garbage = rng_below(rng, 2) == 0;

            for (size_t i = 0; is_garbage && i < next - at; i++)
                lost[i] = (uint8_t)rng_next(rng);
            fs_mem__put(disk, at, lost, next - at);
        }
    }
}

/* The copy's inode for one of the original. */
static struct inode *twin(const struct fs_mem *to, const struct inode *i)
{
    return i == NULL ? NULL : to->inodes[i->number];
}

static void crash_op(struct fs_mem *to, const struct op *op, bool is_kept,
                     enum fs_mem_crash_mode mode, struct rng *rng)
{
    struct op moved = *op;

    moved.inode = twin(to, op->inode);
    if (fs_mem__is_name_op(op)) {
        if (is_kept)
            fs_mem__apply_name(&to->disk, &moved);
    } else if (op->kind == OP_SIZE) {
        if (is_kept)
            fs_mem__resize(&moved.inode->disk, op->len);
    } else if (is_kept) {
        fs_mem__put_op(&moved.inode->disk, op);
    } else if (mode != FS_MEM_LOSE_ALL) {
        tear(&moved.inode->disk, op, mode, rng);
    }
}

static void crash_ops(const struct fs_mem *m, struct fs_mem *to, enum fs_mem_crash_mode mode,
                      struct rng *rng)
{
    /* Names keep their order in every mode, as a journal does. */
    size_t cut = (size_t)rng_below(rng, m->ops_count + 1);
    size_t names_cut = (size_t)rng_below(rng, m->ops_count + 1);

    for (size_t i = 0; i < m->ops_count && mode != FS_MEM_LOSE_ALL; i++) {
        bool is_kept = false;

        if (mode == FS_MEM_KEEP_PREFIX) {
            if (i > cut)
                break;
            is_kept = i < cut;
        } else if (fs_mem__is_name_op(&m->ops[i])) {
            is_kept = i < names_cut;
        } else if (m->ops[i].kind == OP_SIZE) {
            is_kept = rng_below(rng, 2) == 0;
        }
        crash_op(to, &m->ops[i], is_kept, mode, rng);
    }
}

static void drop_orphans(struct names *names)
{
    for (size_t i = 0; i < names->count;) {
        if (fs_mem__has_folder(names, names->items[i].path)) {
            i++;
            continue;
        }
        fs_mem__drop_name(names, names->items[i].path);
        i = 0;
    }
}

/* The copy has no names yet. */
static void copy_names(const struct names *names, struct fs_mem *to, struct names *copy)
{
    copy->count = copy->cap = names->count;
    copy->items = xcalloc(copy->cap, sizeof(copy->items[0]));
    for (size_t i = 0; i < names->count; i++) {
        copy->items[i] = names->items[i];
        copy->items[i].inode = twin(to, names->items[i].inode);
    }
}

/* The page cache goes on: what pends may still be lost. */
static void keep_cache(const struct fs_mem *m, struct fs_mem *to)
{
    for (size_t i = 0; i < m->inodes_count; i++) {
        fs_mem__copy_image(&to->inodes[i]->now, &m->inodes[i]->now);
        to->inodes[i]->has_lost = m->inodes[i]->has_lost;
    }
    copy_names(&m->now, to, &to->now);
    for (size_t i = 0; i < m->ops_count; i++) {
        const struct op *from = &m->ops[i];
        struct op *op = fs_mem__add_op(to, from->kind, NULL);

        *op = *from;
        op->inode = twin(to, from->inode);
        if (from->bytes != NULL)
            op->bytes = memcpy(xmalloc(from->filled), from->bytes, from->filled);
    }
}

void fs_mem__lose_cache(struct fs_mem *to)
{
    drop_orphans(&to->disk);
    copy_names(&to->disk, to, &to->now);
    for (size_t i = 0; i < to->now.count; i++) {
        struct inode *inode = to->now.items[i].inode;

        fs_mem__copy_image(&inode->now, &inode->disk);
    }
}

struct fs_mem *fs_mem__copy_disk(const struct fs_mem *m)
{
    struct fs_mem *to = mem_of(fs_mem_new());

    to->capacity = m->capacity;
    to->refuses_names = m->refuses_names;
    for (size_t i = 0; i < m->inodes_count; i++) {
        struct inode *inode = fs_mem__new_inode(to, m->inodes[i]->is_dir);

        m->inodes[i]->number = i;
        fs_mem__copy_image(&inode->disk, &m->inodes[i]->disk);
    }
    copy_names(&m->disk, to, &to->disk);
    return to;
}

struct fs *fs_mem_crash(const struct fs *fs, enum fs_mem_crash_mode mode, uint64_t seed)
{
    const struct fs_mem *m = mem_of(fs);
    struct fs_mem *to = fs_mem__copy_disk(m);
    struct rng rng;

    rng_init(&rng, seed);
    if (mode == FS_MEM_KEEP_ALL) {
        keep_cache(m, to);
        return &to->base;
    }
    crash_ops(m, to, mode, &rng);
    fs_mem__lose_cache(to);
    return &to->base;
}

/* --- what tests turn --- */

void fs_mem_watch(struct fs *fs, fs_mem_watch_fn *watch, void *ctx)
{
    mem_of(fs)->watch = watch;
    mem_of(fs)->watch_ctx = ctx;
}

void fs_mem_forget(struct fs *fs, enum fs_mem_op op)
{
    mem_of(fs)->forgotten = op;
}

uint64_t fs_mem_syncs(const struct fs *fs)
{
    return mem_of(fs)->syncs;
}

uint64_t fs_mem_ops(const struct fs *fs)
{
    return mem_of(fs)->done;
}

unsigned fs_mem_open_files(const struct fs *fs)
{
    return mem_of(fs)->opens;
}

uint64_t fs_mem_bytes_read(const struct fs *fs)
{
    return mem_of(fs)->bytes_read;
}

void fs_mem_fail_at(struct fs *fs, uint64_t nth, int status)
{
    struct fs_mem *m = mem_of(fs);

    m->fail_at = nth == 0 ? 0 : m->done + nth;
    m->fail_status = status;
}

bool fs_mem_has_failed(const struct fs *fs)
{
    return mem_of(fs)->fail_at != 0 && mem_of(fs)->done >= mem_of(fs)->fail_at;
}

void fs_mem_power_off_at(struct fs *fs, uint64_t nth)
{
    struct fs_mem *m = mem_of(fs);

    m->off_at = nth == 0 ? 0 : m->done + nth;
}

bool fs_mem_is_off(const struct fs *fs)
{
    return mem_of(fs)->off_at != 0 && mem_of(fs)->done >= mem_of(fs)->off_at;
}

void fs_mem_refuse_names(struct fs *fs, bool refuses)
{
    mem_of(fs)->refuses_names = refuses;
}

void fs_mem_set_capacity(struct fs *fs, uint64_t bytes)
{
    mem_of(fs)->capacity = bytes;
}

void fs_mem_make_unreadable(struct fs *fs, const char *path, uint64_t offset, uint64_t len)
{
    const struct name *name = fs_mem__find(&mem_of(fs)->now, path);

    dkv_assert(name != NULL);
    name->inode->hole_at = offset;
    name->inode->hole_len = len;
}

bool fs_mem_read_synced(const struct fs *fs, const char *path, size_t offset, void *to, size_t len)
{
    const struct name *name = fs_mem__find(&mem_of(fs)->disk, path);

    if (name == NULL || offset + len > name->inode->disk.len)
        return false;
    fs_mem__get(&name->inode->disk, offset, to, len);
    return true;
}

uint8_t *fs_mem_bytes(struct fs *fs, const char *path, size_t *len_out)
{
    const struct name *name = fs_mem__find(&mem_of(fs)->now, path);

    if (name == NULL || name->inode->is_dir)
        return NULL;
    *len_out = name->inode->now.len;
    return fs_mem__all(&name->inode->now);
}

static void flip(struct image *image, size_t offset, uint8_t bits)
{
    uint8_t byte;

    fs_mem__get(image, offset, &byte, 1);
    byte ^= bits;
    fs_mem__put(image, offset, &byte, 1);
}

void fs_mem_rot(struct fs *fs, const char *path, size_t offset, uint8_t bits)
{
    const struct name *name = fs_mem__find(&mem_of(fs)->now, path);

    dkv_assert(name != NULL && offset < name->inode->now.len);
    flip(&name->inode->now, offset, bits);
    if (offset < name->inode->disk.len)
        flip(&name->inode->disk, offset, bits);
}
