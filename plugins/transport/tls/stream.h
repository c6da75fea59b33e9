/* One connection: handshake, then bytes both ways.  On the thread of its event base.
 *
 * The bufferevent is libevent's (bufferevent_openssl_socket_new), which connects, keeps time-outs and
 * frees.  What happens when the socket is readable or writable is ours: libevent's own handlers cost two
 * reads for each record, ask epoll for each answer that is written, and take a client that has said all
 * it wants to say for one who no longer listens. */
#ifndef TLS_STREAM_H
#define TLS_STREAM_H

#include <openssl/ssl.h>

#include "keyring.h"

enum conn_state { CONN_GREETING, CONN_OPEN, CONN_BROKEN };

struct conn {
    struct bufferevent *bev;
    SSL *ssl; /* owns this struct */
    struct keyring *keyring;
    int role;
    char *peer_name; /* whom a client expects, or NULL */
    enum conn_state state;
    bool is_ours;     /* the events of the bufferevent call us */
    bool must_write;  /* somebody has flushed before the handshake was over */
    bool was_charged; /* for its records; see pace.h */
    bool read_waits;  /* reading goes on when something can be written */

    /* Since the socket was last found readable. */
    unsigned asides; /* steps of TLS itself: new keys, alerts */
    unsigned records;

    /* Of the failure, for explain(). */
    char why[200]; /* what is wrong with the peer's certificate, or with what it does */
    int ssl_error, system_error;
    unsigned long code;
};

/* Gives a connection with the bufferevent that owns it, or NULL without memory; fd may be -1. */
struct conn *conn_new(struct keyring *keyring, struct event_base *base, evutil_socket_t fd,
                      int role, const char *peer_name);
/* NULL if this is none of ours. */
struct conn *conn_of(const SSL *ssl);
struct conn *conn_of_bev(struct bufferevent *bev);

/* flush() and end() of the transport. */
int conn_flush(struct conn *conn);
int conn_end(struct conn *conn);

#endif
