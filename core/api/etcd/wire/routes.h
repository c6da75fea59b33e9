/* Finds the method of a request.  The tables are constant data that the module hands to its servers,
 * so the transports know no handler.  Any thread. */
#ifndef API_ETCD_WIRE_ROUTES_H
#define API_ETCD_WIRE_ROUTES_H

#include "api/etcd/wire/rpc.h"

/* What to do instead of the methods that only etcd has, whose path or URL begins like this. */
struct rpc_advice {
    const char *path, *url, *text;
};

struct rpc_routes {
    const struct rpc_method *methods;
    size_t method_count;
    const struct rpc_advice *advice;
    size_t advice_count;
    /* Adds the keys that rpc->request names, to the access log. */
    void (*log_keys)(struct access_entry **entry, const struct rpc *rpc);
};

/* Each returns the first match, or NULL.  A URL comes without /v3, /v3beta or /v3alpha. */
const struct rpc_method *routes_find_path(const struct rpc_routes *routes, struct dkv_slice path);
const struct rpc_method *routes_find_url(const struct rpc_routes *routes, struct dkv_slice url);
/* Takes a path or a URL. */
const char *routes_find_advice(const struct rpc_routes *routes, struct dkv_slice path);

#endif
