#include "setup/bundle.h"

#include <inttypes.h>
#include <openssl/sha.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/hex.h"
#include "base/mem.h"
#include "base/slice.h"
#include "base/typed.h"

#define MAGIC      "dkv bundle"
#define DIGITS     "0123456789"
#define NAME_CHARS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ._-" DIGITS

enum { FORMAT_VERSION = 1, TRAILER_LEN = sizeof("sha256 \n") - 1 + 2 * SHA256_DIGEST_LENGTH };

const char *const bundle_file_names[BUNDLE_FILE_COUNT] = {
    [BUNDLE_CONF] = "dkv.conf",
    [BUNDLE_CTL_CONF] = "dkvctl.conf",
    [BUNDLE_CA] = "tls/ca.pem",
    [BUNDLE_CRL] = "tls/crl.pem",
    [BUNDLE_CERTIFICATE] = "tls/node.pem",
    [BUNDLE_TOKEN] = "token",
    [BUNDLE_ARCHIVE_KEY] = "archive.key",
    [BUNDLE_ARCHIVE_CREDENTIALS] = "archive.credentials",
};

char *bundle_normalize(struct dkv_slice bytes)
{
    struct buf room = {0}, text = {0};
    struct dkv_slice trimmed = typed_trim(typed_decode(bytes, &room));
    const uint8_t *from = trimmed.data;

    for (size_t i = 0; i < trimmed.len; i++) {
        if (from[i] != '\r')
            buf_add_u8(&text, from[i]);
    }
    buf_add_u8(&text, '\n');
    buf_fini(&room);
    if (memchr(text.data, 0, text.len) == NULL)
        return buf_to_text(&text);
    buf_fini(&text);
    return NULL;
}

char *bundle_read_text(const char *path)
{
    struct buf bytes = {0};
    char *text = NULL;

    if (files_read(path, &bytes, NULL) == DKV_OK)
        text = bundle_normalize((struct dkv_slice){bytes.data, bytes.len});
    buf_fini(&bytes);
    return text;
}

static void add_trailer(struct buf *to, const void *body, size_t len)
{
    uint8_t digest[SHA256_DIGEST_LENGTH];
    char hex[2 * sizeof(digest) + 1];

    buf_addf(to, "sha256 %s\n", hex_format(SHA256(body, len, digest), sizeof(digest), hex));
}

char *bundle_encode(const struct bundle *bundle)
{
    struct buf text = {0};

    buf_addf(&text, MAGIC " %d\ncluster %s\nnode %s\nhost %s\nhosts %s\nserial %" PRIu64 "\n",
             FORMAT_VERSION, bundle->cluster, bundle->node, bundle->host, bundle->hosts,
             bundle->serial);
    for (int i = 0; i < BUNDLE_FILE_COUNT; i++) {
        const char *file = bundle->files[i];
        const char *lineage = i == BUNDLE_CRL && bundle->lineage != NULL ? bundle->lineage : "";

        dkv_assert(file != NULL ? strchr(file, '\r') == NULL : i >= BUNDLE_FIRST_OPTIONAL);
        if (file != NULL)
            buf_addf(&text, "\nfile %s %zu\n%s%s", bundle_file_names[i],
                     strlen(lineage) + strlen(file), lineage, file);
    }
    add_trailer(&text, text.data, text.len);
    return buf_to_text(&text);
}

/* Takes the line "KEY VALUE", or nothing. */
static bool take_text(const char **at, const char *key, const char *alphabet, char **text_out)
{
    const char *value = *at;
    size_t len;

    if (!text_skip(&value, key) || !text_skip(&value, " "))
        return false;
    len = strspn(value, alphabet);
    if (len == 0 || value[len] != '\n')
        return false;
    *text_out = xstrndup(value, len);
    *at = value + len + 1;
    return true;
}

static bool take_number(const char **at, const char *key, uint64_t *number_out)
{
    char *digits;

    if (!take_text(at, key, DIGITS, &digits))
        return false;
    *number_out = strtoull(digits, NULL, 10);
    free(digits);
    return true;
}

/* The lineage precedes the revocation lists, where releases up to 0.5 take it for a comment. */
static void split_off_lineage(struct bundle *bundle)
{
    char *text = bundle->files[BUNDLE_CRL], *lists = text;

    while (*lists == '#' && strchr(lists, '\n') != NULL)
        lists = strchr(lists, '\n') + 1;
    if (lists == text)
        return;
    bundle->files[BUNDLE_CRL] = xstrdup(lists);
    *lists = '\0';
    bundle->lineage = text;
}

static bool parse_body(const char *at, struct bundle *bundle)
{
    if (!take_text(&at, "cluster", NAME_CHARS, &bundle->cluster) ||
        !take_text(&at, "node", NAME_CHARS, &bundle->node) ||
        !take_text(&at, "host", NAME_CHARS ":", &bundle->host) ||
        !take_text(&at, "hosts", NAME_CHARS ":,", &bundle->hosts) ||
        !take_number(&at, "serial", &bundle->serial))
        return false;
    for (int i = 0; i < BUNDLE_FILE_COUNT; i++) {
        char key[32];
        uint64_t len;

        snprintf(key, sizeof(key), "\nfile %s", bundle_file_names[i]);
        if (!take_number(&at, key, &len)) {
            if (i < BUNDLE_FIRST_OPTIONAL)
                return false;
            continue;
        }
        if (len > strlen(at))
            return false;
        bundle->files[i] = xstrndup(at, len);
        at += len;
    }
    split_off_lineage(bundle);
    return *at == '\0';
}

