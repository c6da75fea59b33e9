/* Private to core/api: what GET /node and GET /metrics share. */
#ifndef API_NATIVE_STATS_H
#define API_NATIVE_STATS_H

#include <jansson.h>

#include "api/rest/call.h"

/* Adds the measured fields of GET /node. */
void stats_add_to_node(json_t *body, const struct service *service, const struct node_view *view);
/* Gives its field "limits". */
json_t *stats_limits(const struct api *api);

/* health.c: the checks of /readyz that need no other node. */
void health_each_check(struct call *call, void (*each)(void *ctx, const char *name, bool is_ok),
                       void *ctx);

/* cluster.c */
bool cluster_is_plain_read(struct call *call); /* GET or HEAD without a query; else it answers */
json_t *cluster_name_or_null(const char *name);
json_t *cluster_time_or_null(time_t at);

static inline json_t *json_u64(uint64_t n)
{
    return json_integer((json_int_t)n);
}

static inline json_t *number_or_null(uint64_t n)
{
    return n == 0 ? json_null() : json_u64(n);
}

#endif
