#include "http/server.h"

#include <stdlib.h>
#include <time.h>

#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/event.h>

#include "base/assert.h"
#include "base/clock.h"
#include "base/mem.h"
#include "http/connection.h"

#define FLUSH_ROUNDS  4 /* in one go; a stream that never ends goes on in the next turn */
#define WARN_EVERY_US UINT64_C(10000000)

void http_config_init(struct http_config *config)
{
    *config = (struct http_config){
        .body_max = 8u << 20,
        .connections_max = 4096,
        .connections_per_ip_max = 128,
        .pipeline_max = 16,
        .in_flight_max = 1024,
        .waiting_max = 3072,
        .in_flight_bytes_max = 64u << 20,
        .output_max = 1u << 20,
        .header_timeout_ms = 5000,
        .body_timeout_ms = 10000,
        .body_rate_min = 1024,
        .idle_timeout_ms = 620000,
        .write_timeout_ms = 10000,
        .transport = http_transport_plain,
    };
}

uint64_t http__now(struct http_server *server)
{
    const struct http_config *config = &server->config;
    uint64_t before_us = server->now_us;

    server->now_us = config->now_us != NULL ? config->now_us(config->clock_ctx) : clock_now_us();
    if (server->now_us >= before_us + HTTP_STALL_US)
        FOR_EACH (http_conn, conn, &server->open, link)
            http__stall_update(conn, server->now_us - before_us);
    return server->now_us;
}

void http__server_warn(struct http_server *server, const char *text)
{
    if (server->config.warn == NULL ||
        (server->warned_us != 0 && server->now_us - server->warned_us < WARN_EVERY_US))
        return;
    server->warned_us = server->now_us;
    server->config.warn(server->config.warn_ctx, text);
}

void http__server_set_date(struct http_server *server)
{
    time_t now = (time_t)(clock_wall_us() / 1000000);
    char date[48];
    struct tm tm;
    int len;

    gmtime_r(&now, &tm);
    (void)evutil_date_rfc1123(date, sizeof(date), &tm);
    len = evutil_snprintf(server->common, sizeof(server->common), "Date: %s\r\n", date);
    dkv_assert(len > 0 && (size_t)len < sizeof(server->common));
    server->common_len = (size_t)len;
}

/* ---- Writing at the end of a turn ---- */

void http__server_mark(struct http_server *server, struct http_conn *conn)
{
    if (conn != NULL && list_is_empty(&conn->dirty) && !conn->is_dead)
        list_push(&server->dirty, &conn->dirty);
    if (server->flush_is_due || server->is_flushing)
        return;
    /* An active event runs behind those that are active already: at the end of this turn. */
    server->flush_is_due = true;
    event_active(server->flush, EV_TIMEOUT, 1);
}

static void free_dead(struct http_server *server)
{
    FOR_EACH (http_conn, conn, &server->dead, link)
        http__conn_free(conn);
}

static void tell_drained(struct http_server *server)
{
    void (*drained)(void *) = server->drained;

    if (drained == NULL || !list_is_empty(&server->open) || !list_is_empty(&server->orphans))
        return;
    server->drained = NULL;
    drained(server->drained_ctx);
}

/* One write for each connection that has something to say.  A client can have sent much that is answered
 * here, so this has an end too: what is left waits for the next turn. */
static void flush_dirty(struct http_server *server, uint64_t until_us)
{
    struct list now, *node;

    list_init(&now);
    list_splice(&now, &server->dirty);
    while ((node = list_pop(&now)) != NULL) {
        http__conn_flush(container_of(node, struct http_conn, dirty));
        if (server->config.turn_max_us > 0 && http__now(server) >= until_us)
            break;
    }
    list_splice(&now, &server->dirty); /* those that are left come first */
    list_splice(&server->dirty, &now);
}

void http_server_flush(struct http_server *server)
{
    static const struct timeval at_once = {0, 0};
    uint64_t until_us = http__now(server) + server->config.turn_max_us;

    if (server->is_flushing)
        return;
    if (server->flush_is_due)
        event_del(server->flush);
    server->flush_is_due = false;
    server->is_flushing = true;
    http__queue_run(server, until_us);
    for (int round = 0; round < FLUSH_ROUNDS && !list_is_empty(&server->dirty); round++) {
        flush_dirty(server, until_us);
        if (server->config.turn_max_us > 0 && server->now_us >= until_us)
            break;
    }
    free_dead(server);
    if (server->accepts_after_flush)
        http__listeners_resume(server);
    server->accepts_after_flush = false;
    server->accepted_now = server->handshakes_now = 0;
    server->turn_since_us = 0;
    server->is_flushing = false;
    if (!list_is_empty(&server->dirty) || http__queue_next(server) != NULL) {
        server->flush_is_due = true;
        event_add(server->flush, &at_once);
    }
    if (server->is_draining)
        tell_drained(server);
}

static void on_flush(evutil_socket_t fd, short what, void *arg)
{
    (void)fd;
    (void)what;
    http_server_flush(arg);
}

