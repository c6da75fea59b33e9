/* A link on a bad line.  Filters on the listener's sockets drop packets as a firewall would. */
#include "net_fixture.h"

#include <errno.h>
#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/listener.h>
#include <linux/filter.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <sys/ioctl.h>

#include "env_test.h"
#include "net/inbound_private.h"
#include "net/link_private.h"

enum { DEADLINE_MS = 120000, VALUE_BYTES = 1 << 20 };

#define RUN_UNTIL(condition_)                                                                      \
    for (link_flush(to_peer); !(condition_); link_flush(to_peer))                                  \
    assert_true(turn())

static struct env_test env;
static struct link *to_peer;
static unsigned losses;

static void on_lost(void *ctx, uint64_t peer_id)
{
    (void)ctx;
    (void)peer_id;
    losses++;
}

static int open_link(void **state)
{
    static const struct net_hello hello = {.from = 1, .name = "n1"};
    char address[32];

    setup(state);
    env_test_init(&env, NULL, 1);
    losses = 0;
    (void)snprintf(address, sizeof(address), "127.0.0.1:%u", inbound_port(the->inbound));
    to_peer = link_new(&(struct link_config){.env = &env.env,
                                             .base = the->base,
                                             .transport = &the->transport,
                                             .hello = &hello,
                                             .peer_id = 2,
                                             .peer_name = "n2",
                                             .address = address,
                                             .queue_bytes_max = 16 << 20,
                                             .connect_timeout_us = UINT64_C(1000) * DEADLINE_MS,
                                             .redial_us = 100000,
                                             .lost = on_lost});
    start_clock(DEADLINE_MS);
    return 0;
}

static int close_link(void **state)
{
    link_free(&to_peer);
    return teardown(state);
}

/* Accepted sockets inherit its options. */
static int listener(void)
{
    return evconnlistener_get_fd(the->inbound->listeners[0]);
}

static void pass_between(int fd, uint16_t field, uint32_t least, uint32_t most)
{
    struct sock_filter code[] = {BPF_STMT(BPF_LD | field, 0),
                                 BPF_JUMP(BPF_JMP | BPF_JGE, least, 0, 2),
                                 BPF_JUMP(BPF_JMP | BPF_JGT, most, 1, 0),
                                 BPF_STMT(BPF_RET, UINT32_MAX), BPF_STMT(BPF_RET, 0)};
    struct sock_fprog program = {.len = sizeof(code) / sizeof(code[0]), .filter = code};
    int result = setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof(program));

    /* Some kernels let only a privileged user filter a TCP socket. */
    if (result != 0 && errno == EPERM)
        skip();
    assert_int_equal(result, 0);
}

static void drop_packets_above(int fd, uint32_t bytes)
{
    pass_between(fd, BPF_LEN, 0, bytes);
}

static void send_frame(char letter, size_t len, bool is_urgent)
{
    static uint8_t bytes[VALUE_BYTES];

    bytes[2] = (uint8_t)letter;
    frame_add(link_output(to_peer, len, is_urgent), FRAME_RAFT,
              &(struct buf){.data = bytes, .len = len});
}

static void test_a_burst_follows_the_rate_of_the_line(void **state)
{
    static const struct {
        struct tcp_state tcp;
        size_t bytes;
    } lines[] = {{{.rtt_us = 500000, .window_bytes = 16000}, 4200},
                 {{.rtt_us = 100000, .window_bytes = 100000}, 25000},
                 {{.rtt_us = 250000, .window_bytes = 3000000}, 128 << 10},
                 {{.rtt_us = 30, .window_bytes = 320000}, 128 << 10},
                 {{.rtt_us = 0}, 128 << 10}};

    (void)state;
    for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++)
        assert_int_equal(link__burst_bytes(&lines[i].tcp), lines[i].bytes);
}

