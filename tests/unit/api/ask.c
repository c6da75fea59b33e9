#include "ask.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <event2/event.h>

#include "../../lib/http_adopt.h"
#include "base/assert.h"
#include "base/buf.h"
#include "base/clock.h"
#include "base/slice.h"
#include "kv/command.h"

enum { PATIENT_TURNS = 1000, TURNS_MAX = 100000, STEP_US = 50 * 1000 };

/* --- the node --- */

static uint64_t now_us(void *ask)
{
    return ((struct ask *)ask)->solo.host.e.now_us;
}

void ask_http_config(struct ask *ask, struct http_config *config_out)
{
    http_config_init(config_out);
    config_out->overload = &ask->overload;
    config_out->now_us = now_us;
    config_out->clock_ctx = ask;
}

static void close_front_end(void *ctx)
{
    struct ask *ask = ctx;

    if (ask->closing != NULL)
        ask->closing(ask);
    http_server_free(&ask->server);
    api_free(&ask->api);
}

static void start_node(struct ask *ask)
{
    struct solo *solo = &ask->solo;

    solo_init(solo, 1);
    solo->host.window_bytes = 1 << 20;
    solo->config.limits.value_max = 1000;
    solo->config.limits.request_timeout_us = UINT64_C(60) * 1000 * 1000;
    solo->config.chunk_bytes = 16; /* A backup has several pieces. */
    ask->serving = &solo->host.serving;
    ask->backend = &ask->serving->backend;
    /* Some routes read the system's wall clock. */
    ask->serving->hooks = (struct host_hooks){.ctx = ask,
                                              .closing = close_front_end,
                                              .holds_requests = true,
                                              .holds_answers = true,
                                              .wall_offset_s = clock_wall_s()};
    ask->service = solo_start(solo);
    ask->board = ask->serving->board;
    ask->store = solo->host.store;
    solo_skip_to_base(solo);
}

void ask_init_with(struct ask *ask, struct dkv_slice value)
{
    struct http_handler handler = {
        .request = api_handle, .body_limit = api_body_limit, .error_body = api_error_body};
    struct http_config config;

    (void)signal(SIGPIPE, SIG_IGN); /* as in the daemon */
    memset(ask, 0, sizeof(*ask));
    overload_thread_init(&ask->overload, overload_new(0));
    start_node(ask);
    for (const char *key = "ab"; *key != '\0'; key++) {
        const struct kv_command put = {.op = KV_OP_PUT, .key = {key, 1}, .value = value};

        (void)solo_apply(&ask->solo, kv_command_encode(&put));
    }
    ask->base = event_base_new();
    ask->access = api_access_new();
    handler.ctx = ask->api = api_new(ask->service, ask->access);
    ask_http_config(ask, &config);
    ask->server = http_server_new(&config, ask->base, &handler);
}

void ask_init(struct ask *ask)
{
    ask_init_with(ask, (struct dkv_slice){"v", 1});
}

void ask_fini(struct ask *ask)
{
    solo_fini(&ask->solo);
    api_access_free(&ask->access);
    event_base_free(ask->base);
    overload_free(&ask->overload.node);
}

void ask_set_mode(struct ask *ask, bool only_tokens)
{
    struct access_hash first;

    access_hash_of(slice_of(HOST_FIRST_TOKEN), &first);
    access_board_set_mode(ask->board, only_tokens, &first);
}

/* --- its loop --- */

static void pass_request(struct ask *ask, struct request *request)
{
    if (ask->before_request != NULL)
        ask->before_request(ask, request);
    if (ask->refusal != DKV_OK) {
        host_service_answer(request, ask->refusal);
    } else if (request->kind == REQUEST_MEMBERS && !ask->forwards_changes) {
        ask->change = *container_of(request, struct request_members, head);
        ask->changes++;
        host_service_answer(request, ask->change_status);
    } else {
        host_service_forward(ask->serving, request);
    }
}

bool ask_is_due(const struct ask *ask)
{
    const struct host_service *s = ask->serving;

    return host_service_deadline_us(s) == 0 || (!ask->holds_requests && !list_is_empty(&s->held)) ||
           (ask->is_storage_late && !list_is_empty(&s->reads));
}

bool ask_turn(struct ask *ask)
{
    struct host_service *s = ask->serving;
    struct list *link;
    bool has_moved;

    s->hooks.holds_reads = ask->is_storage_late;
    (void)event_base_loop(ask->base, EVLOOP_NONBLOCK);
    (void)solo_turn_service(&ask->solo);
    has_moved = ask->is_storage_late && host_service_complete_reads(s);
    while (!ask->holds_requests && (link = list_pop(&s->held)) != NULL) {
        pass_request(ask, container_of(link, struct request, link));
        has_moved = true;
    }
    solo_settle_replica(&ask->solo);
    while ((link = list_pop(&s->answers)) != NULL) {
        struct request *request = container_of(link, struct request, link);

        if (ask->after_request != NULL)
            ask->after_request(ask, request);
        request->done(request);
        has_moved = true;
    }
    return has_moved || ask_is_due(ask);
}

/* The HTTP server takes a long body in many turns, and does not say that more is waiting. */
void ask_wait(struct ask *ask, unsigned turns)
{
    dkv_assert(turns < TURNS_MAX);
    if (!ask_turn(ask) && turns > PATIENT_TURNS)
        ask->solo.host.e.now_us += STEP_US;
}

/* --- its clients --- */

int ask_connect(struct ask *ask)
{
    int fds[2];

    dkv_assert(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds) == 0);
    http_server_adopt(ask->server, fds[1]);
    return fds[0];
}

void ask_send(struct ask *ask, const char *what, char *answer, size_t size)
{
    char request[200];

    snprintf(request, sizeof(request), "%s HTTP/1.1\r\nHost: localhost\r\n\r\n", what);
    ask_send_all(ask, request, answer, size);
}

void ask_send_all(struct ask *ask, const char *request, char *answer, size_t size)
{
    int fd = ask_connect(ask);

    dkv_assert(send(fd, request, strlen(request), 0) == (ssize_t)strlen(request));
    memset(answer, 0, size);
    for (unsigned turns = 0; recv(fd, answer, size - 1, 0) < 0; turns++)
        ask_wait(ask, turns);
    close(fd);
}

int ask_status(struct ask *ask, const char *what, const char *token, const char *body, char *answer,
               size_t size)
{
    struct buf request = {0};

    buf_addf(&request, "%s HTTP/1.1\r\nHost: localhost\r\n", what);
    if (token != NULL)
        buf_addf(&request, "Authorization: Bearer %s\r\n", token);
    if (body != NULL)
        buf_addf(&request, "Content-Length: %zu\r\n", strlen(body));
    buf_addf(&request, "\r\n%s", body == NULL ? "" : body);
    buf_add_u8(&request, '\0');
    ask_send_all(ask, (const char *)request.data, answer, size);
    buf_fini(&request);
    return atoi(answer + strlen("HTTP/1.1 "));
}
