/* The file in which `export --dir` lists what it has written into a directory.  Each line after
 * the first is a relative path, and that of a folder ends with a slash.  They are in byte order. */
#ifndef CLI_FILES_MANIFEST_H
#define CLI_FILES_MANIFEST_H

#include <stdbool.h>

#include "base/array.h"
#include "base/buf.h"

#define MANIFEST_NAME ".dkv-export"
/* This link in the directory leads to the folder that has the files and the manifest. */
#define MANIFEST_FOLDER "..data"
/* A new file system has this folder, which only root may read.  It is no part of an export. */
#define MANIFEST_LOST_AND_FOUND "lost+found"

/* Zero it to begin. */
struct manifest {
    struct buf text;      /* the content of the file */
    ARRAY(size_t) starts; /* the offset of each path in it */
    uint64_t files;       /* the paths that are no folders */
};

/* False unless the path sorts after all others.  It has no control character. */
bool manifest_add(struct manifest *manifest, struct dkv_slice path);
bool manifest_has(const struct manifest *manifest, struct dkv_slice path);
/* Reads that of an open directory into an empty manifest.  False with errno, which is ENOENT if
 * there is none, and EBADMSG if the file is something else. */
bool manifest_read(struct manifest *manifest, int directory);
void manifest_fini(struct manifest *manifest);

#endif
