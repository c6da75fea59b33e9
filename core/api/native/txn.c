/* POST /txn: conditions and two branches in JSON, and the results of the branch that ran. */
#include "api/rest/routes.h"

#include <event2/buffer.h>
#include <inttypes.h>

#include "api/access_log.h"
#include "api/buf_move.h"
#include "api/rest/json_bytes.h"
#include "api/native/txn_body.h"
#include "api/rest/params.h"
#include "base/minmax.h"
#include "common/scratch.h"
#include "kv/append.h"

enum {
    PAGE_BYTES = 1 << 20,
    SPILL_BYTES = 256 << 10,
    SHORT_ANSWER_BYTES = 32 << 10,
    /* Parsing this much takes some tenths of a millisecond.  Longer bodies take turns. */
    PARSE_AT_ONCE_BYTES = 16 << 10
};

struct txn_state {
    struct service_txn txn;
    struct txn_body body;
    struct kv_txn_visitor visitor;
    const struct http_request *request;
    struct evbuffer *spilled; /* the start of a long answer, or NULL */
    struct buf answer;
    bool is_shed;        /* The results are long, and there is no room for them. */
    size_t item_bytes;   /* also of those that were shed */
    struct buf last_key; /* that a get has shown */
    uint64_t granted;    /* the lease of the put with a ttl that follows; else 0 */
    char place[FIELDS_PLACE_SIZE];
};

static void state_fini(void *state)
{
    struct txn_state *s = state;

    service_txn_fini(&s->txn);
    txn_body_fini(&s->body);
    buf_fini(&s->answer);
    buf_fini(&s->last_key);
    if (s->spilled != NULL)
        evbuffer_free(s->spilled);
}

/* --- the answer --- */

static void begin_answer(struct txn_state *s, const char *results)
{
    if (s->answer.len == 0)
        buf_addf(&s->answer, "{\"revision\":%" PRIu64 ",\"succeeded\":%s,\"results\":%s",
                 s->txn.result.revision,
                 kv_result_outcome(&s->txn.result) == KV_OUTCOME_ELSE ? "false" : "true", results);
}

static void begin_result(void *ctx, const struct kv_txn_op *op, bool succeeded)
{
    struct txn_state *s = ctx;

    (void)succeeded;
    if (!kv_op_has(op, KV_NAMES_KEYS))
        return;
    begin_answer(s, "[");
    json_bytes_separate(&s->answer);
    buf_add_text(&s->answer, op->kind == KV_TXN_GET ? "{\"items\":[" : "{");
}

/* No step may copy a long answer as a whole, as growing or sending one buffer would. */
static void spill(struct txn_state *s)
{
    service_spend(s->txn.op->service, s->answer.len);
    buf_move(&s->spilled, &s->answer);
}

static bool add_item(void *ctx, const struct kv_txn_op *op, struct dkv_slice key,
                     const struct kv_record *record)
{
    struct txn_state *s = ctx;
    size_t len = (s->spilled != NULL ? evbuffer_get_length(s->spilled) : 0) + s->answer.len +
                 key.len + record->value.len;

    (void)op;
    /* The server sheds long answers only to GET, because any other request may have written. */
    s->is_shed |=
        len > SHORT_ANSWER_BYTES && !s->txn.replaces_shown && !http_reply_has_room(s->request, len);
    s->item_bytes += key.len + record->value.len;
    if (s->is_shed)
        return true;
    json_bytes_separate(&s->answer);
    buf_add_u8(&s->answer, '{');
    json_bytes_add(&s->answer, "key", key);
    buf_add_u8(&s->answer, ',');
    json_bytes_add(&s->answer, "value", record->value);
    if (s->answer.len >= SPILL_BYTES)
        spill(s);
    if (record->lease != 0) {
        char id[PARAMS_LEASE_TEXT_SIZE];

        buf_addf(&s->answer, ",\"lease\":\"%s\"", params_format_lease(record->lease, id));
    }
    buf_addf(&s->answer, ",\"revision\":%" PRIu64 "}", record->revision);
    buf_set(&s->last_key, key);
    return true;
}

static void end_result(void *ctx, const struct kv_txn_op *op, const struct kv_op_result *result)
{
    struct txn_state *s = ctx;
    char id[PARAMS_LEASE_TEXT_SIZE];

    if (!kv_op_has(op, KV_NAMES_KEYS)) {
        s->granted = op->lease;
        return;
    }
    if (op->kind == KV_TXN_DELETE)
        buf_addf(&s->answer, "\"deleted\":%" PRIu64, result->count);
    if (result->locks_left > 0)
        buf_addf(&s->answer, ",\"locks_left\":%" PRIu64, result->locks_left);
    if (op->kind == KV_TXN_APPEND)
        json_bytes_add(&s->answer, "key", result->key);
    if (op->kind == KV_TXN_ADD)
        buf_addf(&s->answer, "\"value\":\"%" PRId64 "\"", result->sum);
    if (op->kind == KV_TXN_PUT && s->granted != 0)
        buf_addf(&s->answer, "\"lease\":\"%s\"", params_format_lease(s->granted, id));
    if (op->kind == KV_TXN_GET)
        buf_add_text(&s->answer, result->has_more ? "]," : "]");
    if (op->kind == KV_TXN_GET && result->has_more)
        json_bytes_add(&s->answer, "next", (struct dkv_slice){s->last_key.data, s->last_key.len});
    buf_add_u8(&s->answer, '}');
}

