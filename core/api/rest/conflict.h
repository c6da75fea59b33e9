/* What clients are told when this cluster has met a second one of its name. */
#ifndef API_REST_CONFLICT_H
#define API_REST_CONFLICT_H

#include <jansson.h>

#include "service/conflict.h"

/* Sets "identity" and "conflict", each null if there is none. */
void conflict_add_fields(json_t *body, const struct node_view *view);

#endif
