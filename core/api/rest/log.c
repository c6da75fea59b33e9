/* The lines of REST in the access log.  They name the route and not the path, which may hold anything.
 * The keys come from the head of the request, so that each refusal has them too. */
#include "api/rest/log.h"

#include "api/rest/auth.h"
#include "api/rest/routes.h"
#include "base/assert.h"
#include "base/slice.h"
#include "overload/pool.h"
#include "service/read/bounds.h"

enum { OP_SIZE = 48 };

typedef int decode_fn(struct dkv_slice part, void *out, size_t *len_out);

/* A key that does not decode is named as it was sent. */
static void add_encoded(struct http_request *request, enum access_use use, struct kv_range keys,
                        decode_fn *decode)
{
    struct buf plain = {0};

    if (keys.key.len > 0 &&
        decode(keys.key, buf_reserve(&plain, keys.key.len), &plain.len) == DKV_OK)
        keys.key = (struct dkv_slice){plain.data, plain.len};
    access_log_add_keys(&request->log_entry, use, keys);
    buf_fini(&plain);
}

static bool has_switch(struct dkv_slice query, const char *name)
{
    struct dkv_slice value;

    return http_query_find(query, name, &value) && http_query_is(value, "1");
}

/* Other routes than these may ignore the switches, and send values all the same. */
static bool omits_values(const struct http_request *request, const struct route *route)
{
    return request->method == HTTP_HEAD ||
           ((route->keys == KEYS_IN_PATH || route->keys == KEYS_IN_QUERY) &&
            (has_switch(request->query, "keys") || has_switch(request->query, "count")));
}

/* False: the value does not decode.  An absent one is empty. */
static bool decode_parameter(struct dkv_slice query, const char *name, struct buf *to)
{
    struct dkv_slice value;

    return !http_query_find(query, name, &value) ||
           http_query_decode(value, buf_reserve(to, value.len), &to->len) == DKV_OK;
}

/* False: the query has no bounds that narrow its prefix. */
static bool add_bounded_keys(struct http_request *request, enum access_use use)
{
    struct service_bounds bounds = {0};
    struct buf prefix = {0};
    bool is_bounded = decode_parameter(request->query, "from", &bounds.from) &&
                      decode_parameter(request->query, "to", &bounds.to) &&
                      bounds.from.len + bounds.to.len > 0 &&
                      decode_parameter(request->query, "prefix", &prefix);

    if (is_bounded)
        access_log_add_keys(
            &request->log_entry, use,
            service_bounds_narrow(&bounds, (struct dkv_slice){prefix.data, prefix.len}));
    service_bounds_fini(&bounds);
    buf_fini(&prefix);
    return is_bounded;
}

static void add_keys_of_query(struct http_request *request, enum access_use use)
{
    struct dkv_slice query = request->query, value;
    struct kv_range keys = {.kind = KV_RANGE_PREFIX};

    if (add_bounded_keys(request, use))
        return;
    if (http_query_find(query, "key", &value))
        keys = (struct kv_range){.kind = KV_RANGE_KEY, .key = value};
    else if (http_query_find(query, "prefix", &value))
        keys.key = value;
    add_encoded(request, use, keys, http_query_decode);
}

static struct dkv_slice after(struct dkv_slice text, size_t len)
{
    return (struct dkv_slice){(const char *)text.data + len, text.len - len};
}

static bool is_post_with(const struct http_request *request, const char *name)
{
    struct dkv_slice value;

    return request->method == HTTP_POST && http_query_find(request->query, name, &value);
}

/* An add and a touch may show the value that they write or renew. */
static bool posts_and_reads(const struct http_request *request)
{
    return is_post_with(request, "add") ||
           (request->method == HTTP_POST && has_switch(request->query, "get"));
}

static void add_keys(struct http_request *request, const struct route *route)
{
    struct dkv_slice rest = after(request->path, strlen(route->path));
    const char *slash = memchr(rest.data, '/', rest.len);
    enum access_use use = omits_values(request, route) ? ACCESS_USE_LIST : ACCESS_USE_READ;

    if ((route->writes >> request->method & 1) != 0)
        use = ACCESS_USE_WRITE;
    if (route->keys == KEYS_IN_PATH && is_post_with(request, "append")) {
        add_encoded(request, use, (struct kv_range){.kind = KV_RANGE_PREFIX, .key = rest},
                    http_decode);
    } else if (route->keys == KEYS_IN_PATH) {
        if (posts_and_reads(request))
            add_encoded(request, ACCESS_USE_READ, (struct kv_range){.key = rest}, http_decode);
        add_encoded(request, use, (struct kv_range){.key = rest}, http_decode);
    } else if (route->keys == KEYS_IN_LAST_PART && request->method != HTTP_POST && slash != NULL) {
        rest = after(rest, (size_t)(slash + 1 - (const char *)rest.data));
        add_encoded(request, use, (struct kv_range){.key = rest}, http_decode);
    } else if (route->keys == KEYS_IN_QUERY) {
        add_keys_of_query(request, use);
    } else if (route->keys == KEYS_ALL || (route->keys == KEYS_ALL_IN_FILE && rest.len > 0)) {
        access_log_add_keys(&request->log_entry, use, (struct kv_range){.kind = KV_RANGE_PREFIX});
    }
}

static const char *op_of(const struct http_request *request, const struct route *route,
                         char text[OP_SIZE])
{
    char *at = stpcpy(stpcpy(text, http_method_text(request->method)), " ");

    dkv_assert(strlen(route->path) + sizeof("OPTIONS /*") <= OP_SIZE);
    at = stpcpy(at, route->path);
    if (route->kind != ROUTE_EXACT && !slice_is(request->path, route->path))
        (void)stpcpy(at, at[-1] == '/' ? "*" : "/*");
    return text;
}

static void write_line(struct api *api, struct http_request *request, int status)
{
    const struct route *route = route_find(request->path);
    char op[OP_SIZE];

    if (route != NULL && route->is_unlogged)
        return;
    if (!access_log_has_client(request->log_entry) && request->path.len > 0)
        access_log_set_client(&request->log_entry, service_client_by_credentials(
                                                       api->service, auth_credentials(request)));
    if (route != NULL && request->method != HTTP_OPTIONS)
        add_keys(request, route);
    access_log_write(&request->log_entry,
                     &(struct access_result){.api = "rest",
                                             .op = route != NULL ? op_of(request, route, op) : NULL,
                                             .address = request->holder->address,
                                             .status = status,
                                             .code = request->error_code,
                                             .duration_us = http_request_duration_us(request),
                                             .id = request->id});
}

void api_log_request(void *ctx, struct http_request *request, int status)
{
    if (access_log_is_on() && !request->is_logged)
        write_line(ctx, request, status);
    if (request->log_entry != NULL)
        access_log_discard(&request->log_entry);
}

void call_log_watch(struct call *call)
{
    if (access_log_is_on())
        write_line(call->api, call->request, 200);
    call->request->is_logged = true;
}

void call_log_login(struct call *call, const char *secret)
{
    const struct service_credentials shown = {.kind = CREDENTIALS_TOKEN,
                                              .secret = slice_of(secret)};

    if (access_log_is_on())
        access_log_set_client(&call->request->log_entry,
                              service_client_by_credentials(call->op.service, shown));
}
