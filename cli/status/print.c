/* A status report as text. */
#include <inttypes.h>
#include <string.h>

#include "base/human.h"
#include "cli/fields.h"
#include "cli/status/report.h"
#include "cli/term/escape.h"
#include "cli/term/grid.h"

static void print_escaped(enum color color, const char *text)
{
    struct buf escaped = {0};

    escape_line(&escaped, slice_of(text));
    term_paint(stdout, color, slice_of_buf(&escaped));
    buf_fini(&escaped);
}

static void print_slow_members(const json_t *names, const char *conjunction)
{
    size_t count = json_array_size(names);

    for (size_t i = 0; i < count; i++) {
        fputs(i == 0 ? conjunction : ", ", stdout);
        print_escaped(COLOR_BOLD, json_string_value(json_array_get(names, i)));
    }
    if (count > 0)
        fputs(count == 1 ? " is slow" : " are slow", stdout);
}

static void print_verdict(const json_t *report)
{
    bool is_healthy = field_is(report, "health", "healthy");
    bool is_degraded = field_is(report, "health", "degraded");
    const json_t *slow = json_object_get(report, "slow_members");
    enum color healthy_color = json_array_size(slow) == 0 ? COLOR_GREEN : COLOR_YELLOW;

    fputs(field_exists(report, "cluster") ? "Cluster " : "Cluster", stdout);
    print_escaped(COLOR_BOLD, field_text(report, "cluster"));
    fputs(": ", stdout);
    print_escaped(is_healthy    ? healthy_color
                  : is_degraded ? COLOR_YELLOW
                                : COLOR_RED,
                  is_healthy    ? "HEALTHY"
                  : is_degraded ? "DEGRADED"
                                : "UNAVAILABLE");
    print_slow_members(slow, is_healthy ? ", but " : ", and ");
    printf(". %s\n", field_text(report, "summary"));
}

static void print_figures(const json_t *report)
{
    if (field_exists(report, "leader")) {
        fputs("Leader ", stdout);
        print_escaped(COLOR_BOLD, field_text(report, "leader"));
        printf(" (term %" PRIu64, field_u64(report, "term"));
        if (field_exists(report, "leader_for_s"))
            printf(", for %s", human_duration(field_number(report, "leader_for_s")).text);
        fputs(")   revision", stdout);
    } else {
        fputs("Revision", stdout);
    }
    printf(" %" PRIu64 "   %s key%s\n", field_u64(report, "revision"),
           human_count(field_number(report, "keys")).text, human_plural(field_u64(report, "keys")));
    if (!field_exists(report, "writes_per_s"))
        return;
    printf("%s writes/s   %s reads/s   ", human_count(field_number(report, "writes_per_s")).text,
           human_count(field_number(report, "reads_per_s")).text);
    if (field_exists(report, "last_backup_age_s"))
        printf("last backup %s ago\n",
               human_duration(field_number(report, "last_backup_age_s")).text);
    else
        puts(field_is_true(report, "has_backup_schedule") ? "no backup yet" : "no backup schedule");
}

static void print_archive(const json_t *archive)
{
    if (field_exists(archive, "revision"))
        printf("Archive at revision %" PRIu64, field_u64(archive, "revision"));
    else
        fputs("Archive without a known revision", stdout);
    if (field_exists(archive, "recoverable"))
        fputs(field_is_true(archive, "recoverable") ? "   recoverable" : "   NOT recoverable",
              stdout);
    if (field_u64(archive, "lag_ms") == 0)
        puts("   no lag");
    else
        printf("   lag %s\n", human_duration(field_number(archive, "lag_ms") / 1e3).text);
}

static uint64_t oldest_of(const json_t *row)
{
    return field_u64(json_object_get(row, "history"), "oldest_revision");
}

static void print_reach(const json_t *row)
{
    const json_t *history = json_object_get(row, "history");

    printf(" from revision %" PRIu64, oldest_of(row) > 0 ? oldest_of(row) : 1);
    if (field_u64(history, "age_s") > 0)
        printf(" (%s ago)", human_duration(field_number(history, "age_s")).text);
    puts(field_is_true(history, "fetching") ? ", and fetching more" : "");
}

