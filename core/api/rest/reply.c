#include "api/rest/reply.h"

#include <stdarg.h>
#include <stdio.h>

#include "api/rest/auth.h"
#include "api/rest/conflict.h"
#include "api/rest/fields.h"
#include "base/slice.h"
#include "base/text.h"
#include "base/assert.h"
#include "base/redact.h"
#include "kv/append.h"
#include "service/read/revisions.h"
#include "service/txn/txn.h"

const struct problem problem_bad_key = {400, "bad_key", "The key is not acceptable", OUTCOME_NONE};
const struct problem problem_bad_query = {400, "bad_query", "A query parameter is not acceptable",
                                          OUTCOME_NONE};
const struct problem problem_bad_header = {400, "bad_header", "A header is not acceptable",
                                           OUTCOME_NONE};
const struct problem problem_bad_body = {400, "bad_body", "The body is not acceptable",
                                         OUTCOME_NONE};
const struct problem problem_idempotency = {400, "idempotency_not_supported",
                                            "Idempotency-Key is not supported here", OUTCOME_NONE};
static const struct problem problem_unauthorized = {401, "token_needed", "A token is needed",
                                                    OUTCOME_NONE};
const struct problem problem_right = {403, "right_missing", "The token does not allow this",
                                      OUTCOME_NONE};
const struct problem problem_origin = {403, "origin_not_allowed", "Not for this web page",
                                       OUTCOME_NONE};
const struct problem problem_host = {403, "host_not_allowed", "Not by this name", OUTCOME_NONE};
const struct problem problem_not_found = {404, "not_found", "Not found", OUTCOME_NONE};
const struct problem problem_no_route = {404, "no_route", "No such path", OUTCOME_NONE};
const struct problem problem_method = {405, "method_not_allowed", "Method not allowed",
                                       OUTCOME_NONE};
const struct problem problem_not_possible = {409, "not_possible", "The members do not allow this",
                                             OUTCOME_NONE};
const struct problem problem_majority = {409, "majority_at_risk", "Too few voters would be left",
                                         OUTCOME_NONE};
const struct problem problem_length = {411, "length_required", "The length is missing",
                                       OUTCOME_NONE};
const struct problem problem_condition = {412, "condition_failed", "The condition does not hold",
                                          OUTCOME_NONE};
const struct problem problem_too_long = {413, "value_too_long", "The value is too long",
                                         OUTCOME_NONE};
const struct problem problem_encoding = {415, "encoding_not_supported",
                                         "Content-Encoding is not supported", OUTCOME_NONE};
const struct problem problem_overload = {429, "overloaded", "Too much is waiting already",
                                         OUTCOME_NONE};
const struct problem problem_storage = {500, "storage", "The storage failed", OUTCOME_NONE};
static const struct problem problem_storage_write = {500, "storage", "The storage failed",
                                                     OUTCOME_UNKNOWN};
const struct problem problem_not_supported = {501, "not_supported",
                                              "Not supported by this node's storage", OUTCOME_NONE};
const struct problem problem_upgrade = {501, "upgrade_first", "Not all nodes know this yet",
                                        OUTCOME_NONE};
const struct problem problem_no_leader = {503, "no_leader", "No leader", OUTCOME_NONE};
const struct problem problem_not_now = {503, "not_now", "Not possible at the moment", OUTCOME_NONE};
static const struct problem problem_no_content = {503, "no_content", "This node lacks data",
                                                  OUTCOME_NONE};
const struct problem problem_no_tokens = {503, "no_tokens",
                                          "This node does not know the tokens yet", OUTCOME_NONE};
const struct problem problem_behind = {503, "behind", "This node is behind", OUTCOME_NONE};
static const struct problem problem_away = {503, "storage_away",
                                            "This node's storage does not answer", OUTCOME_NONE};
static const struct problem problem_conflict = {503, "cluster_conflict",
                                                "Another cluster has this name", OUTCOME_NONE};
static const struct problem problem_restoring = {503, "restoring", "A backup is being restored",
                                                 OUTCOME_NONE};
const struct problem problem_stopping = {503, "stopping", "The node is stopping", OUTCOME_NONE};
const struct problem problem_timeout = {504, "timeout", "No answer in time", OUTCOME_UNKNOWN};
const struct problem problem_disk_full = {507, "disk_full", "No free space", OUTCOME_NONE};

/* Transactions, leases and revisions. */
const struct problem problem_unknown_field = {400, "unknown_field", "The body has an unknown field",
                                              OUTCOME_NONE};
