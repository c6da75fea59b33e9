/* The warnings of all members, for GET /node, /cluster and /metrics. */
#ifndef API_NATIVE_WARNINGS_H
#define API_NATIVE_WARNINGS_H

#include <jansson.h>

struct call;
struct exposition;
struct node_view;

/* Gives an array. */
json_t *warnings_describe(struct call *call, const struct node_view *view);
void warnings_add_metrics(const struct call *call, const struct node_view *view,
                          struct exposition *to);

#endif
