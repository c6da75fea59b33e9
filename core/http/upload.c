/* Request bodies that the handler reads piece by piece.
 *
 * The handler takes the bytes straight from the connection's input.  While it does not, the input
 * fills up to HTTP_INPUT_MAX and reading pauses, so that TCP slows the client down. */
#include <event2/buffer.h>
#include <event2/bufferevent.h>

#include "base/assert.h"
#include "base/buf.h"
#include "http/connection.h"
#include "http/server.h"

static const struct http_fault truncated = {400, "malformed_request",
                                            "the connection ended before the body was complete"};
static const struct http_fault too_slow = {408, "request_timeout",
                                           "the body took too long to arrive"};

void http_request_stream_body(struct http_request *req)
{
    struct exchange *ex = exchange_of(req);

    dkv_assert(ex->state == EXCHANGE_READING && ex->conn->reading == ex);
    ex->is_streamed = true;
}

bool http_request_is_streamed(struct http_request *req)
{
    return exchange_of(req)->is_streamed;
}

void http__upload_begin(struct http_conn *conn, struct exchange *ex)
{
    dkv_assert(ex->is_streamed && conn->upload.exchange == NULL);
    conn->state = CONN_UPLOAD;
    conn->upload = (struct http_upload){
        .exchange = ex,
        .left = ex->head.content_length,
        .owes_continue = ex->head.expect_continue && ex->head.minor > 0,
    };
    http_chunks_init(&conn->chunks, true);
    conn->body_got = 0;
    conn->body_since_us = conn->body_last_us = conn->server->now_us;
}

void http__upload_wake(struct http_conn *conn)
{
    struct http_request *req;

    if (conn->state != CONN_UPLOAD || !conn->upload.is_awaited)
        return;
    req = &conn->upload.exchange->request;
    conn->upload.is_awaited = false;
    req->on_body(req);
}

void http__upload_time_out(struct http_conn *conn)
{
    conn->server->stats.timeouts++;
    conn->upload.fault = &too_slow;
    http__upload_wake(conn);
}

/* Decodes from the front of the bytes.  Returns DKV_OK at the end of the body, else DKV_PENDING. */
static int decode(struct http_conn *conn, struct dkv_slice bytes, struct buf *to, size_t *used_out)
{
    struct http_upload *upload = &conn->upload;
    struct dkv_slice piece = bytes;
    int status;

    if (upload->exchange->head.chunked) {
        status = http_chunks_parse(&conn->chunks, bytes.data, bytes.len, used_out, &piece);
    } else {
        if (piece.len > upload->left)
            piece.len = (size_t)upload->left;
        *used_out = piece.len;
        upload->left -= piece.len;
        status = upload->left == 0 ? DKV_OK : DKV_PENDING;
    }
    if (status == DKV_EINVAL) {
        upload->fault = &conn->chunks.fault;
        return DKV_PENDING;
    }
    if (piece.len > 0)
        buf_add(to, piece.data, piece.len);
    return status;
}

static int take_input(struct http_conn *conn, struct buf *to, size_t fill_to)
{
    struct evbuffer *in = bufferevent_get_input(conn->bev);
    struct evbuffer_iovec first;
    int status = DKV_PENDING;

    while (status == DKV_PENDING && conn->upload.fault == NULL && to->len < fill_to &&
           evbuffer_peek(in, -1, NULL, &first, 1) >= 1 && first.iov_len > 0) {
        size_t room = fill_to - to->len, used = 0;
        struct dkv_slice bytes = {first.iov_base, first.iov_len < room ? first.iov_len : room};

        status = decode(conn, bytes, to, &used);
        evbuffer_drain(in, used);
        conn->body_got += used;
    }
    return status;
}

static void end_upload(struct http_conn *conn)
{
    struct exchange *ex = conn->upload.exchange;

    ex->is_streamed = false;
    conn->upload.exchange = NULL;
    conn->state = ex->is_last || conn->server->is_draining ? CONN_NOTHING : CONN_HEAD;
    /* The next request may be in the input already. */
    http__server_mark(conn->server, conn);
}

static enum http_body fail(const struct http_request *req, const struct http_fault *fault,
                           struct http_error *error_out)
{
    *error_out = (struct http_error){fault->status, fault->code, fault->detail, req->id, req->path};
    return HTTP_BODY_FAILED;
}

enum http_body http_request_read_body(struct http_request *req, struct buf *to, size_t fill_to,
                                      struct http_error *error_out)
{
    struct exchange *ex = exchange_of(req);
    struct http_conn *conn = ex->conn;
    const struct http_fault *fault;
    int status;

    dkv_assert(ex->state == EXCHANGE_WAITING && req->on_body != NULL && req->body.len == 0);
    if (!ex->is_streamed)
        return HTTP_BODY_END;
    if (conn == NULL)
        return fail(req, &truncated, error_out);
    if (conn->upload.owes_continue)
        http__reply_continue(ex);
    conn->upload.owes_continue = false;
    status = take_input(conn, to, fill_to);
    if (status == DKV_OK)
        end_upload(conn);
    http__conn_pace_reading(conn);
    if (status == DKV_OK)
        return HTTP_BODY_END;
    if (conn->upload.fault == NULL && to->len >= fill_to)
        return HTTP_BODY_FULL;
    fault = conn->upload.fault == NULL && conn->is_eof ? &truncated : conn->upload.fault;
    conn->upload.is_awaited = fault == NULL;
    return fault == NULL ? HTTP_BODY_WAIT : fail(req, fault, error_out);
}