const struct problem problem_wrong_type = {400, "wrong_type", "A field has the wrong type",
                                           OUTCOME_NONE};
const struct problem problem_bad_ttl = {400, "bad_ttl", "The TTL is not acceptable", OUTCOME_NONE};
const struct problem problem_bad_lease = {400, "bad_lease", "The lease id is not acceptable",
                                          OUTCOME_NONE};
const struct problem problem_too_many_ops = {400, "too_many_operations",
                                             "A list of the transaction is too long", OUTCOME_NONE};
const struct problem problem_too_deep = {400, "too_deep", "The body is nested too deeply",
                                         OUTCOME_NONE};
const struct problem problem_future_revision = {400, "future_revision",
                                                "The revision does not exist yet", OUTCOME_NONE};
static const struct problem problem_not_owner = {
    403, "lease_not_owned", "The lease belongs to another token", OUTCOME_NONE};
const struct problem problem_no_lease = {404, "lease_not_found", "No such lease", OUTCOME_NONE};
const struct problem problem_locked = {409, "locked", "The lock is taken", OUTCOME_NONE};
static const struct problem problem_out_of_bounds = {409, "out_of_bounds",
                                                     "The sum is out of bounds", OUTCOME_NONE};
static const struct problem problem_not_a_number = {409, "not_a_number",
                                                    "The value is not a number", OUTCOME_NONE};
static const struct problem problem_prefix_exhausted = {
    409, "prefix_exhausted", "The prefix has no later key", OUTCOME_NONE};
static const struct problem problem_compacted = {410, "compacted", "The revision is too old",
                                                 OUTCOME_NONE};
const struct problem problem_too_large = {413, "body_too_large", "The body is too large",
                                          OUTCOME_NONE};
const struct problem problem_too_many_changes = {413, "too_many_changes",
                                                 "Too much would change at once", OUTCOME_NONE};
static const struct problem problem_answer_too_large = {
    413, "answer_too_large", "The answer would be too large", OUTCOME_NONE};
static const struct problem problem_key_reused = {
    422, "idempotency_key_reused", "The Idempotency-Key belongs to another request", OUTCOME_NONE};
static const struct problem problem_waiting = {429, "too_many_waiting",
                                               "Too many requests are waiting", OUTCOME_NONE};
static const struct problem problem_rate_limited = {429, "rate_limited",
                                                    "This client writes too fast", OUTCOME_NONE};
static const struct problem problem_deadlines = {
    429, "too_many_deadlines", "There are too many leases and receipts", OUTCOME_NONE};
const struct problem problem_partly_deleted = {503, "partly_deleted", "Not all keys were deleted",
                                               OUTCOME_UNKNOWN};

enum { RETRY_AFTER_S = 1 };

static const char problem_type[] = "application/problem+json";

static json_t *problem_json(unsigned status, const char *code, const char *title,
                            const char *detail, enum reply_outcome outcome, uint64_t request_id)
{
    return json_pack("{ss ss si ss so* ss so}", "type", "about:blank", "title", title, "status",
                     (int)status, "code", code, "detail", json_string(detail), "outcome",
                     outcome == OUTCOME_UNKNOWN ? "unknown" : "none", "request_id",
                     json_sprintf("%016llx", (unsigned long long)request_id));
}

static int add_text(const char *text, size_t len, void *to)
{
    text_add_json_line(to, text, len);
    return 0;
}

static void dump(struct buf *to, json_t *json)
{
    /* With the default of 17 digits, 131.843 would be written as 131.84299999999999. */
    int failed = json_dump_callback(json, add_text, to, JSON_COMPACT | JSON_REAL_PRECISION(15));

    dkv_assert(failed == 0);
    buf_add_u8(to, '\n');
    json_decref(json);
}

static json_t *document_of(const struct call *call, const struct problem *problem,
                           const char *detail)
{
    return problem_json(problem->status, problem->code, problem->title, detail, problem->outcome,
                        call->request->id);
}

/* Takes the body. */
static void send_document(struct call *call, const struct problem *problem,
                          struct http_reply_fields *fields, json_t *body)
{
    struct node_view view;
    struct buf text = {0};

