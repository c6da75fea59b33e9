/* Connections that go well. */
#include "ends.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>

#include "conf/conf.h"
#include "plugin/transport.h"

enum { MANY = 200, BIG = 16 << 20, THREADS = 3, ROUNDS = 30 };

/* As the daemon does it. */
static void end_writing(const struct end *end)
{
    struct dkv_transport *transport = end->net->transport;

    if (transport->ops->end != NULL)
        CHECK_STATUS(transport->ops->end(transport, transport_plugin_bev(end->bev)), DKV_OK);
    else
        CHECK_INT(shutdown(bufferevent_getfd(end->bev), SHUT_WR), 0);
}

static void exchange_bytes(enum dkv_role server_role)
{
    struct net *net = net_of_case();
    struct end server, client;

    pair_open_as(net, &server, server_role, &client, net->base);
    end_add(&client, 1000);
    expect_bytes(&server, net->base, 1000);
    end_add(&server, 100000);
    expect_bytes(&client, net->base, 100000);
    end_close(&client);
    CHECK(wait_until(net->base, has_ended, &server));
    CHECK_EQ(server.failed, 0);
    end_close(&server);
}

static void bytes_go_both_ways(void)
{
    exchange_bytes(DKV_ROLE_PEER_SERVER);
}

static void the_grpc_role_serves_http_clients(void)
{
    exchange_bytes(DKV_ROLE_GRPC_SERVER);
}

static void a_new_bufferevent_is_as_libevent_makes_them(void)
{
    struct net *net = net_of_case();
    struct end server, client;
    struct sockaddr_in address;
    int listener = listen_somewhere(4, &address), fd;

    (void)end_wrap(&client, net, net->base, -1, DKV_ROLE_PEER_CLIENT);
    CHECK_INT(bufferevent_get_enabled(client.bev), EV_WRITE);
    end_connect(&client, &address);
    fd = accept_one(listener);
    CHECK_EQ(fcntl(fd, F_GETFL) & O_NONBLOCK, 0);
    (void)end_wrap(&server, net, net->base, fd, DKV_ROLE_PEER_SERVER);
    CHECK_INT(bufferevent_get_enabled(server.bev), EV_WRITE);
    CHECK_INT(bufferevent_getfd(server.bev), fd);
    CHECK(bufferevent_get_base(server.bev) == net->base);
    CHECK((fcntl(fd, F_GETFL) & O_NONBLOCK) != 0);
    end_close(&server);
    run_for(net->base, 10);
    errno = 0;
    CHECK_INT(fcntl(fd, F_GETFL), -1);
    CHECK_INT(errno, EBADF);
    end_close(&client);
    (void)close(listener);
}

static void what_is_written_before_the_connection_is_kept(void)
{
    struct net *net = net_of_case();
    struct end server, client;
    struct sockaddr_in address;
    int listener = listen_somewhere(4, &address);

    (void)end_wrap(&client, net, net->base, -1, DKV_ROLE_PEER_CLIENT);
    end_add(&client, 5000);
    end_connect(&client, &address);
    (void)end_wrap(&server, net, net->base, accept_one(listener), DKV_ROLE_PEER_SERVER);
    (void)bufferevent_enable(server.bev, EV_READ);
    expect_bytes(&server, net->base, 5000);
    CHECK_EQ(client.connected, 1);
    end_close(&client);
    end_close(&server);
    (void)close(listener);
}

static void the_end_of_one_direction_leaves_the_other_open(void)
{
    struct net *net = net_of_case();
    struct end server, client;

    pair_open(net, &server, &client, net->base);
    end_add(&client, 300000);
    CHECK(wait_until(net->base, has_nothing_waiting, &client));
    end_writing(&client);
    CHECK(wait_until(net->base, has_ended, &server));
    CHECK_INT(server.last_what, BEV_EVENT_EOF | BEV_EVENT_READING);
    expect_bytes(&server, net->base, 300000);
    end_add(&server, 1 << 20);
    (void)bufferevent_enable(server.bev, EV_WRITE);
    expect_bytes(&client, net->base, 1 << 20);
    end_close(&server);
    CHECK(wait_until(net->base, has_ended, &client));
    CHECK_EQ(client.failed, 0);
    end_close(&client);
}

static void who_does_not_read_makes_the_peer_wait(void)
{
    struct net *net = net_of_case();
    struct end server, client;
    size_t waiting;

    pair_open(net, &server, &client, net->base);
    (void)bufferevent_disable(client.bev, EV_READ);
    end_add(&server, BIG);
    /* The kernel takes what its buffers hold, on a busy machine in several steps. */
    do {
        waiting = end_waiting(&server);
        run_for(net->base, 100);
    } while (end_waiting(&server) != waiting);
    CHECK(waiting > 0 && waiting < BIG);
    CHECK_EQ(client.got, 0);
    (void)bufferevent_enable(client.bev, EV_READ);
    expect_bytes(&client, net->base, BIG);
    CHECK_EQ(end_waiting(&server), 0);
    end_close(&server);
    end_close(&client);
}

