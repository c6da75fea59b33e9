/* Connections that fail, and what users get wrong. */
#include "jam.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>

#include "conf/conf.h"
#include "net/inbound.h"
#include "plugin/loader.h"
#include "plugin/transport.h"

enum { BIG = 16 << 20 };

static void expect_reason(const struct end *end, const char *wanted)
{
    if (end->net->transport->ops->explain == NULL)
        return;
    CHECK(end->why.status < 0);
    CHECK(memchr(end->why.text, '\0', sizeof(end->why.text)) != NULL);
    if (strstr(end->why.text, wanted) == NULL)
        FAIL("the reason is \"%s\", not \"%s\"", end->why.text, wanted);
}

static void a_refused_connect_is_an_error_with_a_reason(void)
{
    struct net *net = net_of_case();
    struct sockaddr_in address;
    struct end client;

    (void)close(listen_somewhere(1, &address));
    (void)end_wrap(&client, net, net->base, -1, DKV_ROLE_PEER_CLIENT);
    end_add(&client, 100);
    end_connect(&client, &address);
    CHECK(wait_until(net->base, has_failed, &client));
    CHECK_EQ(client.connected, 0);
    expect_reason(&client, strerror(ECONNREFUSED));
    end_close(&client);
}

static bool has_timed_out(const void *end)
{
    return ((const struct end *)end)->timed_out > 0;
}

static void a_connect_that_nobody_answers_times_out(void)
{
    struct net *net = net_of_case();
    struct timeval limit = {.tv_usec = 150000};
    struct jam jam;
    struct end client;

    jam_open(&jam);
    (void)end_wrap(&client, net, net->base, -1, DKV_ROLE_PEER_CLIENT);
    bufferevent_set_timeouts(client.bev, &limit, &limit);
    end_connect(&client, &jam.address);
    CHECK(wait_until(net->base, has_timed_out, &client));
    CHECK_EQ(client.connected + client.failed, 0);
    end_close(&client);
    jam_close(&jam);
}

static void a_reset_is_an_error_with_a_reason(void)
{
    struct net *net = net_of_case();
    struct end server, client;

    pair_open(net, &server, &client, net->base);
    reset_on_close(&client);
    end_close(&client);
    CHECK(wait_until(net->base, has_failed, &server));
    CHECK_EQ(server.ended, 0);
    expect_reason(&server, strerror(ECONNRESET));
    end_close(&server);
}

static void a_bad_descriptor_is_refused_and_stays_the_callers(void)
{
    struct net *net = net_of_case();
    struct end end;
    int fd = dup(STDIN_FILENO), status;

    CHECK(fd >= 0);
    (void)close(fd);
    status = end_wrap(&end, net, net->base, fd, DKV_ROLE_PEER_SERVER);
    CHECK(status < 0);
    CHECK_INT(end.why.status, status);
    CHECK(end.why.text[0] != '\0');
}

static void closing_drops_what_waits_and_calls_nobody(void)
{
    struct net *net = net_of_case();
    struct end server, client, gone;

    pair_open(net, &server, &client, net->base);
    (void)bufferevent_disable(client.bev, EV_READ);
    end_add(&server, BIG);
    if (net->transport->ops->flush != NULL)
        (void)end_flush(&server);
    run_for(net->base, 20);
    end_close(&server);
    gone = server;
    (void)bufferevent_enable(client.bev, EV_READ);
    while (client.ended + client.failed == 0)
        CHECK(event_base_loop(net->base, EVLOOP_ONCE) == 0);
    CHECK(client.got > 0 && client.got < BIG);
    CHECK(!client.is_garbled);
    CHECK(gone.intrusive == server.intrusive && gone.connected == server.connected &&
          gone.failed == server.failed && gone.timed_out == server.timed_out &&
          gone.ended == server.ended && gone.sent == server.sent && gone.got == server.got);
    end_close(&client);
}

static void closing_while_connecting(void)
{
    struct net *net = net_of_case();
    struct jam jam;
    struct end client;

    jam_open(&jam);
    (void)end_wrap(&client, net, net->base, -1, DKV_ROLE_PEER_CLIENT);
    end_add(&client, 100);
    end_connect(&client, &jam.address);
    run_for(net->base, 10);
    end_close(&client);
    run_for(net->base, 10);
    CHECK_EQ(client.connected + client.failed, 0);
    jam_close(&jam);
}

