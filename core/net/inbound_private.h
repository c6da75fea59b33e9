/* The state of the inbound connections, and the calls between their files. */
#ifndef NET_INBOUND_PRIVATE_H
#define NET_INBOUND_PRIVATE_H

#include "base/address.h"
#include "base/list.h"
#include "net/inbound.h"

struct inbound {
    struct inbound_config config;
    struct evconnlistener *listeners[ADDRESS_SOCKETS_MAX];
    size_t listeners_count;
    struct event *pause;    /* until connections are accepted again */
    uint32_t accepted_now;  /* since the last pause */
    bool is_accept_failing; /* as the last attempt said */
    struct event *tick;     /* runs while there are connections of members */
    struct list connections;
    uint32_t count;
};

struct stream {
    struct evbuffer *bytes;
    struct frame_header header;
    bool is_reading_payload;
};

struct connection {
    struct list link;
    struct inbound *inbound;
    struct bufferevent *bev;
    struct event *deadline; /* until the hello was welcome; then, until a frame ends */
    bool is_greeted, is_refused, is_frame_timed;
    uint64_t from;
    char name[NET_NAME_MAX];
    struct dkv_certificate certificate;
    char origin[ADDRESS_TEXT_SIZE]; /* for the log */
    struct stream whole, parts;     /* the input; and what came in parts, put together */
    uint64_t frame_left_us;         /* of a timed frame; it falls only while bytes arrive */
    uint64_t silent_us;
    uint32_t segments_received; /* at the last tick */
    bool was_read;              /* since the last tick */
    bool wants_pongs, is_pong_due, has_just_ponged;
};

/* Logs the reason, and frees the connection. */
void inbound__close_because(struct connection *c, const char *why);
void inbound__send(struct connection *c, enum frame_type type, const struct buf *payload);
void inbound__report_sending(const struct connection *c);

/* inbound_keepalive.c */
void inbound__on_tick(evutil_socket_t fd, short what, void *arg);
/* For a connection that was just let in.  It may close a stale one of the same peer. */
void inbound__start_keepalive(struct connection *c);

#endif
