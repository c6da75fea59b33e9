/* history and compact. */
#include <inttypes.h>
#include <stdlib.h>

#include "cli/commands/commands.h"
#include "cli/ctl/target.h"

enum { PAGE_MAX = 1000 };

struct listing {
    struct ctl *ctl;
    uint64_t count, limit;
    uint64_t unknown_writers; /* changes that --by could not judge */
    struct call call;
    struct grid grid;
    struct buf cursor, bytes;
};

static int fetch_page(struct listing *listing)
{
    struct ctl *ctl = listing->ctl;
    struct call *call = &listing->call;
    uint64_t left = listing->limit - listing->count;

    call_path(call, "/history/", slice_of(""));
    call_query(call, ctl->args.has[FLAG_PREFIX] ? "prefix" : "key", ctl_operand(ctl, 0));
    call_query_number(call, "limit", left < PAGE_MAX ? left : PAGE_MAX, "");
    if (ctl->output == OUTPUT_JSON)
        call_query_number(call, "previous", 1, "");
    if (ctl->args.has[FLAG_DELETED])
        call_query_number(call, "deleted", 1, "");
    if (ctl->args.has[FLAG_BY])
        call_query(call, "by", slice_of(ctl->args.text[FLAG_BY]));
    if (listing->cursor.len > 0)
        call_query(call, "after", slice_of_buf(&listing->cursor));
    ctl_add_consistency(ctl, call);
    (void)ctl_read_past(ctl, call);
    return call_report(call);
}

/* No token has a colon or a bracket in its name, so none looks like a user or an expiry. */
static void add_writer(struct listing *listing, const json_t *change)
{
    struct buf *text = &listing->bytes;

    buf_reset(text);
    if (field_exists(change, "by"))
        buf_addf(text, "%s%s", field_is(change, "by_kind", "user") ? "user:" : "",
                 field_text(change, "by"));
    else
        buf_addf(text, "(%s)",
                 field_exists(change, "by_kind") ? field_text(change, "by_kind") : "unknown");
    grid_add_bytes(&listing->grid, slice_of_buf(text));
}

static void add_row(struct listing *listing, const json_t *change)
{
    struct grid *grid = &listing->grid;

    grid_add(grid, "%" PRIu64, field_u64(change, "revision"));
    if (field_is_true(change, "late"))
        grid_add(grid, "before %s", field_text(change, "time"));
    else
        grid_add_text(grid, field_text(change, "time"));
    grid_add_text(grid, field_text(change, "type"));
    grid_color(grid, field_is(change, "type", "delete") ? COLOR_RED : COLOR_NONE);
    if (listing->ctl->output == OUTPUT_TABLE)
        add_writer(listing, change);
    field_bytes(change, "key", &listing->bytes);
    grid_add_bytes(grid, slice_of_buf(&listing->bytes));
    field_bytes(change, "value", &listing->bytes);
    grid_add_bytes(grid, slice_of_buf(&listing->bytes));
}

static void show_page(struct listing *listing)
{
    const json_t *changes = json_object_get(listing->call.json, "changes");
    bool is_json = listing->ctl->output == OUTPUT_JSON;

    for (size_t i = 0; i < json_array_size(changes); i++) {
        if (is_json)
            print_json_line(json_array_get(changes, i));
        else
            add_row(listing, json_array_get(changes, i));
    }
    listing->unknown_writers += field_u64(listing->call.json, "unknown_writers");
    listing->count += json_array_size(changes);
    if (!is_json && json_array_size(changes) > 0)
        grid_flush(&listing->grid);
}

static void show_end(const struct listing *listing)
{
    uint64_t oldest = field_u64(listing->call.json, "oldest_revision");

    if (listing->ctl->output != OUTPUT_TABLE || fflush(stdout) != 0)
        return;
    if (listing->count == 0)
        say("The history has no such changes.");
    if (oldest > 0)
        say("Changes up to revision %" PRIu64 " are no longer known.", oldest);
}

