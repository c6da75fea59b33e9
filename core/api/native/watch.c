/* GET /watch: one line for each revision, as JSON lines or as server-sent events. */
#include "api/rest/routes.h"

#include <inttypes.h>
#include <string.h>
#include <strings.h>

#include "api/rest/json_bytes.h"
#include "api/rest/params.h"
#include "api/rest/reply.h"
#include "api/watch_encoder.h"
#include "service/read/revisions.h"
#include "service/watch/watch.h"

/* Their sum is the index of the encoding that watches with these options share. */
enum { FORMAT_SSE = 1, FORMAT_KEYS = 2, FORMAT_PREVIOUS = 4 };

struct stream {
    struct service_watch watch;
    struct service_watch_scope scope;
    struct watch_encoder encoder;
    uint64_t since;
    bool has_since;
    unsigned format;
};

static struct stream *stream_of(struct service_watch *watch)
{
    return container_of(watch, struct stream, watch);
}

/* --- lines --- */

static void begin_line(struct buf *to, unsigned format, uint64_t revision)
{
    if ((format & FORMAT_SSE) != 0)
        buf_addf(to, "id: %" PRIu64 "\ndata: ", revision);
    buf_addf(to, "{\"revision\":%" PRIu64 ",\"events\":[", revision);
}

static void end_line(struct buf *to, unsigned format)
{
    buf_add_text(to, (format & FORMAT_SSE) != 0 ? "]}\n\n" : "]}\n");
}

static void add_event(struct buf *to, unsigned format, const struct kv_change *change,
                      bool is_first)
{
    bool shows_values = (format & FORMAT_KEYS) == 0;

    if (is_first)
        begin_line(to, format, change->revision);
    else
        buf_add_u8(to, ',');
    buf_add_text(to, change->has_new ? "{\"type\":\"put\"," : "{\"type\":\"delete\",");
    json_bytes_add(to, "key", change->key);
    if (change->has_new && shows_values) {
        buf_add_u8(to, ',');
        json_bytes_add(to, "value", change->new_record.value);
    }
    if (change->has_old && (format & FORMAT_PREVIOUS) != 0) {
        buf_add_text(to, ",\"previous\":{");
        if (shows_values) {
            json_bytes_add(to, "value", change->old_record.value);
            buf_add_u8(to, ',');
        }
        buf_addf(to, "\"revision\":%" PRIu64 "}", change->old_record.revision);
    }
    buf_add_u8(to, '}');
}

/* --- the open stream --- */

static enum service_delivery on_changes(struct service_watch *watch,
                                        struct service_changes *changes)
{
    static const struct watch_codec codec = {add_event, end_line};
    struct http_request *request = call_of(watch->op)->request;
    struct stream *stream = stream_of(watch);
    const struct buf *line = &changes->encodings[stream->format];
    int status;

    if (stream->encoder.fragments == NULL && !http_reply_has_room(request, changes->bytes))
        return SERVICE_NOT_TAKEN;
    if (!watch_encoder_run(&stream->encoder, changes, stream->format, &codec))
        return SERVICE_UNFINISHED;
    status = stream->encoder.fragments != NULL
                 ? http_reply_chunk_after(request, stream->encoder.fragments, "", 0)
                 : http_reply_chunk(request, line->data, line->len);
    watch_encoder_reset(&stream->encoder);
    return status == DKV_OK ? SERVICE_TAKEN : SERVICE_TAKEN_PAUSE;
}

static void on_progress(struct service_watch *watch, uint64_t revision)
{
    unsigned format = stream_of(watch)->format;
    struct buf line = {0};

    begin_line(&line, format, revision);
    end_line(&line, format);
    (void)http_reply_chunk(call_of(watch->op)->request, line.data, line.len);
    buf_fini(&line);
}

static void on_ended(struct service_watch *watch, int status)
{
    reply_status(call_of(watch->op), status);
}

static const struct service_watch_ops stream_ops = {
    .changes = on_changes, .progress = on_progress, .ended = on_ended};

/* The document is one line and ends with a newline. */
static void send_last_line(struct call *call, const void *document, size_t len)
{
    const struct stream *stream = call->state;
    bool is_sse = (stream->format & FORMAT_SSE) != 0;
    struct buf line = {0};

    if (len > 0) {
        buf_add_text(&line, is_sse ? "event: problem\ndata: " : "");
        buf_add(&line, document, len);
        buf_add_text(&line, is_sse ? "\n" : "");
        (void)http_reply_chunk(call->request, line.data, line.len);
        buf_fini(&line);
    }
    http_reply_end(call->request);
}

static void on_drain(struct http_request *request)
{
    service_watch_resume(request->user);
}

/* A client that was killed looks like one that has only half-closed, so both end the watch. */
static void on_abort(struct http_request *request, enum http_abort why)
{
    struct service_watch *watch = request->user;

    (void)why;
    request->on_abort = NULL;
    service_watch_cancel(watch);
    reply_status(call_of(watch->op), SERVICE_EGONE);
}

