/* /leases, /leases/ID and /leases/ID/renew. */
#include "api/rest/routes.h"

#include <inttypes.h>
#include <string.h>

#include "api/rest/fields.h"
#include "api/rest/json_bytes.h"
#include "api/rest/params.h"
#include "base/slice.h"
#include "service/txn/leases.h"
#include "service/auth/users.h"

enum { PAGE_ITEMS = 1000, BODY_VALUES_MAX = 4096 };

struct lease_state {
    struct service_lease lease;
    json_t *body;
    struct buf answer;
};

static void state_fini(void *state)
{
    struct lease_state *s = state;

    service_lease_fini(&s->lease);
    json_decref(s->body);
    buf_fini(&s->answer);
}

/* --- answers --- */

/* The root token is stored under the name of its setting, and shown as in /access/self. */
static void add_owner(struct buf *to, struct dkv_slice owner)
{
    if (slice_is(owner, "access.token_file"))
        owner = slice_of(ACCESS_ROOT);
    buf_add_u8(to, ',');
    json_bytes_add(to, "owner", owner);
}

/* Leaves the object open. */
static void add_lease(struct lease_state *s, bool with_remaining)
{
    char id[PARAMS_LEASE_TEXT_SIZE];

    buf_addf(&s->answer, "{\"id\":\"%s\",\"ttl_ms\":%" PRIu64, params_format_lease(s->lease.id, id),
             s->lease.ttl_ms);
    if (with_remaining)
        buf_addf(&s->answer, ",\"remaining_ms\":%" PRIu64, s->lease.remaining_ms);
    if (with_remaining && s->lease.owner.len > 0)
        add_owner(&s->answer, (struct dkv_slice){s->lease.owner.data, s->lease.owner.len});
}

static void send_answer(struct call *call, unsigned status, const char *end)
{
    struct lease_state *s = call->state;

    buf_add_text(&s->answer, end);
    call->is_replayed = kv_result_is_replayed(&s->lease.txn.result);
    reply_text(call, status, "application/json", s->answer.data, s->answer.len);
}

static void grant_done(struct service_op *op, int status)
{
    if (!call_succeeded(call_of(op), status))
        return;
    add_lease(call_of(op)->state, false);
    send_answer(call_of(op), 201, "}\n");
}

static void renew_done(struct service_op *op, int status)
{
    if (status == DKV_EUNCERTAIN) {
        reply_problem(call_of(op), &problem_timeout,
                      "the renewal was not confirmed in time; repeat it, which is always safe");
    } else if (call_succeeded(call_of(op), status)) {
        add_lease(call_of(op)->state, false);
        send_answer(call_of(op), 200, "}\n");
    }
}

static void revoke_done(struct service_op *op, int status)
{
    struct call *call = call_of(op);
    const struct kv_result *result = &((struct lease_state *)call->state)->lease.txn.result;

    if (!call_succeeded(call, status))
        return;
    call->is_replayed = kv_result_is_replayed(result);
    reply_empty(call, 204, result->revision);
}

static void begin_keys(struct lease_state *s)
{
    if (s->answer.len > 0)
        return;
    add_lease(s, true);
    buf_add_text(&s->answer, ",\"keys\":[");
}

static void add_key(struct service_lease *lease, struct dkv_slice key)
{
    struct lease_state *s = container_of(lease, struct lease_state, lease);

    begin_keys(s);
    json_bytes_separate(&s->answer);
    json_bytes_add_key(&s->answer, key);
}

static void read_done(struct service_op *op, int status)
{
    if (!call_succeeded(call_of(op), status))
        return;
    begin_keys(call_of(op)->state);
    send_answer(call_of(op), 200, "]}\n");
}

static void add_item(struct service_lease *lease)
{
    struct lease_state *s = container_of(lease, struct lease_state, lease);

    json_bytes_separate(&s->answer);
    add_lease(s, true);
    buf_add_u8(&s->answer, '}');
}

static void list_done(struct service_op *op, int status)
{
    struct lease_state *s = call_of(op)->state;
    char id[PARAMS_LEASE_TEXT_SIZE];

    if (!call_succeeded(call_of(op), status))
        return;
    buf_add_u8(&s->answer, ']');
    if (s->lease.has_more)
        buf_addf(&s->answer, ",\"next\":\"%s\"", params_format_lease(s->lease.id, id));
    send_answer(call_of(op), 200, "}\n");
}

