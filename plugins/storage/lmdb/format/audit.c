#include "audit.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>
#include <xxhash.h>

#include "guard.h"
#include "page.h"
#include "readahead.h"

struct audit {
    struct map map;
    struct meta meta;
    uint64_t digest;     /* of the meta page, the catalog and the free list */
    uint64_t anchor;     /* see audit_file() */
    uint64_t free_count; /* of pages */
    uint64_t *free_bits; /* one bit for each page up to meta.last_page; NULL if not asked for */
    uint64_t *used_bits;
    bool has_free_list;
    const char *fault; /* which part is damaged */
};

enum audit_scope {
    AUDIT_DIGEST,    /* everything but the bitmaps */
    AUDIT_FREE_LIST, /* also that no page is free twice, or free and part of the free list */
    AUDIT_BRANCHES,  /* also every branch page, and that the leaves they name are claimed once */
};

static uint64_t bitmap_words(uint64_t last_page)
{
    return last_page / 64 + 1;
}

struct walk {
    struct audit *audit;
    enum audit_scope scope;
    uint64_t txn_id; /* of the last record of the free list */
    /* Checks a node of a leaf.  NULL: leaves are claimed, but not read. */
    bool (*visit)(struct walk *walk, const struct node *node);
};

static bool claim(const struct audit *audit, uint64_t *bits, uint64_t number)
{
    uint64_t word = number / 64, bit = (uint64_t)1 << number % 64;

    if (number < META_PAGES || number > audit->meta.last_page)
        return false;
    if (bits == NULL)
        return true;
    if (((audit->free_bits[word] | audit->used_bits[word]) & bit) != 0)
        return false;
    bits[word] |= bit;
    return true;
}

static void digest_add(struct audit *audit, const void *bytes, size_t size)
{
    audit->digest = XXH3_64bits_withSeed(bytes, size, audit->digest);
}

/* NOLINTNEXTLINE(misc-no-recursion): the depth is at most TREE_DEPTH_MAX. */
static bool walk_tree(struct walk *walk, uint64_t number, unsigned depth)
{
    struct audit *audit = walk->audit;
    struct page page;

    if (depth == 0)
        return true;
    if (number >= audit->map.pages || !claim(audit, audit->used_bits, number))
        return false;
    if (depth == 1 && walk->visit == NULL)
        return true;
    if (!page_open(&audit->map, number, depth == 1, &page) || !page_is_sound(&page))
        return false;
    if (walk->visit != NULL)
        digest_add(audit, page.bytes, page.size);
    for (uint32_t i = 0; i < page.count; i++) {
        struct node node;

        if (!page_node(&page, i, &node) ||
            !(depth == 1 ? walk->visit(walk, &node)
                         : walk_tree(walk, node_child(&node), depth - 1)))
            return false;
    }
    return true;
}

/* A list is its length, then page numbers in descending order. */
static bool list_claim(struct audit *audit, struct dkv_slice list)
{
    const uint8_t *bytes = list.data;
    uint64_t count, previous = UINT64_MAX;

    if (list.len < sizeof(count))
        return false;
    count = load_u64(bytes);
    if (count >= list.len / sizeof(count))
        return false;
    digest_add(audit, bytes, (count + 1) * sizeof(count));
    audit->free_count += count;
    for (uint64_t i = 1; i <= count && audit->free_bits != NULL; i++) {
        uint64_t number = load_u64(bytes + i * sizeof(number));

        if (number >= previous || !claim(audit, audit->free_bits, number))
            return false;
        previous = number;
    }
    return true;
}

/* The key is the transaction that freed the pages. */
static bool visit_free_list(struct walk *walk, const struct node *node)
{
    struct audit *audit = walk->audit;
    struct dkv_slice list;
    struct extent extent;
    uint64_t txn_id;

    if (node->key.len != sizeof(txn_id) || !node_value(&audit->map, node, &list, &extent))
        return false;
    txn_id = load_u64(node->key.data);
    if (txn_id <= walk->txn_id || txn_id > audit->meta.txn_id)
        return false;
    walk->txn_id = txn_id;
    digest_add(audit, &extent.count, sizeof(extent.count));
    for (uint32_t i = 0; i < extent.count; i++)
        if (!claim(audit, audit->used_bits, extent.first + i))
            return false;
    return list_claim(audit, list);
}

/* LMDB reads a record that is marked as a database, but refuses to overwrite it. */
static bool visit_state(struct walk *walk, const struct node *node)
{
    (void)walk;
    return node->flags != NODE_TREE;
}

