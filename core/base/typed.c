#include "base/typed.h"

#include <string.h>

#include "base/assert.h"
#include "base/utf8.h"

enum { NOT_UTF8 = 0xfffd };

/* --- encodings --- */

void typed_add_utf8(struct buf *to, uint32_t code)
{
    static const uint8_t lead[] = {0x00, 0xc0, 0xe0, 0xf0};
    unsigned more = (unsigned)((code >= 0x80) + (code >= 0x800) + (code >= 0x10000));

    buf_add_u8(to, (uint8_t)(lead[more] | code >> (6 * more)));
    while (more-- > 0)
        buf_add_u8(to, (uint8_t)(0x80 | (code >> (6 * more) & 0x3f)));
}

static uint32_t unit_at(const uint8_t *at, bool is_big_endian)
{
    return is_big_endian ? (uint32_t)at[0] << 8 | at[1] : (uint32_t)at[1] << 8 | at[0];
}

/* An unpaired surrogate becomes invalid UTF-8, which the reader then refuses with its position. */
static void add_utf16(struct buf *to, const uint8_t *bytes, size_t len)
{
    bool is_big_endian = bytes[0] == 0xfe;

    /* One allocation leaves no copy of a secret in freed memory. */
    (void)buf_reserve(to, len / 2 * 3);
    for (size_t i = 2; i < len; i += 2) {
        uint32_t code = unit_at(bytes + i, is_big_endian);
        uint32_t next = i + 2 < len ? unit_at(bytes + i + 2, is_big_endian) : 0;

        if ((code & 0xfc00) == 0xd800 && (next & 0xfc00) == 0xdc00) {
            code = 0x10000 + ((code & 0x3ff) << 10 | (next & 0x3ff));
            i += 2;
        }
        typed_add_utf8(to, code);
    }
}

struct dkv_slice typed_decode(struct dkv_slice text, struct buf *room)
{
    const uint8_t *bytes = text.data;

    dkv_assert(room->len == 0);
    if (text.len >= 3 && memcmp(bytes, "\xef\xbb\xbf", 3) == 0)
        return (struct dkv_slice){bytes + 3, text.len - 3};
    if (text.len < 2 || text.len % 2 != 0 ||
        (memcmp(bytes, "\xff\xfe", 2) != 0 && memcmp(bytes, "\xfe\xff", 2) != 0))
        return text;
    add_utf16(room, bytes, text.len);
    return (struct dkv_slice){room->data, room->len};
}

bool typed_is_wide(struct dkv_slice text)
{
    const uint8_t *bytes = text.data;

    if (text.len < 4)
        return false;
    return memcmp(bytes, "\xff\xfe", 2) == 0 || memcmp(bytes, "\xfe\xff", 2) == 0 ||
           (bytes[1] == 0 && bytes[3] == 0) || (bytes[0] == 0 && bytes[2] == 0) ||
           memcmp(bytes, "\0\0\xfe\xff", 4) == 0;
}

/* --- characters --- */

/* Takes the first character off the text.  A byte that is not UTF-8 counts as one character. */
static uint32_t take_first(struct dkv_slice *text)
{
    const uint8_t *at = text->data;
    size_t len;
    uint32_t code;

    dkv_assert(text->len > 0);
    len = utf8_len(at, text->len);
    code = len == 0 ? NOT_UTF8 : len == 1 ? at[0] : at[0] & (0x7fU >> len);
    for (size_t i = 1; i < len; i++)
        code = code << 6 | (at[i] & 0x3fU);
    len += len == 0;
    *text = (struct dkv_slice){at + len, text->len - len};
    return code;
}

static bool is_invisible(uint32_t code)
{
    return code == 0x85 || code == 0xa0 || code == 0xad || code == 0x1680 || code == 0x180e ||
           (code >= 0x2000 && code <= 0x200f) || (code >= 0x2028 && code <= 0x202f) ||
           (code >= 0x205f && code <= 0x2069) || code == 0x3000 || code == 0xfeff;
}

static bool is_space(uint32_t code)
{
    return code == ' ' || (code >= '\t' && code <= '\r') || is_invisible(code);
}

static bool is_quote(uint32_t code)
{
    return code == '"' || code == '\'' || code == '`' || code == 0xab || code == 0xb4 ||
           code == 0xbb || (code >= 0x2018 && code <= 0x201f) || code == 0x2039 || code == 0x203a ||
           code == 0xff02 || code == 0xff07;
}

uint32_t typed_find_invisible(struct dkv_slice text)
{
    while (text.len > 0) {
        uint32_t code = take_first(&text);

        if (is_invisible(code))
            return code;
    }
    return 0;
}

struct dkv_slice typed_trim(struct dkv_slice text)
{
    const char *begin = NULL, *end = NULL;

    while (text.len > 0) {
        const char *at = text.data;

        if (is_space(take_first(&text)))
            continue;
        begin = begin == NULL ? at : begin;
        end = text.data;
    }
    return begin == NULL ? text : (struct dkv_slice){begin, (size_t)(end - begin)};
}

bool typed_begins_with_quote(struct dkv_slice text)
{
    return text.len > 0 && is_quote(take_first(&text));
}

bool typed_ends_with_quote(struct dkv_slice text)
{
    uint32_t last = 0;

    while (text.len > 0)
        last = take_first(&text);
    return is_quote(last);
}

bool typed_is_quoted(struct dkv_slice text)
{
    return text.len > 0 && is_quote(take_first(&text)) && typed_ends_with_quote(text);
}
