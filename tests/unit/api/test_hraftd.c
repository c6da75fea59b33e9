/* POST /key over a connection, with writes that wait until the test lets them pass. */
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

#include "../../lib/http_adopt.h"
#include "ask.h"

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
    struct ask ask;
    int client;
};

static void open_world(struct world *w, uint64_t timeout_us)
{
    int fds[2];

    ask_init(&w->ask);
    w->ask.holds_requests = true;
    w->ask.backend->request_timeout_us = timeout_us;
    connect_pair(fds);
    w->client = fds[0];
    http_server_adopt(w->ask.server, fds[1]);
}

static void close_world(struct world *w)
{
    if (w->client >= 0)
        close(w->client);
    ask_fini(&w->ask);
}

static void turns(struct world *w, int count)
{
    while (count-- > 0)
        (void)ask_turn(&w->ask);
}

static void await_write(struct world *w)
{
    for (unsigned i = 0; list_is_empty(&w->ask.serving->held); i++)
        ask_wait(&w->ask, i);
}

static void complete_writes(struct world *w)
{
    w->ask.holds_requests = false;
    turns(w, 100);
    w->ask.holds_requests = true;
}

static unsigned written(const struct world *w)
{
    return (unsigned)w->ask.serving->asked[REQUEST_WRITE];
}

static void send_text(struct world *w, const char *text)
{
    assert_int_equal(send(w->client, text, strlen(text), 0), strlen(text));
}

/* Sends three pairs, lets `before` happen, completes the first: how many were written. */
static unsigned count_writes(uint64_t timeout_us, enum client client, bool stops, char *answer,
                             size_t size)
{
    struct world w;
    unsigned writes;

    open_world(&w, timeout_us);
    send_text(&w, "POST /key HTTP/1.1\r\nHost: localhost\r\nContent-Length: 28\r\n\r\n"
                  "{\"a\":\"x\",\"b\":\"y\", \"c\":\"zzz\"}");
    await_write(&w);
    if (client == HALF_CLOSES)
        shutdown(w.client, SHUT_WR);
    if (client == LEAVES) { /* with a reset, as whoever leaves bytes unread */
        struct linger now = {1, 0};

        assert_int_equal(setsockopt(w.client, SOL_SOCKET, SO_LINGER, &now, sizeof(now)), 0);
        close(w.client);
        w.client = -1;
    }
    solo_edit_view(&w.ask.solo)->is_stopping = stops;
    turns(&w, 100);
    usleep(2000); /* for the end of the connection to arrive */
    w.ask.solo.host.e.now_us += 100000;
    complete_writes(&w);
    memset(answer, 0, size);
    if (client != LEAVES)
        (void)!recv(w.client, answer, size - 1, 0);
    writes = written(&w);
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
    for (int i = 0; i < 10000 && host_service_deadline_us(w.ask.serving) != 0; i++)
        event_base_loop(w.ask.base, EVLOOP_NONBLOCK);
    solo_stop(&w.ask.solo);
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
    assert_int_equal(written(&w), 0);
    close_world(&w);
}

/* Three characters for each byte, in the path. */
static void test_what_a_post_writes_a_delete_reaches(void **state)
{
    enum { LEN = 500, TEXT = 2000 };
    static const char head[] = "DELETE /key/";
    char stored[1 + LEN + 1] = {KV_SPACE_USER}, *key = stored + 1, text[TEXT],
                          *at = text + sizeof(head) - 1;
    struct world w;

    (void)state;
    for (int i = 0; i < LEN; i += 2)
        memcpy(key + i, "\xc3\xa4", 2);
    open_world(&w, 60000000);
    snprintf(text, sizeof(text),
             "POST /key HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n{\"%s\":\"\"}",
             LEN + 7, key);
    send_text(&w, text);
    await_write(&w);
    complete_writes(&w);
    assert_non_null(fake_store_find(w.ask.store, stored, 1 + LEN));
    memcpy(text, head, sizeof(head));
    for (int i = 0; i < LEN; i++)
        at += sprintf(at, "%%%02x", (uint8_t)key[i]);
    strcpy(at, " HTTP/1.1\r\nHost: localhost\r\n\r\n");
    send_text(&w, text);
    await_write(&w);
    complete_writes(&w);
    assert_null(fake_store_find(w.ask.store, stored, 1 + LEN));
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
