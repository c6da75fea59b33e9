/* What is known of one connection, and who owns it.  stream.h has what it does. */
#ifndef TLS_CONN_H
#define TLS_CONN_H

#include <openssl/ssl.h>

#include "hello.h"
#include "identity.h"
#include "keyring.h"
#include "pool.h"

enum conn_state { CONN_GREETING, CONN_OPEN, CONN_BROKEN };

struct conn {
    struct pool_job job; /* a step of the handshake, if the pool does those */
    struct bufferevent *bev;
    SSL *ssl; /* owns this struct */
    struct keyring *keyring;
    int role; /* DKV_ROLE_GRPC_SERVER is DKV_ROLE_HTTP_SERVER here, with speaks_h2 */
    bool speaks_h2;
    char *peer_name; /* whom a client expects, or NULL */
    enum conn_state state;
    struct hello hello; /* of who has connected to us */
    bool is_ours;       /* the events of the bufferevent call us */
    bool must_write;    /* somebody has flushed before the handshake was over */
    bool was_charged;   /* for its records; see pace.h */
    bool read_waits;    /* reading goes on when something can be written */
    bool is_lent;       /* to the pool, which alone may use `ssl` and all that is below */

    int step_result; /* of SSL_do_handshake() */
    bool has_step_failed;
    bool has_answered; /* this side has sent all that costs it a signature */

    /* Since the socket was last found readable. */
    unsigned asides; /* steps of TLS itself: new keys, alerts */
    unsigned records;

    /* Of the failure, for explain(). */
    char why
        [IDENTITY_WHY_SIZE]; /* what is wrong with the peer's certificate, or with what it does */
    int ssl_error, system_error;
    unsigned long code;
};

/* Gives a connection without a bufferevent, or NULL without memory.  SSL_free() of its `ssl` frees it. */
struct conn *conn_alloc(struct keyring *keyring, int role, const char *peer_name);
/* Each of these takes the connection, and gives the bufferevent that owns it from now on, or NULL without memory.
 * The first is for any connection, and fd may be -1.  The second is for an accepted one whose job is attached. */
struct bufferevent *conn_own(SSL *ssl, struct event_base *base, evutil_socket_t fd, bool is_server);
struct bufferevent *conn_own_with_job(struct conn *conn, struct event_base *base,
                                      evutil_socket_t fd);

/* NULL if this is none of ours. */
struct conn *conn_of(const SSL *ssl);
struct conn *conn_of_bev(struct bufferevent *bev);

#endif
