/* GET /watch: one line for each revision, as JSON lines or as server-sent events.
 *
 * A client resumes with the revision of its last line, which a problem at the end repeats.  The lines
 * with the keys of initial=1 have revision 0, so that a client that has got only some of them gets
 * all of them again. */
#include "api/rest/routes.h"

#include <inttypes.h>
#include <string.h>
#include <strings.h>

#include "api/rest/json_bytes.h"
#include "api/rest/log.h"
#include "api/rest/params.h"
#include "api/rest/reply.h"
#include "api/watch_encoder.h"
#include "base/slice.h"
#include "service/watch/stream.h"

/* Their sum is the index of the encoding that watches with these options share. */
enum { FORMAT_SSE = 1, FORMAT_KEYS = 2, FORMAT_PREVIOUS = 4 };

/* Go's bufio.Scanner and aiohttp refuse lines that are much longer. */
enum { KEYS_LINE_BYTES = 32 << 10 };

struct stream {
    struct service_stream source;
    struct call *call;
    struct watch_encoder encoder;
    struct buf keys; /* the events of the next line of keys */
    unsigned format;
};

static struct stream *stream_of(struct service_stream *source)
{
    return container_of(source, struct stream, source);
}

/* --- lines --- */

/* Each of the further `fields` ends with a comma. */
static void begin_line(struct buf *to, unsigned format, uint64_t revision, const char *fields)
{
    if ((format & FORMAT_SSE) != 0)
        buf_addf(to, "id: %" PRIu64 "\ndata: ", revision);
    buf_addf(to, "{\"revision\":%" PRIu64 ",%s\"events\":[", revision, fields);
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
        begin_line(to, format, change->revision, "");
    else
        buf_add_u8(to, ',');
    buf_add_text(to, change->has_new ? "{\"type\":\"put\"," : "{\"type\":\"delete\",");
    json_bytes_add(to, "key", change->key);
    if (change->writer.kind == KV_WRITER_EXPIRY)
        buf_add_text(to, ",\"expired\":true");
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

/* The line has the first keys_len bytes of stream->keys as its events. */
static void send_line(struct stream *stream, uint64_t revision, const char *fields, size_t keys_len)
{
    struct buf line = {0};

    dkv_assert(keys_len <= stream->keys.len);
    begin_line(&line, stream->format, revision, fields);
    buf_add(&line, stream->keys.data, keys_len);
    end_line(&line, stream->format);
    stream->call->revision = revision;
    stream->source.is_blocked =
        http_reply_chunk(stream->call->request, line.data, line.len) != DKV_OK;
    buf_fini(&line);
}

/* --- the keys of initial=1 --- */

static void on_reset(struct service_stream *source, int cause)
{
    const char *field = "\"reset\":\"initial\",";

    if (cause == SERVICE_ECOMPACTED)
        field = "\"reset\":\"compacted\",";
    else if (cause == SERVICE_EFUTURE)
        field = "\"reset\":\"future_revision\",";
    send_line(stream_of(source), 0, field, 0);
}

static void on_flush(struct service_stream *source)
{
    struct stream *stream = stream_of(source);

    if (stream->keys.len > 0)
        send_line(stream, 0, "", stream->keys.len);
    buf_fini(&stream->keys);
}

static bool on_key(struct service_stream *source, struct dkv_slice key,
                   const struct kv_record *record)
{
    struct stream *stream = stream_of(source);
    struct buf *to = &stream->keys;
    size_t before = to->len;

    if (!http_reply_has_room(stream->call->request, before + key.len + record->value.len))
        return false;
    json_bytes_separate(to);
    buf_add_text(to, "{\"type\":\"put\",");
    json_bytes_add(to, "key", key);
    if (!source->keys_only) {
        buf_add_u8(to, ',');
        json_bytes_add(to, "value", record->value);
    }
    buf_addf(to, ",\"revision\":%" PRIu64 "}", record->revision);
    /* An event that does not fit begins the next line, without its comma. */
    if (before > 0 && to->len > KEYS_LINE_BYTES) {
        send_line(stream, 0, "", before);
        to->len -= before + 1;
        memmove(to->data, to->data + before + 1, to->len);
    }
    if (to->len > KEYS_LINE_BYTES)
        on_flush(source);
    return true;
}

static void on_synced(struct service_stream *source, uint64_t revision)
{
    send_line(stream_of(source), revision, "\"synced\":true,", 0);
}

/* --- the open stream --- */

static enum service_delivery on_changes(struct service_stream *source,
                                        struct service_changes *changes)
{
    struct stream *stream = stream_of(source);
    const struct watch_codec codec = {.add = add_event,
                                      .end = end_line,
                                      .sorts_keys = true,
                                      .shows_values = (stream->format & FORMAT_KEYS) == 0,
                                      .shows_old_values = (stream->format & FORMAT_PREVIOUS) != 0};
    struct http_request *request = stream->call->request;
    const struct buf *line = &changes->encodings[stream->format];
    int status;

    if (stream->encoder.fragments == NULL && !http_reply_has_room(request, changes->bytes))
        return SERVICE_NOT_TAKEN;
    if (!watch_encoder_run(&stream->encoder, changes, stream->format, &codec))
        return SERVICE_UNFINISHED;
    stream->call->revision = changes->revision;
    status = stream->encoder.fragments != NULL
                 ? http_reply_chunk_after(request, stream->encoder.fragments, "", 0)
                 : http_reply_chunk(request, line->data, line->len);
    watch_encoder_reset(&stream->encoder);
    return status == DKV_OK ? SERVICE_TAKEN : SERVICE_TAKEN_PAUSE;
}

static void on_progress(struct service_stream *source, uint64_t revision)
{
    struct stream *stream = stream_of(source);

    send_line(stream, revision, "", 0);
}

static void on_ended(struct service_stream *source, int status)
{
    reply_status(stream_of(source)->call, status);
}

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
    service_stream_resume(request->user);
}

