#include "api/rest/fields.h"

#include <stdarg.h>
#include <stdio.h>

#include "api/rest/body.h"
#include "api/rest/params.h"
#include "base/name.h"
#include "base/text.h"
#include "base/assert.h"

json_t *fields_load(struct call *call, size_t values_max, const char *example)
{
    const struct problem *problem;
    struct dkv_error err;
    json_t *json = body_read_limited(call->request->body, values_max, example, &problem, &err);

    if (json == NULL)
        reply_problem(call, problem, "%s", err.text);
    return json;
}

const char *fields_place(const struct fields *fields, const char *name,
                         char text[FIELDS_PLACE_SIZE])
{
    if (fields->list == NULL)
        snprintf(text, FIELDS_PLACE_SIZE, "%.60s", name != NULL ? name : "the body");
    else
        snprintf(text, FIELDS_PLACE_SIZE, "%.10s[%zu]%s%.10s%s%.60s", fields->list, fields->index,
                 fields->member != NULL ? "." : "", fields->member != NULL ? fields->member : "",
                 name != NULL ? "." : "", name != NULL ? name : "");
    return text;
}

bool fields_refuse(const struct fields *fields, const char *name, const struct problem *problem,
                   const char *fmt, ...)
{
    char place[FIELDS_PLACE_SIZE], detail[400];
    va_list ap;

    va_start(ap, fmt);
    vsnprintf(detail, sizeof(detail), fmt, ap);
    va_end(ap);
    fields->call->place = fields_place(fields, name, place);
    reply_problem(fields->call, problem, "%s", detail);
    return false;
}

bool fields_refuse_type(const struct fields *fields, const char *name, const char *wanted)
{
    static const char *const types[] = {[JSON_OBJECT] = "an object",
                                        [JSON_ARRAY] = "a list",
                                        [JSON_STRING] = "a string",
                                        [JSON_INTEGER] = "a number",
                                        [JSON_REAL] = "a number with a point or an exponent",
                                        [JSON_TRUE] = "true",
                                        [JSON_FALSE] = "false",
                                        [JSON_NULL] = "null"};
    const json_t *value = name != NULL ? json_object_get(fields->object, name) : fields->object;

    dkv_assert(value != NULL);
    return fields_refuse(fields, name, &problem_wrong_type, "it is %s; write %s",
                         types[json_typeof(value)], wanted);
}

bool fields_check(const struct fields *fields, const char *const *names)
{
    char known[CALL_NAMES_SIZE];

    dkv_assert(names[0] != NULL);
    if (!json_is_object(fields->object))
        return fields_refuse_type(fields, NULL, "an object, {…}");
    for (void *at = json_object_iter(fields->object); at != NULL;
         at = json_object_iter_next(fields->object, at)) {
        const char *name = json_object_iter_key(at);

        if (name_find(names, name) < 0)
            return fields_refuse(fields, name, &problem_unknown_field,
                                 "there is no such field; known here: %s",
                                 call_join_names(names, ", ", known));
    }
    return true;
}

static bool take_string(const struct fields *fields, const char *name, const char *wanted,
                        struct dkv_slice *text_out)
{
    const json_t *value = body_get(fields->object, name);

    if (value != NULL && !json_is_string(value))
        return fields_refuse_type(fields, name, wanted);
    if (value != NULL)
        *text_out = body_text(value);
    return true;
}

bool fields_take_text(const struct fields *fields, const char *name, struct dkv_slice *text_out)
{
    return take_string(fields, name, "a string, in double quotes", text_out);
}

bool fields_take_integer(const struct fields *fields, const char *name, int64_t *number_out)
{
    const json_t *value = body_get(fields->object, name);

    if (value != NULL && !json_is_integer(value))
        return fields_refuse_type(fields, name, "a whole number, without quotes");
    if (value != NULL)
        *number_out = json_integer_value(value);
    return true;
}

bool fields_take_number(const struct fields *fields, const char *name, uint64_t *number_out)
{
    int64_t number = 0;

    if (!fields_take_integer(fields, name, &number))
        return false;
    if (number < 0)
        return fields_refuse(fields, name, &problem_bad_body, "it is negative");
    if (body_get(fields->object, name) != NULL)
        *number_out = (uint64_t)number;
    return true;
}

bool fields_take_bool(const struct fields *fields, const char *name, bool *value_out)
{
    const json_t *value = body_get(fields->object, name);

    if (value != NULL && !json_is_boolean(value))
        return fields_refuse_type(fields, name, "true or false, without quotes");
    if (value != NULL)
        *value_out = json_is_true(value);
    return true;
}

static bool accept_parsed(const struct fields *fields, const char *name,
                          const struct problem *problem, struct dkv_slice text, const char *wrong)
{
    return wrong == NULL || fields_refuse(fields, name, problem, "\"%.*s\" %s",
                                          params_quoted_len(text), (const char *)text.data, wrong);
}

bool fields_take_ttl(const struct fields *fields, const char *name, uint64_t *ms_out)
{
    struct dkv_slice text = {NULL, 0};

    return take_string(fields, name, "a duration with its unit, such as \"30s\"", &text) &&
           (text.data == NULL ||
            accept_parsed(fields, name, &problem_bad_ttl, text, params_parse_ttl(text, ms_out)));
}

bool fields_take_lease(const struct fields *fields, const char *name, uint64_t *lease_out)
{
    struct dkv_slice text = {NULL, 0};

    return take_string(fields, name, "the lease's id as a string", &text) &&
           (text.data == NULL || accept_parsed(fields, name, &problem_bad_lease, text,
                                               params_parse_lease(text, lease_out)));
}

static bool decode(const struct fields *fields, const char *name, struct dkv_slice text,
                   struct dkv_slice *bytes_out)
{
    json_t *string = json_object_get(fields->object, name);
    struct buf bytes = {0};
    bool is_base64 = text_decode_base64(&bytes, text.data, text.len);
    bool is_kept =
        is_base64 &&
        json_string_setn_nocheck(string, bytes.len > 0 ? (char *)bytes.data : "", bytes.len) == 0;

    buf_fini(&bytes);
    if (!is_base64)
        return fields_refuse(fields, name, &problem_bad_body,
                             "it is not base64; write it without line breaks, as base64 -w0 does");
    if (!is_kept)
        return call_succeeded(fields->call, DKV_ENOMEM);
    *bytes_out = body_text(string);
    return true;
}

bool fields_take_bytes(const struct fields *fields, const char *name, const char *name_b64,
                       struct dkv_slice *bytes_out)
{
    struct dkv_slice encoded = {NULL, 0};

    if (!fields_take_text(fields, name, bytes_out) || !fields_take_text(fields, name_b64, &encoded))
        return false;
    if (encoded.data == NULL)
        return true;
    if (body_get(fields->object, name) != NULL)
        return fields_refuse(fields, NULL, &problem_bad_body, "give %s or %s, not both", name,
                             name_b64);
    return decode(fields, name_b64, encoded, bytes_out);
}
