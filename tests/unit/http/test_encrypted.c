/* Connections that begin with a handshake, of a transport that only pretends: the client's part of it is one
 * byte, and it is over when the test says so. */
#include "fixture.h"

#include <event2/bufferevent.h>

#include "base/log.h"
#include "base/refusals.h"

enum { CLIENTS = 60 };

static struct {
    struct bufferevent *bevs[CLIENTS];
    unsigned wrapped, ended, identified;
    const char *name; /* in the client's certificate */
    bool is_revoked;
    int status; /* of a failure */
    char warning[400], line[1024];
} tls;

static int wrap(void *ctx, struct event_base *base, evutil_socket_t fd,
                struct bufferevent **bev_out, struct dkv_error *err)
{
    char hello;

    (void)ctx;
    (void)err;
    assert_in_range(tls.wrapped, 0, CLIENTS - 1);
    assert_int_equal(read(fd, &hello, 1), 1);
    *bev_out = bufferevent_socket_new(base, fd, BEV_OPT_CLOSE_ON_FREE);
    tls.bevs[tls.wrapped++] = *bev_out;
    return DKV_PENDING;
}

static bool identify(void *ctx, struct bufferevent *bev, char name_out[HTTP_IDENTITY_MAX],
                     char common_name_out[HTTP_IDENTITY_MAX], struct dkv_certificate_id *id_out)
{
    (void)id_out;
    common_name_out[0] = '\0';
    (void)ctx;
    (void)bev;
    tls.identified++;
    snprintf(name_out, HTTP_IDENTITY_MAX, "%s", tls.name);
    return !tls.is_revoked;
}

static void explain(void *ctx, struct bufferevent *bev, struct dkv_error *why_out)
{
    (void)ctx;
    (void)bev;
    why_out->status = tls.status;
    snprintf(why_out->text, sizeof(why_out->text), "because of %d", tls.status);
}

static int end(void *ctx, struct bufferevent *bev)
{
    (void)ctx;
    (void)bev;
    tls.ended++;
    return DKV_OK;
}

static void on_warning(void *ctx, const char *text)
{
    (void)ctx;
    snprintf(tls.warning, sizeof(tls.warning), "%s", text);
}

static int encrypted_setup(void **state)
{
    int rc = setup(state);

    memset(&tls, 0, sizeof(tls));
    tls.name = "";
    the->config.transport = (struct http_transport){
        .wrap = wrap, .end = end, .identify = identify, .explain = explain, .is_encrypted = true};
    the->config.warn = on_warning;
    restart();
    return rc;
}

static void say(unsigned i, short what)
{
    bufferevent_trigger_event(tls.bevs[i], what, BEV_TRIG_DEFER_CALLBACKS);
}

/* A connection that is open, and a request on it that waits for its answer. */
static int client_with_request(void)
{
    int fd = client_new();

    client_send(fd, "x");
    await(tls.wrapped == 1);
    say(0, BEV_EVENT_CONNECTED);
    turn();
    client_send(fd, "GET /later HTTP/1.1\r\nHost: h\r\n\r\n");
    await(the->kept_count == 1);
    return fd;
}

static void test_a_handshake_begins_with_the_first_bytes(void **state)
{
    int fd = client_new();

    (void)state;
    for (int i = 0; i < 5; i++)
        event_base_loop(the->base, EVLOOP_ONCE | EVLOOP_NONBLOCK);
    assert_int_equal(tls.wrapped, 0);
    close(fd);
    turn();
    assert_int_equal(tls.wrapped, 0);
    fd = client_with_request();
    assert_string_equal(http_request_client(the->kept[0]).identity, "");
    http_reply(the->kept[0], 200, NULL, "x", 1);
    expect(fd, "HTTP/1.1 200 OK");
    close(fd);
}