/* Every commit rewrites the leaf with the state record, so that one is always read. */
static bool visit_catalog(struct walk *walk, const struct node *node)
{
    bool has_state = node->key.len == sizeof(ENV_META_NAME) - 1 &&
                     memcmp(node->key.data, ENV_META_NAME, node->key.len) == 0;
    struct walk inner = {.audit = walk->audit, .visit = has_state ? visit_state : NULL};
    struct tree tree;

    if (walk->audit->anchor == 0)
        walk->audit->anchor = (uint64_t)(node->data - walk->audit->map.base);
    return node_tree(node, &tree) && (!(has_state || walk->scope == AUDIT_BRANCHES) ||
                                      walk_tree(&inner, tree.root, tree.depth));
}

static int bitmaps_new(struct audit *audit)
{
    audit->free_bits = calloc(bitmap_words(audit->meta.last_page), sizeof(uint64_t));
    audit->used_bits = calloc(bitmap_words(audit->meta.last_page), sizeof(uint64_t));
    return audit->free_bits != NULL && audit->used_bits != NULL ? 0 : ENOMEM;
}

/* LMDB does not write pages that came free in the transaction that took them, so the file may end
 * before its last page. */
static bool tail_is_free(const struct audit *audit)
{
    for (uint64_t number = audit->map.pages; number <= audit->meta.last_page; number++)
        if ((audit->free_bits[number / 64] >> number % 64 & 1) == 0)
            return false;
    return true;
}

static int run(struct audit *audit, const uint8_t *base, uint64_t size, enum audit_scope scope)
{
    const struct meta *meta = &audit->meta;
    struct walk walk = {.audit = audit, .scope = scope, .visit = visit_free_list};
    uint32_t page_size;

    if (scope == AUDIT_BRANCHES && meta_is_of_other_version(base, size))
        return MDB_VERSION_MISMATCH;
    /* The file has to hold the number of each page that it lacks.  This bounds the bitmaps. */
    if (!meta_read(base, size, &audit->meta) || meta->last_page > size / sizeof(uint64_t))
        return MDB_CORRUPTED;
    page_size = meta->free_list.page_size;
    audit->map = (struct map){base, size / page_size, page_size};
    if (audit->map.pages > meta->last_page)
        audit->map.pages = meta->last_page + 1;
    digest_add(audit, meta, sizeof(*meta));
    if (scope != AUDIT_DIGEST && bitmaps_new(audit) != 0)
        return ENOMEM;
    audit->fault = "the free list";
    if (!walk_tree(&walk, meta->free_list.root, meta->free_list.depth))
        return MDB_CORRUPTED;
    audit->has_free_list = true;
    audit->fault = scope == AUDIT_BRANCHES ? "a branch page, a root page or the free list"
                                           : "a root page or the free list";
    walk.visit = visit_catalog;
    if (!walk_tree(&walk, meta->catalog.root, meta->catalog.depth))
        return MDB_CORRUPTED;
    audit->fault = "its last pages";
    return scope == AUDIT_DIGEST || tail_is_free(audit) ? 0 : MDB_CORRUPTED;
}

/* Returns an LMDB code, and needs audit_free() in each case. */
static int audit_run(const uint8_t *base, uint64_t size, enum audit_scope scope,
                     struct audit *audit_out)
{
    struct guard guard;
    int code;

    *audit_out = (struct audit){.fault = "a meta page"};
    if (!GUARD_ENTERED(&guard))
        return MDB_CORRUPTED;
    code = run(audit_out, base, size, scope);
    guard_leave(&guard);
    return code;
}

static void audit_free(struct audit *audit)
{
    free(audit->free_bits);
    free(audit->used_bits);
}

bool audit_remains(const uint8_t *base, uint64_t size, struct meta *meta_out, uint64_t **free_out)
{
    struct audit audit;
    int code = audit_run(base, size, AUDIT_FREE_LIST, &audit);

    if (audit.map.base != NULL)
        *meta_out = audit.meta;
    if (audit.has_free_list) {
        *free_out = audit.free_bits;
        audit.free_bits = NULL;
    }
    audit_free(&audit);
    return code == 0;
}

bool audit_branches(const uint8_t *base, uint64_t size)
{
    struct audit audit;
    int code = audit_run(base, size, AUDIT_BRANCHES, &audit);

    audit_free(&audit);
    return code == 0;
}

static int audit_mapped(int fd, struct audit *audit)
{
    struct stat file;
    void *base;
    int code;

    if (fstat(fd, &file) != 0)
        return errno;
    if (file.st_size == 0)
        return 0;
    base = mmap(NULL, (size_t)file.st_size, PROT_READ, MAP_SHARED, fd, 0);
    if (base == MAP_FAILED)
        return errno;
    /* Branch pages are scattered, and read-ahead would fetch the whole file. */
    (void)madvise(base, (size_t)file.st_size, MADV_RANDOM);
    code = audit_run(base, (uint64_t)file.st_size, AUDIT_BRANCHES, audit);
    audit_free(audit);
    (void)munmap(base, (size_t)file.st_size);
    return code;
}

