#include "cli/etcd/file/bolt.h"

#include <errno.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/codec.h"
#include "base/minmax.h"
#include "base/slice.h"
#include "cli/exit.h"
#include "cli/fields.h"
#include "cli/term/term.h"
#include "kv/txn.h"

#define BOLT_MAGIC UINT32_C(0xed0cdaed)

enum {
    BOLT_VERSION = 2,
    PAGE_BRANCH = 1,
    PAGE_LEAF = 2,
    LEAF_IS_BUCKET = 1,
    HEADER_BYTES = 16,
    META_BYTES = 64,
    ELEMENT_BYTES = 16,
    BUCKET_BYTES = 16,
    PAGE_BYTES_MIN = 512,
    PAGE_BYTES_MAX = 1 << 20,
    /* A leaf has only a few large values, and etcd advises against any above 10 MiB. */
    NODE_BYTES_MAX = 512 << 20,
    DEPTH_MAX = 32
};

int bolt_refuse(const struct bolt *bolt, const char *what, uint64_t offset)
{
    return say_error(CTL_FAILED, "%s is corrupted: it has %s at offset %" PRIu64, bolt->name, what,
                     offset);
}

static int refuse_size(const struct bolt *bolt, uint64_t size, uint64_t needed)
{
    return say_error(CTL_FAILED,
                     "%s is truncated: it has %" PRIu64 " of at least %" PRIu64
                     " bytes; copy it again",
                     bolt->name, size, needed);
}

static int append(const struct bolt *bolt, uint64_t offset, size_t len, struct buf *to)
{
    for (uint64_t end = offset + len; offset < end;) {
        ssize_t got = pread(bolt->fd, buf_reserve(to, end - offset), end - offset, (off_t)offset);

        if (got < 0)
            return say_error(CTL_FAILED, "cannot read %s: %s", bolt->name, strerror(errno));
        if (got == 0)
            return refuse_size(bolt, min_u64(offset, bolt->size), end);
        offset += (size_t)got;
        to->len += (size_t)got;
    }
    return CTL_OK;
}

int bolt_read(const struct bolt *bolt, uint64_t offset, size_t len, struct buf *to)
{
    buf_reset(to);
    return append(bolt, offset, len, to);
}

/* --- the meta pages --- */

bool bolt_has_magic(struct dkv_slice start_of_file)
{
    return start_of_file.len >= HEADER_BYTES + sizeof(uint32_t) &&
           get_u32((const uint8_t *)start_of_file.data + HEADER_BYTES) == BOLT_MAGIC;
}

static int check_magic(const struct bolt *bolt, struct dkv_slice start)
{
    const char *hint = "";

    if (bolt_has_magic(start))
        return CTL_OK;
    if (start.len == 0)
        hint = ": it is empty";
    else if (slice_begins_with(start, "DKVBACK\n"))
        hint = ", but a backup of dkv, which \"dkvctl snapshot restore\" takes";
    else if (slice_begins_with(start, "SQLite format"))
        hint = ", but a database of SQLite";
    else if (slice_begins_with(start, "\x1f\x8b") || slice_begins_with(start, "\x28\xb5\x2f\xfd") ||
             slice_begins_with(start, "\3757zXZ") || slice_begins_with(start, "BZh"))
        hint = ", but a compressed file; unpack it first";
    else if (slice_begins_with(start, "{") || slice_begins_with(start, "["))
        hint = "; it looks like JSON, which \"dkvctl import\" takes";
    return say_error(CTL_FAILED, "%s is not a snapshot of etcd%s", bolt->name, hint);
}

static uint64_t fnv1a(const uint8_t *bytes, size_t len)
{
    uint64_t hash = UINT64_C(0xcbf29ce484222325);

    for (size_t i = 0; i < len; i++)
        hash = (hash ^ bytes[i]) * UINT64_C(0x100000001b3);
    return hash;
}