    if (problem->status >= 500) {
        service_node_view(call->op.service, &view);
        json_object_set_new(body, "leader",
                            view.leader[0] == '\0' ? json_null() : json_string(view.leader));
        if (view.conflict.exists)
            conflict_add_fields(body, &view);
    }
    if (call->end_stream != NULL)
        json_object_set_new(body, "revision", json_integer((json_int_t)call->revision));
    if (problem == &problem_rate_limited)
        fields->retry_after_s = (unsigned)((call->op.limit.wait_us + 999999) / 1000000);
    else if (problem->status == 503 || problem->status == 429 || problem->status == 507)
        fields->retry_after_s = RETRY_AFTER_S;
    fields->content_type = problem_type;
    call->request->error_code = problem->code;
    dump(&text, body);
    reply_with(call, problem->status, fields, text.data, text.len);
    buf_fini(&text);
}

static void send_problem(struct call *call, const struct problem *problem,
                         struct http_reply_fields *fields, const char *detail)
{
    send_document(call, problem, fields, document_of(call, problem, detail));
}

/* A place with a space is a description for people, such as "the body". */
static void add_place(json_t *body, const char *place)
{
    char text[FIELDS_PLACE_SIZE];

    if (place == NULL || strchr(place, ' ') != NULL)
        return;
    (void)snprintf(text, sizeof(text), "%s", place);
    redact_tokens(text);
    text_make_utf8(text);
    json_object_set_new(body, "place", json_string(text));
}

void reply_problem(struct call *call, const struct problem *problem, const char *fmt, ...)
{
    struct http_reply_fields fields = {0};
    char detail[900]; /* the reason that the replica gives, and the next step */
    int used = call->place == NULL ? 0 : snprintf(detail, sizeof(detail), "%.200s: ", call->place);
    json_t *body;
    va_list ap;

    va_start(ap, fmt);
    vsnprintf(detail + used, sizeof(detail) - (size_t)used, fmt, ap);
    va_end(ap);
    redact_tokens(detail);
    text_make_utf8(detail); /* it may quote the client, and may have been cut */
    body = document_of(call, problem, detail);
    add_place(body, call->place);
    send_document(call, problem, &fields, body);
}

void reply_condition_failed(struct call *call, uint64_t revision)
{
    struct http_reply_fields fields = {.etag = revision, .has_etag = revision != 0};
    char detail[128];

    if (revision == 0)
        snprintf(detail, sizeof(detail), "the key does not exist");
    else
        snprintf(detail, sizeof(detail), "the key's ETag is \"%llu\"",
                 (unsigned long long)revision);
    send_problem(call, &problem_condition, &fields, detail);
}

void reply_compacted(struct call *call, const char *detail)
{
    uint64_t oldest_revision = service_oldest_revision(call->op.service);
    struct http_reply_fields fields = {0};
    json_t *body = document_of(call, &problem_compacted, detail);

    json_object_set_new(body, "oldest_revision", json_integer((json_int_t)oldest_revision));
    send_document(call, &problem_compacted, &fields, body);
}

void reply_unauthorized(struct call *call, const char *detail)
{
    struct http_reply_fields fields = {.extra = "WWW-Authenticate: Bearer\r\n"};

    send_problem(call, &problem_unauthorized, &fields, detail);
}

void reply_method_not_allowed(struct call *call, const char *allow)
{
    struct http_reply_fields fields = {0};
    char lines[80], detail[128];

    snprintf(lines, sizeof(lines), "Allow: %s\r\n", allow);
    snprintf(detail, sizeof(detail), "this path takes %s", allow);
    fields.extra = lines;
    send_problem(call, &problem_method, &fields, detail);
}

/* Other nodes have storages of their own. */
static void reply_away(struct call *call)
{
    struct node_view view;

    service_node_view(call->op.service, &view);
    reply_problem(call, &problem_away,
                  "storage %s of this node does not answer%s%s; ask another node", view.storage,
                  view.storage_trouble[0] == '\0' ? "" : ": ", view.storage_trouble);
}

static void reply_unless_away(struct call *call, const struct problem *problem, const char *why)
{
    struct node_view view;

    service_node_view(call->op.service, &view);
    if (view.storage_trouble[0] != '\0')
        reply_away(call);
    else
        reply_problem(call, problem, "%s", why);
}

static void reply_rebuilding(struct call *call)
{
    reply_unless_away(call, &problem_no_content,
                      "this node's storage was corrupted or lost, and its data is fetched from "
                      "another node; ask another one until then");
}

static void reply_starting(struct call *call)
{
    reply_unless_away(call, &problem_no_content,
                      "this node was started, and does not know yet how much of its log is "
                      "valid: a majority of the nodes must run and reach each other, and a "
                      "new node must have joined them");
}

