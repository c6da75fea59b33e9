/* What people are told when this cluster has met a second one of its name.  Pure. */
#ifndef SERVICE_CONFLICT_H
#define SERVICE_CONFLICT_H

#include "replica/request.h"

enum { CONFLICT_TEXT_SIZE = 700 };

/* Says what has happened and what to do.  The view has a conflict. */
void conflict_explain(const struct node_view *view, char text_out[CONFLICT_TEXT_SIZE]);

#endif
