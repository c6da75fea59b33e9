/* Requests that last: parked ones, lengthy ones, and those whose body is streamed. */
#include "fixture.h"

#include <event2/bufferevent.h>

#include "base/buf.h"

#define GET(path)     "GET " path " HTTP/1.1\r\nHost: a\r\n\r\n"
#define UPLOAD(lines) "PUT /upload HTTP/1.1\r\nHost: a\r\n" lines "\r\n"

static struct buf body;
static struct http_error error;
static unsigned wakes;

static struct http_request *kept_after(int fd, const char *request)
{
    unsigned before = the->kept_count;

    client_send(fd, request);
    await(the->kept_count > before);
    return the->kept[before];
}

static void test_parked_requests_have_their_own_limit(void **state)
{
    struct http_request *first, *second;
    int one, two;

    (void)state;
    the->config.in_flight_max = the->config.waiting_max = 1;
    the->config.slow_us = SECOND;
    restart();
    one = client_new();
    two = client_new();
    first = kept_after(one, GET("/later"));
    assert_true(http_request_park(first));
    assert_true(http_request_park(first));
    second = kept_after(two, GET("/later"));
    assert_false(http_request_park(second));
    expect_logged("waiting requests (http.max_waiting)");
    assert_int_equal(the->server->requests.used, 1);
    assert_int_equal(the->server->waiting.used, 1);
    pass_time(1000 * SECOND);
    http_reply(first, 200, NULL, "first", 5);
    expect(one, "first");
    assert_true(http_request_park(second));
    close(two);
    await(the->aborts == 1);
    http_reply(second, 200, NULL, NULL, 0);
    assert_int_equal(the->slow_count, 0);
    assert_int_equal(the->server->requests.used, 0);
    assert_int_equal(the->server->waiting.used, 0);
    close(one);
}

static void test_parked_bodies_leave_room_for_writes(void **state)
{
    static char request[9000];
    struct http_request *first;
    int one, two;

    (void)state;
    the->config.in_flight_bytes_max = 20000;
    restart();
    one = client_new();
    two = client_new();
    snprintf(request, sizeof(request),
             "PUT /later HTTP/1.1\r\nHost: a\r\nContent-Length: 8000\r\n\r\n%8000s", "");
    first = kept_after(one, request);
    assert_true(http_request_park(first));
    assert_false(http_request_park(kept_after(two, request)));
    expect_logged("bytes of waiting requests (http.max_bytes_in_flight)");
    http_reply(first, 204, NULL, NULL, 0);
    assert_true(http_request_park(the->kept[1]));
    close(one);
    close(two);
}

static void test_streams_that_nobody_reads_have_a_common_limit(void **state)
{
    static const char block[1 << 16];
    struct http_request *stuck, *healthy;
    int one, two;

    (void)state;
    the->config.in_flight_bytes_max = 1 << 20;
    restart();
    one = client_new();
    two = client_new();
    stuck = kept_after(one, GET("/later"));
    healthy = kept_after(two, GET("/later"));
    http_reply_start(stuck, 200, NULL);
    for (int i = 0; i < 1000 && http_reply_has_room(stuck, 1); i++) {
        (void)http_reply_chunk(stuck, block, sizeof(block));
        turn();
    }
    assert_in_range(the->server->buffered_bytes, 1 << 19, (1 << 19) + 2 * sizeof(block));
    assert_true(http_reply_has_room(healthy, sizeof(block)));
    assert_false(http_reply_has_room(healthy, 1 << 18));
    close(one);
    await(http_reply_has_room(healthy, 1 << 18));
    close(two);
}

static struct http_request *start_stream(int fd)
{
    struct http_request *request = kept_after(fd, GET("/later"));

    http_reply_start(request, 200, NULL);
    return request;
}

static void test_a_stream_that_keeps_up_passes_a_stuck_one(void **state)
{
    static const char block[100 << 10];
    struct http_request *stuck, *healthy;
    int one, two;

    (void)state;
    the->config.in_flight_bytes_max = 1 << 20;
    restart();
    one = client_new();
    two = client_new();
    stuck = start_stream(one);
    healthy = start_stream(two);
    for (int i = 0; i < 1000 && http_reply_has_room(stuck, sizeof(block)); i++) {
        (void)http_reply_chunk(stuck, block, sizeof(block));
        turn();
    }
    assert_false(http_reply_has_room(stuck, 1));
    assert_true(http_reply_has_room(healthy, sizeof(block)));
    assert_int_equal(http_reply_chunk(healthy, block, sizeof(block)), DKV_OK);
    assert_false(http_reply_has_room(healthy, sizeof(block)));
    assert_true(http_reply_has_room(healthy, sizeof(block) / 4));
    close(two);
    close(one);
    await(the->server->answers.used == 0);
}

static void test_a_lengthy_request_is_in_flight_but_not_slow(void **state)
{
    struct http_request *request;
    int fd;

    (void)state;
    the->config.slow_us = SECOND;
    restart();
    fd = client_new();
    request = kept_after(fd, GET("/later"));
    http_request_set_lengthy(request);
    pass_time(1000 * SECOND);
    assert_int_equal(the->server->requests.used, 1);
    http_reply(request, 200, NULL, "done", 4);
    expect(fd, "done");
    assert_int_equal(the->slow_count, 0);
    close(fd);
}

static void note_drained(void *ctx)
{
    ((struct fixture *)ctx)->drained++;
}

