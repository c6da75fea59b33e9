#include "node/serve/rest.h"

#include <event2/event.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "api/rest/api.h"
#include "base/address.h"
#include "base/assert.h"
#include "base/clock.h"
#include "base/list.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "base/slowlog.h"
#include "http/http.h"
#include "node/serve/client_port.h"
#include "node/serve/memory_sample.h"
#include "node/serve/offload.h"

struct rest {
    struct rest_config config;
    struct overload_thread overload;
    struct service_backend backend;
    struct service *service;
    struct api *api;
    struct api_access *access;
    struct client_port port, etcd_port;
    struct http_server *server;
    struct http_server *metrics_server; /* NULL: there is none on this thread */
    struct http_server *etcd_server;    /* NULL without etcd.listen */
    struct etcd_server *etcd;           /* its handler */
    struct offload *hasher;             /* NULL until the first password */
    unsigned servers_draining;
    atomic_bool is_drained;
    struct offload *offload; /* NULL until it is needed */
    bool is_closing;
    struct event *turn, *sweep, *retry;
    uint64_t turn_us; /* not before */
};

/* A list or a long body may take long to answer.  If Raft runs on the same thread, it gets as much time
 * before the next one as the last one took.  After a short one there is no pause, because the shortest
 * pause of the event loop is a millisecond. */
enum { TURN_LONG_US = 8 * 1000, TURN_PAUSE_MAX_US = 25 * 1000 };
/* Requests of many clients at once: what does not fit waits for the next turn. */
enum { READ_TURN_US = 2 * 1000, SWEEP_US = 250 * 1000 };

/* A timer, because libevent runs an event that is made active still within the same turn. */
static void arm_turn(struct rest *rest)
{
    uint64_t now_us = clock_now_us();
    struct timeval wait = {.tv_usec = (suseconds_t)(max_u64(rest->turn_us, now_us) - now_us)};

    (void)event_add(rest->turn, &wait);
}

/* One that is due already must not be put off: on a busy node it would always be. */
static void turn_wanted(struct service_backend *backend)
{
    struct rest *rest = container_of(backend, struct rest, backend);

    if (!evtimer_pending(rest->turn, NULL))
        arm_turn(rest);
}

static void on_turn(evutil_socket_t fd, short what, void *arg)
{
    struct rest *rest = arg;
    uint64_t since_us = clock_now_us(), now_us, took_us;

    (void)fd;
    (void)what;
    service_turn(rest->service);
    now_us = clock_now_us();
    took_us = now_us - since_us;
    if (rest->config.origin == NULL && took_us >= TURN_LONG_US)
        rest->turn_us = now_us + (took_us < TURN_PAUSE_MAX_US ? took_us : TURN_PAUSE_MAX_US);
    if (evtimer_pending(rest->turn, NULL))
        arm_turn(rest); /* after the pause */
}

static void on_retry(evutil_socket_t fd, short what, void *arg)
{
    struct rest *rest = arg;

    pressure_begin_retry(&rest->overload.pressure);
    on_turn(fd, what, rest);
}

/* The storage may keep the answers to reads for itself. */
static void sweep_wanted(struct service_backend *backend)
{
    struct rest *rest = container_of(backend, struct rest, backend);
    const struct timeval pause = {.tv_usec = SWEEP_US};

    if (!evtimer_pending(rest->sweep, NULL))
        (void)event_add(rest->sweep, &pause);
}

static void on_sweep(evutil_socket_t fd, short what, void *arg)
{
    struct rest *rest = arg;
    bool has_reads = service_sweep(rest->service);

    (void)fd;
    (void)what;
    if (service_sweep_watches(rest->service) || has_reads)
        sweep_wanted(&rest->backend);
}

static uint64_t monotonic_us(struct service_backend *backend)
{
    (void)backend;
    return clock_now_us();
}

static int64_t wall_s(struct service_backend *backend)
{
    (void)backend;
    return clock_wall_s();
}

