/* Inside core/http: the server's state. */
#ifndef HTTP_SERVER_H
#define HTTP_SERVER_H

#include "base/address.h"
#include "base/list.h"
#include "http/http.h"
#include "overload/pool.h"

#define HTTP_SWEEP_MS   250
#define HTTP_STALL_US   (UINT64_C(2000) * HTTP_SWEEP_MS)
#define HTTP_DATE_MAX   192
#define HTTP_SPARES_MAX 256u /* exchanges kept for the next request */

struct http_conn;
struct event;
struct exchange;
struct sockaddr;

/* The clients of one address, while there are any. */
struct http_source {
    struct pool connections; /* with the arrivals */
    uint8_t ip[16], ip_len;
};

struct listener {
    struct list link;
    struct evconnlistener *events;
};

struct http_server {
    struct http_config config;
    struct http_handler handler;
    struct event_base *base;
    struct http_stats stats;
    struct list open, dead, dirty;
    struct list arrivals; /* see arrivals.c */
    uint32_t arrivals_count, handshakes_now;
    struct list orphans, spares;
    uint32_t spares_count;
    uint64_t held_bytes;     /* of requests */
    uint64_t buffered_bytes; /* in the connections' buffers, both ways, when last counted */
    uint64_t long_bytes;     /* of whole answers, as opposed to streams, in `answers` */
    uint64_t sized_bytes;    /* of bodies with a Content-Length, in `bodies` */
    struct pool connections, requests, bodies, answers, waiting, waiting_bodies;
    struct exchange *overflowing; /* whose body exceeds `bodies`, or NULL; see queue.c */
    uint32_t queued[POOL_KINDS];
    struct list queue; /* by http_conn.in_queue, the oldest first */
    uint64_t next_id;
    void *per_ip; /* struct http_source: a tree of tsearch(3) */
    struct event *sweep, *flush;
    bool flush_is_due, is_flushing;
    uint32_t sweep_left;  /* connections that this sweep has not looked at */
    uint64_t sweep_crowd; /* the most connections and arrivals during it; 0 between two sweeps */
    uint64_t swept_us;    /* when its last step was */

    struct list listeners;
    int reserve_fd; /* given up to refuse a connection when there are no descriptors left */
    bool is_accepting;
    bool accepts_after_flush; /* the listeners are paused until the end of this turn */
    uint32_t accepted_now;    /* in this turn */
    uint64_t turn_since_us;   /* when this turn first read; 0: it has not */
    bool is_draining;
    uint64_t draining_since_us;
    void (*drained)(void *ctx);
    void *drained_ctx;
    uint64_t warned_us;
    uint64_t now_us; /* when the present callback began */

    /* The Date field, which each sweep renews. */
    char common[HTTP_DATE_MAX];
    size_t common_len;
};

uint64_t http__now(struct http_server *server); /* reads the clock, keeps it in now_us */
void http__server_mark(struct http_server *server, struct http_conn *conn);
/* Ends the turn of the loop if it has lasted long enough. */
void http__server_end_turn(struct http_server *server);
void http__server_set_date(struct http_server *server);
void http__server_warn(struct http_server *server, const char *text);

/* sweep.c: one step of the search for connections whose time is over.  False: more steps must follow. */
bool http__server_sweep(struct http_server *server);

/* admit.c */
/* Takes a connection that was accepted, or refuses it; owns fd. */
void http__server_admit(struct http_server *server, evutil_socket_t fd, const struct sockaddr *sa);
/* Makes a connection of an fd that has got a place; owns fd and the place.  since_us: when it was accepted.
 * NULL: the transport did not take it. */
struct http_conn *http__server_take(struct http_server *server,
                                    const struct http_transport *transport, evutil_socket_t fd,
                                    struct pool_holder *holder, struct http_source *source,
                                    uint64_t since_us);
void http__server_turn_away(struct http_server *server, evutil_socket_t fd, const char *why);
/* Gives a place back.  source is NULL where the connections of an address are not counted. */
void http__source_leave(struct http_server *server, struct pool_holder *holder,
                        struct http_source *source);
/* False if bytes have come that are about to be read. */
bool http__is_silent(evutil_socket_t fd);

/* arrivals.c: owns fd and its place until the client has said something. */
void http__arrival_add(struct http_server *server, evutil_socket_t fd, struct pool_holder *holder,
                       struct http_source *source);
/* Closes the oldest silent one that was accepted by until_us, and whose client has at least `held` of
 * the pool.  False: there is none. */
bool http__arrivals_close_one(struct http_server *server, struct pool *pool, uint64_t held,
                              uint64_t until_us);
uint32_t http__arrivals_sweep(struct http_server *server, uint32_t most); /* how many it ended */
void http__arrivals_free(struct http_server *server);

/* listen.c */
void http__listeners_free(struct http_server *server);
void http__listeners_pause(struct http_server *server);
void http__listeners_resume(struct http_server *server);

#endif
