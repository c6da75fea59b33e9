/* Reads the pages of a ListObjectsV2. */
#ifndef S3_LISTING_H
#define S3_LISTING_H

#include "dkv/archive.h"
#include "xml.h"

struct listing {
    const char *prefix; /* of the archive; names are reported without it */
    dkv_archive_name_fn *each;
    void *ctx;
    char token[XML_TEXT_SIZE]; /* asks for the next page; "" before the first and after the last */
};

/* Fails unless the page is complete, and says either that it is the last or how to go on. */
int listing_read_page(struct listing *listing, struct dkv_slice body, struct dkv_error *err);

#endif
