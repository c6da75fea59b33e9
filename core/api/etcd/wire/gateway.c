#include "api/etcd/wire/gateway.h"

#include <event2/buffer.h>
#include <stdio.h>
#include <stdlib.h>

#include "api/access_log.h"
#include "api/etcd/wire/json.h"
#include "api/etcd/wire/routes.h"
#include "api/etcd/limit_log.h"
#include "base/mem.h"
#include "api/rest/api.h"
#include "base/text.h"
#include "http/http.h"
#include "service/service.h"

enum { PIECE_BYTES = 256 << 10, TXN_BODY_ROOM = 512 << 10, STREAM_REQUESTS_MAX = 1024 };

static const char content_type[] = "application/json";

/* The channel of a call.  It is freed when the request has been answered. */
struct exchange {
    struct http_request *request;
    struct json_writer writer;
    /* The JSON so far of a stream's long message, or NULL, and its length as last counted. */
    struct evbuffer *partial;
    size_t partial_bytes;
    bool waits_for_drain;
    bool is_replying; /* The server is being called, and may call back. */
    bool has_lost_client;
};

/* --- errors --- */

/* Patroni reads `error`, and newer clients read `message`.  Streams have an object there. */
static void add_error(struct buf *to, enum grpc_code code, const char *text, bool is_stream)
{
    buf_add_text(to, "{\"error\":");
    if (is_stream)
        buf_addf(to, "{\"grpc_code\":%d,\"http_code\":%d,\"http_status\":\"%s\"", code,
                 etcd_codes[code].http_status, etcd_codes[code].http_reason);
    else
        text_add_go_string(to, text, strlen(text));
    buf_addf(to, ",\"code\":%d,\"message\":", code);
    text_add_go_string(to, text, strlen(text));
    buf_add_text(to, is_stream ? "}}\n" : "}");
}

/* For a request that has no call.  `extra` has further header lines, or is NULL. */
static void refuse(struct http_request *request, int http_status, struct etcd_error error,
                   const char *extra)
{
    const struct http_reply_fields fields = {.content_type = content_type, .extra = extra};
    struct buf body = {0};

    add_error(&body, error.code, error.text, false);
    request->error_code = etcd_codes[error.code].name;
    http_reply(request, http_status != 0 ? http_status : etcd_codes[error.code].http_status,
               &fields, body.data, body.len);
    buf_fini(&body);
}

int gateway_error_status(void *server, const struct http_error *error)
{
    (void)server;
    return error->status == 413 ? 400 : error->status;
}

const char *gateway_error_body(void *server, const struct http_error *error, struct buf *body)
{
    struct etcd_error said = {error->status >= 500 ? GRPC_UNAVAILABLE : GRPC_INVALID_ARGUMENT,
                              error->detail};

    (void)server;
    if (error->status == 413)
        ETCD_LOG_LIMIT("JSON body size", LOG_STR("setting", "cluster.value_max"),
                       LOG_STR("err", error->detail), LOG_END);
    if (error->status == 413 || error->status == 429)
        said = etcd_error_of(error->status == 413 ? DKV_ETOOBIG : DKV_ENOMEM);
    add_error(body, said.code, said.text, false);
    return content_type;
}

/* --- responses --- */

static bool is_stream(const struct rpc *rpc)
{
    return rpc->method->kind != RPC_UNARY;
}

/* Some clients parse a stream chunk by chunk, so each of its messages is one chunk. */
static void add_to_partial(struct exchange *x, const struct buf *piece)
{
    if (x->partial == NULL)
        x->partial = message_buffer_new();
    message_add_bytes(x->partial, piece->data, piece->len);
    pool_set(&etcd_responses, x->request->holder, &x->partial_bytes,
             evbuffer_get_length(x->partial));
}

static void free_partial(struct exchange *x)
{
    if (x->partial != NULL)
        evbuffer_free(x->partial);
    x->partial = NULL;
    pool_set(&etcd_responses, x->request->holder, &x->partial_bytes, 0);
}

/* Gives the request, which the caller answers. */
static struct http_request *detach(struct rpc *rpc)
{
    struct exchange *x = rpc->channel;
    struct http_request *request = x->request;

    request->on_abort = NULL;
    request->on_drain = NULL;
    rpc_detach(rpc);
    free_partial(x);
    free(x);
    return request;
}

