/* --revision and --time. */
#include "cli/ctl/ctl.h"

int ctl_read_past(struct ctl *ctl, struct call *call)
{
    int exit = client_try(&ctl->client, call);

    /* Each node has its own history and its own times, so another may have what this one lacks. */
    for (size_t asked = 1; asked < ctl->client.count; asked++) {
        if (!call_failed_with(call, "compacted") && !call_failed_with(call, "ambiguous_time"))
            break;
        client_rotate(&ctl->client);
        exit = client_try(&ctl->client, call);
    }
    return exit;
}

void ctl_try_time(struct ctl *ctl, struct call *call)
{
    call_path(call, "/revision", slice_of(""));
    call_query(call, "time", slice_of(ctl->args.text[FLAG_TIME]));
    ctl_add_consistency(ctl, call);
    (void)ctl_read_past(ctl, call);
    ctl->args.has[FLAG_REVISION] = true;
    ctl->args.number[FLAG_REVISION] = field_u64(call->json, "revision");
}

int ctl_resolve_time(struct ctl *ctl)
{
    struct call call = {0};
    int exit = ctl_check_exclusive(ctl, FLAG_REVISION, FLAG_TIME);

    if (exit != CTL_OK || !ctl->args.has[FLAG_TIME])
        return exit;
    ctl_try_time(ctl, &call);
    exit = call_report(&call);
    call_fini(&call);
    return exit;
}

int ctl_require_moment(struct ctl *ctl)
{
    if (ctl->args.has[FLAG_REVISION] || ctl->args.has[FLAG_TIME])
        return ctl_resolve_time(ctl);
    return say_error(CTL_USAGE, "give --revision or --time; \"dkvctl history\" shows both");
}
