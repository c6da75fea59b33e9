/* One table: which path goes where.  Paths are compared as they come, before any decoding, so that
 * an encoded slash never becomes a path separator. */
#include "api/rest/api.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/access_log.h"
#include "api/rest/auth.h"
#include "api/rest/call.h"
#include "api/meter.h"
#include "api/rest/reply.h"
#include "api/rest/routes.h"
#include "base/mem.h"
#include "base/slice.h"
#include "overload/pool.h"
#include "overload/warning.h"
#include "service/watch/watch.h"

enum {
    HRAFTD_BODY_ROOM = 64 << 10, /* for keys, and many small values */
    TXN_BODY_ROOM = 512 << 10,   /* the same for three full lists */
    REVOCATIONS_BODY_MAX = 2 << 20,
    USER_BODY_MAX = 4 << 10,
    LEASE_BODY_MAX = 4 << 10,
    TOKEN_BODY_MAX = 128 << 10, /* 30 rules with the longest keys */
    MEMBER_BODY_MAX = 4 << 10   /* two names and an address */
};

enum {
    UNSAFE_METHODS = 1 << HTTP_PUT | 1 << HTTP_POST | 1 << HTTP_DELETE,
    ALL_METHODS = UNSAFE_METHODS | 1 << HTTP_GET | 1 << HTTP_HEAD | 1 << HTTP_OPTIONS
};

static void refuse_path(struct call *call)
{
    struct dkv_slice path = call->request->path;

    if (path.len > 3 && memcmp(path.data, "/v3", 3) == 0) {
        reply_problem(call, &problem_no_route,
                      "etcd's API has a port of its own, etcd.listen (docs/etcd.md)");
        return;
    }
    reply_problem(call, &problem_no_route,
                  "there is nothing at this path; keys are under /kv/; /node, /cluster, "
                  "/readyz tell of the node (docs/rest.md)");
}

/* OPTIONS / is HAProxy's health check by default: it asks whether the node answers. */
static void route_root(struct call *call, struct dkv_slice rest)
{
    (void)rest;
    if (call->request->method == HTTP_OPTIONS)
        reply_empty(call, 204, 0);
    else if (route_page_is_wanted(call->request))
        route_page_redirect(call);
    else
        refuse_path(call);
}

static void route_keys(struct call *call, struct dkv_slice rest)
{
    if (call->request->method == HTTP_DELETE)
        route_delete_prefix(call);
    else if (call->request->method == HTTP_POST && call_query(call, "append").data != NULL)
        reply_problem(call, &problem_bad_key, "the prefix is empty; write /kv/PREFIX?append=1");
    else
        route_list(call, rest);
}

