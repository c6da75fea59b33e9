#include "net/inbound_private.h"

#include <errno.h>
#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/event.h>
#include <event2/listener.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/address.h"
#include "base/assert.h"
#include "base/list.h"
#include "base/mem.h"
#include "base/refusals.h"
#include "net/tcp_state.h"

enum {
    HELLO_TIMEOUT_US = 3 * 1000 * 1000, /* and what the round trips take */
    HELLO_BYTES_MAX = 4096,
    PAUSE_S = 1,
    BACKLOG = 128,
    ACCEPTED_MAX = 16,
    /* A frame that comes in one piece is no longer than what a link keeps ahead, which is half of this. */
    WHOLE_BYTES_MAX = 256 << 10,
    FRAME_TIMEOUT_S = 2, /* and the time that its length takes on the slowest line: */
    SLOWEST_BYTES_PER_S = 8000,
    FRAME_STALL_S = 30 /* on top, for a sender that pauses within a frame */
};

static void connection_free(struct connection *c)
{
    list_remove(&c->link);
    c->inbound->count--;
    event_free(c->deadline);
    evbuffer_free(c->parts.bytes);
    bufferevent_free(c->bev);
    free(c);
}

static void tell_refused(const struct connection *c, const char *why)
{
    char who[NET_NAME_MAX + ADDRESS_TEXT_SIZE + 4];

    snprintf(who, sizeof(who), "%s%s%s", c->name, c->name[0] != '\0' ? " at " : "", c->origin);
    refusals_tell(REFUSED_PEER, who, why);
}

static void refuse(struct connection *c, const char *why)
{
    tell_refused(c, why);
    connection_free(c);
}

/* Who was not let in yet is refused. */
void inbound__close_because(struct connection *c, const char *why)
{
    char text[400];

    if (!c->is_greeted) {
        refuse(c, why);
        return;
    }
    snprintf(text, sizeof(text), "closing the connection from %s at %s: %s", c->name, c->origin,
             why);
    c->inbound->config.note(c->inbound->config.ctx, text);
    connection_free(c);
}

void inbound__send(struct connection *c, enum frame_type type, const struct buf *payload)
{
    frame_add(bufferevent_get_output(c->bev), type, payload);
    (void)transport_flush(c->inbound->config.transport, c->bev);
}

void inbound__report_sending(const struct connection *c)
{
    const struct inbound_config *config = &c->inbound->config;

    if (c->is_greeted && config->sending != NULL)
        config->sending(config->ctx, c->from);
}

static void answer_hello(struct connection *c, const struct net_hello_answer *answer)
{
    struct buf payload = {0};

    net_hello_answer_encode(&payload, answer);
    inbound__send(c, FRAME_HELLO_ANSWER, &payload);
    buf_fini(&payload);
}

/* Frames are taken as from the member whose id is in the hello, so that member has to be the caller: by the
 * name in the same hello, and by what the transport proves. */
static bool is_who_it_says(struct connection *c, const struct net_hello *hello,
                           struct net_hello_answer *answer)
{
    struct inbound_config *config = &c->inbound->config;
    const char *name = config->name_of(config->ctx, hello->from);

    answer->verdict = NET_UNKNOWN_NODE;
    if (name != NULL && strcmp(name, hello->name) != 0)
        snprintf(answer->why, sizeof(answer->why), "node %s connects with the id of node %s",
                 hello->name, name);
    else if (proof_holds(config->transport, c->bev, hello->name, &c->certificate, answer->why,
                         sizeof(answer->why)))
        answer->verdict = NET_WELCOME;
    return answer->verdict == NET_WELCOME;
}

/* False if the connection is gone. */
static bool on_hello(struct connection *c, const uint8_t *data, size_t len)
{
    struct net_hello hello;
    struct net_hello_answer answer = {.verdict = NET_WELCOME};

    if (net_hello_decode(data, len, &hello) != DKV_OK) {
        inbound__close_because(c, "its hello makes no sense");
        return false;
    }
    memcpy(c->name, hello.name, sizeof(c->name));
    if (is_who_it_says(c, &hello, &answer))
        c->inbound->config.greet(c->inbound->config.ctx, &hello, &answer);
    answer_hello(c, &answer);
    if (answer.verdict != NET_WELCOME) {
        if (!net_verdict_is_news(answer.verdict))
            tell_refused(c, answer.why);
        /* The peer reads the answer and closes; the deadline is for one that does not. */
        c->is_refused = true;
        return false;
    }
    c->from = hello.from;
    c->is_greeted = true;
    (void)event_del(c->deadline);
    inbound__start_keepalive(c);
    return true;
}

