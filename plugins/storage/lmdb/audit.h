/* Checks of the pages that decide where LMDB writes: the meta pages, the catalog, the free list.
 *
 * A wrong page number there makes a commit overwrite data, and a pointer to a free page shows old
 * data with valid checksums.  So no page may be claimed twice. */
#ifndef LMDB_AUDIT_H
#define LMDB_AUDIT_H

#include "page.h"

struct audit {
    struct map map;
    struct meta meta;
    uint64_t digest;     /* of the meta page, the catalog and the free list */
    uint64_t free_count; /* of pages */
    uint64_t *free_bits; /* one bit for each page up to meta.last_page; NULL if not asked for */
    uint64_t *used_bits;
    const char *fault; /* which part is damaged */
};

enum audit_scope {
    AUDIT_DIGEST,    /* everything but the bitmaps */
    AUDIT_FREE_LIST, /* also that no page is free twice, or free and part of the free list */
    AUDIT_BRANCHES,  /* also every branch page, and that the leaves they name are claimed once */
};

static inline uint64_t bitmap_words(uint64_t last_page)
{
    return last_page / 64 + 1;
}

/* Audits the newest commit in the `size` bytes at `base`; nobody may commit meanwhile.  Returns 0,
 * ENOMEM or MDB_CORRUPTED, and needs audit_free() in each case.  Takes its own guard. */
int audit_run(const uint8_t *base, uint64_t size, enum audit_scope scope, struct audit *audit_out);
void audit_free(struct audit *audit);

/* Audits data.mdb in `path` before LMDB opens it.  `anchor_out` is the file offset of the first
 * record in the catalog, or 0 if the file is missing or has no databases yet. */
int audit_file(const char *path, uint64_t *anchor_out, struct dkv_error *err);

#endif
