/* dkvctl archive flush and takeover. */
#include <inttypes.h>

#include "cli/commands/commands.h"

/* By default a node waits so long for the upload, and only then names its error. */
enum { NODE_WAIT_US = 5 * 1000 * 1000 };

static void print_flushed(const struct ctl *ctl, json_t *answer)
{
    if (ctl->output == OUTPUT_JSON)
        ctl_print_new(json_incref(answer));
    else if (ctl->output == OUTPUT_RAW)
        printf("%" PRIu64 "\n", field_u64(answer, "revision"));
    else
        printf("The archive has all writes up to revision %" PRIu64 ".\n",
               field_u64(answer, "revision"));
}

static int flush(struct ctl *ctl, const char *path)
{
    struct call call = {.method = "POST", .repeat = REPEAT_ALWAYS, .wait_us = NODE_WAIT_US};
    int exit;

    call_path(&call, path, slice_of_text(""));
    exit = client_do(&ctl->client, &call);
    if (exit == CTL_OK)
        print_flushed(ctl, call.json);
    call_fini(&call);
    return exit;
}

int run_archive_flush(struct ctl *ctl)
{
    return flush(ctl, "/archive/flush");
}

int run_archive_takeover(struct ctl *ctl)
{
    int exit = confirm(ctl->args.has[FLAG_YES],
                       "From now on a recovery gives this cluster. Any other cluster with the same "
                       "archive.url stops archiving.");

    return exit == CTL_OK ? flush(ctl, "/archive/takeover") : exit;
}