/* libevent comes back when it has called for every connection on which something arrived.  What is not
 * called now is called first in the next turn. */
void http__server_end_turn(struct http_server *server)
{
    if (server->turn_since_us == 0)
        server->turn_since_us = server->now_us;
    if (server->config.turn_max_us > 0 &&
        server->now_us - server->turn_since_us >= server->config.turn_max_us)
        event_base_loopbreak(server->base);
}

/* ---- Time ---- */

static void on_sweep(evutil_socket_t fd, short what, void *arg)
{
    static const struct timeval pause = {0, HTTP_SWEEP_MS * 1000}, short_pause = {0, 1000};
    struct http_server *server = arg;

    (void)fd;
    (void)what;
    event_add(server->sweep, http__server_sweep(server) ? &pause : &short_pause);
}

/* ---- Life ---- */

struct http_server *http_server_new(const struct http_config *config, struct event_base *base,
                                    const struct http_handler *handler)
{
    struct http_server *server = xcalloc(1, sizeof(*server));
    uint64_t random;

    evutil_secure_rng_get_bytes(&random, sizeof(random));
    server->config = *config;
    server->handler = *handler;
    server->base = base;
    server->reserve_fd = -1;
    server->is_accepting = true;
    server->next_id = random;
    list_init(&server->open);
    list_init(&server->dead);
    list_init(&server->dirty);
    list_init(&server->arrivals);
    list_init(&server->orphans);
    list_init(&server->spares);
    list_init(&server->listeners);
    list_init(&server->queue);
    dkv_assert(config->overload != NULL);
    pool_init(&server->connections, POOL_CONNECTIONS, config->connections_max);
    pool_init(&server->waiting, POOL_WAITING, config->waiting_max);
    pool_init(&server->waiting_bodies, POOL_WAITING_BODIES, 0);
    pool_init(&server->requests, POOL_REQUESTS, 0);
    pool_init(&server->bodies, POOL_BODIES, 0);
    pool_init(&server->answers, POOL_ANSWERS, 0);
    server->answers.allowance = HTTP_SHORT_BODY;
    server->handler.answers = handler->answers != NULL ? handler->answers : &server->answers;
    http_server_set_limits(server, config);
    server->flush = event_new(base, -1, 0, on_flush, server);
    server->sweep = event_new(base, -1, 0, on_sweep, server);
    dkv_assert(server->flush != NULL && server->sweep != NULL);
    on_sweep(-1, 0, server);
    return server;
}

void http_server_set_limits(struct http_server *server, const struct http_config *config)
{
    struct http_config *own = &server->config;

    own->pipeline_max = config->pipeline_max;
    own->queue_timeout_ms = config->queue_timeout_ms;
    server->requests.limit = config->in_flight_max;
    server->bodies.limit = server->answers.limit = config->in_flight_bytes_max;
    server->waiting_bodies.limit = config->in_flight_bytes_max / 2;
    own->in_flight_bytes_max = config->in_flight_bytes_max;
    own->output_max = config->output_max;
    own->header_timeout_ms = config->header_timeout_ms;
    own->body_timeout_ms = config->body_timeout_ms;
    own->body_rate_min = config->body_rate_min;
    own->idle_timeout_ms = config->idle_timeout_ms;
    own->write_timeout_ms = config->write_timeout_ms;
    own->slow_us = config->slow_us;
}

const struct http_stats *http_server_stats(const struct http_server *server)
{
    return &server->stats;
}

void http_server_drain(struct http_server *server, void (*done)(void *ctx), void *ctx)
{
    struct list all, *node;

    http__now(server);
    http__listeners_free(server);
    http__arrivals_free(server);
    server->is_draining = true;
    server->draining_since_us = server->now_us;
    server->drained = done;
    server->drained_ctx = ctx;
    list_init(&all);
    list_splice(&all, &server->open);
    while ((node = list_pop(&all)) != NULL) {
        list_push(&server->open, node);
        http__conn_drain(container_of(node, struct http_conn, link));
    }
    http_server_flush(server);
}

/* As far as the sockets take them: no turn of the loop will come for the rest. */
static void write_last_answers(const struct http_server *server)
{
    FOR_EACH (http_conn, conn, &server->open, link) {
        if (conn->transport->flush != NULL)
            conn->transport->flush(conn->transport->ctx, conn->bev);
    }
}

void http_server_free(struct http_server **handle)
{
    struct http_server *server = *handle;

    if (server == NULL)
        return;
    *handle = NULL;
    http__listeners_free(server);
    http__arrivals_free(server);
    write_last_answers(server);
    while (!list_is_empty(&server->open))
        http__conn_kill(container_of(server->open.next, struct http_conn, link));
    free_dead(server);
    while (!list_is_empty(&server->orphans))
        http__exchange_free(container_of(server->orphans.next, struct exchange, link));
    FOR_EACH (exchange, ex, &server->spares, link) {
        if (ex->out != NULL)
            evbuffer_free(ex->out);
        free(ex);
    }
    event_free(server->flush);
    event_free(server->sweep);
    free(server);
}