static void test_a_turn_has_few_handshakes(void **state)
{
    int fds[CLIENTS];
    unsigned before;

    (void)state;
    for (int i = 0; i < CLIENTS; i++) {
        fds[i] = client_new();
        client_send(fds[i], "x");
    }
    while ((before = tls.wrapped) < CLIENTS) {
        event_base_loop(the->base, EVLOOP_ONCE | EVLOOP_NONBLOCK);
        assert_in_range(tls.wrapped - before, 0, 2);
    }
    for (int i = 0; i < CLIENTS; i++)
        close(fds[i]);
}

static void test_who_says_nothing_or_never_ends_the_handshake_is_closed(void **state)
{
    int silent = client_new(), slow = client_new();

    (void)state;
    client_send(slow, "x");
    await(tls.wrapped == 1);
    pass_time(the->config.header_timeout_ms * 1000 - 1);
    assert_int_equal(http_server_stats(the->server)->timeouts, 0);
    pass_time(SECOND);
    expect_end(silent);
    expect_end(slow);
    assert_int_equal(http_server_stats(the->server)->timeouts, 2);
    close(silent);
    close(slow);
}

/* No turn of the loop follows, because the timer could begin the next sweep in it. */
static void end_sweep(void)
{
    while (!http__server_sweep(the->server))
        continue;
}

static void test_a_crowd_whose_time_is_over_ends_bit_by_bit(void **state)
{
    const struct http_stats *stats = http_server_stats(the->server);
    int fds[CLIENTS];

    (void)state;
    for (int i = 0; i < CLIENTS; i++) {
        fds[i] = client_new();
        if (i % 2 == 0)
            client_send(fds[i], "x");
    }
    await(tls.wrapped == CLIENTS / 2);
    end_sweep();
    the->now_us += the->config.header_timeout_ms * 1000;
    assert_false(http__server_sweep(the->server));
    assert_int_equal(stats->timeouts, 2); /* one that is silent, and one that has begun */
    /* In a tenth of a second a tenth of all, also when there are fewer by then. */
    for (uint64_t tenths = 1; tenths <= 2; tenths++) {
        the->now_us += SECOND / 10;
        assert_false(http__server_sweep(the->server));
        assert_int_equal(stats->timeouts, 2 + tenths * 2 * CLIENTS / 10);
    }
    await(stats->timeouts == CLIENTS);
    for (int i = 0; i < CLIENTS; i++) {
        expect_end(fds[i]);
        close(fds[i]);
    }
}

static void test_the_certificates_of_a_crowd_are_checked_bit_by_bit(void **state)
{
    int fds[CLIENTS];

    (void)state;
    for (unsigned i = 0; i < CLIENTS; i++) {
        fds[i] = client_new();
        client_send(fds[i], "x");
        await(tls.wrapped == i + 1);
        say(i, BEV_EVENT_CONNECTED);
    }
    await(tls.identified == CLIENTS);
    end_sweep();
    the->now_us += 30 * SECOND;
    assert_false(http__server_sweep(the->server));
    assert_int_equal(tls.identified, CLIENTS + 1);
    await(tls.identified == 2 * CLIENTS);
    for (int i = 0; i < CLIENTS; i++)
        close(fds[i]);
}

static void test_who_says_nothing_makes_room(void **state)
{
    int silent, second;

    (void)state;
    the->config.connections_max = 1;
    restart();
    silent = client_new();
    second = client_new();
    expect_end(silent);
    client_send(second, "x");
    await(tls.wrapped == 1);
    close(silent);
    close(second);
}

static bool is_open(int fd)
{
    char byte;

    turn();
    return recv(fd, &byte, 1, MSG_PEEK) < 0 && errno == EAGAIN;
}

static int idle_client(void)
{
    unsigned number = tls.wrapped;
    int fd = client_new();

    client_send(fd, "x");
    await(tls.wrapped == number + 1);
    say(number, BEV_EVENT_CONNECTED);
    turn();
    pass_time(SECOND);
    return fd;
}