/* Takes the tree of this meta page, unless its transaction is older than *newest. */
static int read_meta(struct bolt *bolt, uint64_t offset, struct buf *page, uint64_t *newest)
{
    enum { FORMAT = 4, SIZE = 8, ROOT = 16, PAGES = 40, TRANSACTION = 48, CHECKSUM = 56 };
    int exit = bolt_read(bolt, offset + HEADER_BYTES, META_BYTES, page);
    const uint8_t *meta = page->data;

    if (exit != CTL_OK)
        return exit;
    if (get_u64(meta + CHECKSUM) != fnv1a(meta, CHECKSUM))
        return bolt_refuse(bolt, "a meta page with a wrong checksum", offset);
    if (get_u32(meta + FORMAT) != BOLT_VERSION)
        return say_error(CTL_FAILED, "%s has format %u of bbolt, and dkvctl reads %d", bolt->name,
                         get_u32(meta + FORMAT), BOLT_VERSION);
    bolt->page_size = get_u32(meta + SIZE);
    if (bolt->page_size < PAGE_BYTES_MIN || bolt->page_size > PAGE_BYTES_MAX ||
        (offset != 0 && offset != bolt->page_size) ||
        get_u64(meta + PAGES) > INT64_MAX / PAGE_BYTES_MAX)
        return bolt_refuse(bolt, "an impossible meta page", offset);
    if (get_u64(meta + TRANSACTION) >= *newest) {
        *newest = get_u64(meta + TRANSACTION);
        bolt->root = get_u64(meta + ROOT);
        bolt->pages = get_u64(meta + PAGES);
    }
    return CTL_OK;
}

int bolt_open(struct bolt *bolt, int fd, const char *name)
{
    struct buf page = {0};
    struct stat facts;
    uint64_t newest = 0;
    int exit;

    *bolt = (struct bolt){.fd = fd, .name = name};
    if (fstat(fd, &facts) != 0)
        return say_error(CTL_FAILED, "cannot read %s: %s", name, strerror(errno));
    bolt->size = (uint64_t)facts.st_size;
    exit = bolt_read(bolt, 0, min_u64(bolt->size, HEADER_BYTES + META_BYTES), &page);
    if (exit == CTL_OK)
        exit = check_magic(bolt, slice_of_buf(&page));
    /* bbolt makes do with one of the two, but that could silently drop the last transaction. */
    if (exit == CTL_OK)
        exit = read_meta(bolt, 0, &page, &newest);
    if (exit == CTL_OK)
        exit = read_meta(bolt, bolt->page_size, &page, &newest);
    if (exit == CTL_OK && bolt->size < bolt->pages * bolt->page_size)
        exit = refuse_size(bolt, bolt->size, bolt->pages * bolt->page_size);
    buf_fini(&page);
    return exit;
}

/* --- a tree --- */

struct node {
    struct buf bytes;
    uint64_t offset;    /* in the file */
    size_t count, next; /* of its elements */
    size_t data_end;    /* of the elements before `next` */
    bool is_leaf;
};

struct scan {
    const struct bolt *bolt;
    bolt_item_fn *each;
    void *context;
    struct node path[DEPTH_MAX];
    size_t depth;
    uint64_t pages;   /* that were read; a tree with a cycle exceeds those of the file */
    struct buf least; /* No later key is below it. */
};

/* Descends into path[depth], which has its bytes. */
static int enter_node(struct scan *scan, uint64_t offset)
{
    struct node *node = &scan->path[scan->depth++];
    struct decoder header = decoder_of(node->bytes.data, node->bytes.len);
    uint16_t type;

    (void)decoder_u64(&header);
    type = decoder_u16(&header);
    node->count = decoder_u16(&header);
    node->next = 0;
    node->offset = offset;
    node->is_leaf = type == PAGE_LEAF;
    node->data_end = HEADER_BYTES + node->count * ELEMENT_BYTES;
    if (node->data_end > node->bytes.len || (!node->is_leaf && type != PAGE_BRANCH) ||
        (node->count == 0 && (!node->is_leaf || scan->depth > 1)))
        return bolt_refuse(scan->bolt, "a page that is neither a branch nor a leaf", offset);
    return CTL_OK;
}

static int enter_page(struct scan *scan, uint64_t id, uint64_t link_offset)
{
    const struct bolt *bolt = scan->bolt;
    uint64_t offset = id * bolt->page_size, further;
    struct buf *bytes;
    int exit;

    if (id >= bolt->pages || scan->depth == DEPTH_MAX)
        return bolt_refuse(bolt, "a wrong link to a page", link_offset);
    bytes = &scan->path[scan->depth].bytes;
    exit = bolt_read(bolt, offset, bolt->page_size, bytes);
    if (exit != CTL_OK)
        return exit;
    further = get_u32(bytes->data + HEADER_BYTES - sizeof(uint32_t));
    scan->pages += 1 + further;
    if (get_u64(bytes->data) != id || id + further >= bolt->pages || scan->pages > bolt->pages ||
        further * bolt->page_size > NODE_BYTES_MAX)
        return bolt_refuse(bolt, "a wrong page header", offset);
    exit = append(bolt, offset + bolt->page_size, further * bolt->page_size, bytes);
    return exit == CTL_OK ? enter_node(scan, offset) : exit;
}