/* The certificate, or what the transport has instead, is one of "localhost". */
static void a_server_that_is_not_who_was_asked_for_is_refused(void)
{
    struct net *net = net_of_case();
    struct sockaddr_in address;
    int listener = listen_somewhere(1, &address);
    struct end client, server;

    (void)end_wrap_as(&client, net, net->base, -1, DKV_ROLE_PEER_CLIENT, "somebody-else.example");
    end_add(&client, 100);
    end_connect(&client, &address);
    (void)end_wrap(&server, net, net->base, accept_one(listener), DKV_ROLE_PEER_SERVER);
    (void)bufferevent_enable(server.bev, EV_READ);
    CHECK(wait_until(net->base, has_failed, &client));
    CHECK_EQ(client.connected, 0);
    CHECK_EQ(server.got, 0);
    expect_reason(&client, "somebody-else.example");
    end_close(&client);
    end_close(&server);
    (void)close(listener);
}

/* Both ends have all that they need, but not from the same hand. */
static void expect_no_meeting(struct net *server_net, struct net *client_net)
{
    struct sockaddr_in address;
    int listener = listen_somewhere(1, &address);
    struct end client, server;

    (void)end_wrap(&client, client_net, client_net->base, -1, DKV_ROLE_PEER_CLIENT);
    end_add(&client, 100);
    end_connect(&client, &address);
    (void)end_wrap(&server, server_net, server_net->base, accept_one(listener),
                   DKV_ROLE_PEER_SERVER);
    (void)bufferevent_enable(server.bev, EV_READ);
    CHECK(wait_until(server_net->base, has_failed, &server));
    CHECK_EQ(server.connected, 0);
    CHECK_EQ(server.got, 0);
    CHECK(server.why.text[0] != '\0');
    end_close(&client);
    end_close(&server);
    (void)close(listener);
}

static void a_stranger_is_refused_on_both_sides(void)
{
    struct net *net = net_of_case(), other = *net;
    struct dkv_error err = {0};

    if (!suite_be_stranger(true))
        suite_skip("no stranger.option=value on the command line");
    if (net_open_with(NULL, &other.conf, &other.loaded, &err) != DKV_OK)
        FAIL("%s", err.text);
    (void)suite_be_stranger(false);
    other.transport = transport_instance(other.loaded);
    expect_no_meeting(net, &other);
    expect_no_meeting(&other, net);
    transport_close(&other.loaded);
    conf_free(&other.conf);
}

/* --- the daemon's listener over this transport --- */

static void note_nothing(void *ctx, const char *text)
{
    (void)ctx;
    (void)text;
}

static int listen_at(const struct net *net, const char *address, struct inbound **inbound_out,
                     struct dkv_error *err)
{
    struct inbound_config config = {
        .base = net->base, .transport = net->transport, .connections_max = 4, .note = note_nothing};

    return inbound_open(&config, address, inbound_out, err);
}

static void an_address_in_use_is_said_with_its_owner(void)
{
    struct net *net = net_of_case();
    struct inbound *inbound = NULL;
    struct dkv_error err = {0};
    struct sockaddr_in address;
    int listener = listen_somewhere(1, &address);
    char text[64];

    (void)snprintf(text, sizeof(text), "127.0.0.1:%u", ntohs(address.sin_port));
    CHECK_STATUS(listen_at(net, text, &inbound, &err), DKV_EUNAVAIL);
    CHECK(strstr(err.text, text) != NULL);
    CHECK(strstr(err.text, "the address is in use by") != NULL);
    (void)close(listener);
    if (listen_at(net, text, &inbound, &err) != DKV_OK)
        FAIL("%s", err.text);
    inbound_close(&inbound);
}

