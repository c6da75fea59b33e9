#include "grpc_client.h"

#include <stdlib.h>

enum { HTTP2_HEADER_BYTES = 9, FRAME_BYTES_MAX = 16 << 10, CODE_DIGITS_MAX = 2 };

static const char *const paths[CALL_METHODS] = {[CALL_RANGE] = "/etcdserverpb.KV/Range",
                                                [CALL_PUT] = "/etcdserverpb.KV/Put",
                                                [CALL_WATCH] = "/etcdserverpb.Watch/Watch",
                                                [CALL_KEEP_ALIVE] =
                                                    "/etcdserverpb.Lease/LeaseKeepAlive",
                                                [CALL_GRANT] = "/etcdserverpb.Lease/LeaseGrant",
                                                "/etcdserverpb.KV/Txn",
                                                "/etcdserverpb.KV/DeleteRange",
                                                "/etcdserverpb.KV/RangeStream",
                                                "/etcdserverpb.KV/Compact",
                                                "/etcdserverpb.Lease/LeaseRevoke",
                                                "/etcdserverpb.Lease/LeaseTimeToLive",
                                                "/etcdserverpb.Lease/LeaseLeases",
                                                "/etcdserverpb.Cluster/MemberList",
                                                "/etcdserverpb.Maintenance/Status",
                                                "/etcdserverpb.Maintenance/Alarm",
                                                "/etcdserverpb.Maintenance/Snapshot",
                                                "/etcdserverpb.Maintenance/MoveLeader",
                                                "/etcdserverpb.Maintenance/Defragment",
                                                "/etcdserverpb.Auth/Authenticate",
                                                "/etcdserverpb.Auth/AuthStatus",
                                                "/grpc.health.v1.Health/Check",
                                                "/etcdserverpb.Cluster/MemberAdd",
                                                "/unknown"};

/* --- sending --- */

static void add_big_endian(struct buf *to, size_t number, unsigned bytes)
{
    while (bytes-- > 0)
        buf_add_u8(to, (uint8_t)(number >> (8 * bytes)));
}

static void add_frame_header(struct buf *to, size_t len, uint8_t type, uint8_t flags,
                             uint32_t stream_id)
{
    add_big_endian(to, len, 3);
    buf_add_u8(to, type);
    buf_add_u8(to, flags);
    add_big_endian(to, stream_id, 4);
}

void grpc_client_send_frame(struct grpc_client *c, uint8_t type, uint8_t flags, uint32_t stream_id,
                            struct dkv_slice payload)
{
    add_frame_header(&c->socket->output, payload.len, type, flags, stream_id);
    buf_add(&c->socket->output, payload.data, payload.len);
}

void grpc_client_send_number(struct grpc_client *c, uint8_t type, uint32_t stream_id,
                             uint32_t number)
{
    add_frame_header(&c->socket->output, 4, type, 0, stream_id);
    add_big_endian(&c->socket->output, number, 4);
}

void grpc_client_set_window(struct grpc_client *c, uint32_t window)
{
    add_frame_header(&c->socket->output, 2 + 4, NGHTTP2_SETTINGS, 0, 0);
    add_big_endian(&c->socket->output, NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, 2);
    add_big_endian(&c->socket->output, window, 4);
}

void grpc_client_init(struct grpc_client *c, struct etcd_world *world, uint32_t window)
{
    *c = (struct grpc_client){.socket = etcd_world_connect(world)};
    dkv_assert(nghttp2_hd_inflate_new(&c->inflater) == 0);
    buf_add_text(&c->socket->output, NGHTTP2_CLIENT_MAGIC);
    grpc_client_set_window(c, window);
    grpc_client_send_frame(c, NGHTTP2_SETTINGS, NGHTTP2_FLAG_ACK, 0, slice_of(""));
    grpc_client_send_number(c, NGHTTP2_WINDOW_UPDATE, 0, GRPC_CLIENT_WINDOW_LARGE);
}

void grpc_client_fini(struct grpc_client *c)
{
    for (size_t i = 0; i < c->call_count; i++)
        buf_fini(&c->calls[i].data);
    nghttp2_hd_inflate_del(c->inflater);
}

struct grpc_call *grpc_client_add_call(struct grpc_client *c)
{
    if (c->call_count == GRPC_CLIENT_CALLS_MAX)
        return NULL;
    c->calls[c->call_count] =
        (struct grpc_call){.stream_id = 2 * (uint32_t)c->call_count + 1, .status = GRPC_NO_STATUS};
    return &c->calls[c->call_count++];
}

/* A literal without indexing (RFC 7541, 6.2.2); both texts are shorter than 127 bytes. */
static void add_field(struct buf *to, const char *name, const char *value)
{
    buf_addf(to, "%c%c%s%c%s", 0, (int)strlen(name), name, (int)strlen(value), value);
}

struct grpc_call *grpc_client_call(struct grpc_client *c, unsigned method, const char *token)
{
    struct grpc_call *call = grpc_client_add_call(c);
    const char *path = paths[method % CALL_METHODS];
    struct buf block = {0};

    if (call == NULL)
        return NULL;
    call->method = routes_find_path(&etcd_routes, slice_of(path));
    add_field(&block, ":method", "POST");
    add_field(&block, ":path", path);
    add_field(&block, "content-type", "application/grpc");
    add_field(&block, "hasleader", "true");
    if (c->call_count % 2 == 1)
        add_field(&block, "grpc-encoding", "gzip");
    if (token != NULL)
        add_field(&block, "token", token);
    grpc_client_send_frame(c, NGHTTP2_HEADERS, NGHTTP2_FLAG_END_HEADERS, call->stream_id,
                           (struct dkv_slice){block.data, block.len});
    buf_fini(&block);
    return call;
}

