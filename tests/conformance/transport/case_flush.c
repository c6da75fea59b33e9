/* flush(): what it promises, and when EV_WRITE is whose. */
#include "jam.h"

#include <poll.h>

enum { BIG = 16 << 20 };

static void need_flush(struct net *net)
{
    struct end end;

    if (net->transport->ops->flush == NULL)
        suite_skip("the transport has no flush()");
    CHECK(end_wrap(&end, net, net->base, -1, DKV_ROLE_PEER_CLIENT) >= DKV_OK);
    if (transport_plugin_bev(end.bev) != end.bev)
        suite_skip("flush() is not called for a filter");
    end_close(&end);
}

/* The server's loop never runs; the client has one of its own. */
static void flush_writes_without_a_turn_of_the_loop(void)
{
    struct net *net = net_of_case();
    struct event_base *other;
    struct end server, client;

    need_flush(net);
    other = event_base_new();
    CHECK(other != NULL);
    pair_open(net, &server, &client, other);
    for (size_t i = 1; i <= 20; i++) {
        end_add(&server, 64);
        CHECK_STATUS(end_flush(&server), DKV_OK);
        CHECK_EQ(end_waiting(&server), 0);
        expect_bytes(&client, other, i * 64);
    }
    end_close(&server);
    end_close(&client);
    event_base_free(other);
}

static void flush_of_nothing_is_ok(void)
{
    struct net *net = net_of_case();
    struct end server, client;

    need_flush(net);
    pair_open(net, &server, &client, net->base);
    CHECK_STATUS(end_flush(&server), DKV_OK);
    CHECK_STATUS(end_flush(&server), DKV_OK);
    end_add(&server, 10);
    expect_bytes(&client, net->base, 10); /* no flush has written yet: the loop still does */
    end_close(&server);
    end_close(&client);
}

static void what_flush_cannot_write_follows_by_itself(void)
{
    struct net *net = net_of_case();
    struct end server, client;

    need_flush(net);
    pair_open(net, &server, &client, net->base);
    end_add(&server, 64);
    CHECK_STATUS(end_flush(&server), DKV_OK);
    (void)bufferevent_disable(client.bev, EV_READ);
    end_add(&server, BIG);
    CHECK_STATUS(end_flush(&server), DKV_PENDING);
    run_for(net->base, 50);
    CHECK(end_waiting(&server) > 0);
    CHECK_STATUS(end_flush(&server), DKV_PENDING);
    (void)bufferevent_enable(client.bev, EV_READ);
    expect_bytes(&client, net->base, 64 + BIG);
    CHECK_EQ(end_waiting(&server), 0);
    end_add(&server, 64);
    CHECK_STATUS(end_flush(&server), DKV_OK);
    expect_bytes(&client, net->base, 128 + BIG);
    end_add(&client, 500);
    expect_bytes(&server, net->base, 500); /* none of this has touched the other direction */
    end_close(&server);
    end_close(&client);
}

static void additions_and_flushes_keep_their_order(void)
{
    struct net *net = net_of_case();
    struct end server, client;
    size_t sum = 0;

    need_flush(net);
    pair_open(net, &server, &client, net->base);
    for (size_t i = 0; i < 400; i++) {
        size_t len = i * 7919 % 60000 + 1;

        end_add(&server, len);
        CHECK(end_flush(&server) >= DKV_OK);
        sum += len;
        if (i % 3 == 0)
            (void)event_base_loop(net->base, EVLOOP_NONBLOCK);
    }
    expect_bytes(&client, net->base, sum);
    end_close(&server);
    end_close(&client);
}

