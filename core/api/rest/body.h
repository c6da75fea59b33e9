/* JSON that clients send, in UTF-8 or, with a byte order mark, in UTF-16.  Pure functions. */
#ifndef API_REST_BODY_H
#define API_REST_BODY_H

#include <jansson.h>

#include "dkv/types.h"

/* One object, whose members all have one of these names; no body at all is an object without members.  Else NULL, and
 * err says what is wrong, where, and what to write.  It never quotes more than a name: there may be secrets.
 * It tolerates the read-only fields in `shown`, so that a client can send back what GET showed. */
json_t *body_read_shown(struct dkv_slice body, const char *const *names, const char *const *shown,
                        struct dkv_error *err);

struct problem;

/* One object with any names, whose strings may have zero bytes.  A body that is nested deeply or has
 * more values than `values_max` is refused before it costs time and memory.  Errors may quote
 * the example of a valid body. */
json_t *body_read_limited(struct dkv_slice body, size_t values_max, const char *example,
                          const struct problem **problem_out, struct dkv_error *err);

/* NULL for a field that is absent or null. */
static inline const json_t *body_get(const json_t *object, const char *name)
{
    const json_t *value = json_object_get(object, name);

    return json_is_null(value) ? NULL : value;
}

/* One object of strings, as hraftd takes it; NULL for anything else, and for more than so many strings. */
json_t *body_read_strings(struct dkv_slice body, size_t most);

/* The text of a JSON string; data NULL if it is none. */
static inline struct dkv_slice body_text(const json_t *string)
{
    return (struct dkv_slice){json_string_value(string), json_string_length(string)};
}

#endif
