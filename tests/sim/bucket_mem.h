/* A bucket in memory, and extractions from it. It aborts if an object is ever changed by a put. */
#ifndef SIM_BUCKET_MEM_H
#define SIM_BUCKET_MEM_H

#include "fake_store.h"
#include "archive/extract.h"

enum bucket_call { BUCKET_PUT, BUCKET_GET, BUCKET_LIST, BUCKET_REMOVE, BUCKET_CALLS };

struct bucket_object {
    char name[ARCHIVE_NAME_MAX];
    struct buf bytes;
    bool is_damaged; /* by a test, so a repeated put differs from it */
    int get_status;  /* Unless it is DKV_OK, a get fails with it. */
};

struct bucket_mem {
    struct archive_store store;
    struct archive_scratch scratch;
    struct fake_store *scratch_store;
    struct bucket_object *objects; /* the oldest first */
    size_t count;
    /* What each call returns. With DKV_EUNCERTAIN it takes effect all the same. */
    int status[BUCKET_CALLS];
    unsigned calls[BUCKET_CALLS];
    void (*before_call)(struct bucket_mem *bucket, enum bucket_call call); /* optional */
};

void bucket_mem_init(struct bucket_mem *bucket);
/* Removes all objects, and so frees all memory. */
void bucket_mem_clear(struct bucket_mem *bucket);
/* Of the objects whose names contain the text; NULL after the last. */
struct bucket_object *bucket_mem_find(struct bucket_mem *bucket, const char *text, size_t nth);
size_t bucket_mem_count(struct bucket_mem *bucket, const char *text);

/* Runs an extraction with the goal of `x`, whatever faults the bucket has. With DKV_OK it gives the
 * records of the backup, unless `content_out` is NULL. */
int bucket_mem_extract(const struct bucket_mem *bucket, struct archive_extraction *x,
                       struct fake_store **content_out);

#endif
