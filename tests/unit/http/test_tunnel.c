/* Connections that begin with HTTP/2's preface, and that the handler takes over. */
#include "fixture.h"

#include <event2/bufferevent.h>

#define PREFACE "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
#define GET     "GET / HTTP/1.1\r\nHost: x\r\n\r\n"

enum { LARGE = 4 << 20 };

static struct {
    struct http_tunnel *tunnel;
    struct bufferevent *bev;
    unsigned taken, lost, reads, writes;
    bool closes_at_once, closes_on_read, is_revoked;
} seen;

static void say_goodbye(void)
{
    bufferevent_write(seen.bev, "goodbye", 7);
    http_tunnel_close(seen.tunnel);
}

static void on_read(struct bufferevent *bev, void *ctx)
{
    (void)bev;
    (void)ctx;
    seen.reads++;
    if (seen.closes_on_read)
        say_goodbye();
}

static void on_write(struct bufferevent *bev, void *ctx)
{
    (void)bev;
    (void)ctx;
    seen.writes++;
}

static void on_lost(void *ctx)
{
    assert_ptr_equal(ctx, &seen);
    seen.lost++;
}

static void take_over(void *ctx, struct http_tunnel *tunnel, struct bufferevent *bev)
{
    (void)ctx;
    seen.taken++;
    seen.tunnel = tunnel;
    seen.bev = bev;
    if (seen.closes_at_once) {
        say_goodbye();
        return;
    }
    bufferevent_setcb(bev, on_read, on_write, NULL, NULL);
    http_tunnel_bind(tunnel, on_lost, &seen);
}

static void restart_with_tunnels(void)
{
    restart();
    the->server->handler.take_over = take_over;
}

static int tunnel_setup(void **state)
{
    int rc = setup(state);

    memset(&seen, 0, sizeof(seen));
    restart_with_tunnels();
    return rc;
}

static int open_tunnel(void)
{
    int fd = client_from("192.0.2.1:80");
    unsigned before = seen.taken;

    client_send(fd, PREFACE);
    await(seen.taken > before);
    return fd;
}

static size_t input_length(void)
{
    return evbuffer_get_length(bufferevent_get_input(seen.bev));
}

static void add_large_output(void)
{
    void *zeros = xcalloc(1, LARGE);

    bufferevent_write(seen.bev, zeros, LARGE);
    free(zeros);
}

static uint32_t connections(void)
{
    return http_server_stats(the->server)->connections;
}

static void on_drained(void *ctx)
{
    (void)ctx;
    the->drained++;
}

static void test_the_preface_may_arrive_byte_by_byte(void **state)
{
    int fd = client_new();

    (void)state;
    for (size_t i = 0; i < strlen(PREFACE); i++) {
        client_send_bytes(fd, &PREFACE[i], 1);
        turn();
    }
    await(seen.taken == 1 && input_length() == strlen(PREFACE));
    assert_memory_equal(evbuffer_pullup(bufferevent_get_input(seen.bev), -1), PREFACE,
                        strlen(PREFACE));
    assert_int_equal(the->handled, 0);
    close(fd);
}

static void test_only_the_first_bytes_count(void **state)
{
    int fd = client_new();

    (void)state;
    client_send(fd, "P");
    turn();
    client_send(fd, "UT /echo HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\n\r\nhello");
    expect(fd, "hello");
    client_send(fd, PREFACE);
    expect(fd, "HTTP/1.1 50");
    assert_int_equal(seen.taken, 0);
    close(fd);
}

static void test_without_take_over_it_is_refused(void **state)
{
    int fd;

    (void)state;
    restart();
    fd = client_new();
    client_send(fd, PREFACE);
    expect(fd, "HTTP/1.1 50");
    close(fd);
}

static void test_half_a_preface_times_out(void **state)
{
    int fd = client_new();

    (void)state;
    client_send(fd, "PRI * HT");
    pass_time(6 * SECOND);
    expect(fd, "HTTP/1.1 408 ");
    client_send(fd, "TP/2.0");
    expect_end(fd);
    assert_int_equal(seen.taken, 0);
    close(fd);
}

static void test_it_has_no_time_out_and_keeps_its_place_while_it_has_streams(void **state)
{
    struct pool streams;
    int fd, other;

    (void)state;
    the->config.connections_per_ip_max = 1;
    restart_with_tunnels();
    fd = open_tunnel();
    assert_string_equal(http_tunnel_client(seen.tunnel).address, "192.0.2.1");
    assert_string_equal(http_tunnel_client(seen.tunnel).identity, "");
    pool_init(&streams, POOL_STREAMS, 1);
    pool_add(&streams, http_tunnel_holder(seen.tunnel), 1);
    pass_time(1000 * SECOND);
    other = client_from("192.0.2.1:81");
    expect(other, "HTTP/1.1 503 ");
    assert_int_equal(seen.lost, 0);
    close(other);

    pool_add(&streams, http_tunnel_holder(seen.tunnel), -1);
    other = client_from("192.0.2.1:81");
    await(seen.lost == 1);
    close(fd);
    client_send(other, GET);
    expect(other, "HTTP/1.1 200 ");
    close(other);
}

static size_t read_some(int fd)
{
    ssize_t got = read(fd, the->received, sizeof(the->received));

    return got > 0 ? (size_t)got : 0;
}

