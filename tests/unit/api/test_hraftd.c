/* POST /key over a connection, with a backend whose writes end when the test says so. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>
#include <event2/event.h>

#include "api/rest/api.h"
#include "base/blob.h"
#include "http/http.h"
#include "service/backend.h"
#include "../../lib/system_backend.h"

static struct request_write *pending;
static unsigned writes;
static uint8_t written[KV_KEY_BYTES_MAX]; /* the last key */
static size_t written_len;
static bool is_stopping, wants_turn;

static void on_ask(struct service_backend *backend, struct request *request)
{
    struct request_write *write = container_of(request, struct request_write, head);
    struct kv_command command;

    (void)backend;
    assert_int_equal(kv_command_decode(write->command->bytes, write->command->len, &command),
                     DKV_OK);
    written_len = command.key.len;
    memcpy(written, command.key.data, command.key.len);
    blob_unref(write->command);
    pending = write;
    writes++;
}

static void on_view(struct service_backend *backend, struct node_view *view_out)
{
    (void)backend;
    *view_out = (struct node_view){.is_stopping = is_stopping};
}

static void on_turn_wanted(struct service_backend *backend)
{
    (void)backend;
    wants_turn = true;
}

static void turn(struct event_base *base, struct service *service)
{
    event_base_loop(base, EVLOOP_NONBLOCK);
    if (wants_turn) {
        wants_turn = false;
        service_turn(service);
    }
}

enum client { STAYS, HALF_CLOSES, LEAVES };

/* Over loopback: only TCP tells that a client has left for good. */
static void connect_pair(int fds[2])
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof(at);
    int listener = socket(AF_INET, SOCK_STREAM, 0);

    assert_int_equal(bind(listener, (struct sockaddr *)&at, len), 0);
    assert_int_equal(listen(listener, 1), 0);
    assert_int_equal(getsockname(listener, (struct sockaddr *)&at, &len), 0);
    fds[0] = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(connect(fds[0], (struct sockaddr *)&at, len), 0);
    fds[1] = accept4(listener, NULL, NULL, SOCK_NONBLOCK);
    assert_true(fds[1] >= 0);
    close(listener);
}

struct world {
    struct api_access *access;
    struct access_board *board;
    struct service_backend backend;
    struct service *service;
    struct api *api;
    struct event_base *base;
    struct http_server *server;
    int client;
};

static void open_world(struct world *w, uint64_t timeout_us)
{
    static const struct service_backend_ops ops = {.ask = on_ask, .node_view = on_view};
    struct http_handler handler = {.request = api_handle, .body_limit = api_body_limit};
    struct http_config config;
    int fds[2];

    pending = NULL;
    writes = 0;
    is_stopping = false;
    w->access = api_access_new();
    w->board = access_board_new();
    w->backend = (struct service_backend){.ops = &ops,
                                          .turn_wanted = on_turn_wanted,
                                          .guard = access_guard_new(w->board, (uint64_t[]){1, 2}),
                                          .key_max = 500,
                                          .value_max = 1000,
                                          .request_timeout_us = timeout_us};
    w->service = system_service_new(&w->backend);
    w->api = api_new(w->service, w->access);
    w->base = event_base_new();
    handler.ctx = w->api;
    http_config_init(&config);
    w->server = http_server_new(&config, w->base, &handler);
    connect_pair(fds);
    w->client = fds[0];
    http_server_adopt(w->server, fds[1]);
}

static void close_world(struct world *w)
{
    if (w->client >= 0)
        close(w->client);
    http_server_free(&w->server);
    api_free(&w->api);
    service_free(&w->service);
    api_access_free(&w->access);
    access_guard_free(&w->backend.guard);
    access_board_free(&w->board);
    event_base_free(w->base);
}

static void turns(struct world *w, int count)
{
    while (count-- > 0)
        turn(w->base, w->service);
}

static void send_text(struct world *w, const char *text)
{
    assert_int_equal(send(w->client, text, strlen(text), 0), strlen(text));
}

static void complete_writes(void)
{
    while (pending != NULL) {
        struct request_write *write = pending;

        pending = NULL;
        write->head.status = DKV_OK;
        write->head.done(&write->head);
    }
}

