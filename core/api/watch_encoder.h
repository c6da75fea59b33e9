/* Encodes the events of one revision for a watch, on the thread of its service.
 *
 * A short revision is encoded once, for all watches of a range and format.  A long one is encoded for
 * each watch, one fragment in a turn.  The service finishes it before it serves the next watch. */
#ifndef API_WATCH_ENCODER_H
#define API_WATCH_ENCODER_H

#include "service/watch/watch.h"

struct evbuffer;

struct watch_codec {
    void (*add)(struct buf *to, unsigned format, const struct kv_change *change, bool is_first);
    void (*end)(struct buf *to, unsigned format); /* may be NULL */
    bool (*filters)(unsigned format,
                    const struct kv_change *change); /* True omits it; may be NULL. */
    bool sorts_keys; /* Otherwise a transaction's events follow its operations. */
    bool shows_values, shows_old_values; /* Only these are plain for add(). */
};

/* It is zeroed between revisions. */
struct watch_encoder {
    /* NULL for a short revision.  Each contiguous part has as many whole events as fit into 1.5 MiB,
     * and at least one. */
    struct evbuffer *fragments;
    size_t change_count; /* that they cover */
};

/* False: the watch must return SERVICE_UNFINISHED.  Otherwise the events are in `fragments`, or
 * else in changes->encodings[format].  The caller sends them and resets the encoder. */
bool watch_encoder_run(struct watch_encoder *encoder, struct service_changes *changes,
                       unsigned format, const struct watch_codec *codec);
void watch_encoder_reset(struct watch_encoder *encoder);

#endif
