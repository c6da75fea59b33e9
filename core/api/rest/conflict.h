/* What clients are told when this cluster has met a second one of its name. */
#ifndef API_REST_CONFLICT_H
#define API_REST_CONFLICT_H

#include <jansson.h>

#include "replica/request.h"

enum { CONFLICT_TEXT_SIZE = 700 };

/* What has happened and what to do, for people.  The view has a conflict. */
void conflict_explain(const struct node_view *view, char text_out[CONFLICT_TEXT_SIZE]);
/* Sets "identity" and "conflict", each null if there is none. */
void conflict_add_fields(json_t *body, const struct node_view *view);

#endif
