/* The answers of all members to GET /writers as one table. */
#ifndef CLI_STATUS_WRITERS_H
#define CLI_STATUS_WRITERS_H

#include <jansson.h>

#include "cli/term/grid.h"

/* Adds a node's figures to those of the same clients in `all`, which has the busiest first. */
void writers_merge(json_t *all, const json_t *writers, const json_t *node);
void writers_print(const json_t *all, bool is_raw);
/* Adds a cell with the max_writes of a writer, token or user. */
void writers_add_limit(struct grid *grid, const json_t *client);

#endif