static void reply_behind(struct call *call)
{
    reply_unless_away(call, &problem_behind,
                      "the storage of this node did not get as far as the cluster in time; ask "
                      "another node, and see the log of this one");
}

/* The leader knows who is full.  Others know it only of themselves. */
static void reply_full(struct call *call)
{
    struct node_view view;
    const char *where;

    service_node_view(call->op.service, &view);
    where = view.is_disk_full ? view.name : view.full_members;
    if (view.full[0] != '\0')
        reply_problem(call, &problem_disk_full, "%s", view.full);
    else
        reply_problem(
            call, &problem_disk_full,
            "the disk with node.data_dir, or the storage, is full on %s: free disk space there, or "
            "raise the storage's limit (map_size with lmdb); reads and deletes go on, the "
            "deletes until the reserve of the log is used up",
            where[0] != '\0' ? where : "the leader or on most nodes, see /readyz of each");
}

static void reply_conflict(struct call *call, const struct problem *problem)
{
    char text[CONFLICT_TEXT_SIZE] = "the cluster is quarantined; see GET /cluster";
    struct node_view view;

    service_node_view(call->op.service, &view);
    if (view.conflict.exists)
        conflict_explain(&view, text);
    reply_problem(call, problem, "%s", text);
}

static void reply_no_leader(struct call *call)
{
    struct node_view view;

    service_node_view(call->op.service, &view);
    if (!call->op.is_write && view.content == VIEW_CONTENT_LOST)
        reply_rebuilding(call);
    else if (view.conflict.exists)
        reply_conflict(call, &problem_no_leader);
    else if (view.content == VIEW_CONTENT_LOST && view.storage_trouble[0] != '\0' &&
             view.leader[0] != '\0')
        reply_away(call);
    else if (view.is_disk_full)
        reply_problem(call, &problem_no_leader,
                      "no leader was found in time, and this node's disk is full: free space in "
                      "node.data_dir");
    else
        reply_problem(call, &problem_no_leader,
                      "no leader with a majority of the nodes was found in time; try again, and "
                      "see GET /node on each node and the log for nodes that are down");
}

static void reply_fenced(struct call *call)
{
    reply_conflict(call, &problem_conflict);
}

static void reply_gone(struct call *call)
{
    reply_empty(call, 503, 0);
}

static void reply_key_too_long(struct call *call)
{
    reply_problem(call, &problem_bad_key, "it is longer than cluster.key_max, %u bytes",
                  service_key_max(call->op.service));
}

static void reply_prefix_too_long(struct call *call)
{
    reply_problem(call, &problem_bad_key,
                  "the prefix and the %d bytes that an append adds are longer than "
                  "cluster.key_max, %u bytes",
                  KV_APPEND_SUFFIX_BYTES, service_key_max(call->op.service));
}

static void reply_value_too_long(struct call *call)
{
    reply_problem(call, &problem_too_long, "it is longer than cluster.value_max, %u bytes",
                  service_value_max(call->op.service));
}

static void reply_rate_limited(struct call *call)
{
    reply_problem(call, &problem_rate_limited,
                  "this token or user has max_writes %u a second on each node; slow down, or ask "
                  "an admin to raise it",
                  call->op.limit.max_writes);
}

