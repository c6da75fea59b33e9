/* snapshot list, which asks every member. */
#include <inttypes.h>

#include "cli/commands/commands.h"
#include "cli/status/survey.h"

static void add_row(struct grid *grid, const json_t *backup)
{
    struct human size = human_size(field_number(backup, "size_bytes"));

    grid_add_text(grid, field_text(backup, "time"));
    grid_add_text(grid, field_text(backup, "node"));
    grid_add(grid, "%" PRIu64, field_u64(backup, "revision"));
    grid_add_text(grid, field_exists(backup, "size_bytes") ? size.text : "-");
    /* The last column is wrapped, and a wrapped path could not be copied. */
    grid_add_text(grid, field_text(backup, "file"));
    grid_add(grid, "%s%s", field_text(backup, "kind"),
             field_is_true(backup, "other_identity") ? ", other identity" : "");
}

static void show(const struct ctl *ctl, const json_t *backups)
{
    static const char *const titles[] = {"TIME", "NODE", ">REVISION", ">SIZE",
                                         "FILE", "KIND", NULL};

    if (ctl->output == OUTPUT_JSON) {
        print_json(backups);
    } else if (json_array_size(backups) == 0) {
        say("There are no saved backups; backup.interval schedules them.");
    } else {
        grid_print(titles, ctl->output == OUTPUT_RAW, backups, add_row);
    }
}

int run_snapshot_list(struct ctl *ctl)
{
    json_t *survey = survey_take(&ctl->client), *backups = json_array();
    const json_t *nodes = json_object_get(survey, "nodes");
    int exit = survey_check(survey);

    for (size_t i = 0; i < json_array_size(nodes) && exit != CTL_DENIED; i++) {
        int result = ctl_list_backups(ctl, json_array_get(nodes, i), backups);

        if (result != CTL_OK)
            exit = result;
    }
    if (exit == CTL_OK || json_array_size(backups) > 0) {
        survey_warn_of_failures(survey);
        show(ctl, backups);
    }
    json_decref(backups);
    json_decref(survey);
    return exit;
}
