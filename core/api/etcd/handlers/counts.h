/* How many keys follow the pages that one thread has answered lately.
 *
 * Each page of a list has the count of all the rest, and reading that each time would make a list
 * quadratic.  A count at a revision never changes. */
#ifndef API_ETCD_HANDLERS_COUNTS_H
#define API_ETCD_HANDLERS_COUNTS_H

#include "base/buf.h"

struct rest_counts;

/* At `revision`, `count` keys lie after the key `after` and below etcd's `range_end`. */
struct rest_count {
    uint64_t revision, count;
    struct buf range_end, after;
};

/* Borrowed until the next call; NULL if there is none. */
const struct rest_count *rest_counts_find(const struct rest_counts *counts, uint64_t revision,
                                          struct dkv_slice range_end);
/* Replaces the count of the same list, or the oldest one.  *counts may be NULL. */
void rest_counts_keep(struct rest_counts **counts, uint64_t revision, struct dkv_slice range_end,
                      struct dkv_slice after, uint64_t count);
void rest_counts_free(struct rest_counts **counts);

#endif
