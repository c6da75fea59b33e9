/* One gRPC call as a stream of HTTP/2: metadata, messages and trailers.
 *
 * A stream has no user data once its call has detached.  nghttp2 fails to queue a frame only when
 * memory is out or the stream has closed, and the call's time-outs cover both. */
#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <stdio.h>
#include <string.h>

#include "api/etcd/limit_log.h"
#include "api/etcd/wire/grpc.h"
#include "api/etcd/wire/routes.h"
#include "http/http.h"

enum { FRAME_HEADER_BYTES = 9, COPIED_DATA_MAX = 4 << 10 };

static struct grpc_connection *connection_of(const struct rpc *rpc)
{
    return rpc->channel;
}

/* --- responses --- */

static nghttp2_nv field(const char *name, const char *value, uint8_t flags)
{
    return (nghttp2_nv){message_borrow(name), message_borrow(value), strlen(name), strlen(value),
                        NGHTTP2_NV_FLAG_NO_COPY_NAME | flags};
}

static size_t add_head(nghttp2_nv *to, const struct rpc *rpc, char http_status[4])
{
    if (rpc->http_status != 0)
        (void)snprintf(http_status, 4, "%u", (unsigned)rpc->http_status % 1000);
    to[0] = field(":status", rpc->http_status != 0 ? http_status : "200", 0);
    to[1] = field("content-type", "application/grpc", NGHTTP2_NV_FLAG_NO_COPY_VALUE);
    if (rpc->encoding == RPC_IDENTITY)
        return 2;
    to[2] = field("grpc-accept-encoding", "identity,gzip", NGHTTP2_NV_FLAG_NO_COPY_VALUE);
    return 3;
}

struct trailer_text {
    char code[4];
    char message[3 * RPC_TEXT_MAX];
};

static size_t add_trailers(nghttp2_nv *to, const struct rpc *rpc, struct trailer_text *text)
{
    char *at = text->message;

    if (rpc->code == GRPC_OK) {
        to[0] = field("grpc-status", "0", NGHTTP2_NV_FLAG_NO_COPY_VALUE);
        return 1;
    }
    for (const uint8_t *byte = (const uint8_t *)rpc->text; *byte != '\0'; byte++) {
        if (*byte >= ' ' && *byte <= '~' && *byte != '%')
            *at++ = (char)*byte;
        else
            at += snprintf(at, sizeof("%00"), "%%%02X", *byte);
    }
    *at = '\0';
    (void)snprintf(text->code, sizeof(text->code), "%u", (uint8_t)rpc->code);
    to[0] = field("grpc-status", text->code, 0);
    to[1] = field("grpc-message", text->message, 0);
    return 2;
}

static ssize_t measure_data(nghttp2_session *session, int32_t stream_id, uint8_t *unused,
                            size_t len, uint32_t *flags, nghttp2_data_source *source,
                            void *connection)
{
    const struct rpc *rpc = nghttp2_session_get_stream_user_data(session, stream_id);
    size_t waiting = rpc != NULL ? evbuffer_get_length(rpc->output) : 0;
    struct trailer_text text;
    nghttp2_nv trailers[2];

    (void)unused;
    (void)source;
    (void)connection;
    if (rpc == NULL || (waiting == 0 && !rpc->has_ended))
        return NGHTTP2_ERR_DEFERRED;
    if (waiting > 0)
        *flags |= NGHTTP2_DATA_FLAG_NO_COPY;
    if (waiting > len)
        return (ssize_t)len;
    if (rpc->has_ended) {
        *flags |= NGHTTP2_DATA_FLAG_EOF | NGHTTP2_DATA_FLAG_NO_END_STREAM;
        (void)nghttp2_submit_trailer(session, stream_id, trailers,
                                     add_trailers(trailers, rpc, &text));
    }
    return (ssize_t)waiting;
}

/* Short data is copied, so that the answers of many calls lie in one block of memory. */
static int send_data(nghttp2_session *session, nghttp2_frame *frame, const uint8_t *header,
                     size_t len, nghttp2_data_source *source, void *arg)
{
    struct rpc *rpc = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    struct evbuffer *to = bufferevent_get_output(((struct grpc_connection *)arg)->bev);
    uint8_t copy[COPIED_DATA_MAX];
    int moved;

    (void)source;
    dkv_assert(rpc != NULL && frame->data.padlen == 0);
    message_add_bytes(to, header, FRAME_HEADER_BYTES);
    if (len <= sizeof(copy)) {
        moved = evbuffer_remove(rpc->output, copy, len);
        message_add_bytes(to, copy, len);
    } else {
        moved = evbuffer_remove_buffer(rpc->output, to, len);
    }
    dkv_assert((size_t)moved == len);
    rpc_output_taken(rpc);
    return evbuffer_get_length(to) >= GRPC_OUTPUT_HIGH ? NGHTTP2_ERR_PAUSE : 0;
}

