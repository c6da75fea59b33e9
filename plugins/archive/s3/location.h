/* Where requests go, from archive.url, archive.endpoint and archive.region. */
#ifndef S3_LOCATION_H
#define S3_LOCATION_H

#include "dkv/archive.h"

enum { LOCATION_BUCKET_MAX = 63, LOCATION_SERVER_MAX = 260, LOCATION_PREFIX_MAX = 512 };

enum addressing { ADDRESSING_AUTO, ADDRESSING_PATH, ADDRESSING_VIRTUAL };

struct location {
    const char *scheme;
    char host[LOCATION_BUCKET_MAX + LOCATION_SERVER_MAX + 2]; /* as in the header Host */
    char bucket_path[LOCATION_BUCKET_MAX + 2];                /* "" if the host names the bucket */
    char prefix[LOCATION_PREFIX_MAX + 2];                     /* "", or it ends in a slash */
    char region[64];
};

int location_parse(const struct dkv_archive_args *args, enum addressing addressing,
                   struct location *location_out, struct dkv_error *err);

/* The domain of the partition of AWS that has this region. */
const char *location_aws_domain(const char *region);
bool location_is_at_aws(const struct location *location);

#endif
