#include "api/rest/embedded.h"

#include <ctype.h>
#include <string.h>

#include "api/rest/reply.h"
#include "api/rest/routes.h"

/* With no-referrer, browsers may send "Origin: null" for the page's own writes. */
#define COMMON_LINES                                                                               \
    "Content-Security-Policy: default-src 'none'; script-src 'self'; style-src 'self'; "           \
    "img-src 'self'; connect-src 'self'; form-action 'none'; base-uri 'none'; "                    \
    "frame-ancestors 'none'\r\n"                                                                   \
    "X-Frame-Options: DENY\r\n"                                                                    \
    "Referrer-Policy: same-origin\r\n"                                                             \
    "Vary: Accept-Encoding\r\n"

static const char *content_type(const char *name)
{
    static const struct {
        const char *extension, *type;
    } types[] = {{".html", "text/html; charset=utf-8"},
                 {".css", "text/css; charset=utf-8"},
                 {".js", "text/javascript; charset=utf-8"},
                 {".svg", "image/svg+xml"},
                 {".json", "application/json"}};
    const char *extension = strrchr(name, '.');

    for (size_t i = 0; extension != NULL && i < sizeof(types) / sizeof(types[0]); i++) {
        if (strcmp(extension, types[i].extension) == 0)
            return types[i].type;
    }
    return "application/octet-stream";
}

/* Whether one member of Accept-Encoding is gzip, with a weight above 0. */
static bool is_gzip_member(const unsigned char *member, size_t len)
{
    static const char weighted[] = "gzip;q=";
    char text[sizeof("gzip;q=0.001")] = {0};
    size_t used = 0;

    for (size_t i = 0; i < len && used < sizeof(text) - 1; i++) {
        if (!isblank(member[i]))
            text[used++] = (char)tolower(member[i]);
    }
    if (strncmp(text, weighted, sizeof(weighted) - 1) == 0)
        return strpbrk(text, "123456789") != NULL;
    return strcmp(text, "gzip") == 0;
}

static bool accepts_gzip(const struct http_request *request)
{
    struct dkv_slice header = http_request_header(request, "Accept-Encoding");

    for (size_t at = 0; at < header.len;) {
        const unsigned char *member = (const unsigned char *)header.data + at;
        const unsigned char *comma = memchr(member, ',', header.len - at);
        size_t len = comma == NULL ? header.len - at : (size_t)(comma - member);

        if (is_gzip_member(member, len))
            return true;
        at += len + 1;
    }
    return false;
}

void embedded_reply(struct call *call, const struct embedded_file *file)
{
    bool is_gzip = file->gzip != NULL && file->gzip_len < file->len && accepts_gzip(call->request);
    size_t len = is_gzip ? file->gzip_len : file->len;
    /* The length gives each encoding its own ETag. */
    struct http_reply_fields fields = {.extra = COMMON_LINES,
                                       .etag = (uint64_t)len << 32 | file->checksum,
                                       .has_etag = true,
                                       .is_cacheable = true};

    if (!call_check_method(call, "GET, HEAD"))
        return;
    if (route_key_is_unmodified(call, fields.etag)) {
        reply_with(call, 304, &fields, NULL, 0);
    } else {
        fields.content_type = content_type(file->name);
        if (is_gzip)
            fields.extra = COMMON_LINES "Content-Encoding: gzip\r\n";
        reply_with(call, 200, &fields, is_gzip ? file->gzip : file->data, len);
    }
}