/* Clients repeat a write on another node after REFUSED_STREAM, but not after status 14. */
static bool is_refused(const struct rpc *rpc)
{
    return rpc->code == GRPC_UNAVAILABLE && !rpc->is_handled &&
           (rpc->server->draining_us != 0 || rpc->transport->client(rpc).stall_us != 0) &&
           (rpc->method == NULL || rpc->method->kind != RPC_BIDIRECTIONAL);
}

static void wake(struct rpc *rpc)
{
    const nghttp2_data_provider provider = {.read_callback = measure_data};
    struct grpc_connection *c = connection_of(rpc);
    bool has_data = evbuffer_get_length(rpc->output) > 0;
    struct trailer_text text;
    char http_status[4];
    nghttp2_nv fields[5];
    size_t count;

    grpc__mark(c);
    if (rpc->has_begun_response) {
        (void)nghttp2_session_resume_data(c->session, rpc->stream_id);
        return;
    }
    rpc->has_begun_response = true;
    if (is_refused(rpc)) {
        (void)nghttp2_submit_rst_stream(c->session, NGHTTP2_FLAG_NONE, rpc->stream_id,
                                        NGHTTP2_REFUSED_STREAM);
        return;
    }
    count = add_head(fields, rpc, http_status);
    /* An end without a message is one HEADERS frame, which clients need for their retries. */
    if (!has_data)
        count += add_trailers(fields + count, rpc, &text);
    (void)nghttp2_submit_response(c->session, rpc->stream_id, fields, count,
                                  has_data ? &provider : NULL);
}

static void open_window(struct rpc *rpc, size_t len)
{
    (void)nghttp2_submit_window_update(connection_of(rpc)->session, NGHTTP2_FLAG_NONE,
                                       rpc->stream_id, (int32_t)len);
    connection_of(rpc)->wants_large_windows |= rpc->reserved_bytes > 0;
    grpc__mark(connection_of(rpc));
}

/* Clients take this code for status 13, after which they resume their watches. */
static void reset(struct rpc *rpc)
{
    struct grpc_connection *c = connection_of(rpc);

    (void)nghttp2_session_set_stream_user_data(c->session, rpc->stream_id, NULL);
    (void)nghttp2_submit_rst_stream(c->session, NGHTTP2_FLAG_NONE, rpc->stream_id,
                                    NGHTTP2_INTERNAL_ERROR);
    grpc__mark(c);
    grpc__detach(c, rpc);
}

static struct http_client client(const struct rpc *rpc)
{
    return http_tunnel_client(connection_of(rpc)->tunnel);
}

static const struct rpc_transport transport = {
    .wake = wake, .open_window = open_window, .reset = reset, .client = client};

/* The stream would stay open until the client has ended its side. */
static int on_frame_sent(nghttp2_session *session, const nghttp2_frame *frame, void *connection)
{
    (void)connection;
    if (frame->hd.type == NGHTTP2_HEADERS && (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0 &&
        nghttp2_session_get_stream_remote_close(session, frame->hd.stream_id) == 0)
        (void)nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, frame->hd.stream_id,
                                        NGHTTP2_NO_ERROR);
    return 0;
}

static int on_stream_closed(nghttp2_session *session, int32_t stream_id, uint32_t code, void *arg)
{
    struct rpc *rpc = nghttp2_session_get_stream_user_data(session, stream_id);
    struct grpc_connection *c = arg;

    (void)code;
    if (rpc == NULL)
        return 0;
    c->active_us = c->server->now_us;
    grpc__detach(c, rpc);
    return 0;
}

/* --- requests --- */

static bool opens_stream(const nghttp2_frame *frame)
{
    return frame->hd.type == NGHTTP2_HEADERS && frame->headers.cat == NGHTTP2_HCAT_REQUEST;
}

static int on_headers_begin(nghttp2_session *session, const nghttp2_frame *frame, void *arg)
{
    struct grpc_connection *c = arg;
    struct rpc *rpc = NULL;

    c->headers = (struct grpc_headers){0};
    if (!opens_stream(frame))
        return 0;
    if (c->server->draining_us == 0)
        rpc = rpc_new(c->server, &transport, c, &c->share, http_tunnel_holder(c->tunnel));
    /* This code says that nothing was done, so clients may repeat even a write. */
    if (rpc == NULL) {
        rpc_log_refused_stream(c->server, http_tunnel_client(c->tunnel).address);
        return nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, frame->hd.stream_id,
                                         NGHTTP2_REFUSED_STREAM);
    }
    rpc->stream_id = frame->hd.stream_id;
    grpc__attach(c, rpc);
    return nghttp2_session_set_stream_user_data(session, rpc->stream_id, rpc);
}

static enum rpc_encoding encoding_of(struct dkv_slice name)
{
    if (name.len == 0 || slice_is(name, "identity"))
        return RPC_IDENTITY;
    return slice_is(name, "gzip") ? RPC_GZIP : RPC_UNKNOWN_ENCODING;
}

