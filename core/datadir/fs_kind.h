/* What kind of file system a path is on, and whether a log may be there. */
#ifndef DATADIR_FS_KIND_H
#define DATADIR_FS_KIND_H

#include <stdbool.h>

#include "dkv/types.h"

struct fs_kind {
    char name[24];  /* "ext4", or the number of one that is not known */
    char mount[96]; /* its options: "rw,relatime" */
    bool is_unsafe; /* A start needs node.allow_any_filesystem. */
    bool is_local;  /* An unknown one is not, because no list has all network file systems. */
};

/* False, with errno set, if the path cannot be asked. */
bool fs_kind_of(const char *path, struct fs_kind *kind_out);
/* Its error is meant as a warning. The directory need not exist yet. */
int fs_kind_check_local(const char *data_dir, struct dkv_error *err);

#endif