/* Probes and static files reveal no data, so they need nothing, whatever the Host and Origin. */
static const struct route routes[] = {
    {"/", ROUTE_EXACT, route_root, .reading = NEEDS_NOTHING, .is_unlogged = true},
    {"*", ROUTE_EXACT, route_root, .reading = NEEDS_NOTHING, .is_unlogged = true},
    {"/kv/", ROUTE_EXACT, route_keys, NEEDS_LIST, NEEDS_TOKEN, .writes = UNSAFE_METHODS,
     .repeatable = UNSAFE_METHODS, .keys = KEYS_IN_QUERY},
    {"/kv/", ROUTE_PREFIX, route_key, NEEDS_READ, NEEDS_WRITE, .writes = UNSAFE_METHODS,
     .repeatable = UNSAFE_METHODS, .body_values = 1, .keys = KEYS_IN_PATH},
    /* The rights of a transaction follow from its body. */
    {"/txn", ROUTE_EXACT, route_txn, NEEDS_TOKEN, NEEDS_TOKEN, .writes = UNSAFE_METHODS,
     .repeatable = UNSAFE_METHODS, .body_max = TXN_BODY_ROOM, .body_values = 2},
    {"/leases", ROUTE_PARTS, route_leases, NEEDS_LEASES, NEEDS_LEASES, .writes = UNSAFE_METHODS,
     .repeatable = UNSAFE_METHODS, .body_max = LEASE_BODY_MAX},
    {"/watch", ROUTE_EXACT, route_watch, .reading = NEEDS_TOKEN, .keys = KEYS_IN_QUERY},
    {"/lock/", ROUTE_PREFIX, route_lock, NEEDS_WRITE, NEEDS_WRITE, .writes = UNSAFE_METHODS,
     .repeatable = UNSAFE_METHODS, .body_values = 1, .keys = KEYS_IN_PATH},
    {"/locks", ROUTE_EXACT, route_locks, .reading = NEEDS_LIST, .keys = KEYS_IN_QUERY},
    {"/history/", ROUTE_EXACT, route_history, .reading = NEEDS_TOKEN, .keys = KEYS_IN_QUERY},
    {"/history/", ROUTE_PREFIX, route_history, .reading = NEEDS_READ, .keys = KEYS_IN_PATH},
    {"/revision", ROUTE_EXACT, route_revision, .reading = NEEDS_TOKEN},
    {"/compact", ROUTE_EXACT, route_compact, NEEDS_TOKEN, NEEDS_WRITE, .writes = UNSAFE_METHODS},
    {"/purge", ROUTE_EXACT, route_purge, NEEDS_ADMIN_OF_ALL, NEEDS_ADMIN_OF_ALL,
     .writes = UNSAFE_METHODS},
    {"/purge/archive", ROUTE_EXACT, route_purge_archive, .reading = NEEDS_ADMIN_OF_ALL},
    {"/node", ROUTE_EXACT, route_node, .reading = NEEDS_TOKEN},
    {"/cluster", ROUTE_EXACT, route_cluster, .reading = NEEDS_TOKEN},
    {"/cluster/members", ROUTE_PARTS, route_members, NEEDS_TOKEN, NEEDS_ADMIN_OF_ALL,
     .writes = UNSAFE_METHODS, .body_max = MEMBER_BODY_MAX},
    {"/cluster/replace", ROUTE_EXACT, route_replace, NEEDS_TOKEN, NEEDS_ADMIN_OF_ALL,
     .writes = UNSAFE_METHODS, .body_max = MEMBER_BODY_MAX},
    {"/cluster/leader", ROUTE_EXACT, route_leader, NEEDS_TOKEN, NEEDS_ADMIN_OF_ALL,
     .writes = UNSAFE_METHODS, .body_max = MEMBER_BODY_MAX},
    {"/cluster/conflict", ROUTE_EXACT, route_conflict, NEEDS_TOKEN, NEEDS_ADMIN_OF_ALL,
     .writes = UNSAFE_METHODS},
    {"/access/tokens", ROUTE_PARTS, route_tokens, NEEDS_ADMIN, NEEDS_ADMIN,
     .writes = UNSAFE_METHODS, .body_max = TOKEN_BODY_MAX},
    {"/access/users", ROUTE_PARTS, route_users, NEEDS_TOKEN, NEEDS_ADMIN_OF_ALL,
     .writes = UNSAFE_METHODS, .body_max = USER_BODY_MAX},
    {"/access/roles", ROUTE_PARTS, route_roles, NEEDS_TOKEN, NEEDS_ADMIN_OF_ALL,
     .writes = UNSAFE_METHODS, .body_max = TOKEN_BODY_MAX},
    {"/access/auth", ROUTE_EXACT, route_auth, NEEDS_TOKEN, NEEDS_ADMIN_OF_ALL,
     .writes = UNSAFE_METHODS, .body_max = USER_BODY_MAX},
    {"/access/login", ROUTE_EXACT, route_login, NEEDS_TOKEN, NEEDS_NOTHING,
     .writes = UNSAFE_METHODS, .body_max = USER_BODY_MAX},
    {"/access/self", ROUTE_EXACT, route_self, .reading = NEEDS_TOKEN, .takes_anonymous = true},
    {"/certificates", ROUTE_EXACT, route_certificates, .reading = NEEDS_ADMIN_OF_ALL},
    {"/certificates/revocations", ROUTE_EXACT, route_revocations, NEEDS_TOKEN, NEEDS_ADMIN,
     .writes = UNSAFE_METHODS, .body_max = REVOCATIONS_BODY_MAX},
    {"/metrics", ROUTE_EXACT, route_metrics, .reading = NEEDS_TOKEN, .is_unlogged = true},
    {"/slowlog", ROUTE_EXACT, route_slowlog, .reading = NEEDS_ADMIN_OF_ALL},
    {"/writers", ROUTE_EXACT, route_writers, .reading = NEEDS_ADMIN_OF_ALL},
    {"/config", ROUTE_EXACT, route_config, .reading = NEEDS_ADMIN_OF_ALL},
    {"/snapshot", ROUTE_EXACT, route_snapshot, NEEDS_BACKUP, NEEDS_ADMIN_OF_ALL,
     .writes = UNSAFE_METHODS, .streams_put = true, .keys = KEYS_ALL},
    {"/backups", ROUTE_PARTS, route_backups, .reading = NEEDS_BACKUP, .keys = KEYS_ALL_IN_FILE},
    {"/archive/flush", ROUTE_EXACT, route_archive_flush, NEEDS_TOKEN, NEEDS_ADMIN_OF_ALL,
     .writes = UNSAFE_METHODS},
    {"/archive/takeover", ROUTE_EXACT, route_archive_takeover, NEEDS_TOKEN, NEEDS_ADMIN_OF_ALL,
     .writes = UNSAFE_METHODS},
    {"/livez", ROUTE_PARTS, route_livez, .reading = NEEDS_NOTHING, .is_unlogged = true},
    {"/readyz", ROUTE_PARTS, route_readyz, .reading = NEEDS_NOTHING, .is_unlogged = true},
    {"/health", ROUTE_EXACT, route_health, .reading = NEEDS_NOTHING, .is_unlogged = true},
    {"/openapi.json", ROUTE_EXACT, route_openapi, .reading = NEEDS_NOTHING},
    {"/ui", ROUTE_PARTS, route_page, .reading = NEEDS_NOTHING},
    /* A JSON body of hraftd's holds a value with escapes.  All of it is read in one go on this thread, so
     * a value that would be little but escapes, of six bytes each, has to come in another way. */
    {"/key", ROUTE_PREFIX, route_hraftd_key, NEEDS_READ, NEEDS_WRITE, .writes = UNSAFE_METHODS,
     .repeatable = 1 << HTTP_DELETE, .body_max = HRAFTD_BODY_ROOM, .body_values = 2,
     .keys = KEYS_IN_LAST_PART},
    {"/join", ROUTE_EXACT, route_hraftd_join, .writing = NEEDS_ADMIN_OF_ALL, .writes = ALL_METHODS,
     .body_max = MEMBER_BODY_MAX},
    {"/status", ROUTE_EXACT, route_hraftd_status, .reading = NEEDS_TOKEN},
};
enum { ROUTES = sizeof(routes) / sizeof(routes[0]) };
_Static_assert((int)ROUTES < (int)METER_ROUTES, "each route has a label, and 0 stands for none");