static void test_a_stop_does_not_wait_for_a_stream_that_nobody_reads(void **state)
{
    static const char block[1 << 16];
    int fd = client_new();
    struct http_request *request = kept_after(fd, GET("/later"));

    (void)state;
    assert_true(http_request_park(request));
    http_reply_start(request, 200, NULL);
    for (int i = 0; i < 32; i++)
        (void)http_reply_chunk(request, block, sizeof(block));
    http_reply_end(request);
    http_server_drain(the->server, note_drained, the);
    assert_int_equal(the->drained, 0);
    pass_time(SECOND);
    assert_int_equal(the->drained, 1);
    close(fd);
}

/* --- streamed bodies --- */

static void on_body(struct http_request *request)
{
    (void)request;
    wakes++;
}

static struct http_request *begin_upload(int fd, const char *head)
{
    struct http_request *request = kept_after(fd, head);

    request->on_body = on_body;
    wakes = 0;
    buf_reset(&body);
    return request;
}

/* Reads as a handler does: after HTTP_BODY_WAIT only when it is woken. */
static enum http_body read_up_to(struct http_request *request, size_t fill_to)
{
    enum http_body result;

    while ((result = http_request_read_body(request, &body, fill_to, &error)) == HTTP_BODY_WAIT) {
        wakes = 0;
        await(wakes == 1);
    }
    return result;
}

static void test_a_chunked_upload_is_followed_by_the_next_request(void **state)
{
    int fd = client_new();
    struct http_request *request = begin_upload(
        fd,
        UPLOAD("Transfer-Encoding: chunked\r\n") "5\r\nhello\r\n6\r\n world\r\n0\r\n\r\n" GET("/"));

    (void)state;
    assert_int_equal(read_up_to(request, 3), HTTP_BODY_FULL);
    assert_int_equal(body.len, 3);
    assert_int_equal(read_up_to(request, 100), HTTP_BODY_END);
    assert_int_equal(body.len, 11);
    assert_memory_equal(body.data, "hello world", 11);
    http_reply(request, 204, NULL, NULL, 0);
    expect(fd, "\r\n\r\nok");
    assert_int_equal(count_received("Connection: close"), 0);
    close(fd);
}

static void test_an_upload_waits_for_its_handler(void **state)
{
    static const char block[4096];
    int fd = client_new();
    struct http_request *request = begin_upload(fd, UPLOAD("Content-Length: 50000000000\r\n"));
    size_t sent = 0;

    (void)state;
    for (int i = 0; i < 1000; i++) {
        ssize_t written = write(fd, block, sizeof(block));

        sent += written > 0 ? (size_t)written : 0;
        turn();
    }
    assert_in_range(the->server->buffered_bytes, HTTP_INPUT_MAX, 2 * HTTP_INPUT_MAX);
    pass_time(1000 * SECOND);
    assert_int_equal(read_up_to(request, sent), HTTP_BODY_FULL);
    /* Now it is the client that does not go on. */
    assert_int_equal(http_request_read_body(request, &body, sent + 1, &error), HTTP_BODY_WAIT);
    wakes = 0;
    pass_time(11 * SECOND);
    assert_int_equal(wakes, 1);
    assert_int_equal(read_up_to(request, sent + 1), HTTP_BODY_FAILED);
    http_reply_error(request, error.status, error.code, error.detail);
    expect(fd, "408 Request Timeout");
    expect_end(fd);
    close(fd);
}

static void test_continue_comes_with_the_first_read_and_outlasts_a_drain(void **state)
{
    static const char head[] = UPLOAD("Content-Length: 2\r\nExpect: 100-continue\r\n");
    int refused = client_new(), fd = client_new();
    struct http_request *request = begin_upload(refused, head);

    (void)state;
    pass_time(SECOND);
    http_reply(request, 409, NULL, NULL, 0);
    expect_end(refused);
    assert_int_equal(count_received("100 Continue"), 0);
    assert_int_equal(count_received("Connection: close"), 1);
    request = begin_upload(fd, head);
    assert_int_equal(http_request_read_body(request, &body, 10, &error), HTTP_BODY_WAIT);
    expect(fd, "100 Continue");
    http_server_drain(the->server, note_drained, the);
    client_send(fd, "ab");
    assert_int_equal(read_up_to(request, 10), HTTP_BODY_END);
    assert_int_equal(body.len, 2);
    close(refused);
    close(fd);
}

static void test_an_incomplete_upload_never_looks_complete(void **state)
{
    int cut = client_new(), garbled = client_new();
    struct http_request *request = begin_upload(cut, UPLOAD("Content-Length: 9\r\n") "half");

    (void)state;
    assert_int_equal(shutdown(cut, SHUT_WR), 0);
    assert_int_equal(read_up_to(request, 100), HTTP_BODY_FAILED);
    assert_non_null(strstr(error.detail, "before the body was complete"));
    request = begin_upload(garbled, UPLOAD("Transfer-Encoding: chunked\r\n") "1\r\nabc");
    assert_int_equal(read_up_to(request, 100), HTTP_BODY_FAILED);
    assert_non_null(strstr(error.detail, "CRLF"));
    close(cut);
    close(garbled);
}

#define RUN(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        RUN(test_parked_requests_have_their_own_limit),
        RUN(test_parked_bodies_leave_room_for_writes),
        RUN(test_streams_that_nobody_reads_have_a_common_limit),
        RUN(test_a_stream_that_keeps_up_passes_a_stuck_one),
        RUN(test_a_lengthy_request_is_in_flight_but_not_slow),
        RUN(test_a_stop_does_not_wait_for_a_stream_that_nobody_reads),
        RUN(test_a_chunked_upload_is_followed_by_the_next_request),
        RUN(test_an_upload_waits_for_its_handler),
        RUN(test_continue_comes_with_the_first_read_and_outlasts_a_drain),
        RUN(test_an_incomplete_upload_never_looks_complete),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);

    buf_fini(&body);
    return failed;
}
