/* /kv/{key}: raw bytes, revisions as ETags, conditions as headers. */
#include "api/rest/routes.h"

#include <string.h>
#include <strings.h>

#include "api/native/touch.h"
#include "api/rest/params.h"
#include "api/rest/reply.h"
#include "api/rest/write.h"
#include "base/minmax.h"
#include "base/slice.h"
#include "service/keys.h"

/* --- reading --- */

static const char *skip_separators(const char *at, const char *end)
{
    while (at < end && (*at == ',' || *at == ' ' || *at == '\t'))
        at++;
    return at;
}

/* One of the list is the ETag of this revision, or the list is "*".  A weak one (a cache's W/"7")
 * counts where only an answer is spared (RFC 9110, 8.8.3.2).  The quotes may be missing, because
 * lists and transactions give a revision as a number. */
static bool etags_have(struct dkv_slice list, uint64_t revision, bool weak_counts)
{
    const char *at = list.data, *end = at + list.len;
    char etag[24];
    size_t len = (size_t)snprintf(etag, sizeof(etag), "%llu", (unsigned long long)revision);

    if (slice_is(list, "*"))
        return true;
    for (at = skip_separators(at, end); at < end; at = skip_separators(at, end)) {
        const char *next = memchr(at, ',', (size_t)(end - at));
        size_t left = (size_t)((next != NULL ? next : end) - at);

        next = at + left;
        while (left > 0 && (at[left - 1] == ' ' || at[left - 1] == '\t'))
            left--;
        if (weak_counts && left > 2 && memcmp(at, "W/", 2) == 0) {
            at += 2;
            left -= 2;
        }
        if (left > 2 && at[0] == '"' && at[left - 1] == '"') {
            at++;
            left -= 2;
        }
        if (left == len && memcmp(at, etag, len) == 0)
            return true;
        at = next;
    }
    return false;
}

static bool fails_if_match(const struct call *call, uint64_t revision)
{
    struct dkv_slice wanted = http_request_field(call->request, HTTP_IF_MATCH);

    return wanted.data != NULL && !etags_have(wanted, revision, false);
}

bool route_key_is_unmodified(const struct call *call, uint64_t revision)
{
    struct dkv_slice known = http_request_field(call->request, HTTP_IF_NONE_MATCH);

    return known.data != NULL && etags_have(known, revision, true) &&
           !fails_if_match(call, revision);
}

static void found(struct call *call, const struct kv_record *record)
{
    call->lease = record->lease;
    if (fails_if_match(call, record->revision))
        reply_condition_failed(call, record->revision);
    else if (route_key_is_unmodified(call, record->revision))
        reply_empty(call, 304, record->revision);
    else
        reply_value(call, record->revision, record->value);
}

void route_key_reply(struct call *call, int status, const struct kv_record *record)
{
    /* The storage may have been ahead of the barrier. */
    if (status == DKV_OK || status == DKV_ENOENT)
        call->revision = max_u64(call->op.revision, status == DKV_OK ? record->revision : 0);
    if (status == DKV_OK)
        found(call, record);
    else if (status != DKV_ENOENT)
        reply_status(call, status);
    else if (http_request_field(call->request, HTTP_IF_MATCH).data != NULL)
        reply_condition_failed(call, 0);
    else
        reply_problem(call, &problem_not_found, "there is no such key");
}

static void get_done(struct service_op *op, int status)
{
    if (status == DKV_OK && op->record->lease != 0 && !op->is_stale)
        route_key_reply_with_expiry(call_of(op));
    else
        route_key_reply(call_of(op), status, status == DKV_OK ? op->record : NULL);
}

/* A watch that follows this read must begin in the past too. */
static void get_at_done(struct service_op *op, int status)
{
    op->revision = call_of(op)->moment.revision;
    route_key_reply(call_of(op), status, status == DKV_OK ? op->record : NULL);
}

static void read_key(struct call *call)
{
    enum service_consistency consistency = call->moment.consistency;
    uint64_t revision = call->moment.revision;
    bool waits = call_query(call, "wait").data != NULL;

    if (waits && revision != 0)
        reply_problem(call, &problem_bad_query,
                      "the past does not change; wait goes with neither revision nor time");
    else if (waits)
        route_long_poll(call, consistency);
    else if (revision != 0)
        service_get_at(&call->op, call_key(call), revision, consistency, get_at_done);
    else
        service_get(&call->op, call_key(call), consistency, get_done);
}

/* --- writing --- */

static bool parse_etag(struct dkv_slice header, uint64_t *revision_out)
{
    const char *at = header.data;
    uint64_t revision = 0;

    if (header.len < 3 || header.len > 22 || at[0] != '"' || at[header.len - 1] != '"')
        return false;
    for (size_t i = 1; i + 1 < header.len; i++) {
        if (at[i] < '0' || at[i] > '9' ||
            __builtin_mul_overflow(revision, (uint64_t)10, &revision) ||
            __builtin_add_overflow(revision, (uint64_t)(at[i] - '0'), &revision))
            return false;
    }
    *revision_out = revision;
    return true;
}