/* The kernel gives up to 256 bytes whole, also when a signal arrives. */
static void fill_random(struct service_backend *backend, void *bytes_out, size_t len)
{
    ssize_t got = getrandom(bytes_out, len, 0);

    (void)backend;
    dkv_assert(got == (ssize_t)len);
}

/* bcrypt has a thread of its own, so that logins and reads of the history do not delay each other. */
static bool hash_password(struct service_backend *backend, struct service_hash *hash)
{
    struct rest *rest = container_of(backend, struct rest, backend);

    return offload_submit(&rest->hasher, rest->config.base, "dkv-passwords", &hash->job);
}

static int offload(struct service_backend *backend, struct env_job *job)
{
    struct rest *rest = container_of(backend, struct rest, backend);

    dkv_assert(job->drop != NULL);
    if (rest->is_closing)
        return DKV_ECANCELED;
    /* It fails for lack of descriptors or threads, which clients hear of as an overload. */
    return offload_submit(&rest->offload, rest->config.base, "dkv-past", job) ? DKV_OK : DKV_ENOMEM;
}

void *rest_ctx(struct service_backend *backend)
{
    return container_of(backend, struct rest, backend)->config.ctx;
}

struct request_origin *rest_origin(struct service_backend *backend)
{
    return container_of(backend, struct rest, backend)->config.origin;
}

static void warn(void *ctx, const char *text)
{
    (void)ctx;
    log_warn("http", "http.warning", "HTTP connection error", LOG_STR("err", text), LOG_END);
}

static void keep_slow(const struct http_request *req, int status, uint64_t elapsed_us)
{
    struct slow_entry entry = {
        .kind = SLOW_REQUEST,
        .duration_us = elapsed_us,
        .bytes = req->body.len,
        .request = {.method = http_method_text(req->method), .status = status, .id = req->id}};

    slowlog_set_path(&entry.request, req->path.data, req->path.len);
    slowlog_add(&entry);
}

/* Without what is private: of the path the first part, and a hash of the rest. */
static void slow(void *ctx, const struct http_request *req, int status, uint64_t elapsed_us)
{
    const char *path = req->path.data, *second;
    size_t len = req->path.len;
    char first[16], id[17];

    (void)ctx;
    keep_slow(req, status, elapsed_us);
    second = len > 1 ? memchr(path + 1, '/', len - 1) : NULL;
    if (second != NULL)
        len = (size_t)(second - path) + 1;
    (void)snprintf(first, sizeof(first), "%.*s", (int)len, path);
    (void)snprintf(id, sizeof(id), "%016llx", (unsigned long long)req->id);
    log_warn("http", "http.slow_request",
             status == 0 ? "a client left a slow request" : "a request took long",
             LOG_STR("method", http_method_text(req->method)), LOG_STR("path", first),
             LOG_KEY("key", ((struct dkv_slice){path + len, req->path.len - len})),
             LOG_U64("bytes", req->body.len), LOG_I64("status", status),
             LOG_MS("dur_ms", elapsed_us), LOG_STR("req", id), LOG_END);
}

static void limit(struct http_config *http, const struct rest_limits *limits)
{
    http->pipeline_max = (uint32_t)limits->pipelined_max;
    http->in_flight_max = (uint32_t)limits->requests_in_flight_max;
    http->in_flight_bytes_max = limits->bytes_in_flight_max;
    http->header_timeout_ms = (uint32_t)(limits->header_timeout_us / 1000);
    http->body_timeout_ms = (uint32_t)(limits->body_timeout_us / 1000);
    http->idle_timeout_ms = (uint32_t)(limits->idle_timeout_us / 1000);
    http->write_timeout_ms = (uint32_t)(limits->write_timeout_us / 1000);
    http->queue_timeout_ms = (uint32_t)(limits->request_timeout_us / 1000);
    http->slow_us = limits->slow_request_us;
}