static void open_stream(struct call *call, uint64_t after)
{
    struct stream *stream = call->state;
    /* Without the header nginx would hold the lines back. */
    const struct http_reply_fields fields = {.content_type = (stream->format & FORMAT_SSE) != 0
                                                                 ? "text/event-stream"
                                                                 : "application/x-ndjson",
                                             .extra = "X-Accel-Buffering: no\r\n"};

    http_reply_start(call->request, 200, &fields);
    call->end_stream = send_last_line;
    call->request->user = &stream->watch;
    call->request->on_drain = on_drain;
    call->request->on_abort = on_abort;
    on_progress(&stream->watch, after);
    if (http_request_is_half_closed(call->request))
        on_abort(call->request, HTTP_ABORT_HALF_CLOSED);
}

static void on_revision(struct service_op *op, int status)
{
    struct call *call = call_of(op);
    struct stream *stream = call->state;
    uint64_t after = 0;

    if (status == DKV_OK && !http_request_has_client(call->request))
        status = SERVICE_EGONE;
    if (status == DKV_OK) {
        after = stream->has_since ? stream->since : op->revision;
        status = service_watch_start(&stream->watch, &stream->scope, after);
    }
    service_unpin(op);
    if (call_succeeded(call, status))
        open_stream(call, after);
}

/* --- the request --- */

static bool take_keys(struct call *call, struct kv_range *keys_out)
{
    struct buf text = {0};
    bool has_key = call_query(call, "key").data != NULL;
    bool has_prefix = call_query(call, "prefix").data != NULL;
    bool is_bad = !call_query_decode(call, has_key ? "key" : "prefix", KV_KEY_BYTES_MAX, &text);

    call_set_key(call, (struct dkv_slice){text.data, is_bad ? 0 : text.len});
    buf_fini(&text);
    *keys_out = (struct kv_range){has_key ? KV_RANGE_KEY : KV_RANGE_PREFIX, .key = call_key(call)};
    if (has_key == has_prefix)
        reply_problem(call, &problem_bad_query,
                      "give either key or prefix; an empty prefix watches all keys");
    else if (is_bad)
        reply_problem(call, &problem_bad_query,
                      "key and prefix take up to %u percent-encoded bytes", KV_KEY_BYTES_MAX);
    else if (has_key && (call->key_len == 0 || call_has_control_bytes(call_key(call))))
        reply_problem(call, &problem_bad_key, "the key is empty or has a control byte");
    else
        return true;
    return false;
}

static bool take_option(struct call *call, const char *name, unsigned bit)
{
    struct stream *stream = call->state;
    bool is_on;

    if (!params_take_switch(call, name, &is_on))
        return false;
    stream->format |= is_on ? bit : 0;
    return true;
}

static bool accepts_events(const struct http_request *request)
{
    static const char type[] = "text/event-stream";
    struct dkv_slice accept = http_request_header(request, "Accept");

    for (size_t i = 0; i + sizeof(type) - 1 <= accept.len; i++) {
        if (strncasecmp((const char *)accept.data + i, type, sizeof(type) - 1) == 0)
            return true;
    }
    return false;
}

/* An EventSource reconnects with its first URL, so the header wins over `since`. */
static bool take_last_event(struct call *call)
{
    struct stream *stream = call->state;
    struct dkv_slice id = http_request_header(call->request, "Last-Event-ID");
    const char *digits = id.data;

    if (id.len == 0)
        return true;
    stream->since = 0;
    stream->has_since = true;
    for (size_t i = 0; i < id.len; i++) {
        if (digits[i] < '0' || digits[i] > '9' || stream->since >= UINT64_MAX / 10) {
            reply_problem(call, &problem_bad_header,
                          "Last-Event-ID takes a revision, as the id of an event has it");
            return false;
        }
        stream->since = stream->since * 10 + (uint64_t)(digits[i] - '0');
    }
    return true;
}

static bool take_request(struct call *call, struct stream *stream)
{
    static const char *const names[] = {"key", "prefix", "since", "keys", "previous", NULL};

    if (!call_check_method(call, "GET") ||
        !call_check_no_condition(call, "a watch has no ETag; use since"))
        return false;
    stream->format = accepts_events(call->request) ? FORMAT_SSE : 0;
    return call_check_query(call, names) && take_keys(call, &stream->scope.keys) &&
           take_option(call, "keys", FORMAT_KEYS) &&
           take_option(call, "previous", FORMAT_PREVIOUS) &&
           params_take_number(call, "since", &stream->since, &stream->has_since) &&
           take_last_event(call);
}

static void state_fini(void *state)
{
    struct stream *stream = state;

    watch_encoder_reset(&stream->encoder);
}

void route_watch(struct call *call, struct dkv_slice rest)
{
    struct stream *stream = call_new_state(call, sizeof(*stream), state_fini);
    int status;

    (void)rest;
    if (!take_request(call, stream))
        return;
    stream->watch.op = &call->op;
    stream->watch.ops = &stream_ops;
    stream->watch.kind =
        (stream->format & FORMAT_KEYS) != 0 ? SERVICE_WATCH_KEYS : SERVICE_WATCH_VALUES;
    status = service_watch_authorize(&stream->watch, &stream->scope.keys);
    if (status == DKV_OK && !http_request_park(call->request))
        status = SERVICE_ETOO_MANY_WAITING;
    if (call_succeeded(call, status))
        service_await_revision(&call->op, stream->since, SERVICE_LINEARIZABLE, on_revision);
}
