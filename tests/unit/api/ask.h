/* The API of one simulated node (tests/sim/solo.h) behind the real HTTP server, asked over socket
 * pairs.  Time passes only while an answer fails to come. */
#ifndef TESTS_API_ASK_H
#define TESTS_API_ASK_H

#include "../../sim/solo.h"
#include "api/rest/api.h"
#include "http/http.h"
#include "overload/overload.h"

struct ask {
    struct solo solo;
    struct host_service *serving; /* of the solo, like the next four */
    struct service_backend *backend;
    struct service *service;
    struct access_board *board; /* access.mode = off */
    struct fake_store *store;   /* keys a and b, at revisions 11 and 12 */
    struct event_base *base;
    struct api_access *access;
    struct api *api;
    struct overload_thread overload;
    struct http_server *server;
    void (*closing)(struct ask *ask); /* closes a further front end; or NULL */

    /* Faults.  The two hooks may write past the service. */
    bool holds_requests; /* They wait in serving->held. */
    int refusal; /* Unless it is DKV_OK, requests end with it and never reach the replica. */
    void (*before_request)(struct ask *ask, struct request *request);
    void (*after_request)(struct ask *ask, struct request *request); /* before the service hears */
    bool is_storage_late; /* Reads end in a later turn. */

    /* A node that is alone has no members to change, so such a request is only noted, and ends with
     * change_status, unless forwards_changes is set. */
    bool forwards_changes;
    int change_status;
    unsigned changes;
    struct request_members change; /* the last */
};

void ask_init(struct ask *ask);
void ask_init_with(struct ask *ask, struct dkv_slice value); /* of both keys */
void ask_fini(struct ask *ask);
void ask_set_mode(struct ask *ask, bool only_tokens);
void ask_http_config(struct ask *ask, struct http_config *config_out); /* with the node's clock */

/* One pass of the loop, the storage, the service and the replica.  False: it was idle. */
bool ask_turn(struct ask *ask);
bool ask_is_due(const struct ask *ask); /* whether the node has work for another pass */
/* A pass for a client that has waited so many turns for an answer.  Asserts that they are few. */
void ask_wait(struct ask *ask, unsigned turns);

int ask_connect(struct ask *ask); /* the client's end; the test closes it */
/* METHOD PATH; the whole answer, head and body.  A connection of its own. */
void ask_send(struct ask *ask, const char *what, char *answer, size_t size);
/* The same with a token and a body, either may be NULL: the status. */
int ask_status(struct ask *ask, const char *what, const char *token, const char *body, char *answer,
               size_t size);
/* The same for a whole request. */
void ask_send_all(struct ask *ask, const char *request, char *answer, size_t size);

#endif
