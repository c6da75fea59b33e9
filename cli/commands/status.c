#include <stdlib.h>

#include "base/clock.h"
#include "base/text.h"
#include "cli/commands/commands.h"
#include "cli/ctl/target.h"
#include "cli/init/recoverable.h"
#include "cli/status/report.h"
#include "cli/status/survey.h"

enum { INTERVAL_US = 2000000 };

/* Later commands need one of the endpoints, because a file's credentials go only to those. */
static void take_target(struct client *client, const json_t *survey, const json_t *report)
{
    struct cluster *cluster = &client->cluster;

    FOR_EACH_JSON (member, json_object_get(report, "members")) {
        if (!survey_lists(survey, member))
            continue;
        (void)snprintf(cluster->endpoint.url, sizeof(cluster->endpoint.url), "%s",
                       field_text(member, "endpoint"));
        if (cluster->name[0] == '\0')
            (void)snprintf(cluster->name, sizeof(cluster->name), "%s",
                           field_text(report, "cluster"));
        return;
    }
}

static void add_command(const struct ctl *ctl, json_t *lines, const char *name)
{
    char *command = target_command(ctl, name, NULL);

    text_make_utf8(command);
    json_object_set_new(lines, name, json_string(command));
    free(command);
}

static bool offers_takeover(const json_t *survey)
{
    FOR_EACH_JSON (node, json_object_get(survey, "nodes")) {
        if (field_is_true(json_object_get(node, "archive"), "offers_takeover"))
            return true;
    }
    return false;
}

/* The flags that reach the cluster follow from a first report, so this makes a second one. */
static json_t *report_with_commands(const struct ctl *ctl, json_t *survey)
{
    json_t *lines = json_object(), *report;

    add_command(ctl, lines, "members add");
    add_command(ctl, lines, "members replace");
    add_command(ctl, lines, "archive takeover");
    json_object_set_new(survey, "commands", lines);
    report = report_make(survey);
    if (offers_takeover(survey))
        json_array_append_new(json_object_get(report, "next_steps"),
                              json_sprintf("If the warning calls for a takeover, run: %s",
                                           field_text(lines, "archive takeover")));
    return report;
}

static int show(struct ctl *ctl, json_t *survey)
{
    int exit = survey_check(survey);
    json_t *report;

    if (exit == CTL_DENIED)
        recoverable_explain_denial(ctl);
    if (exit != CTL_OK)
        return exit;
    report = report_make(survey);
    take_target(&ctl->client, survey, report);
    if (ctl->output == OUTPUT_TABLE) {
        json_decref(report);
        report = report_with_commands(ctl, survey);
    }
    recoverable_add_warning(ctl, report);
    if (ctl->output == OUTPUT_JSON)
        print_json(report);
    else
        report_print(report, ctl->output == OUTPUT_RAW);
    exit = field_is(report, "health", "healthy") ? CTL_OK : CTL_UNHEALTHY;
    json_decref(report);
    return exit;
}

int run_status(struct ctl *ctl)
{
    bool repeats = ctl->args.has[FLAG_WATCH], is_table = ctl->output == OUTPUT_TABLE;

    if (repeats)
        client_keep_cluster(&ctl->client);
    for (;;) {
        json_t *survey = survey_take(&ctl->client);
        int exit;

        if (repeats && is_table && term_is_capable(stdout))
            fputs("\033[H\033[J", stdout);
        exit = show(ctl, survey);
        json_decref(survey);
        if (repeats && is_table)
            putchar('\n');
        if (!repeats || fflush(stdout) != 0)
            return exit;
        clock_sleep_us(INTERVAL_US);
    }
}
