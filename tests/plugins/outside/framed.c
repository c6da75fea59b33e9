/* A transport plugin that changes the bytes: a libevent filter that sends them in records.
 *
 * A record is a length and an Adler-32 checksum, of four big-endian bytes each, and then the data.
 * To compress or encrypt, transform the data in encode() and decode(). */
#include <dkv/transport.h>

#include <arpa/inet.h>
#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <stdio.h>
#include <stdlib.h>

enum { HEADER_BYTES = 8, DATA_BYTES_MAX = 16384 };

struct record {
    uint32_t len, checksum;
    unsigned char data[DATA_BYTES_MAX];
};

struct connection {
    struct bufferevent *filter;
};

static uint32_t checksum(const unsigned char *data, size_t len)
{
    uint64_t low = 1, high = 0;

    for (size_t i = 0; i < len; i++) {
        low += data[i];
        high += low;
    }
    return (uint32_t)((high % 65521) << 16 | low % 65521);
}

/* libevent ignores BEV_ERROR, so only the event ends the connection. */
static enum bufferevent_filter_result fail(const struct connection *c)
{
    bufferevent_trigger_event(c->filter, BEV_EVENT_ERROR, BEV_TRIG_DEFER_CALLBACKS);
    return BEV_ERROR;
}

/* libevent calls a filter again as long as it returns BEV_OK and `from` is not empty. */
static enum bufferevent_filter_result encode(struct evbuffer *from, struct evbuffer *to,
                                             ev_ssize_t limit, enum bufferevent_flush_mode mode,
                                             void *c)
{
    struct record record;
    int len = evbuffer_remove(from, record.data, sizeof(record.data));

    (void)limit, (void)mode;
    if (len <= 0)
        return BEV_NEED_MORE;
    record.len = htonl((uint32_t)len);
    record.checksum = htonl(checksum(record.data, (size_t)len));
    return evbuffer_add(to, &record, HEADER_BYTES + (size_t)len) == 0 ? BEV_OK : fail(c);
}

/* A bad record stays in `from`, so nothing behind it is ever decoded. */
static enum bufferevent_filter_result decode(struct evbuffer *from, struct evbuffer *to,
                                             ev_ssize_t limit, enum bufferevent_flush_mode mode,
                                             void *c)
{
    struct record record;
    size_t len;

    (void)limit, (void)mode;
    if (evbuffer_copyout(from, &record, HEADER_BYTES) < HEADER_BYTES)
        return BEV_NEED_MORE;
    len = ntohl(record.len);
    if (len > DATA_BYTES_MAX)
        return fail(c);
    if (evbuffer_get_length(from) < HEADER_BYTES + len)
        return BEV_NEED_MORE;
    (void)evbuffer_copyout(from, &record, HEADER_BYTES + len);
    if (checksum(record.data, len) != ntohl(record.checksum) ||
        evbuffer_add(to, record.data, len) != 0)
        return fail(c);
    (void)evbuffer_drain(from, HEADER_BYTES + len);
    return BEV_OK;
}

static int framed_wrap(struct dkv_transport *transport, struct event_base *base, evutil_socket_t fd,
                       int role, const char *peer_name, struct bufferevent **bev_out,
                       struct dkv_error *err)
{
    struct bufferevent *lower;
    struct connection *c;

    (void)transport, (void)role, (void)peer_name;
    if (fd >= 0 && evutil_make_socket_nonblocking(fd) != 0) {
        (void)snprintf(err->text, sizeof(err->text), "socket %d cannot be used", (int)fd);
        return err->status = DKV_EIO;
    }
    c = calloc(1, sizeof(*c));
    if (c == NULL)
        return err->status = DKV_ENOMEM;
    lower = bufferevent_socket_new(base, fd, BEV_OPT_CLOSE_ON_FREE);
    c->filter = bufferevent_filter_new(lower, decode, encode, BEV_OPT_CLOSE_ON_FREE, free, c);
    if (c->filter == NULL)
        abort(); /* The daemon's libevent ends the process itself when memory is out. */
    *bev_out = c->filter;
    return DKV_OK;
}

static int framed_peer(struct dkv_transport *transport, struct bufferevent *bev,
                       struct dkv_peer *peer_out)
{
    (void)transport, (void)bev;
    (void)snprintf(peer_out->detail, sizeof(peer_out->detail), "framed");
    return DKV_OK;
}

static int framed_open(const struct dkv_transport_args *args, struct dkv_transport **transport_out,
                       struct dkv_error *err)
{
    struct dkv_transport *transport = calloc(1, sizeof(*transport));

    (void)args;
    if (transport == NULL)
        return err->status = DKV_ENOMEM;
    *transport_out = transport;
    return DKV_OK;
}

static void framed_close(struct dkv_transport *transport)
{
    free(transport);
}

static const struct dkv_transport_ops framed_ops = {
    .size = sizeof(struct dkv_transport_ops),
    .open = framed_open,
    .close = framed_close,
    .wrap = framed_wrap,
    .peer = framed_peer,
};

DKV_PLUGIN_DECLARE(.name = "framed", .version = "1.0", .kind = DKV_PLUGIN_TRANSPORT, .abi_minor = 4,
                   .summary = "records with checksums, an example", .ops.transport = &framed_ops);
