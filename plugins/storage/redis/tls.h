/* TLS for rediss://.  The plugin owns its sockets, so it uses OpenSSL itself, with any hiredis. */
#ifndef REDIS_TLS_H
#define REDIS_TLS_H

#include "stream.h"

/* Loads and checks the files that the options name.  Gives NULL for an endpoint without TLS.
 * Borrows options and endpoint.  Any thread may use the result. */
int tls_open(const struct redis_options *options, const struct endpoint *endpoint,
             struct tls **tls_out, struct dkv_error *err);
void tls_close(struct tls *tls);

/* For stream.c, with the results of its calls.  The first read or write does the handshake. */
bool tls_attach(const struct tls *tls, struct stream *stream);
void tls_detach(struct stream *stream);
ssize_t tls_read(struct stream *stream, void *data, size_t len);
ssize_t tls_write(struct stream *stream, const void *data, size_t len);

#endif
