/* What the files of the plugin share. */
#ifndef TLS_TLS_H
#define TLS_TLS_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>

#include "common/error.h"
#include "common/socket.h"
#include "dkv/transport.h"

enum client_certs { CLIENT_CERTS_OFF, CLIENT_CERTS_OPTIONAL, CLIENT_CERTS_REQUIRED };

struct tls_options {
    const char *cert, *key, *ca, *crl, *client_ca, *ciphers, *node_domain;
    int64_t client_certs; /* enum client_certs */
    struct socket_options socket;
};

struct keyring;
struct pool;

struct tls_transport {
    struct dkv_transport base;
    const struct dkv_host *host;
    struct pool *pool;
    pthread_mutex_t
        lock; /* of `keyring`: held to take a reference or to exchange it, never longer */
    struct keyring *keyring;
    char *stamp;       /* of the files that it was read from; only open and reload look at it */
    char *lists_stamp; /* the same of the revocation lists alone */
    const struct tls_options *options; /* those that the daemon has, and gives to each reload */
    char *newer_crl; /* of options that were refused, but whose lists are in force; or NULL */
    atomic_uint_least64_t warn_at_ms; /* when to look again whether a list is outdated */
};

static inline bool tls_is_server(int role)
{
    return role == DKV_ROLE_PEER_SERVER || role == DKV_ROLE_HTTP_SERVER;
}

#endif