/* A client that was killed looks like one that has only half-closed, so both end the watch. */
static void on_abort(struct http_request *request, enum http_abort why)
{
    (void)why;
    request->on_abort = NULL;
    service_stream_end(request->user, SERVICE_EGONE);
}

static bool on_opened(struct service_stream *source)
{
    const struct stream *stream = stream_of(source);
    struct call *call = stream->call;
    /* Python's requests reads a text type without a charset as Latin-1. */
    const char *type = (stream->format & FORMAT_SSE) != 0 ? "text/event-stream; charset=utf-8"
                                                          : "application/x-ndjson";
    /* Without the header nginx would hold the lines back. */
    const struct http_reply_fields fields = {.content_type = type,
                                             .extra = "X-Accel-Buffering: no\r\n"};

    /* A client that is cut off amid the keys starts over, so a slow one would never finish. */
    call->request->allows_slow_reader = source->sends_keys;
    http_reply_start(call->request, 200, &fields);
    call_log_watch(call);
    call->end_stream = send_last_line;
    call->request->user = source;
    call->request->on_drain = on_drain;
    call->request->on_abort = on_abort;
    return !http_request_is_half_closed(call->request);
}

static const struct service_stream_ops stream_ops = {.opened = on_opened,
                                                     .reset = on_reset,
                                                     .key = on_key,
                                                     .flush = on_flush,
                                                     .synced = on_synced,
                                                     .changes = on_changes,
                                                     .progress = on_progress,
                                                     .ended = on_ended};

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
    else if (has_key && (call->key_len == 0 || slice_find_control(call_key(call)) != NULL))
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
static bool take_last_event(struct call *call, struct service_stream *stream)
{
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
    static const char *const names[] = {"key",      "prefix",  "since", "keys",
                                        "previous", "initial", NULL};
    struct service_stream *source = &stream->source;

    if (!call_check_method(call, "GET") ||
        !call_check_no_condition(call, "a watch has no ETag; use since"))
        return false;
    stream->format = accepts_events(call->request) ? FORMAT_SSE : 0;
    return call_check_query(call, names) && take_keys(call, &source->scope.keys) &&
           take_option(call, "keys", FORMAT_KEYS) &&
           take_option(call, "previous", FORMAT_PREVIOUS) &&
           params_take_switch(call, "initial", &source->sends_keys) &&
           params_take_number(call, "since", &source->since, &source->has_since) &&
           take_last_event(call, source);
}

static void state_fini(void *state)
{
    struct stream *stream = state;

    service_stream_fini(&stream->source);
    buf_fini(&stream->keys);
    watch_encoder_reset(&stream->encoder);
}

void route_watch(struct call *call, struct dkv_slice rest)
{
    struct stream *stream = call_new_state(call, sizeof(*stream), state_fini);

    (void)rest;
    if (!take_request(call, stream))
        return;
    stream->call = call;
    stream->source.ops = &stream_ops;
    stream->source.keys_only = (stream->format & FORMAT_KEYS) != 0;
    service_stream_start(&stream->source, &call->op);
}
