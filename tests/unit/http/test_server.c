#include "fixture.h"

#include <fcntl.h>

#include <netinet/in.h>
#include <sys/resource.h>

#include "base/error.h"
#include "overload/warning.h"

#define GET(path) "GET " path " HTTP/1.1\r\nHost: a\r\n\r\n"

static void test_too_many_requests_in_flight_are_429(void **state)
{
    int fd = client_new();

    (void)state;
    the->config.in_flight_max = 1;
    restart();
    close(fd);
    fd = client_new();
    client_send(fd, GET("/later") GET("/"));
    await(the->kept_count == 1);
    http_reply(the->kept[0], 200, NULL, "one", 3);
    expect(fd, "HTTP/1.1 429 Too Many Requests\r\n");
    expect(fd, "Retry-After: 1\r\n");
    expect(fd,
           "no room for more HTTP requests (http.max_requests_in_flight): the limit is reached");
    expect_logged("http.overloaded");
    forget();
    client_send(fd, GET("/"));
    expect(fd, "\r\n\r\nok");
    close(fd);
}

static void test_a_request_waits_for_its_turn_and_a_small_client_passes(void **state)
{
    int first, second, other;

    (void)state;
    the->config.in_flight_max = 1;
    the->config.queue_timeout_ms = 5000;
    restart();
    first = client_from("192.0.2.1:1");
    second = client_from("192.0.2.1:2");
    other = client_from("192.0.2.2:1");
    client_send(first, GET("/later"));
    await(the->kept_count == 1);
    client_send(second, GET("/later"));
    client_send(other, GET("/"));
    expect(other, "\r\n\r\nok");
    assert_int_equal(the->kept_count, 1);
    http_reply(the->kept[0], 204, NULL, NULL, 0);
    await(the->kept_count == 2);
    client_send(first, GET("/"));
    await(!list_is_empty(&the->server->queue));
    assert_null(strstr(the->logged, "http.overloaded")); /* A wait is no refusal. */
    pass_time(5 * SECOND);
    expect(first, "HTTP/1.1 429 ");
    expect_logged("a request is refused");
    expect_logged("HTTP requests (http.max_requests_in_flight)");
    expect_logged("192.0.2.1");
    close(first);
    close(second);
    close(other);
}

static void test_small_clients_take_the_places_of_the_largest(void **state)
{
    enum { MAX = 16, SMALL = 4 };
    char text[OVERLOAD_WARNING_SIZE];
    int fds[MAX + SMALL];

    (void)state;
    the->config.connections_max = MAX;
    the->config.spare_descriptors = SMALL;
    restart();
    for (unsigned i = 0; i < MAX + SMALL; i++) {
        fds[i] = client_from(i < MAX ? "192.0.2.1:1" : "192.0.2.2:1");
        client_send(fds[i], GET("/later"));
        await(the->kept_count == i + 1);
        assert_true(http_request_park(the->kept[i]));
    }
    the->kept[0]->holder->lease_streams = 1;
    for (int i = 0; i < 6; i++)
        pass_time(SECOND);
    await(http_server_stats(the->server)->connections == MAX);
    overload_describe_full(the->overload.node, the->server->now_us, sizeof(text), text);
    assert_non_null(strstr(text, "(http.max_connections), 192.0.2.1 holds the most: 12."));
    expect_logged("the limit stays exceeded, and the client holds the most");
    for (unsigned i = 0; i < MAX + SMALL; i++) {
        assert_true(http_request_has_client(the->kept[i]) || (i > 0 && i < MAX));
        close(fds[i]);
    }
}

static void test_a_probe_passes_a_leak_on_its_own_address(void **state)
{
    enum { MAX = 16 };
    int fds[MAX + 1], probe;

    (void)state;
    the->config.connections_max = MAX;
    the->config.spare_descriptors = MAX / 4;
    restart();
    for (unsigned i = 0; i <= MAX; i++) {
        fds[i] = client_from("192.0.2.1:1");
        client_send(fds[i], GET("/later"));
        await(the->kept_count == i + 1);
        assert_true(http_request_park(the->kept[i]));
    }
    pass_time(2 * SECOND);
    probe = client_from("192.0.2.1:1");
    client_send(probe, GET("/"));
    expect(probe, "\r\n\r\nok");
    close(probe);
    for (unsigned i = 0; i <= MAX; i++) {
        assert_int_equal(http_request_has_client(the->kept[i]), i < MAX);
        close(fds[i]);
    }
}

static void test_urgent_requests_are_taken_when_too_many_are_in_flight(void **state)
{
    int fd, fd2;

    (void)state;
    the->config.in_flight_max = 1;
    restart();
    fd = client_new();
    fd2 = client_new();
    client_send(fd, GET("/later"));
    await(the->kept_count == 1);
    client_send(fd2, GET("/urgent"));
    expect(fd2, "\r\n\r\nok");
    client_send(fd2, GET("/"));
    expect(fd2, "HTTP/1.1 429 ");
    close(fd);
    close(fd2);
}

