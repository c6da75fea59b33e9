/* The options of the plugin, and the server that they describe. */
#ifndef REDIS_ENDPOINT_H
#define REDIS_ENDPOINT_H

#include <stdbool.h>

#include "dkv/types.h"

struct redis_options {
    const char *server, *user, *password, *prefix;
    const char *tls_ca, *tls_cert, *tls_key;
    int64_t database;
    uint64_t timeout_ms;
};

enum { HOST_BYTES = 256, PORT_BYTES = 32 };

/* Where the server listens.  Holds no secret. */
struct location {
    char host[HOST_BYTES]; /* a name, an IP address, or the absolute path of a Unix socket */
    char port[PORT_BYTES];
};

struct endpoint {
    struct location location;
    char label[HOST_BYTES + PORT_BYTES + 4]; /* for messages, which never quote "server" itself */
    const char *user, *password;             /* NULL: none; without a password there is no AUTH */
    char database[24];                       /* "": database 0, which needs no SELECT */
    bool is_tls;
    char *storage; /* of what was decoded from a URL */
};

/* Parses "server" and merges it with the other options, which it borrows.  Uses no network.
 * DKV_EINVAL names the option.  Call endpoint_free() also after a failure. */
int endpoint_parse(const struct redis_options *options, struct endpoint *endpoint_out,
                   struct dkv_error *err);
void endpoint_free(struct endpoint *endpoint);

static inline bool location_is_path(const struct location *location)
{
    return location->host[0] == '/';
}

#endif
