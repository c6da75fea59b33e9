/* The file ARCHIVE: what this node knows its cluster to have uploaded, and where the data directory
 * was then. All calls block. */
#ifndef DATADIR_ARCHIVE_FILE_H
#define DATADIR_ARCHIVE_FILE_H

#include "base/fs.h"

struct archive_file {
    uint8_t timeline[16];
    uint64_t claim, nonce, index;
    uint64_t bucket;   /* of archive_file_bucket() */
    uint64_t location; /* of archive_file_location() */
    bool has_stopped;  /* in an orderly way, so the directory may be moved */
};

/* A hash of archive.url and archive.endpoint. */
uint64_t archive_file_bucket(const char *url, const char *endpoint);
/* A hash that outlasts a reboot and a rename. It differs for a copy of the files, and on
 * a machine with another /etc/machine-id. */
uint64_t archive_file_location(const char *data_dir);

/* DKV_ENOENT: there is none, or it is about another bucket. DKV_ECORRUPT: it is damaged. */
int archive_file_read(struct fs *fs, uint64_t bucket, struct archive_file *file_out);
int archive_file_write(struct fs *fs, const struct archive_file *file);

#endif
