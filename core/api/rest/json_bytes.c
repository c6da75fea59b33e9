#include "api/rest/json_bytes.h"

#include "base/text.h"

void json_bytes_add(struct buf *to, const char *name, struct dkv_slice bytes)
{
    buf_add_u8(to, '"');
    buf_add_text(to, name);
    if (bytes.len == 0 || text_is_utf8(bytes.data, bytes.len)) {
        buf_add_text(to, "\":");
        text_add_json_string(to, bytes.data, bytes.len);
        return;
    }
    buf_add_text(to, "_b64\":\"");
    text_add_base64(to, bytes.data, bytes.len);
    buf_add_u8(to, '"');
}

void json_bytes_add_key(struct buf *to, struct dkv_slice key)
{
    if (text_is_utf8(key.data, key.len)) {
        text_add_json_string(to, key.data, key.len);
        return;
    }
    buf_add_u8(to, '{');
    json_bytes_add(to, "key", key);
    buf_add_u8(to, '}');
}

void json_bytes_separate(struct buf *to)
{
    if (to->len > 0 && to->data[to->len - 1] != '[')
        buf_add_u8(to, ',');
}