static void reset(struct rpc *rpc)
{
    struct http_request *request = detach(rpc);

    if (rpc->has_begun_response)
        http_reply_abort(request);
    else
        refuse(request, 0, etcd_error_of(DKV_ECANCELED), NULL);
}

static void reply_whole(struct rpc *rpc, const struct buf *body)
{
    bool is_text = rpc->method->is_text && rpc->code == GRPC_OK;
    const struct http_reply_fields fields = {.content_type = is_text ? "text/plain; charset=utf-8"
                                                                     : content_type};
    int status = rpc->http_status != 0 ? rpc->http_status : etcd_codes[rpc->code].http_status;

    http_reply(detach(rpc), status, &fields, body->data, body->len);
}

static void send_chunk(struct rpc *rpc, const struct buf *chunk)
{
    const struct http_reply_fields fields = {.content_type = content_type};
    struct exchange *x = rpc->channel;
    int status;

    x->is_replying = true;
    if (!rpc->has_begun_response)
        http_reply_start(x->request, 200, &fields);
    rpc->has_begun_response = true;
    status = http_reply_chunk_after(x->request, x->partial, chunk->data, chunk->len);
    free_partial(x);
    x->is_replying = false;
    x->waits_for_drain = status == DKV_PENDING;
    /* A client that does not read must not keep others in the queue. */
    if (x->waits_for_drain && rpc->has_ended)
        (void)http_request_park(x->request);
    if (status == DKV_ECANCELED || x->has_lost_client)
        reset(rpc);
}

static void write_text(struct rpc *rpc, struct buf *to)
{
    size_t len = evbuffer_get_length(rpc->output) - RPC_PREFIX_BYTES;

    (void)evbuffer_drain(rpc->output, RPC_PREFIX_BYTES);
    (void)evbuffer_remove(rpc->output, buf_reserve(to, len), len);
    to->len += len;
}

static void write_piece(struct rpc *rpc, struct buf *to)
{
    struct json_writer *writer = &((struct exchange *)rpc->channel)->writer;

    if (writer->depth == 0) {
        uint8_t prefix[RPC_PREFIX_BYTES];

        (void)evbuffer_remove(rpc->output, prefix, sizeof(prefix));
        buf_add_text(to, is_stream(rpc) ? "{\"result\":" : "");
        json_writer_begin(writer, rpc->method->response, rpc_message_len(prefix), to);
    }
    json_writer_run(writer, rpc->output, to, PIECE_BYTES);
    buf_add_text(to, is_stream(rpc) && writer->depth == 0 ? "}\n" : "");
    rpc_output_taken(rpc);
}

static void write_end(struct rpc *rpc, struct buf *scratch)
{
    buf_reset(scratch);
    if (rpc->code != GRPC_OK)
        add_error(scratch, rpc->code, rpc->text,
                  is_stream(rpc) && rpc->input_received > 0 && !rpc->is_doubted);
    if (!rpc->has_begun_response) {
        reply_whole(rpc, scratch);
        return;
    }
    if (scratch->len > 0)
        send_chunk(rpc, scratch);
    if (rpc->transport != NULL)
        http_reply_end(detach(rpc));
}

/* False: it goes on after a drain, or in a later turn. */
static bool may_write(struct rpc *rpc, size_t written)
{
    const struct exchange *x = rpc->channel;

    if (written >= PIECE_BYTES && !x->waits_for_drain)
        rpc_schedule(rpc);
    return written < PIECE_BYTES && !x->waits_for_drain;
}

static void write_output(struct rpc *rpc)
{
    struct buf piece = {0};
    size_t written = 0;

    while (rpc->transport != NULL && evbuffer_get_length(rpc->output) > 0 &&
           may_write(rpc, written)) {
        buf_reset(&piece);
        if (rpc->method->is_text)
            write_text(rpc, &piece);
        else
            write_piece(rpc, &piece);
        written += piece.len;
        if (!is_stream(rpc) && !rpc->has_begun_response && evbuffer_get_length(rpc->output) == 0)
            reply_whole(rpc, &piece);
        else if (is_stream(rpc) && ((struct exchange *)rpc->channel)->writer.depth > 0)
            add_to_partial(rpc->channel, &piece);
        else
            send_chunk(rpc, &piece);
    }
    if (rpc->transport != NULL && rpc->has_ended && evbuffer_get_length(rpc->output) == 0)
        write_end(rpc, &piece);
    buf_fini(&piece);
}

