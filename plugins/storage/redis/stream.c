#include "stream.h"

#include <errno.h>
#include <string.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/denied.h"
#include "tls.h"

/* Redis sets the mode of its socket at each start, so a chmod of that would not last. */
static struct fault fault_of_denied_socket(const char *path)
{
    if (access(path, F_OK) != 0 && errno == EACCES)
        return fault_make(FAULT_TRANSIENT, "%s", denied_explain(path, W_OK, EACCES).text);
    return fault_make(FAULT_TRANSIENT, "%s: check unixsocketperm and the groups of dkv's user",
                      strerror(EACCES));
}

bool stream_open(struct stream *stream, const struct address *address, const struct tls *tls)
{
    *stream = (struct stream){.fd = address_connect(address)};
    if (stream->fd < 0) {
        if (errno == EACCES && address->at.ss_family == AF_UNIX)
            stream->fault =
                fault_of_denied_socket(((const struct sockaddr_un *)&address->at)->sun_path);
        else
            (void)stream_closed(stream, errno);
        return false;
    }
    if (tls == NULL || tls_attach(tls, stream))
        return true;
    stream_close(stream);
    return false;
}

bool stream_is_connected(struct stream *stream)
{
    socklen_t len = sizeof(int);
    int error = 0;

    (void)getsockopt(stream->fd, SOL_SOCKET, SO_ERROR, &error, &len);
    if (error != 0)
        (void)stream_closed(stream, error);
    return error == 0;
}

void stream_close(struct stream *stream)
{
    if (stream->ssl != NULL)
        tls_detach(stream);
    if (stream->fd >= 0)
        (void)close(stream->fd);
    stream->ssl = NULL;
    stream->fd = -1;
}

ssize_t stream_closed(struct stream *stream, int error)
{
    bool is_hangup = error == 0 || error == ECONNRESET || error == EPIPE;
    const char *hint = stream->has_no_output_limit ? "" : "; check its client-output-buffer-limit";

    if (!is_hangup)
        stream->fault = fault_make(FAULT_TRANSIENT, "%s", strerror(error));
    /* A TLS port and a proxy without a backend look the same, so this is no permanent fault. */
    else if (!stream->has_received && stream->ssl == NULL)
        stream->fault = fault_make(FAULT_TRANSIENT,
                                   "it ends connections without a reply%s; if it requires TLS, "
                                   "write rediss:// in \"server\"",
                                   hint);
    else
        stream->fault = fault_make(FAULT_TRANSIENT, "it ends connections%s", hint);
    return STREAM_CLOSED;
}

struct fault stream_timeout(const struct stream *stream, uint64_t timeout_ms)
{
    return fault_make(FAULT_TRANSIENT, "no answer for %llu ms%s", (unsigned long long)timeout_ms,
                      stream->ssl != NULL && !stream->has_received
                          ? "; if the port has no TLS, write redis:// in \"server\""
                          : "");
}

static ssize_t plain_read(struct stream *stream, void *data, size_t len)
{
    ssize_t got = recv(stream->fd, data, len, 0);

    if (got < 0 && (errno == EAGAIN || errno == EINTR))
        return STREAM_WANTS_READ;
    return got > 0 ? got : stream_closed(stream, got == 0 ? 0 : errno);
}

ssize_t stream_read(struct stream *stream, void *data, size_t len)
{
    ssize_t got = stream->ssl != NULL ? tls_read(stream, data, len) : plain_read(stream, data, len);

    stream->has_received |= got > 0;
    return got;
}

ssize_t stream_write(struct stream *stream, const void *data, size_t len)
{
    ssize_t put;

    if (stream->ssl != NULL)
        return tls_write(stream, data, len);
    put = send(stream->fd, data, len, MSG_NOSIGNAL);
    if (put < 0 && (errno == EAGAIN || errno == EINTR))
        return STREAM_WANTS_WRITE;
    return put >= 0 ? put : stream_closed(stream, errno);
}
