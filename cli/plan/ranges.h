/* The keys of a prefix that a token may not list as a whole, because a rule denies an excluded
 * folder.  A node refuses such a list instead of filtering it, but it serves each longer prefix that
 * does not lead to that folder. */
#ifndef CLI_PLAN_RANGES_H
#define CLI_PLAN_RANGES_H

#include "cli/ctl/ctl.h"
#include "cli/ctl/key_set.h"

struct key_range {
    struct buf key;
    bool is_prefix;
};

/* In byte order.  A zeroed one is empty. */
struct key_ranges {
    ARRAY(struct key_range) ranges;
};

/* Adds ranges that have all keys of the prefix at the revision, but for excluded ones.  Returns the
 * exit code, and has said why it failed, unless that is CTL_DENIED. */
int key_ranges_find(struct ctl *ctl, struct dkv_slice prefix, uint64_t revision,
                    struct key_set *excluded, struct key_ranges *to);
void key_ranges_fini(struct key_ranges *ranges);

#endif