/* The longest history comes first, and then each member that has less. */
static void print_history(const json_t *rows)
{
    const json_t *longest = NULL;

    FOR_EACH_JSON (row, rows) {
        if (field_exists(row, "history") &&
            (longest == NULL || oldest_of(row) < oldest_of(longest)))
            longest = row;
    }
    if (longest == NULL)
        return;
    fputs("History", stdout);
    print_reach(longest);
    FOR_EACH_JSON (row, rows) {
        if (oldest_of(row) <= oldest_of(longest))
            continue;
        fputs("  on ", stdout);
        print_escaped(COLOR_NONE, field_text(row, "name"));
        print_reach(row);
    }
}

static enum color color_of(const json_t *row)
{
    static const char *const passing[] = {"syncing",    "restoring", "starting",        "stopping",
                                          "recovering", "no_leader", "fetching_history"};

    for (size_t i = 0; i < sizeof(passing) / sizeof(passing[0]); i++) {
        if (field_is(row, "state", passing[i]))
            return COLOR_YELLOW;
    }
    return field_is(row, "state", "ok") ? COLOR_GREEN : COLOR_RED;
}

static void add_row(struct grid *grid, const json_t *row)
{
    bool has_lag = field_exists(row, "lag") && !field_is(row, "role", "leader");

    grid_add_text(grid, field_text(row, "name"));
    grid_add_text(grid, field_text(row, "role"));
    grid_add_text(grid, field_text(row, "state"));
    grid_color(grid, color_of(row));
    grid_add_text(grid, has_lag ? human_count(field_number(row, "lag")).text : "");
    grid_add_text(grid, field_exists(row, "rtt_us")
                            ? human_duration(field_number(row, "rtt_us") / 1e6).text
                            : "");
    grid_add_text(grid, field_text(row, "version"));
    if (field_exists(row, "storage_bytes"))
        grid_add(grid, "%s %s", field_text(row, "storage"),
                 human_size(field_number(row, "storage_bytes")).text);
    else
        grid_add_text(grid, field_text(row, "storage"));
    if (field_exists(row, "disk_used_percent"))
        grid_add(grid, "%" PRIu64 "%%", field_u64(row, "disk_used_percent"));
    else
        grid_add_text(grid, "");
    /* Scripts count the raw columns, so there the notes keep their place. */
    if (grid->is_raw)
        grid_add_bytes(grid, slice_of(field_text(row, "note")));
    if (strcmp(field_text(row, "transport"), field_text(row, "http_transport")) == 0)
        grid_add_text(grid, field_text(row, "transport"));
    else
        grid_add(grid, "%s, http %s", field_text(row, "transport"),
                 field_text(row, "http_transport"));
    if (!grid->is_raw)
        grid_add_bytes(grid, slice_of(field_text(row, "note")));
}

static void print_list(const json_t *list, enum color color, const char *label)
{
    struct buf text = {0};

    for (size_t i = 0; i < json_array_size(list); i++) {
        buf_reset(&text);
        escape_line(&text, slice_of(json_string_value(json_array_get(list, i))));
        fputs(i == 0 ? "\n" : "", stdout);
        term_paint(stdout, color, slice_of(label));
        print_wrapped(slice_of_buf(&text), strlen(label));
        putchar('\n');
    }
    buf_fini(&text);
}

void report_print(const json_t *report, bool is_raw)
{
    static const char *const titles[] = {"NODE",      "ROLE",    "STATE",   ">LAG",
                                         ">RTT",      "VERSION", "STORAGE", ">DISK",
                                         "TRANSPORT", "NOTES",   NULL};
    const json_t *rows = json_object_get(report, "members");

    if (!is_raw) {
        print_verdict(report);
        print_figures(report);
        if (field_exists(report, "archive"))
            print_archive(json_object_get(report, "archive"));
        print_history(rows);
        putchar('\n');
    }
    grid_print(titles, is_raw, rows, add_row);
    if (!is_raw) {
        print_list(json_object_get(report, "warnings"), COLOR_YELLOW, "Warning: ");
        print_list(json_object_get(report, "next_steps"), COLOR_BOLD, "Next: ");
    }
}
