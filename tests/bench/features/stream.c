/* Requests, and blocking connections for writes and watches. */
#include "bench/features/features.h"

#include <errno.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

enum { READ_BYTES = 64 << 10, PATIENCE_S = 60 };

void add_request(struct buf *to, const char *method, const char *target, const char *headers,
                 struct dkv_slice body)
{
    buf_addf(to, "%s %s HTTP/1.1\r\nHost: localhost\r\n%s", method, target, headers);
    if (body.len > 0)
        buf_addf(to, "Content-Length: %zu\r\n", body.len);
    buf_add_text(to, "\r\n");
    if (body.len > 0)
        buf_add(to, body.data, body.len);
}

void stream_open(struct stream *stream, const struct server *server, size_t line_max)
{
    const struct timeval patience = {.tv_sec = PATIENCE_S};
    const int on = 1;

    *stream = (struct stream){.fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)};
    if (stream->fd < 0 ||
        setsockopt(stream->fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience)) != 0 ||
        setsockopt(stream->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)) != 0 ||
        connect(stream->fd, (const struct sockaddr *)&server->address, sizeof(server->address)) !=
            0)
        die("cannot connect to %s: %s", server->name, strerror(errno));
    response_init(&stream->response, line_max);
}

void stream_close(struct stream *stream)
{
    (void)close(stream->fd);
    response_fini(&stream->response);
}

void stream_send(struct stream *stream, const char *method, const char *target, const char *body)
{
    struct buf request = {0};

    add_request(&request, method, target, "", (struct dkv_slice){body, strlen(body)});
    if (send(stream->fd, request.data, request.len, MSG_NOSIGNAL) != (ssize_t)request.len)
        die("cannot send %s %s: %s", method, target, strerror(errno));
    buf_fini(&request);
    response_reset(&stream->response);
    stream->taken = 0;
}

static void receive(struct stream *stream)
{
    struct response *response = &stream->response;
    size_t room = response->body_max - response->body_len;
    char data[READ_BYTES];
    ssize_t got;

    if (room == 0)
        die("a line has more than %zu bytes", response->body_max);
    got = recv(stream->fd, data, room < sizeof(data) ? room : sizeof(data), 0);
    if (got <= 0)
        die("an answer is cut short: %s", got == 0 ? "the connection has ended" : strerror(errno));
    (void)response_feed(response, data, (size_t)got);
    if (response->state == RESPONSE_BROKEN)
        die("an answer is not HTTP");
}

int stream_finish(struct stream *stream)
{
    while (stream->response.state != RESPONSE_DONE)
        receive(stream);
    return stream->response.status;
}

const char *stream_line(struct stream *stream)
{
    struct response *response = &stream->response;

    for (;;) {
        size_t left = response->body_len - stream->taken;
        char *line = left == 0 ? NULL : response->body + stream->taken;
        char *end = left == 0 ? NULL : memchr(line, '\n', left);

        if (end != NULL) {
            *end = '\0';
            stream->taken += (size_t)(end - line) + 1;
            if (strstr(line, "\"events\"") == NULL)
                die("a watch has ended: %s", line);
            return line;
        }
        if (response->state == RESPONSE_DONE)
            die("a watch has ended with status %d", response->status);
        if (left > 0)
            memmove(response->body, line, left);
        response->body_len = left;
        stream->taken = 0;
        receive(stream);
    }
}
