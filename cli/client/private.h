/* Shared by the files of cli/client. */
#ifndef CLI_CLIENT_PRIVATE_H
#define CLI_CLIENT_PRIVATE_H

#include "cli/client/client.h"
#include "cli/client/verdict.h"

/* The state of a call in flight. */
struct attempts {
    struct call *next;
    char key[33];   /* the Idempotency-Key, or empty */
    bool omits_key; /* in one attempt, because the cluster cannot take it */
    size_t index;   /* of the endpoint */
    size_t count, unanswered;
    uint64_t deadline_us;
    bool is_uncertain; /* an earlier attempt may have taken effect */
    bool has_outwaited_lookup;

    uint64_t checked;      /* a bit for each endpoint whose check still holds */
    bool has_passed_check; /* at this endpoint, at least for the next attempt */
    bool is_worth_retry;   /* it has answered the check, or its proxy may only hide that route */

    /* The present attempt. */
    bool is_running;
    bool is_resolving;
    bool is_check; /* it sends GET /node instead of the request */
    uint64_t began_us;
    uint64_t due_us; /* when it begins, or has been silent for too long */
    uint64_t patience_us;
    struct curl_slist *headers;
    size_t sent;
    bool has_streamed, is_too_long;
    char error[CURL_ERROR_SIZE];

    struct verdict failures[]; /* the last at each endpoint */
};

static inline bool attempts_send_key(const struct attempts *attempts)
{
    return attempts->key[0] != '\0' && !attempts->omits_key;
}

static inline uint64_t endpoint_bit(size_t index)
{
    return UINT64_C(1) << index;
}

/* Whether a token or a password may go to `only` or, for NULL, to each endpoint.  If not, the
 * verdict says why. */
bool client_may_send_secret(const struct client *client, const struct endpoint *only,
                            struct verdict *verdict_out);

/* Whether the cluster at call->endpoint must be checked before the request is sent. */
bool cluster_needs_check(const struct client *client, const struct call *call);
/* Whether the request may follow the check that has ended.  If not, call->verdict says why. */
bool cluster_judge_check(struct client *client, struct call *call);
/* Whether each endpoint has answered for another cluster. */
bool cluster_has_refused_all(const struct client *client, const struct attempts *attempts);
/* Takes note of an attempt that has ended. */
void cluster_note_attempt(struct client *client, const struct call *call);

/* The length of the decoded path if a proxy may shorten it, and otherwise 0. */
size_t call_fragile_path_length(struct call *call);
/* Whether no endpoint has a path whose proxy may change the target.  If not, call->verdict says why. */
bool call_keeps_path(const struct client *client, struct call *call);
void call_forget_answer(struct call *call);

/* The call itself, or the check that the present attempt sends in its place. */
const struct call *transfer_request(const struct call *call);
void transfer_add_url(struct buf *to, const struct call *call);

/* Prepares call->curl for an attempt at call->endpoint. */
void transfer_prepare(const struct client *client, struct call *call);
/* Collects the answer, and sets call->verdict. */
void transfer_finish(const struct client *client, struct call *call, CURLcode result);

/* Prints the attempt as a curl command, and later its result. */
void debug_request(const struct client *client, struct call *call);
void debug_result(const struct call *call);

#endif
