/* One connection: handshake, then bytes both ways.  On the thread of its event base, except the steps of a
 * client's handshake (pool.h).
 *
 * The bufferevent is libevent's (bufferevent_openssl_socket_new), which connects, keeps time-outs and
 * frees.  What happens when the socket is readable or writable is ours: libevent's own handlers cost two
 * reads for each record, ask epoll for each answer that is written, and take a client that has said all
 * it wants to say for one who no longer listens. */
#ifndef TLS_STREAM_H
#define TLS_STREAM_H

#include "conn.h"

/* Gives a connection with the bufferevent that owns it, or NULL without memory; fd may be -1.  `pool` does the
 * handshakes of clients of the REST API. */
struct conn *conn_new(struct keyring *keyring, struct pool *pool, struct event_base *base,
                      evutil_socket_t fd, int role, const char *peer_name);

/* flush() and end() of the transport. */
int conn_flush(struct conn *conn);
int conn_end(struct conn *conn);

#endif
