#include "base/shell.h"

#include <string.h>

#include "base/buf_text.h"
#include "base/utf8.h"

static bool is_bare_word(const uint8_t *data, size_t len)
{
    for (size_t i = 0; i < len; i++) {
        bool is_letter = (data[i] | 0x20) >= 'a' && (data[i] | 0x20) <= 'z';

        if (!is_letter && (data[i] == 0 || strchr("0123456789%+,-./:=@_", data[i]) == NULL))
            return false;
    }
    return len > 0;
}

/* The length of the first character, or 0 if a terminal must not get it. */
static size_t printable_len(const uint8_t *data, size_t left)
{
    size_t len = utf8_len(data, left);

    return len > 0 && !utf8_is_harmful(utf8_decode(data, len)) ? len : 0;
}

static bool is_printable(const uint8_t *data, size_t len)
{
    for (size_t at = 0, step; at < len; at += step) {
        step = printable_len(data + at, len - at);
        if (step == 0)
            return false;
    }
    return true;
}

static void add_quoted(struct buf *to, const uint8_t *data, size_t len)
{
    buf_add_u8(to, '\'');
    for (size_t i = 0; i < len; i++) {
        if (data[i] == '\'')
            buf_add_text(to, "'\\''");
        else
            buf_add_u8(to, data[i]);
    }
    buf_add_u8(to, '\'');
}

/* dash has no escapes in quotes, so printf makes the bytes.  It would take a leading dash for an
 * option, and an interactive bash would expand an exclamation mark. */
static void add_printf(struct buf *to, const uint8_t *data, size_t len)
{
    buf_add_text(to, "\"$(printf '");
    for (size_t at = 0; at < len;) {
        size_t step = printable_len(data + at, len - at);

        if (step == 0 || strchr("%\\'!", data[at]) != NULL || (at == 0 && data[at] == '-')) {
            buf_addf(to, "\\%03o", data[at++]);
        } else {
            buf_add(to, data + at, step);
            at += step;
        }
    }
    buf_add_text(to, "')\"");
}

void shell_add_word(struct buf *to, struct dkv_slice bytes)
{
    const uint8_t *data = bytes.data;
    size_t len = bytes.len;

    /* A command substitution drops the line feeds at its end. */
    while (len > 0 && data[len - 1] == '\n')
        len--;
    if (is_bare_word(data, bytes.len)) {
        buf_add(to, data, bytes.len);
    } else if (is_printable(data, len)) {
        add_quoted(to, data, bytes.len);
    } else {
        add_printf(to, data, len);
        if (len < bytes.len)
            add_quoted(to, data + len, bytes.len - len);
    }
}

char *shell_word(const char *text)
{
    struct buf word = {0};

    shell_add_word(&word, (struct dkv_slice){text, strlen(text)});
    return buf_to_text(&word);
}
