/* A server that is to end finishes what it has begun. */
#include "fixture.h"

#define GET(path) "GET " path " HTTP/1.1\r\nHost: a\r\n\r\n"

static void note_drained(void *ctx)
{
    ((struct fixture *)ctx)->drained++;
}

static void test_draining_finishes_what_is_in_flight(void **state)
{
    int busy = client_new(), idle = client_new(), half = client_new();

    (void)state;
    pass_time(SECOND);
    client_send(busy, GET("/later"));
    client_send(half, "PUT /echo HTTP/1.1\r\nHost: a\r\nContent-Length: 5\r\n\r\nhe");
    await(the->kept_count == 1);
    turn();
    http_server_drain(the->server, note_drained, the);
    expect_end(idle);
    client_send(half, "llo");
    expect(half, "Connection: close\r\n");
    expect(half, "\r\n\r\nhello");
    assert_int_equal(the->drained, 0);
    forget();
    http_reply(the->kept[0], 200, NULL, "done", 4);
    expect(busy, "Connection: close\r\n");
    expect(busy, "done");
    close(busy);
    close(idle);
    close(half);
    await(the->drained == 1);
}

/* A client that has just got an answer may have sent its next request before it can know. */
static void test_a_request_that_crosses_the_drain_is_answered(void **state)
{
    int fd = client_new(), quiet = client_new();

    (void)state;
    client_send(fd, GET("/"));
    client_send(quiet, GET("/"));
    expect(fd, "\r\n\r\nok");
    forget();
    client_send(fd, GET("/"));
    http_server_drain(the->server, note_drained, the);
    expect(fd, "Connection: close\r\n");
    expect(fd, "\r\n\r\nok");
    close(fd);
    expect(quiet, "\r\n\r\nok");
    assert_int_equal(the->drained, 0);
    pass_time(SECOND);
    expect_end(quiet);
    await(the->drained == 1);
    close(quiet);
}

/* The sweep can run between an answer and the flush at the end of that turn. */
static void expect_late_answer(const char *request, uint64_t after_us, bool drains)
{
    unsigned kept = the->kept_count;
    int fd = client_new();

    client_send(fd, request);
    await(the->kept_count > kept);
    if (drains)
        http_server_drain(the->server, note_drained, the);
    pass_time(after_us);
    http_reply(the->kept[kept], 200, NULL, "done", 4);
    while (!http__server_sweep(the->server))
        continue;
    assert_true(list_is_empty(&the->server->dead));
    expect(fd, "done");
    forget();
    close(fd);
}

static void test_a_connection_with_an_unsent_answer_is_not_idle(void **state)
{
    (void)state;
    expect_late_answer("GET /later HTTP/1.0\r\n\r\n", 3 * SECOND, false);
    expect_late_answer(GET("/later"), 1000 * SECOND, false);
    expect_late_answer(GET("/later"), SECOND, true);
}

#define RUN(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        RUN(test_draining_finishes_what_is_in_flight),
        RUN(test_a_request_that_crosses_the_drain_is_answered),
        RUN(test_a_connection_with_an_unsent_answer_is_not_idle),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
