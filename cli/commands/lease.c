#include <inttypes.h>
#include <string.h>

#include "cli/commands/commands.h"
#include "cli/ctl/target.h"
#include "conf/units.h"

static struct human milliseconds(const json_t *lease, const char *name)
{
    return human_duration(field_number(lease, name) / 1000);
}

static int address_lease(const struct ctl *ctl, struct call *call)
{
    struct dkv_slice id = ctl_operand(ctl, 0);

    if (id.len == 0 || strspn(id.data, "0123456789abcdefABCDEF") != id.len)
        return say_error(CTL_USAGE,
                         "\"%s\" is not the id of a lease, which has 16 hexadecimal digits",
                         (const char *)id.data);
    call_path(call, "/leases/", id);
    return CTL_OK;
}

int run_lease_grant(struct ctl *ctl)
{
    struct call call = {.method = "POST", .repeat = REPEAT_WITH_KEY};
    const char *text = ctl->args.operands[0];
    uint64_t ttl_us;
    const char *wrong = units_parse_duration(text, &ttl_us);
    int exit;

    if (wrong != NULL)
        return say_error(CTL_USAGE, "the TTL \"%s\" %s", text, wrong);
    call_path(&call, "/leases", slice_of(""));
    exit = ctl_send_json(ctl, &call, json_pack("{s:s}", "ttl", text));
    if (exit == CTL_OK && ctl->output == OUTPUT_JSON)
        print_json(call.json);
    else if (exit == CTL_OK)
        print_line(slice_of(field_text(call.json, "id")));
    call_fini(&call);
    return exit;
}

int run_lease_renew(struct ctl *ctl)
{
    struct call call = {.method = "POST"};
    int exit = address_lease(ctl, &call);

    buf_add_text(&call.target, "/renew");
    if (exit == CTL_OK)
        exit = client_do(&ctl->client, &call);
    if (exit == CTL_OK && ctl->output == OUTPUT_JSON)
        print_json(call.json);
    else if (exit == CTL_OK && term_is_terminal(stderr))
        say("Renewed for %s.", milliseconds(call.json, "ttl_ms").text);
    call_fini(&call);
    return exit;
}

static uint64_t keys_of(const json_t *lease)
{
    return json_array_size(json_object_get(lease, "keys")) + field_u64(lease, "keys");
}

int run_lease_revoke(struct ctl *ctl)
{
    struct call call = {0};
    int exit = address_lease(ctl, &call);
    uint64_t keys;

    client_keep_cluster(&ctl->client);
    if (exit == CTL_OK && !ctl->args.has[FLAG_YES])
        exit = client_do(&ctl->client, &call);
    keys = keys_of(call.json);
    if (exit == CTL_OK && keys > 0)
        exit = target_confirm(ctl, "This deletes the %" PRIu64 " key%s of the lease %s.", keys,
                              human_plural(keys), ctl->args.operands[0]);
    call.method = "DELETE";
    /* An idempotency key would take the lease's place in cluster.max_deadlines. */
    call.repeat = REPEAT_DELETE;
    if (exit == CTL_OK)
        exit = client_do(&ctl->client, &call);
    if (exit == CTL_OK)
        target_show(ctl);
    if (exit == CTL_OK && ctl->output == OUTPUT_JSON)
        ctl_print_new(json_pack("{s:s}", "id", ctl->args.operands[0]));
    else if (exit == CTL_OK && term_is_terminal(stderr))
        say("Revoked.");
    call_fini(&call);
    return exit;
}

static void show_summary(const json_t *lease)
{
    static const char *const titles[] = {"ID", ">TTL", ">REMAINING", "OWNER", ">KEYS", NULL};
    struct grid grid;

    grid_init(&grid, titles, false);
    grid_add_text(&grid, field_text(lease, "id"));
    grid_add_text(&grid, milliseconds(lease, "ttl_ms").text);
    grid_add_text(&grid, milliseconds(lease, "remaining_ms").text);
    grid_add_text(&grid, field_exists(lease, "owner") ? field_text(lease, "owner") : "-");
    grid_add(&grid, "%" PRIu64, keys_of(lease));
    grid_finish(&grid);
    if (keys_of(lease) > 0)
        putchar('\n');
}

static void show_keys(const json_t *keys)
{
    struct buf bytes = {0};

    for (size_t i = 0; i < json_array_size(keys); i++) {
        const json_t *key = json_array_get(keys, i);

        if (json_is_string(key))
            print_line((struct dkv_slice){json_string_value(key), json_string_length(key)});
        else if (field_bytes(key, "key", &bytes))
            print_line(slice_of_buf(&bytes));
    }
    buf_fini(&bytes);
}

int run_lease_show(struct ctl *ctl)
{
    struct call call = {0};
    int exit = address_lease(ctl, &call);

    if (exit == CTL_OK)
        exit = client_do(&ctl->client, &call);
    if (exit == CTL_OK && ctl->output == OUTPUT_TABLE)
        show_summary(call.json);
    if (exit == CTL_OK && ctl->output == OUTPUT_JSON)
        print_json(call.json);
    else if (exit == CTL_OK)
        show_keys(json_object_get(call.json, "keys"));
    call_fini(&call);
    return exit;
}

static void show_page(const struct ctl *ctl, struct grid *grid, const json_t *leases, size_t *count)
{
    for (size_t i = 0; i < json_array_size(leases); i++, ++*count) {
        const json_t *lease = json_array_get(leases, i);

        if (ctl->output == OUTPUT_JSON) {
            fputs(*count == 0 ? "[\n" : ",\n", stdout);
            print_json_compact(lease);
            continue;
        }
        grid_add_text(grid, field_text(lease, "id"));
        grid_add_text(grid, milliseconds(lease, "ttl_ms").text);
        grid_add_text(grid, milliseconds(lease, "remaining_ms").text);
    }
    if (ctl->output != OUTPUT_JSON)
        grid_flush(grid);
}

int run_lease_list(struct ctl *ctl)
{
    static const char *const titles[] = {"ID", ">TTL", ">REMAINING", NULL};
    struct call call = {0};
    struct grid grid;
    size_t count = 0;
    int exit;

    grid_init(&grid, titles, ctl->output == OUTPUT_RAW);
    do {
        call_path(&call, "/leases", slice_of(""));
        if (call.json != NULL)
            call_query(&call, "after", slice_of(field_text(call.json, "next")));
        exit = client_do(&ctl->client, &call);
        if (exit == CTL_OK)
            show_page(ctl, &grid, json_object_get(call.json, "leases"), &count);
    } while (exit == CTL_OK && field_exists(call.json, "next"));
    if (exit == CTL_OK && ctl->output == OUTPUT_JSON)
        puts(count == 0 ? "[]" : "\n]");
    grid_discard(&grid);
    call_fini(&call);
    return exit;
}