static bool take_part(struct connection *c, struct stream *s)
{
    size_t len = s->header.payload_len;
    const uint8_t *bytes = evbuffer_pullup(s->bytes, (ev_ssize_t)len);

    if (bytes == NULL || !frame_payload_is_intact(&s->header, bytes)) {
        inbound__close_because(c, "part of a frame was corrupted in transit");
        return false;
    }
    (void)evbuffer_remove_buffer(s->bytes, c->parts.bytes, len);
    return true;
}

/* This and the next: false if the connection is gone. */
static bool take_payload(struct connection *c, struct stream *s)
{
    size_t len = s->header.payload_len;
    struct blob *payload;
    bool goes_on = true;

    s->is_reading_payload = false;
    if (c->is_frame_timed && s == &c->whole) {
        (void)event_del(c->deadline);
        c->is_frame_timed = false;
    }
    if (s->header.type == FRAME_PART)
        return take_part(c, s);
    payload = blob_try((uint32_t)len);
    if (payload == NULL) {
        inbound__close_because(c, "no memory for a frame");
        return false;
    }
    (void)evbuffer_remove(s->bytes, payload->bytes, len);
    if (!frame_payload_is_intact(&s->header, payload->bytes)) {
        inbound__close_because(c, "a frame was corrupted in transit");
        goes_on = false;
    } else if (!c->is_greeted) {
        goes_on = on_hello(c, payload->bytes, len);
    } else if (s->header.type == FRAME_PING) {
        c->wants_pongs = true;
    } else {
        c->inbound->config.frame(c->inbound->config.ctx, c->from, s->header.type, payload);
    }
    blob_unref(payload);
    return goes_on;
}

static bool take_header(struct connection *c, struct stream *s)
{
    uint8_t bytes[FRAME_HEADER_BYTES];
    const char *why = "out of order";

    (void)evbuffer_remove(s->bytes, bytes, sizeof(bytes));
    if (frame_decode_header(bytes, &s->header, &why) != DKV_OK ||
        (s->header.type == FRAME_HELLO) == c->is_greeted ||
        (s->header.type == FRAME_PART && s == &c->parts) ||
        (!c->is_greeted && s->header.payload_len > HELLO_BYTES_MAX)) {
        inbound__close_because(c, why);
        return false;
    }
    if (s == &c->whole && s->header.payload_len > WHOLE_BYTES_MAX) {
        inbound__close_because(c, "a frame is too long: its length was corrupted in transit");
        return false;
    }
    s->is_reading_payload = true;
    return true;
}

static bool has_next(const struct stream *s)
{
    return evbuffer_get_length(s->bytes) >=
           (s->is_reading_payload ? s->header.payload_len : FRAME_HEADER_BYTES);
}

/* The checksum of a frame covers its length too, but can be computed only at its end.  If the length was
 * damaged on the way, that may be far: what the peer says until then would be taken for the rest of this
 * frame. */
static void limit_time_of_frame(struct connection *c)
{
    struct timeval limit = {.tv_sec = FRAME_TIMEOUT_S +
                                      (time_t)c->whole.header.payload_len / SLOWEST_BYTES_PER_S};

    if (!c->is_greeted || !c->whole.is_reading_payload || c->is_frame_timed)
        return;
    c->is_frame_timed = true;
    c->frame_left_us = (uint64_t)limit.tv_sec * 1000000;
    limit.tv_sec += FRAME_STALL_S;
    (void)event_add(c->deadline, &limit);
}

static void on_read(struct bufferevent *bev, void *arg)
{
    struct connection *c = arg;
    struct stream *s;

    if (c->is_refused) {
        (void)evbuffer_drain(bufferevent_get_input(bev), SIZE_MAX);
        return;
    }
    c->was_read = true;
    for (;;) {
        s = has_next(&c->parts) ? &c->parts : &c->whole;
        if (!has_next(s))
            break;
        if (!(s->is_reading_payload ? take_payload(c, s) : take_header(c, s)))
            return; /* the connection may be gone */
    }
    limit_time_of_frame(c);
    if (c->whole.is_reading_payload || c->parts.is_reading_payload)
        inbound__report_sending(c);
}

