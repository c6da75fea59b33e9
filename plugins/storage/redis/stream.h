/* A non-blocking connection to the server, with or without TLS, used by one thread. */
#ifndef REDIS_STREAM_H
#define REDIS_STREAM_H

#include <sys/types.h>

#include "address.h"
#include "fault.h"

struct tls;

struct stream {
    int fd; /* -1: closed */
    struct ssl_st *ssl;
    bool has_received;
    bool has_no_output_limit; /* The owner sets it if the server is known to have none. */
    struct fault fault;       /* why the last call failed */
};

/* What a read or a write returns in place of a number of bytes. */
enum {
    STREAM_WANTS_READ = -1,
    STREAM_WANTS_WRITE = -2,
    STREAM_CLOSED = -3, /* by the server or the network; a new connection may work */
    STREAM_FAILED = -4  /* by an error of TLS */
};

/* A read needs this much room, so that no part of a TLS record stays where poll() cannot see it. */
enum { STREAM_READ_MIN = 16 << 10 };

/* Begins to connect; tls may be NULL.  On failure the stream is closed and has a fault. */
bool stream_open(struct stream *stream, const struct address *address, const struct tls *tls);
/* Whether the connection was made; call it once the socket is writable. */
bool stream_is_connected(struct stream *stream);
void stream_close(struct stream *stream);

ssize_t stream_read(struct stream *stream, void *data, size_t len);
/* After STREAM_WANTS_*, the next call must begin with the same bytes. */
ssize_t stream_write(struct stream *stream, const void *data, size_t len);

/* Sets the fault for an errno, or 0 for the end of the input, and returns STREAM_CLOSED. */
ssize_t stream_closed(struct stream *stream, int error);
/* The fault for a server that has been silent for so long. */
struct fault stream_timeout(const struct stream *stream, uint64_t timeout_ms);

#endif
