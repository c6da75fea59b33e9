/* slowlog, writers and debug bundle, which ask every member. */
#include <inttypes.h>
#include <stdlib.h>
#include <time.h>

#include "base/clock.h"
#include "cli/commands/commands.h"
#include "cli/files/new_file.h"
#include "cli/files/tar.h"
#include "cli/status/report.h"
#include "cli/status/survey.h"
#include "cli/status/writers.h"

static int ask_node(struct ctl *ctl, struct call *call, const json_t *node, const char *path)
{
    struct endpoint endpoint;
    int exit;

    snprintf(endpoint.url, sizeof(endpoint.url), "%s", field_text(node, "endpoint"));
    call->only = &endpoint;
    call_path(call, path, slice_of(""));
    exit = client_try(&ctl->client, call);
    call->only = call->endpoint = NULL;
    return exit;
}

/* --- slowlog and writers --- */

static void add_entry(struct grid *grid, const json_t *entry)
{
    const json_t *phases = json_object_get(entry, "phases");

    grid_add_text(grid, field_text(entry, "time"));
    grid_add_text(grid, field_text(entry, "node"));
    grid_add_text(grid, human_duration(field_number(entry, "duration_ms") / 1000).text);
    grid_add_text(grid, human_size(field_number(entry, "bytes")).text);
    if (phases == NULL) {
        grid_add(grid, "%s %s: %" PRIu64, field_text(entry, "method"), field_text(entry, "path"),
                 field_u64(entry, "status"));
        return;
    }
    grid_add(grid, "write: queue %s, disk %s, peers %s, storage %s%s%s",
             human_duration(field_number(phases, "queue_ms") / 1000).text,
             human_duration(field_number(phases, "disk_ms") / 1000).text,
             human_duration(field_number(phases, "peers_ms") / 1000).text,
             human_duration(field_number(phases, "storage_ms") / 1000).text,
             field_exists(entry, "slowest_peer") ? "; slowest peer " : "",
             field_text(entry, "slowest_peer"));
}

static void print_entries(const json_t *entries, bool is_raw)
{
    static const char *const titles[] = {"TIME", "NODE", ">DURATION", ">SIZE", "WHAT", NULL};

    if (json_array_size(entries) == 0) {
        say("No request was slower than log.slow_request.");
    } else {
        grid_print(titles, is_raw, entries, add_entry);
    }
}

/* Merges the list `field` of each member's answer into one, and prints that. */
static int gather(struct ctl *ctl, const char *path, const char *field,
                  void (*merge)(json_t *all, const json_t *list, const json_t *node),
                  void (*print)(const json_t *all, bool is_raw))
{
    json_t *survey = survey_take(&ctl->client), *entries = json_array();
    const json_t *nodes = json_object_get(survey, "nodes");
    int exit = survey_check(survey);
    struct call call = {0};
    size_t answers = 0;

    for (size_t i = 0; i < json_array_size(nodes) && exit != CTL_DENIED; i++) {
        const json_t *node = json_array_get(nodes, i);

        if (ask_node(ctl, &call, node, path) == CTL_OK) {
            merge(entries, json_object_get(call.json, field), node);
            answers++;
        } else {
            exit =
                say_error(call.verdict.exit, "%s: %s", field_text(node, "name"), call.verdict.text);
        }
    }
    if (answers > 0) {
        survey_warn_of_failures(survey);
        if (ctl->output == OUTPUT_JSON)
            print_json(entries);
        else
            print(entries, ctl->output == OUTPUT_RAW);
    }
    call_fini(&call);
    json_decref(entries);
    json_decref(survey);
    return exit;
}

int run_slowlog(struct ctl *ctl)
{
    return gather(ctl, "/slowlog", "entries", survey_merge_entries, print_entries);
}

int run_writers(struct ctl *ctl)
{
    return gather(ctl, "/writers", "writers", writers_merge, writers_print);
}

/* --- debug bundle --- */

struct bundle {
    struct ctl *ctl;
    struct new_file file;
    char folder[40];
    struct buf errors;
};

