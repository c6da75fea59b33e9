/* A set of revisions, whose text is like 13-15,17.  Pure. */
#ifndef CLI_PLAN_REVISIONS_H
#define CLI_PLAN_REVISIONS_H

#include <stdbool.h>

#include "base/array.h"
#include "base/buf.h"

struct revision_span {
    uint64_t first, last;
};

/* A zeroed one is empty. */
struct revisions {
    ARRAY(struct revision_span) spans; /* in ascending order */
};

/* The revision follows all that the set has. */
void revisions_add(struct revisions *set, uint64_t revision);
bool revisions_has(const struct revisions *set, uint64_t revision);
void revisions_format(const struct revisions *set, struct buf *to);
/* Fills an empty set.  False unless the text has ascending revisions, all above `floor`. */
bool revisions_parse(const char *text, uint64_t floor, struct revisions *set_out);
void revisions_fini(struct revisions *set);

#endif
