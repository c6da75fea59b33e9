#include "ask.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <event2/event.h>

#include "base/assert.h"
#include "base/blob.h"
#include "base/buf.h"
#include "http/http.h"
#include "kv/machine/machine.h"
#include "history/history.h"
#include "../../lib/system_backend.h"

static struct ask *ask_of(struct service_backend *backend)
{
    return container_of(backend, struct ask, backend);
}

static void on_view(struct service_backend *backend, struct node_view *view_out)
{
    *view_out = ask_of(backend)->view;
}

static void on_members(struct service_backend *backend, struct cluster_view *view_out)
{
    (void)backend;
    view_out->members_count = 0;
}

static void on_ask(struct service_backend *backend, struct request *request)
{
    list_init(&request->link);
    list_push(&ask_of(backend)->asked, &request->link);
}

static void on_turn_wanted(struct service_backend *backend)
{
    (void)backend; /* the test gives it turns all the time */
}

/* Keys a and b, by entries 1 and 2. */
static void fill(struct fake_store *store, struct history *history, struct dkv_slice value)
{
    struct kv_machine_config config = {.hash_key = {1, 2}, .home = {.cluster_id = {3}}};
    struct kv_machine *machine;
    struct raft_entry entries[2];
    struct kv_result results[2];
    struct kv_batch batch = {.entries = entries, .count = 2, .results = results};
    struct dkv_error err = {0};

    history_hooks(history, &config.history);
    dkv_assert(kv_machine_open(&store->base, NULL, &config, &machine, &err) == DKV_OK);
    for (unsigned i = 0; i < 2; i++) {
        struct kv_command command = {
            .op = KV_OP_PUT, .key = {i == 0 ? "a" : "b", 1}, .value = value};
        struct blob *blob = kv_command_encode(&command);

        entries[i] = (struct raft_entry){.index = i + 1,
                                         .term = 1,
                                         .type = RAFT_ENTRY_DATA,
                                         .data = blob->bytes,
                                         .len = blob->len,
                                         .owner = blob};
    }
    dkv_assert(kv_machine_apply(machine, &batch) == DKV_OK);
    for (unsigned i = 0; i < 2; i++)
        blob_unref(entries[i].owner);
    kv_machine_close(&machine);
}

static void serve(struct ask *ask)
{
    struct http_handler handler = {
        .request = api_handle, .body_limit = api_body_limit, .error_body = api_error_body};
    struct http_config config;
    struct dkv_error err = {0};

    (void)signal(SIGPIPE, SIG_IGN); /* as in the daemon */
    ask->base = event_base_new();
    dkv_assert(kv_reader_open(&ask->store->base, ask->base, &ask->verdict, &ask->backend.reader,
                              &err) == DKV_OK);
    ask->access = api_access_new();
    ask->board = access_board_new();
    ask->backend.guard = access_guard_new(ask->board, (uint64_t[]){1, 2});
    ask->service = system_service_new(&ask->backend);
    handler.ctx = ask->api = api_new(ask->service, ask->access);
    http_config_init(&config);
    ask->server = http_server_new(&config, ask->base, &handler);
}

void ask_init_with(struct ask *ask, struct dkv_slice value)
{
    *ask = (struct ask){.ops = {.node_view = on_view, .members = on_members, .ask = on_ask},
                        .view = {.applied_index = 1, .revision = 1, .contact_age_us = UINT64_MAX},
                        .store = fake_store_new(),
                        .backend = {.turn_wanted = on_turn_wanted,
                                    .key_max = 500,
                                    .value_max = 1000,
                                    .idempotency_ttl_ms = 300000,
                                    .request_timeout_us = 60000000}};
    list_init(&ask->asked);
    ask->backend.ops = &ask->ops;
    ask->backend.history = history_new(&(struct history_config){.max_bytes = 1 << 20});
    fill(ask->store, ask->backend.history, value);
    serve(ask);
}

void ask_init(struct ask *ask)
{
    ask_init_with(ask, (struct dkv_slice){"v", 1});
}

void ask_fini(struct ask *ask)
{
    kv_reader_close(&ask->backend.reader);
    http_server_free(&ask->server);
    api_free(&ask->api);
    service_free(&ask->service);
    api_access_free(&ask->access);
    access_guard_free(&ask->backend.guard);
    access_board_free(&ask->board);
    event_base_free(ask->base);
    history_free(&ask->backend.history);
    fake_store_free(ask->store);
}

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
    while (recv(fd, answer, size - 1, 0) < 0) {
        event_base_loop(ask->base, EVLOOP_NONBLOCK);
        service_turn(ask->service);
        if (ask->between != NULL)
            ask->between(ask);
    }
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
