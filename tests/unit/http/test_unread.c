/* Clients that do not read what they asked for, and clients that send far ahead. */
#include "fixture.h"

#include <event2/bufferevent.h>

#define GET(path) "GET " path " HTTP/1.1\r\nHost: a\r\n\r\n"

static void test_a_client_that_does_not_read_is_closed(void **state)
{
    size_t len = 4u << 20;
    char *big = xcalloc(1, len);
    int fd = client_new();

    (void)state;
    client_send(fd, GET("/later") GET("/later") GET("/"));
    await(the->kept_count == 2);
    http_reply(the->kept[0], 200, NULL, big, len);
    http_reply(the->kept[1], 200, NULL, big, len);
    turn();
    pass_time(9 * SECOND);
    assert_int_equal(http_server_stats(the->server)->connections, 1);
    pass_time(2 * SECOND);
    await(http_server_stats(the->server)->connections == 0);
    free(big);
    close(fd);
}

/* A turn of the loop ends however much one client has sent ahead (with a high watermark, libevent
 * would call back for ever), and all of it is answered in the end. */
static void test_a_client_that_sends_far_ahead_does_not_keep_the_loop(void **state)
{
    enum { AHEAD = 4000 };
    int fd = client_new(), other = client_new();
    size_t sent = 0, len = AHEAD * (sizeof(GET("/later")) - 1);
    char *requests = xcalloc(1, len + 1);
    unsigned answered = 0;

    (void)state;
    for (int i = 0; i < AHEAD; i++)
        memcpy(requests + (size_t)i * (sizeof(GET("/later")) - 1), GET("/later"),
               sizeof(GET("/later")) - 1);
    for (int i = 0; i < 50; i++) {
        ssize_t n = write(fd, requests + sent, len - sent);

        sent += n > 0 ? (size_t)n : 0;
        turn();
    }
    assert_true(sent > HTTP_INPUT_MAX);
    client_send(other, GET("/"));
    expect(other, "HTTP/1.1 200 OK\r\n");
    while (answered < AHEAD) {
        ssize_t n = sent < len ? write(fd, requests + sent, len - sent) : 0;
        char drop[4096];

        sent += n > 0 ? (size_t)n : 0;
        for (unsigned i = 0; i < the->kept_count; i++, answered++)
            http_reply(the->kept[i], 204, NULL, NULL, 0);
        the->kept_count = 0;
        while (read(fd, drop, sizeof(drop)) > 0)
            ;
        turn();
    }
    free(requests);
    close(fd);
    close(other);
}

static void test_answers_that_nobody_reads_have_a_limit(void **state)
{
    size_t len = 1u << 20;
    char *big = xcalloc(1, len);
    int fd[4], reader;

    (void)state;
    the->config.in_flight_bytes_max = 3u << 20;
    restart();
    for (int i = 0; i < 4; i++) {
        fd[i] = client_new();
        client_send(fd[i], GET("/later"));
        await(the->kept_count == (unsigned)i + 1);
        http_reply(the->kept[i], 200, NULL, big, len);
        turn();
    }
    assert_true(the->server->answers.used <= 3u << 20);
    assert_int_equal(http_server_stats(the->server)->shed, 1);
    expect(fd[3], "HTTP/1.1 429 ");
    expect(fd[3], "(http.max_bytes_in_flight)");
    expect_logged("responses (");
    for (int i = 0; i < 4; i++)
        close(fd[i]);
    await(the->server->answers.used == 0);
    reader = client_new();
    client_send(reader, GET("/later"));
    await(the->kept_count == 5);
    forget();
    http_reply(the->kept[4], 200, NULL, big, 3000);
    expect(reader, "HTTP/1.1 200 OK\r\n");
    close(reader);
    free(big);
}

static void test_pipelined_answers_wait_for_memory(void **state)
{
    size_t len = 1u << 20;
    char *big = xcalloc(1, len);
    int fd;

    (void)state;
    the->config.in_flight_bytes_max = len;
    restart();
    fd = client_new();
    client_send(fd, GET("/later") GET("/later") GET("/later") "GET /");
    await(the->kept_count == 3);
    for (unsigned i = 0; i < 3; i++)
        http_reply(the->kept[i], 200, NULL, big, len);
    assert_int_equal(http_server_stats(the->server)->shed, 0);
    await(read(fd, big, len) < 0 && the->kept_count == 4);
    assert_ptr_equal(the->kept[3], the->kept[1]);
    http_reply(the->kept[3], 200, NULL, big, len);
    close(fd);
    await(http_server_stats(the->server)->connections == 0);
    assert_true(list_is_empty(&the->server->orphans));
    free(big);
}

static void test_an_answer_does_not_wait_for_those_behind_it(void **state)
{
    size_t len = 1u << 20;
    char *big = xcalloc(1, len);
    int fd;

    (void)state;
    the->config.in_flight_bytes_max = len;
    restart();
    fd = client_new();
    client_send(fd, GET("/later") GET("/later"));
    await(the->kept_count == 2);
    http_reply(the->kept[1], 200, NULL, big, len);
    http_reply(the->kept[0], 200, NULL, big, len);
    await(the->kept_count == 3 || http_server_stats(the->server)->shed > 0);
    assert_int_equal(the->kept_count, 3);
    http_reply(the->kept[2], 200, NULL, big, len);
    close(fd);
    free(big);
}

