#include "base/address.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/error.h"
#include "base/port_owner.h"

/* --- text --- */

bool address_is_any(const char *host)
{
    struct in6_addr v6;

    return host[0] == '\0' || strcmp(host, "0.0.0.0") == 0 ||
           (inet_pton(AF_INET6, host, &v6) == 1 && IN6_IS_ADDR_UNSPECIFIED(&v6));
}

bool address_is_local_text(const char *host)
{
    struct in_addr v4;
    struct in6_addr v6;

    return strcasecmp(host, "localhost") == 0 ||
           (inet_pton(AF_INET, host, &v4) == 1 && ntohl(v4.s_addr) >> 24 == IN_LOOPBACKNET) ||
           (inet_pton(AF_INET6, host, &v6) == 1 && IN6_IS_ADDR_LOOPBACK(&v6));
}

/* --- socket addresses --- */

const struct sockaddr *address_plain(const struct sockaddr *sa, struct sockaddr_storage *room)
{
    const struct sockaddr_in6 *sin6 = (const void *)sa;
    struct sockaddr_in sin = {.sin_family = AF_INET};

    if (sa->sa_family != AF_INET6 || !IN6_IS_ADDR_V4MAPPED(&sin6->sin6_addr))
        return sa;
    sin.sin_port = sin6->sin6_port;
    memcpy(&sin.sin_addr, &sin6->sin6_addr.s6_addr[12], sizeof(sin.sin_addr));
    memcpy(room, &sin, sizeof(sin)); /* whatever type it is read as */
    return (const struct sockaddr *)room;
}

bool address_is_loopback(const struct sockaddr *sa)
{
    struct sockaddr_storage room;

    sa = address_plain(sa, &room);
    if (sa->sa_family == AF_INET)
        return ntohl(((const struct sockaddr_in *)(const void *)sa)->sin_addr.s_addr) >> 24 ==
               IN_LOOPBACKNET;
    return sa->sa_family == AF_INET6 &&
           IN6_IS_ADDR_LOOPBACK(&((const struct sockaddr_in6 *)(const void *)sa)->sin6_addr);
}

static socklen_t length_of(const struct sockaddr *sa)
{
    return sa->sa_family == AF_INET6 ? sizeof(struct sockaddr_in6) : sizeof(struct sockaddr_in);
}

bool address_is_here(const struct sockaddr *sa)
{
    struct sockaddr_storage any_port = {0};
    int fd = socket(sa->sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    bool is_here;

    memcpy(&any_port, sa, length_of(sa));
    if (sa->sa_family == AF_INET6)
        ((struct sockaddr_in6 *)(void *)&any_port)->sin6_port = 0;
    else
        ((struct sockaddr_in *)(void *)&any_port)->sin_port = 0;
    is_here = fd >= 0 && bind(fd, (const struct sockaddr *)&any_port, length_of(sa)) == 0;
    if (fd >= 0)
        close(fd);
    return is_here;
}

static void format(const struct sockaddr *sa, bool with_port, char text_out[ADDRESS_TEXT_SIZE])
{
    struct sockaddr_storage room;
    char host[ADDRESS_TEXT_SIZE - 12], port[8];

    snprintf(text_out, ADDRESS_TEXT_SIZE, "?");
    sa = address_plain(sa, &room);
    if ((sa->sa_family != AF_INET && sa->sa_family != AF_INET6) ||
        getnameinfo(sa, length_of(sa), host, sizeof(host), port, sizeof(port),
                    NI_NUMERICHOST | NI_NUMERICSERV) != 0)
        return;
    if (!with_port)
        snprintf(text_out, ADDRESS_TEXT_SIZE, "%s", host);
    else
        snprintf(text_out, ADDRESS_TEXT_SIZE, sa->sa_family == AF_INET6 ? "[%s]:%s" : "%s:%s", host,
                 port);
}

void address_format_host(const struct sockaddr *sa, char text_out[ADDRESS_TEXT_SIZE])
{
    format(sa, false, text_out);
}

void address_format(const struct sockaddr *sa, char text_out[ADDRESS_TEXT_SIZE])
{
    format(sa, true, text_out);
}

/* Connecting a datagram socket chooses the route, and sends nothing. */
void address_find_neighbor_source(const struct sockaddr *sa, char text_out[ADDRESS_TEXT_SIZE])
{
    struct sockaddr_storage source = {0};
    /* Linux ignores SO_DONTROUTE for IPv6. */
    int fd = sa->sa_family == AF_INET ? socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0) : -1;

    text_out[0] = '\0';
    if (fd < 0)
        return;
    if (setsockopt(fd, SOL_SOCKET, SO_DONTROUTE, &(int){1}, sizeof(int)) == 0 &&
        connect(fd, sa, length_of(sa)) == 0 &&
        getsockname(fd, (struct sockaddr *)&source, &(socklen_t){sizeof(source)}) == 0)
        address_format_host((const struct sockaddr *)&source, text_out);
    close(fd);
}

