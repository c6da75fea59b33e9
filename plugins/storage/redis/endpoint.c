/* No message here quotes a part of "server": in a mistyped URL any part can be the password. */
#include "endpoint.h"

#include <ctype.h>
#include <netdb.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/un.h>

#include "common/error.h"

#define DIGITS     "0123456789"
#define NAME_BYTES DIGITS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ.-_"
#define FORMS                                                                                      \
    "write HOST:PORT, the absolute path of a Unix socket, or "                                     \
    "redis://USER:PASSWORD@HOST:PORT/DATABASE (rediss:// for TLS)"

static const struct scheme {
    const char *prefix;
    bool is_tls, is_path;
} schemes[] = {
    {"redis://", false, false},  {"rediss://", true, false}, {"valkey://", false, false},
    {"valkeys://", true, false}, {"unix://", false, true},   {NULL, false, false},
};

static int invalid(struct dkv_error *err, const char *why)
{
    return error_set(err, DKV_EINVAL, "\"server\": %s", why);
}

static bool is_made_of(const char *text, const char *bytes)
{
    return text[0] != '\0' && text[strspn(text, bytes)] == '\0';
}

/* Ends the text at the first separator, and returns what follows it, or NULL. */
static char *cut(char *text, char separator)
{
    char *at = strchr(text, separator);

    if (at == NULL)
        return NULL;
    *at = '\0';
    return at + 1;
}

/* Decodes %XX in place. */
static bool percent_decode(char *text)
{
    char *to = text;

    for (; *text != '\0'; text++, to++) {
        *to = *text;
        if (*text != '%')
            continue;
        if (!isxdigit((unsigned char)text[1]) || !isxdigit((unsigned char)text[2]))
            return false;
        *to = (char)strtol((char[]){text[1], text[2], '\0'}, NULL, 16);
        if (*to == '\0')
            return false;
        text += 2;
    }
    *to = '\0';
    return true;
}

/* --- host and port --- */

static bool resolves_offline(const char *host, const char *port, int family)
{
    struct addrinfo hints = {
        .ai_flags = AI_NUMERICHOST, .ai_family = family, .ai_socktype = SOCK_STREAM};
    struct addrinfo *found;

    if (getaddrinfo(host, port, &hints, &found) != 0)
        return false;
    freeaddrinfo(found);
    return true;
}

static bool is_port(const char *port)
{
    if (is_made_of(port, DIGITS))
        return strlen(port) <= 5 && strtol(port, NULL, 10) > 0 && strtol(port, NULL, 10) <= 65535;
    return strlen(port) < PORT_BYTES && is_made_of(port, NAME_BYTES) &&
           isalpha((unsigned char)port[0]) && resolves_offline("127.0.0.1", port, AF_INET);
}

/* The interface that a zone names may appear later. */
static bool is_ipv6(const char *host)
{
    char plain[HOST_BYTES];
    const char *zone;

    (void)snprintf(plain, sizeof(plain), "%s", host);
    zone = cut(plain, '%');
    return (zone == NULL || is_made_of(zone, NAME_BYTES)) &&
           resolves_offline(plain, NULL, AF_INET6);
}

static bool is_host(const char *host)
{
    if (strlen(host) >= HOST_BYTES)
        return false;
    if (strchr(host, ':') != NULL)
        return is_ipv6(host);
    /* A bare port number would be read as an IPv4 address. */
    if (is_made_of(host, DIGITS))
        return strcmp(host, "0") == 0;
    if (is_made_of(host, DIGITS "."))
        return resolves_offline(host, NULL, AF_INET);
    return is_made_of(host, NAME_BYTES);
}

/* Takes "host", "host:port", "[host]:port", or an IPv6 address without brackets and port. */
static int parse_host(char *host, struct endpoint *e, struct dkv_error *err)
{
    const char *port = NULL;

    if (host[0] == '[') {
        const char *rest = cut(++host, ']');

        if (rest == NULL || (rest[0] != '\0' && rest[0] != ':'))
            return invalid(err, FORMS);
        port = rest[0] == ':' ? rest + 1 : NULL;
    } else if (strchr(host, ':') == strrchr(host, ':')) {
        port = cut(host, ':');
    }
    if (port == NULL)
        port = "6379";
    if (!is_host(host))
        return invalid(err, "the host is no name or IP address; " FORMS);
    if (!is_port(port))
        return invalid(err, "the port is no number from 1 to 65535; " FORMS);
    (void)snprintf(e->location.host, sizeof(e->location.host), "%s", host);
    (void)snprintf(e->location.port, sizeof(e->location.port), "%s", port);
    (void)snprintf(e->label, sizeof(e->label), strchr(host, ':') != NULL ? "[%s]:%s" : "%s:%s",
                   e->location.host, e->location.port);
    return DKV_OK;
}

