/* Reads a directory as records: each file is one, with its relative path as the key. */
#ifndef CLI_IMPORT_DIRECTORY_H
#define CLI_IMPORT_DIRECTORY_H

#include "cli/ctl/key_set.h"
#include "cli/import/reader.h"

/* Names are relative to the directory, and that of a folder ends with a slash.  Zero it, and set
 * the first field. */
struct import_directory {
    /* Gets the reader.  What it excludes is not opened. */
    bool (*is_excluded)(struct import_reader *reader, struct dkv_slice name);

    struct key_set skipped; /* but for the files of git and of Kubernetes; the caller frees it */
};

/* It only mentions names that begin with a dot, unless an export has written them, and follows only
 * links that stay in the directory.  False if a file is bad; source.error then names it and the
 * cause. */
bool import_directory(struct import_reader *reader, const char *path,
                      struct import_directory *directory);

#endif