static bool is_for_all(const struct route *route)
{
    return route != NULL && route->reading == NEEDS_NOTHING;
}

static void on_caught_up(struct service_op *op, int status);

static int admit(struct call *call, const struct route *route)
{
    struct service_op *op = &call->op;
    int status;

    op->is_write = (route->writes >> call->request->method & 1) != 0;
    call->request->label = (uint8_t)(route - routes + 1);
    call->dispatch_again = route->streams_put ? NULL : on_caught_up;
    if (route->takes_anonymous && auth_credentials(call->request).kind == CREDENTIALS_NONE)
        return service_admit(op, NEEDS_NOTHING);
    status = service_admit(op, op->is_write ? route->writing : route->reading);
    if (access_log_is_on() && !route->is_unlogged)
        access_log_set_client(&call->request->log_entry, service_client_of(op));
    if (status != DKV_OK || is_for_all(route))
        return status;
    if (pool_holder_identify(call->request->holder, service_caller_name(op)))
        return DKV_OK;
    overload_log_refusal(call->request->holder->overdrawn, call->request->holder);
    return DKV_ENOMEM;
}

static struct dkv_slice rest_of_path(const struct call *call, const struct route *route)
{
    struct dkv_slice path = call->request->path;
    size_t len = strlen(route->path);

