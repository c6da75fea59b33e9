/* Any bytes as the requests of etcd's methods, while a watch and a keep-alive are open.  The server
 * keeps the rules of grpc_client.h, and ends each call that is no stream.  A copy of the keys that
 * follows a watch of all of them has each event's prev_kv, and in the end equals a Range.
 *
 * The input is a byte of options, and then requests: a method's number, a length, a message. */
#include "grpc_client.h"
#include "input.h"

enum {
    REQUESTS_MAX = 48,
    /* Low limits would refuse the calls of the checks. */
    OPTIONS = ETCD_WORLD_ONLY_TOKENS | ETCD_WORLD_LATE_STORAGE,
    /* In the byte of the method: the next request follows without waiting for the answer. */
    IS_CONCURRENT = 128
};

#define BYTES(literal) ((struct dkv_slice){literal, sizeof(literal) - 1})
/* key and range_end of a RangeRequest or a WatchCreate */
#define ALL_KEYS "\x0a\x01\x00\x12\x01\x00"

struct run {
    struct etcd_world *world;
    struct grpc_client client;
    struct grpc_call *watch, *keep_alive; /* the input's */
    json_t *copy;                         /* from key to packed KeyValue, both percent-encoded */
    int64_t revision;                     /* of the copy */
};

static json_t *encode(const void *data, size_t len)
{
    struct buf text = {0};
    json_t *json;

    dkv_assert(len > 0);
    api_world_encode(&text, data, len);
    json = json_stringn((const char *)text.data, text.len);
    buf_fini(&text);
    return json;
}

/* NULL for NULL. */
static json_t *encode_record(const Pb__KeyValue *kv)
{
    struct buf packed = {0};
    json_t *json;

    if (kv == NULL)
        return NULL;
    message_add_to_buf(&packed, kv);
    json = encode(packed.data, packed.len);
    buf_fini(&packed);
    return json;
}

static void on_range(void *records, const ProtobufCMessage *message)
{
    const Pb__RangeResponse *response = (const Pb__RangeResponse *)message;

    dkv_assert(response->count == (int64_t)response->n_kvs && !response->more);
    for (size_t i = 0; i < response->n_kvs; i++) {
        json_t *key = encode(response->kvs[i]->key.data, response->kvs[i]->key.len);

        json_object_set_new(records, json_string_value(key), encode_record(response->kvs[i]));
        json_decref(key);
    }
}

static void apply_event(json_t *copy, const Pb__Event *event)
{
    json_t *key = encode(event->kv->key.data, event->kv->key.len);
    json_t *previous = encode_record(event->prev_kv);
    json_t *known = json_object_get(copy, json_string_value(key));

    dkv_assert(known == NULL ? previous == NULL : json_equal(known, previous));
    if (event->type == PB__EVENT__TYPE__PUT)
        json_object_set_new(copy, json_string_value(key), encode_record(event->kv));
    else
        dkv_assert(json_object_del(copy, json_string_value(key)) == 0);
    json_decref(previous);
    json_decref(key);
}

static void on_events(void *run, const ProtobufCMessage *message)
{
    const Pb__WatchResponse *response = (const Pb__WatchResponse *)message;
    struct run *r = run;

    dkv_assert(!response->canceled);
    if (response->n_events == 0)
        return;
    dkv_assert(response->header->revision > r->revision);
    r->revision = response->header->revision;
    for (size_t i = 0; i < response->n_events; i++) {
        dkv_assert(response->events[i]->kv->mod_revision == r->revision);
        apply_event(r->copy, response->events[i]);
    }
}

static struct grpc_call *call_with(struct run *r, unsigned method, struct dkv_slice message)
{
    struct grpc_call *call = grpc_client_call(&r->client, method, API_WORLD_TOKEN);

    grpc_client_send_message(&r->client, call, message, 0);
    return call;
}

static void settle(struct run *r)
{
    etcd_world_settle(r->world);
    grpc_client_check(&r->client);
}

static json_t *read_all(struct run *r)
{
    struct grpc_call *call = call_with(r, CALL_RANGE, BYTES(ALL_KEYS));
    json_t *records = json_object();

    call->on_message = on_range;
    call->ctx = records;
    settle(r);
    dkv_assert(call->status == GRPC_OK);
    return records;
}

static void send_on_stream(struct run *r, struct grpc_call **call, unsigned method,
                           struct dkv_slice message)
{
    if (*call == NULL || (*call)->status != GRPC_NO_STATUS)
        *call = call_with(r, method, message);
    else
        grpc_client_send_message(&r->client, *call, message, 0);
}

static void send_request(struct run *r, unsigned method, struct dkv_slice message)
{
    if (method == CALL_WATCH)
        send_on_stream(r, &r->watch, method, message);
    else if (method == CALL_KEEP_ALIVE)
        send_on_stream(r, &r->keep_alive, method, message);
    else
        grpc_client_send_end(&r->client, call_with(r, method, message));
}

/* Lease 1 exists, and is kept alive. */
static void open_streams(struct run *r)
{
    struct grpc_call *watch = call_with(r, CALL_WATCH, BYTES("\x0a\x08" ALL_KEYS "\x30\x01"));

    watch->on_message = on_events;
    watch->ctx = r;
    send_request(r, CALL_GRANT, BYTES("\x08\x3c\x10\x01"));
    send_request(r, CALL_KEEP_ALIVE, BYTES("\x08\x01"));
    settle(r);
    dkv_assert(watch->messages == 1 && r->keep_alive->messages == 1);
}

static void check_end(struct run *r)
{
    json_t *records;

    settle(r);
    for (size_t i = 0; i < r->client.call_count; i++)
        dkv_assert(!r->client.calls[i].has_sent_end || r->client.calls[i].status != GRPC_NO_STATUS);
    records = read_all(r);
    dkv_assert(json_equal(records, r->copy));
    json_decref(records);
    etcd_world_check_idle(r->world);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct dkv_slice input = {data, size};
    struct run r = {.world = etcd_world_new(input_byte(&input) & OPTIONS)};

    grpc_client_init(&r.client, r.world, GRPC_CLIENT_WINDOW_LARGE);
    r.copy = read_all(&r);
    open_streams(&r);
    for (unsigned i = 0; i < REQUESTS_MAX && input.len > 0; i++) {
        unsigned byte = input_byte(&input);

        send_request(&r, byte % IS_CONCURRENT % CALL_METHODS, input_piece(&input));
        if (byte < IS_CONCURRENT)
            settle(&r);
    }
    check_end(&r);
    json_decref(r.copy);
    grpc_client_fini(&r.client);
    etcd_world_free(&r.world);
    return 0;
}