void grpc_client_send_message(struct grpc_client *c, const struct grpc_call *call,
                              struct dkv_slice message, size_t piece)
{
    struct buf data = {0};

    piece = piece == 0 ? FRAME_BYTES_MAX : piece;
    buf_add_u8(&data, 0);
    add_big_endian(&data, message.len, 4);
    buf_add(&data, message.data, message.len);
    for (size_t at = 0; at < data.len; at += piece) {
        size_t len = data.len - at < piece ? data.len - at : piece;

        grpc_client_send_frame(c, NGHTTP2_DATA, 0, call->stream_id,
                               (struct dkv_slice){data.data + at, len});
    }
    buf_fini(&data);
}

void grpc_client_send_end(struct grpc_client *c, struct grpc_call *call)
{
    call->has_sent_end = true;
    grpc_client_send_frame(c, NGHTTP2_DATA, NGHTTP2_FLAG_END_STREAM, call->stream_id, slice_of(""));
}

/* --- receiving --- */

static size_t get_big_endian(const uint8_t *from, unsigned bytes)
{
    size_t number = 0;

    for (unsigned i = 0; i < bytes; i++)
        number = number << 8 | from[i];
    return number;
}

static void check_field(struct grpc_call *call, const nghttp2_nv *field)
{
    struct dkv_slice name = {field->name, field->namelen};

    for (size_t i = 0; i < field->valuelen; i++)
        dkv_assert(field->value[i] >= ' ' && field->value[i] <= '~');
    if (slice_is(name, ":status")) {
        dkv_assert(!call->has_headers);
        call->has_headers = true;
    } else if (slice_is(name, "grpc-status")) {
        dkv_assert(call->status == GRPC_NO_STATUS);
        dkv_assert(field->valuelen > 0 && field->valuelen <= CODE_DIGITS_MAX);
        call->status = (int)strtol((const char *)field->value, NULL, 10);
        dkv_assert(etcd_world_knows_code(call->status));
    }
}

static void check_headers(struct grpc_client *c, struct grpc_call *call, uint8_t frame_flags,
                          const uint8_t *block, size_t len)
{
    int flags = 0;

    while ((flags & NGHTTP2_HD_INFLATE_FINAL) == 0) {
        nghttp2_nv field;
        ssize_t used = nghttp2_hd_inflate_hd2(c->inflater, &field, &flags, block, len, 1);

        dkv_assert(used >= 0);
        block += used;
        len -= (size_t)used;
        if ((flags & NGHTTP2_HD_INFLATE_EMIT) != 0)
            check_field(call, &field);
    }
    (void)nghttp2_hd_inflate_end_headers(c->inflater);
    dkv_assert(call->has_headers && call->data.len == 0);
    dkv_assert(((frame_flags & NGHTTP2_FLAG_END_STREAM) != 0) == (call->status != GRPC_NO_STATUS));
    if (call->method != NULL && call->method->kind == RPC_UNARY && call->status != GRPC_NO_STATUS)
        dkv_assert(call->messages == (call->status == GRPC_OK ? 1 : 0));
}

static void check_message(struct grpc_call *call, const uint8_t *data, size_t len)
{
    ProtobufCMessage *message;

    call->messages++;
    if (call->method == NULL)
        return;
    message = protobuf_c_message_unpack(call->method->response, NULL, len, data);
    dkv_assert(message != NULL && message->n_unknown_fields == 0);
    if (call->on_message != NULL)
        call->on_message(call->ctx, message);
    protobuf_c_message_free_unpacked(message, NULL);
}

static void check_data(struct grpc_call *call, const uint8_t *payload, size_t payload_len)
{
    struct buf *data = &call->data;

    dkv_assert(call->has_headers);
    buf_add(data, payload, payload_len);
    while (data->len >= RPC_PREFIX_BYTES) {
        size_t len = rpc_message_len(data->data);

        dkv_assert(data->data[0] == 0);
        if (data->len - RPC_PREFIX_BYTES < len)
            return;
        check_message(call, data->data + RPC_PREFIX_BYTES, len);
        data->len -= RPC_PREFIX_BYTES + len;
        memmove(data->data, data->data + RPC_PREFIX_BYTES + len, data->len);
    }
}

static void check_frame(struct grpc_client *c, const uint8_t *frame, size_t len)
{
    uint8_t type = frame[3], flags = frame[4];
    size_t stream_id = get_big_endian(frame + 5, 4);
    struct grpc_call *call;

    c->has_goaway |= type == NGHTTP2_GOAWAY;
    if (stream_id == 0)
        return;
    dkv_assert(stream_id % 2 == 1 && stream_id / 2 < c->call_count);
    call = &c->calls[stream_id / 2];
    call->is_reset |= type == NGHTTP2_RST_STREAM;
    if (type != NGHTTP2_HEADERS && type != NGHTTP2_DATA)
        return;
    dkv_assert(call->status == GRPC_NO_STATUS && !call->is_reset);
    if (type == NGHTTP2_HEADERS) {
        check_headers(c, call, flags, frame + HTTP2_HEADER_BYTES, len);
    } else {
        dkv_assert((flags & NGHTTP2_FLAG_END_STREAM) == 0);
        check_data(call, frame + HTTP2_HEADER_BYTES, len);
    }
}

void grpc_client_check(struct grpc_client *c)
{
    const struct buf *input = &c->socket->input;

    while (input->len - c->checked >= HTTP2_HEADER_BYTES) {
        const uint8_t *frame = input->data + c->checked;
        size_t len = get_big_endian(frame, 3);

        if (input->len - c->checked - HTTP2_HEADER_BYTES < len)
            return;
        check_frame(c, frame, len);
        c->checked += HTTP2_HEADER_BYTES + len;
    }
}