static void take_header(struct rpc *rpc, struct dkv_slice name, struct dkv_slice value)
{
    struct grpc_headers *headers = &connection_of(rpc)->headers;

    if (slice_is(name, ":path")) {
        headers->method = routes_find_path(rpc->server->routes, value);
        headers->advice =
            headers->method == NULL ? routes_find_advice(rpc->server->routes, value) : NULL;
    } else if (slice_is(name, ":method")) {
        headers->is_post = slice_is(value, "POST");
    } else if (slice_is(name, "content-type")) {
        headers->is_grpc = slice_is(value, "application/grpc") ||
                           slice_begins_with(value, "application/grpc;") ||
                           slice_begins_with(value, "application/grpc+proto");
    } else if (slice_is(name, "token") ||
               (slice_is(name, "authorization") && rpc->secret_kind == CREDENTIALS_NONE)) {
        rpc_set_secret(rpc, value);
    } else if (slice_is(name, "grpc-timeout")) {
        headers->has_bad_timeout = !rpc_set_timeout(rpc, value, 0);
    } else if (slice_is(name, "grpc-encoding")) {
        rpc->encoding = encoding_of(value);
    } else if (slice_is(name, "client-api-version")) {
        rpc->is_clientv3 = true;
    } else if (slice_is(name, "hasleader")) {
        rpc->requires_leader = slice_is(value, "true");
    }
}

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name,
                     size_t name_len, const uint8_t *value, size_t value_len, uint8_t flags,
                     void *arg)
{
    enum { FIELD_OVERHEAD = 32 }; /* RFC 9113, 6.5.2 */
    struct rpc *rpc = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    struct grpc_connection *c = arg;

    (void)flags;
    c->headers.bytes += name_len + value_len + FIELD_OVERHEAD;
    if (rpc != NULL && opens_stream(frame) && c->headers.bytes <= GRPC_METADATA_MAX)
        take_header(rpc, (struct dkv_slice){name, name_len}, (struct dkv_slice){value, value_len});
    return 0;
}

static void begin_call(struct rpc *rpc)
{
    const struct grpc_headers *headers = &connection_of(rpc)->headers;

    rpc->asked = headers->method;
    if (headers->bytes > GRPC_METADATA_MAX) {
        ETCD_LOG_LIMIT("metadata of a call", LOG_U64("bytes", GRPC_METADATA_MAX),
                       LOG_STR("client", rpc->holder->address), LOG_END);
        rpc_fail(rpc, GRPC_RESOURCE_EXHAUSTED, "dkv: the metadata is longer than %d bytes",
                 GRPC_METADATA_MAX);
    } else if (!headers->is_grpc) {
        rpc->http_status = 415;
        rpc_fail(rpc, GRPC_INVALID_ARGUMENT,
                 "dkv: HTTP/2 on this port is for gRPC; the JSON gateway speaks HTTP/1.1");
    } else if (!headers->is_post) {
        rpc->http_status = 405;
        rpc_fail(rpc, GRPC_INTERNAL, "dkv: a gRPC call has the :method POST");
    } else if (headers->has_bad_timeout) {
        rpc->http_status = 400;
        rpc_fail(rpc, GRPC_INTERNAL, "dkv: " RPC_BAD_TIMEOUT);
    } else if (headers->method == NULL) {
        rpc_fail(rpc, GRPC_UNIMPLEMENTED, "dkv: %s",
                 headers->advice != NULL
                     ? headers->advice
                     : "unknown service or method; docs/reference/etcd-api.md lists them");
    } else {
        (void)rpc_begin(rpc, headers->method);
        rpc_meter(rpc, METER_STARTED, 1);
    }
}

static int on_frame(nghttp2_session *session, const nghttp2_frame *frame, void *arg)
{
    struct grpc_connection *c = arg;
    struct rpc *rpc;

    if (frame->hd.type == NGHTTP2_PING)
        return grpc__on_ping(c, &frame->ping);
    c->has_settings |= frame->hd.type == NGHTTP2_SETTINGS;
    c->unacked_settings -=
        frame->hd.type == NGHTTP2_SETTINGS && (frame->hd.flags & NGHTTP2_FLAG_ACK) != 0;
    if (frame->hd.type != NGHTTP2_HEADERS && frame->hd.type != NGHTTP2_DATA)
        return 0;
    rpc = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    if (rpc != NULL && opens_stream(frame))
        begin_call(rpc);
    /* Padding uses the window too, and the call does not know of it. */
    if (rpc != NULL && frame->hd.type == NGHTTP2_DATA && frame->data.padlen > 0)
        open_window(rpc, frame->data.padlen);
    if (rpc != NULL && (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0)
        rpc_end_input(rpc);
    return 0;
}

/* One stream that waits must not close the window of the others. */
static int on_data(nghttp2_session *session, uint8_t flags, int32_t stream_id, const uint8_t *data,
                   size_t len, void *connection)
{
    struct rpc *rpc = nghttp2_session_get_stream_user_data(session, stream_id);

    (void)flags;
    (void)connection;
    (void)nghttp2_session_consume_connection(session, len);
    if (rpc != NULL && rpc->method != NULL)
        rpc_receive(rpc, data, len);
    return 0;
}

void grpc__set_callbacks(nghttp2_session_callbacks *callbacks)
{
    nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, on_headers_begin);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_send_data_callback(callbacks, send_data);
    nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, on_frame_sent);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_stream_closed);
}
