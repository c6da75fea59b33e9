#include "api/rest/params.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/rest/reply.h"
#include "base/text.h"
#include "conf/units.h"
#include "kv/lease.h"
#include "kv/number.h"

enum { TEXT_SIZE = 64, IDEMPOTENCY_KEY_BYTES_MAX = 255 };

/* Gives "" for a text that is too long or has a NUL, so that each parser refuses it. */
static const char *terminated(struct dkv_slice text, char room[TEXT_SIZE])
{
    if (text.len == 0 || text.len >= TEXT_SIZE || memchr(text.data, '\0', text.len) != NULL)
        return "";
    memcpy(room, text.data, text.len);
    room[text.len] = '\0';
    return room;
}

const char *params_parse_duration(struct dkv_slice text, uint64_t *ms_out)
{
    char room[TEXT_SIZE];
    uint64_t us = 0;
    const char *wrong = units_parse_duration(terminated(text, room), &us);

    *ms_out = (us + 999) / 1000;
    return wrong;
}

const char *params_parse_ttl(struct dkv_slice text, uint64_t *ms_out)
{
    char room[TEXT_SIZE];

    _Static_assert(UNITS_TTL_MS_MAX == KV_TTL_MS_MAX, "a lease takes every TTL");
    return units_parse_ttl(terminated(text, room), ms_out);
}

const char *params_parse_lease(struct dkv_slice text, uint64_t *lease_out)
{
    char room[TEXT_SIZE];
    const char *digits = terminated(text, room);
    size_t count = 0;

    while (isxdigit((unsigned char)digits[count]))
        count++;
    *lease_out =
        count == text.len && count == PARAMS_LEASE_TEXT_SIZE - 1 ? strtoull(digits, NULL, 16) : 0;
    return *lease_out != 0 ? NULL
                           : "is not a lease id; write the 16 hexadecimal digits that POST /leases "
                             "gave";
}

const char *params_format_lease(uint64_t lease, char text[PARAMS_LEASE_TEXT_SIZE])
{
    (void)snprintf(text, PARAMS_LEASE_TEXT_SIZE, "%016" PRIx64, lease);
    return text;
}

static const char *parse_number(struct dkv_slice text, uint64_t *number_out)
{
    char room[TEXT_SIZE];
    int64_t number = 0;
    const char *wrong = units_parse_int(terminated(text, room), &number);

    *number_out = (uint64_t)number;
    return wrong == NULL && number < 0 ? "is negative" : wrong;
}

static const char *parse_integer(struct dkv_slice text, uint64_t *bits_out)
{
    int64_t number;

    if (!kv_number_parse(text, &number))
        return "is not a whole number of 64 bits, such as 5 or -1, without + or leading zeros";
    *bits_out = (uint64_t)number;
    return NULL;
}

static bool take(struct call *call, const char *name, const struct problem *problem,
                 const char *(*parse)(struct dkv_slice text, uint64_t *value_out),
                 uint64_t *value_out)
{
    struct dkv_slice raw = call_query(call, name), text = raw;
    char room[TEXT_SIZE];
    const char *wrong;
    size_t len = 0;

    *value_out = 0;
    if (raw.data == NULL)
        return true;
    if (raw.len <= sizeof(room) && http_query_decode(raw, room, &len) == DKV_OK)
        text = (struct dkv_slice){room, len};
    wrong = parse(text, value_out);
    if (wrong != NULL)
        reply_problem(call, problem, "%s: \"%.*s\" %s", name, params_quoted_len(raw),
                      (const char *)raw.data, wrong);
    return wrong == NULL;
}

bool params_take_duration(struct call *call, const char *name, uint64_t max_ms, uint64_t *ms_out)
{
    char most[UNITS_TEXT_SIZE];

    if (!take(call, name, &problem_bad_query, params_parse_duration, ms_out))
        return false;
    if (*ms_out <= max_ms)
        return true;
    reply_problem(call, &problem_bad_query, "%s is too long; the most is %s", name,
                  units_format_duration(max_ms * 1000, most));
    return false;
}

bool params_take_number(struct call *call, const char *name, uint64_t *number_out,
                        bool *is_there_out)
{
    *is_there_out = call_query(call, name).data != NULL;
    return take(call, name, &problem_bad_query, parse_number, number_out);
}

