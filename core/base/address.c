#include "base/address.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/error.h"
#include "base/port_owner.h"
#include "base/typed.h"

/* --- text --- */

static bool is_host_char(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '.' ||
           c == '-' || c == '_';
}

static const char *check_name(const char *host)
{
    struct in_addr address;

    if (strchr(host, ':') != NULL)
        return "is not an address; write an IPv6 one as [::1]:8500";
    if (strlen(host) > 253)
        return "has a host name longer than 253 characters";
    for (const char *p = host; *p != '\0'; p++) {
        if (!is_host_char(*p))
            return "is not an address; write HOST:PORT";
    }
    if (strspn(host, "0123456789.") == strlen(host) && inet_pton(AF_INET, host, &address) != 1)
        return "is not an IPv4 address";
    return NULL;
}

/* The text between the brackets.  The system says later whether a zone such as %eth0 exists. */
static const char *check_v6(const char *host)
{
    char plain[INET6_ADDRSTRLEN];
    size_t len = strcspn(host, "%");
    struct in6_addr address;

    if (len >= sizeof(plain))
        return "is not an IPv6 address";
    for (const char *p = host + len + (host[len] == '%'); *p != '\0'; p++) {
        if (!is_host_char(*p))
            return "has a zone that is not the name or number of an interface";
    }
    memcpy(plain, host, len);
    plain[len] = '\0';
    return inet_pton(AF_INET6, plain, &address) == 1 ? NULL : "is not an IPv6 address";
}

static const char *parse_port(const char *text, uint16_t *port_out)
{
    size_t len = strspn(text, "0123456789");
    unsigned long port = strtoul(text, NULL, 10);

    if (len == 0 || len > 5 || text[len] != '\0' || port > UINT16_MAX)
        return "has a bad port; it must be a number up to 65535";
    *port_out = (uint16_t)port;
    return NULL;
}

static const char *parse_host(const char *text, size_t len, char host_out[ADDRESS_HOST_SIZE])
{
    bool is_v6 = text[0] == '[';

    if (len == 0)
        return "has no host; write the port alone for all addresses of this machine";
    if (is_v6 && (len < 2 || text[len - 1] != ']'))
        return "is not an address; write an IPv6 one as [::1]:8500";
    if (is_v6) {
        text++;
        len -= 2;
    }
    if (len >= ADDRESS_HOST_SIZE)
        return "has a host name longer than 253 characters";
    memcpy(host_out, text, len);
    host_out[len] = '\0';
    return is_v6 ? check_v6(host_out) : check_name(host_out);
}

/* Whether a port is followed by a separator other than a comma, and then by another address. */
static bool has_second_address(const char *text)
{
    const char *colon = strchr(text[0] == '[' ? text + strcspn(text, "]") : text, ':');
    size_t digits = colon == NULL ? 0 : strspn(colon + 1, "0123456789");
    const char *rest = digits == 0 ? "" : colon + 1 + digits;

    return !is_host_char(*rest) && strchr(":%]", *rest) == NULL && strchr(rest, ':') != NULL;
}

static bool is_ascii(const char *text)
{
    while (*text != '\0' && (unsigned char)*text < 0x80)
        text++;
    return *text == '\0';
}

/* These would otherwise be reported as a bad port or a bad IPv6 address. */
static const char *find_typo(const char *text)
{
    struct dkv_slice all = {text, strlen(text)};

    if (typed_begins_with_quote(all) || typed_ends_with_quote(all))
        return "has quotes that are no part of an address; leave them out";
    if (typed_find_invisible(all) != 0)
        return "has an invisible character, such as a no-break space; type it again";
    if (typed_trim(all).len != all.len)
        return "has a space at its beginning or end; leave it out";
    if (strstr(text, "://") != NULL)
        return "is a URL; leave out the scheme and any path, and write HOST:PORT";
    if (strchr(text, '@') != NULL)
        return "has a user or a password; leave them out, and write HOST:PORT";
    if (strpbrk(text, ",;") != NULL)
        return "is not one address; it has a comma or a semicolon";
    if (strpbrk(text, " \t") != NULL)
        return "is not one address; is a comma missing between two entries?";
    if (has_second_address(text))
        return "is not one address; separate entries with a plain comma";
    if (!is_ascii(text))
        return "has a character that is not ASCII, such as a full-width colon or comma";
    if (strchr(text, '/') != NULL)
        return "has a slash; leave out any path or netmask, and write HOST:PORT";
    if (strncmp(text, "*:", 2) == 0)
        return "has a star; write the port alone for all addresses of this machine";
    return NULL;
}

const char *address_parse(const char *text, struct address *address_out)
{
    const char *colon = strrchr(text, ':');
    const char *wrong;

    address_out->host[0] = '\0';
    if (text[0] != '\0' && strspn(text, "0123456789") == strlen(text))
        return parse_port(text, &address_out->port);
    wrong = find_typo(text);
    if (wrong != NULL)
        return wrong;
    if (colon == NULL || strchr(colon, ']') != NULL)
        return "has no port; write HOST:PORT";
    wrong = parse_host(text, (size_t)(colon - text), address_out->host);
    return wrong != NULL ? wrong : parse_port(colon + 1, &address_out->port);
}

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
    if (bind(fd, sa, length_of(sa)) == 0 && listen(fd, SOMAXCONN) == 0)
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

int address_listen(const char *text, bool share_port, struct address_sockets *sockets_out,
                   struct dkv_error *err)
{
    struct wish wish = {.text = text, .share_port = share_port};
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

void address_sockets_close(struct address_sockets *sockets)
{
    while (sockets->count > 0)
        close(sockets->fds[--sockets->count]);
}