static int show_pages(struct listing *listing)
{
    while (listing->count < listing->limit) {
        int exit = fetch_page(listing);

        if (exit != CTL_OK)
            return exit;
        show_page(listing);
        if (ferror(stdout))
            return CTL_FAILED;
        if (!field_bytes(listing->call.json, "next", &listing->cursor)) {
            show_end(listing);
            break;
        }
    }
    return CTL_OK;
}

int run_history(struct ctl *ctl)
{
    static const char *const titles[] = {">REVISION", "TIME", "TYPE", "BY", "KEY", "VALUE", NULL};
    /* Scripts rely on the positions of these. */
    static const char *const raw_titles[] = {">REVISION", "TIME", "TYPE", "KEY", "VALUE", NULL};
    bool is_raw = ctl->output == OUTPUT_RAW;
    struct listing listing = {
        .ctl = ctl, .limit = ctl->args.has[FLAG_LIMIT] ? ctl->args.number[FLAG_LIMIT] : UINT64_MAX};
    int exit = ctl->args.has[FLAG_PREFIX] ? CTL_OK : ctl_check_name(ctl, "key");

    if (exit == CTL_OK)
        exit = ctl_resolve_time(ctl);
    if (exit != CTL_OK)
        return exit;
    grid_init(&listing.grid, is_raw ? raw_titles : titles, is_raw);
    listing.grid.cuts_last_column = true;
    exit = show_pages(&listing);
    if (listing.unknown_writers > 0)
        say_warning("left out %" PRIu64 " change%s whose writer is unknown, because a member ran "
                    "dkv 0.4 or older",
                    listing.unknown_writers, human_plural(listing.unknown_writers));
    grid_discard(&listing.grid);
    call_fini(&listing.call);
    buf_fini(&listing.cursor);
    buf_fini(&listing.bytes);
    return exit;
}

static void show_compacted(struct ctl *ctl, const json_t *answer, uint64_t revision)
{
    char *purge = target_command(ctl, "purge", NULL);

    target_show(ctl);
    if (ctl->output == OUTPUT_JSON)
        print_json(answer);
    else if (ctl->output == OUTPUT_RAW)
        printf("%" PRIu64 "\n", revision);
    else
        say("Compacted the history before revision %" PRIu64 ". What that revision replaced stays; "
            "this removes all old values:\n  %s",
            revision, purge);
    free(purge);
}

static int compact(struct ctl *ctl)
{
    struct call call = {.method = "POST"};
    uint64_t revision = ctl->args.number[FLAG_REVISION];
    int exit = target_confirm(ctl,
                              "This deletes the history before revision %" PRIu64 " on all nodes.\n"
                              "Those changes can then no longer be watched or reverted.",
                              revision);

    if (exit != CTL_OK)
        return exit;
    call_path(&call, "/compact", slice_of(""));
    call_query_number(&call, "revision", revision, "");
    exit = client_do(&ctl->client, &call);
    if (exit == CTL_OK)
        show_compacted(ctl, call.json, revision);
    call_fini(&call);
    return exit;
}

static int compact_by_time(struct ctl *ctl)
{
    struct call call = {0};
    int exit = CTL_OK;

    ctl_try_time(ctl, &call);
    if (!call_failed_with(&call, "compacted")) {
        exit = call_report(&call);
        if (exit == CTL_OK)
            exit = compact(ctl);
    } else if (ctl->output == OUTPUT_JSON) {
        ctl_print_new(json_pack("{si}", "compacted", 0));
    } else if (ctl->output == OUTPUT_RAW) {
        printf("0\n");
    } else {
        say("Nothing to compact: the history begins after that time.");
    }
    call_fini(&call);
    return exit;
}

int run_compact(struct ctl *ctl)
{
    int exit;

    client_keep_cluster(&ctl->client);
    if (ctl->args.has[FLAG_TIME] && !ctl->args.has[FLAG_REVISION])
        return compact_by_time(ctl);
    exit = ctl_require_moment(ctl);
    return exit == CTL_OK ? compact(ctl) : exit;
}