static const struct reply_row rows[] = {
    {SERVICE_ERATE_LIMITED, .reply = reply_rate_limited},
    {SERVICE_ETOKENS_BEHIND, &problem_no_tokens,
     .detail = "this node has just started or is behind, and does not know all tokens; try again, "
               "or ask another node"},
    {REQUEST_EOUTDATED, &problem_no_tokens,
     .detail = "the tokens have changed since this node let the request in; nothing was done, "
               "try again"},
    {DKV_EUNAVAIL, .reply = reply_no_leader},
    {REQUEST_EFENCED, .reply = reply_fenced},
    {REQUEST_ERESTORING, &problem_restoring,
     .detail = "a backup is being restored, and nothing was done; try again soon"},
    {SERVICE_EAWAY, .reply = reply_away},
    {SERVICE_ESTARTING, .reply = reply_starting},
    {SERVICE_EREBUILDING, .reply = reply_rebuilding},
    {DKV_ECORRUPT, &problem_no_content,
     .detail = "this node's storage is corrupted, and is being rebuilt; ask another node"},
    {DKV_ELOST, &problem_no_content,
     .detail = "this node's storage has lost data, and is being rebuilt; ask another node"},
    {DKV_EUNCERTAIN, &problem_timeout, .is_for_writes = true,
     .detail = "the write was sent, but its result did not come in time: it may or may not take "
               "effect; read the key before you write again"},
    {DKV_EUNCERTAIN, .reply = reply_behind},
    {DKV_ENOSPC, .reply = reply_full},
    {DKV_ENOTSUP, &problem_upgrade, .is_for_writes = true,
     .detail = "a member runs an older dkvd, has not connected to the leader yet, or logs "
               "storage.no_leases; start and upgrade all nodes"},
    {DKV_ENOTSUP, &problem_not_supported, .detail = "ask a node with another storage plugin"},
    {SERVICE_EUNORDERED, &problem_not_supported,
     .detail = "this node's storage plugin cannot list keys in order"},
    {DKV_ENOMEM, &problem_overload,
     .detail = "wait a moment and send less at once; the node logs the limit as http.overloaded"},
    {SERVICE_EPROBES, &problem_overload,
     .detail = "too many health checks wait already; try again"},
    {DKV_ECANCELED, &problem_stopping, .detail = "ask another node"},
    {SERVICE_EGONE, .reply = reply_gone},
    {SERVICE_ECOMPACTED, .reply = moment_refuse_revision},
    {SERVICE_EFUTURE, &problem_future_revision,
     .detail = "the cluster has not reached that revision; use one that a node has given"},
    {SERVICE_EREPLACED, &problem_no_content,
     .detail = "a snapshot is replacing this node's data; try again, or ask another node"},
    {HISTORY_EFETCHING, &problem_no_content,
     .detail =
         "this node is fetching that revision from its peers; try again, or ask another node"},
    {SERVICE_EKEY_EMPTY, &problem_bad_key, .detail = "the key is empty"},
    {SERVICE_EKEY_RESERVED, &problem_bad_key, .detail = "the key begins with a zero byte"},
    {SERVICE_EKEY_TOO_LONG, .reply = reply_key_too_long},
    {SERVICE_EVALUE_TOO_LONG, .reply = reply_value_too_long},
    {DKV_ETOOBIG, &problem_too_long, .is_for_writes = true,
     .detail = "the leader has a lower cluster.key_max or cluster.value_max than this node"},
    {SERVICE_ETXN_TOO_LARGE, &problem_too_large,
     .detail = "keys and values of one transaction may have 8 MiB together; split it"},
    {SERVICE_ETTL, &problem_bad_ttl, .detail = "the TTL is 0, or too long"},
    {SERVICE_ETOO_MANY_OPS, &problem_too_many_ops,
     .detail = "split the transaction, or raise cluster.max_txn_ops"},
    {SERVICE_ETOO_DEEP, &problem_too_deep, .detail = "nest fewer transactions"},
    {SERVICE_ENO_LEASE, &problem_no_lease,
     .detail =
         "the lease has ended or never existed; its keys and locks are gone, so take a new one"},
    {SERVICE_ENOT_OWNER, &problem_not_owner,
     .detail = "only the token that made the lease may use it, or one with \"allow admin *\""},
    {SERVICE_ETOO_MANY_CHANGES, &problem_too_many_changes,
     .detail = "one revision changes at most 10000 keys and 32 MiB of old records, reads at most "
               "40000 keys "
               "and 96 MiB, and grants or revokes at most 256 leases; split the request, "
               "or use DELETE /kv/?prefix= without Idempotency-Key, which goes in steps"},
    {SERVICE_ELEASE_FULL, &problem_too_many_changes,
     .detail = "a lease takes at most 10000 keys and 32 MiB; take another lease"},
    {SERVICE_EOUT_OF_BOUNDS, &problem_out_of_bounds,
     .detail = "the sum would be below min, above max or beyond 64 bits; nothing was changed"},
    {SERVICE_EPREFIX_TOO_LONG, .reply = reply_prefix_too_long},
    {SERVICE_ENO_SEQUENCE, &problem_prefix_exhausted,
     .detail = "no key of an append would sort after one that a put has made, whose name goes on "
               "with z-9 after the prefix; delete that key, or use another prefix"},
    {SERVICE_ENOT_A_NUMBER, &problem_not_a_number,
     .detail = "the key's value is not a whole number of 64 bits, such as 42 or -7"},
    {SERVICE_ELOCK_HELD, &problem_locked,
     .detail =
         "the key is a held lock, and this write would take it off its lease; write to another "
         "key, or keep the lease with lease=keep"},
    {SERVICE_ENAME_TAKEN, &problem_locked,
     .detail = "a key NAME/LEASE on that lease takes etcd's lock NAME, and the lock NAME is held; "
               "write to another key, or wait until it is free"},
    {SERVICE_EANSWER_TOO_LARGE, &problem_answer_too_large,
     .detail = "one transaction reads at most 16 MiB; split it, or give its gets a lower limit"},
    {SERVICE_EKEY_REUSED, &problem_key_reused,
     .detail = "this Idempotency-Key was sent with another request; take a new one for each write"},
    /* Here only an idempotency key leads to a lease id twice. */
    {SERVICE_ELEASE_EXISTS, &problem_key_reused,
     .detail =
         "an earlier request with this Idempotency-Key made a lease that still exists; take a "
         "new key for each write"},
    {SERVICE_ETOO_MANY_WAITING, &problem_waiting,
     .detail =
         "this node has http.max_waiting watches, long polls and requests for locks, or their "
         "bodies fill half of http.max_bytes_in_flight; ask another node, or raise the limit"},
    {REQUEST_EDEADLINES, &problem_deadlines,
     .detail =
         "the cluster has cluster.max_deadlines leases and receipts; wait until some have ended"},
    {.status = DKV_EIO},
    {.status = RAFT_EFATAL},
    {.status = DKV_ENOENT},
    {.status = DKV_EINVAL},
    {.status = DKV_EPERM},
    {.status = DKV_ETOOBIG},
    {.status = DKV_OK},
};

