/* A client of the node of ask.h that checks each answer, for fuzz targets and unit tests. */
#ifndef TESTS_FUZZ_API_WORLD_H
#define TESTS_FUZZ_API_WORLD_H

#include <string.h>

#include <jansson.h>

#include "../unit/api/ask.h"
#include "base/buf.h"
#include "base/slice.h"

/* The token that may do everything. */
#define API_WORLD_TOKEN HOST_FIRST_TOKEN

struct api_world {
    struct ask ask;

    /* The last answer. */
    int status;
    struct buf answer;     /* a NUL is behind it */
    struct dkv_slice body; /* of it */
};

/* Has the keys a and b.  only_tokens: access.mode = token. */
struct api_world *api_world_new(bool only_tokens);
void api_world_free(struct api_world **world);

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
