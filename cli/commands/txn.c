#include <inttypes.h>

#include "base/typed.h"
#include "cli/commands/commands.h"
#include "cli/ctl/target.h"
#include "cli/files/stream.h"

enum { TXN_MAX_BYTES = 64 << 20 };

static void add_items(struct grid *grid, size_t number, const json_t *items)
{
    struct buf bytes = {0};

    FOR_EACH_JSON (item, items) {
        grid_add(grid, "%zu", number);
        grid_add(grid, "revision %" PRIu64, field_u64(item, "revision"));
        field_bytes(item, "key", &bytes);
        grid_add_bytes(grid, slice_of_buf(&bytes));
        field_bytes(item, "value", &bytes);
        grid_add_bytes(grid, slice_of_buf(&bytes));
    }
    buf_fini(&bytes);
}

static void print_results(const struct ctl *ctl, const json_t *results)
{
    static const char *const titles[] = {">STEP", "RESULT", "KEY", "VALUE", NULL};
    struct buf key = {0};
    struct grid grid;

    grid_init(&grid, titles, ctl->output == OUTPUT_RAW);
    for (size_t i = 0; i < json_array_size(results); i++) {
        const json_t *result = json_array_get(results, i),
                     *items = json_object_get(result, "items");
        bool has_more = field_exists(result, "next") || field_exists(result, "next_b64");
        bool is_append = field_bytes(result, "key", &key);

        add_items(&grid, i + 1, items);
        if (json_array_size(items) > 0 && !has_more)
            continue;
        grid_add(&grid, "%zu", i + 1);
        if (field_exists(result, "value"))
            grid_add_text(&grid, "added");
        else if (is_append)
            grid_add_text(&grid, "appended");
        else if (field_exists(result, "locks_left"))
            grid_add(&grid, "deleted %" PRIu64 ", locks left %" PRIu64,
                     field_u64(result, "deleted"), field_u64(result, "locks_left"));
        else if (field_exists(result, "deleted"))
            grid_add(&grid, "deleted %" PRIu64, field_u64(result, "deleted"));
        else if (field_exists(result, "lease"))
            grid_add(&grid, "lease %s", field_text(result, "lease"));
        else
            grid_add_text(&grid, has_more ? "and more keys" : items != NULL ? "not found" : "done");
        grid_add_bytes(&grid, is_append ? slice_of_buf(&key) : slice_of(""));
        grid_add_bytes(&grid, slice_of(field_text(result, "value")));
    }
    grid_finish(&grid);
    buf_fini(&key);
}

static void say_appended(const json_t *appended)
{
    struct buf key = {0};

    FOR_EACH_JSON (each, appended) {
        if (field_bytes(each, "key", &key))
            say("It has appended %s.", buf_to_text(&key));
    }
    buf_fini(&key);
}

static uint64_t count_changed_keys(const json_t *results)
{
    uint64_t count = 0;

    FOR_EACH_JSON (result, results) {
        if (field_exists(result, "deleted"))
            count += field_u64(result, "deleted");
        else if (!field_exists(result, "items"))
            count++;
    }
    return count;
}

static int show(struct ctl *ctl, const json_t *answer)
{
    bool has_succeeded = field_is_true(answer, "succeeded");
    const json_t *results = json_object_get(answer, "results");

    /* The name is asked only now, so that a compare-and-swap takes one round trip, as a put does. */
    if (count_changed_keys(results) > 1) {
        (void)client_identify_cluster(&ctl->client);
        target_show(ctl);
    }
    if (ctl->output == OUTPUT_JSON) {
        print_json(answer);
    } else {
        if (json_array_size(results) > 0)
            print_results(ctl, results);
        say("%s at revision %" PRIu64 ".", has_succeeded ? "Succeeded" : "The conditions failed",
            field_u64(answer, "revision"));
        say_appended(json_object_get(answer, "appended"));
    }
    if (json_is_null(results))
        say_warning("the transaction is done, but its results cannot be read any more");
    return has_succeeded ? CTL_OK : CTL_CONDITION;
}

static bool is_about_body(const struct call *call)
{
    return call->status == 400 &&
           (call->verdict.exit == CTL_FAILED || call->verdict.exit == CTL_USAGE);
}

int run_txn(struct ctl *ctl)
{
    struct call call = {.method = "POST", .repeat = REPEAT_WITH_KEY};
    struct buf input = {0}, room = {0};
    const char *path = ctl->args.count > 0 ? ctl->args.operands[0] : "-";
    int exit = input_read_all(path, TXN_MAX_BYTES, &input);

    call_path(&call, "/txn", slice_of(""));
    call.body = typed_decode(slice_of_buf(&input), &room);
    if (exit == CTL_OK && client_try(&ctl->client, &call) != CTL_OK)
        exit = is_about_body(&call) ? say_error(CTL_FAILED, "%s: %s", input_name(path),
                                                field_text(call.json, "detail"))
                                    : call_report(&call);
    if (exit == CTL_OK)
        exit = show(ctl, call.json);
    call_fini(&call);
    buf_fini(&input);
    buf_fini(&room);
    return exit;
}