/* Answers 400 itself when the conditions make no sense. */
static bool take_conditions(struct call *call, struct kv_command *command)
{
    struct dkv_slice match = http_request_field(call->request, HTTP_IF_MATCH);
    struct dkv_slice none = http_request_field(call->request, HTTP_IF_NONE_MATCH);

    if (match.data != NULL && none.data != NULL) {
        reply_problem(call, &problem_bad_header,
                      "If-Match and If-None-Match cannot both hold; send one of them");
        return false;
    }
    if (match.data != NULL && slice_is(match, "*")) {
        command->flags = KV_IF_EXISTS;
    } else if (match.data != NULL) {
        if (!parse_etag(match, &command->match)) {
            reply_problem(call, &problem_bad_header,
                          "If-Match takes one ETag as this API gives them, such as \"42\", or *");
            return false;
        }
        command->flags = KV_IF_REVISION;
    } else if (none.data != NULL) {
        if (!slice_is(none, "*")) {
            reply_problem(call, &problem_bad_header, "If-None-Match takes only * when writing");
            return false;
        }
        command->flags = KV_IF_ABSENT;
    }
    return true;
}

static void write_done(struct service_op *op, int status)
{
    struct call *call = call_of(op);
    const struct kv_result *result = service_write_result(op);

    if (status == SERVICE_EOUT_OF_BOUNDS || (status == DKV_OK && kv_result_has_number(result))) {
        route_add_reply(call);
        return;
    }
    if (!call_succeeded(call, status))
        return;
    if (kv_result_outcome(result) == KV_OUTCOME_REQUIRE) {
        reply_problem(call, &problem_not_found,
                      "there is no such key, so it has no lease to keep; it may have expired");
        return;
    }
    switch ((enum kv_outcome)kv_result_outcome(result)) {
    case KV_OUTCOME_CREATED:
        reply_empty(call, 201, result->revision);
        return;
    case KV_OUTCOME_REPLACED:
    case KV_OUTCOME_DELETED:
        reply_empty(call, 204, result->revision);
        return;
    case KV_OUTCOME_NOT_FOUND:
        reply_problem(call, &problem_not_found, "there is no such key");
        return;
    case KV_OUTCOME_CONDITION:
        reply_condition_failed(call, result->revision);
        return;
    case KV_OUTCOME_NONE:
        break;
    }
    /* Or the leader, which said so, is newer and knows others. */
    reply_status(call, DKV_EUNCERTAIN);
}

/* The bytes would be kept and the word for how to read them lost. */
static bool is_encoded(const struct http_request *request)
{
    static const char plain[] = "identity";
    struct dkv_slice encoding = http_request_field(request, HTTP_CONTENT_ENCODING);

    return encoding.len > 0 && (encoding.len != sizeof(plain) - 1 ||
                                strncasecmp(encoding.data, plain, encoding.len) != 0);
}

bool route_key_takes_body(struct call *call)
{
    /* Such as `curl --continue-at` sends. */
    if (http_request_field(call->request, HTTP_CONTENT_RANGE).data != NULL) {
        reply_problem(call, &problem_bad_header,
                      "a value is written whole; send all of it, without Content-Range");
        return false;
    }
    if (call->request->method != HTTP_DELETE && is_encoded(call->request)) {
        reply_problem(call, &problem_encoding,
                      "a value is kept without its Content-Encoding; send it plain, or leave the "
                      "header out and unpack what GET gives");
        return false;
    }
    return true;
}

void route_key_write(struct call *call, struct service_key_write *write)
{
    if (take_conditions(call, &write->command))
        write_one_key(call, write, write_done);
}

static bool take_lease(struct call *call, struct service_key_write *write)
{
    write->keeps_lease = http_query_is(call_query(call, "lease"), "keep");
    if (!write->keeps_lease)
        return params_take_lease(call, &write->lease, &write->ttl_ms);
    if (call_query(call, "ttl").data == NULL)
        return true;
    reply_problem(call, &problem_bad_query,
                  "lease=keep and ttl exclude each other; ttl makes a lease of its own");
    return false;
}

static void write_key(struct call *call, enum kv_op op)
{
    struct service_key_write write = {.command = {.op = op, .key = call_key(call)}};

    if (op == KV_OP_PUT)
        write.command.value = call->request->body;
    if (route_key_takes_body(call) && take_lease(call, &write))
        route_key_write(call, &write);
}

static void post_key(struct call *call)
{
    if (call_query(call, "add").data != NULL)
        route_add(call);
    else if (call_query(call, "append").data != NULL)
        route_append(call);
    else if (call_query(call, "touch").data != NULL)
        route_touch(call);
    else
        reply_problem(call, &problem_bad_query,
                      "POST takes add=N, append=1 or touch=1; to store a value, use PUT");
}

void route_key(struct call *call, struct dkv_slice rest)
{
    static const char *const of_read[] = {"consistency", "revision", "time", "wait", NULL};
    static const char *const of_put[] = {"lease", "ttl", NULL}, *const of_delete[] = {NULL};
    enum http_method method = call->request->method;
    bool is_read = method == HTTP_GET || method == HTTP_HEAD;
    enum access_right right = is_read ? ACCESS_READ : ACCESS_WRITE;
    const char *const *of_write = method == HTTP_PUT ? of_put : of_delete;

    if (!call_check_method(call, "GET, HEAD, PUT, POST, DELETE") || !call_take_key(call, rest))
        return;
    if (method == HTTP_POST) {
        post_key(call);
        return;
    }
    if (!call_check_query(call, is_read ? of_read : of_write))
        return;
    if (!call_succeeded(call, service_authorize(&call->op, right, call_key(call))))
        return;
    if (method == HTTP_PUT)
        write_key(call, KV_OP_PUT);
    else if (method == HTTP_DELETE)
        write_key(call, KV_OP_DELETE);
    else if (call->request->query.len > 0)
        moment_take(call, read_key);
    else
        service_get(&call->op, call_key(call), SERVICE_LINEARIZABLE, get_done);
}
