/* GET /ui/: the files of the web page. */
#include "api/rest/routes.h"

#include <string.h>

#include "api/rest/embedded.h"
#include "api/rest/reply.h"
#include "base/slice.h"

bool route_page_is_wanted(const struct http_request *request)
{
    static const char html[] = "text/html";
    struct dkv_slice accept = http_request_header(request, "Accept");

    return (request->method == HTTP_GET || request->method == HTTP_HEAD) && accept.len > 0 &&
           memmem(accept.data, accept.len, html, sizeof(html) - 1) != NULL;
}

void route_page_redirect(struct call *call)
{
    /* A relative reference also works below a proxy's path prefix. */
    struct http_reply_fields fields = {.extra = "Location: ui/\r\n"};

    reply_with(call, 307, &fields, NULL, 0);
}

static const struct embedded_file *find_file(struct dkv_slice name)
{
    for (const struct embedded_file *file = embedded_page; file->name != NULL; file++) {
        if (slice_is(name, file->name))
            return file;
    }
    return NULL;
}

void route_page(struct call *call, struct dkv_slice rest)
{
    const struct embedded_file *file;

    if (!call_check_method(call, "GET, HEAD"))
        return;
    if (rest.len == 0) {
        route_page_redirect(call);
        return;
    }
    file = find_file(rest.len == 1 ? slice_of("index.html")
                                   : (struct dkv_slice){(const char *)rest.data + 1, rest.len - 1});
    if (file == NULL)
        reply_problem(call, &problem_no_route, "the web UI has no such file; open /ui/");
    else
        embedded_reply(call, file);
}
