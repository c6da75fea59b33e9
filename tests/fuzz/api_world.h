/* The REST API of a node that is alone, for the targets that are clients: the real HTTP server, API,
 * tokens and state machine, over a storage in memory.  A write is committed as soon as it is asked for. */
#ifndef TESTS_FUZZ_API_WORLD_H
#define TESTS_FUZZ_API_WORLD_H

#include <string.h>

#include <jansson.h>

#include "../unit/api/ask.h"
#include "base/buf.h"
#include "base/slice.h"

/* The token that may do everything. */
#define API_WORLD_TOKEN "dkv_first-token-of-the-node-0123456789abcdefghijk"

struct api_world {
    struct ask ask;
    struct kv_machine *machine;
    unsigned barriers;             /* so far */
    unsigned changes;              /* of members, so far; all are done */
    struct request_members change; /* the last */

    bool holds_requests; /* They wait in ask.asked, as for a slow cluster. */

    uint64_t tokens_revision; /* that the last write has named */
    /* Runs when a request was carried out, before its caller hears of it; or NULL. */
    void (*after_request)(struct api_world *world, struct request *request);

    /* The last answer. */
    int status;
    struct buf answer;     /* a NUL is behind it */
    struct dkv_slice body; /* of it */
};

/* Has the keys a and b.  only_tokens: access.mode = token. */
struct api_world *api_world_new(bool only_tokens);
void api_world_free(struct api_world **world);

/* Takes a command, and applies it as the next entry. */
struct kv_result api_world_apply(struct api_world *world, struct blob *command);
/* One turn of the loop, the service, the storage and the cluster. */
void api_world_turn(struct api_world *world);

/* Sends `METHOD TARGET`, with this token, if any, and a body, if its data is not NULL; on a connection of
 * its own.  Whatever comes back is an answer to HTTP's rules, else it asserts.  Gives the status. */
int api_world_ask(struct api_world *world, const char *method, struct dkv_slice target,
                  struct dkv_slice token, struct dkv_slice body);
/* The same, for a whole request that says Connection: close. */
int api_world_send(struct api_world *world, const struct buf *request);

/* The body as JSON, which it has to be. */
json_t *api_world_json(const struct api_world *world);
/* A refusal in the style of this API says what is wrong.  Gives its code, as long as the world is not asked
 * again. */
const char *api_world_problem(struct api_world *world);

/* Adds the bytes, all of them percent-encoded. */
void api_world_encode(struct buf *to, const void *data, size_t len);

#endif