int audit_library(struct dkv_error *err)
{
    int major, minor, patch;

    (void)mdb_version(&major, &minor, &patch);
    if (HAS_KNOWN_FORMAT(major, minor, patch))
        return DKV_OK;
    return error_set(
        err, DKV_ENOTSUP,
        "LMDB %d.%d.%d is loaded, but dkv needs LMDB 0.9 (0.9.17 to 0.9.89); no file was changed",
        major, minor, patch);
}

int audit_file(const char *path, uint64_t *anchor_out, struct dkv_error *err)
{
    struct audit audit = {.fault = "a meta page"};
    char name[PATH_MAX];
    int fd, code;

    (void)snprintf(name, sizeof(name), "%s/data.mdb", path);
    fd = open(name, O_RDONLY | O_CLOEXEC);
    code = fd < 0 ? errno : audit_mapped(fd, &audit);
    *anchor_out = audit.anchor;
    if (fd >= 0)
        (void)close(fd);
    if (code == MDB_VERSION_MISMATCH)
        return error_set(err, DKV_ENOTSUP, "%s was not written by LMDB 0.9, which dkv needs", name);
    if (code == MDB_CORRUPTED)
        return error_set(err, DKV_ECORRUPT, "%s is corrupted in %s%s", name, audit.fault,
                         audit.meta.last_page >= audit.map.pages ? ", or was cut short" : "");
    return code == 0 || code == ENOENT
               ? DKV_OK
               : error_set(err, lmdb_status(code), "read %s: %s", name, strerror(code));
}

/* LMDB does not say where its map is, but `anchor` is the file offset of a record that it shows. */
int audit_locate_map(struct env *env, MDB_txn *txn, uint64_t anchor)
{
    MDB_cursor *cursor;
    MDB_val key, record;
    MDB_envinfo info;
    MDB_stat stat;
    int code = mdb_cursor_open(txn, env->catalog, &cursor);

    if (code != 0)
        return code;
    code = mdb_cursor_get(cursor, &key, &record, MDB_FIRST);
    mdb_cursor_close(cursor);
    if (code != 0)
        return code;
    (void)mdb_env_info(env->mdb, &info);
    (void)mdb_env_stat(env->mdb, &stat);
    env->base = (const uint8_t *)record.mv_data - anchor;
    env->map_bytes = info.me_mapsize;
    env->page_size = stat.ms_psize;
    env->free_bits = calloc(bitmap_words(env->map_bytes / env->page_size), sizeof(*env->free_bits));
    return env->free_bits != NULL ? 0 : ENOMEM;
}

static int audit_map(const struct env *env, enum audit_scope scope, struct audit *audit_out)
{
    mdb_filehandle_t fd;
    struct stat file;
    uint64_t size;
    int code;

    *audit_out = (struct audit){0};
    if (mdb_env_get_fd(env->mdb, &fd) != 0 || fstat(fd, &file) != 0)
        return EIO;
    size = (uint64_t)file.st_size < env->map_bytes ? (uint64_t)file.st_size : env->map_bytes;
    code = audit_run(env->base, size, scope, audit_out);
    if (code == 0 && audit_out->meta.last_page >= env->map_bytes / env->page_size) {
        audit_out->fault = "a meta page";
        code = MDB_CORRUPTED;
    }
    if (code == MDB_CORRUPTED)
        host_log(env->host, LOG_LEVEL_ERROR, "lmdb: %s/data.mdb is corrupted in %s", env->path,
                 audit_out->fault);
    return code;
}

int env_audit(struct env *env)
{
    struct audit audit;
    int code = audit_map(env, AUDIT_FREE_LIST, &audit);

    if (code == 0) {
        for (uint64_t i = 0; i < bitmap_words(audit.meta.last_page); i++)
            if (atomic_load_explicit(&env->free_bits[i], memory_order_relaxed) !=
                audit.free_bits[i])
                atomic_store_explicit(&env->free_bits[i], audit.free_bits[i], memory_order_relaxed);
        env->digest = audit.digest;
        atomic_store(&env->pages, audit.meta.last_page + 1);
        atomic_store(&env->file_bytes, (audit.meta.last_page + 1) * env->page_size);
        atomic_store(&env->free_bytes, audit.free_count * env->page_size);
        readahead_update(env);
    }
    env->is_audited = code == 0;
    audit_free(&audit);
    return code;
}

/* Only commits change these pages, so any difference since the last audit is damage. */
int audit_compare(struct env *env)
{
    struct audit audit;
    int code;

    if (!env->is_audited)
        return env_audit(env);
    code = audit_map(env, AUDIT_DIGEST, &audit);
    audit_free(&audit);
    if (code != 0 || audit.digest == env->digest)
        return code;
    host_log(env->host, LOG_LEVEL_ERROR,
             "lmdb: %s/data.mdb is corrupted: a meta page, a root page or the free list has "
             "changed since the last commit",
             env->path);
    return MDB_CORRUPTED;
}
