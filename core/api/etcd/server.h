/* The module's state on one serving thread.  Its files share it; all run on that thread. */
#ifndef API_ETCD_SERVER_H
#define API_ETCD_SERVER_H

#include "api/etcd/module.h"
#include "base/assert.h"
#include "base/budget.h"
#include "base/list.h"
#include "overload/pool.h"
#include "service/service.h"

#define ETCD_VERSION "3.7.0"

struct event;
struct rpc_routes;

/* The calls of one connection that wait for the same thing, oldest first. */
struct rpc_lane {
    struct list link; /* in the server's queue, unless it is empty */
    struct list calls;
    size_t count;
};

enum rpc_wait { RPC_FOR_REQUEST, RPC_FOR_RESPONSE, RPC_FOR_SLOT, RPC_WAITS };

/* These are of all threads, because one connection may need nearly all of each. */
extern struct pool etcd_streams, etcd_stream_input, etcd_responses, etcd_watches;

struct etcd_server {
    struct event_base *base;
    struct service *service;
    struct api *api;
    const struct rpc_routes *routes;
    uint64_t (*clock_us)(void);
    struct etcd_limits limits;
    struct event *turn, *sweep;
    uint64_t now_us; /* when the newest input or sweep began */
    uint64_t opened_us;
    uint64_t draining_us; /* since when the node stops; 0: it does not */

    /* rpc.c */
    struct list rpcs;  /* all that are not over */
    struct list due;   /* those that have work for the next turn */
    struct list over;  /* to be reused after the flush, when no caller can know them any more */
    struct list spare; /* to be reused now */
    size_t spare_count;
    size_t canceled;  /* calls without a client that the service has not released yet */
    size_t rpc_count; /* in `rpcs` and `over` */
    size_t unswept;   /* calls that the sweep has yet to look at */

    /* rpc_queue.c and rpc_memory.c */
    struct list queues[RPC_WAITS]; /* of lanes, in the order of their turns */
    struct pool calls, messages, queued;
    size_t request_bytes; /* in flight */

    struct budget inflated; /* rpc_input.c; since the last flush */

    /* grpc.c */
    size_t large_windows; /* connections that have them */
    struct list connections, dirty;
    struct list unparsed; /* connections whose input waits for a turn */
    struct nghttp2_session_callbacks *callbacks;
    struct nghttp2_option *options;

    struct list awaiting_progress; /* watch_stream.c */
    size_t watch_requests;         /* watch.c; since the last flush */
};

/* Asks for a turn after the loop has looked at its sockets. */
void etcd_server_want_turn(struct etcd_server *server);
/* Keeps the sweeps going until there are no connections and no calls. */
void etcd_server_want_sweep(struct etcd_server *server);
/* Whether calls with the metadata `hasleader` have waited long enough. */
bool etcd_server_is_leaderless(const struct etcd_server *server);

#endif