/* Whoever has a connection break, or only looks whether somebody listens, is not worth a line. */
static void on_event(struct bufferevent *bev, short what, void *arg)
{
    struct connection *c = arg;
    struct dkv_transport *transport = c->inbound->config.transport;
    struct dkv_error why = {0};

    if (what & BEV_EVENT_CONNECTED)
        return;
    if ((what & BEV_EVENT_ERROR) && !c->is_greeted && transport->ops->explain != NULL)
        transport->ops->explain(transport, transport_plugin_bev(bev), &why);
    if (why.status == DKV_EPERM)
        refuse(c, why.text);
    else
        connection_free(c);
}

/* Of the hello, from the accept on, or of a frame from its header on; however the bytes trickle. */
static void on_deadline(evutil_socket_t fd, short what, void *arg)
{
    struct connection *c = arg;

    (void)fd;
    (void)what;
    if (c->is_refused)
        connection_free(c);
    else
        inbound__close_because(c,
                               c->is_greeted ? "a frame did not end in time" : "no hello in time");
}

/* Those that were not let in and have its address, from this one on. */
static uint32_t count_its_kind(const struct connection *first)
{
    uint32_t count = 0;

    for (const struct list *at = &first->link; at != &first->inbound->connections; at = at->next) {
        const struct connection *c = container_of(at, struct connection, link);

        count += !c->is_greeted && strcmp(c->origin, first->origin) == 0;
    }
    return count;
}

/* Who was not let in gives way: the oldest from the address that has the most.  So a stranger who connects again
 * and again does not end the handshake of a member. */
static bool make_room(struct inbound *inbound)
{
    struct connection *chosen = NULL;
    uint32_t most = 0, left = inbound->count;

    if (inbound->count < inbound->config.connections_max)
        return true;
    for (struct list *at = inbound->connections.next; left > most; at = at->next, left--) {
        struct connection *c = container_of(at, struct connection, link);
        uint32_t count = c->is_greeted ? 0 : count_its_kind(c);

        if (count > most) {
            chosen = c;
            most = count;
        }
    }
    if (chosen != NULL)
        inbound__close_because(chosen, "it has said nothing that is known, and others wait");
    return chosen != NULL;
}

static void pause_accepting(struct inbound *inbound, struct timeval pause)
{
    for (size_t i = 0; i < inbound->listeners_count; i++)
        (void)evconnlistener_disable(inbound->listeners[i]);
    (void)event_add(inbound->pause, &pause);
}

/* libevent accepts as long as somebody waits.  Whoever connects faster than that would hold the loop for
 * ever, so the rest has to wait for its next turn. */
static void pace_accepting(struct inbound *inbound)
{
    if (++inbound->accepted_now >= ACCEPTED_MAX)
        pause_accepting(inbound, (struct timeval){0});
}

void inbound_adopt(struct inbound *inbound, evutil_socket_t fd, const struct sockaddr *from)
{
    struct dkv_transport *transport = inbound->config.transport;
    uint64_t limit_us = HELLO_TIMEOUT_US + tcp_state_handshake_us(fd);
    struct timeval limit = {.tv_sec = (time_t)(limit_us / 1000000),
                            .tv_usec = (suseconds_t)(limit_us % 1000000)};
    struct connection *c;
    struct dkv_error err = {0};
    int status;

    if (!make_room(inbound)) {
        inbound->config.note(inbound->config.ctx,
                             "closing a new connection: too many are open that peers made");
        close(fd);
        return;
    }
    c = xcalloc(1, sizeof(*c));
    status = transport->ops->wrap(transport, inbound->config.base, fd, DKV_ROLE_PEER_SERVER, NULL,
                                  &c->bev, &err);
    if (status != DKV_OK && status != DKV_PENDING) {
        inbound->config.note(inbound->config.ctx, err.text);
        close(fd);
        free(c);
        return;
    }
    address_format_host(from, c->origin);
    c->inbound = inbound;
    c->bev = transport_adapt(c->bev);
    c->whole.bytes = bufferevent_get_input(c->bev);
    c->parts.bytes = evbuffer_new();
    inbound->count++;
    list_push(&inbound->connections, &c->link);
    bufferevent_setcb(c->bev, on_read, NULL, on_event, c);
    c->deadline = evtimer_new(inbound->config.base, on_deadline, c);
    dkv_assert(c->deadline != NULL && c->parts.bytes != NULL); /* libevent got xmalloc */
    (void)event_add(c->deadline, &limit);
    (void)bufferevent_enable(c->bev, EV_READ);
}

