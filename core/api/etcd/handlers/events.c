#include "api/etcd/handlers/events.h"

#include <stdio.h>

#include <event2/buffer.h>

#include "api/buf_move.h"
#include "api/etcd/handlers/keys.h"
#include "overload/pressure.h"
#include "service/read/revisions.h"
#include "service/watch/watch.h"

enum {
    FIRST_ENCODING = SERVICE_ENCODINGS_MAX - EVENTS_FORMS,
    BATCH_FRAGMENT_BYTES = 1 << 20,
    BATCH_BYTES_MAX = 16 << 20,
    /* A watch that waits at a gap in the history still gets the events before it. */
    BATCH_AGE_MAX_US = 1000 * 1000
};

static bool filters(unsigned format, const struct kv_change *change)
{
    return ((format - FIRST_ENCODING) & (change->has_new ? EVENTS_NO_PUT : EVENTS_NO_DELETE)) != 0;
}

static void add_event(struct buf *to, unsigned format, const struct kv_change *change,
                      bool is_first)
{
    unsigned form = format - FIRST_ENCODING;
    const struct kv_record deletion = {.revision = change->revision};
    Pb__WatchResponse response = PB__WATCH_RESPONSE__INIT;
    Pb__Event event = PB__EVENT__INIT, *one = &event;
    Pb__KeyValue kv, previous;

    (void)is_first;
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
    const struct watch_codec codec = {.add = add_event,
                                      .filters = filters,
                                      .shows_values = true,
                                      .shows_old_values = (form & EVENTS_PREVIOUS) != 0};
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

/* --- batches --- */

/* Most gRPC libraries refuse a message above 4 MiB by default, but clientv3 does not. */
static bool fits(const struct rpc *rpc, const struct events_batch *batch, size_t len)
{
    bool may_be_long = batch->may_fragment || rpc->is_clientv3;

    return batch->bytes + len <= (may_be_long ? BATCH_BYTES_MAX : BATCH_FRAGMENT_BYTES);
}

bool events_batch_add(struct rpc *rpc, struct events_batch *batch, int64_t watch_id,
                      uint64_t revision, struct events events, bool may_fragment)
{
    size_t len = events.shared.len;

    if (events.fragments != NULL || rpc_is_output_full(rpc))
        return false;
    if (batch->watch_id != watch_id || !fits(rpc, batch, len))
        events_batch_send(rpc, batch);
    /* Batches are optional, so they leave half of the pool to other answers.  Without spare memory,
     * the next long event would wait for the batch itself, which is in flight. */
    if (rpc->has_ended || pool_is_scarce(&etcd_responses) ||
        pressure_is_contested(rpc->holder->thread->pressure.node))
        return false;
    if (len == 0)
        return true;
    if (batch->bytes == 0) {
        batch->watch_id = watch_id;
        batch->may_fragment = may_fragment;
        batch->deadline_us = rpc->server->clock_us() + BATCH_AGE_MAX_US;
    } else if (batch->tail.len + len > BATCH_FRAGMENT_BYTES) {
        buf_move(&batch->fragments, &batch->tail);
    }
    dkv_assert(revision > batch->revision);
    buf_add(&batch->tail, events.shared.data, len);
    batch->bytes += len;
    batch->revision = revision;
    rpc_set_state_bytes(rpc, batch->bytes);
    return true;
}

void events_batch_send(struct rpc *rpc, struct events_batch *batch)
{
    struct events_batch taken = *batch;

    if (taken.bytes == 0)
        return;
    *batch = (struct events_batch){0};
    rpc_set_state_bytes(rpc, 0);
    if (taken.fragments != NULL)
        buf_move(&taken.fragments, &taken.tail);
    events_send(rpc, taken.watch_id, taken.revision,
                (struct events){{taken.tail.data, taken.tail.len}, taken.fragments},
                taken.may_fragment);
    buf_fini(&taken.tail);
    if (taken.fragments != NULL)
        evbuffer_free(taken.fragments);
}

/* --- cancellations --- */

static uint64_t first_possible_revision(const struct service *service)
{
    uint64_t first = service_oldest_revision(service) + 1;
    uint64_t compacted = service_compacted_revision(service);

    return compacted > first ? compacted : first;
}

void events_send_canceled(struct rpc *rpc, int64_t id, bool is_compacted, const char *reason)
{
    Pb__WatchResponse response = PB__WATCH_RESPONSE__INIT;
    response.watch_id = id;
    response.created = id == NO_WATCH_ID;
    response.canceled = true;
    if (is_compacted)
        response.compact_revision = (int64_t)first_possible_revision(rpc->op.service);
    if (reason != NULL)
        response.cancel_reason = message_borrow(reason);
    rpc_respond(rpc, 0, &response, NULL);
}

/* clientv3 compares the reason with the text of Go's error. */
void events_cancel_for(struct rpc *rpc, int64_t id, int status)
{
    struct etcd_error error = rpc_error_of(rpc, status);
    char reason[RPC_TEXT_MAX];

    (void)snprintf(reason, sizeof(reason), "rpc error: code = %s desc = %s",
                   etcd_codes[error.code].name, error.text);
    events_send_canceled(rpc, id, false, reason);
}
