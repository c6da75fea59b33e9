/* A directory's CAs, root token, archive secrets and lineage, as a bundle without a node. */
#ifndef CLI_INIT_SECRETS_H
#define CLI_INIT_SECRETS_H

#include "cli/init/directory.h"
#include "setup/secrets.h"

#define DIRECTORY_LINEAGE "secrets" LINEAGE_SUFFIX

extern const char *const directory_secret_names[SECRET_KINDS];

/* Returns the exit code, and has said what failed.  `fallback`, unless it is NULL, stands in for
 * files that are missing.  Call bundle_fini in any case. */
int directory_read_secrets(struct directory *d, const struct bundle *fallback,
                           struct bundle *secrets_out);
/* Stages the lineage, and the secrets that have changed. */
void directory_stage_secrets(struct directory *d, const struct bundle *secrets);
/* Names the first current secret that was retired before, and returns the exit code. */
int directory_check_retired(const struct directory *d, const struct bundle *secrets);
/* Adds the newest certificates that the CA has issued to the node. */
void directory_add_issued(const struct directory *d, const char *node, char **lineage);
/* As directory_publish, with these secrets instead of the directory's. */
int directory_publish_with(struct directory *d, const struct bundle *secrets);

/* Reads what was last generated for a node, which for Kubernetes has only the secrets.  It prints
 * nothing, and is false if that is missing or corrupted.  Call bundle_fini in any case. */
bool directory_read_published(const struct directory *d, const char *node,
                              struct bundle *bundle_out);

/* Publishes with a new secret of this kind, and with new ones for all that a revoked node has. */
int directory_rotate(struct directory *d, enum lineage_kind wanted, bool is_new_out[SECRET_KINDS]);
void directory_print_rotated(const struct directory *d, const bool is_new[SECRET_KINDS]);

#endif
