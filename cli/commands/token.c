#include "cli/commands/commands.h"
#include "cli/ctl/target.h"
#include "cli/status/writers.h"

static void say_warnings(const json_t *token)
{
    const json_t *warnings = json_object_get(token, "warnings");

    for (size_t i = 0; i < json_array_size(warnings); i++) {
        const char *text = json_string_value(json_array_get(warnings, i));

        if (text != NULL)
            say_warning("token %s: %s", field_text(token, "name"), text);
    }
}

static json_t *describe_wish(const struct ctl *ctl)
{
    const struct args *args = &ctl->args;
    json_t *rules = field_make_rules(args->operands + 1);

    return json_pack("{s:o,s:s*,s:s*,s:s*,s:b,s:o*}", "rules", rules, "ttl",
                     args->text[FLAG_TOKEN_TTL], "expires", args->text[FLAG_EXPIRES], "certificate",
                     args->text[FLAG_CERTIFICATE], "keep_secret", args->has[FLAG_KEEP_SECRET],
                     "max_writes", ctl_max_writes(ctl));
}

static int confirm_replacement(struct ctl *ctl, struct call *call)
{
    if (ctl->args.has[FLAG_YES] || ctl->args.has[FLAG_KEEP_SECRET] ||
        client_try(&ctl->client, call) == CTL_NOT_FOUND)
        return CTL_OK;
    if (call->verdict.exit != CTL_OK)
        return call_report(call);
    return target_confirm(ctl, "The token %s exists. This replaces it, and revokes its secret.",
                          ctl->args.operands[0]);
}

static void show_created(struct ctl *ctl, const json_t *token)
{
    bool has_secret = field_exists(token, "token"), expires = field_exists(token, "expires");

    target_show(ctl);
    say_warnings(token);
    if (ctl->output == OUTPUT_JSON) {
        print_json(token);
        return;
    }
    if (has_secret)
        print_line(slice_of(field_text(token, "token")));
    if (ctl->output == OUTPUT_TABLE)
        say("The token %s %s%s.%s", field_text(token, "name"),
            expires ? "expires at " : "never expires", field_text(token, "expires"),
            has_secret ? " Its secret is not shown again." : "");
    if (ctl->output == OUTPUT_TABLE && field_exists(token, "max_writes"))
        say("Its limit of writes is %.0f a second on each node.",
            field_number(token, "max_writes"));
}

int run_token_create(struct ctl *ctl)
{
    struct call call = {0};
    int exit = ctl_check_name(ctl, "name");

    client_keep_cluster(&ctl->client);
    call_path(&call, "/access/tokens/", ctl_operand(ctl, 0));
    if (exit == CTL_OK)
        exit = ctl_check_exclusive(ctl, FLAG_TOKEN_TTL, FLAG_EXPIRES);
    if (exit == CTL_OK)
        exit = confirm_replacement(ctl, &call);
    call.method = "PUT";
    call.repeat = REPEAT_NEVER;
    if (exit == CTL_OK)
        exit = ctl_send_json(ctl, &call, describe_wish(ctl));
    if (exit == CTL_OK)
        show_created(ctl, call.json);
    call_fini(&call);
    return exit;
}

static void add_token(struct grid *grid, const json_t *token)
{
    const json_t *rules = json_object_get(token, "rules");
    struct buf text = {0};

    for (size_t i = 0; i < json_array_size(rules); i++) {
        const json_t *rule = json_array_get(rules, i);

        buf_addf(&text, "%s%s", i == 0 ? "" : "; ",
                 json_is_string(rule) ? json_string_value(rule) : field_text(rule, "literal"));
    }
    grid_add_text(grid, field_text(token, "name"));
    grid_add_text(grid, field_exists(token, "expires") ? field_text(token, "expires") : "never");
    grid_add_text(grid, field_text(token, "certificate"));
    if (!grid->is_raw) {
        writers_add_limit(grid, token);
        grid_add_text(grid, field_text(token, "maker"));
    }
    grid_add_text(grid, buf_to_text(&text));
    buf_fini(&text);
    say_warnings(token);
}

int run_token_list(struct ctl *ctl)
{
    static const char *const titles[] = {"NAME",  "EXPIRES", "CERTIFICATE", ">LIMIT",
                                         "MAKER", "RULES",   NULL};
    /* Scripts rely on the positions of the raw columns. */
    static const char *const raw_titles[] = {"NAME", "EXPIRES", "CERTIFICATE", "RULES", NULL};
    struct call call = {0};
    const json_t *tokens;
    int exit;

    call_path(&call, "/access/tokens", slice_of(""));
    exit = client_do(&ctl->client, &call);
    tokens = json_object_get(call.json, "tokens");
    if (exit == CTL_OK && ctl->output == OUTPUT_JSON) {
        print_json(tokens != NULL ? tokens : json_null());
    } else if (exit == CTL_OK) {
        grid_print(ctl->output == OUTPUT_RAW ? raw_titles : titles, ctl->output == OUTPUT_RAW,
                   tokens, add_token);
    }
    call_fini(&call);
    return exit;
}

int run_token_revoke(struct ctl *ctl)
{
    struct call call = {.method = "DELETE", .repeat = REPEAT_NEVER};
    const char *name = ctl->args.operands[0];
    int exit = ctl_check_name(ctl, "name");

    call_path(&call, "/access/tokens/", slice_of(name));
    if (exit == CTL_OK)
        exit = target_confirm(
            ctl, "This revokes the token %s. Its clients are refused within a second.", name);
    if (exit == CTL_OK)
        exit = client_do(&ctl->client, &call);
    if (exit == CTL_OK)
        target_show(ctl);
    if (exit == CTL_OK && ctl->output == OUTPUT_JSON)
        ctl_print_new(json_pack("{s:s}", "name", name));
    else if (exit == CTL_OK)
        say("Revoked the token %s.", name);
    call_fini(&call);
    return exit;
}
