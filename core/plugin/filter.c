/* Makes a transport's filter behave like a socket.
 *
 * A filter takes all output at once and calls back meanwhile, which would defeat every limit and lose
 * the last bytes at a close.  So the daemon gets a filter of its own on top, whose output keeps each
 * chunk until the kernel has it. */
#include "plugin/transport.h"

#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <netinet/tcp.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/minmax.h"

enum { CHUNK_BYTES = 64 << 10, UNFILTERED_BYTES_MAX = 16 << 20 };

struct adapter {
    struct bufferevent *top, *filter;
    struct event *changed; /* is active after any buffer of the stack has changed */
    size_t chunk_bytes;    /* at the front of the top's output, which the filter has got */
};

static size_t buffered(struct bufferevent *bev, struct evbuffer *(*side)(struct bufferevent *))
{
    size_t bytes = 0;

    for (; bev != NULL; bev = bufferevent_get_underlying(bev))
        bytes += evbuffer_get_length(side(bev));
    return bytes;
}

static void write_next_chunk(struct adapter *a)
{
    struct evbuffer *output = bufferevent_get_output(a->top);

    if (a->chunk_bytes > 0 && evbuffer_drain(output, a->chunk_bytes) == 0)
        bufferevent_trigger(a->top, EV_WRITE, BEV_TRIG_DEFER_CALLBACKS);
    a->chunk_bytes = (size_t)min_u64(evbuffer_get_length(output), CHUNK_BYTES);
    if (a->chunk_bytes == 0)
        return;
    /* The filter sees the chunk only with BEV_FLUSH, so that a compressor keeps nothing back. */
    (void)bufferevent_disable(a->filter, EV_WRITE);
    (void)bufferevent_write(a->filter, evbuffer_pullup(output, (int)a->chunk_bytes),
                            a->chunk_bytes);
    (void)bufferevent_enable(a->filter, EV_WRITE);
    (void)bufferevent_flush(a->filter, EV_WRITE, BEV_FLUSH);
}

static void on_changed(evutil_socket_t fd, short what, void *arg)
{
    struct adapter *a = arg;
    bufferevent_event_cb owner;

    (void)fd;
    (void)what;
    bufferevent_getcb(a->top, NULL, NULL, &owner, NULL);
    if (owner == NULL)
        return; /* It has been freed, and waits for its finalizer. */
    /* libevent would leave input in the filter if it came just as reading was disabled. */
    if (evbuffer_get_length(bufferevent_get_input(a->filter)) > 0 &&
        bufferevent_read_buffer(a->filter, bufferevent_get_input(a->top)) == 0)
        bufferevent_trigger(a->top, EV_READ, BEV_TRIG_DEFER_CALLBACKS);
    /* libevent ignores BEV_ERROR, and would collect the refused input without end. */
    if (buffered(a->filter, bufferevent_get_input) > UNFILTERED_BYTES_MAX)
        bufferevent_trigger_event(a->top, BEV_EVENT_ERROR | BEV_EVENT_READING, 0);
    else if (buffered(a->filter, bufferevent_get_output) == 0)
        write_next_chunk(a);
}

static void activate(struct evbuffer *buffer, const struct evbuffer_cb_info *info, void *event)
{
    (void)buffer;
    (void)info;
    event_active(event, 0, 0);
}

static enum bufferevent_filter_result hold(struct evbuffer *from, struct evbuffer *to,
                                           ev_ssize_t max, enum bufferevent_flush_mode mode,
                                           void *arg)
{
    (void)from;
    (void)to;
    (void)max;
    (void)mode;
    (void)arg;
    return BEV_NEED_MORE;
}

static void adapter_free(void *arg)
{
    struct adapter *a = arg;

    for (struct bufferevent *at = a->top; at != NULL; at = bufferevent_get_underlying(at)) {
        (void)evbuffer_remove_cb(bufferevent_get_input(at), activate, a->changed);
        (void)evbuffer_remove_cb(bufferevent_get_output(at), activate, a->changed);
    }
    event_free(a->changed);
    free(a);
}

struct bufferevent *transport_adapt(struct bufferevent *bev)
{
    struct adapter *a;

    if (bufferevent_get_underlying(bev) == NULL)
        return bev;
    a = xcalloc(1, sizeof(*a));
    a->filter = bev;
    a->changed = event_new(bufferevent_get_base(bev), -1, 0, on_changed, a);
    a->top = bufferevent_filter_new(bev, NULL, hold, BEV_OPT_CLOSE_ON_FREE, adapter_free, a);
    dkv_assert(a->changed != NULL && a->top != NULL); /* libevent got xmalloc */
    for (struct bufferevent *at = a->top; at != NULL; at = bufferevent_get_underlying(at)) {
        (void)evbuffer_add_cb(bufferevent_get_input(at), activate, a->changed);
        (void)evbuffer_add_cb(bufferevent_get_output(at), activate, a->changed);
    }
    return a->top;
}

struct bufferevent *transport_plugin_bev(struct bufferevent *bev)
{
    return bufferevent_get_underlying(bev) != NULL ? bufferevent_get_underlying(bev) : bev;
}

int transport_connect(struct bufferevent *bev, const struct sockaddr *address, int len)
{
    struct bufferevent *lowest = bev;
    int result;

    while (bufferevent_get_underlying(lowest) != NULL)
        lowest = bufferevent_get_underlying(lowest);
    result = bufferevent_socket_connect(lowest, address, len);
    /* A filter gets no flush(), in which it could set up the new socket. */
    if (result == 0 && lowest != bev)
        (void)setsockopt(bufferevent_getfd(lowest), IPPROTO_TCP, TCP_NODELAY, &(int){1},
                         sizeof(int));
    return result;
}

int transport_flush(struct dkv_transport *transport, struct bufferevent *bev)
{
    bool can_flush = transport->ops->flush != NULL && bufferevent_get_underlying(bev) == NULL;

    return can_flush ? transport->ops->flush(transport, bev) : DKV_PENDING;
}
