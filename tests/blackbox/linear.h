/* Is there an order of the operations on one key that explains every answer?
 *
 * The order must keep what is certain: an operation that ended before another began comes first.  The search
 * is that of Wing and Gong with the memory of Lowe: a configuration, which is the set of operations in the
 * order so far and the value they leave, is looked at once.  docs/internals/testing.md says what is
 * added to it. */
#ifndef BLACKBOX_LINEAR_H
#define BLACKBOX_LINEAR_H

#include "blackbox/history.h"

enum linear { LINEAR_YES, LINEAR_NO, LINEAR_UNKNOWN }; /* UNKNOWN: a limit was reached */

struct linear_limits {
    uint64_t end_ns; /* of CLOCK_MONOTONIC */
    size_t memory;   /* bytes for the configurations and the values that appends make */
};

struct linear_search {
    const struct linear_limits *limits;
    bool any_first;          /* the first value is not known: any that explains the answers */
    uint64_t configurations; /* looked at, over all searches */
    uint64_t budget_end;     /* a search gives up when `configurations` reaches it; 0: never */
};

/* The operations in any order, all on one key.  `values` is the same afterwards. */
enum linear linear_check(struct linear_search *search, const struct operation *operations,
                         size_t count, struct texts *values);

struct linear_key {
    const struct operation *operations;
    size_t count;
    enum linear result;
};

/* Sets the result of each key.  The keys share the time; each may use all of the memory. */
void linear_check_keys(struct linear_search *search, struct linear_key *keys, size_t count,
                       struct texts *values);

/* Of operations that linear_check refuses, few that it refuses as well: what came before is left out, with any
 * value at the start, and what came after.  Changes and shortens the array; the new count. */
size_t linear_window(struct linear_search *search, struct operation *operations, size_t count,
                     struct texts *values);

#endif
