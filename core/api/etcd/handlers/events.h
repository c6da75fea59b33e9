/* The events and the end of a watch as WatchResponses.  On the thread of the server. */
#ifndef API_ETCD_HANDLERS_EVENTS_H
#define API_ETCD_HANDLERS_EVENTS_H

#include "api/etcd/wire/rpc.h"
#include "api/watch_encoder.h"

enum { NO_WATCH_ID = -1 };

/* The options of a watch that decide what its events are. */
enum {
    EVENTS_PREVIOUS = 1 << 0,
    EVENTS_NO_PUT = 1 << 1,
    EVENTS_NO_DELETE = 1 << 2,
    EVENTS_FORMS = 8
};

/* The packed field `events`, borrowed from the changes if it is short, and else from the encoder. */
struct events {
    struct dkv_slice shared;
    struct evbuffer *fragments;
};

/* False: as for watch_encoder_run. */
bool events_pack(struct watch_encoder *encoder, struct service_changes *changes, unsigned form,
                 struct events *events_out);
/* Sends them in one response, or in fragments.  The call may end here. */
void events_send(struct rpc *rpc, int64_t watch_id, uint64_t revision, struct events events,
                 bool may_fragment);

/* Whole revisions of a watch that catches up, which become one response.  Its header has the last of
 * them, so a client that resumes from a header skips nothing.  An empty batch is zeroed. */
struct events_batch {
    int64_t watch_id;
    bool may_fragment;
    uint64_t revision, deadline_us;
    size_t bytes;
    struct evbuffer *fragments; /* NULL while all is in `tail` */
    struct buf tail;
};

/* First sends a batch that is full or another watch's.  False: the events were not taken. */
bool events_batch_add(struct rpc *rpc, struct events_batch *batch, int64_t watch_id,
                      uint64_t revision, struct events events, bool may_fragment);
/* Empties the batch, also after the end of the call. */
void events_batch_send(struct rpc *rpc, struct events_batch *batch);

/* `reason` may be NULL.  NO_WATCH_ID refuses a watch that was never created. */
void events_send_canceled(struct rpc *rpc, int64_t id, bool is_compacted, const char *reason);
void events_cancel_for(struct rpc *rpc, int64_t id, int status);

#endif
