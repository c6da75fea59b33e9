#include "net_fixture.h"

#include <stdio.h>

#include "env_test.h"
#include "net/links.h"
#include "replica/wire.h"

enum { ENTRY_MAX = 8 << 20 };

static struct env_test env;
static bool is_ready;

static void on_ready(void *ctx, uint64_t peer_id)
{
    (void)ctx;
    (void)peer_id;
    is_ready = true;
}

static void ignore_note(void *ctx, const char *text)
{
    (void)ctx;
    (void)text;
}

static struct links *connect_all(void)
{
    struct links_config config = {.env = &env.env,
                                  .base = the->base,
                                  .transport = &the->transport,
                                  .hello = {.name = "n1"},
                                  .listen_address = "127.0.0.1:0",
                                  .queue_bytes_max = 16 << 20,
                                  .connect_timeout_us = 120 * 1000 * 1000,
                                  .members_count = 2,
                                  .ready = on_ready,
                                  .note = ignore_note};
    struct links *links = NULL;
    char address[32];

    env_test_init(&env, NULL, 1);
    is_ready = false;
    snprintf(address, sizeof(address), "127.0.0.1:%u", inbound_port(the->inbound));
    assert_int_equal(links_open(&config, &links, NULL), DKV_OK);
    links_add(links, 2, "n2", address, NULL);
    start_clock(120000);
    while (!is_ready && turn())
        ;
    assert_true(is_ready);
    return links;
}

static const struct raft_entry *entry(void *ctx, const struct raft_message *m, uint32_t i)
{
    (void)m;
    (void)i;
    return ctx;
}

/* The letter is what arrives in the->received. */
static void send_append(struct links *links, char letter, uint32_t len)
{
    static const uint8_t bytes[ENTRY_MAX];
    struct raft_entry e = {.type = RAFT_ENTRY_DATA, .data = bytes, .len = len};
    struct raft_message m = {.type = RAFT_MSG_APPEND, .term = (raft_term)letter, .count = 1};
    struct buf payload = {0};

    wire_encode(&payload, &m, entry, &e);
    assert_true(links_send(links, 2, FRAME_RAFT, &payload, false));
    buf_fini(&payload);
}

static void send_heartbeat(struct links *links, char letter)
{
    struct raft_message m = {.type = RAFT_MSG_HEARTBEAT, .term = (raft_term)letter};
    struct buf payload = {0};

    wire_encode(&payload, &m, entry, NULL);
    assert_true(links_send(links, 2, FRAME_RAFT, &payload, true));
    buf_fini(&payload);
}

static void receive(struct links *links, const char *letters)
{
    start_clock(120000);
    do
        links_flush(links);
    while (strlen(the->received) < strlen(letters) && turn());
    assert_string_equal(the->received, letters);
}

static void test_a_heartbeat_overtakes_a_long_append_that_is_on_its_way(void **state)
{
    struct links *links = connect_all();

    (void)state;
    send_append(links, 'a', ENTRY_MAX);
    send_append(links, 'b', 10);
    links_flush(links);
    send_heartbeat(links, 'H');
    receive(links, "Hab");
    links_close(&links);
}

static void test_appends_keep_their_order_whatever_their_length(void **state)
{
    static const uint32_t lengths[] = {10, 1 << 20, 0, 100 << 10, 1 << 16, 200 << 10, 1, 70 << 10};
    struct links *links = connect_all();

    (void)state;
    for (int i = 0; i < 24; i++) {
        send_append(links, (char)('a' + i), lengths[i % 8]);
        if (i % 5 == 0)
            links_flush(links);
        if (i % 7 == 0)
            turn();
    }
    receive(links, "abcdefghijklmnopqrstuvwx");
    links_close(&links);
}

static void test_who_left_is_forgotten(void **state)
{
    struct links *links = connect_all();

    (void)state;
    links_add(links, 3, "n3", "127.0.0.1:9", NULL);
    assert_true(links_peer_at(links, 0) == 2 && links_peer_at(links, 1) == 3);
    links_remove(links, 2);
    assert_int_equal(links_peer_at(links, 0), 3);
    assert_int_equal(links_peer_at(links, 1), 0);
    links_flush(links);
    links_close(&links);
}

static void test_why_peers_are_lost_is_told_without_addresses(void **state)
{
    struct links *links = connect_all();
    char lost[100] = "", brief[8];

    (void)state;
    links_tell_lost(links, lost, sizeof(lost));
    assert_string_equal(lost, "");
    links_add(links, 3, "n3", "127.0.0.1:1", NULL); /* nobody listens there */
    links_add(links, 4, "n4", "127.0.0.1:1", NULL);
    start_clock(120000);
    do
        links_tell_lost(links, lost, sizeof(lost));
    while (strchr(lost, ';') == NULL && turn());
    assert_string_equal(lost, "n3: failed; n4: failed");
    links_tell_lost(links, brief, sizeof(brief));
    assert_string_equal(brief, "n3: fai");
    links_close(&links);
}

static void expect_cause(struct links *links, unsigned port, const char *expected)
{
    char address[32], lost[100];

    snprintf(address, sizeof(address), "127.0.0.1:%u", port);
    links_add(links, 3, "n3", address, NULL);
    do
        links_tell_lost(links, lost, sizeof(lost));
    while (lost[0] == '\0' && turn());
    assert_string_equal(lost, expected);
    links_remove(links, 3);
}

static void explain_nothing(struct dkv_transport *transport, struct bufferevent *bev,
                            struct dkv_error *why_out)
{
    (void)transport;
    (void)bev;
    (void)why_out;
}

static int fail_silently(struct dkv_transport *transport, struct event_base *base,
                         evutil_socket_t fd, int role, const char *peer_name,
                         struct bufferevent **bev_out, struct dkv_error *err)
{
    (void)transport;
    (void)base;
    (void)fd;
    (void)role;
    (void)peer_name;
    (void)bev_out;
    (void)err;
    return DKV_EPERM;
}

static void test_a_lost_peer_has_a_cause_even_if_none_was_given(void **state)
{
    static struct dkv_transport_ops ops;
    struct links *links = connect_all();

    (void)state;
    the->verdict = NET_LATER;
    expect_cause(links, inbound_port(the->inbound), "n3: it is starting, or asks to join");
    ops = *the->transport.ops;
    the->transport.ops = &ops;
    ops.explain = explain_nothing;
    expect_cause(links, 1, "n3: failed");
    ops.wrap = fail_silently;
    expect_cause(links, 1, "n3: permission denied");
    links_close(&links);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_a_heartbeat_overtakes_a_long_append_that_is_on_its_way,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(test_appends_keep_their_order_whatever_their_length, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_who_left_is_forgotten, setup, teardown),
        cmocka_unit_test_setup_teardown(test_why_peers_are_lost_is_told_without_addresses, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_a_lost_peer_has_a_cause_even_if_none_was_given, setup,
                                        teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
