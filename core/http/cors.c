/* Cross-origin resource sharing, as the Fetch standard defines it.  It is here and not in a
 * handler, because a page must also be able to read the errors that the server gives by itself. */
#include <event2/buffer.h>

#include "http/connection.h"
#include "http/server.h"

/* The parser has refused values with line breaks. */
static void add_field(struct evbuffer *out, const char *name, struct dkv_slice value)
{
    if (value.len > 0)
        evbuffer_add_printf(out, "%s: %.*s\r\n", name, (int)value.len, (const char *)value.data);
}

static bool is_shared(const struct exchange *ex)
{
    const struct http_cors *cors = &ex->server->config.cors;
    struct dkv_slice origin;

    /* A head that was refused has not been kept. */
    if (cors->shares == NULL || ex->request.path.len == 0)
        return false;
    origin = http_request_field(&ex->request, HTTP_ORIGIN);
    return origin.len > 0 && cors->shares(cors->ctx, origin);
}

bool http__cors_allows_preflight(const struct exchange *ex)
{
    return ex->request.method == HTTP_OPTIONS && is_shared(ex) &&
           http_request_header(&ex->request, "Access-Control-Request-Method").len > 0;
}

void http__cors_add_fields(const struct exchange *ex, struct evbuffer *out)
{
    const struct http_request *req = &ex->request;
    const struct http_cors *cors = &ex->server->config.cors;

    if (cors->shares != NULL)
        evbuffer_add_printf(out, "Vary: Origin\r\n");
    if (!is_shared(ex))
        return;
    add_field(out, "Access-Control-Allow-Origin", http_request_field(req, HTTP_ORIGIN));
    evbuffer_add_printf(out, "Access-Control-Allow-Credentials: true\r\n");
    if (http__cors_allows_preflight(ex)) {
        evbuffer_add_printf(out, "Access-Control-Allow-Methods: GET, HEAD, PUT, POST, DELETE\r\n"
                                 "Access-Control-Max-Age: 600\r\n");
        add_field(out, "Access-Control-Allow-Headers",
                  http_request_header(req, "Access-Control-Request-Headers"));
    } else {
        evbuffer_add_printf(out, "Access-Control-Expose-Headers: %s\r\n", cors->exposed);
    }
}
