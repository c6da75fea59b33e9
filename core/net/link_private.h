/* The state of a link, and the calls between its files. */
#ifndef NET_LINK_PRIVATE_H
#define NET_LINK_PRIVATE_H

#include <sys/socket.h>

#include "base/recent.h"
#include "net/link.h"
#include "net/tcp_state.h"
#include "plugin/transport.h"

enum { LINK_RETRY_FIRST_MS = 20 };

enum link_state {
    LINK_WAITING,
    LINK_RESOLVING,
    LINK_NEXT, /* one address did not do, the next one is about to be tried */
    LINK_CONNECTING,
    LINK_GREETING,
    LINK_READY
};

/* This and the next are zero unless the link is ready. */
struct link_pacing {
    struct event *writable;
    bool is_blocked;        /* until the socket is writable */
    size_t credit_bytes;    /* may enter the output before the kernel is asked again */
    size_t low_water_bytes; /* TCP_NOTSENT_LOWAT */
};

struct link_keepalive {
    struct event *tick;
    struct link *standby;
    bool is_supported;   /* A pong has come on this connection. */
    bool has_new_pong;   /* since the last tick */
    bool is_replacement; /* The connection before this one went silent. */
    uint64_t silent_us;
    uint64_t loss_us; /* It rises with each loss, and falls with time. */
    uint32_t retransmissions;
    uint64_t acked_bytes; /* when the standby was dialed */
};

struct link {
    struct link_config config;
    char *peer_name, *address,
        *other_address; /* the other is tried when the first did not do; NULL: none */
    enum link_state state;
    struct event *timer;
    struct bufferevent *bev;
    struct bufferevent *first_dial; /* It stays open while `bev` dials the same address again. */
    struct link_pacing pacing;
    struct link_keepalive keepalive;
    bool is_standby;
    int segment_bytes;           /* TCP_MAXSEG; 0 leaves it to the kernel */
    bool is_extended;            /* This attempt has got more time for its handshake. */
    uint32_t handshake_timeouts; /* in a row */
    struct dkv_certificate certificate;
    /* The connection before a takeover.  Frames wait until the peer has read all of it and closed it. */
    struct bufferevent *previous;
    struct evbuffer *waiting; /* frames, to be sent in parts when the output has room */
    struct resolve *resolve;
    struct addrinfo *late_answer;      /* of a lookup that an attempt has not waited for */
    struct link *to_origin;            /* of link_try_origin */
    struct addrinfo *addresses;        /* of the attempt under way, or of the connection */
    const struct addrinfo *first, *at; /* where it began, and where it is */
    struct sockaddr_storage last_good; /* the peer was last met here; ss_family 0: never */
    char tried[300];                   /* what came of the addresses so far */
    bool is_answered;
    bool was_backoff_reset; /* since the link was last ready */
    uint32_t verdict;
    uint32_t retry_ms;
    uint64_t time_left_us; /* of the attempt at this address, once the timer has expired */
    struct recent noted;   /* why it was lost or did not come about; empty once it is ready */
    char lost[300];        /* the same of the last attempt, for those who may not know addresses */
};

/* Gives another link to the same peer, which reports neither its state nor refusals. */
struct link *link__new_sibling(const struct link *link, const char *address,
                               const char *other_address);
/* Ends the attempt under way, takes the connection of to_origin, and calls ready(). */
void link__continue_at_origin(struct link *link);
/* Resets the connection, takes that of the standby, and calls lost() and ready(). */
void link__continue_on_standby(struct link *link);
/* Ends the connection or the attempt, and tries again later. */
void link__drop(struct link *link, const char *why);
void link__set_callbacks(struct link *link);

/* link_dial.c */
void link__connect(struct link *link);
void link__start_timeout(struct link *link);
void link__on_timeout(struct link *link);
/* Makes this dial the link's connection, and closes the other. */
void link__keep_dial(struct link *link, struct bufferevent *bev);

/* link_output.c */
void link__start_pacing(struct link *link);
void link__stop_pacing(struct link *link);
size_t link__burst_bytes(const struct tcp_state *tcp);

/* link_keepalive.c */
void link__start_keepalive(struct link *link);
void link__stop_keepalive(struct link *link);
void link__shrink_segments(struct link *link); /* of the next connections */

#endif