static void test_idle_connections_make_room_for_several_who_come_at_once(void **state)
{
    int fds[6];

    (void)state;
    the->config.connections_max = 3;
    restart();
    for (int i = 0; i < 6; i++)
        fds[i] = i < 3 ? idle_client() : client_new();
    for (int i = 3; i < 6; i++) {
        assert_true(is_open(fds[i]));
        client_send(fds[i], "x");
    }
    await(tls.wrapped == 6);
    for (int i = 0; i < 6; i++) {
        assert_int_equal(is_open(fds[i]), i >= 3);
        close(fds[i]);
    }
}

static void test_idle_connections_make_room_for_the_handshakes_of_a_larger_client(void **state)
{
    int idle[2], proxied[4];

    (void)state;
    the->config.connections_max = 4;
    restart();
    for (int i = 0; i < 2; i++)
        idle[i] = idle_client();
    pass_time(SECOND);
    for (int i = 0; i < 4; i++) {
        proxied[i] = client_from("192.0.2.1:1");
        turn();
    }
    for (int i = 0; i < 4; i++) {
        assert_true(is_open(proxied[i]));
        close(proxied[i]);
    }
    for (int i = 0; i < 2; i++) {
        assert_false(is_open(idle[i]));
        close(idle[i]);
    }
}

static void test_the_one_who_is_silent_longest_makes_room(void **state)
{
    int silent, idle, third;

    (void)state;
    the->config.connections_max = 2;
    restart();
    silent = client_new();
    pass_time(SECOND);
    idle = idle_client();
    third = client_new();
    assert_false(is_open(silent));
    assert_true(is_open(idle));
    close(silent);
    close(idle);
    close(third);
}

static void test_who_waits_for_his_handshake_keeps_his_place(void **state)
{
    int first, second;

    (void)state;
    the->config.connections_max = 1;
    restart();
    first = client_new();
    client_send(first, "x");
    second = client_new();
    assert_false(is_open(second));
    await(tls.wrapped == 1);
    assert_int_equal(http_server_stats(the->server)->refused, 1);
    close(first);
    close(second);
}

static void test_bytes_that_the_transport_leaves_for_later_keep_no_place(void **state)
{
    int first, second, more = 10;

    (void)state;
    the->config.connections_max = 1;
    restart();
    assert_int_equal(http_server_listen(the->server, "127.0.0.1:0", &(struct dkv_error){0}),
                     DKV_OK);
    first = client_connect();
    client_send(first, "x");
    await(tls.wrapped == 1);
    setsockopt(bufferevent_getfd(tls.bevs[0]), SOL_SOCKET, SO_RCVLOWAT, &more, sizeof(more));
    client_send(first, "y");
    await(recv(bufferevent_getfd(tls.bevs[0]), &more, 1, MSG_PEEK) == 1);
    second = client_new();
    assert_int_equal(http_server_stats(the->server)->refused, 0);
    client_send(second, "x");
    await(tls.wrapped == 2);
    close(first);
    close(second);
}

static void test_a_silent_crowd_from_one_address_ends_only_its_own(void **state)
{
    int other, crowd[10];

    (void)state;
    the->config.connections_max = 4;
    the->config.connections_per_ip_max = 2;
    restart();
    other = client_from("192.0.2.1:1");
    for (int i = 0; i < 10; i++)
        crowd[i] = client_from("192.0.2.2:1");
    assert_true(is_open(other));
    for (int i = 0; i < 10; i++) {
        assert_int_equal(is_open(crowd[i]), i >= 8);
        close(crowd[i]);
    }
    close(other);
    await(the->server->per_ip == NULL);
}

static void fail_handshake(int status)
{
    unsigned number = tls.wrapped;
    int fd = client_new();

    tls.status = status;
    client_send(fd, "x");
    await(tls.wrapped == number + 1);
    say(number, BEV_EVENT_ERROR | BEV_EVENT_READING);
    expect_end(fd);
    close(fd);
}

static void keep_line(void *ctx, enum log_level level, const char *line)
{
    (void)ctx;
    (void)level;
    snprintf(tls.line, sizeof(tls.line), "%s", line);
}

