/* What an admin makes or changes ends no later than the admin's own token, and reaches no key that
 * a deny rule keeps from the admin.  Pure functions. */
#ifndef ACCESS_BOUNDS_H
#define ACCESS_BOUNDS_H

#include "access/edit.h"

/* Whether the token expires, or is denied some keys. */
bool access_is_bounded(const struct access_token *admin);

/* Whether a deny rule keeps an admin of all keys from saving a backup, or from restoring one. */
bool access_is_denied_backup(const struct access_token *admin, bool restores);

/* For an edit that is valid in the table, and whose wish is resolved.  One that only takes away
 * always passes.  DKV_EPERM, and err says what is too much and what to do. */
int access_bounds_check(const struct access_token *admin, const struct access_table *table,
                        const struct access_edit *edit, struct dkv_error *err);

#endif
