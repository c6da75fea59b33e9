#include "cli/import/json_value.h"

#include <string.h>

#include "api/json_large.h"
#include "cli/fields.h"

static bool skip_digits(const char **at)
{
    size_t len = strspn(*at, "0123456789");

    *at += len;
    return len > 0;
}

static bool is_number(const char *at)
{
    at += *at == '-';
    if (!text_skip(&at, "0") && !skip_digits(&at))
        return false;
    if (text_skip(&at, ".") && !skip_digits(&at))
        return false;
    if (text_skip(&at, "e") || text_skip(&at, "E")) {
        at += *at == '+' || *at == '-';
        if (!skip_digits(&at))
            return false;
    }
    return *at == '\0';
}

bool json_value_is_literal(const char *word)
{
    return is_number(word) || text_is(word, "true") || text_is(word, "false") ||
           text_is(word, "null");
}

static bool is_json(struct dkv_slice value)
{
    json_t *json = json_large_parse(value, JSON_DECODE_INT_AS_REAL, NULL);
    bool is_valid = json != NULL;

    json_decref(json);
    return is_valid;
}

bool json_value_is_typed(struct dkv_slice value)
{
    struct buf word = {0};
    bool is_literal;

    if (value.len == 0 || memchr(value.data, '\0', value.len) != NULL)
        return false;
    if (slice_begins_with(value, "[") || slice_begins_with(value, "{"))
        return is_json(value);
    buf_set(&word, value);
    is_literal = json_value_is_literal(buf_to_text(&word));
    buf_fini(&word);
    return is_literal;
}
