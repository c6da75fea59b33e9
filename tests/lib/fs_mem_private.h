/* What the files in memory are made of, for fs_mem.c, which does what a caller asks for, fs_mem_faults.c,
 * which does to them what a test asks for, and fs_mem_image.c, which has their bytes. */
#ifndef TESTS_FS_MEM_PRIVATE_H
#define TESTS_FS_MEM_PRIVATE_H

#include "base/list.h"
#include "fs_mem.h"

enum { SECTOR = 512, PATH_BYTES = 128 };

/* The bytes of a file.  A copy costs next to nothing, and zeros take no memory. */
struct image {
    size_t len;
    struct pages *pages; /* NULL: all zeros */
    uint8_t *flat;       /* takes the place of the pages once a test has asked for all bytes */
};

struct inode {
    size_t number; /* in the list of all, which a copy has in the same order */
    bool is_dir;
    unsigned opens;
    bool has_lost; /* a sync failed: the cache has what will never be on the disk */
    struct image now, disk;
    uint64_t hole_at, hole_len; /* cannot be read */
};

struct name {
    char path[PATH_BYTES];
    struct inode *inode;
};

struct names {
    struct name *items;
    size_t count, cap;
};

enum op_kind { OP_WRITE, OP_SIZE, OP_ADD, OP_REMOVE, OP_RENAME };

struct op {
    enum op_kind kind;
    struct inode *inode; /* OP_WRITE, OP_SIZE, OP_ADD */
    size_t offset, len;  /* OP_SIZE: len is the new size */
    uint8_t *bytes;      /* the first `filled` ones; zeros follow */
    size_t filled;
    char path[PATH_BYTES], to[PATH_BYTES];
};

struct fs_mem {
    struct fs base;
    struct inode **inodes;
    size_t inodes_count;
    struct names now, disk;
    struct op *ops; /* pending, in order */
    size_t ops_count, ops_cap;
    uint64_t syncs;
    uint64_t done, fail_at, off_at, capacity, bytes_read;
    bool refuses_names;
    unsigned opens;
    int fail_status;
    fs_mem_watch_fn *watch;
    void *watch_ctx;
    enum fs_mem_op forgotten;
};

struct mem_file {
    struct fs_file base;
    struct inode *inode;
};

static inline struct fs_mem *mem_of(const struct fs *fs)
{
    return container_of((void *)(uintptr_t)fs, struct fs_mem, base);
}

static inline struct inode *inode_of(struct fs_file *file)
{
    return container_of(file, struct mem_file, base)->inode;
}

void fs_mem__copy_image(struct image *to, const struct image *from);
void fs_mem__free_image(struct image *image);
void fs_mem__resize(struct image *image, size_t len);
void fs_mem__put(struct image *image, size_t offset, const uint8_t *bytes, size_t len);
/* The part of a write that lies between these two offsets of the file. */
void fs_mem__put_part(struct image *image, const struct op *op, size_t from, size_t to);
void fs_mem__put_op(struct image *image, const struct op *op);
void fs_mem__get(const struct image *image, size_t offset, uint8_t *to, size_t len);
uint8_t *fs_mem__all(struct image *image); /* zeros as well */
uint64_t fs_mem__digest(const struct image *image);
/* Answers a length behind which all these bytes are zeros; not always the shortest. */
size_t fs_mem__filled(const uint8_t *bytes, size_t len);
void fs_mem__free_forgotten(struct fs_mem *m);
struct inode *fs_mem__new_inode(struct fs_mem *m, bool is_dir);
struct name *fs_mem__find(const struct names *names, const char *path);
void fs_mem__set_name(struct names *names, const char *path, struct inode *inode);
void fs_mem__drop_name(struct names *names, const char *path);
bool fs_mem__has_folder(const struct names *names, const char *path);
struct op *fs_mem__add_op(struct fs_mem *m, enum op_kind kind, struct inode *inode);
bool fs_mem__is_name_op(const struct op *op);
void fs_mem__apply_name(struct names *names, const struct op *op);
/* What is on the disk of `m`, and nothing of its cache, until fs_mem__lose_cache. */
struct fs_mem *fs_mem__copy_disk(const struct fs_mem *m);
void fs_mem__lose_cache(struct fs_mem *m);

#endif