static void on_drain(struct http_request *request)
{
    struct rpc *rpc = request->user;

    ((struct exchange *)rpc->channel)->waits_for_drain = false;
    rpc_schedule(rpc);
}

/* Other calls do not wait without end for a client that has closed its socket. */
static void on_abort(struct http_request *request, enum http_abort why)
{
    struct rpc *rpc = request->user;
    struct exchange *x = rpc->channel;

    if (why != HTTP_ABORT_GONE && !rpc->method->outlives_input && !rpc->method->may_park)
        return;
    x->has_lost_client = true;
    if (!x->is_replying)
        reset(rpc);
}

static bool park(struct rpc *rpc)
{
    return http_request_park(((struct exchange *)rpc->channel)->request);
}

static struct http_client client(const struct rpc *rpc)
{
    return http_request_client(((const struct exchange *)rpc->channel)->request);
}

/* An answer can hand over the connection's next request, which must not begin inside the service's
 * callback.  So the output is written in a turn of its own. */
static const struct rpc_transport transport = {
    .wake = rpc_schedule, .turn = write_output, .park = park, .reset = reset, .client = client};

/* --- requests --- */

/* The part of the path that names a probe or /version; empty if it is no such page. */
static struct dkv_slice page_url(struct dkv_slice path)
{
    if (slice_begins_with(path, "/livez/"))
        path.len = strlen("/livez");
    else if (slice_begins_with(path, "/readyz/"))
        path.len = strlen("/readyz");
    else if (!slice_is(path, "/livez") && !slice_is(path, "/readyz") &&
             !slice_is(path, "/health") && !slice_is(path, "/version"))
        path.len = 0;
    return path;
}

static bool is_page(struct dkv_slice path)
{
    return page_url(path).len > 0;
}

/* What follows the version; empty if the path has none. */
static struct dkv_slice url_of(struct dkv_slice path)
{
    static const char *const versions[] = {"/v3/", "/v3beta/", "/v3alpha/"};

    for (size_t i = 0; i < sizeof(versions) / sizeof(versions[0]); i++) {
        size_t len = strlen(versions[i]) - 1;
        struct dkv_slice url = {(const char *)path.data + len, path.len - len};

        if (slice_begins_with(path, versions[i]) && !is_page(url))
            return url;
    }
    return (struct dkv_slice){"", 0};
}

static const struct rpc_method *method_of(const struct etcd_server *server, struct dkv_slice path)
{
    return routes_find_url(server->routes, is_page(path) ? page_url(path) : url_of(path));
}

/* Probes, watches and keep-alives pass a burst of other requests. */
bool gateway_is_urgent(void *server, const struct http_request *request)
{
    const struct rpc_method *method =
        routes_find_url(((struct etcd_server *)server)->routes, url_of(request->path));

    return method != NULL ? method->kind == RPC_BIDIRECTIONAL : is_page(request->path);
}

static void refuse_path(const struct etcd_server *server, struct http_request *request)
{
    const char *advice = routes_find_advice(server->routes, url_of(request->path));
    char text[RPC_TEXT_MAX];

    (void)snprintf(text, sizeof(text), "dkv: %s",
                   advice != NULL ? advice
                                  : "this port has etcd's v3 API (docs/etcd.md); dkv's own API "
                                    "and /ui/ are on http.listen");
    refuse(request, 0,
           (struct etcd_error){advice != NULL ? GRPC_UNIMPLEMENTED : GRPC_NOT_FOUND, text}, NULL);
}

/* NULL: the request has been answered. */
static const struct rpc_method *route(const struct etcd_server *server,
                                      struct http_request *request)
{
    bool is_get = request->method == HTTP_GET || request->method == HTTP_HEAD;
    bool wants_page = is_page(request->path);
    const struct rpc_method *method = method_of(server, request->path);

