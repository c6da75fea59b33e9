#include "api/watch_encoder.h"

#include <stdlib.h>

#include <event2/buffer.h>

#include "api/buf_move.h"

enum { FRAGMENT_BYTES = 3 << 19 }; /* as in etcd, where it is the largest request */

struct place {
    struct dkv_slice key;
    size_t cursor;
};

static int compare_places(const void *a, const void *b)
{
    return kv_key_compare(((const struct place *)a)->key, ((const struct place *)b)->key);
}

/* Leases that expire together keep their keys apart, and those of each lease are sorted already. */
static void list_places(const struct service_changes *changes, bool sorts_keys, struct buf *places)
{
    struct place place = {0};
    struct kv_change change;
    bool must_sort = false;

    for (size_t next = 0; service_changes_next(changes, &next, &change); place.cursor = next) {
        must_sort |= sorts_keys && change.writer.kind != KV_WRITER_EXPIRY && places->len > 0 &&
                     kv_key_compare(change.key, place.key) < 0;
        place.key = change.key;
        buf_add(places, &place, sizeof(place));
    }
    if (must_sort)
        qsort(places->data, places->len / sizeof(place), sizeof(place), compare_places);
}

/* False: a fragment is full, and more changes follow; or a value is corrupted. */
static bool add_changes(struct watch_encoder *encoder, struct service_changes *changes,
                        unsigned format, const struct watch_codec *codec, const struct buf *places)
{
    struct buf *to = &changes->encodings[format];

    for (size_t i = encoder->change_count; i < places->len / sizeof(struct place); i++) {
        const struct place *place = (const void *)(places->data + i * sizeof(*place));
        size_t len = to->len, cursor = place->cursor;
        struct kv_change change;

        if (len <= FRAGMENT_BYTES && service_changes_next(changes, &cursor, &change) &&
            (codec->filters == NULL || !codec->filters(format, &change))) {
            if (codec->shows_values &&
                !service_changes_decompress(changes, &change, codec->shows_old_values)) {
                to->len = 0;
                watch_encoder_reset(encoder);
                return false;
            }
            codec->add(to, format, &change, i == 0);
        }
        if (len > 0 && to->len > FRAGMENT_BYTES) {
            to->len = len;
            encoder->change_count = i;
            buf_move(&encoder->fragments, to);
            return false;
        }
    }
    return true;
}

bool watch_encoder_run(struct watch_encoder *encoder, struct service_changes *changes,
                       unsigned format, const struct watch_codec *codec)
{
    struct buf *to = &changes->encodings[format];
    struct buf places = {0};
    bool is_complete;

    if (to->len > 0)
        return true;
    list_places(changes, codec->sorts_keys, &places);
    is_complete = add_changes(encoder, changes, format, codec, &places);
    buf_fini(&places);
    if (!is_complete)
        return false;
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