static void test_flush_writes_at_once_and_leaves_the_rest_to_the_loop(void **state)
{
    int fd = open_tunnel();
    size_t got = 0;

    (void)state;
    for (int round = 0; round < 2; round++, got = 0) {
        unsigned writes = seen.writes;

        bufferevent_write(seen.bev, "now", 3);
        http_tunnel_flush(seen.tunnel);
        assert_int_equal(read_some(fd), 3);
        add_large_output();
        http_tunnel_flush(seen.tunnel);
        assert_int_equal(seen.writes, writes);
        await((got += read_some(fd)) == LARGE);
        assert_true(seen.writes > writes);
    }
    close(fd);
}

static void test_close_sends_the_output_although_input_is_unread(void **state)
{
    int fd = open_tunnel();

    (void)state;
    seen.closes_on_read = true;
    client_send(fd, "one frame");
    await(seen.reads == 1);
    client_send(fd, "and another");
    expect(fd, "goodbye");
    expect_end(fd);
    assert_int_equal(connections(), 1);
    pass_time(3 * SECOND);
    assert_int_equal(connections(), 0);
    assert_int_equal(seen.reads + seen.writes + seen.lost, 1);
    close(fd);
}

static void test_it_may_be_closed_from_take_over(void **state)
{
    int fd;

    (void)state;
    seen.closes_at_once = true;
    fd = open_tunnel();
    expect(fd, "goodbye");
    close(fd);
    await(connections() == 0);
    assert_int_equal(seen.lost, 0);
}

static void test_a_drain_waits_for_the_handler_but_not_for_the_client(void **state)
{
    int fd = open_tunnel(), late = client_new();

    (void)state;
    http_server_drain(the->server, on_drained, NULL);
    client_send(late, PREFACE);
    expect_end(late);
    assert_int_equal(seen.taken, 1);
    pass_time(60 * SECOND);
    assert_int_equal(the->drained, 0);
    add_large_output();
    http_tunnel_close(seen.tunnel);
    pass_time(3 * SECOND);
    assert_int_equal(the->drained, 1);
    assert_int_equal(seen.lost, 0);
    close(late);
    close(fd);
}

static void test_it_is_lost_when_the_server_is_freed(void **state)
{
    int fd = open_tunnel();

    (void)state;
    bufferevent_write(seen.bev, "last", 4);
    http_server_free(&the->server);
    assert_int_equal(seen.lost, 1);
    expect(fd, "last");
    expect_end(fd);
    close(fd);
}

static bool identify(void *ctx, struct bufferevent *bev, char name_out[HTTP_IDENTITY_MAX],
                     char common_name_out[HTTP_IDENTITY_MAX], struct dkv_certificate_id *id_out)
{
    (void)id_out;
    common_name_out[0] = '\0';
    (void)ctx;
    (void)bev;
    (void)snprintf(name_out, HTTP_IDENTITY_MAX, "kube");
    return !seen.is_revoked;
}

static void test_it_is_lost_when_its_certificate_is_revoked(void **state)
{
    int fd;

    (void)state;
    the->config.transport.identify = identify;
    restart_with_tunnels();
    fd = open_tunnel();
    pass_time(30 * SECOND);
    assert_string_equal(http_tunnel_client(seen.tunnel).identity, "kube");
    assert_int_equal(seen.lost, 0);
    seen.is_revoked = true;
    pass_time(30 * SECOND);
    assert_int_equal(seen.lost, 1);
    expect_end(fd);
    close(fd);
}

static void test_a_long_turn_ends(void **state)
{
    int fd;

    (void)state;
    the->config.turn_max_us = 2000;
    restart_with_tunnels();
    fd = open_tunnel();
    http_tunnel_pace(seen.tunnel);
    assert_false(event_base_got_break(the->base));
    the->now_us += 2000;
    http_tunnel_pace(seen.tunnel);
    assert_true(event_base_got_break(the->base));
    close(fd);
}

static int overloaded_if_too_large(void *ctx, const struct http_error *error)
{
    (void)ctx;
    return error->status == 413 ? 429 : error->status;
}

static void test_the_handler_may_change_the_status_of_an_error(void **state)
{
    int fd = client_new();

    (void)state;
    the->server->handler.error_status = overloaded_if_too_large;
    the->body_limit = 1;
    client_send(fd, "POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\n\r\n");
    expect(fd, "HTTP/1.1 429 ");
    expect(fd, "value_too_long");
    close(fd);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, tunnel_setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_the_preface_may_arrive_byte_by_byte),
        TEST(test_only_the_first_bytes_count),
        TEST(test_without_take_over_it_is_refused),
        TEST(test_half_a_preface_times_out),
        TEST(test_it_has_no_time_out_and_keeps_its_place_while_it_has_streams),
        TEST(test_flush_writes_at_once_and_leaves_the_rest_to_the_loop),
        TEST(test_close_sends_the_output_although_input_is_unread),
        TEST(test_it_may_be_closed_from_take_over),
        TEST(test_a_drain_waits_for_the_handler_but_not_for_the_client),
        TEST(test_it_is_lost_when_the_server_is_freed),
        TEST(test_it_is_lost_when_its_certificate_is_revoked),
        TEST(test_a_long_turn_ends),
        TEST(test_the_handler_may_change_the_status_of_an_error),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