    if (slice_is(request->path, "/metrics"))
        api_handle_etcd_metrics(server->api, request);
    else if (!wants_page && !api_allows_request(server->api, request))
        refuse(request, 0,
               (struct etcd_error){
                   GRPC_PERMISSION_DENIED,
                   "dkv: http.allowed_hosts or http.allowed_origins does not allow this request"},
               NULL);
    else if (method == NULL)
        refuse_path(server, request);
    else if (wants_page ? !is_get : request->method != HTTP_POST)
        refuse(request, 405, (struct etcd_error){GRPC_UNIMPLEMENTED, "Method Not Allowed"},
               wants_page ? "Allow: GET, HEAD\r\n" : "Allow: POST\r\n");
    else
        return method;
    return NULL;
}

static void take_metadata(struct rpc *rpc, const struct http_request *request)
{
    rpc_set_secret(rpc, http_request_field(request, HTTP_AUTHORIZATION));
    rpc_set_secret(rpc, http_request_header(request, "Grpc-Metadata-Token"));
    rpc->requires_leader =
        slice_is(http_request_header(request, "Grpc-Metadata-Hasleader"), "true");
}

/* NULL: the request has been answered. */
static struct rpc *begin_call(struct etcd_server *server, struct http_request *request)
{
    const struct rpc_method *method = route(server, request);
    struct exchange *x;
    struct rpc *rpc;

    if (method == NULL)
        return NULL;
    etcd_server_want_sweep(server);
    x = xcalloc(1, sizeof(*x));
    x->request = request;
    rpc = rpc_new(server, &transport, x, NULL, request->holder);
    dkv_assert(rpc != NULL); /* Each connection may have one call. */
    request->user = rpc;
    request->is_logged = true; /* by the call */
    request->on_abort = on_abort;
    request->on_drain = on_drain;
    rpc->lacks_body = http_request_is_streamed(request);
    take_metadata(rpc, request);
    if (rpc_begin(rpc, method))
        return rpc;
    rpc_meter(rpc, METER_STARTED, 1);
    write_output(rpc);
    return NULL;
}

/* The caller is admitted before a long body is read, so that one without rights takes no memory. */
uint64_t gateway_body_limit(void *server, struct http_request *request)
{
    enum { DOUBTED_LENGTH_DIGITS_MAX = 4 };
    size_t digits = http_request_field(request, HTTP_CONTENT_LENGTH).len;
    struct rpc *rpc = begin_call(server, request);
    uint64_t limit = RPC_SMALL_REQUEST_MAX;

    if (rpc == NULL)
        return 0;
    if (rpc->method->has_values)
        limit = TXN_BODY_ROOM + 2 * (uint64_t)service_value_max(rpc->op.service);
    if (rpc->is_doubted && (digits == 0 || digits > DOUBTED_LENGTH_DIGITS_MAX))
        http_request_stream_body(request);
    /* Without a method the call is not counted.  The one that gets the body is logged. */
    rpc->method = NULL;
    rpc->is_logged = true;
    request->is_logged = false;
    (void)detach(rpc);
    rpc_end(rpc, DKV_OK);
    return limit;
}

/* Appends the requests of the body as gRPC messages.  An empty body is one empty request. */
static int read_body(const struct rpc *rpc, struct dkv_slice body, struct buf *to, char *why)
{
    size_t most = rpc->method->kind == RPC_BIDIRECTIONAL ? STREAM_REQUESTS_MAX : 1;

    for (size_t count = 0;; count++) {
        size_t at = to->len;
        int status;

        buf_add(to, "\0\0\0\0", RPC_PREFIX_BYTES);
        status = json_read_message(&body, rpc->method->request, to, why);
        if (status == DKV_ENOENT) {
            to->len = count > 0 ? at : to->len;
            return DKV_OK;
        }
        if (status != DKV_OK)
            return status;
        if (count == most) {
            (void)snprintf(why, JSON_WHY_MAX, "this path takes at most %zu JSON object%s", most,
                           most > 1 ? "s" : "");
            return DKV_EINVAL;
        }
        rpc_put_prefix(to->data + at, to->len - at - RPC_PREFIX_BYTES);
    }
}

