#include <inttypes.h>

#include "base/clock.h"
#include "cli/commands/commands.h"
#include "cli/ctl/target.h"
#include "cli/import/input.h"
#include "cli/import/upload.h"

static int refuse_leased_keys(struct client *client, const struct records *records)
{
    struct upload_match leased;
    int exit = upload_find(client, records->spool, records->count, UPLOAD_FIND_LEASED, &leased);

    if (exit != CTL_OK || !leased.is_found)
        return exit;
    return say_error(CTL_CONDITION,
                     "%s: line %" PRIu64 ": the cluster has this key as a lock or with a lease; "
                     "remove such keys from the file, or add --leased to make all but locks "
                     "permanent",
                     records->name, leased.line);
}

static int write_all(struct ctl *ctl, const struct records *records)
{
    struct client *client = &ctl->client;
    bool is_empty = false;
    int exit;

    client_keep_cluster(client);
    exit = records_check(records, client, &is_empty);
    if (exit == CTL_OK && !is_empty && !ctl->args.has[FLAG_COPY_LEASED])
        exit = refuse_leased_keys(client, records);
    if (exit != CTL_OK) {
        say("Nothing was written.");
        return exit;
    }
    target_show(ctl);
    exit = upload_records(client, records->spool, records->count);
    target_show(ctl);
    return exit;
}

static void show(const struct ctl *ctl, const struct import_input *input, double seconds)
{
    const struct records *records = &input->records;
    const char *format = import_format_name(input->format);
    uint64_t count = records->count;

    if (ctl->output == OUTPUT_JSON)
        ctl_print_new(json_pack("{s:I,s:s,s:b}", "keys", (json_int_t)count, "format", format,
                                "written", records->spool != NULL));
    else if (ctl->output == OUTPUT_RAW)
        printf("%" PRIu64 "\n", count);
    else if (records->spool == NULL)
        say("%s is valid: %" PRIu64 " key%s, format %s. Nothing was written.", records->name, count,
            human_plural(count), format);
    else
        say("Imported %" PRIu64 " key%s in %s.", count, human_plural(count),
            human_duration(seconds).text);
}

int run_import(struct ctl *ctl)
{
    uint64_t start_us = clock_now_us();
    struct import_input input = {0};
    int exit = import_input_read(&input, &ctl->args);

    if (exit == CTL_OK && input.records.spool != NULL)
        exit = write_all(ctl, &input.records);
    if (exit == CTL_OK)
        show(ctl, &input, (double)(clock_now_us() - start_us) / 1e6);
    import_input_fini(&input);
    return exit;
}