/* Not AI_ADDRCONFIG: the interface that makes an address of use may come later than the question. */
int address_resolve(const struct address *address, bool only_numeric, struct addrinfo **list_out,
                    struct dkv_error *err)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM,
                             .ai_flags = AI_NUMERICSERV | (only_numeric ? AI_NUMERICHOST : 0)};
    char port[8];
    int error;

    snprintf(port, sizeof(port), "%u", address->port);
    error = getaddrinfo(address->host, port, &hints, list_out);
    if (error == 0)
        return DKV_OK;
    return dkv_error_set(err, DKV_ENOENT, "%s cannot be resolved: %s", address->host,
                         error == EAI_SYSTEM ? strerror(errno) : gai_strerror(error));
}

/* --- listening --- */

struct wish {
    const char *text; /* as configured, for errors */
    bool share_port;
    bool only_binds;
    bool both_families;
    bool is_early; /* the machine need not have the address */
};

/* Gives a socket, or -1 and errno. */
static int open_listener(const struct sockaddr *sa, const struct wish *wish)
{
    int on = 1, off = 0, error;
    int fd = socket(sa->sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

    if (fd < 0)
        return -1;
    (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
    if (wish->share_port)
        (void)setsockopt(fd, SOL_SOCKET, SO_REUSEPORT, &on, sizeof(on));
    if (wish->is_early)
        (void)setsockopt(fd, IPPROTO_IP, IP_FREEBIND, &on, sizeof(on));
    if (sa->sa_family == AF_INET6)
        (void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, wish->both_families ? &off : &on,
                         sizeof(on));
    if (bind(fd, sa, length_of(sa)) == 0 && (wish->only_binds || listen(fd, SOMAXCONN) == 0))
        return fd;
    error = errno;
    close(fd);
    errno = error;
    return -1;
}

static int explain(const struct wish *wish, const struct sockaddr *sa, int error,
                   struct dkv_error *err)
{
    char owner[96] = "";

    switch (error) {
    case EADDRINUSE:
        port_owner_find(sa, owner, sizeof(owner));
        return dkv_error_set(err, DKV_EUNAVAIL, "listen on %s: the address is in use%s%s",
                             wish->text, owner[0] != '\0' ? " by " : "", owner);
    case EADDRNOTAVAIL:
    case EAFNOSUPPORT:
        return dkv_error_set(err, DKV_EINVAL, "listen on %s: this machine can have no such address",
                             wish->text);
    case EACCES:
    case EPERM:
        return dkv_error_set(err, DKV_EPERM,
                             "listen on %s: not permitted; ports below 1024 need privileges",
                             wish->text);
    default:
        return dkv_error_set(err, status_from_errno(error), "listen on %s: %s", wish->text,
                             strerror(error));
    }
}

static bool is_absent(int error)
{
    return error == EADDRNOTAVAIL || error == EAFNOSUPPORT;
}

/* One socket for both families, so that there is one port and one owner; where the kernel has no IPv6,
 * one for IPv4. */
static int listen_on_all(uint16_t port, struct wish *wish, struct address_sockets *sockets,
                         struct dkv_error *err)
{
    struct sockaddr_in6 v6 = {
        .sin6_family = AF_INET6, .sin6_port = htons(port), .sin6_addr = IN6ADDR_ANY_INIT};
    struct sockaddr_in v4 = {.sin_family = AF_INET, .sin_port = htons(port)};
    int fd;

    wish->both_families = true;
    fd = open_listener((const struct sockaddr *)&v6, wish);
    if (fd < 0 && is_absent(errno))
        fd = open_listener((const struct sockaddr *)&v4, wish);
    if (fd < 0)
        return explain(wish, (const struct sockaddr *)&v4, errno, err);
    sockets->fds[sockets->count++] = fd;
    return DKV_OK;
}

/* A resolver may give an address twice, as for two lines of /etc/hosts. */
static bool is_repeated(const struct addrinfo *list, const struct addrinfo *at)
{
    while (list != at && (list->ai_addrlen != at->ai_addrlen ||
                          memcmp(list->ai_addr, at->ai_addr, at->ai_addrlen) != 0))
        list = list->ai_next;
    return list != at;
}

/* Addresses that are absent are left out. */
static int listen_on_each(const struct addrinfo *list, const struct wish *wish,
                          struct address_sockets *sockets, struct dkv_error *err)
{
    for (const struct addrinfo *at = list; at != NULL && sockets->count < ADDRESS_SOCKETS_MAX;
         at = at->ai_next) {
        int fd, status;

        if (is_repeated(list, at))
            continue;
        fd = open_listener(at->ai_addr, wish);
        if (fd >= 0) {
            sockets->fds[sockets->count++] = fd;
        } else if (!is_absent(errno)) {
            status = explain(wish, at->ai_addr, errno, err);
            address_sockets_close(sockets);
            return status;
        }
    }
    return DKV_OK;
}

static int open_sockets(struct wish wish, struct address_sockets *sockets_out,
                        struct dkv_error *err)
{
    const char *text = wish.text;
    struct addrinfo *list = NULL;
    struct address address;
    const char *wrong = address_parse(text, &address);
    int status;

    *sockets_out = (struct address_sockets){0};
    if (wrong != NULL)
        return dkv_error_set(err, DKV_EINVAL, "listen on \"%s\": it %s", text, wrong);
    if (address.host[0] == '\0')
        return listen_on_all(address.port, &wish, sockets_out, err);
    status = address_resolve(&address, false, &list, err);
    if (status != DKV_OK)
        return dkv_error_wrap(err, "listen on %s", text);
    status = listen_on_each(list, &wish, sockets_out, err);
    if (status == DKV_OK && sockets_out->count == 0) {
        wish.is_early = true;
        status = listen_on_each(list, &wish, sockets_out, err);
        if (status == DKV_OK && sockets_out->count == 0)
            status = explain(&wish, list->ai_addr, EADDRNOTAVAIL, err);
    }
    freeaddrinfo(list);
    return status;
}

int address_listen(const char *text, bool share_port, struct address_sockets *sockets_out,
                   struct dkv_error *err)
{
    return open_sockets((struct wish){.text = text, .share_port = share_port}, sockets_out, err);
}

int address_probe(const char *text, struct dkv_error *err)
{
    struct address_sockets sockets;
    int status = open_sockets((struct wish){.text = text, .only_binds = true}, &sockets, err);

    address_sockets_close(&sockets);
    return status;
}

void address_sockets_close(struct address_sockets *sockets)
{
    while (sockets->count > 0)
        close(sockets->fds[--sockets->count]);
}
