/* Plain TCP: bufferevents on sockets, without any protocol of their own.
 *
 * flush() writes to the socket directly.  libevent would instead wait for the socket to become
 * writable: an epoll_ctl to ask for it, a turn of the loop, the write, an epoll_ctl to stop asking.
 * So the first flush that empties the output takes EV_WRITE away from the bufferevent; from then
 * on its owner must flush after every addition, and a flush that leaves something gives EV_WRITE
 * back until a later flush finds the output empty again.
 *
 * Before libevent 2.2, the read event of an accepted socket is the plugin's own too.  2.1 asks how
 * much is there before each read, and then takes at most 4 kB in a turn of the loop. */
#include <errno.h>
#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/bufferevent_struct.h>
#include <event2/event.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/scratch.h"
#include "common/socket.h"
#include "dkv/transport.h"

enum {
    MAX_SINGLE_BYTES = 256 * 1024,
    /* Each of thousands of clients may leave this much in its input before it is paused. */
    FIRST_READ_BYTES = 16 * 1024
};

struct tcp_options {
    struct socket_options socket;
};

struct tcp_transport {
    struct dkv_transport base;
    struct tcp_options options;
};

static int tcp_open(const struct dkv_transport_args *args, struct dkv_transport **transport_out,
                    struct dkv_error *err)
{
    struct tcp_transport *t = calloc(1, sizeof(*t));

    if (t == NULL) {
        err->status = DKV_ENOMEM;
        snprintf(err->text, sizeof(err->text), "out of memory");
        return DKV_ENOMEM;
    }
    t->options = *(const struct tcp_options *)args->options;
    *transport_out = &t->base;
    return DKV_OK;
}

static void tcp_close(struct dkv_transport *transport)
{
    free(transport);
}

static const struct socket_options *options_of(const struct dkv_transport *transport)
{
    return &((const struct tcp_transport *)(const void *)transport)->options.socket;
}

/* Up to the high watermark, if there is one. */
static size_t room_for_input(struct bufferevent *bev)
{
    size_t len = evbuffer_get_length(bev->input), high = bev->wm_read.high;
    size_t most = (size_t)bufferevent_get_max_single_read(bev);

    if (high == 0 || high >= len + most)
        return most;
    return high > len ? high - len : 0;
}

/* After an error here, the next read finds the end of the connection. */
static void read_more(struct evbuffer *input, evutil_socket_t fd, size_t room)
{
    struct evbuffer_iovec space;
    ssize_t got;

    if (evbuffer_reserve_space(input, (ev_ssize_t)room, &space, 1) != 1)
        return;
    got = recv(fd, space.iov_base, room, 0);
    space.iov_len = got > 0 ? (size_t)got : 0;
    (void)evbuffer_commit_space(input, &space, 1);
}

/* Returns as recv does.  The first bytes are copied, so that a short message gets a short buffer. */
static ssize_t read_input(struct evbuffer *input, evutil_socket_t fd, size_t room)
{
    SCRATCH char first[FIRST_READ_BYTES];
    ssize_t got = recv(fd, first, room < sizeof(first) ? room : sizeof(first), 0);

    if (got <= 0)
        return got;
    /* A bufferevent keeps the end of its input frozen against everybody else. */
    (void)evbuffer_unfreeze(input, 0);
    if (evbuffer_add(input, first, (size_t)got) != 0) {
        errno = ENOMEM;
        got = -1;
    } else if (got == sizeof(first) && room > sizeof(first)) {
        read_more(input, fd, room - sizeof(first));
    }
    (void)evbuffer_freeze(input, 0);
    return got;
}

static void stop_reading(struct bufferevent *bev, short what)
{
    int error = errno;

    (void)bufferevent_disable(bev, EV_READ);
    errno = error;
    bufferevent_trigger_event(bev, (short)(what | BEV_EVENT_READING), 0);
}

static void on_readable(evutil_socket_t fd, short what, void *arg)
{
    struct bufferevent *bev = arg;
    size_t room = room_for_input(bev);
    ssize_t got;

    if (room == 0 && what != EV_TIMEOUT)
        return;
    bufferevent_incref(bev);
    if (what == EV_TIMEOUT)
        stop_reading(bev, BEV_EVENT_TIMEOUT);
    else if ((got = read_input(bev->input, fd, room)) > 0)
        bufferevent_trigger(bev, EV_READ, 0);
    else if (got == 0)
        stop_reading(bev, BEV_EVENT_EOF);
    else if (errno != EAGAIN && errno != EINTR)
        stop_reading(bev, BEV_EVENT_ERROR);
    (void)bufferevent_decref(bev);
}

static int tcp_wrap(struct dkv_transport *transport, struct event_base *base, evutil_socket_t fd,
                    int role, const char *peer_name, struct bufferevent **bev_out,
                    struct dkv_error *err)
{
    bool is_client = role != DKV_ROLE_PEER_SERVER && role != DKV_ROLE_PEER_CLIENT;
    struct bufferevent *bev;

