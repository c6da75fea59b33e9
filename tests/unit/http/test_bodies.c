/* What bodies that come in chunks hold of in_flight_bytes_max. */
#include "fixture.h"

#define CHUNKED(path) "PUT " path " HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n"
#define LAST_CHUNK    "0\r\n\r\n"

enum { CHUNK = 10000, LIMIT = 10 * CHUNK, BODY_MAX = 2 * LIMIT };

static int setup_limits(void **state)
{
    setup(state);
    the->config.in_flight_bytes_max = LIMIT;
    the->config.queue_timeout_ms = 5000;
    the->body_limit = BODY_MAX;
    restart();
    return 0;
}

/* The socket takes what the server leaves unread. */
static void write_chunk(int fd)
{
    static const char data[CHUNK];

    (void)setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &(int){2 * BODY_MAX}, sizeof(int));
    client_send(fd, "2710\r\n");
    client_send_bytes(fd, data, sizeof(data));
    client_send(fd, "\r\n");
}

static void send_chunks(int fd, int count)
{
    for (int i = 0; i < count; i++) {
        write_chunk(fd);
        for (int reads = 0; reads < 4; reads++)
            turn();
    }
}

static int begin_upload(const char *address, const char *head, int chunks)
{
    int fd = client_from(address);

    client_send(fd, head);
    send_chunks(fd, chunks);
    return fd;
}

static void finish_upload(int fd)
{
    forget();
    client_send(fd, LAST_CHUNK);
    expect(fd, "HTTP/1.1 ");
    assert_int_equal(count_received("HTTP/1.1 200 "), 1);
    close(fd);
}

static void test_slow_uploads_hold_only_what_has_arrived(void **state)
{
    enum { UPLOADS = 8 };
    int fds[UPLOADS];

    (void)state;
    for (int i = 0; i < UPLOADS; i++)
        fds[i] = begin_upload("192.0.2.1:1", CHUNKED("/"), 1);
    assert_in_range(the->server->bodies.used, UPLOADS * CHUNK, LIMIT);
    pass_time(4 * SECOND);
    for (int i = 0; i < UPLOADS; i++)
        finish_upload(fds[i]);
    await(the->server->bodies.used == 0);
}

static void test_a_burst_fills_the_limit_with_whole_bodies(void **state)
{
    enum { UPLOADS = 12, CHUNKS = 2 };
    int fds[UPLOADS];

    (void)state;
    for (int i = 0; i < UPLOADS; i++) {
        fds[i] = begin_upload("192.0.2.1:1", CHUNKED("/later"), 0);
        for (int chunk = 0; chunk < CHUNKS; chunk++)
            write_chunk(fds[i]);
        client_send(fds[i], LAST_CHUNK);
    }
    await(the->kept_count >= LIMIT / (CHUNKS * CHUNK) - 1);
    for (int i = 0; i < UPLOADS; i++)
        close(fds[i]);
}

/* The clock stands still, so no time-out ends a wait. */
static void test_partial_bodies_that_fill_the_limit_all_end(void **state)
{
    enum { UPLOADS = 8, CHUNKS = 7 };
    int fds[UPLOADS];

    (void)state;
    for (int i = 0; i < UPLOADS; i++)
        fds[i] = begin_upload("192.0.2.1:1", CHUNKED("/later"), 1);
    for (int i = 0; i < UPLOADS; i++) {
        send_chunks(fds[i], CHUNKS - 1);
        client_send(fds[i], LAST_CHUNK);
    }
    for (unsigned i = 0; i < UPLOADS; i++) {
        await(the->kept_count > i);
        assert_int_equal(the->kept[i]->body.len, CHUNKS * CHUNK);
        /* The limit holds one such body, and one more may exceed it. */
        assert_in_range(the->kept_count - i, 1, 2);
        assert_in_range(the->server->bodies.used, 0, LIMIT + LIMIT / OVERLOAD_OVERDRAFT_PART);
        http_reply(the->kept[i], 200, NULL, NULL, 0);
    }
    for (int i = 0; i < UPLOADS; i++)
        close(fds[i]);
    await(the->server->held_bytes == 0 && the->server->bodies.used == 0);
}