/* A page takes a query in place of JSON, and ignores unknown parameters. */
static void read_query(struct dkv_slice path, struct dkv_slice query, struct buf *to)
{
    enum { EXCLUDED_MAX = 16 };
    Pb__PageRequest request = PB__PAGE_REQUEST__INIT;
    ProtobufCBinaryData excluded[EXCLUDED_MAX];
    size_t check_at = page_url(path).len + 1;
    uint8_t prefix[RPC_PREFIX_BYTES];
    struct dkv_slice name, value;

    if (path.len > check_at)
        request.check = message_bytes(
            (struct dkv_slice){(const char *)path.data + check_at, path.len - check_at});
    request.exclude = excluded;
    while (http_query_next(&query, &name, &value)) {
        if (http_query_is(name, "verbose"))
            request.verbose = true;
        else if (http_query_is(name, "serializable"))
            request.serializable = http_query_is(value, "true");
        else if (http_query_is(name, "exclude") && value.len > 0 &&
                 request.n_exclude < EXCLUDED_MAX)
            excluded[request.n_exclude++] = message_bytes(value);
    }
    rpc_put_prefix(prefix, protobuf_c_message_get_packed_size(&request.base));
    buf_add(to, prefix, sizeof(prefix));
    message_add_to_buf(to, &request);
}

static int take_timeout(struct rpc *rpc, const struct http_request *request, char *why)
{
    struct dkv_slice timeout = http_request_header(request, "Grpc-Timeout");

    /* To etcd's gateway a timeout of zero is none. */
    if (timeout.len == 0 || (timeout.len == 2 && slice_begins_with(timeout, "0")) ||
        rpc_set_timeout(rpc, timeout, http_request_delay_us(request)))
        return DKV_OK;
    (void)snprintf(why, JSON_WHY_MAX, RPC_BAD_TIMEOUT);
    return DKV_EINVAL;
}

void gateway_request(void *server, struct http_request *request)
{
    struct rpc *rpc = begin_call(server, request);
    struct buf messages = {0};
    char why[JSON_WHY_MAX];
    int status;

    if (rpc == NULL)
        return;
    rpc_meter(rpc, METER_STARTED, 1);
    status = take_timeout(rpc, request, why);
    if (is_page(request->path))
        read_query(request->path, request->query, &messages);
    else if (status == DKV_OK)
        status = read_body(rpc, request->body, &messages, why);
    if (status == DKV_OK && rpc->method->outlives_input && !http_request_park(request))
        status = DKV_ENOMEM;
    if (rpc->method->may_park && http_request_is_abandoned(request))
        status = DKV_ECANCELED;
    if (rpc->method->kind == RPC_SERVER_STREAM)
        http_request_set_lengthy(request);
    if (status == DKV_EINVAL)
        rpc_fail(rpc, GRPC_INVALID_ARGUMENT, "dkv: %s", why);
    else if (rpc_goes_on(rpc, status))
        rpc_receive(rpc, messages.data, messages.len);
    rpc_end_input(rpc);
    buf_fini(&messages);
}

/* --- the access log --- */

static struct service_credentials credentials_of(const struct http_request *request)
{
    struct dkv_slice field = http_request_header(request, "Grpc-Metadata-Token");
    const char *identity = http_request_client(request).identity;

    if (field.len == 0)
        field = http_request_field(request, HTTP_AUTHORIZATION);
    if (field.len > 0)
        return (struct service_credentials){.kind = CREDENTIALS_TOKEN,
                                            .secret = rpc_secret_of(field)};
    return (struct service_credentials){.kind = identity[0] != '\0' ? CREDENTIALS_CERTIFICATE
                                                                    : CREDENTIALS_NONE,
                                        .certificate = identity,
                                        .common_name = http_request_client(request).common_name};
}

void gateway_log_request(void *ctx, struct http_request *request, int status)
{
    const struct etcd_server *server = ctx;
    const struct rpc_method *method;

    dkv_assert(request->log_entry == NULL);
    if (!access_log_is_on() || request->is_logged || slice_is(request->path, "/metrics"))
        return;
    method = request->path.len > 0 ? method_of(server, request->path) : NULL;
    if (method != NULL && method->is_probe)
        return;
    if (request->path.len > 0)
        access_log_set_client(&request->log_entry, service_client_by_credentials(
                                                       server->service, credentials_of(request)));
    access_log_write(&request->log_entry,
                     &(struct access_result){.api = "gateway",
                                             .op = method != NULL ? method->name : NULL,
                                             .address = request->holder->address,
                                             .status = status,
                                             .code = request->error_code,
                                             .duration_us = http_request_duration_us(request)});
}