static void on_accept(struct evconnlistener *listener, evutil_socket_t fd, struct sockaddr *address,
                      int address_len, void *arg)
{
    struct inbound *inbound = arg;

    (void)listener;
    (void)address_len;
    inbound->is_accept_failing = false;
    pace_accepting(inbound);
    inbound_adopt(inbound, fd, address);
}

/* A listening socket stays readable while nobody can be accepted: watched, it would keep the loop
 * turning. */
static void on_accept_error(struct evconnlistener *listener, void *arg)
{
    struct inbound *inbound = arg;
    int error = EVUTIL_SOCKET_ERROR();
    char text[160];

    (void)listener;
    if (error == ECONNABORTED || error == EPROTO)
        return; /* that one has gone */
    pause_accepting(inbound, (struct timeval){.tv_sec = PAUSE_S});
    if (inbound->is_accept_failing)
        return;
    inbound->is_accept_failing = true;
    snprintf(text, sizeof(text), "accepting connections of peers fails, and is tried again: %s",
             strerror(error));
    inbound->config.note(inbound->config.ctx, text);
}

static void on_pause_over(evutil_socket_t fd, short what, void *arg)
{
    struct inbound *inbound = arg;

    (void)fd;
    (void)what;
    inbound->accepted_now = 0;
    for (size_t i = 0; i < inbound->listeners_count; i++)
        (void)evconnlistener_enable(inbound->listeners[i]);
}

int inbound_open(const struct inbound_config *config, const char *listen_address,
                 struct inbound **inbound_out, struct dkv_error *err)
{
    struct address_sockets sockets;
    struct inbound *inbound;
    int status = address_listen(listen_address, false, &sockets, err);

    if (status != DKV_OK)
        return status;
    inbound = xcalloc(1, sizeof(*inbound));
    inbound->config = *config;
    list_init(&inbound->connections);
    inbound->pause = evtimer_new(config->base, on_pause_over, inbound);
    inbound->tick = event_new(config->base, -1, EV_PERSIST, inbound__on_tick, inbound);
    dkv_assert(inbound->pause != NULL && inbound->tick != NULL);
    for (size_t i = 0; i < sockets.count; i++) {
        struct evconnlistener *listener = evconnlistener_new(
            config->base, on_accept, inbound, LEV_OPT_CLOSE_ON_FREE | LEV_OPT_CLOSE_ON_EXEC,
            BACKLOG, sockets.fds[i]);

        dkv_assert(listener != NULL); /* libevent got xmalloc */
        evconnlistener_set_error_cb(listener, on_accept_error);
        inbound->listeners[inbound->listeners_count++] = listener;
    }
    *inbound_out = inbound;
    return DKV_OK;
}

void inbound_close(struct inbound **inbound)
{
    struct inbound *i = *inbound;

    if (i == NULL)
        return;
    *inbound = NULL;
    for (size_t k = 0; k < i->listeners_count; k++)
        evconnlistener_free(i->listeners[k]);
    event_free(i->pause);
    event_free(i->tick);
    while (!list_is_empty(&i->connections))
        connection_free(container_of(i->connections.next, struct connection, link));
    free(i);
}

void inbound_close_from(struct inbound *inbound, uint64_t id)
{
    FOR_EACH (connection, c, &inbound->connections, link) {
        if (c->is_greeted && c->from == id)
            connection_free(c);
    }
}

void inbound_check_names(struct inbound *inbound)
{
    char why[NET_WHY_MAX];

    FOR_EACH (connection, c, &inbound->connections, link) {
        if (c->is_greeted && !proof_holds(inbound->config.transport, c->bev, c->name,
                                          &c->certificate, why, sizeof(why)))
            refuse(c, why);
    }
}

static const struct connection *newest_from(const struct inbound *inbound, uint64_t id)
{
    const struct connection *newest = NULL;

    FOR_EACH (connection, c, &inbound->connections, link) {
        if (c->is_greeted && c->from == id)
            newest = c;
    }
    return newest;
}

const struct dkv_certificate *inbound_certificate(const struct inbound *inbound, uint64_t id)
{
    const struct connection *c = newest_from(inbound, id);

    return c == NULL ? NULL : &c->certificate;
}

const char *inbound_origin(const struct inbound *inbound, uint64_t id)
{
    const struct connection *c = newest_from(inbound, id);

    return c == NULL ? NULL : c->origin;
}

void inbound_each_certificate(const struct inbound *inbound, proof_certificate_fn *each, void *ctx)
{
    FOR_EACH (connection, c, &inbound->connections, link) {
        if (c->is_greeted && c->certificate.not_after != 0)
            each(ctx, &c->certificate);
    }
}