static void test_the_longest_answer_passes_beside_a_slow_stream(void **state)
{
    size_t len = 3u << 20;
    char *big = xcalloc(1, len);
    int fd[2];

    (void)state;
    the->config.in_flight_bytes_max = len;
    restart();
    for (unsigned i = 0; i < 2; i++) {
        fd[i] = client_new();
        client_send(fd[i], GET("/later"));
        await(the->kept_count == i + 1);
    }
    http_reply_start(the->kept[0], 200, NULL);
    assert_int_equal(http_reply_chunk(the->kept[0], big, len / 3), DKV_PENDING);
    await(the->server->answers.used > 0);
    http_reply(the->kept[1], 200, NULL, big, len);
    await(the->server->answers.used > len);
    http_reply_end(the->kept[0]);
    close(fd[0]);
    close(fd[1]);
    await(the->server->long_bytes == 0);
    free(big);
}

static void test_nothing_more_is_taken_from_a_client_that_does_not_read(void **state)
{
    size_t len = 2u << 20, left = len;
    char *big = xcalloc(1, len);
    int fd = client_new();

    (void)state;
    client_send(fd, GET("/later"));
    await(the->kept_count == 1);
    http_reply(the->kept[0], 200, NULL, big, len);
    turn();
    client_send(fd, GET("/"));
    for (int i = 0; i < 10; i++)
        turn();
    assert_int_equal(the->handled, 1);
    while (left > 1000) {
        ssize_t got = read(fd, big, left);

        if (got > 0)
            left -= (size_t)got < left ? (size_t)got : left;
        turn();
    }
    await(the->handled == 2);
    free(big);
    close(fd);
}

/* What the server keeps for its clients, looked at and not counted. */
static size_t kept_for_clients(void)
{
    size_t sum = 0;

    for (struct list *node = the->server->open.next; node != &the->server->open;
         node = node->next) {
        struct http_conn *conn = container_of(node, struct http_conn, link);

        sum += evbuffer_get_length(bufferevent_get_input(conn->bev)) +
               evbuffer_get_length(bufferevent_get_output(conn->bev));
    }
    return sum;
}

static void test_many_short_answers_that_nobody_reads_have_the_same_limit(void **state)
{
    enum { CLIENTS = 16, REQUESTS = 4000, LIMIT = 1 << 20 };
    static char requests[REQUESTS * (sizeof(GET("/kilobyte")) - 1) + 1];
    size_t len = sizeof(requests) - 1, sent[CLIENTS] = {0}, most = 0;
    int fd[CLIENTS];
    char drop[4096];

    (void)state;
    the->config.in_flight_bytes_max = LIMIT;
    restart();
    for (int i = 0; i < REQUESTS; i++)
        memcpy(requests + (size_t)i * (sizeof(GET("/kilobyte")) - 1), GET("/kilobyte"),
               sizeof(GET("/kilobyte")) - 1);
    for (int i = 0; i < CLIENTS; i++)
        fd[i] = client_new();
    for (int round = 0; round < 200; round++) {
        for (int i = 0; i < CLIENTS; i++) {
            ssize_t n = write(fd[i], requests + sent[i], len - sent[i]);

            sent[i] += n > 0 ? (size_t)n : 0;
        }
        turn();
        most = kept_for_clients() > most ? kept_for_clients() : most;
    }
    assert_true(most > LIMIT / 2);
    assert_true(most < LIMIT + LIMIT / 4);
    /* Whoever reads gets on, and in the end all have everything. */
    while (the->handled < CLIENTS * REQUESTS || kept_for_clients() > 0) {
        for (int i = 0; i < CLIENTS; i++) {
            ssize_t n = sent[i] < len ? write(fd[i], requests + sent[i], len - sent[i]) : 0;

            sent[i] += n > 0 ? (size_t)n : 0;
            while (read(fd[i], drop, sizeof(drop)) > 0)
                ;
        }
        turn();
    }
    for (int i = 0; i < CLIENTS; i++)
        close(fd[i]);
}

/* The sanitizers see it: libevent lets go of what it holds only when the server is gone. */
static void test_a_server_ends_before_its_answers_are_read(void **state)
{
    size_t len = 1u << 20;
    char *big = xcalloc(1, len);
    int fd = client_new();

    (void)state;
    client_send(fd, GET("/later") GET("/later"));
    await(the->kept_count == 2);
    http_reply(the->kept[0], 200, NULL, big, len);
    http_reply(the->kept[1], 200, NULL, big, len);
    turn();
    http_server_free(&the->server);
    turn();
    free(big);
    close(fd);
}

static void test_the_last_answers_of_a_server_are_written(void **state)
{
    int fd = client_new();

    (void)state;
    client_send(fd, GET("/later") GET("/"));
    await(the->kept_count == 1);
    http_reply(the->kept[0], 503, NULL, "the end", 7);
    http_server_free(&the->server);
    expect(fd, "\r\n\r\nthe end");
    expect(fd, "\r\n\r\nok");
    expect_end(fd);
    close(fd);
}

#define RUN(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        RUN(test_a_client_that_does_not_read_is_closed),
        RUN(test_a_client_that_sends_far_ahead_does_not_keep_the_loop),
        RUN(test_answers_that_nobody_reads_have_a_limit),
        RUN(test_pipelined_answers_wait_for_memory),
        RUN(test_an_answer_does_not_wait_for_those_behind_it),
        RUN(test_the_longest_answer_passes_beside_a_slow_stream),
        RUN(test_nothing_more_is_taken_from_a_client_that_does_not_read),
        RUN(test_many_short_answers_that_nobody_reads_have_the_same_limit),
        RUN(test_a_server_ends_before_its_answers_are_read),
        RUN(test_the_last_answers_of_a_server_are_written),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