static void add_file(struct bundle *bundle, const char *node, const char *name,
                     struct dkv_slice content)
{
    struct buf entry = {0};

    tar_add(&entry, (const char *const[]){bundle->folder, node, name}, content, clock_wall_s());
    new_file_write(&bundle->file, slice_of_buf(&entry));
    buf_fini(&entry);
}

static void add_json(struct bundle *bundle, const char *name, const json_t *json)
{
    char *text = json_dumps(json, JSON_INDENT(2) | JSON_REAL_PRECISION(9));

    add_file(bundle, "", name, slice_of(text != NULL ? text : ""));
    free(text);
}

static void add_node(struct bundle *bundle, const json_t *node)
{
    static const char *const parts[][2] = {{"/node", "node.json"},
                                           {"/readyz?verbose", "readyz.txt"},
                                           {"/config", "dkv.conf"},
                                           {"/metrics", "metrics.txt"},
                                           {"/slowlog", "slowlog.json"}};
    const char *name = field_text(node, "name");
    struct call call = {.is_text = true};

    for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++) {
        /* The checks of a node that is not ready come with a 503. */
        if (ask_node(bundle->ctl, &call, node, parts[i][0]) == CTL_OK ||
            (call.status == 503 && call.json == NULL && call.answer.len > 0)) {
            add_file(bundle, name, parts[i][1], slice_of_buf(&call.answer));
        } else {
            say_warning("%s/%s is left out: %s", name, parts[i][1], call.verdict.text);
            buf_addf(&bundle->errors, "%s/%s: %s\n", name, parts[i][1], call.verdict.text);
        }
    }
    call_fini(&call);
}

static int write_bundle(struct bundle *bundle, const json_t *survey, const char *path)
{
    const json_t *nodes = json_object_get(survey, "nodes");
    int exit = new_file_open(&bundle->file, path);
    struct buf end = {0};
    json_t *report;

    if (exit != CTL_OK)
        return exit;
    report = report_make(survey);
    add_json(bundle, "status.json", report);
    json_decref(report);
    add_json(bundle, "failures.json", json_object_get(survey, "failures"));
    survey_warn_of_failures(survey);
    for (size_t i = 0; i < json_array_size(nodes); i++)
        add_node(bundle, json_array_get(nodes, i));
    if (bundle->errors.len > 0)
        add_file(bundle, "", "missing.txt", slice_of_buf(&bundle->errors));
    tar_end(&end);
    new_file_write(&bundle->file, slice_of_buf(&end));
    buf_fini(&end);
    buf_fini(&bundle->errors);
    return new_file_close(&bundle->file, CTL_OK);
}

int run_debug_bundle(struct ctl *ctl)
{
    struct bundle bundle = {.ctl = ctl, .folder = "dkv-debug"};
    json_t *survey = survey_take(&ctl->client);
    size_t count = json_array_size(json_object_get(survey, "nodes"));
    time_t now = (time_t)clock_wall_s();
    int exit = survey_check(survey);
    char name[sizeof(bundle.folder) + 4];
    const char *path = ctl->args.count > 0 ? ctl->args.operands[0] : name;
    struct tm parts;

    if (gmtime_r(&now, &parts) != NULL)
        (void)strftime(bundle.folder, sizeof(bundle.folder), "dkv-debug-%Y%m%dT%H%M%SZ", &parts);
    snprintf(name, sizeof(name), "%s.tar", bundle.folder);
    if (exit == CTL_OK)
        exit = write_bundle(&bundle, survey, path);
    if (exit == CTL_OK && ctl->output == OUTPUT_JSON)
        ctl_print_new(
            json_pack("{s:o?,s:I}", "file", json_string(path), "nodes", (json_int_t)count));
    else if (exit == CTL_OK && ctl->output == OUTPUT_RAW)
        print_line(slice_of(path));
    else if (exit == CTL_OK)
        say("Wrote %s with %zu node%s. It has no secrets or values, but the slow log names keys.",
            path, count, human_plural(count));
    json_decref(survey);
    return exit;
}
