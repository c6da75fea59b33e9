#include "base/log_keys.h"

#include <string.h>

#include "base/log_line.h"
#include "base/minmax.h"
#include "base/redact.h"

struct header {
    uint16_t kind, key_len, end_len;
};

/* A token that begins before the limit may end behind it. */
static size_t shown_len(struct dkv_slice key)
{
    key.len = min_u64(key.len, 2 * LOG_KEY_BYTES_MAX);
    return min_u64(redact_len_before_token(key), LOG_KEY_BYTES_MAX);
}

static struct log_range enclosing_prefix(struct log_range range)
{
    const uint8_t *key = range.key.data, *end = range.end.data;
    size_t most = shown_len(range.key), len = 0;

    while (len < most &&
           (range.kind != LOG_RANGE_BETWEEN || (len < range.end.len && key[len] == end[len])))
        len++;
    return (struct log_range){.kind = LOG_RANGE_PREFIX, .key = {key, len}};
}

void log_keys_add(struct log_keys *keys, struct log_range range)
{
    struct header header;

    keys->count++;
    if (keys->packed.len >= LOG_LONG_LINE_MAX)
        return;
    if (shown_len(range.key) < range.key.len || shown_len(range.end) < range.end.len) {
        range = enclosing_prefix(range);
        keys->is_cut = true;
    }
    header =
        (struct header){(uint16_t)range.kind, (uint16_t)range.key.len, (uint16_t)range.end.len};
    buf_add(&keys->packed, &header, sizeof(header));
    buf_add(&keys->packed, range.key.data, range.key.len);
    buf_add(&keys->packed, range.end.data, range.end.len);
}

bool log_keys_next(const struct log_keys *keys, size_t *at, struct log_range *range_out)
{
    struct header header;
    const uint8_t *key;

    if (*at == keys->packed.len)
        return false;
    memcpy(&header, keys->packed.data + *at, sizeof(header));
    key = keys->packed.data + *at + sizeof(header);
    *range_out = (struct log_range){
        header.kind, {key, header.key_len}, {key + header.key_len, header.end_len}};
    *at += sizeof(header) + header.key_len + header.end_len;
    return true;
}

void log_keys_fini(struct log_keys *keys)
{
    if (keys->count == 0)
        return;
    buf_fini(&keys->packed);
    *keys = (struct log_keys){0};
}
