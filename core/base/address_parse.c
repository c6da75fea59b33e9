/* Parses HOST:PORT. It makes no system call, so the pure modules may use it. */
#include "base/address.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#include "base/name.h"
#include "base/typed.h"

static const char *check_name(const char *host)
{
    struct in_addr address;

    if (strchr(host, ':') != NULL)
        return "is not an address; write an IPv6 one as [::1]:8500";
    if (strlen(host) > 253)
        return "has a host name longer than 253 characters";
    for (const char *p = host; *p != '\0'; p++) {
        if (!name_allows(*p))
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
        if (!name_allows(*p))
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

    return !name_allows(*rest) && strchr(":%]", *rest) == NULL && strchr(rest, ':') != NULL;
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
