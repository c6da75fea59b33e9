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

    /* The present attempt. */
    bool is_running;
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

/* Prepares call->curl for an attempt at call->endpoint. */
void transfer_prepare(const struct client *client, struct call *call);
/* Collects the answer, and sets call->verdict. */
void transfer_finish(const struct client *client, struct call *call, CURLcode result);

/* Prints the attempt as a curl command, and later its result. */
void debug_request(const struct client *client, struct call *call);
void debug_result(const struct call *call);

#endif
