/* The rule that secrets only move forward, for `dkvd --setup` and for a cluster's directory.  Pure.
 *
 * A bundle may lack any file here.  Its lineage then still tells which secret is current. */
#ifndef SETUP_SECRETS_H
#define SETUP_SECRETS_H

#include "setup/bundle.h"
#include "setup/lineage.h"

/* The kinds before LINEAGE_CA each have one current secret, and a file of their own. */
enum { SECRET_KINDS = LINEAGE_CA };

struct secret_kind {
    enum bundle_file file;
    const char *name;
    const char *remedy; /* how to get one that is not retired */
};

extern const struct secret_kind secret_kinds[SECRET_KINDS];

struct secrets_merge {
    bool is_outdated[SECRET_KINDS]; /* `next` had an older one. */
    bool is_unproven[SECRET_KINDS]; /* Its own stays, although it never knew that of `now`. */
    bool lacked_keys;
};

/* Updates the lineage from the bundle's files. */
void secrets_record(struct bundle *bundle);
/* Takes a file that was edited on the node into its recorded bundle.  False if it is malformed, or
 * its secret is retired. */
bool secrets_apply_edit(struct bundle *bundle, enum lineage_kind kind, const char *text);
/* Whether the text of a file has a secret that the bundle's cluster has replaced. */
bool secrets_is_retired(const struct bundle *bundle, enum lineage_kind kind, const char *text);
/* Appends the archive keys of `text` that the bundle lacks, and returns whether there were any. */
bool secrets_add_keys(struct bundle *bundle, const char *text);
/* Whether `text` has the key with which the bundle encrypts. */
bool secrets_has_current_key(const struct bundle *bundle, const char *text);
/* Gives `next` the newer of each secret, and the keys and retired secrets of both.  `now` must be
 * recorded, and wins in doubt. */
struct secrets_merge secrets_merge(struct bundle *next, const struct bundle *now);

enum kinship { KIN_NONE, KIN_OUTDATED, KIN_SUCCESSOR, KIN_AFTER_MISSED_ROTATION };

/* How the CAs of `next` relate to those of `now`, which must be recorded. */
enum kinship secrets_compare_cas(const struct bundle *next, const struct bundle *now);

#endif