static bool has_checksum(const char *text, const char *trailer)
{
    struct buf wanted = {0};
    bool is_equal;

    add_trailer(&wanted, text, (size_t)(trailer - text));
    is_equal = strcmp(buf_to_text(&wanted), trailer) == 0;
    buf_fini(&wanted);
    return is_equal;
}

static int parse(char *text, struct bundle *bundle, struct dkv_error *err)
{
    const char *body = text;
    uint64_t version;
    char *trailer;

    if (text == NULL || !take_number(&body, MAGIC, &version))
        return dkv_error_set(err, DKV_ECORRUPT,
                             "is no bundle of \"dkvctl init\", or is cut short or corrupted");
    if (version != FORMAT_VERSION)
        return dkv_error_set(err, DKV_ENOTSUP,
                             "has version %" PRIu64 ", and this dkvd reads %d; upgrade it", version,
                             FORMAT_VERSION);
    trailer = strlen(body) < TRAILER_LEN ? NULL : text + strlen(text) - TRAILER_LEN;
    if (trailer == NULL || strncmp(trailer, "sha256 ", strlen("sha256 ")) != 0)
        return dkv_error_set(err, DKV_ECORRUPT,
                             "is cut short: it does not end with its checksum; copy it again");
    if (!has_checksum(text, trailer))
        return dkv_error_set(err, DKV_ECORRUPT,
                             "is corrupted or was edited: its checksum is wrong; copy it again");
    *trailer = '\0';
    if (!parse_body(body, bundle))
        return dkv_error_set(err, DKV_ECORRUPT, "has a missing, unknown or malformed part");
    return DKV_OK;
}

int bundle_decode(struct dkv_slice bytes, struct bundle *bundle_out, struct dkv_error *err)
{
    char *text = bundle_normalize(bytes);
    int status;

    *bundle_out = (struct bundle){0};
    status = parse(text, bundle_out, err);
    free(text);
    return status;
}

size_t bundle_measure(const char *text)
{
    const char *end = strstr(text, "\nsha256 ");

    if (end == NULL || strlen(end + 1) < TRAILER_LEN)
        return strlen(text);
    return (size_t)(end + 1 - text) + TRAILER_LEN;
}

void bundle_fini(struct bundle *bundle)
{
    free(bundle->lineage);
    free(bundle->cluster);
    free(bundle->node);
    free(bundle->host);
    free(bundle->hosts);
    for (int i = 0; i < BUNDLE_FILE_COUNT; i++)
        free(bundle->files[i]);
    *bundle = (struct bundle){0};
}

void bundle_set_file(struct bundle *bundle, enum bundle_file file, const char *text)
{
    char *copy = text != NULL ? xstrdup(text) : NULL;

    free(bundle->files[file]);
    bundle->files[file] = copy;
}

struct path bundle_setting(const struct bundle *bundle, const char *section, const char *key)
{
    const char *conf = bundle->files[BUNDLE_CONF] != NULL ? bundle->files[BUNDLE_CONF] : "";
    const char *begin = strstr(conf, path_format("\n[%s]\n", section).text);
    const char *end = begin != NULL ? strstr(begin + 1, "\n[") : NULL;
    struct path start = path_format("\n%s = ", key), value = {""};
    const char *at = begin != NULL ? strstr(begin, start.text) : NULL;
    size_t len = 0;

    if (at == NULL || (end != NULL && at > end))
        return value;
    for (at += strlen(start.text); *at != '\0' && *at != '\n' && len < PATH_MAX; at++) {
        if (*at == '\\' && at[1] != '\0')
            value.text[len++] = *++at;
        else if (*at != '"')
            value.text[len++] = *at;
    }
    return value;
}

void bundle_add_conf_value(struct buf *to, const char *value)
{
    if (value[strspn(value, NAME_CHARS ":/")] == '\0') {
        buf_add_text(to, value);
        return;
    }
    buf_add_u8(to, '"');
    for (; *value != '\0'; value++)
        buf_addf(to, "%s%c", *value == '"' || *value == '\\' ? "\\" : "", *value);
    buf_add_u8(to, '"');
}

static void add_path(struct buf *to, const char *directory, const char *rest)
{
    struct buf path = {0};

    buf_addf(&path, "%s%s", directory, rest);
    bundle_add_conf_value(to, buf_to_text(&path));
    buf_fini(&path);
}

void bundle_localize(struct bundle *bundle, const char *conf_dir, const char *data_dir,
                     bool only_own_host)
{
    struct buf conf = {0};

    for (char *rest = bundle->files[BUNDLE_CONF]; rest != NULL && *rest != '\0';) {
        const char *line = strsep(&rest, "\n"), *equals = strstr(line, " = ");
        const char *value = equals != NULL ? equals + strlen(" = ") : line + strlen(line);

        buf_addf(&conf, "%.*s", (int)(value - line), line);
        if (text_skip(&value, BUNDLE_CONF_DIR))
            add_path(&conf, conf_dir, value);
        else if (text_skip(&value, BUNDLE_DATA_DIR))
            add_path(&conf, data_dir, value);
        else if (only_own_host && text_skip(&line, "listen ") && strchr(value, ':') == NULL)
            buf_addf(&conf, strchr(bundle->host, ':') ? "[%s]:%s" : "%s:%s", bundle->host, value);
        else
            buf_add_text(&conf, value);
        buf_add_u8(&conf, '\n');
    }
    free(bundle->files[BUNDLE_CONF]);
    bundle->files[BUNDLE_CONF] = buf_to_text(&conf);
}