static void test_a_client_that_leaves_lets_the_next_body_exceed_the_limit(void **state)
{
    int holding = begin_upload("192.0.2.1:1", CHUNKED("/"), 7);
    int leaving = begin_upload("192.0.2.1:1", CHUNKED("/"), 1);
    int next = begin_upload("192.0.2.1:1", CHUNKED("/"), 1);

    (void)state;
    send_chunks(leaving, 5);
    send_chunks(next, 5);
    assert_int_equal(the->server->queued[POOL_BODIES], 1);
    close(leaving);
    finish_upload(next);
    finish_upload(holding);
}

/* Makes `slow` wait with its next chunk, until the upload that this returns has ended. */
static int hold_up(int slow)
{
    int other = begin_upload("192.0.2.1:1", CHUNKED("/"), LIMIT / CHUNK);

    send_chunks(slow, 1);
    assert_int_equal(the->server->queued[POOL_BODIES], 1);
    return other;
}

/* Each wait takes so many seconds.  Afterwards the server has all of the body but its end. */
static int upload_with_waits(const char *head, int waits, uint64_t seconds)
{
    int fd = begin_upload("192.0.2.1:1", head, 2);

    for (int i = 0; i < waits; i++) {
        int other = hold_up(fd);

        pass_time(seconds * SECOND);
        finish_upload(other);
        await(the->server->queued[POOL_BODIES] == 0);
    }
    forget();
    return fd;
}

static void test_the_waits_of_a_body_that_advances_do_not_add_up(void **state)
{
    (void)state;
    finish_upload(upload_with_waits(CHUNKED("/"), 4, 2));
}

/* To the server this looks like a close, but the test can still read the answer. */
static void finish_and_leave(int fd)
{
    client_send(fd, LAST_CHUNK);
    assert_int_equal(shutdown(fd, SHUT_WR), 0);
}

static void expect_refusal(int fd, const char *setting)
{
    expect_end(fd);
    assert_int_equal(count_received("HTTP/1.1 429 "), 1);
    assert_int_equal(count_received(setting), 1);
    assert_int_equal(the->kept_count, 0);
    close(fd);
}

static void test_all_waits_count_once_the_client_has_left(void **state)
{
    int fd = upload_with_waits(CHUNKED("/later"), 3, 1);

    (void)state;
    finish_and_leave(fd);
    expect_refusal(fd, "http.max_bytes_in_flight");
    await(the->server->bodies.used == 0);
}

static void test_short_waits_of_a_client_that_has_left_shorten_its_time_out(void **state)
{
    int fd = upload_with_waits(CHUNKED("/later"), 2, 1);

    (void)state;
    finish_and_leave(fd);
    await(the->kept_count == 1);
    assert_int_equal(http_request_age_us(the->kept[0]), 2 * SECOND);
    close(fd);
}

static void test_a_slow_upload_that_never_waited_may_half_close(void **state)
{
    int fd = begin_upload("192.0.2.1:1", CHUNKED("/later"), 2);

    (void)state;
    pass_time(4 * SECOND);
    finish_and_leave(fd);
    await(the->kept_count == 1);
    assert_int_equal(http_request_age_us(the->kept[0]), 0);
    close(fd);
}

static void test_a_client_may_leave_while_its_whole_body_waits_for_a_slot(void **state)
{
    int fd = upload_with_waits(CHUNKED("/later"), 2, 1), other = client_from("192.0.2.1:1");

    (void)state;
    the->config.in_flight_max = 1;
    http_server_set_limits(the->server, &the->config);
    client_send(other, "GET /later HTTP/1.1\r\nHost: a\r\n\r\n");
    await(the->kept_count == 1);
    client_send(fd, LAST_CHUNK);
    await(the->server->queued[POOL_REQUESTS] == 1);
    pass_time(SECOND);
    assert_int_equal(shutdown(fd, SHUT_WR), 0);
    http_reply(the->kept[--the->kept_count], 200, NULL, NULL, 0);
    expect_refusal(fd, "http.max_requests_in_flight");
    close(other);
}

static void test_a_queue_without_time_out_serves_only_a_client_that_stays(void **state)
{
    int fd;

    (void)state;
    the->server->handler.queues = true;
    finish_upload(upload_with_waits(CHUNKED("/"), 1, 9));
    fd = upload_with_waits(CHUNKED("/later"), 1, 9);
    finish_and_leave(fd);
    expect_refusal(fd, "http.max_bytes_in_flight");
}

static void test_one_long_wait_ends_a_body(void **state)
{
    int slow = begin_upload("192.0.2.1:1", CHUNKED("/"), 2), other = hold_up(slow);

    (void)state;
    pass_time(3 * SECOND);
    expect(slow, "HTTP/1.1 429 ");
    close(slow);
    finish_upload(other);
}