static int take_element(struct scan *scan, struct node *node)
{
    size_t at = HEADER_BYTES + node->next++ * ELEMENT_BYTES;
    struct decoder element = decoder_of(node->bytes.data + at, ELEMENT_BYTES);
    uint32_t flags = node->is_leaf ? decoder_u32(&element) : 0;
    size_t start = at + decoder_u32(&element);
    size_t key_len = decoder_u32(&element);
    size_t value_len = node->is_leaf ? decoder_u32(&element) : 0;
    struct bolt_item item = {.offset = node->offset + start + key_len,
                             .bytes_read = scan->pages * scan->bolt->page_size,
                             .is_bucket = (flags & LEAF_IS_BUCKET) != 0};

    /* bbolt leaves no gaps, so this also finds a wrong count or length. */
    if (start != node->data_end || key_len == 0 || start + key_len + value_len > node->bytes.len)
        return bolt_refuse(scan->bolt, "a misplaced record", node->offset + at);
    node->data_end += key_len + value_len;
    item.key = (struct dkv_slice){node->bytes.data + start, key_len};
    item.value = (struct dkv_slice){node->bytes.data + start + key_len, value_len};
    if (kv_key_compare(item.key, slice_of_buf(&scan->least)) < 0)
        return bolt_refuse(scan->bolt, "a record out of order", node->offset + at);
    buf_set(&scan->least, item.key);
    if (!node->is_leaf)
        return enter_page(scan, decoder_u64(&element), node->offset + at);
    buf_add_u8(&scan->least, 0);
    return scan->each(scan->context, &item);
}

/* `bucket` is a value of the root bucket, and lies at `offset`. */
static int scan_tree(struct scan *scan, struct dkv_slice bucket, uint64_t offset)
{
    int exit;

    if (get_u64(bucket.data) != 0) {
        exit = enter_page(scan, get_u64(bucket.data), offset);
    } else {
        buf_add(&scan->path[0].bytes, (const uint8_t *)bucket.data + BUCKET_BYTES,
                bucket.len - BUCKET_BYTES);
        exit = enter_node(scan, offset + BUCKET_BYTES);
    }
    while (exit == CTL_OK && scan->depth > 0) {
        struct node *node = &scan->path[scan->depth - 1];

        if (node->next < node->count)
            exit = take_element(scan, node);
        else
            scan->depth--;
    }
    for (size_t i = 0; i < DEPTH_MAX; i++)
        buf_fini(&scan->path[i].bytes);
    buf_fini(&scan->least);
    return exit;
}

/* --- buckets --- */

struct search {
    const char *name;
    struct scan scan;
    bool is_found;
};

static int scan_if_wanted(void *context, const struct bolt_item *item)
{
    struct search *search = context;

    if (!item->is_bucket || item->value.len < BUCKET_BYTES)
        return bolt_refuse(search->scan.bolt, "a malformed bucket", item->offset);
    if (!slice_is(item->key, search->name))
        return CTL_OK;
    search->is_found = true;
    return scan_tree(&search->scan, item->value, item->offset);
}

int bolt_scan(const struct bolt *bolt, const char *bucket, bolt_item_fn *each, void *context)
{
    struct search search = {.name = bucket,
                            .scan = {.bolt = bolt, .each = each, .context = context}};
    struct scan buckets = {.bolt = bolt, .each = scan_if_wanted, .context = &search};
    uint8_t root[BUCKET_BYTES] = {0};
    int exit;

    put_u64(root, bolt->root);
    exit = scan_tree(&buckets, (struct dkv_slice){root, sizeof(root)}, 0);
    if (exit == CTL_OK && !search.is_found)
        return say_error(CTL_FAILED,
                         "%s is not a snapshot of etcd: it is a database of bbolt without the "
                         "bucket \"%s\"",
                         bolt->name, bucket);
    return exit;
}
