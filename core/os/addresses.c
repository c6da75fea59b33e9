#include "os/addresses.h"

#include <netdb.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/address.h"
#include "base/error.h"

/* --- before the start --- */

/* The socket does not listen, so the node's own can bind beside it. 0 leaves the error to them. */
static uint16_t reserve_port(const char *host)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE};
    char text[ADDRESS_TEXT_SIZE];
    struct sockaddr_storage bound;
    struct address address = {0};
    struct addrinfo *found;
    int fd;

    if (getaddrinfo(host[0] == '\0' ? NULL : host, "0", &hints, &found) != 0)
        return 0;
    fd = socket(found->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd >= 0 && bind(fd, found->ai_addr, found->ai_addrlen) == 0 &&
        setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) == 0 &&
        getsockname(fd, (struct sockaddr *)&bound, &(socklen_t){sizeof(bound)}) == 0) {
        address_format((const struct sockaddr *)&bound, text);
        (void)address_parse(text, &address);
    } else if (fd >= 0) {
        (void)close(fd);
    }
    freeaddrinfo(found);
    return address.port;
}

void addresses_choose_ports(struct conf *conf)
{
    conf_replace_port_zero(conf, reserve_port);
}

static void probe(const char *key, const struct conf_address *at, addresses_failure_fn *say,
                  void *ctx)
{
    struct dkv_error err = {0};

    if (at->host == NULL || address_probe(at->text, &err) == DKV_OK)
        return;
    (void)dkv_error_wrap(&err, "%s", key);
    say(ctx, at, &err);
}

void addresses_probe_each(const struct conf *conf, addresses_failure_fn *say, void *ctx)
{
    const struct settings *s = conf_settings(conf);
    bool is_derived = conf_origin(conf, "peer.listen")->layer == CONF_DEFAULT;

    for (size_t i = 0; i < s->http.listen.count; i++)
        probe("http.listen", &s->http.listen.items[i], say, ctx);
    for (size_t i = 0; i < s->etcd.listen.count; i++)
        probe("etcd.listen", &s->etcd.listen.items[i], say, ctx);
    probe("metrics.listen", &s->metrics.listen, say, ctx);
    probe(is_derived ? "cluster.peers" : "peer.listen", &s->peer.listen, say, ctx);
}

static void keep_first(void *ctx, const struct conf_address *at, const struct dkv_error *failure)
{
    struct dkv_error *first = ctx;

    (void)at;
    if (first->status == DKV_OK)
        *first = *failure;
}

int addresses_probe(const struct conf *conf, struct dkv_error *err)
{
    *err = (struct dkv_error){0};
    addresses_probe_each(conf, keep_first, err);
    return err->status;
}

/* --- what names lead to --- */

enum place { UNKNOWN, ONLY_LOOPBACK, ELSEWHERE, HERE };

struct check {
    const struct settings *settings;
    addresses_say_fn *say;
    void *ctx;
    const atomic_bool *is_over;
};

static void DKV_PRINTF(3, 4) say(const struct check *check, int status, const char *fmt, ...)
{
    char text[400];
    va_list ap;

    va_start(ap, fmt);
    vsnprintf(text, sizeof(text), fmt, ap);
    va_end(ap);
    check->say(check->ctx, status, text);
}

/* Of several addresses the one that reaches furthest counts.  The first is left in text_out. */
static enum place find_place(const struct check *check, const char *key,
                             const struct conf_address *at, char text_out[ADDRESS_TEXT_SIZE])
{
    struct address address = {.port = at->port};
    enum place place = ONLY_LOOPBACK;
    struct addrinfo *list = NULL;
    struct dkv_error err = {0};

    if (check->is_over != NULL && atomic_load(check->is_over))
        return UNKNOWN;
    snprintf(address.host, sizeof(address.host), "%s", at->host);
    if (address_resolve(&address, false, &list, &err) != DKV_OK) {
        say(check, DKV_ENOENT, "%s: %s", key, err.text);
        return UNKNOWN;
    }
    address_format_host(list->ai_addr, text_out);
    for (const struct addrinfo *one = list; one != NULL && place != HERE; one = one->ai_next) {
        if (!address_is_loopback(one->ai_addr))
            place = address_is_here(one->ai_addr) ? HERE : ELSEWHERE;
    }
    freeaddrinfo(list);
    return place;
}

static void check_listen(const struct check *check, const char *key, const struct conf_address *at)
{
    char text[ADDRESS_TEXT_SIZE];
    enum place place;

    if (at->host == NULL || address_is_any(at->host) || address_is_local_text(at->host))
        return;
    place = find_place(check, key, at, text);
    if (place == ONLY_LOOPBACK)
        say(check, DKV_EINVAL,
            "%s: %s is %s on this machine, where no other machine can connect; write its real "
            "address, or only the port for all addresses",
            key, at->host, text);
    else if (place == ELSEWHERE)
        say(check, DKV_EUNAVAIL,
            "%s: this machine does not have the address %s now; it will be served there when it "
            "gets it",
            key, text);
}

static void tell_loopback(const struct check *check, size_t i, const char *text)
{
    const struct settings_cluster *cluster = &check->settings->cluster;
    const struct conf_peer *peer = &cluster->peers.items[i];

    if (i == cluster->self)
        say(check, DKV_EINVAL,
            "cluster.peers: %s, this node, is %s on this machine, where no other machine can "
            "connect; the other nodes need its real address, from their /etc/hosts or from DNS",
            peer->address.host, text);
    else
        say(check, DKV_EINVAL,
            "cluster.peers: %s is %s on this machine, which is this machine itself and not node "
            "%s; correct /etc/hosts or DNS",
            peer->address.host, text, peer->name);
}

/* A cluster that is on loopback as a whole is meant to be. */
static void check_peers(const struct check *check)
{
    const struct conf_peer_list *peers = &check->settings->cluster.peers;
    char text[MEMBERS_MAX][ADDRESS_TEXT_SIZE];
    bool is_loopback[MEMBERS_MAX];
    size_t count = 0;

    for (size_t i = 0; i < peers->count; i++) {
        is_loopback[i] =
            find_place(check, "cluster.peers", &peers->items[i].address, text[i]) == ONLY_LOOPBACK;
        count += is_loopback[i];
    }
    for (size_t i = 0; i < peers->count && count < peers->count; i++) {
        if (is_loopback[i])
            tell_loopback(check, i, text[i]);
    }
}

void addresses_check(const struct settings *settings, addresses_say_fn *say_fn, void *ctx,
                     const atomic_bool *is_over)
{
    const struct check check = {
        .settings = settings, .say = say_fn, .ctx = ctx, .is_over = is_over};

    for (size_t i = 0; i < settings->http.listen.count; i++)
        check_listen(&check, "http.listen", &settings->http.listen.items[i]);
    for (size_t i = 0; i < settings->etcd.listen.count; i++)
        check_listen(&check, "etcd.listen", &settings->etcd.listen.items[i]);
    check_listen(&check, "metrics.listen", &settings->metrics.listen);
    check_listen(&check, "peer.listen", &settings->peer.listen);
    check_peers(&check);
}
