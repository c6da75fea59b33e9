#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/mem.h"
#include "cli/commands/commands.h"

/* /readyz itself gives up after 1.5 s. */
enum { DEFAULT_TIMEOUT_US = 5000000 };

/* The body of a 503 has a line for each check, and those that fail begin with [-]. */
static void add_failed_checks(struct buf *to, const char *body)
{
    for (const char *at = body; (at = strstr(at, "[-]")) != NULL; at += strcspn(at, "\n"))
        buf_addf(to, "%s%.*s", to->len == 0 ? "" : "; ", (int)strcspn(at + 3, "\n"), at + 3);
}

static json_t *describe(struct call *call)
{
    bool is_ready = call->verdict.exit == CTL_OK && strcmp(buf_to_text(&call->answer), "ok\n") == 0;
    struct buf reason = {0};
    json_t *json;

    if (call->status == 503)
        add_failed_checks(&reason, buf_to_text(&call->answer));
    if (!is_ready && reason.len == 0)
        buf_add_text(&reason, call->verdict.exit == CTL_OK ? "the endpoint does not answer like dkv"
                                                           : call->verdict.text);
    json = json_pack("{s:s,s:s,s:I}", "endpoint", call->endpoint->url, "state",
                     is_ready              ? "ready"
                     : call->status == 503 ? "not_ready"
                                           : "unreachable",
                     "duration_us", (json_int_t)(clock_now_us() - call->started_us));
    json_object_set_new(json, "reason", is_ready ? json_null() : json_string(buf_to_text(&reason)));
    buf_fini(&reason);
    return json;
}

static void print_table(const struct ctl *ctl, const json_t *results)
{
    static const char *const titles[] = {"ENDPOINT", "STATE", ">TIME", "REASON", NULL};
    struct grid grid;

    grid_init(&grid, titles, ctl->output == OUTPUT_RAW);
    FOR_EACH_JSON (result, results) {
        grid_add_text(&grid, field_text(result, "endpoint"));
        grid_add_text(&grid, field_text(result, "state"));
        grid_color(&grid, field_is(result, "state", "ready") ? COLOR_GREEN : COLOR_RED);
        grid_add_text(&grid, human_duration(field_number(result, "duration_us") / 1e6).text);
        grid_add_bytes(&grid, slice_of(field_text(result, "reason")));
    }
    grid_finish(&grid);
}

int run_health(struct ctl *ctl)
{
    struct client *client = &ctl->client;
    struct call *calls = xcalloc(client->count, sizeof(*calls));
    json_t *results = json_array();
    size_t ready = 0, unreachable = 0;

    for (size_t i = 0; i < client->count; i++) {
        calls[i].only = &client->endpoints[i];
        calls[i].is_text = true;
        calls[i].timeout_us = ctl->args.has[FLAG_TIMEOUT] ? 0 : DEFAULT_TIMEOUT_US;
        calls[i].outwaits_lookup = !ctl->args.has[FLAG_TIMEOUT];
        call_path(&calls[i], "/readyz", slice_of(""));
        client_start(client, &calls[i]);
        json_array_append_new(results, json_null());
    }
    for (size_t i = 0; i < client->count; i++) {
        struct call *call = client_wait(client, CLIENT_FOREVER, -1);
        json_t *result = describe(call);

        ready += field_is(result, "state", "ready");
        unreachable += field_is(result, "state", "unreachable");
        json_array_set_new(results, (size_t)(call - calls), result);
        call_fini(call);
    }
    if (ctl->output == OUTPUT_JSON)
        print_json(results);
    else
        print_table(ctl, results);
    json_decref(results);
    free(calls);
    if (ready == client->count)
        return CTL_OK;
    return unreachable == client->count ? CTL_UNREACHABLE : CTL_UNHEALTHY;
}
