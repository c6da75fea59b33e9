/* A mistyped --exclude protects nothing.  So a plan is refused if a name matches no key, while a key
 * of the plan is what the name most likely means: `secrets` for secrets/, or the same with the
 * prefix, a leading ./ or slash, or a star. */
#ifndef CLI_SETTINGS_EXCLUSION_CHECK_H
#define CLI_SETTINGS_EXCLUSION_CHECK_H

#include "cli/ctl/key_set.h"

struct exclusion_check {
    const struct key_set *excluded;
    struct dkv_slice prefix;
    struct buf *near_keys; /* for each name, the first key of the plan that it may mean */
};

/* Borrows the set and --prefix, which may be NULL. */
void exclusion_check_init(struct exclusion_check *check, const struct key_set *excluded,
                          const char *prefix);
/* Takes note of a key of the plan. */
void exclusion_check_note(struct exclusion_check *check, struct dkv_slice key);
/* Call it after all keys were matched.  Returns the exit code, and has said why it failed. */
int exclusion_check_report(const struct exclusion_check *check);
void exclusion_check_fini(struct exclusion_check *check);

#endif
