#include "cli/term/escape.h"

#include <stdbool.h>
#include <string.h>

#include "base/utf8.h"

enum style { STYLE_LINE, STYLE_TEXT, STYLE_JSON, STYLE_SHELL };

static void add_character(struct buf *to, const uint8_t *at, size_t len, enum style style)
{
    uint32_t code = utf8_decode(at, len);
    bool is_layout = (code == '\n' || code == '\t') && (style == STYLE_TEXT || style == STYLE_JSON);

    if (style == STYLE_SHELL && (code == '\'' || code == '\\'))
        buf_addf(to, "\\%c", (int)code);
    else if (is_layout || !utf8_is_harmful(code))
        buf_add(to, at, len);
    else if (style == STYLE_JSON || code > 0x7f)
        buf_addf(to, "\\u%04x", code);
    else if (code == '\n' || code == '\t' || code == '\r')
        buf_add_text(to, code == '\n' ? "\\n" : code == '\t' ? "\\t" : "\\r");
    else
        buf_addf(to, "\\x%02x", code);
}

static void escape(struct buf *to, struct dkv_slice bytes, enum style style)
{
    const uint8_t *data = bytes.data;

    for (size_t i = 0; i < bytes.len;) {
        size_t len = utf8_len(data + i, bytes.len - i);

        if (len == 0) {
            buf_addf(to, "\\x%02x", data[i++]);
        } else {
            add_character(to, data + i, len, style);
            i += len;
        }
    }
}

void escape_line(struct buf *to, struct dkv_slice bytes)
{
    escape(to, bytes, STYLE_LINE);
}

void escape_text(struct buf *to, struct dkv_slice bytes)
{
    escape(to, bytes, STYLE_TEXT);
}

void escape_json(struct buf *to, struct dkv_slice json)
{
    escape(to, json, STYLE_JSON);
}

static bool is_bare_word(struct dkv_slice bytes)
{
    const uint8_t *data = bytes.data;

    for (size_t i = 0; i < bytes.len; i++) {
        bool is_letter = (data[i] | 0x20) >= 'a' && (data[i] | 0x20) <= 'z';

        if (!is_letter && (data[i] == 0 || strchr("0123456789%+,-./:=@_", data[i]) == NULL))
            return false;
    }
    return bytes.len > 0;
}

void escape_shell(struct buf *to, struct dkv_slice bytes)
{
    struct buf escaped = {0};

    if (is_bare_word(bytes)) {
        buf_add(to, bytes.data, bytes.len);
        return;
    }
    escape(&escaped, bytes, STYLE_SHELL);
    buf_add_text(to, escaped.len == bytes.len ? "'" : "$'");
    buf_add(to, escaped.data, escaped.len);
    buf_add_text(to, "'");
    buf_fini(&escaped);
}
