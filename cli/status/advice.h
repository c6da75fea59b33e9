/* What the files that write the next steps of a status report share. Pure. */
#ifndef CLI_STATUS_ADVICE_H
#define CLI_STATUS_ADVICE_H

#include <jansson.h>

#include "base/buf.h"

/* `nodes` are the answers of this cluster's nodes, and `rows` are the report's members. */
struct advice {
    const json_t *report, *survey, *nodes, *rows;
    json_t *warnings, *steps;
};

void advice_add(json_t *list, const char *format, ...) DKV_PRINTF(2, 3);
/* Leaves in `to` the names of the members whose field has this value, and returns how many. */
size_t advice_name_those(const json_t *rows, const char *field, const char *value, struct buf *to);
/* The same for the members that need this step, which is usually named after their state. */
size_t advice_name_for_step(const struct advice *advice, const char *step, struct buf *to);

void advice_add_without_leader(struct advice *advice);

#endif