static void an_address_that_is_none_is_refused(void)
{
    static const char *const addresses[] = {
        "nonsense", "", "127.0.0.1", "127.0.0.1:", "127.0.0.1:99999", "127.0.0.1:http8", "[::1:80"};
    struct net *net = net_of_case();

    for (size_t i = 0; i < sizeof(addresses) / sizeof(addresses[0]); i++) {
        struct inbound *inbound = NULL;
        struct dkv_error err = {0};

        if (listen_at(net, addresses[i], &inbound, &err) == DKV_OK)
            FAIL("\"%s\" is an address", addresses[i]);
        CHECK(inbound == NULL);
        CHECK(strstr(err.text, addresses[i]) != NULL);
    }
}

/* --- options --- */

static void expect_refused(const char *key, const char *value, const char *text)
{
    char line[512];
    struct conf *conf;
    struct transport *loaded = NULL;
    struct dkv_error err = {0};

    (void)snprintf(line, sizeof(line), "%s = %s", key, value);
    if (net_open_with(line, &conf, &loaded, &err) == DKV_OK)
        FAIL("%s is taken", line);
    CHECK(loaded == NULL);
    if (strstr(err.text, text) == NULL || strstr(err.text, key) == NULL)
        FAIL("\"%s\" does not say \"%s\" of %s", err.text, text, key);
    conf_free(&conf);
}

static struct plugin load_again(void)
{
    struct plugin plugin = {0};
    struct dkv_error err = {0};

    if (plugin_load(plugin_folder(), suite.spec, DKV_PLUGIN_TRANSPORT, &plugin, &err) != DKV_OK)
        FAIL("%s", err.text);
    return plugin;
}

static void an_unknown_option_is_refused(void)
{
    expect_refused("no_such_option", "1", "unknown option");
}

static void an_option_of_the_wrong_kind_is_refused(void)
{
    const struct dkv_option *option = load_again().descriptor->options;

    for (; option != NULL && option->name != NULL; option++) {
        if (option->type != DKV_OPTION_STRING)
            expect_refused(option->name, "apples", "apples");
        CHECK(option->help != NULL);
    }
}

static void an_option_out_of_bounds_is_refused(void)
{
    const struct dkv_option *option = load_again().descriptor->options;
    char value[64];

    for (; option != NULL && option->name != NULL; option++) {
        const char *unit = option->type == DKV_OPTION_DURATION ? "ms"
                           : option->type == DKV_OPTION_SIZE   ? "B"
                                                               : "";

        if (option->type == DKV_OPTION_STRING || option->type == DKV_OPTION_BOOL ||
            option->type == DKV_OPTION_CHOICE || option->max == INT64_MAX ||
            (option->min == 0 && option->max == 0))
            continue;
        (void)snprintf(value, sizeof(value), "%lld%s", (long long)option->max + 1, unit);
        expect_refused(option->name, value, "must be between");
        if (option->min <= 0)
            continue;
        (void)snprintf(value, sizeof(value), "%lld%s", (long long)option->min - 1, unit);
        expect_refused(option->name, value, "must be between");
    }
}

const struct suite_case transport_trouble_cases[] = {
    {18, "a refused connect is an error with a reason", a_refused_connect_is_an_error_with_a_reason,
     0},
    {19, "a connect that nobody answers times out", a_connect_that_nobody_answers_times_out, 0},
    {20, "a reset is an error with a reason", a_reset_is_an_error_with_a_reason, 0},
    {21, "a bad descriptor is refused and stays the caller's",
     a_bad_descriptor_is_refused_and_stays_the_callers, 0},
    {22, "closing drops what waits and calls nobody", closing_drops_what_waits_and_calls_nobody, 0},
    {23, "closing while connecting", closing_while_connecting, 0},
    {24, "an address in use is said with its owner", an_address_in_use_is_said_with_its_owner, 0},
    {25, "an address that is none is refused", an_address_that_is_none_is_refused, 0},
    {26, "an unknown option is refused", an_unknown_option_is_refused, 0},
    {27, "an option of the wrong kind is refused", an_option_of_the_wrong_kind_is_refused, 0},
    {28, "an option out of bounds is refused", an_option_out_of_bounds_is_refused, 0},
    {29, "a server that is not who was asked for is refused",
     a_server_that_is_not_who_was_asked_for_is_refused, DKV_CAP_PEER_NAME},
    {30, "a stranger is refused on both sides", a_stranger_is_refused_on_both_sides,
     DKV_CAP_PEER_NAME},
    {0, NULL, NULL, 0},
};
