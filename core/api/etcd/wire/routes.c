#include "api/etcd/wire/routes.h"

const struct rpc_method *routes_find_path(const struct rpc_routes *routes, struct dkv_slice path)
{
    for (size_t i = 0; i < routes->method_count; i++) {
        if (routes->methods[i].path != NULL && slice_is(path, routes->methods[i].path))
            return &routes->methods[i];
    }
    return NULL;
}

const struct rpc_method *routes_find_url(const struct rpc_routes *routes, struct dkv_slice url)
{
    const size_t alias_len = strlen("/kv");

    if (slice_begins_with(url, "/kv/lease/"))
        url = (struct dkv_slice){(const char *)url.data + alias_len, url.len - alias_len};
    for (size_t i = 0; i < routes->method_count; i++) {
        if (routes->methods[i].url != NULL && slice_is(url, routes->methods[i].url))
            return &routes->methods[i];
    }
    return NULL;
}

const char *routes_find_advice(const struct rpc_routes *routes, struct dkv_slice path)
{
    for (size_t i = 0; i < routes->advice_count; i++) {
        if (slice_begins_with(path, routes->advice[i].path) ||
            slice_begins_with(path, routes->advice[i].url))
            return routes->advice[i].text;
    }
    return NULL;
}