static void test_the_log_says_why_a_handshake_failed(void **state)
{
    uint64_t before = refusals_sum(REFUSED_CLIENT);

    (void)state;
    log_capture(keep_line, NULL);
    fail_handshake(DKV_EPERM);
    log_capture(NULL, NULL);
    assert_non_null(strstr(tls.line, "because of -12"));
    assert_int_equal(refusals_sum(REFUSED_CLIENT), before + 1);
    assert_string_equal(tls.warning, "");

    fail_handshake(DKV_EIO); /* nobody was refused */
    assert_non_null(strstr(tls.warning, " has failed: because of -7"));
    assert_int_equal(refusals_sum(REFUSED_CLIENT), before + 1);
}

/* --- who speaks plain HTTP --- */

static void expect_https_wanted(int fd)
{
    expect(fd, "use https://");
    assert_non_null(strstr(the->received, "HTTP/1.1 400 Bad Request\r\n"));
    assert_non_null(strstr(the->received, "Connection: close\r\n"));
    shutdown(fd, SHUT_WR);
    expect_end(fd);
    close(fd);
    forget();
}

static void test_plain_http_is_told_to_use_https_and_nothing_else(void **state)
{
    static const char *const requests[] = {
        "GET /a HTTP/1.1\r\nHost: h\r\n\r\n", "DELETE /a HTTP/1.1\r\nHost: h\r\n\r\n",
        "OPTIONS * HTTP/1.1\r\nHost: h\r\n\r\n", "GET /a",
        "GET /a HTTP/1.1\r\nHost: h\r\n\r\nGET /b HTTP/1.1\r\nHost: h\r\n\r\n"};
    uint64_t before = refusals_sum(REFUSED_CLIENT);
    size_t count = sizeof(requests) / sizeof(requests[0]);

    (void)state;
    for (size_t i = 0; i < count; i++) {
        int fd = client_new();

        client_send(fd, requests[i]);
        expect_https_wanted(fd);
    }
    assert_int_equal(the->handled, 0);
    assert_int_equal(tls.wrapped, 0);
    assert_int_equal(refusals_sum(REFUSED_CLIENT), before + count);
    await(http_server_stats(the->server)->connections == 0);
}

static void test_a_long_upload_in_the_clear_still_gets_its_answer(void **state)
{
    static char megabyte[1 << 20];
    int fd = client_new();

    (void)state;
    client_send(fd, "PUT /a HTTP/1.1\r\nHost: h\r\nContent-Length: 1048576\r\n\r\n");
    client_send_bytes(fd, megabyte, sizeof(megabyte));
    expect_https_wanted(fd);
    assert_int_equal(the->handled, 0);
}

static void test_who_is_refused_in_the_clear_cannot_stay(void **state)
{
    int fd = client_new();

    (void)state;
    client_send(fd, "HEAD / HTTP/1.1\r\n\r\n");
    expect(fd, "\r\n\r\n");
    assert_null(strstr(the->received, "https://")); /* HEAD: no body */
    tls.is_revoked =
        true; /* the transport is not asked about a connection that is none of its own */
    pass_time(30 * SECOND);
    expect_end(fd);
    await(http_server_stats(the->server)->connections == 0);
    close(fd);
}

static void test_who_is_idle_for_long_is_told_that_it_is_over(void **state)
{
    int fd;

    (void)state;
    fd = client_with_request();
    http_reply(the->kept[0], 200, NULL, "x", 1);
    expect(fd, "HTTP/1.1 200 OK");
    pass_time(the->config.idle_timeout_ms * 1000 - 1);
    assert_int_equal(tls.ended, 0);
    pass_time(SECOND);
    expect_end(fd);
    assert_int_equal(tls.ended, 1);
    close(fd);
}