/* --- requests --- */

static void grant(struct call *call, struct lease_state *s)
{
    static const char *const names[] = {"ttl", NULL};
    static const char example[] = "{\"ttl\":\"30s\"}";
    struct fields body = {.call = call};

    if (!call_check_query(call, call_no_parameters))
        return;
    body.object = fields_load(call, BODY_VALUES_MAX, example);
    if (body.object == NULL)
        return;
    s->body = body.object;
    if (!fields_check(&body, names) || !fields_take_ttl(&body, "ttl", &s->lease.ttl_ms))
        return;
    if (s->lease.ttl_ms == 0)
        (void)fields_refuse(&body, "ttl", &problem_bad_ttl, "it is missing; write %s", example);
    else
        service_lease_grant(&call->op, &s->lease, grant_done);
}

static void list(struct call *call, struct lease_state *s)
{
    static const char *const parameters[] = {"after", "limit", NULL};

    if (!call_check_query(call, parameters) || !params_take_lease_id(call, "after", &s->lease.id) ||
        !params_take_limit(call, PAGE_ITEMS, &s->lease.limit))
        return;
    s->lease.item = add_item;
    buf_add_text(&s->answer, "{\"leases\":[");
    service_lease_list(&call->op, &s->lease, list_done);
}

static void route_all(struct call *call, struct lease_state *s)
{
    enum http_method method = call->request->method;

    if (method == HTTP_POST)
        grant(call, s);
    else if (method == HTTP_GET || method == HTTP_HEAD)
        list(call, s);
    else
        reply_method_not_allowed(call, "GET, HEAD, POST");
}

static void route_one(struct call *call, struct lease_state *s)
{
    enum http_method method = call->request->method;

    s->lease.key = add_key;
    if (method == HTTP_DELETE)
        service_lease_revoke(&call->op, &s->lease, revoke_done);
    else if (method == HTTP_GET || method == HTTP_HEAD)
        service_lease_read(&call->op, &s->lease, read_done);
    else
        reply_method_not_allowed(call, "GET, HEAD, DELETE");
}

/* A body could only be a new TTL, which the client would then rely on. */
static void route_renew(struct call *call, struct lease_state *s)
{
    if (!call_check_method(call, "POST"))
        return;
    if (call->request->body.len > 0) {
        json_t *body = fields_load(call, BODY_VALUES_MAX, "{}");

        if (body == NULL)
            return;
        s->body = body;
    }
    if (json_object_size(s->body) > 0)
        reply_problem(call, &problem_unknown_field,
                      "%.60s: a renewal has no fields; a lease keeps the TTL of its grant",
                      json_object_iter_key(json_object_iter(s->body)));
    else
        service_lease_renew(&call->op, &s->lease, renew_done);
}

/* `rest` follows "/leases/". */
static void route_id(struct call *call, struct lease_state *s, struct dkv_slice rest)
{
    const char *slash = memchr(rest.data, '/', rest.len);
    struct dkv_slice id = {rest.data,
                           slash != NULL ? (size_t)(slash - (const char *)rest.data) : rest.len};
    const char *wrong = params_parse_lease(id, &s->lease.id);

    if (slash != NULL && !slice_is((struct dkv_slice){slash, rest.len - id.len}, "/renew"))
        reply_problem(call, &problem_no_route,
                      "there are /leases, /leases/ID and /leases/ID/renew");
    else if (wrong != NULL)
        reply_problem(call, &problem_bad_lease, "\"%.*s\" %s", params_quoted_len(id),
                      (const char *)id.data, wrong);
    else if (call_check_query(call, call_no_parameters))
        (slash != NULL ? route_renew : route_one)(call, s);
}

void route_leases(struct call *call, struct dkv_slice rest)
{
    struct lease_state *s = call_new_state(call, sizeof(*s), state_fini);

    if (!params_take_idempotency_key(call, &s->lease.txn.idempotency_key))
        return;
    if (call_has_condition(call))
        reply_problem(call, &problem_bad_header,
                      "a lease has no ETag; If-Match and If-None-Match are for /kv/KEY");
    else if (rest.len == 0)
        route_all(call, s);
    else
        route_id(call, s, (struct dkv_slice){(const char *)rest.data + 1, rest.len - 1});
}