    return (struct dkv_slice){(const char *)path.data + len, path.len - len};
}

static void dispatch(struct call *call, const struct route *route)
{
    int status = admit(call, route);

    /* The body was left unread when the caller was still refused. */
    if (status == DKV_OK && !route->streams_put && http_request_is_streamed(call->request))
        status = SERVICE_ETOKENS_BEHIND;
    if (call->op.is_write &&
        http_request_client(call->request).stall_us > service_stall_max_us(call->op.service))
        reply_problem(call, &problem_behind,
                      "this node has stalled since the request came; try again");
    else if (service_doubts_refusal(&call->op, status))
        service_confirm_refusal(&call->op, status, on_caught_up);
    else if (call_succeeded(call, status))
        route->handle(call, rest_of_path(call, route));
}

static void on_caught_up(struct service_op *op, int status)
{
    struct call *call = call_of(op);

    if (status == DKV_OK && http_request_has_client(call->request))
        dispatch(call, &routes[call->request->label - 1]);
    else
        reply_confirmed(op, status == DKV_EUNCERTAIN ? SERVICE_ETOKENS_BEHIND : status);
}

static bool matches(const struct route *route, struct dkv_slice path)
{
    size_t len = strlen(route->path);

    if (path.len < len || memcmp(path.data, route->path, len) != 0)
        return false;
    if (path.len == len || route->kind == ROUTE_PREFIX)
        return true;
    return route->kind == ROUTE_PARTS && ((const char *)path.data)[len] == '/';
}

const struct route *route_find(struct dkv_slice path)
{
    for (size_t i = 0; i < ROUTES; i++) {
        if (matches(&routes[i], path))
            return &routes[i];
    }
    return NULL;
}

struct api *api_new(struct service *service, const struct api_access *origins)
{
    struct api *api = xcalloc(1, sizeof(*api));

    api->service = service;
    api->origins = origins;
    api->routes = routes;
    api->routes_count = ROUTES;
    api->meter = meter_acquire();
    list_init(&api->free_calls);
    return api;
}

void api_free(struct api **api)
{
    if (*api == NULL)
        return;
    FOR_EACH (call, call, &(*api)->free_calls, link)
        free(call);
    meter_release(&(*api)->meter);
    free((*api)->openapi);
    free(*api);
    *api = NULL;
}

/* The headers are searched only for a name that this node does not know. */
static bool is_host_allowed(const struct api *api, const struct http_request *request)
{
    const struct api_access *access = api->origins;
    struct api_signs signs;

    if (api_access_knows_host(access, http_request_field(request, HTTP_HOST)))
        return true;
    if (api_access_is_narrow(access))
        return false;
    signs.accept_language = http_request_header(request, "Accept-Language");
    signs.user_agent = http_request_header(request, "User-Agent");
    signs.fetch_mode = http_request_header(request, "Sec-Fetch-Mode");
    signs.fetch_site = http_request_header(request, "Sec-Fetch-Site");
    return !api_access_is_browser(&signs);
}

static bool is_origin_allowed(const struct api *api, const struct http_request *request)
{
    struct dkv_slice origin = http_request_field(request, HTTP_ORIGIN);

    return origin.data == NULL || api_access_allows_origin(api->origins, origin) ||
           api_access_is_own_origin(api->origins, origin, http_request_field(request, HTTP_HOST),
                                    http_request_header(request, "Sec-Fetch-Site"));
}

bool api_allows_request(const struct api *api, const struct http_request *request)
{
    return is_host_allowed(api, request) && is_origin_allowed(api, request);
}

