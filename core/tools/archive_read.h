/* dkvd --archive-list, --archive-prune and --archive-extract. They work on the bucket of
 * archive.url, and need neither a node nor its data. The arguments are those of the command line,
 * or NULL. Each returns an exit code. */
#ifndef TOOLS_ARCHIVE_READ_H
#define TOOLS_ARCHIVE_READ_H

#include <stdbool.h>

#include "archive/catalogue.h"

struct conf;
struct dkv_error;

int archive_list_main(struct conf *conf, const struct archive_id *timeline);
/* Without `is_confirmed` it only prints what it would remove. */
int archive_prune_main(struct conf *conf, const struct archive_id *timeline, bool is_confirmed);
int archive_extract_main(struct conf *conf, const char *file, const char *revision,
                         const char *time, const struct archive_id *timeline, bool overwrites);

/* Extracts the newest state in $TMPDIR or /var/tmp, which compares the digest, and discards it. It
 * returns a status. */
int archive_try_extraction(struct conf *conf, const char *url, const struct archive_id *timeline,
                           struct dkv_error *err);

#endif