static void limit_service(struct service_backend *backend, const struct rest_limits *limits)
{
    backend->key_max = limits->key_max;
    backend->value_max = limits->value_max;
    backend->txn_ops_max = limits->txn_ops_max;
    backend->request_timeout_us = limits->request_timeout_us;
    backend->progress_us = limits->etcd_progress_us;
    backend->reads_max = limits->requests_in_flight_max / 2;
}

static void configure(struct rest *rest, struct client_port *port, struct http_config *http)
{
    const struct rest_config *config = &rest->config;
    const struct settings_http *s = &config->settings->http;

    http_config_init(http);
    limit(http, &config->limits);
    http->connections_max = (uint32_t)min_u64(config->connections_max, s->max_connections);
    http->spare_descriptors = config->connections_max - http->connections_max;
    http->connections_per_ip_max = (uint32_t)s->max_connections_per_ip;
    http->waiting_max = s->max_waiting != 0 ? (uint32_t)s->max_waiting
                                            : http->connections_max - http->connections_max / 4;
    http->socket_bytes = config->settings->memory.socket_bytes;
    http->reuse_port = config->origin != NULL;
    http->turn_max_us = config->origin == NULL ? READ_TURN_US : 0;
    http->overload = &rest->overload;
    http->warn = warn;
    http->transport = client_port_transport(port);
}

static int64_t expires(struct dkv_transport *transport)
{
    return transport == NULL || transport->ops->expires == NULL
               ? 0
               : transport->ops->expires(transport);
}

static int64_t earlier(int64_t one, int64_t other)
{
    return one == 0 || (other != 0 && other < one) ? other : one;
}

/* Clients and nodes may see different certificates: the first that ends. */
int64_t rest_first_expiry(struct dkv_transport *http, struct dkv_transport *peer,
                          struct dkv_transport *etcd)
{
    return earlier(earlier(expires(http), expires(peer)), expires(etcd));
}

static int64_t certificate_expires(struct service_backend *backend)
{
    const struct rest_config *config = &container_of(backend, struct rest, backend)->config;

    return rest_first_expiry(config->transport, config->peer_transport, config->etcd_transport);
}

static void add_listen_hosts(struct api_access *access, const struct conf_address_list *listen)
{
    for (size_t i = 0; i < listen->count; i++) {
        if (!address_is_any(listen->items[i].host))
            api_access_add_host(access, listen->items[i].host);
    }
}

static struct api_access *make_access(const struct settings *s)
{
    struct api_access *access = api_access_new();

    for (size_t i = 0; i < s->http.allowed_hosts.count; i++)
        api_access_add_host(access, s->http.allowed_hosts.items[i]);
    if (s->http.allowed_hosts.count > 0)
        api_access_narrow(access);
    for (size_t i = 0; i < s->http.allowed_origins.count; i++)
        api_access_add_origin(access, s->http.allowed_origins.items[i]);
    add_listen_hosts(access, &s->http.listen);
    add_listen_hosts(access, &s->etcd.listen);
    for (size_t i = 0; i < s->cluster.peers.count; i++)
        api_access_add_host(access, s->cluster.peers.items[i].address.host);
    api_access_add_host(access, s->http.advertise.host);
    api_access_add_host(access, s->etcd.advertise.host);
    api_access_add_host(access, s->node.name);
    return access;
}

static void open_etcd(struct rest *rest)
{
    const struct rest_config *config = &rest->config;
    const struct etcd_config etcd = {.base = config->base,
                                     .service = rest->service,
                                     .api = rest->api,
                                     .clock_us = clock_now_us,
                                     .limits = config->limits.etcd};
    struct http_handler handler = {0};
    struct http_config http;

    rest->etcd = config->etcd_module->open(&etcd, &handler);
    dkv_assert(rest->etcd != NULL);
    rest->etcd_port = (struct client_port){config->etcd_transport, config->trust, true};
    configure(rest, &rest->etcd_port, &http);
    /* Patroni sends "{}" with GET /version. */
    http.get_may_have_body = true;
    http.cors = api_cors(rest->access);
    rest->etcd_server = http_server_new(&http, config->base, &handler);
}

