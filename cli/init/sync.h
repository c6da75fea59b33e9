/* Takes the secrets that nodes have into a directory.  Functions that return an int return the exit
 * code, and have said what failed. */
#ifndef CLI_INIT_SYNC_H
#define CLI_INIT_SYNC_H

#include "cli/init/secrets.h"

/* Reads a node's installed.bundle, with the secrets that were edited beside it, or with the key file
 * that follows it in `bytes`.  Call bundle_fini in any case. */
int sync_decode_bundle(struct dkv_slice bytes, const char *operand, struct bundle *bundle_out);
/* Reads the "items" that kubectl lists.  Secrets that are absent leave their files NULL. */
void sync_decode_secrets(const json_t *items, struct bundle *bundle_out);
/* Takes the bundle.  `newest` starts zeroed, and becomes the newest one with the secrets of all. */
int sync_combine(struct bundle *newest, struct bundle *bundle);
/* Gives the field "archive" of a topology, or NULL. */
json_t *sync_describe_archive(const struct bundle *bundle);
/* Gives an open directory the newer of each secret.  It generates no bundle. */
int sync_directory(struct directory *d, const struct bundle *found);

#endif
