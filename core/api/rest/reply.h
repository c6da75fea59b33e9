/* Private to core/api: the answers, and the one table from status to HTTP code.
 *
 * Every function here answers call->request if its client is still there, and frees the call. */
#ifndef API_REST_REPLY_H
#define API_REST_REPLY_H

#include <jansson.h>

#include "api/rest/call.h"

enum reply_outcome { OUTCOME_NONE, OUTCOME_UNKNOWN };

struct problem {
    unsigned status;
    const char *code; /* stable, for programs */
    const char *title;
    enum reply_outcome outcome;
};

extern const struct problem problem_bad_key, problem_bad_query, problem_bad_header,
    problem_idempotency, problem_origin, problem_host, problem_not_found, problem_no_route,
    problem_method, problem_condition, problem_no_leader, problem_timeout, problem_disk_full,
    problem_overload, problem_stopping, problem_storage, problem_not_supported, problem_too_long,
    problem_encoding, problem_right, problem_no_tokens, problem_bad_body, problem_upgrade,
    problem_not_possible, problem_majority, problem_not_now, problem_behind, problem_length;
extern const struct problem problem_unknown_field, problem_wrong_type, problem_bad_ttl,
    problem_bad_lease, problem_too_many_changes, problem_too_many_ops, problem_too_deep,
    problem_too_large, problem_future_revision, problem_no_lease, problem_locked,
    problem_partly_deleted;

/* How a status is answered: by a problem with a fixed text, by a function, or else as a failure of
 * the storage.  A table of these ends with DKV_OK, and the first row that fits counts. */
struct reply_row {
    int status;
    const struct problem *problem;
    const char *detail;
    void (*reply)(struct call *call);
    bool is_for_writes;
};

/* application/problem+json; detail says what, why and what to do. */
void reply_problem(struct call *call, const struct problem *problem, const char *fmt, ...)
    DKV_PRINTF(3, 4);
/* The same with an ETag of the present revision (0 = absent: none). */
void reply_condition_failed(struct call *call, uint64_t revision);
void reply_compacted(struct call *call, const char *detail);
void reply_unauthorized(struct call *call, const char *detail);
void reply_method_not_allowed(struct call *call, const char *allow);
/* The problem that stands for a failed check or operation of the service. */
void reply_status(struct call *call, int status);
void reply_confirmed(struct service_op *op, int status); /* after service_confirm_refusal */
/* Whether the table has a row for it that fits both reads and writes. */
bool reply_knows_status(int status);

/* True for DKV_OK, and the call goes on.  Any other status is answered. */
static inline bool call_succeeded(struct call *call, int status)
{
    if (status != DKV_OK)
        reply_status(call, status);
    return status == DKV_OK;
}

/* Any answer, with the header lines that the call has.  It uses up fields->extra. */
void reply_with(struct call *call, unsigned status, struct http_reply_fields *fields,
                const void *body, size_t len);
void reply_empty(struct call *call, unsigned status, uint64_t revision); /* 0 = no ETag */
void reply_value(struct call *call, uint64_t revision, struct dkv_slice value);
void reply_text(struct call *call, unsigned status, const char *content_type, const void *text,
                size_t len);
/* 201 with a body in JSON.  `location` is an encoded path. */
void reply_created(struct call *call, struct dkv_slice location, uint64_t revision,
                   const struct buf *body);
void reply_json(struct call *call, json_t *json); /* takes the reference */
void reply_json_with(struct call *call, unsigned status, json_t *json);

#endif
