#include "api/rest/embedded.h"

#include <string.h>

#include "api/rest/reply.h"
#include "api/rest/routes.h"

/* With no-referrer, browsers may send "Origin: null" for the page's own writes. */
static const char security_lines[] =
    "Content-Security-Policy: default-src 'none'; script-src 'self'; style-src 'self'; "
    "img-src 'self'; connect-src 'self'; form-action 'none'; base-uri 'none'; "
    "frame-ancestors 'none'\r\n"
    "X-Frame-Options: DENY\r\n"
    "Referrer-Policy: same-origin\r\n";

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

void embedded_reply(struct call *call, const struct embedded_file *file)
{
    struct http_reply_fields fields = {.extra = security_lines,
                                       .etag = (uint64_t)file->len << 32 | file->checksum,
                                       .has_etag = true,
                                       .is_cacheable = true};

    if (call->request->method != HTTP_GET && call->request->method != HTTP_HEAD) {
        reply_method_not_allowed(call, "GET, HEAD");
    } else if (route_key_is_unmodified(call, fields.etag)) {
        reply_with(call, 304, &fields, NULL, 0);
    } else {
        fields.content_type = content_type(file->name);
        reply_with(call, 200, &fields, file->data, file->len);
    }
}