int rest_open(const struct rest_config *config, struct rest **rest_out, struct dkv_error *err)
{
    struct rest *r = xcalloc(1, sizeof(*r));
    struct http_config http;
    struct http_handler handler = {.request = api_handle,
                                   .body_limit = api_body_limit,
                                   .is_urgent = api_is_probe,
                                   .error_body = api_error_body,
                                   .answered = api_count,
                                   .ended = api_log_request,
                                   .slow = slow};
    uint64_t hash_key[2];
    int status;

    r->config = *config;
    overload_thread_init(&r->overload, config->overload);
    r->backend = (struct service_backend){.ops = config->ops,
                                          .now_us = monotonic_us,
                                          .wall_s = wall_s,
                                          .random = fill_random,
                                          .history = config->history,
                                          .offload = offload,
                                          .header = config->header,
                                          .pressure = &r->overload.pressure,
                                          .turn_wanted = turn_wanted,
                                          .sweep_wanted = sweep_wanted,
                                          .hash = hash_password,
                                          .certificate_expires = certificate_expires,
                                          .idempotency_ttl_ms =
                                              config->settings->cluster.idempotency_ttl_us / 1000};
    r->backend.read_bytes_max = config->settings->memory.read_bytes;
    limit_service(&r->backend, &config->limits);
    status = kv_reader_open(config->store, config->base, config->storage_verdict,
                            &r->backend.reader, err);
    if (status != DKV_OK) {
        free(r);
        return status;
    }
    r->access = make_access(config->settings);
    fill_random(&r->backend, hash_key, sizeof(hash_key));
    r->backend.guard = access_guard_new(config->access, hash_key);
    r->service = service_new(&r->backend);
    r->api = api_new(r->service, r->access);
    r->turn = evtimer_new(config->base, on_turn, r);
    r->sweep = evtimer_new(config->base, on_sweep, r);
    r->retry = evtimer_new(config->base, on_retry, r);
    dkv_assert(r->turn != NULL && r->sweep != NULL && r->retry != NULL); /* or memory is out */
    handler.ctx = r->api;
    api_set_transports(r->api, config->trust, config->settings->peer.transport,
                       config->settings->http.transport, settings_etcd_transport(config->settings));
    api_set_etcd_metrics(r->api, config->settings->metrics.etcd);
    r->port = (struct client_port){config->transport, config->trust, false};
    configure(r, &r->port, &http);
    http.cors = api_cors(r->access);
    r->server = http_server_new(&http, config->base, &handler);
    if (config->etcd_module != NULL)
        open_etcd(r);
    *rest_out = r;
    return DKV_OK;
}

void rest_set_limits(struct rest *rest, const struct rest_limits *limits)
{
    struct http_config http;

    http_config_init(&http);
    limit(&http, limits);
    http_server_set_limits(rest->server, &http);
    if (rest->etcd_server != NULL) {
        http_server_set_limits(rest->etcd_server, &http);
        rest->config.etcd_module->set_limits(rest->etcd, &limits->etcd);
    }
    limit_service(&rest->backend, limits);
}

/* Anybody may connect here, so it has little to spend. */
static int listen_for_metrics(struct rest *rest, struct dkv_error *err)
{
    enum { CONNECTIONS_MAX = 16, BYTES_MAX = 1 << 20, BODY_MAX = 1024 };
    const struct conf_address *listen = &rest->config.settings->metrics.listen;
    const struct http_handler handler = {
        .ctx = rest->api, .request = api_handle_metrics, .error_body = api_error_body};
    struct http_config http;

    if (!rest->config.serves_metrics || listen->host == NULL)
        return DKV_OK;
    http_config_init(&http);
    http.connections_max = CONNECTIONS_MAX;
    http.pipeline_max = 1;
    http.body_max = BODY_MAX;
    http.in_flight_bytes_max = BYTES_MAX;
    http.turn_max_us = READ_TURN_US;
    http.overload = &rest->overload;
    http.warn = warn;
    http.cors = api_cors(rest->access);
    rest->metrics_server = http_server_new(&http, rest->config.base, &handler);
    return http_server_listen(rest->metrics_server, listen->text, err);
}