static void test_another_client_passes_unfinished_bodies(void **state)
{
    int leaked[3];

    (void)state;
    for (int i = 0; i < 3; i++)
        leaked[i] = begin_upload("192.0.2.2:1", CHUNKED("/"), 1);
    for (int i = 0; i < 3; i++)
        send_chunks(leaked[i], 7);
    assert_int_equal(the->server->queued[POOL_BODIES], 2);
    finish_upload(begin_upload("192.0.2.1:1", CHUNKED("/"), 9));
    for (int i = 0; i < 3; i++)
        close(leaked[i]);
}

static int put_with_length(size_t len)
{
    static const char data[LIMIT];
    char head[100];
    int fd;

    (void)snprintf(head, sizeof(head),
                   "PUT /later HTTP/1.1\r\nHost: a\r\nContent-Length: %zu\r\n\r\n", len);
    fd = begin_upload("192.0.2.1:1", head, 0);
    client_send_bytes(fd, data, len);
    return fd;
}

static void test_one_put_at_a_time_passes_the_uploads_of_its_client(void **state)
{
    enum { UPLOADS = 3, PUTS = 3 };
    int fds[UPLOADS + PUTS];

    (void)state;
    for (int i = 0; i < UPLOADS; i++)
        fds[i] = begin_upload("192.0.2.1:1", CHUNKED("/"), 1);
    for (int i = 0; i < UPLOADS; i++)
        send_chunks(fds[i], 7);
    fds[UPLOADS] = put_with_length(LIMIT / 4 + 1);
    await(the->server->queued[POOL_BODIES] == 3);
    fds[UPLOADS + 1] = put_with_length(LIMIT / 4);
    await(the->kept_count == 1);
    fds[UPLOADS + 2] = put_with_length(LIMIT / 4);
    await(the->server->queued[POOL_BODIES] == 4);
    http_reply(the->kept[0], 200, NULL, NULL, 0);
    await(the->kept_count == 2);
    for (int i = 0; i < UPLOADS + PUTS; i++)
        close(fds[i]);
}

/* Both servers run on one loop here, as they would on two threads. */
static void test_one_body_in_all_threads_exceeds_the_limit_while_memory_is_short(void **state)
{
    struct pressure *pressure = overload_pressure(the->overload.node);
    struct http_server *first = the->server;
    int holding[2], exceeding[2];

    (void)state;
    pressure->limit_bytes = 256 << 20;
    pressure_sample(pressure, 129 << 20, 0);
    for (int i = 0; i < 2; i++) {
        if (i == 1) {
            the->server = NULL; /* So the first one is not freed. */
            restart();
        }
        holding[i] = begin_upload("192.0.2.1:1", CHUNKED("/"), 5);
        exceeding[i] = begin_upload("192.0.2.1:1", CHUNKED("/"), 6);
        assert_int_equal(the->server->queued[POOL_BODIES], i);
    }
    finish_upload(exceeding[0]);
    pass_time(SECOND);
    finish_upload(exceeding[1]);
    close(holding[0]);
    close(holding[1]);
    http_server_free(&first);
}

#define RUN(name) cmocka_unit_test_setup_teardown(name, setup_limits, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        RUN(test_slow_uploads_hold_only_what_has_arrived),
        RUN(test_a_burst_fills_the_limit_with_whole_bodies),
        RUN(test_partial_bodies_that_fill_the_limit_all_end),
        RUN(test_a_client_that_leaves_lets_the_next_body_exceed_the_limit),
        RUN(test_the_waits_of_a_body_that_advances_do_not_add_up),
        RUN(test_all_waits_count_once_the_client_has_left),
        RUN(test_short_waits_of_a_client_that_has_left_shorten_its_time_out),
        RUN(test_a_slow_upload_that_never_waited_may_half_close),
        RUN(test_a_client_may_leave_while_its_whole_body_waits_for_a_slot),
        RUN(test_a_queue_without_time_out_serves_only_a_client_that_stays),
        RUN(test_one_long_wait_ends_a_body),
        RUN(test_another_client_passes_unfinished_bodies),
        RUN(test_one_put_at_a_time_passes_the_uploads_of_its_client),
        RUN(test_one_body_in_all_threads_exceeds_the_limit_while_memory_is_short),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