static void test_little_precedes_an_urgent_frame_on_a_thin_line(void **state)
{
    int in_kernel = 0;

    (void)state;
    assert_int_equal(setsockopt(listener(), IPPROTO_TCP, TCP_MAXSEG, &(int){500}, sizeof(int)), 0);
    RUN_UNTIL(link_is_ready(to_peer));
    drop_packets_above(bufferevent_getfd(the->accepted), 0);
    send_frame('a', VALUE_BYTES, false);
    RUN_UNTIL(to_peer->pacing.is_blocked || to_peer->keepalive.silent_us > 0);
    assert_int_equal(ioctl(bufferevent_getfd(to_peer->bev), TIOCOUTQ, &in_kernel), 0);
    assert_in_range((size_t)in_kernel + evbuffer_get_length(bufferevent_get_output(to_peer->bev)),
                    1, 40000);
    send_frame('H', 20, true);
    drop_packets_above(bufferevent_getfd(the->accepted), UINT32_MAX);
    RUN_UNTIL(strlen(the->received) == 2);
    assert_string_equal(the->received, "Ha");
}

static void test_parts_of_a_frame_are_contact_and_pings_are_not(void **state)
{
    (void)state;
    RUN_UNTIL(to_peer->keepalive.is_supported);
    assert_int_equal(the->contacts, 0);
    send_frame('a', VALUE_BYTES, false);
    RUN_UNTIL(the->contacts > 0);
    assert_string_equal(the->received, "");
}

/* It is like a proxy that hangs: TCP still acknowledges everything. */
static void test_an_idle_connection_that_goes_silent_is_replaced(void **state)
{
    (void)state;
    RUN_UNTIL(to_peer->keepalive.is_supported);
    assert_int_equal(bufferevent_disable(the->accepted, EV_READ), 0);
    RUN_UNTIL(losses == 1);
    assert_int_equal(to_peer->segment_bytes, 0);
    send_frame('a', 20, false);
    RUN_UNTIL(the->received[0] == 'a');
}

static void test_a_paused_peer_keeps_its_connection(void **state)
{
    (void)state;
    RUN_UNTIL(to_peer->keepalive.is_supported);
    assert_int_equal(bufferevent_disable(the->accepted, EV_READ), 0);
    assert_int_equal(evconnlistener_disable(the->inbound->listeners[0]), 0);
    send_frame('a', VALUE_BYTES, false);
    RUN_UNTIL(to_peer->keepalive.standby != NULL &&
              to_peer->keepalive.standby->state == LINK_GREETING);
    assert_int_equal(bufferevent_enable(the->accepted, EV_READ), 0);
    assert_int_equal(evconnlistener_enable(the->inbound->listeners[0]), 0);
    RUN_UNTIL(to_peer->keepalive.standby == NULL && the->received[0] == 'a');
    assert_int_equal(losses, 0);
}

static void test_packets_shrink_where_large_ones_vanish(void **state)
{
    (void)state;
    drop_packets_above(listener(), 1300);
    RUN_UNTIL(to_peer->keepalive.is_supported);
    while (the->received[0] == '\0') {
        unsigned before = losses;

        send_frame('a', 1400, false);
        RUN_UNTIL(losses > before || the->received[0] == 'a');
    }
    assert_in_range(to_peer->segment_bytes, 536, 1200);
}

/* Only the SYN that the kernel repeats after a second is answered. */
static void test_a_dial_may_take_longer_than_the_time_between_dials(void **state)
{
    struct sockaddr_in first = {0};
    socklen_t len = sizeof(first);

    (void)state;
    drop_packets_above(listener(), 0);
    RUN_UNTIL(to_peer->bev != NULL);
    assert_int_equal(getsockname(bufferevent_getfd(to_peer->bev), (struct sockaddr *)&first, &len),
                     0);
    RUN_UNTIL(the->wrapped > 1);
    pass_between(listener(), BPF_H | BPF_ABS, ntohs(first.sin_port), ntohs(first.sin_port));
    RUN_UNTIL(link_is_ready(to_peer));
    assert_null(to_peer->first_dial);
}

#define LINK_TEST(test_) cmocka_unit_test_setup_teardown(test_, open_link, close_link)

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_burst_follows_the_rate_of_the_line),
        LINK_TEST(test_little_precedes_an_urgent_frame_on_a_thin_line),
        LINK_TEST(test_parts_of_a_frame_are_contact_and_pings_are_not),
        LINK_TEST(test_an_idle_connection_that_goes_silent_is_replaced),
        LINK_TEST(test_a_paused_peer_keeps_its_connection),
        LINK_TEST(test_packets_shrink_where_large_ones_vanish),
        LINK_TEST(test_a_dial_may_take_longer_than_the_time_between_dials),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
