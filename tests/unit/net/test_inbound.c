#include "net_fixture.h"

#include <arpa/inet.h>
#include <event2/buffer.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/codec.h"
#include "net/inbound_private.h"

static unsigned warnings; /* of libevent */

static void on_libevent(int severity, const char *text)
{
    (void)severity;
    (void)text;
    warnings++;
}

static int dial(void)
{
    struct sockaddr_in address = {.sin_family = AF_INET,
                                  .sin_port = htons(inbound_port(the->inbound)),
                                  .sin_addr = {htonl(INADDR_LOOPBACK)}};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    assert_int_equal(connect(fd, (struct sockaddr *)&address, sizeof(address)), 0);
    return fd;
}

static void test_without_descriptors_the_loop_rests_and_peers_get_in_later(void **state)
{
    int fd = dial(), next = dup(fd);
    struct rlimit limit, none;

    (void)state;
    close(next);
    event_set_log_callback(on_libevent);
    getrlimit(RLIMIT_NOFILE, &limit);
    none = limit;
    none.rlim_cur = (rlim_t)next; /* the lowest number that is free */
    setrlimit(RLIMIT_NOFILE, &none);
    for (int i = 0; i < 100; i++)
        event_base_loop(the->base, EVLOOP_ONCE | EVLOOP_NONBLOCK);
    setrlimit(RLIMIT_NOFILE, &limit);
    event_set_log_callback(NULL);
    assert_int_equal(the->wrapped, 0);
    assert_int_equal(the->notes, 1);
    assert_int_equal(warnings, 0);
    start_clock(120000);
    while (the->wrapped == 0 && turn())
        ;
    assert_int_equal(the->wrapped, 1);
    close(fd);
}

/* Else whoever connects faster than it is accepted would stop the loop for ever. */
static void test_not_all_are_accepted_at_once(void **state)
{
    enum { PEERS = 60 };
    int fds[PEERS];

    (void)state;
    for (int i = 0; i < PEERS; i++)
        fds[i] = dial();
    event_base_loop(the->base, EVLOOP_ONCE | EVLOOP_NONBLOCK);
    assert_in_range(the->wrapped, 1, PEERS / 2);
    start_clock(120000);
    while (the->wrapped < PEERS && turn())
        ;
    assert_int_equal(the->wrapped, PEERS);
    for (int i = 0; i < PEERS; i++)
        close(fds[i]);
}

static int call_from(uint32_t host)
{
    struct sockaddr_in from = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK + host)}};
    int fds[2];

    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, fds), 0);
    inbound_adopt(the->inbound, fds[1], (struct sockaddr *)&from);
    return fds[0];
}

/* The handshake of a member takes its time, and a stranger can connect faster. */
static void test_a_crowd_from_one_address_pushes_out_nobody_else(void **state)
{
    enum { CROWD = 30 };
    int member = call_from(1), crowd[CROWD];
    char byte;

    (void)state;
    for (int i = 0; i < CROWD; i++)
        crowd[i] = call_from(2);
    event_base_loop(the->base, EVLOOP_NONBLOCK);
    assert_int_equal(read(crowd[0], &byte, 1), 0);
    assert_int_equal(read(member, &byte, 1), -1);
    for (int i = 0; i < CROWD; i++)
        close(crowd[i]);
    close(member);
}

/* A member that was let in. */
static int call_as_member(void)
{
    struct evbuffer *bytes = evbuffer_new();
    struct net_hello hello = {.from = 1, .name = "n1"};
    struct buf payload = {0};
    int fd = dial();

    net_hello_encode(&payload, &hello);
    frame_add(bytes, FRAME_HELLO, &payload);
    assert_true(evbuffer_write(bytes, fd) > 0);
    buf_fini(&payload);
    evbuffer_free(bytes);
    return fd;
}

/* The header of a heartbeat whose length was damaged on the way, and heartbeats behind it. */
static void send_damaged_length(int fd, uint32_t length)
{
    struct evbuffer *bytes = evbuffer_new();
    uint8_t heartbeat[20] = {0}, *header;
    struct buf payload = {.data = heartbeat, .len = sizeof(heartbeat)};

    for (int i = 0; i < 5; i++)
        frame_add(bytes, FRAME_RAFT, &payload);
    header = evbuffer_pullup(bytes, FRAME_HEADER_BYTES);
    put_u32(header + 4, length);
    assert_true(evbuffer_write(bytes, fd) > 0);
    evbuffer_free(bytes);
}

/* Else the node would hear nothing from this member until so many bytes have come, which takes minutes where
 * only heartbeats are sent. */
static void test_a_damaged_length_does_not_silence_a_member(void **state)
{
    static const uint32_t lengths[] = {5 << 20, 1000};

    (void)state;
    for (unsigned i = 0; i < 2; i++) {
        int fd = call_as_member();

        send_damaged_length(fd, lengths[i]);
        start_clock(120000);
        while (the->notes == i && turn()) {
            (void)send(fd, "", 1, 0);
            usleep(20 * 1000);
        }
        assert_int_equal(the->notes, i + 1);
        close(fd);
    }
    assert_non_null(strstr(the->noted, "a frame did not end in time"));
}

static void test_stale_connections_of_a_member_do_not_pile_up(void **state)
{
    enum { CALLS = 20 };
    int fds[CALLS];
    char byte;

    (void)state;
    start_clock(120000);
    for (int i = 0; i < CALLS; i++) {
        fds[i] = call_as_member();
        while (recv(fds[i], &byte, 1, MSG_DONTWAIT) != 1)
            assert_true(turn());
        assert_in_range(the->inbound->count, 1, INBOUND_PER_PEER);
        for (int ticks = 0; ticks < 20; ticks++)
            inbound__on_tick(-1, EV_TIMEOUT, the->inbound);
    }
    for (int i = 0; i < CALLS; i++)
        close(fds[i]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_stale_connections_of_a_member_do_not_pile_up, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(
            test_without_descriptors_the_loop_rests_and_peers_get_in_later, setup, teardown),
        cmocka_unit_test_setup_teardown(test_not_all_are_accepted_at_once, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_crowd_from_one_address_pushes_out_nobody_else, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_a_damaged_length_does_not_silence_a_member, setup,
                                        teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
