#include "api/etcd/handlers/events.h"

#include "api/etcd/handlers/keys.h"
#include "service/watch.h"

enum {
    FIRST_ENCODING = SERVICE_ENCODINGS_MAX - EVENTS_FORMS,
    FRAGMENT_BYTES = 3 << 19 /* etcd's largest request, 1.5 MiB */
};

static void add_event(struct buf *to, const struct kv_change *change, unsigned form)
{
    const struct kv_record deletion = {.revision = change->revision};
    Pb__WatchResponse response = PB__WATCH_RESPONSE__INIT;
    Pb__Event event = PB__EVENT__INIT, *one = &event;
    Pb__KeyValue kv, previous;

    event.type = change->has_new ? PB__EVENT__TYPE__PUT : PB__EVENT__TYPE__DELETE;
    event.kv = etcd_key_value(change->key, change->has_new ? &change->new_record : &deletion, &kv);
    if (change->has_old && (form & EVENTS_PREVIOUS) != 0)
        event.prev_kv = etcd_key_value(change->key, &change->old_record, &previous);
    response.n_events = 1;
    response.events = &one;
    message_add_to_buf(to, &response);
}

struct dkv_slice events_pack(struct service_changes *changes, unsigned form)
{
    struct buf *packed = &changes->encodings[FIRST_ENCODING + form];
    bool is_packed = packed->len > 0;
    struct kv_change change;
    size_t cursor = 0;

    dkv_assert(form < EVENTS_FORMS);
    while (!is_packed && service_changes_next(changes, &cursor, &change)) {
        if ((form & (change.has_new ? EVENTS_NO_PUT : EVENTS_NO_DELETE)) == 0)
            add_event(packed, &change, form);
    }
    return (struct dkv_slice){packed->data, packed->len};
}

/* As many whole events as fit, and at least one. */
static size_t fragment_len(struct dkv_slice events)
{
    const uint8_t *bytes = events.data;
    size_t len = 0;

    while (len < events.len) {
        uint64_t tag, event_len;
        size_t end = len + message_get_varint(bytes + len, &tag);

        end += message_get_varint(bytes + end, &event_len);
        end += event_len;
        if (len > 0 && end > FRAGMENT_BYTES)
            break;
        len = end;
    }
    return len;
}

void events_send(struct rpc *rpc, int64_t watch_id, uint64_t revision, struct dkv_slice events,
                 bool may_fragment)
{
    Pb__WatchResponse response = PB__WATCH_RESPONSE__INIT;
    Pb__Header header;

    response.header = rpc_header(rpc, revision, &header);
    response.watch_id = watch_id;
    while (events.len > 0) {
        size_t len = may_fragment ? fragment_len(events) : events.len;

        response.fragment = len < events.len;
        rpc_send_with_bytes(rpc, &response, (struct dkv_slice){events.data, len});
        events = (struct dkv_slice){(const uint8_t *)events.data + len, events.len - len};
    }
}
