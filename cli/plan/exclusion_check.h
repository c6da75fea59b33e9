/* A mistyped --exclude protects nothing.  So a plan is refused if a name matches no key, while a key
 * of the plan is what the name most likely means: a misspelling, `secrets` for secrets/, or the
 * same with the prefix, a leading ./ or slash, a star, or a second name after a comma. */
#ifndef CLI_PLAN_EXCLUSION_CHECK_H
#define CLI_PLAN_EXCLUSION_CHECK_H

#include "cli/ctl/key_set.h"
#include "cli/plan/plan.h"

struct exclusion_check {
    const struct key_set *excluded;
    struct dkv_slice prefix;
    bool sees_all_keys;    /* If not, a name that seems misspelled may match an unread key. */
    struct buf *near_keys; /* for each name, the first key of the plan that it may mean */
};

/* Borrows the set and the prefix of its names. */
void exclusion_check_init(struct exclusion_check *check, const struct key_set *excluded,
                          struct dkv_slice prefix, bool sees_all_keys);
void exclusion_check_note(struct exclusion_check *check, const struct plan_step *step);
/* Call it after all keys were matched.  Returns the exit code, and has said why it failed. */
int exclusion_check_report(const struct exclusion_check *check);
void exclusion_check_fini(struct exclusion_check *check);

#endif
