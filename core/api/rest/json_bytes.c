#include "api/rest/json_bytes.h"

#include "base/text.h"

static void add_escape(struct buf *to, uint8_t c)
{
    static const char letters[] = {['\b'] = 'b', ['\t'] = 't', ['\n'] = 'n', ['\f'] = 'f',
                                   ['\r'] = 'r', ['"'] = '"',  ['\\'] = '\\'};
    static const char digits[] = "0123456789ABCDEF";

    if (letters[c] != 0)
        buf_add(to, (char[]){'\\', letters[c]}, 2);
    else
        buf_add(to, (char[]){'\\', 'u', '0', '0', digits[c >> 4], digits[c & 15]}, 6);
}

static void add_string(struct buf *to, struct dkv_slice text)
{
    const uint8_t *bytes = text.data;
    size_t copied = 0;

    buf_add_u8(to, '"');
    for (size_t i = 0; i < text.len; i++) {
        if (bytes[i] >= 0x20 && bytes[i] != '"' && bytes[i] != '\\')
            continue;
        buf_add(to, bytes + copied, i - copied);
        add_escape(to, bytes[i]);
        copied = i + 1;
    }
    if (copied < text.len)
        buf_add(to, bytes + copied, text.len - copied);
    buf_add_u8(to, '"');
}

void json_bytes_add(struct buf *to, const char *name, struct dkv_slice bytes)
{
    buf_add_u8(to, '"');
    buf_add_text(to, name);
    if (bytes.len == 0 || text_is_utf8(bytes.data, bytes.len)) {
        buf_add_text(to, "\":");
        add_string(to, bytes);
        return;
    }
    buf_add_text(to, "_b64\":\"");
    text_add_base64(to, bytes.data, bytes.len);
    buf_add_u8(to, '"');
}

void json_bytes_add_key(struct buf *to, struct dkv_slice key)
{
    if (text_is_utf8(key.data, key.len)) {
        add_string(to, key);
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