static void test_too_many_bytes_in_flight_are_429(void **state)
{
    char block[8192];
    int fd, alone;

    (void)state;
    the->config.in_flight_bytes_max = 16384;
    restart();
    fd = client_new();
    memset(block, 'b', sizeof(block));
    alone = client_new();
    client_send(alone, "PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 65536\r\n\r\n");
    for (int i = 0; i < 7; i++)
        client_send_bytes(alone, block, sizeof(block));
    await(the->server->held_bytes > 16384);
    client_send(fd, "PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 65536\r\n\r\n");
    for (int i = 0; i < 8; i++)
        client_send_bytes(fd, block, sizeof(block));
    expect(fd, "HTTP/1.1 429 ");
    expect(fd, "bytes of HTTP requests (http.max_bytes_in_flight)");
    expect_logged("bytes of HTTP requests (http.max_bytes_in_flight)");
    expect_end(fd);
    close(fd);
    close(alone);
    await(the->server->held_bytes == 0);
}

static void test_too_many_connections_are_refused(void **state)
{
    int fd, fd2;

    (void)state;
    the->config.connections_max = 1;
    restart();
    fd = client_new();
    client_send(fd, GET("/later"));
    await(the->kept_count == 1);
    fd2 = client_new();
    expect(fd2, "HTTP/1.1 503 Service Unavailable\r\n");
    expect_end(fd2);
    assert_int_equal(http_server_stats(the->server)->refused, 1);
    assert_int_equal(the->warnings, 1);
    expect_logged("connections (http.max_connections)");
    forget();
    http_reply(the->kept[0], 200, NULL, "ok", 2);
    expect(fd, "\r\n\r\nok");
    close(fd);
    close(fd2);
}

/* Of four, the last has to go: the first has asked again since, the second has sent what nobody has read
 * yet, and the third waits for its answer. */
static void test_the_oldest_idle_connection_gives_way(void **state)
{
    int fds[4], late;

    (void)state;
    the->config.connections_max = 4;
    restart();
    for (int i = 0; i < 4; i++) {
        fds[i] = client_new();
        client_send(fds[i], GET("/"));
        expect(fds[i], "\r\n\r\nok");
        forget();
    }
    pass_time(SECOND);
    client_send(fds[2], GET("/later"));
    await(the->kept_count == 1);
    client_send(fds[0], GET("/"));
    expect(fds[0], "\r\n\r\nok");
    forget();
    client_send(fds[1], GET("/"));
    late = client_new();
    expect_end(fds[3]);
    assert_int_equal(the->received_len, 0);
    client_send(late, GET("/"));
    expect(late, "\r\n\r\nok");
    forget();
    expect(fds[1], "\r\n\r\nok");
    forget();
    client_send(fds[0], GET("/"));
    expect(fds[0], "\r\n\r\nok");
    http_reply(the->kept[0], 200, NULL, "late", 4);
    expect(fds[2], "\r\n\r\nlate");
    assert_int_equal(http_server_stats(the->server)->refused, 0);
    for (int i = 0; i < 4; i++)
        close(fds[i]);
    close(late);
}

static void ask(int fd)
{
    forget();
    client_send(fd, GET("/"));
    expect(fd, "\r\n\r\nok");
}

static int idle_client_from(const char *address)
{
    int fd = client_from(address);

    ask(fd);
    pass_time(SECOND / 100);
    return fd;
}

/* The proxy becomes the largest client, and has sent nothing yet when its next connection comes. */
static void test_idle_hosts_give_way_to_a_proxy(void **state)
{
    enum { MAX = 16, PROXIED = 12 };
    int hosts[MAX], proxied[PROXIED];
    char address[32];

    (void)state;
    the->config.connections_max = MAX;
    restart();
    for (int i = 0; i < MAX; i++) {
        (void)snprintf(address, sizeof(address), "192.0.2.%d:1", 1 + i);
        hosts[i] = idle_client_from(address);
    }
    pass_time(SECOND);
    for (int i = 0; i < PROXIED; i++) {
        proxied[i] = client_from("192.0.2.100:1");
        turn();
    }
    for (int i = 0; i < PROXIED; i++) {
        ask(proxied[i]);
        expect_end(hosts[i]);
    }
    for (int i = PROXIED; i < MAX; i++)
        ask(hosts[i]);
    for (int i = 0; i < MAX; i++)
        close(hosts[i]);
    for (int i = 0; i < PROXIED; i++)
        close(proxied[i]);
}