    (void)peer_name;
    if (fd >= 0 && evutil_make_socket_nonblocking(fd) != 0) {
        err->status = DKV_EINVAL;
        snprintf(err->text, sizeof(err->text), "socket %d: %s", (int)fd, strerror(errno));
        return DKV_EINVAL;
    }
    bev = bufferevent_socket_new(base, fd, BEV_OPT_CLOSE_ON_FREE);
    if (bev == NULL) {
        err->status = DKV_ENOMEM;
        snprintf(err->text, sizeof(err->text), "no memory for a connection");
        return DKV_ENOMEM;
    }
    (void)bufferevent_set_max_single_read(bev, is_client ? FIRST_READ_BYTES : MAX_SINGLE_BYTES);
    (void)bufferevent_set_max_single_write(bev, MAX_SINGLE_BYTES);
    if (fd >= 0)
        socket_tune(options_of(transport), fd);
    if (fd >= 0 && event_get_version_number() < 0x02020000)
        (void)event_assign(&bev->ev_read, base, fd, EV_READ | EV_PERSIST | EV_FINALIZE, on_readable,
                           bev);
    *bev_out = bev;
    return DKV_OK;
}

static int tcp_peer(struct dkv_transport *transport, struct bufferevent *bev,
                    struct dkv_peer *peer_out)
{
    (void)transport;
    (void)bev;
    *peer_out = (struct dkv_peer){.detail = "tcp"};
    return DKV_OK;
}

static void tcp_explain(struct dkv_transport *transport, struct bufferevent *bev,
                        struct dkv_error *why_out)
{
    int error = EVUTIL_SOCKET_ERROR();
    evutil_socket_t fd = bufferevent_getfd(bev);
    socklen_t len = sizeof(error);

    (void)transport;
    if (error == 0 && fd >= 0)
        (void)getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &len);
    why_out->status = DKV_EIO;
    snprintf(why_out->text, sizeof(why_out->text), "%s",
             error == 0 ? "connection failed" : strerror(error));
}

/* Writing to a socket whose connect has failed would take the error away from libevent, which would
 * then report a connection.  The system call is made only while the loop writes as well: after the
 * first flush that emptied the output there is no doubt. */
static bool may_be_unconnected(struct bufferevent *bev, evutil_socket_t fd)
{
    struct sockaddr_storage peer;
    socklen_t len = sizeof(peer);

    return (bufferevent_get_enabled(bev) & EV_WRITE) != 0 &&
           getpeername(fd, (struct sockaddr *)&peer, &len) != 0;
}

static int flush_blocked(struct bufferevent *bev)
{
    (void)bufferevent_enable(bev, EV_WRITE);
    return DKV_PENDING;
}

/* Returns as evbuffer_write does.  send() bypasses the kernel's file layer, which writev() takes. */
static int write_output(struct evbuffer *output, evutil_socket_t fd)
{
    size_t len = evbuffer_get_length(output);
    ssize_t sent;

    if (len > MAX_SINGLE_BYTES || evbuffer_get_contiguous_space(output) < len)
        return evbuffer_write(output, fd);
    sent = send(fd, evbuffer_pullup(output, -1), len, MSG_NOSIGNAL);
    if (sent > 0)
        (void)evbuffer_drain(output, (size_t)sent);
    return (int)sent;
}

static int tcp_flush(struct dkv_transport *transport, struct bufferevent *bev)
{
    struct evbuffer *output = bufferevent_get_output(bev);
    evutil_socket_t fd = bufferevent_getfd(bev);
    int written, error;

    if (evbuffer_get_length(output) == 0)
        return DKV_OK;
    if (fd < 0 || may_be_unconnected(bev, fd))
        return DKV_PENDING;
    /* A bufferevent keeps the front of its output frozen against everybody else. */
    errno = 0;
    (void)evbuffer_unfreeze(output, 1);
    written = write_output(output, fd);
    error = errno;
    (void)evbuffer_freeze(output, 1);
    if (written > 0 && evbuffer_get_length(output) == 0) {
        if ((bufferevent_get_enabled(bev) & EV_WRITE) != 0) {
            socket_tune(options_of(transport),
                        fd); /* the first flush: the socket may be new to us */
            (void)bufferevent_disable(bev, EV_WRITE);
        }
        return DKV_OK;
    }
    (void)flush_blocked(bev);
    if (written >= 0 || error == EAGAIN || error == EINTR || error == ENOTCONN)
        return DKV_PENDING;
    return DKV_EIO; /* libevent meets the same error at its own write and reports it */
}

static int tcp_end(struct dkv_transport *transport, struct bufferevent *bev)
{
    (void)transport;
    return shutdown(bufferevent_getfd(bev), SHUT_WR) == 0 ? DKV_OK : DKV_EIO;
}

static const struct dkv_option tcp_option_table[] = {
    SOCKET_OPTIONS(struct tcp_options),
    {.name = NULL},
};

static const struct dkv_transport_ops tcp_ops = {
    .size = sizeof(struct dkv_transport_ops),
    .open = tcp_open,
    .close = tcp_close,
    .wrap = tcp_wrap,
    .peer = tcp_peer,
    .explain = tcp_explain,
    .flush = tcp_flush,
    .end = tcp_end,
};

DKV_PLUGIN_DECLARE(.name = "tcp", .version = PACKAGE_VERSION, .kind = DKV_PLUGIN_TRANSPORT,
                   .summary = "plain TCP", .options = tcp_option_table,
                   .options_size = sizeof(struct tcp_options), .ops.transport = &tcp_ops);
