/* GET /config. */
#include "api/native/stats.h"
#include "api/rest/reply.h"
#include "api/rest/routes.h"
#include "base/shown_conf.h"

void route_config(struct call *call, struct dkv_slice rest)
{
    struct buf text = {0};

    (void)rest;
    if (!cluster_is_plain_read(call))
        return;
    shown_conf_read(&text);
    reply_text(call, 200, "text/plain; charset=utf-8", text.data, text.len);
    buf_fini(&text);
}