static int parse_path(const char *path, struct endpoint *e, struct dkv_error *err)
{
    if (path[0] != '/')
        return invalid(err, "the path of a Unix socket must be absolute");
    if (strlen(path) >= sizeof((struct sockaddr_un){0}.sun_path))
        return invalid(err, "the path of a Unix socket has at most 107 bytes");
    if (strstr(path, "password=") != NULL || strstr(path, " -a ") != NULL ||
        strstr(path, " --") != NULL)
        return invalid(err, "a path takes no parameters: set \"password\"");
    (void)snprintf(e->location.host, sizeof(e->location.host), "%s", path);
    (void)snprintf(e->label, sizeof(e->label), "%s", path);
    return DKV_OK;
}

/* --- URLs --- */

static int merge(const char *name, const char *from_url, const char **value, struct dkv_error *err)
{
    if (from_url == NULL || from_url[0] == '\0')
        return DKV_OK;
    if (*value != NULL && strcmp(*value, from_url) != 0)
        return error_set(err, DKV_EINVAL,
                         "\"%s\" differs from the one in the URL of \"server\": set only one",
                         name);
    *value = from_url;
    return DKV_OK;
}

static int parse_userinfo(char *user, struct endpoint *e, struct dkv_error *err)
{
    bool has_delimiters = strpbrk(user, "?#") != NULL;
    char *password = cut(user, ':');
    int status;

    if (has_delimiters || !percent_decode(user) || (password != NULL && !percent_decode(password)))
        return invalid(err, "percent-encode user and password: %25 for %, %3F for ?, %23 for #");
    /* Like redis-cli, take a single word for the password, unless "password" is set. */
    if (password == NULL && e->password == NULL)
        return merge("password", user, &e->password, err);
    status = merge("user", user, &e->user, err);
    if (status == DKV_OK)
        status = merge("password", password, &e->password, err);
    /* "USER:@" is a user with the flag nopass. */
    if (user[0] != '\0' && e->password == NULL)
        e->password = "";
    return status;
}

static int parse_database(const char *text, int64_t *database, struct dkv_error *err)
{
    long long number;

    if (text == NULL || text[0] == '\0')
        return DKV_OK;
    number = strtoll(text, NULL, 10);
    if (!is_made_of(text, DIGITS) || number > INT32_MAX)
        return invalid(err, "the database in the URL is no number");
    if (*database != 0 && *database != number)
        return error_set(err, DKV_EINVAL,
                         "\"database\" differs from the one in the URL of \"server\": set only "
                         "one");
    *database = number;
    return DKV_OK;
}

static int parse_url(char *rest, const struct scheme *scheme, struct endpoint *e, int64_t *database,
                     struct dkv_error *err)
{
    /* The last @ counts, because generated passwords often hold a raw @ or /. */
    char *at = scheme->is_path && rest[0] == '/' ? NULL : strrchr(rest, '@'), *query;
    int status = DKV_OK;

    e->is_tls = scheme->is_tls;
    if (at != NULL) {
        *at = '\0';
        status = parse_userinfo(rest, e, err);
        rest = at + 1;
    }
    query = cut(rest, '?');
    if (status == DKV_OK && query != NULL)
        status = strncmp(query, "db=", 3) == 0 && strchr(query, '&') == NULL
                     ? parse_database(query + 3, database, err)
                     : invalid(err, "the URL takes no parameter but db; " FORMS);
    if (status == DKV_OK && !scheme->is_path)
        status = parse_database(cut(rest, '/'), database, err);
    if (status != DKV_OK)
        return status;
    if (!percent_decode(rest))
        return invalid(err, FORMS);
    return scheme->is_path ? parse_path(rest, e, err) : parse_host(rest, e, err);
}

static int parse_server(char *server, struct endpoint *e, int64_t *database, struct dkv_error *err)
{
    if (server[0] == '/')
        return parse_path(server, e, err);
    for (const struct scheme *scheme = schemes; scheme->prefix != NULL; scheme++)
        if (strncasecmp(server, scheme->prefix, strlen(scheme->prefix)) == 0)
            return parse_url(server + strlen(scheme->prefix), scheme, e, database, err);
    return strpbrk(server, "/@") != NULL ? invalid(err, FORMS) : parse_host(server, e, err);
}

static const char *unless_empty(const char *text)
{
    return text == NULL || text[0] == '\0' ? NULL : text;
}

int endpoint_parse(const struct redis_options *options, struct endpoint *endpoint_out,
                   struct dkv_error *err)
{
    struct endpoint *e = endpoint_out;
    int64_t database = options->database;
    int status;

    *e = (struct endpoint){.user = unless_empty(options->user),
                           .password = unless_empty(options->password),
                           .storage = strdup(options->server)};
    if (e->storage == NULL)
        return error_set(err, DKV_ENOMEM, "no memory for the options");
    status = parse_server(e->storage, e, &database, err);
    if (e->user != NULL && e->password == NULL)
        e->password = options->password; /* it may be set and empty */
    if (database != 0)
        (void)snprintf(e->database, sizeof(e->database), "%lld", (long long)database);
    return status;
}

void endpoint_free(struct endpoint *endpoint)
{
    free(endpoint->storage);
    endpoint->storage = NULL;
}
