/* A file:// archive whose volume is not mounted must not look like an empty one.  Both calls block,
 * pass other URLs, and fail with DKV_EUNAVAIL. */
#ifndef ARCHIVE_STORE_DIRECTORY_H
#define ARCHIVE_STORE_DIRECTORY_H

#include "base/error.h"

/* An archive must not begin in a mount point itself, because that stays when the volume goes. */
int archive_directory_check_place(const char *url, struct dkv_error *err);
/* The same, and an empty directory must not await a mount of /etc/fstab. */
int archive_directory_check(const char *url, struct dkv_error *err);

#endif
