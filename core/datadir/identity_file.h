/* The file IDENTITY: a copy of the cluster identity, which the log has too.  It counts while the log
 * does not reach that far: on a node that has just joined, or whose log was truncated by damage.
 *
 * Blocking: at the start, or inside an env job. */
#ifndef DATADIR_IDENTITY_FILE_H
#define DATADIR_IDENTITY_FILE_H

#include "base/cluster_identity.h"
#include "base/fs.h"

/* Without the file, the identity is not set.  DKV_ECORRUPT: the file cannot be parsed. */
int identity_file_read(struct fs *fs, struct cluster_identity *identity_out);
/* Durably.  It raises FORMAT to 2 first, because 0.2 cannot read a log with an identity.  An
 * identity that is not set removes the file. */
int identity_file_write(struct fs *fs, const struct cluster_identity *identity);

/* The file EXISTS: this empty node has learned that the cluster which its configuration would found
 * exists already.  A file that cannot be read counts as saying so. */
int identity_file_note_existing(struct fs *fs, const uint8_t cluster_id[16]);
bool identity_file_says_existing(struct fs *fs, const uint8_t cluster_id[16]);

#endif