static void expect_end_with_certificate(const char *name, const char *later, bool is_revoked)
{
    uint64_t before = refusals_sum(REFUSED_CLIENT);
    int fd;

    tls.status = DKV_EPERM;
    tls.name = name;
    fd = client_with_request();
    assert_string_equal(http_request_client(the->kept[0]).identity, name);
    http_reply(the->kept[0], 200, NULL, "x", 1);
    expect(fd, "HTTP/1.1 200 OK");
    pass_time(30 * SECOND);
    assert_int_equal(http_server_stats(the->server)->connections, 1);
    tls.name = later;
    tls.is_revoked = is_revoked;
    pass_time(30 * SECOND);
    assert_int_equal(http_server_stats(the->server)->connections, 0);
    expect_end(fd);
    assert_int_equal(refusals_sum(REFUSED_CLIENT), before + 1);
    close(fd);
}

static void test_a_certificate_that_ends_ends_the_connection(void **state)
{
    (void)state;
    expect_end_with_certificate("backup", "", true);
}

static void test_a_certificate_that_names_another_ends_the_connection(void **state)
{
    (void)state;
    expect_end_with_certificate("backup", "shop", false);
}

/* Its name may be in letters that are not taken here. */
static void test_a_certificate_without_a_name_ends_its_connection_too(void **state)
{
    (void)state;
    expect_end_with_certificate("", "", true);
}

static void test_a_handshake_that_waits_for_the_server_gets_more_time(void **state)
{
    uint64_t timeout_us = the->config.header_timeout_ms * UINT64_C(1000);
    int fd = client_new();

    (void)state;
    client_send(fd, "x");
    await(tls.wrapped == 1);
    assert_int_equal(bufferevent_disable(tls.bevs[0], EV_READ), 0);
    client_send(fd, "y");
    pass_time(2 * timeout_us);
    assert_int_equal(http_server_stats(the->server)->timeouts, 0);
    pass_time(5 * timeout_us);
    await(http_server_stats(the->server)->timeouts == 1);
    close(fd);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_a_handshake_that_waits_for_the_server_gets_more_time,
                                        encrypted_setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_handshake_begins_with_the_first_bytes,
                                        encrypted_setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_turn_has_few_handshakes, encrypted_setup, teardown),
        cmocka_unit_test_setup_teardown(test_who_says_nothing_or_never_ends_the_handshake_is_closed,
                                        encrypted_setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_crowd_whose_time_is_over_ends_bit_by_bit,
                                        encrypted_setup, teardown),
        cmocka_unit_test_setup_teardown(test_the_certificates_of_a_crowd_are_checked_bit_by_bit,
                                        encrypted_setup, teardown),
        cmocka_unit_test_setup_teardown(test_who_says_nothing_makes_room, encrypted_setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(
            test_idle_connections_make_room_for_several_who_come_at_once, encrypted_setup,
            teardown),
        cmocka_unit_test_setup_teardown(
            test_idle_connections_make_room_for_the_handshakes_of_a_larger_client, encrypted_setup,
            teardown),
        cmocka_unit_test_setup_teardown(test_the_one_who_is_silent_longest_makes_room,
                                        encrypted_setup, teardown),
        cmocka_unit_test_setup_teardown(test_who_waits_for_his_handshake_keeps_his_place,
                                        encrypted_setup, teardown),
        cmocka_unit_test_setup_teardown(
            test_bytes_that_the_transport_leaves_for_later_keep_no_place, encrypted_setup,
            teardown),
        cmocka_unit_test_setup_teardown(test_a_silent_crowd_from_one_address_ends_only_its_own,
                                        encrypted_setup, teardown),
        cmocka_unit_test_setup_teardown(test_the_log_says_why_a_handshake_failed, encrypted_setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_plain_http_is_told_to_use_https_and_nothing_else,
                                        encrypted_setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_long_upload_in_the_clear_still_gets_its_answer,
                                        encrypted_setup, teardown),
        cmocka_unit_test_setup_teardown(test_who_is_refused_in_the_clear_cannot_stay,
                                        encrypted_setup, teardown),
        cmocka_unit_test_setup_teardown(test_who_is_idle_for_long_is_told_that_it_is_over,
                                        encrypted_setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_certificate_that_ends_ends_the_connection,
                                        encrypted_setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_certificate_that_names_another_ends_the_connection,
                                        encrypted_setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_certificate_without_a_name_ends_its_connection_too,
                                        encrypted_setup, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
