/* The timeouts of slow, idle and closed connections. */
#include "fixture.h"

#define GET(path) "GET " path " HTTP/1.1\r\nHost: a\r\n\r\n"

static void test_a_head_that_takes_too_long_is_408(void **state)
{
    int fd = client_new();

    (void)state;
    client_send(fd, "GET / HTTP/1.1\r\nHo");
    for (int i = 0; i < 4; i++) {
        pass_time(SECOND);
        client_send(fd, "s");
    }
    assert_int_equal(http_server_stats(the->server)->timeouts, 0);
    pass_time(SECOND);
    expect(fd, "HTTP/1.1 408 Request Timeout\r\n");
    expect_logged("http.header_timeout");
    expect(fd, "Connection: close\r\n");
    expect_end(fd);
    close(fd);
}

static void test_a_body_that_stalls_or_drips_is_408(void **state)
{
    int fd = client_new(), fd2 = client_new();

    (void)state;
    client_send(fd, "PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 100\r\n\r\nab");
    client_send(fd2, "PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 100000\r\n\r\nab");
    for (int i = 0; i < 4; i++) {
        pass_time(SECOND);
        client_send(fd2, "drip");
    }
    assert_int_equal(http_server_stats(the->server)->timeouts, 0);
    pass_time(SECOND);
    assert_int_equal(http_server_stats(the->server)->timeouts, 2);
    expect(fd2, "HTTP/1.1 408 ");
    expect_logged("http.body_timeout");
    close(fd);
    close(fd2);
}

static void test_a_body_that_drips_after_a_fast_start_is_408(void **state)
{
    static char start[60000];
    int fd = client_new();

    (void)state;
    memset(start, 'x', sizeof(start));
    client_send(fd, "PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 100000\r\n\r\n");
    client_send_bytes(fd, start, sizeof(start));
    for (int i = 0; i < 9; i++) {
        pass_time(SECOND);
        client_send(fd, "drip");
    }
    assert_int_equal(http_server_stats(the->server)->timeouts, 0);
    pass_time(SECOND);
    assert_int_equal(http_server_stats(the->server)->timeouts, 1);
    expect(fd, "HTTP/1.1 408 ");
    close(fd);
}

static void test_who_waits_for_100_continue_is_not_late(void **state)
{
    int fd = client_new();

    (void)state;
    client_send(fd, GET("/later") "PUT /echo HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n"
                                  "Expect: 100-continue\r\n\r\n");
    await(the->kept_count == 1);
    for (int i = 0; i < 12; i++)
        pass_time(SECOND);
    http_reply(the->kept[0], 204, NULL, NULL, 0);
    expect(fd, "HTTP/1.1 100 Continue\r\n\r\n");
    client_send(fd, "hi");
    expect(fd, "\r\n\r\nhi");
    close(fd);
}

static void test_a_body_fast_enough_is_waited_for(void **state)
{
    char kilobytes[4096];
    int fd = client_new();

    (void)state;
    memset(kilobytes, 'k', sizeof(kilobytes));
    client_send(fd, "PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 81920\r\n\r\n");
    for (int i = 0; i < 20; i++) {
        client_send_bytes(fd, kilobytes, sizeof(kilobytes));
        for (int k = 0; k < 4; k++)
            turn();
        pass_time(2 * SECOND);
    }
    expect(fd, "\r\n\r\nok");
    close(fd);
}

static void test_a_slow_request_is_told_of_once(void **state)
{
    int fd, fd2;

    (void)state;
    the->config.slow_us = SECOND;
    restart();
    fd = client_new();
    client_send(fd, GET("/later"));
    await(the->kept_count == 1);
    pass_time(SECOND - 1);
    http_reply(the->kept[0], 204, NULL, NULL, 0);
    expect(fd, "HTTP/1.1 204 ");
    assert_int_equal(the->slow_count, 0);
    client_send(fd, GET("/later"));
    await(the->kept_count == 2);
    pass_time(SECOND);
    http_reply(the->kept[1], 507, NULL, NULL, 0);
    expect(fd, "HTTP/1.1 507 ");
    assert_int_equal(the->slow_count, 1);
    assert_int_equal(the->slow_status, 507);
    assert_true(the->slow_us == SECOND);
    fd2 = client_new();
    client_send(fd2, GET("/later"));
    await(the->kept_count == 3);
    close(fd2);
    pass_time(2 * SECOND);
    turn();
    http_reply(the->kept[2], 200, NULL, "nobody", 6);
    assert_int_equal(the->slow_count, 2);
    close(fd);
}

static void test_an_idle_connection_is_closed_without_a_word(void **state)
{
    int fd = client_new(), fd2 = client_new();

    (void)state;
    client_send(fd, GET("/"));
    expect(fd, "\r\n\r\nok");
    forget();
    client_send(fd2, GET("/later"));
    await(the->kept_count == 1);
    /* Longer than load balancers keep theirs. */
    pass_time(601 * SECOND);
    assert_int_equal(http_server_stats(the->server)->connections, 2);
    pass_time(20 * SECOND);
    expect_end(fd);
    assert_int_equal(the->received_len, 0);
    /* One that waits for its answer is not idle. */
    assert_int_equal(http_server_stats(the->server)->connections, 1);
    http_reply(the->kept[0], 204, NULL, NULL, 0);
    expect(fd2, "HTTP/1.1 204 No Content\r\n");
    close(fd);
    close(fd2);
}

static void test_an_old_client_keeps_its_connection_for_a_moment(void **state)
{
    int fd = client_new(), once = client_new();

    (void)state;
    for (int i = 0; i < 2; i++) {
        client_send(fd, "GET / HTTP/1.0\r\nConnection: Keep-Alive\r\n\r\n");
        expect(fd, "Connection: keep-alive\r\n");
        expect(fd, "\r\n\r\nok");
        forget();
        pass_time(SECOND);
    }
    client_send(once, "GET / HTTP/1.0\r\n\r\n");
    expect(once, "Connection: close\r\n");
    expect_end(once);
    assert_int_equal(count_received("keep-alive"), 0);
    forget();
    /* It may be a proxy that waits for the end of the connection. */
    pass_time(SECOND);
    expect_end(fd);
    close(fd);
    close(once);
}

static void test_a_closed_connection_lingers_for_two_seconds(void **state)
{
    int fd = client_new();

    (void)state;
    client_send(fd, "BAD\r\n");
    expect(fd, "HTTP/1.1 400 ");
    expect_end(fd);
    client_send(fd, "more of what nobody reads");
    pass_time(SECOND);
    assert_int_equal(http_server_stats(the->server)->connections, 1);
    pass_time(SECOND);
    await(http_server_stats(the->server)->connections == 0);
    close(fd);
}

#define RUN(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        RUN(test_a_head_that_takes_too_long_is_408),
        RUN(test_a_body_that_stalls_or_drips_is_408),
        RUN(test_a_body_that_drips_after_a_fast_start_is_408),
        RUN(test_who_waits_for_100_continue_is_not_late),
        RUN(test_a_body_fast_enough_is_waited_for),
        RUN(test_a_slow_request_is_told_of_once),
        RUN(test_an_idle_connection_is_closed_without_a_word),
        RUN(test_an_old_client_keeps_its_connection_for_a_moment),
        RUN(test_a_closed_connection_lingers_for_two_seconds),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
