/* Private to core/api: typed fields of a JSON body, with errors that name their place.
 *
 * Each function that returns false has answered and freed the call.  A field that is null counts as
 * absent. */
#ifndef API_REST_FIELDS_H
#define API_REST_FIELDS_H

#include <jansson.h>

#include "api/rest/reply.h"

enum { FIELDS_PLACE_SIZE = 112 };

/* An object of the body, and the way to it, such as then[2].put.  It is made into text only for an
 * error. */
struct fields {
    struct call *call;
    json_t *object;
    const char *list; /* NULL for the body itself */
    size_t index;
    const char *member; /* of the list's object; or NULL */
};

/* Gives the body's object, which has at most about `values_max` values at all levels.  For anything
 * else it answers, and gives NULL. */
json_t *fields_load(struct call *call, size_t values_max, const char *example);

/* The place of the object, or of its field if `name` is not NULL.  Returns `text`. */
const char *fields_place(const struct fields *fields, const char *name,
                         char text[FIELDS_PLACE_SIZE]);
/* Answers with a detail that begins with that place.  Returns false. */
bool fields_refuse(const struct fields *fields, const char *name, const struct problem *problem,
                   const char *fmt, ...) DKV_PRINTF(4, 5);
/* `wanted` follows "write". */
bool fields_refuse_type(const struct fields *fields, const char *name, const char *wanted);

/* It is an object, and has only these names. */
bool fields_check(const struct fields *fields, const char *const *names);

/* These leave the result as it is if the field is absent. */
bool fields_take_text(const struct fields *fields, const char *name, struct dkv_slice *text_out);
bool fields_take_number(const struct fields *fields, const char *name, uint64_t *number_out);
bool fields_take_integer(const struct fields *fields, const char *name, int64_t *number_out);
bool fields_take_bool(const struct fields *fields, const char *name, bool *value_out);
bool fields_take_ttl(const struct fields *fields, const char *name, uint64_t *ms_out);
bool fields_take_lease(const struct fields *fields, const char *name, uint64_t *lease_out);
/* One of two fields, the second in base64, which is decoded in place.  It borrows from the body's
 * object, and its data is never NULL if either is there. */
bool fields_take_bytes(const struct fields *fields, const char *name, const char *name_b64,
                       struct dkv_slice *bytes_out);

#endif