/* The service's connections are the only idle ones, but their requests are on the way. */
static void test_a_service_connects_beside_hosts_that_watch(void **state)
{
    enum { MAX = 16, SERVICE = 3 };
    int watching[MAX], service[SERVICE];

    (void)state;
    the->config.connections_max = MAX;
    the->config.spare_descriptors = SERVICE;
    restart();
    for (unsigned i = 0; i < MAX; i++) {
        watching[i] = client_from(i % 2 == 0 ? "192.0.2.1:1" : "192.0.2.2:1");
        client_send(watching[i], GET("/later"));
        await(the->kept_count == i + 1);
        assert_true(http_request_park(the->kept[i]));
    }
    for (int i = 0; i < SERVICE; i++) {
        service[i] = client_from("192.0.2.100:1");
        turn();
    }
    for (int i = 0; i < SERVICE; i++)
        ask(service[i]);
    for (int i = 0; i < SERVICE; i++)
        close(service[i]);
    for (int i = 0; i < MAX; i++)
        close(watching[i]);
}

static void test_a_leak_of_idle_connections_ends_only_its_own(void **state)
{
    enum { MAX = 16, LEAKED = 2 * MAX };
    int other, leaked[LEAKED];

    (void)state;
    the->config.connections_max = MAX;
    restart();
    other = idle_client_from("192.0.2.1:1");
    for (int i = 0; i < LEAKED; i++)
        leaked[i] = idle_client_from("192.0.2.2:1");
    expect_end(leaked[0]);
    ask(other);
    close(other);
    for (int i = 0; i < LEAKED; i++)
        close(leaked[i]);
}

static uint32_t most_open;

static int wrap_and_count(void *ctx, struct event_base *base, evutil_socket_t fd,
                          struct bufferevent **bev_out, struct dkv_error *err)
{
    uint32_t open = http_server_stats(the->server)->connections;

    most_open = open > most_open ? open : most_open;
    return http_transport_plain.wrap(ctx, base, fd, bev_out, err);
}

/* All come at once, and room is made for one after another: each open one costs a descriptor. */
static void test_a_crowd_of_idle_connections_keeps_nobody_out(void **state)
{
    enum { MAX = 4, MORE = 40 };
    struct dkv_error err = {0};
    int fds[MAX + MORE], fd;

    (void)state;
    the->config.connections_max = MAX;
    the->config.transport.wrap = wrap_and_count;
    most_open = 0;
    restart();
    assert_int_equal(http_server_listen(the->server, "127.0.0.1:0", &err), DKV_OK);
    for (int i = 0; i < MAX + MORE; i++)
        fds[i] = client_connect();
    await(http_server_stats(the->server)->accepted == MAX + MORE);
    assert_int_equal(most_open, MAX); /* before the new one is counted */
    fd = client_connect();
    client_send(fd, GET("/"));
    expect(fd, "\r\n\r\nok");
    assert_int_equal(http_server_stats(the->server)->refused, 0);
    for (int i = 0; i < MAX + MORE; i++)
        close(fds[i]);
    close(fd);
}

static int probe(const char *address, struct dkv_error *err)
{
    struct address_sockets sockets;
    int status = address_listen(address, false, &sockets, err);

    address_sockets_close(&sockets);
    return status;
}

/* The server can also listen on an address that the machine lacks. */
static bool has_ipv6_loopback(void)
{
    const struct sockaddr_in6 address = {.sin6_family = AF_INET6, .sin6_addr = in6addr_loopback};
    int fd = socket(AF_INET6, SOCK_STREAM, 0);
    bool is_bound = fd >= 0 && bind(fd, (const struct sockaddr *)&address, sizeof(address)) == 0;

    if (fd >= 0)
        close(fd);
    return is_bound;
}

static void test_it_listens_on_ipv4_and_ipv6(void **state)
{
    static const char *const addresses[] = {"127.0.0.1:0", "localhost:0", "[::1]:0"};

    (void)state;
    for (size_t i = 0; i < (has_ipv6_loopback() ? 3U : 2U); i++) {
        struct dkv_error err = {0};
        int fd;

        assert_int_equal(http_server_listen(the->server, addresses[i], &err), DKV_OK);
        forget();
        fd = client_connect();
        client_send(fd, GET("/"));
        expect(fd, "\r\n\r\nok");
        close(fd);
    }
}

static void test_an_address_in_use_is_told_with_its_owner(void **state)
{
    struct dkv_error err = {0};
    char address[80], pid[32];

    (void)state;
    assert_int_equal(http_server_listen(the->server, "127.0.0.1:0", &err), DKV_OK);
    snprintf(address, sizeof(address), "%s", server_address());
    assert_int_equal(http_server_listen(the->server, address, &err), DKV_EUNAVAIL);
    assert_non_null(strstr(err.text, address));
    assert_non_null(strstr(err.text, "in use"));
    snprintf(pid, sizeof(pid), "process %d ", (int)getpid());
    assert_non_null(strstr(err.text, pid));

    /* Sharing is for one process's servers; another process is found out by the probe. */
    the->config.reuse_port = true;
    restart();
    assert_int_equal(probe(address, &err), DKV_OK);
    assert_int_equal(http_server_listen(the->server, address, &err), DKV_OK);
    assert_int_equal(http_server_listen(the->server, address, &err), DKV_OK);
    assert_int_equal(probe(address, &err), DKV_EUNAVAIL);
}