static const struct reply_row *find_row(const struct reply_row *row, int status, bool is_write)
{
    for (; row->status != DKV_OK; row++) {
        if (row->status == status && (is_write || !row->is_for_writes))
            return row;
    }
    return NULL;
}

bool reply_knows_status(int status)
{
    return find_row(rows, status, false) != NULL || find_row(auth_rows, status, false) != NULL;
}

void reply_confirmed(struct service_op *op, int status)
{
    op->may_catch_up = false;
    reply_status(call_of(op), status == DKV_OK ? SERVICE_ETOKENS_BEHIND : status);
}

void reply_status(struct call *call, int status)
{
    bool is_write = call->op.is_write;
    const struct reply_row *row = find_row(rows, status, is_write);

    if (call_retries(call, status))
        return;
    if (row == NULL)
        row = find_row(auth_rows, status, is_write);
    if (call->request->on_abort == NULL && call->end_stream == NULL &&
        service_doubts_refusal(&call->op, status))
        service_confirm_refusal(&call->op, status, reply_confirmed);
    else if (row != NULL && row->reply != NULL)
        row->reply(call);
    else if (row != NULL && row->problem != NULL)
        reply_problem(call, row->problem, "%s", row->detail);
    else
        reply_problem(call, is_write ? &problem_storage_write : &problem_storage,
                      "status %d; see the node's log", status);
}

void reply_json_with(struct call *call, unsigned status, json_t *json)
{
    struct buf text = {0};

    dump(&text, json);
    reply_text(call, status, "application/json", text.data, text.len);
    buf_fini(&text);
}

void reply_json(struct call *call, json_t *json)
{
    reply_json_with(call, 200, json);
}

const char *api_error_body(void *ctx, const struct http_error *error, struct buf *body)
{
    const struct api *api = ctx;
    char detail[256];

    /* The server knows how long a body may be, but not what decides it. */
    if (error->status == 413 &&
        (slice_is(error->path, "/txn") || slice_is(error->path, "/leases"))) {
        snprintf(detail, sizeof(detail), "%s%s; split the request", error->detail,
                 slice_is(error->path, "/txn")
                     ? " (512 KiB and twice cluster.value_max, at most 8 MiB)"
                     : "");
        dump(body, problem_json(problem_too_large.status, problem_too_large.code,
                                problem_too_large.title, detail, OUTCOME_NONE, error->request_id));
        return problem_type;
    }
    if (error->status == 413)
        snprintf(detail, sizeof(detail), "%s; cluster.value_max is %u", error->detail,
                 service_value_max(api->service));
    dump(body, problem_json((unsigned)error->status, error->code, "The request was refused",
                            error->status == 413 ? detail : error->detail, OUTCOME_NONE,
                            error->request_id));
    return problem_type;
}
