/* Reads a file of bbolt, the B+tree in which etcd keeps its data.  Numbers are little-endian.
 *
 *   page:    u64 id | u16 type | u16 count | u32 further pages | meta, or `count` elements | data
 *   meta:    u32 magic | u32 version | u32 page size | u32 flags | root bucket | u64 free list
 *            | u64 pages | u64 transaction | u64 FNV-1a of all that; in pages 0 and 1
 *   branch:  u32 distance to its key | u32 key_len | u64 child page
 *   leaf:    u32 flags | u32 distance to its key | u32 key_len | u32 value_len
 *   bucket:  u64 root page | u64 sequence | a leaf page, if the root is 0
 *
 * Only the meta pages have checksums, so every offset and the order of all keys are checked.  Memory
 * holds one path from the root to a leaf.  Functions return the exit code, and have said why they
 * failed. */
#ifndef CLI_ETCD_FILE_BOLT_H
#define CLI_ETCD_FILE_BOLT_H

#include <stdbool.h>

#include "base/buf.h"

struct bolt {
    int fd;           /* borrowed */
    const char *name; /* for messages */
    uint64_t size;    /* of the file */
    uint64_t page_size, pages, root;
};

/* It is borrowed during the call. */
struct bolt_item {
    struct dkv_slice key, value;
    uint64_t offset;     /* of the value in the file */
    uint64_t bytes_read; /* of this bucket, so far */
    bool is_bucket;
};

/* Anything but CTL_OK ends the scan, and is returned. */
typedef int bolt_item_fn(void *context, const struct bolt_item *item);

bool bolt_has_magic(struct dkv_slice start_of_file);
int bolt_open(struct bolt *bolt, int fd, const char *name);
/* Gives the items of a bucket in the order of their keys.  Without the bucket, the file is foreign. */
int bolt_scan(const struct bolt *bolt, const char *bucket, bolt_item_fn *each, void *context);
/* Replaces the content of `to` with these bytes of the file. */
int bolt_read(const struct bolt *bolt, uint64_t offset, size_t len, struct buf *to);
/* Says that the file is corrupted, and has `what` at the offset. */
int bolt_refuse(const struct bolt *bolt, const char *what, uint64_t offset);

#endif