static void test_nonsense_is_no_address(void **state)
{
    static const char *const bad[] = {"",           ":8500",  "127.0.0.1",
                                      "127.0.0.1:", "[::1:1", "127.0.0.1:http"};
    struct dkv_error err = {0};

    (void)state;
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
        assert_int_equal(http_server_listen(the->server, bad[i], &err), DKV_EINVAL);
}

static void test_one_address_has_so_many_connections_but_loopback_has_more(void **state)
{
    struct dkv_error err = {0};
    int fd, fd2;

    (void)state;
    the->config.connections_per_ip_max = 1;
    restart();
    assert_int_equal(http_server_listen(the->server, "127.0.0.1:0", &err), DKV_OK);
    fd = client_connect();
    fd2 = client_connect();
    await(http_server_stats(the->server)->accepted == 2);
    close(fd);
    close(fd2);
    await(http_server_stats(the->server)->connections == 0);
    fd = client_from("192.0.2.1:1");
    client_send(fd, GET("/later"));
    await(the->kept_count == 1);
    fd2 = client_from("192.0.2.1:1");
    expect(fd2, "HTTP/1.1 503 ");
    expect_logged("(http.max_connections_per_ip)");
    close(fd2);
    forget();
    http_reply(the->kept[0], 200, NULL, "ok", 2);
    expect(fd, "\r\n\r\nok");
    fd2 = client_from("192.0.2.1:1");
    expect_end(fd); /* idle, it gives way to another of its address */
    expect_logged("a new connection takes its place");
    close(fd);
    fd = fd2;
    close(fd);
    await(http_server_stats(the->server)->connections == 0);
    forget();
    fd = client_from("192.0.2.1:1");
    client_send(fd, GET("/"));
    expect(fd, "\r\n\r\nok");
    close(fd);
}

static void test_without_descriptors_clients_are_refused_and_the_loop_rests(void **state)
{
    struct rlimit limit, low;
    struct dkv_error err = {0};
    int fd, fd2, highest;

    (void)state;
    assert_int_equal(http_server_listen(the->server, "127.0.0.1:0", &err), DKV_OK);
    fd = client_connect();
    fd2 = client_connect();
    highest = dup(fd2);
    close(highest);
    getrlimit(RLIMIT_NOFILE, &limit);
    low = (struct rlimit){.rlim_cur = (rlim_t)highest, .rlim_max = limit.rlim_max};
    setrlimit(RLIMIT_NOFILE, &low);
    await(http_server_stats(the->server)->refused == 1);
    assert_int_equal(the->warnings, 1);
    assert_false(the->server->is_accepting);
    expect(fd, "HTTP/1.1 503 ");
    /* The second one waits in the backlog: nothing is active until the next sweep. */
    turn();
    assert_int_equal(http_server_stats(the->server)->refused, 1);
    setrlimit(RLIMIT_NOFILE, &limit);
    assert_true(http__server_sweep(the->server));
    forget();
    client_send(fd2, GET("/"));
    expect(fd2, "\r\n\r\nok");
    close(fd);
    close(fd2);
}

#define RUN(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        RUN(test_too_many_requests_in_flight_are_429),
        RUN(test_a_request_waits_for_its_turn_and_a_small_client_passes),
        RUN(test_small_clients_take_the_places_of_the_largest),
        RUN(test_a_probe_passes_a_leak_on_its_own_address),
        RUN(test_urgent_requests_are_taken_when_too_many_are_in_flight),
        RUN(test_too_many_bytes_in_flight_are_429),
        RUN(test_too_many_connections_are_refused),
        RUN(test_the_oldest_idle_connection_gives_way),
        RUN(test_idle_hosts_give_way_to_a_proxy),
        RUN(test_a_service_connects_beside_hosts_that_watch),
        RUN(test_a_leak_of_idle_connections_ends_only_its_own),
        RUN(test_a_crowd_of_idle_connections_keeps_nobody_out),
        RUN(test_it_listens_on_ipv4_and_ipv6),
        RUN(test_an_address_in_use_is_told_with_its_owner),
        RUN(test_nonsense_is_no_address),
        RUN(test_one_address_has_so_many_connections_but_loopback_has_more),
        RUN(test_without_descriptors_clients_are_refused_and_the_loop_rests),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
