#include "api/etcd/handlers/events.h"

#include <event2/buffer.h>

#include "api/etcd/handlers/keys.h"
#include "service/watch.h"

enum { FIRST_ENCODING = SERVICE_ENCODINGS_MAX - EVENTS_FORMS };

static void add_event(struct buf *to, unsigned format, const struct kv_change *change,
                      bool is_first)
{
    unsigned form = format - FIRST_ENCODING;
    const struct kv_record deletion = {.revision = change->revision};
    Pb__WatchResponse response = PB__WATCH_RESPONSE__INIT;
    Pb__Event event = PB__EVENT__INIT, *one = &event;
    Pb__KeyValue kv, previous;

    (void)is_first;
    if ((form & (change->has_new ? EVENTS_NO_PUT : EVENTS_NO_DELETE)) != 0)
        return;
    event.type = change->has_new ? PB__EVENT__TYPE__PUT : PB__EVENT__TYPE__DELETE;
    event.kv = etcd_key_value(change->key, change->has_new ? &change->new_record : &deletion, &kv);
    if (change->has_old && (form & EVENTS_PREVIOUS) != 0)
        event.prev_kv = etcd_key_value(change->key, &change->old_record, &previous);
    response.n_events = 1;
    response.events = &one;
    message_add_to_buf(to, &response);
}

bool events_pack(struct watch_encoder *encoder, struct service_changes *changes, unsigned form,
                 struct events *events_out)
{
    static const struct watch_codec codec = {.add = add_event};
    const struct buf *packed = &changes->encodings[FIRST_ENCODING + form];

    dkv_assert(form < EVENTS_FORMS);
    if (!watch_encoder_run(encoder, changes, FIRST_ENCODING + form, &codec))
        return false;
    *events_out = (struct events){{packed->data, packed->len}, encoder->fragments};
    return true;
}

static void send_fragments(struct rpc *rpc, Pb__WatchResponse *response, struct evbuffer *fragments)
{
    struct evbuffer *one = message_buffer_new();

    do {
        int moved =
            evbuffer_remove_buffer(fragments, one, evbuffer_get_contiguous_space(fragments));

        dkv_assert(moved > 0);
        response->fragment = evbuffer_get_length(fragments) > 0;
        rpc_send(rpc, response, one);
    } while (response->fragment);
    evbuffer_free(one);
}

void events_send(struct rpc *rpc, int64_t watch_id, uint64_t revision, struct events events,
                 bool may_fragment)
{
    Pb__WatchResponse response = PB__WATCH_RESPONSE__INIT;
    Pb__Header header;

    if (events.shared.len == 0 && events.fragments == NULL)
        return;
    response.header = rpc_header(rpc, revision, &header);
    response.watch_id = watch_id;
    if (events.fragments == NULL)
        rpc_send_with_bytes(rpc, &response, events.shared);
    else if (may_fragment)
        send_fragments(rpc, &response, events.fragments);
    else
        rpc_send(rpc, &response, events.fragments);
}