static void an_owner_may_enable_writing_himself(void)
{
    struct net *net = net_of_case();
    struct end server, client;

    need_flush(net);
    pair_open(net, &server, &client, net->base);
    (void)bufferevent_disable(server.bev, EV_WRITE); /* as the HTTP server does before the first */
    end_add(&server, 100);
    CHECK_STATUS(end_flush(&server), DKV_OK);
    end_add(&server, BIG);
    (void)bufferevent_enable(server.bev, EV_WRITE);
    expect_bytes(&client, net->base, 100 + BIG);
    (void)bufferevent_disable(server.bev, EV_WRITE);
    end_add(&server, 100);
    CHECK_STATUS(end_flush(&server), DKV_OK);
    expect_bytes(&client, net->base, 200 + BIG);
    end_close(&server);
    end_close(&client);
}

static void flush_before_the_connect_waits(void)
{
    struct net *net = net_of_case();
    struct jam jam;
    struct end client, server;
    int fd;

    need_flush(net);
    jam_open(&jam);
    (void)end_wrap(&client, net, net->base, -1, DKV_ROLE_PEER_CLIENT);
    end_add(&client, 1000);
    CHECK_STATUS(end_flush(&client), DKV_PENDING);
    end_connect(&client, &jam.address);
    CHECK_STATUS(end_flush(&client), DKV_PENDING);
    run_for(net->base, 20);
    CHECK_EQ(client.connected + client.failed, 0);
    jam_clear(&jam);
    fd = accept_one(jam.listener);
    (void)end_wrap(&server, net, net->base, fd, DKV_ROLE_PEER_SERVER);
    (void)bufferevent_enable(server.bev, EV_READ);
    CHECK(wait_until(net->base, has_connected, &client));
    expect_bytes(&server, net->base, 1000);
    end_close(&client);
    end_close(&server);
    jam_close(&jam);
}

/* The refusal is there before the loop has seen it; writing would take the socket's error away. */
static void flush_does_not_hide_that_a_connect_failed(void)
{
    struct net *net = net_of_case();
    struct jam jam;
    struct end client;
    struct pollfd look = {.events = POLLOUT};

    need_flush(net);
    jam_open(&jam);
    (void)end_wrap(&client, net, net->base, -1, DKV_ROLE_PEER_CLIENT);
    end_add(&client, 1000);
    end_connect(&client, &jam.address);
    jam_close(&jam);
    look.fd = bufferevent_getfd(client.bev);
    CHECK_INT(poll(&look, 1, PATIENCE_MS), 1);
    CHECK(end_flush(&client) != DKV_OK);
    CHECK(wait_until(net->base, has_failed, &client));
    CHECK_EQ(client.connected, 0);
    end_close(&client);
}

static void flush_after_a_reset_is_told_by_the_loop(void)
{
    struct net *net = net_of_case();
    struct end server, client;

    need_flush(net);
    pair_open(net, &server, &client, net->base);
    (void)bufferevent_disable(server.bev, EV_READ);
    reset_on_close(&client);
    end_close(&client);
    run_for(net->base, 10);
    end_add(&server, 1000);
    CHECK(end_flush(&server) != DKV_OK);
    CHECK_EQ(server.failed, 0);
    CHECK(wait_until(net->base, has_failed, &server));
    end_close(&server);
}

const struct suite_case transport_flush_cases[] = {
    {10, "flush() writes without a turn of the loop", flush_writes_without_a_turn_of_the_loop, 0},
    {11, "flush() of nothing is ok", flush_of_nothing_is_ok, 0},
    {12, "what flush() cannot write follows by itself", what_flush_cannot_write_follows_by_itself,
     0},
    {13, "additions and flushes keep their order", additions_and_flushes_keep_their_order, 0},
    {14, "an owner may enable writing himself", an_owner_may_enable_writing_himself, 0},
    {15, "flush() before the connect waits", flush_before_the_connect_waits, 0},
    {16, "flush() does not hide that a connect failed", flush_does_not_hide_that_a_connect_failed,
     0},
    {17, "flush() after a reset is told by the loop", flush_after_a_reset_is_told_by_the_loop, 0},
    {0, NULL, NULL, 0},
};
