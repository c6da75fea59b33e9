#include "api/watch_encoder.h"

#include <event2/buffer.h>

#include "api/buf_move.h"

enum { FRAGMENT_BYTES = 3 << 19 }; /* as in etcd, where it is the largest request */

bool watch_encoder_run(struct watch_encoder *encoder, struct service_changes *changes,
                       unsigned format, const struct watch_codec *codec)
{
    struct buf *to = &changes->encodings[format];
    struct kv_change change;

    if (to->len > 0)
        return true;
    for (size_t i = 0, cursor = 0; service_changes_next(changes, &cursor, &change); i++) {
        size_t len = to->len;

        if (i >= encoder->change_count && len <= FRAGMENT_BYTES)
            codec->add(to, format, &change, i == 0);
        if (len > 0 && to->len > FRAGMENT_BYTES) {
            to->len = len;
            encoder->change_count = i;
            buf_move(&encoder->fragments, to);
            return false;
        }
    }
    if (codec->end != NULL)
        codec->end(to, format);
    if (encoder->fragments != NULL)
        buf_move(&encoder->fragments, to);
    return true;
}

void watch_encoder_reset(struct watch_encoder *encoder)
{
    if (encoder->fragments != NULL)
        evbuffer_free(encoder->fragments);
    *encoder = (struct watch_encoder){0};
}