static void peer_claims_no_more_than_the_transport_can(void)
{
    struct net *net = net_of_case();
    struct end server, client;
    struct dkv_peer peer = {0};

    pair_open(net, &server, &client, net->base);
    CHECK_STATUS(net->transport->ops->peer(net->transport, transport_plugin_bev(server.bev), &peer),
                 DKV_OK);
    CHECK(memchr(peer.name, '\0', sizeof(peer.name)) != NULL);
    CHECK(memchr(peer.detail, '\0', sizeof(peer.detail)) != NULL);
    if ((net->transport->caps & DKV_CAP_PEER_NAME) == 0)
        CHECK_EQ(peer.flags & DKV_PEER_VERIFIED, 0);
    end_close(&server);
    end_close(&client);
}

static void many_connections_at_once(void)
{
    struct net *net = net_of_case();
    struct end *servers = calloc(MANY, sizeof(*servers)), *clients = calloc(MANY, sizeof(*clients));

    CHECK(servers != NULL && clients != NULL);
    for (size_t i = 0; i < MANY; i++)
        pair_open(net, &servers[i], &clients[i], net->base);
    for (size_t i = 0; i < MANY; i++) {
        end_add(&clients[i], 100 + i * 10);
        end_add(&servers[i], 5000 + i);
    }
    for (size_t i = 0; i < MANY; i++) {
        expect_bytes(&servers[i], net->base, 100 + i * 10);
        expect_bytes(&clients[i], net->base, 5000 + i);
    }
    for (size_t i = 0; i < MANY; i++) {
        end_close(&servers[i]);
        end_close(&clients[MANY - 1 - i]);
    }
    free(servers);
    free(clients);
}

static void two_instances_do_not_know_each_other(void)
{
    struct net *net = net_of_case();
    struct net other = *net;
    struct dkv_error err = {0};
    struct end server, client;

    if (net_open_with(NULL, &other.conf, &other.loaded, &err) != DKV_OK)
        FAIL("%s", err.text);
    other.transport = transport_instance(other.loaded);
    CHECK(other.transport != net->transport);
    pair_open(&other, &server, &client, other.base);
    end_close(&server);
    end_close(&client);
    transport_close(&other.loaded);
    conf_free(&other.conf);
    pair_open(net, &server, &client, net->base);
    end_add(&client, 10);
    expect_bytes(&server, net->base, 10);
    end_close(&server);
    end_close(&client);
}

static void *use_on_a_thread(void *arg)
{
    struct net net = *(struct net *)arg;
    uintptr_t done = 0;

    net.base = event_base_new();
    while (net.base != NULL && done < ROUNDS) {
        struct end ends[2];
        int fds[2];

        if (socketpair(AF_UNIX, SOCK_STREAM, 0, fds) != 0)
            break;
        if (end_wrap(&ends[0], &net, net.base, fds[0], DKV_ROLE_PEER_SERVER) < DKV_OK ||
            end_wrap(&ends[1], &net, net.base, fds[1], DKV_ROLE_PEER_CLIENT) < DKV_OK)
            break;
        (void)bufferevent_enable(ends[1].bev, EV_READ);
        (void)bufferevent_write(ends[0].bev, "\0", 1);
        while (ends[1].got == 0 && event_base_loop(net.base, EVLOOP_ONCE) == 0)
            continue;
        bufferevent_free(ends[0].bev);
        bufferevent_free(ends[1].bev);
        done += ends[1].got == 1 && !ends[1].is_garbled;
    }
    if (net.base != NULL)
        event_base_free(net.base);
    return (void *)done;
}

static void one_transport_serves_several_threads(void)
{
    struct net *net = net_of_case();
    pthread_t threads[THREADS];

    for (size_t i = 0; i < THREADS; i++)
        CHECK_INT(pthread_create(&threads[i], NULL, use_on_a_thread, net), 0);
    for (size_t i = 0; i < THREADS; i++) {
        void *done;

        CHECK_INT(pthread_join(threads[i], &done), 0);
        CHECK_EQ((uintptr_t)done, ROUNDS);
    }
}

const struct suite_case transport_basic_cases[] = {
    {1, "bytes go both ways", bytes_go_both_ways, 0},
    {2, "a new bufferevent is as libevent makes them", a_new_bufferevent_is_as_libevent_makes_them,
     0},
    {3, "what is written before the connection is kept",
     what_is_written_before_the_connection_is_kept, 0},
    {4, "the end of one direction leaves the other open",
     the_end_of_one_direction_leaves_the_other_open, 0},
    {5, "who does not read makes the peer wait", who_does_not_read_makes_the_peer_wait, 0},
    {6, "peer() claims no more than the transport can", peer_claims_no_more_than_the_transport_can,
     0},
    {7, "200 connections at once", many_connections_at_once, 0},
    {8, "two instances do not know each other", two_instances_do_not_know_each_other, 0},
    {9, "one transport serves several threads", one_transport_serves_several_threads, 0},
    {31, "the role for gRPC serves clients of HTTP", the_grpc_role_serves_http_clients,
     DKV_CAP_GRPC},
    {0, NULL, NULL, 0},
};
