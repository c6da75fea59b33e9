/* The entry points of the module, and the timers of each thread. */
#include <event2/event.h>
#include <stdlib.h>

#include "api/etcd/wire/gateway.h"
#include "api/etcd/wire/grpc.h"
#include "api/etcd/methods.h"
#include "base/mem.h"
#include "service/watch/watch.h"

static void on_turn(evutil_socket_t fd, short what, void *arg)
{
    struct etcd_server *server = arg;

    (void)fd;
    (void)what;
    server->now_us = server->clock_us();
    grpc_continue_parsing(server);
    rpc_run_due(server);
    rpc_run_queued(server);
    rpc_continue_sweep(server);
}

static void on_sweep(evutil_socket_t fd, short what, void *arg)
{
    struct etcd_server *server = arg;
    struct pool *pools[] = {&server->calls, &server->messages,  &server->queued,
                            &etcd_streams,  &etcd_stream_input, &etcd_watches};

    (void)fd;
    (void)what;
    server->now_us = server->clock_us();
    for (size_t i = 0; i < sizeof(pools) / sizeof(pools[0]); i++)
        pool_sweep(pools[i], server->now_us);
    /* The time for reading the last progress notices begins when all are written. */
    if (server->draining_us != 0 && service_watch_count(server->service) > 0)
        server->draining_us = server->now_us;
    rpc_sweep(server);
    grpc_sweep(server);
    if (!list_is_empty(&server->rpcs) || !list_is_empty(&server->connections))
        etcd_server_want_sweep(server);
}

static struct etcd_server *open_server(const struct etcd_config *config,
                                       struct http_handler *handler_out)
{
    struct etcd_server *server = xcalloc(1, sizeof(*server));

    server->base = config->base;
    server->service = config->service;
    server->api = config->api;
    server->routes = &etcd_routes;
    server->clock_us = config->clock_us;
    server->opened_us = config->clock_us();
    pool_init(&server->calls, POOL_CALLS, 0);
    pool_init(&server->messages, POOL_MESSAGES, 0);
    pool_init(&server->queued, POOL_QUEUED, 0);
    rpc_set_limits(server, &config->limits);
    server->turn = evtimer_new(config->base, on_turn, server);
    server->sweep = evtimer_new(config->base, on_sweep, server);
    dkv_assert(server->turn != NULL && server->sweep != NULL);
    list_init(&server->rpcs);
    list_init(&server->due);
    list_init(&server->over);
    list_init(&server->spare);
    for (size_t i = 0; i < RPC_WAITS; i++)
        list_init(&server->queues[i]);
    list_init(&server->awaiting_progress);
    grpc_open(server);
    *handler_out = (struct http_handler){.ctx = server,
                                         .request = gateway_request,
                                         .body_limit = gateway_body_limit,
                                         .is_urgent = gateway_is_urgent,
                                         .queues = true,
                                         .error_body = gateway_error_body,
                                         .error_status = gateway_error_status,
                                         .ended = gateway_log_request,
                                         .answers = &etcd_responses,
                                         .take_over = grpc_take_over};
    return server;
}

static void flush(struct etcd_server *server)
{
    server->watch_requests = 0;
    server->inflated = (struct budget){0};
    etcd_watch_answer_progress(server);
    grpc_flush(server);
    rpc_recycle(server);
    if (rpc_may_dequeue(server))
        etcd_server_want_turn(server);
}

static void drain(struct etcd_server *server)
{
    etcd_server_want_sweep(server);
    server->draining_us = server->now_us;
    grpc_drain(server);
    rpc_sweep(server);
    etcd_server_want_turn(server);
}

static void close_server(struct etcd_server *server)
{
    grpc_close(server);
    rpc_close_all(server);
    event_free(server->turn);
    event_free(server->sweep);
    free(server);
}

const struct etcd_module *etcd_module_get(void)
{
    static const struct etcd_module module = {.init = etcd_name_methods,
                                              .open = open_server,
                                              .set_limits = rpc_set_limits,
                                              .flush = flush,
                                              .drain = drain,
                                              .close = close_server};

    return &module;
}
