/* Reads and writes the objects of format.h in a store. All calls block. An error is the store's or
 * the format's, and its text begins with the name of the object. */
#ifndef ARCHIVE_BUCKET_H
#define ARCHIVE_BUCKET_H

#include "archive/format.h"

struct archive_listed {
    struct archive_name name;
    uint64_t bytes;
};

/* The owner sets `store`, and frees `object`. */
struct archive_bucket {
    struct archive_store *store;
    unsigned retries;  /* of a get whose error may pass */
    struct buf object; /* The results of a get point into it, until the next one. */
    uint64_t requests, uploaded_bytes;
};

/* The bucket has answered, and the object is missing, corrupted, too new, or of another key. */
bool archive_is_unusable(int status);
/* The same, or this object may not be read, as in a cold storage class. Another one may do. */
bool archive_is_unreadable(int status);
/* Puts the name before the text of `err`, unless that cuts a server's error. Returns its status. */
int archive_blame(const struct archive_name *name, struct dkv_error *err);

/* Takes an object without its seal, and leaves it so. */
int archive_put(struct archive_bucket *bucket, const struct archive_name *name, struct buf *object,
                struct dkv_error *err);
int archive_remove(struct archive_bucket *bucket, const struct archive_name *name,
                   struct dkv_error *err);
int archive_get_claim(struct archive_bucket *bucket, const struct archive_name *claim,
                      struct dkv_error *err);
int archive_get_base(struct archive_bucket *bucket, const struct archive_name *done,
                     struct archive_base *base_out, struct dkv_error *err);
int archive_get_segment(struct archive_bucket *bucket, const struct archive_name *name,
                        struct archive_segment *segment_out, struct dkv_error *err);

/* Lets the store fetch in parallel. A reader calls it before each get, with that object and those
 * that it wants next, and may skip some. At its end it gives a count of 0, or a later get could see
 * an object that is gone. */
void archive_read_ahead(struct archive_bucket *bucket, const struct archive_listed *next,
                        size_t count);

struct archive_name archive_part_name(const struct archive_name *done, uint64_t part);
/* It reads the later parts ahead. */
int archive_get_part(struct archive_bucket *bucket, const struct archive_name *done,
                     const struct archive_base *base, uint64_t part, struct dkv_slice *body_out,
                     struct dkv_error *err);

#endif
