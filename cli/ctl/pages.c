/* The pages of GET /kv/. */
#include "cli/ctl/ctl.h"

enum { PAGE_ATTEMPTS = 3 };

/* A node that has applied nothing has no revision to read at, but its empty page mixes none. */
static bool mixes_revisions(const json_t *page)
{
    bool is_empty = json_array_size(json_object_get(page, "items")) == 0 &&
                    json_array_size(json_object_get(page, "keys")) == 0 &&
                    json_array_size(json_object_get(page, "prefixes")) == 0;

    return json_is_false(json_object_get(page, "exact")) &&
           !(is_empty && field_u64(page, "revision") == 0);
}

int ctl_try_page(struct ctl *ctl, struct call *call)
{
    int exit = ctl_read_past(ctl, call);

    for (int i = 1; i < PAGE_ATTEMPTS && exit == CTL_OK && mixes_revisions(call->json); i++) {
        client_rotate(&ctl->client);
        exit = ctl_read_past(ctl, call);
    }
    return exit;
}

int ctl_check_page(struct call *call, const char *array)
{
    if (call->verdict.exit != CTL_OK)
        return call_report(call);
    if (!field_exists(call->json, array))
        return say_error(CTL_UNREACHABLE, "%s does not answer like dkv; check the endpoint",
                         call->endpoint->url);
    if (mixes_revisions(call->json))
        return say_error(CTL_FAILED,
                         "a snapshot or a compaction has interrupted the list; try again");
    return CTL_OK;
}