/* The wildcard does not count, because it would let every page read the keys of an open node. */
static bool shares_with(const void *origins, struct dkv_slice origin)
{
    return api_access_names_origin(origins, origin);
}

struct http_cors api_cors(const struct api_access *origins)
{
    return (struct http_cors){
        .shares = api_access_has_origins(origins) ? shares_with : NULL,
        .ctx = origins,
        .exposed = "Allow, Content-Disposition, Dkv-Applied-Index, Dkv-Expires-In, Dkv-Keys, "
                   "Dkv-Leader-Contact-Ms, Dkv-Lease, Dkv-Replayed, Dkv-Revision, ETag, "
                   "Retry-After, WWW-Authenticate"};
}

static void refuse_caller(struct call *call)
{
    struct dkv_slice origin = http_request_field(call->request, HTTP_ORIGIN);
    struct dkv_slice host = http_request_field(call->request, HTTP_HOST);

    if (is_host_allowed(call->api, call->request))
        reply_problem(
            call, &problem_origin,
            "web pages of %.*s may not use this node; http.allowed_origins says which may",
            (int)(origin.len < 100 ? origin.len : 100), (const char *)origin.data);
    else
        reply_problem(call, &problem_host,
                      "this node does not go by the name %.*s; if that name is right, add it to "
                      "http.allowed_hosts",
                      (int)(host.len < 100 ? host.len : 100), (const char *)host.data);
}

/* Whoever sends it takes a repetition for safe, so it must not be overlooked. */
static bool wants_idempotency(const struct http_request *request)
{
    return request->method != HTTP_GET && request->method != HTTP_HEAD &&
           http_request_field(request, HTTP_IDEMPOTENCY_KEY).data != NULL;
}

/* A proxy that merges slashes or resolves dots shortens the path, which then names another key.  It
 * may encode other bytes than the client did, so the length is that of the decoded path. */
static bool has_other_path(const struct http_request *request)
{
    struct dkv_slice wanted = http_request_header(request, "dkv-path-length");
    const char *path = request->path.data;
    size_t len = 0;
    char text[24];

    if (wanted.data == NULL)
        return false;
    for (size_t at = 0; at < request->path.len; at += path[at] == '%' ? 3 : 1)
        len++;
    (void)snprintf(text, sizeof(text), "%zu", len);
    return !slice_is(wanted, text);
}

/* An empty value is valid, so a body that comes after its head would be lost without an error. */
static bool may_lose_value(const struct route *route, const struct call *call)
{
    return route->body_values > 0 && http_request_lacks_length(call->request) &&
           (call->request->method == HTTP_PUT || call_query(call, "append").data != NULL);
}

static void handle(struct api *api, struct http_request *request, bool may_catch_up)
{
    struct call *call = call_new(api, request);
    const struct route *route = route_find(request->path);

    if (!api_allows_request(call->api, request) && !is_for_all(route)) {
        refuse_caller(call);
        return;
    }
    if (has_other_path(request)) {
        reply_problem(call, &problem_bad_key,
                      "a proxy has changed the slashes or dots of the path; in nginx, write no "
                      "slash after the address in proxy_pass");
        return;
    }
    if (route == NULL) {
        refuse_path(call);
        return;
    }
    if (may_lose_value(route, call)) {
        reply_problem(call, &problem_length,
                      "a value in HTTP/1.0 needs a Content-Length, even an empty one");
        return;
    }
    if (wants_idempotency(request) && (route->repeatable >> request->method & 1) == 0) {
        reply_problem(
            call, &problem_idempotency,
            "a repetition would not be recognized here, so leave Idempotency-Key out; it works for "
            "keys under /kv/, for /txn, /leases and /lock/");
        return;
    }
    call->op.may_catch_up = may_catch_up;
    dispatch(call, route);
}

void api_handle(void *ctx, struct http_request *request)
{
    handle(ctx, request, true);
}