/* Sends three pairs, lets `before` happen, completes the first: how many were written. */
static unsigned count_writes(uint64_t timeout_us, enum client client, bool stops, char *answer,
                             size_t size)
{
    struct world w;

    open_world(&w, timeout_us);
    send_text(&w, "POST /key HTTP/1.1\r\nHost: localhost\r\nContent-Length: 28\r\n\r\n"
                  "{\"a\":\"x\",\"b\":\"y\", \"c\":\"zzz\"}");
    for (int i = 0; i < 10000 && pending == NULL; i++)
        turns(&w, 1);
    assert_non_null(pending);
    if (client == HALF_CLOSES)
        shutdown(w.client, SHUT_WR);
    if (client == LEAVES) { /* with a reset, as whoever leaves bytes unread */
        struct linger now = {1, 0};

        assert_int_equal(setsockopt(w.client, SOL_SOCKET, SO_LINGER, &now, sizeof(now)), 0);
        close(w.client);
        w.client = -1;
    }
    is_stopping = stops;
    turns(&w, 100);
    usleep(timeout_us < 100000 ? (useconds_t)timeout_us + 2000 : 2000);
    complete_writes();
    turns(&w, 100);
    memset(answer, 0, size);
    if (client != LEAVES)
        (void)!recv(w.client, answer, size - 1, 0);
    close_world(&w);
    return writes;
}

static void test_a_post_ends_early_when_it_must(void **state)
{
    char answer[1024];

    (void)state;
    assert_int_equal(count_writes(60000000, STAYS, false, answer, sizeof(answer)), 3);
    assert_non_null(strstr(answer, "HTTP/1.1 200 "));
    assert_int_equal(count_writes(60000000, HALF_CLOSES, false, answer, sizeof(answer)), 3);
    assert_non_null(strstr(answer, "HTTP/1.1 200 "));
    assert_int_equal(count_writes(60000000, LEAVES, false, answer, sizeof(answer)), 1);
    assert_int_equal(count_writes(60000000, STAYS, true, answer, sizeof(answer)), 1);
    assert_non_null(strstr(answer, "HTTP/1.1 500 "));
    assert_int_equal(count_writes(50000, STAYS, false, answer, sizeof(answer)), 1);
    assert_non_null(strstr(answer, "HTTP/1.1 500 "));
}

static void test_a_post_that_waits_at_the_end_fails_as_hraftd_does(void **state)
{
    char answer[1024] = "";
    struct world w;

    (void)state;
    open_world(&w, 60000000);
    send_text(&w, "POST /key HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2\r\n\r\n{}");
    for (int i = 0; i < 10000 && !wants_turn; i++)
        event_base_loop(w.base, EVLOOP_NONBLOCK);
    wants_turn = false;
    service_cancel(w.service);
    http_server_free(&w.server);
    assert_true(recv(w.client, answer, sizeof(answer) - 1, 0) > 0);
    assert_non_null(strstr(answer, "HTTP/1.1 500 "));
    assert_non_null(strstr(answer, "Content-Length: 0\r\n"));
    close_world(&w);
}

/* Lists and posts take turns, and clients that have left must not keep the others waiting. */
static void test_who_waited_too_long_for_its_turn_is_refused(void **state)
{
    char answer[1024] = "";
    struct world w;

    (void)state;
    open_world(&w, 0);
    send_text(&w,
              "POST /key HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9\r\n\r\n{\"a\":\"x\"}");
    for (int i = 0; i < 10000 && recv(w.client, answer, sizeof(answer) - 1, MSG_DONTWAIT) < 0; i++)
        turns(&w, 1);
    assert_non_null(strstr(answer, "HTTP/1.1 500 "));
    assert_int_equal(writes, 0);
    close_world(&w);
}

/* Three characters for each byte, in the path. */
static void test_what_a_post_writes_a_delete_reaches(void **state)
{
    enum { LEN = 500, TEXT = 2000 };
    static const char head[] = "DELETE /key/";
    char key[LEN + 1] = "", text[TEXT], *at = text + sizeof(head) - 1;
    struct world w;

    (void)state;
    for (int i = 0; i < LEN; i += 2)
        memcpy(key + i, "\xc3\xa4", 2);
    open_world(&w, 60000000);
    snprintf(text, sizeof(text),
             "POST /key HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n{\"%s\":\"\"}",
             LEN + 7, key);
    send_text(&w, text);
    for (int i = 0; i < 10000 && pending == NULL; i++)
        turns(&w, 1);
    assert_int_equal(written_len, LEN);
    complete_writes();
    written_len = 0;
    memcpy(text, head, sizeof(head));
    for (int i = 0; i < LEN; i++)
        at += sprintf(at, "%%%02x", (uint8_t)key[i]);
    strcpy(at, " HTTP/1.1\r\nHost: localhost\r\n\r\n");
    send_text(&w, text);
    for (int i = 0; i < 10000 && pending == NULL; i++)
        turns(&w, 1);
    assert_int_equal(written_len, LEN);
    assert_memory_equal(written, key, LEN);
    complete_writes();
    close_world(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_post_ends_early_when_it_must),
        cmocka_unit_test(test_a_post_that_waits_at_the_end_fails_as_hraftd_does),
        cmocka_unit_test(test_who_waited_too_long_for_its_turn_is_refused),
        cmocka_unit_test(test_what_a_post_writes_a_delete_reaches),
    };

    return cmocka_run_group_tests_name("api/hraftd", tests, NULL, NULL);
}