static int listen_on(struct http_server *server, const struct conf_address_list *listen,
                     struct dkv_error *err)
{
    int status = DKV_OK;

    for (size_t i = 0; i < listen->count && status == DKV_OK; i++)
        status = http_server_listen(server, listen->items[i].text, err);
    return status;
}

int rest_listen(struct rest *rest, struct dkv_error *err)
{
    const struct settings *settings = rest->config.settings;
    int status = listen_on(rest->server, &settings->http.listen, err);

    if (status == DKV_OK && rest->etcd_server != NULL)
        status = listen_on(rest->etcd_server, &settings->etcd.listen, err);
    return status == DKV_OK ? listen_for_metrics(rest, err) : status;
}

bool rest_follows_history(const struct rest *rest)
{
    return atomic_load(&rest->backend.follows_history);
}

/* Returns the number of open connections. */
static uint32_t flush_etcd(struct rest *rest)
{
    if (rest->etcd_server == NULL)
        return 0;
    rest->config.etcd_module->flush(rest->etcd);
    http_server_flush(rest->etcd_server);
    return http_server_stats(rest->etcd_server)->connections;
}

void rest_flush(struct rest *rest)
{
    enum { RETRY_US = 2 * 1000 };
    uint64_t connections;

    memory_sample_if_due(rest->overload.pressure.node, &rest->config.settings->memory);
    service_follow_history(rest->service);
    connections = flush_etcd(rest);
    http_server_flush(rest->server);
    if (rest->metrics_server != NULL)
        http_server_flush(rest->metrics_server);
    api_count_connections(rest->api, connections + http_server_stats(rest->server)->connections);
    if (pressure_must_retry(&rest->overload.pressure) && !evtimer_pending(rest->retry, NULL))
        (void)event_add(rest->retry, &(struct timeval){.tv_usec = RETRY_US});
}

static void on_server_drained(void *ctx)
{
    struct rest *rest = ctx;

    if (--rest->servers_draining == 0)
        atomic_store(&rest->is_drained, true);
}

void rest_drain(struct rest *rest)
{
    bool has_etcd = rest->etcd_server != NULL;

    rest->servers_draining = 1U + has_etcd + (rest->metrics_server != NULL);
    if (rest->metrics_server != NULL)
        http_server_drain(rest->metrics_server, on_server_drained, rest);
    http_server_drain(rest->server, on_server_drained, rest);
    if (has_etcd)
        http_server_drain(rest->etcd_server, on_server_drained, rest);
    service_drain(rest->service);
    if (has_etcd)
        rest->config.etcd_module->drain(rest->etcd);
}

bool rest_is_drained(const struct rest *rest)
{
    return atomic_load(&rest->is_drained);
}

void rest_close(struct rest **rest)
{
    struct rest *r = *rest;

    if (r == NULL)
        return;
    *rest = NULL;
    /* The answers to what the replica has cancelled still leave. */
    (void)flush_etcd(r);
    r->backend.hash = NULL;
    offload_close(&r->hasher);
    r->is_closing = true;
    offload_close(&r->offload);
    service_cancel(r->service);
    /* What the storage has under way ends here, and is answered. */
    kv_reader_close(&r->backend.reader);
    if (r->etcd_server != NULL) {
        http_server_free(&r->etcd_server);
        r->config.etcd_module->close(r->etcd);
    }
    event_free(r->turn);
    event_free(r->sweep);
    event_free(r->retry);
    http_server_free(&r->server);
    if (r->metrics_server != NULL)
        http_server_free(&r->metrics_server);
    api_free(&r->api);
    service_free(&r->service);
    api_access_free(&r->access);
    access_guard_free(&r->backend.guard);
    overload_thread_fini(&r->overload);
    free(r);
}