void api_handle_metrics(void *ctx, struct http_request *request)
{
    struct call *call = call_new(ctx, request);
    const struct route *route = route_find(request->path);

    call->wants_etcd_metrics = call->api->has_etcd_metrics;
    if (route != NULL && route->handle == route_livez)
        route_livez(call, rest_of_path(call, route));
    else if (route != NULL && route->handle == route_readyz)
        route_readyz_as_voter(call, rest_of_path(call, route));
    else if (!api_allows_request(call->api, request))
        refuse_caller(call);
    else if (route == NULL || route->handle != route_metrics)
        reply_problem(call, &problem_no_route,
                      "this port serves only /metrics, /livez and /readyz");
    else
        route_metrics(call, (struct dkv_slice){NULL, 0});
}

static bool is_about_keys(const struct route *route)
{
    return route->reading == NEEDS_READ || route->reading == NEEDS_LIST || route->body_values > 0;
}

void api_count(void *ctx, const struct http_request *request, int status, uint64_t elapsed_us)
{
    const struct route *route = request->label == 0 ? NULL : &routes[request->label - 1];
    struct api *api = ctx;

    meter_count(api->meter, request->label, request->method, status, elapsed_us);
    if (route != NULL && is_about_keys(route))
        meter_count_data_request(api->meter, (route->writes >> request->method & 1) != 0);
}

void api_set_transports(struct api *api, struct trust *trust, const char *peer, const char *http,
                        const char *etcd)
{
    api->trust = trust;
    api->peer_transport = peer;
    api->http_transport = http;
    api->etcd_transport = etcd;
}

void api_set_etcd_metrics(struct api *api, bool is_on)
{
    api->has_etcd_metrics = is_on;
}

/* As in etcd, `auth enable` does not stop scrapes. */
void api_handle_etcd_metrics(struct api *api, struct http_request *request)
{
    struct call *call = call_new(api, request);
    const struct route *route = route_find(request->path);

    dkv_assert(route != NULL && route->handle == route_metrics);
    call->wants_etcd_metrics = true;
    call->op.may_catch_up = true;
    service_refresh_tokens(api->service);
    if (!api_allows_request(api, request))
        refuse_caller(call);
    else if (service_requires_tokens_by_mode(api->service))
        dispatch(call, route);
    else
        route_metrics(call, (struct dkv_slice){NULL, 0});
}

struct meter *api_meter(const struct api *api)
{
    return api->meter;
}

void api_count_connections(struct api *api, uint64_t connections)
{
    meter_set_gauges(api->meter, connections, service_watch_count(api->service));
}

bool api_is_probe(void *ctx, const struct http_request *request)
{
    (void)ctx;
    return is_for_all(route_find(request->path));
}

uint64_t route_body_max(const struct api *api, const struct route *route)
{
    return route->body_max + (uint64_t)route->body_values * service_value_max(api->service);
}

uint64_t api_body_limit(void *ctx, struct http_request *request)
{
    struct api *api = ctx;
    const struct route *route = api_allows_request(api, request) ? route_find(request->path) : NULL;
    uint64_t room = route == NULL ? 0 : route_body_max(api, route);
    struct call *call;
    int status;

    if (route != NULL && route->streams_put && request->method == HTTP_PUT) {
        http_request_stream_body(request);
        return 0;
    }
    /* A write answers later, which it may only once its body is read, even if it has no use for one. */
    if (room == 0 && route != NULL && route->writes != 0 && !route->streams_put)
        room = service_value_max(api->service);
    if (room == 0) {
        /* The path, the caller or the method is wrong, which is answered at once. */
        handle(api, request, false);
        return 0;
    }
    call = call_new(api, request);
    status = admit(call, route);
    if (service_doubts_refusal(&call->op, status))
        http_request_stream_body(request); /* It waits for the barrier without its body. */
    else if (status != SERVICE_ETOKENS_BEHIND && !call_succeeded(call, status))
        return 0; /* it is answered: who may not write sends no value for nothing */
    call_free(call);
    return room;
}
