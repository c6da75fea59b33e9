/* The watches of one stream of Watch/Watch, and what they send.  On the thread of the server.
 *
 * They share the op of the call, and have no queue: a stream whose client is slow pauses them.  Each
 * response may end the call, whose watches are then freed over the next turns. */
#ifndef API_ETCD_HANDLERS_WATCH_STREAM_H
#define API_ETCD_HANDLERS_WATCH_STREAM_H

#include "api/etcd/handlers/events.h"
#include "base/table.h"
#include "service/watch/watch.h"

/* The request of a watch that was confirmed to the client, and waits for a barrier to start. */
struct held_request {
    uint64_t input; /* The request ends after so many bytes of the stream's input. */
    uint64_t after;
    struct service_watch_scope scope; /* Its keys are in `bytes`. */
    uint8_t bytes[];
};

struct etcd_watch {
    struct service_watch base;
    struct kv_table_link link;
    struct list in_stream;
    struct watch_encoder encoder;
    int64_t id;
    struct held_request *held; /* owned; NULL unless the watch is held */
};

struct watch_stream {
    struct rpc *rpc;
    struct kv_table watches; /* by id */
    int64_t next_id;
    /* Each watch is in one of these.  A progress request moves the unchecked ones that are synced. */
    struct list synced, unchecked, paused;
    struct list held;         /* in the order of their requests */
    uint64_t tokens_version;  /* that allows the synced ones */
    uint64_t barrier_input;   /* A barrier has followed the requests in so many bytes of input. */
    uint64_t asked_input;     /* the same for the barrier that is under way */
    uint64_t notice_revision; /* of the newest progress notice */
    bool was_admitted;        /* It began without authentication, or has had a watch. */

    struct events_batch batch;
    struct list in_awaiting; /* while progress requests or a batch wait */
    unsigned progress_requests;
    uint64_t progress_revision; /* that all watches must have reached */
};

/* It becomes the state of the call. */
struct watch_stream *watch_stream_open(struct rpc *rpc);
void watch_stream_end(struct watch_stream *s, int status);
/* Ends a stream of the gateway that has neither watches nor requests left. */
void watch_stream_end_if_exhausted(struct watch_stream *s);
void watch_stream_request_progress(struct watch_stream *s);

/* NULL if the stream has no such watch. */
struct etcd_watch *watch_stream_find(const struct watch_stream *s, int64_t id);
/* The watch is unchecked, and has not started.  Without an id in the request it gets next_id. */
struct etcd_watch *watch_stream_add(struct watch_stream *s, const Pb__WatchCreate *request);
/* Both free the watch.  The second also tells the client, and may end the stream. */
void watch_stream_remove(struct watch_stream *s, struct etcd_watch *watch);
void watch_stream_end_watch(struct watch_stream *s, struct etcd_watch *watch, int status);

#endif
