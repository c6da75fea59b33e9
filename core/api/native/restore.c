/* PUT /snapshot. The body passes to the replica in pieces, and the client waits while one is
 * written. */
#include "api/native/snapshot.h"

#include "api/rest/params.h"

enum { PIECE_BYTES = 1 << 20, PIECE_US = 10 * 1000 * 1000 };

struct upload {
    struct service_backup backup;
    bool is_asking;      /* An operation is under way. */
    int failure;         /* that is answered when the session is closed */
    uint64_t written_us; /* the age of the request when the last piece was written */
};

static void state_fini(void *state)
{
    struct upload *u = state;

    buf_fini(&u->backup.request.data);
    kv_kept_lock_fini(&u->backup.request.lock);
}

static void on_aborted(struct service_op *op, int status)
{
    struct call *call = call_of(op);
    const struct upload *u = call->state;

    (void)status;
    if (call->request == NULL)
        call_free(call);
    else
        reply_status(call, u->failure);
}

static void abort_session(struct call *call)
{
    struct upload *u = call->state;

    u->is_asking = true;
    service_backup_abort(&call->op, &u->backup, on_aborted);
}

/* The body will not be complete. */
static void give_up(struct call *call, const struct http_error *error)
{
    struct http_request *request = call->request;

    call->request = NULL;
    request->on_abort = NULL;
    http_reply_error(request, error->status, error->code, error->detail);
    abort_session(call);
}

static json_t *with_counts(json_t *object, const struct backup_counts *counts)
{
    json_object_set_new(object, "keys", json_integer((json_int_t)counts->keys));
    json_object_set_new(object, "leases", json_integer((json_int_t)counts->leases));
    json_object_set_new(object, "leased_keys", json_integer((json_int_t)counts->leased_keys));
    return object;
}

static void reply_restored(struct call *call, const struct request_backup *result)
{
    const struct kv_backup_info *info = &result->info;
    json_t *backup = json_pack("{sI so so sb}", "revision", (json_int_t)info->revision, "time",
                               snapshot_time(info->time_s), "cluster", snapshot_text(info->cluster),
                               "has_tokens", info->has_tokens);
    json_t *replaced = json_pack("{so so}", "node", snapshot_text(result->replaced_node), "file",
                                 snapshot_text(result->replaced_path));
    json_t *body = json_pack("{sI so ss so}", "revision", (json_int_t)result->revision, "backup",
                             backup, "tokens", result->took_tokens ? "restored" : "kept",
                             "replaced", with_counts(replaced, &result->replaced));

    reply_json(call, with_counts(body, &result->restored));
}

static void reply_failure(struct call *call, const struct request_backup *request, int status)
{
    if (status == DKV_ENOENT && request->lock.key.len > 0)
        reply_problem(call, &problem_condition, "%s", request->why);
    else
        snapshot_reply_status(call, status, request->why);
}

static void read_body(struct http_request *request);

static void on_written(struct service_op *op, int status)
{
    struct call *call = call_of(op);
    struct upload *u = call->state;

    u->is_asking = false;
    u->failure = status;
    u->written_us = http_request_age_us(call->request);
    if (status != DKV_OK && u->backup.is_open)
        abort_session(call);
    else if (status != DKV_OK)
        reply_failure(call, &u->backup.request, status);
    else if (!u->backup.is_open)
        reply_restored(call, &u->backup.request);
    else
        read_body(call->request);
}

static void write_piece(struct call *call, bool is_last)
{
    struct upload *u = call->state;

    u->is_asking = true;
    service_restore_write(&call->op, &u->backup, is_last, on_written);
}

static const struct http_error client_has_left = {
    .status = 400, .code = "malformed_request", .detail = "the client has left"};

static void read_body(struct http_request *request)
{
    struct call *call = request->user;
    struct upload *u = call->state;
    struct http_error error = client_has_left;
    struct buf *piece = &u->backup.request.data;
    enum http_body got = HTTP_BODY_FAILED;

    if (u->is_asking)
        return;
    if (http_request_has_client(request))
        got = http_request_read_body(request, piece, PIECE_BYTES, &error);
    if (got == HTTP_BODY_FAILED)
        give_up(call, &error);
    /* A slow client's bytes are passed on too, or the replica would take it for vanished. */
    else if (got != HTTP_BODY_WAIT || http_request_age_us(request) > u->written_us + PIECE_US)
        write_piece(call, got == HTTP_BODY_END);
}

/* Once the last piece is passed on, the restore goes on without the client. */
static void on_abort(struct http_request *request, enum http_abort why)
{
    struct call *call = request->user;
    const struct upload *u = call->state;

    if (why == HTTP_ABORT_GONE && !u->is_asking)
        give_up(call, &client_has_left);
}

static bool take_options(struct call *call, struct request_backup *request)
{
    static const char *const parameters[] = {"tokens", "locks", "keep_lock", "fence", NULL};
    struct dkv_slice tokens = call_query(call, "tokens");
    bool takes_tokens = tokens.data != NULL && !http_query_is(tokens, "keep");
    bool ends_locks;

    if (!call_check_query(call, parameters))
        return false;
    if (takes_tokens && !http_query_is(tokens, "backup")) {
        reply_problem(call, &problem_bad_query, "tokens is keep or backup");
        return false;
    }
    if (!params_take_locks(call, &ends_locks))
        return false;
    request->tokens = takes_tokens ? BACKUP_TOKENS_TAKE : BACKUP_TOKENS_KEEP;
    request->may_expose = tokens.data == NULL && call->op.is_free;
    request->keeps_locks = !ends_locks;
    return true;
}

static bool take_lock(struct call *call, struct buf *key_out, uint64_t *fence_out)
{
    bool has_fence;

    if (!params_take_number(call, "fence", fence_out, &has_fence))
        return false;
    if (call_query(call, "keep_lock").data == NULL && !has_fence)
        return true;
    if (call_query_decode(call, "keep_lock", KV_KEY_BYTES_MAX, key_out) && key_out->len > 0 &&
        key_out->data[0] != '\0' && *fence_out != 0)
        return true;
    reply_problem(call, &problem_bad_query,
                  "keep_lock takes the percent-encoded key of a lock, and fence its fencing token; "
                  "give both or neither");
    return false;
}

static void on_lock_found(struct service_op *op, int status)
{
    struct call *call = call_of(op);
    const struct upload *u = call->state;

    if (status == DKV_OK)
        write_piece(call, false);
    else
        reply_failure(call, &u->backup.request, status);
}

void snapshot_restore(struct call *call)
{
    struct http_request *request = call->request;
    struct upload *u = call_new_state(call, sizeof(*u), state_fini);
    uint64_t fence;

    if (!take_options(call, &u->backup.request) ||
        !take_lock(call, &u->backup.request.lock.key, &fence))
        return;
    if (http_request_field(request, HTTP_CONTENT_ENCODING).data != NULL) {
        reply_problem(call, &problem_encoding, "send the backup as it is");
        return;
    }
    request->user = call;
    request->on_body = read_body;
    request->on_abort = on_abort;
    http_request_set_lengthy(request);
    u->is_asking = true;
    /* An empty first piece brings most refusals before the client sends the body. */
    if (fence == 0)
        write_piece(call, false);
    else
        service_restore_keep_lock(&call->op, &u->backup, fence, on_lock_found);
}