/* The keys of appends need no history, so a retry gets them even without the other results. */
static void add_appended(struct txn_state *s)
{
    const struct txn_body *body = &s->body;
    bool is_else = kv_result_outcome(&s->txn.result) == KV_OUTCOME_ELSE;
    size_t end = is_else ? body->op_count : body->then_count;
    SCRATCH uint8_t key[KV_KEY_BYTES_MAX];
    uint32_t count = 0;

    for (size_t i = is_else ? body->then_count : 0; i < end; i++) {
        const struct kv_txn_op *op = &body->ops[i];

        /* An append with a TTL follows its grant. */
        if (op->kind == KV_TXN_INNER)
            op = &op->inner->then_ops[op->inner->then_count - 1];
        if (op->kind != KV_TXN_APPEND)
            continue;
        buf_add_text(&s->answer, count == 0 ? ",\"appended\":[{" : "},{");
        json_bytes_add(
            &s->answer, "key",
            kv_append_key(key, op->range.key, kv_result_sequence(&s->txn.result), count++));
    }
    if (count > 0)
        buf_add_text(&s->answer, "}]");
}

/* A read that lacks memory waits for it.  If it was cut short, a page is the estimate. */
static bool postpone(struct call *call, const struct txn_state *s)
{
    return !call->op.is_write && !service_op_is_overdue(&call->op) &&
           http_request_delay_us(call->request) < service_stall_max_us(call->op.service) &&
           http_reply_postpone(call->request, max_u64(s->item_bytes, PAGE_BYTES));
}

/* Status 200 would let the client go on without values that are no longer in the store. */
static void reply_without_results(struct call *call, uint64_t revision)
{
    reply_problem(call, &problem_timeout,
                  "the transaction took effect at revision %" PRIu64
                  ", but this node could not read the values that it replaced; repeat it with the "
                  "same Idempotency-Key, or read them with GET /kv/KEY?revision=%" PRIu64,
                  revision, revision - 1);
}

/* Only a put that keeps its lease has a `require` here. */
static void reply_refusal(struct call *call, struct txn_state *s, int status)
{
    call->place = txn_body_place(&s->body, &s->txn, status, s->place);
    if (status != DKV_OK)
        reply_status(call, status);
    else
        reply_problem(call, &problem_not_found,
                      "the key of a put with \"lease\":\"keep\" does not exist, and may have "
                      "expired; nothing was changed");
}

static void txn_done(struct service_op *op, int status)
{
    struct call *call = call_of(op);
    struct txn_state *s = call->state;
    bool has_results = s->txn.has_results && !s->is_shed;
    struct http_reply_fields fields = {.content_type = "application/json",
                                       .body_start = has_results ? s->spilled : NULL};

    if ((status == DKV_OK ? s->is_shed : status == DKV_ENOMEM) && postpone(call, s)) {
        call->request = NULL;
        call_free(call);
        return;
    }
    call->is_replayed = kv_result_is_replayed(&s->txn.result);
    if (status != DKV_OK || kv_result_outcome(&s->txn.result) == KV_OUTCOME_REQUIRE) {
        reply_refusal(call, s, status);
        return;
    }
    if (s->is_shed && !op->is_write) {
        char detail[HTTP_REFUSAL_SIZE];

        http_report_no_room(call->request, detail);
        reply_problem(call, &problem_overload, "%s", detail);
        return;
    }
    if (!has_results && s->txn.replaces_shown) {
        reply_without_results(call, s->txn.result.revision);
        return;
    }
    if (!has_results)
        buf_reset(&s->answer);
    begin_answer(s, has_results ? "[" : "null");
    if (!has_results)
        add_appended(s);
    buf_add_text(&s->answer, has_results ? "]}\n" : "}\n");
    reply_with(call, 200, &fields, s->answer.data, s->answer.len);
}

/* --- the request --- */

static void run_parsed(struct service_op *op, int status)
{
    struct txn_state *s = call_of(op)->state;

    if (call_succeeded(call_of(op), status))
        service_txn(op, &s->txn, txn_done);
}

/* Parsing long lists fills a step, so they are encoded in the next one. */
static void run(struct call *call)
{
    struct txn_state *s = call->state;

    if (!txn_body_read(call, &s->body, &s->txn))
        return;
    if (access_log_is_on())
        access_log_set_txn(&call->request->log_entry, &s->txn.txn);
    if (s->txn.consistency == SERVICE_STALE && !kv_txn_is_read_only(&s->txn.txn))
        reply_problem(call, &problem_bad_query,
                      "consistency=stale is only for transactions that only get");
    else if (s->body.op_count > (size_t)2 * KV_TXN_LIST_MAX)
        service_defer(&call->op, run_parsed);
    else
        service_txn(&call->op, &s->txn, txn_done);
}

static void run_deferred(struct service_op *op, int status)
{
    if (!call_succeeded(call_of(op), status))
        return;
    service_fill_turn(op->service);
    run(call_of(op));
}

void route_txn(struct call *call, struct dkv_slice rest)
{
    static const char *const parameters[] = {"consistency", NULL};
    struct txn_state *s;

    (void)rest;
    if (!call_check_method(call, "POST") ||
        !call_check_no_condition(
            call, "If-Match and If-None-Match are for /kv/KEY; here conditions go into \"if\""))
        return;
    s = call_new_state(call, sizeof(*s), state_fini);
    s->visitor = (struct kv_txn_visitor){begin_result, add_item, end_result, s};
    s->request = call->request;
    s->txn.visitor = &s->visitor;
    s->txn.page_bytes = PAGE_BYTES;
    if (!call_check_query(call, parameters) || !call_take_consistency(call, &s->txn.consistency) ||
        !params_take_idempotency_key(call, &s->txn.idempotency_key))
        return;
    if (call->request->body.len > PARSE_AT_ONCE_BYTES)
        service_defer(&call->op, run_deferred);
    else
        run(call);
}
