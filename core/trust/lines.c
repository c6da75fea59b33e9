#include "trust/lines.h"

#include <inttypes.h>

#include "access/timestamp.h"
#include "base/hex.h"
#include "base/slice.h"
#include "base/utf8.h"

enum { TIME_DIGITS_MAX = 12 };

/* --- fields --- */

static void sanitize_text(char *text, size_t size)
{
    text[size - 1] = '\0';
    for (size_t left = strlen(text), len; left > 0; text += len, left -= len) {
        const uint8_t *bytes = (const uint8_t *)text;

        len = utf8_len(text, left);
        if (len == 0 || bytes[0] < ' ' || bytes[0] == 0x7f ||
            (bytes[0] == 0xc2 && bytes[1] < 0xa0)) {
            *text = '?';
            len = 1;
        }
    }
}

static int64_t clamp_time(int64_t time_s)
{
    if (time_s < 0)
        return 0;
    return time_s < ACCESS_TIME_MAX_S ? time_s : ACCESS_TIME_MAX_S;
}

void lines_sanitize(struct dkv_certificate *certificate)
{
    sanitize_text(certificate->name, sizeof(certificate->name));
    sanitize_text(certificate->issuer, sizeof(certificate->issuer));
    certificate->not_before = clamp_time(certificate->not_before);
    certificate->not_after = clamp_time(certificate->not_after);
}

const char *lines_format_serial(const struct dkv_certificate_id *id, char text[SERIAL_TEXT_SIZE])
{
    for (char *at = hex_format(id->serial, sizeof(id->serial), text); *at != '\0'; at++) {
        if (*at >= 'a')
            *at -= 'a' - 'A';
    }
    while (text[0] == '0' && text[1] == '0' && text[2] != '\0')
        text += 2;
    return text;
}

bool lines_parse_hex(struct dkv_slice digits, size_t size, uint8_t *bytes_out)
{
    char padded[KEY_TEXT_SIZE];

    if (digits.len == 0 || digits.len > 2 * size || 2 * size >= sizeof(padded))
        return false;
    memset(padded, '0', sizeof(padded));
    memcpy(padded + 2 * size - digits.len, digits.data, digits.len);
    for (size_t i = 0; i < 2 * size; i++) {
        if (padded[i] >= 'A' && padded[i] <= 'F')
            padded[i] += 'a' - 'A';
    }
    return hex_parse(padded, size, bytes_out);
}

/* --- writing --- */

static void add_id(struct buf *to, const char *kind, const struct dkv_certificate_id *id)
{
    char key[KEY_TEXT_SIZE], serial[SERIAL_TEXT_SIZE];

    buf_addf(to, "%s\t%s\t%s", kind, hex_format(id->issuer_key, DKV_KEY_HASH_BYTES, key),
             lines_format_serial(id, serial));
}

void lines_add_revoked(struct buf *to, const struct dkv_certificate_id *id)
{
    add_id(to, "revoked", id);
    buf_add_u8(to, '\n');
}

void lines_add_client(struct buf *to, const struct client_entry *entry)
{
    const struct dkv_certificate *c = &entry->certificate;
    char key[KEY_TEXT_SIZE], root[KEY_TEXT_SIZE];

    add_id(to, "client", &c->id);
    buf_addf(to, "\t%s\t%s\t%" PRId64 "\t%" PRId64 "\t%" PRId64 "\t%" PRId64 "\t%s\t%s\n",
             hex_format(c->key, sizeof(c->key), key),
             hex_format(c->root_key, sizeof(c->root_key), root), c->not_before, c->not_after,
             entry->seen_s, entry->renewed_s, c->issuer, c->name);
}

/* --- reading --- */

static struct dkv_slice take_until(struct dkv_slice *rest, char separator)
{
    const char *begin = rest->data, *end = memchr(begin, separator, rest->len);
    size_t len = end == NULL ? rest->len : (size_t)(end - begin), used = len + (end != NULL);

    *rest = (struct dkv_slice){begin + used, rest->len - used};
    return (struct dkv_slice){begin, len};
}

static bool take_key(struct dkv_slice *line, uint8_t key_out[DKV_KEY_HASH_BYTES])
{
    struct dkv_slice field = take_until(line, '\t');

    return field.len == KEY_TEXT_SIZE - 1 && lines_parse_hex(field, DKV_KEY_HASH_BYTES, key_out);
}

static bool take_time(struct dkv_slice *line, int64_t *time_out)
{
    struct dkv_slice field = take_until(line, '\t');
    const char *digits = field.data;

    *time_out = 0;
    for (size_t i = 0; i < field.len; i++) {
        if (i == TIME_DIGITS_MAX || digits[i] < '0' || digits[i] > '9')
            return false;
        *time_out = *time_out * 10 + (digits[i] - '0');
    }
    return field.len > 0 && *time_out <= ACCESS_TIME_MAX_S;
}

static bool take_text(struct dkv_slice *line, size_t size, char *text_out)
{
    struct dkv_slice field = take_until(line, '\t');

    if (field.len >= size)
        return false;
    memcpy(text_out, field.data, field.len);
    text_out[field.len] = '\0';
    sanitize_text(text_out, size);
    return true;
}

static bool take_client(struct dkv_slice *line, struct client_entry *entry)
{
    struct dkv_certificate *c = &entry->certificate;

    return take_key(line, c->key) && take_key(line, c->root_key) &&
           take_time(line, &c->not_before) && take_time(line, &c->not_after) &&
           take_time(line, &entry->seen_s) && take_time(line, &entry->renewed_s) &&
           take_text(line, sizeof(c->issuer), c->issuer) &&
           take_text(line, sizeof(c->name), c->name);
}

enum line_kind lines_next(struct dkv_slice *text, struct client_entry *entry_out)
{
    struct dkv_certificate_id *id = &entry_out->certificate.id;
    size_t len = text->len;
    struct dkv_slice line, rest;

    if (len == 0)
        return LINE_END;
    *entry_out = (struct client_entry){0};
    line = rest = take_until(text, '\n');
    (void)take_until(&rest, '\t');
    /* A line without its end may have only a part of the serial, which is another certificate's. */
    if (line.len == len || !take_key(&rest, id->issuer_key) ||
        !lines_parse_hex(take_until(&rest, '\t'), sizeof(id->serial), id->serial))
        return LINE_UNREADABLE;
    if (slice_begins_with(line, "revoked\t"))
        return LINE_REVOKED;
    return slice_begins_with(line, "client\t") && take_client(&rest, entry_out) ? LINE_CLIENT
                                                                                : LINE_UNREADABLE;
}
