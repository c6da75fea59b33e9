/* The state of a link, and the calls between its files. */
#ifndef NET_LINK_PRIVATE_H
#define NET_LINK_PRIVATE_H

#include <sys/socket.h>

#include "base/recent.h"
#include "net/link.h"

enum link_state {
    LINK_WAITING,
    LINK_RESOLVING,
    LINK_NEXT, /* one address did not do, the next one is about to be tried */
    LINK_CONNECTING,
    LINK_GREETING,
    LINK_READY
};

struct link {
    struct link_config config;
    char *peer_name, *address,
        *other_address; /* the other is tried when the first did not do; NULL: none */
    enum link_state state;
    struct event *timer;
    struct bufferevent *bev;
    struct dkv_certificate certificate;
    /* The connection before a takeover.  Frames wait until the peer has read all of it and closed it. */
    struct bufferevent *previous;
    struct evbuffer *waiting; /* frames, to be sent in parts when the output has room */
    struct resolve *resolve;
    struct link *to_origin;            /* of link_try_origin */
    struct addrinfo *addresses;        /* of the attempt under way, or of the connection */
    const struct addrinfo *first, *at; /* where it began, and where it is */
    struct sockaddr_storage last_good; /* the peer was last met here; ss_family 0: never */
    char tried[300];                   /* what came of the addresses so far */
    bool is_answered;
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

#endif
