#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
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

/* A name that stands alone in quotes only mentions the command. */
static void complete_command(const struct ctl *ctl, json_t *texts, const char *name)
{
    char *command = target_command(ctl, name, NULL), bare[64];
    size_t len = (size_t)snprintf(bare, sizeof(bare), "dkvctl %s", name);

    FOR_EACH_JSON (item, texts) {
        const char *text = json_is_string(item) ? json_string_value(item) : "";
        const char *at = strstr(text, bare);
        json_t *completed = NULL;

        if (at != NULL && at[len] != '"')
            completed = json_sprintf("%.*s%s%s", (int)(at - text), text, command, at + len);
        if (completed != NULL)
            json_array_set_new(texts, item_index, completed);
    }
    free(command);
}

/* Neither the nodes nor the report know the flags that reach their cluster. */
static void complete_commands(const struct ctl *ctl, json_t *report)
{
    complete_command(ctl, json_object_get(report, "next_steps"), "members add");
    complete_command(ctl, json_object_get(report, "next_steps"), "members replace");
    complete_command(ctl, json_object_get(report, "warnings"), "archive takeover");
}

static int show(struct ctl *ctl, const json_t *survey)
{
    int exit = survey_check(survey);
    json_t *report;

    if (exit == CTL_DENIED)
        recoverable_explain_denial(ctl);
    if (exit != CTL_OK)
        return exit;
    report = report_make(survey);
    recoverable_add_warning(ctl, report);
    take_target(&ctl->client, survey, report);
    if (ctl->output == OUTPUT_JSON) {
        print_json(report);
    } else {
        complete_commands(ctl, report);
        report_print(report, ctl->output == OUTPUT_RAW);
    }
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