bool params_take_integer(struct call *call, const char *name, int64_t *number)
{
    uint64_t bits;

    if (!take(call, name, &problem_bad_query, parse_integer, &bits))
        return false;
    if (call_query(call, name).data != NULL)
        *number = (int64_t)bits;
    return true;
}

bool params_take_switch(struct call *call, const char *name, bool *is_on_out)
{
    struct dkv_slice value = call_query(call, name);

    *is_on_out = http_query_is(value, "1");
    if (value.data == NULL || *is_on_out || http_query_is(value, "0"))
        return true;
    reply_problem(call, &problem_bad_query, "%s takes 0 or 1", name);
    return false;
}

bool params_take_locks(struct call *call, bool *ends_locks_out)
{
    struct dkv_slice value = call_query(call, "locks");

    *ends_locks_out = http_query_is(value, "end");
    if (value.data == NULL || *ends_locks_out)
        return true;
    reply_problem(call, &problem_bad_query, "locks is end, or is left out");
    return false;
}

bool params_take_lease_id(struct call *call, const char *name, uint64_t *lease_out)
{
    return take(call, name, &problem_bad_lease, params_parse_lease, lease_out);
}

bool params_take_ttl(struct call *call, uint64_t *ttl_ms_out)
{
    return take(call, "ttl", &problem_bad_ttl, params_parse_ttl, ttl_ms_out);
}

bool params_take_lease(struct call *call, uint64_t *lease_out, uint64_t *ttl_ms_out)
{
    if (!params_take_lease_id(call, "lease", lease_out) || !params_take_ttl(call, ttl_ms_out))
        return false;
    if (*lease_out == 0 || *ttl_ms_out == 0)
        return true;
    reply_problem(call, &problem_bad_query,
                  "lease and ttl exclude each other; ttl makes a lease of its own");
    return false;
}

bool params_decode_base64(const struct call *call, const char *name, struct buf *to)
{
    struct buf text = {0};
    bool is_good =
        call_query(call, name).data != NULL && call_query_decode(call, name, SIZE_MAX, &text);

    /* Base64 has no spaces: where one was read, the client had left the '+' as it was. */
    for (size_t i = 0; i < text.len; i++) {
        if (text.data[i] == ' ')
            text.data[i] = '+';
    }
    is_good = is_good && text_decode_base64(to, (const char *)text.data, text.len);
    buf_fini(&text);
    return is_good;
}

bool params_take_idempotency_key(struct call *call, struct dkv_slice *key_out)
{
    struct dkv_slice key = http_request_field(call->request, HTTP_IDEMPOTENCY_KEY);
    const char *text = key.data;

    if (key.len >= 2 && text[0] == '"' && text[key.len - 1] == '"')
        key = (struct dkv_slice){text + 1, key.len - 2};
    *key_out = key;
    if (text == NULL || (key.len > 0 && key.len <= IDEMPOTENCY_KEY_BYTES_MAX))
        return true;
    reply_problem(call, &problem_bad_header,
                  "Idempotency-Key takes 1 to %d bytes that no other request has, such as a UUID",
                  IDEMPOTENCY_KEY_BYTES_MAX);
    return false;
}

bool params_take_limit(struct call *call, uint64_t max, uint64_t *limit_out)
{
    bool is_there;

    if (!params_take_number(call, "limit", limit_out, &is_there))
        return false;
    if (!is_there)
        *limit_out = max;
    if (*limit_out >= 1 && *limit_out <= max)
        return true;
    reply_problem(call, &problem_bad_query, "limit takes a number from 1 to %" PRIu64, max);
    return false;
}

bool params_take_bounds(struct call *call, struct buf *prefix_out, struct buf *after_out)
{
    bool is_good = call_query(call, "after_b64").data != NULL
                       ? params_decode_base64(call, "after_b64", after_out)
                       : call_query_decode(call, "after", KV_KEY_BYTES_MAX, after_out);

    if (is_good && call_query_decode(call, "prefix", KV_KEY_BYTES_MAX, prefix_out) &&
        after_out->len <= KV_KEY_BYTES_MAX)
        return true;
    reply_problem(call, &problem_bad_query,
                  "prefix and after take a percent-encoded key, after_b64 a cursor as next_b64 "
                  "gave it");
    return false;
}
