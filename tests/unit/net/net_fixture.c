#include "net_fixture.h"

#include <event2/bufferevent.h>
#include <event2/listener.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>

#include "base/codec.h"
#include "net/inbound_private.h"

struct fixture *the;

static int wrap(struct dkv_transport *transport, struct event_base *base, evutil_socket_t fd,
                int role, const char *peer_name, struct bufferevent **bev_out,
                struct dkv_error *err)
{
    (void)transport;
    (void)peer_name;
    (void)err;
    the->wrapped++;
    *bev_out = bufferevent_socket_new(base, fd, BEV_OPT_CLOSE_ON_FREE);
    if (role == DKV_ROLE_PEER_SERVER)
        the->accepted = *bev_out;
    return DKV_OK;
}

static int peer(struct dkv_transport *transport, struct bufferevent *bev, struct dkv_peer *peer_out)
{
    const char *name = bev == the->accepted ? the->caller : the->callee;

    (void)transport;
    snprintf(peer_out->name, sizeof(peer_out->name), "%s", name);
    peer_out->flags = name[0] == '\0' ? 0 : DKV_PEER_VERIFIED;
    return DKV_OK;
}

/* There is one member, n1. */
static const char *name_of(void *ctx, uint64_t id)
{
    (void)ctx;
    return id == 1 ? "n1" : NULL;
}

static void on_greet(void *ctx, const struct net_hello *hello, struct net_hello_answer *answer_out)
{
    (void)ctx;
    (void)hello;
    answer_out->verdict = the->verdict;
}

static void on_frame(void *ctx, uint64_t from, uint8_t type, struct blob *payload)
{
    struct fixture *f = ctx;
    size_t count = strlen(f->received);

    (void)from;
    assert_int_equal(type, FRAME_RAFT);
    assert_true(count + 1 < sizeof(f->received));
    f->received[count] = (char)get_u64(payload->bytes + 2);
}

static void on_sending(void *ctx, uint64_t from)
{
    struct fixture *f = ctx;

    (void)from;
    f->contacts++;
}

static void on_note(void *ctx, const char *text)
{
    struct fixture *f = ctx;

    snprintf(f->noted, sizeof(f->noted), "%s", text);
    f->notes++;
}

int setup(void **state)
{
    static const struct dkv_transport_ops ops = {.size = sizeof(ops), .wrap = wrap, .peer = peer};
    struct inbound_config config = {.connections_max = 8,
                                    .name_of = name_of,
                                    .greet = on_greet,
                                    .frame = on_frame,
                                    .sending = on_sending,
                                    .note = on_note};

    signal(SIGPIPE, SIG_IGN);
    the = calloc(1, sizeof(*the));
    the->base = event_base_new();
    the->transport.ops = &ops;
    the->caller = "n1";
    the->callee = "n2";
    config.base = the->base;
    config.transport = &the->transport;
    config.ctx = the;
    assert_int_equal(inbound_open(&config, "127.0.0.1:0", &the->inbound, NULL), DKV_OK);
    *state = the;
    return 0;
}

int teardown(void **state)
{
    (void)state;
    inbound_close(&the->inbound);
    event_base_free(the->base);
    free(the);
    return 0;
}

void start_clock(long ms)
{
    struct timeval limit = {.tv_sec = ms / 1000, .tv_usec = ms % 1000 * 1000};

    event_base_loopexit(the->base, &limit);
}

bool turn(void)
{
    event_base_loop(the->base, EVLOOP_ONCE);
    return !event_base_got_exit(the->base);
}

uint16_t inbound_port(const struct inbound *inbound)
{
    struct sockaddr_storage address;
    socklen_t len = sizeof(address);

    if (getsockname(evconnlistener_get_fd(inbound->listeners[0]), (struct sockaddr *)&address,
                    &len) != 0)
        return 0;
    return ntohs(address.ss_family == AF_INET6 ? ((struct sockaddr_in6 *)&address)->sin6_port
                                               : ((struct sockaddr_in *)&address)->sin_port);
}
