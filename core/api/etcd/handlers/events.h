/* The changes of one revision as a WatchResponse.  On the thread of the server. */
#ifndef API_ETCD_HANDLERS_EVENTS_H
#define API_ETCD_HANDLERS_EVENTS_H

#include "api/etcd/wire/rpc.h"
#include "api/watch_encoder.h"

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

#endif
