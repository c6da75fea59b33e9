/* The API behind the real HTTP server, asked over socket pairs.  What the node would say and do is the
 * test's. */
#ifndef TESTS_API_ASK_H
#define TESTS_API_ASK_H

#include <stdatomic.h>

#include "api/rest/api.h"
#include "fake_store.h"
#include "service/backend.h"

struct ask {
    struct service_backend_ops ops; /* node_view and ask are filled in */
    struct list asked;              /* requests that wait for the test to answer them */
    struct node_view view;
    void (*between)(struct ask *ask); /* turns of the loop while an answer is awaited; or NULL */
    struct fake_store *store;         /* keys a and b, by entries 1 and 2 */
    atomic_int verdict;
    struct service_backend backend;
    struct event_base *base;
    struct api_access *access;
    struct access_board *board; /* access.mode = off */
    struct service *service;
    struct api *api;
    struct http_server *server;
};

void ask_init(struct ask *ask);
void ask_init_with(struct ask *ask, struct dkv_slice value); /* of both keys */
void ask_fini(struct ask *ask);
int ask_connect(struct ask *ask); /* the client's end; the test closes it */
/* METHOD PATH; the whole answer, head and body.  A connection of its own. */
void ask_send(struct ask *ask, const char *what, char *answer, size_t size);
/* The same with a token and a body, either may be NULL: the status. */
int ask_status(struct ask *ask, const char *what, const char *token, const char *body, char *answer,
               size_t size);
/* The same for a whole request. */
void ask_send_all(struct ask *ask, const char *request, char *answer, size_t size);

#endif
