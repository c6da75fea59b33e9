#include "cli/ctl/ctl.h"

#include <stdlib.h>
#include <string.h>

struct dkv_slice ctl_operand(const struct ctl *ctl, size_t index)
{
    return slice_of(index < ctl->args.count ? ctl->args.operands[index] : "");
}

int ctl_check_name(const struct ctl *ctl, const char *what)
{
    return ctl_operand(ctl, 0).len > 0 ? CTL_OK : say_error(CTL_USAGE, "the %s is empty", what);
}

int ctl_check_exclusive(const struct ctl *ctl, int one, int other)
{
    if (!ctl->args.has[one] || !ctl->args.has[other])
        return CTL_OK;
    return say_error(CTL_USAGE, "--%s and --%s exclude each other", flags[one].name,
                     flags[other].name);
}

void ctl_add_consistency(const struct ctl *ctl, struct call *call)
{
    if (ctl->args.has[FLAG_STALE])
        call_query(call, "consistency", slice_of("stale"));
    if (ctl->args.has[FLAG_REVISION])
        call_query_number(call, "revision", ctl->args.number[FLAG_REVISION], "");
}

static bool has_bound(const struct ctl *ctl, int flag)
{
    return ctl->args.has[flag] && ctl->args.text[flag][0] != '\0';
}

static int check_bound(const struct ctl *ctl, int flag)
{
    const char *prefix = ctl_operand(ctl, 0).data, *bound = ctl->args.text[flag];

    if (!has_bound(ctl, flag) || slice_begins_with(slice_of(bound), prefix))
        return CTL_OK;
    return say_error(
        CTL_USAGE, "--%s \"%s\" lies outside the prefix; a bound is a whole key, such as \"%s%s\"",
        flags[flag].name, bound, prefix, bound);
}

int ctl_check_range(const struct ctl *ctl)
{
    if (check_bound(ctl, FLAG_FROM) != CTL_OK || check_bound(ctl, FLAG_TO) != CTL_OK)
        return CTL_USAGE;
    if (!has_bound(ctl, FLAG_FROM) || !has_bound(ctl, FLAG_TO) ||
        strcmp(ctl->args.text[FLAG_FROM], ctl->args.text[FLAG_TO]) <= 0)
        return CTL_OK;
    return say_error(CTL_USAGE, "--from is above --to; it is the lower bound in either order");
}

/* An unset variable in a script must not widen the range, even with --yes. */
int ctl_check_changed_range(const struct ctl *ctl, const char *verb)
{
    const struct args *args = &ctl->args;
    int bound = args->has[FLAG_FROM] && !has_bound(ctl, FLAG_FROM) ? FLAG_FROM : FLAG_TO;

    if (args->has[bound] && !has_bound(ctl, bound))
        return say_error(CTL_USAGE, "--%s is empty; to %s without this bound, leave it out",
                         flags[bound].name, verb);
    if (ctl_operand(ctl, 0).len == 0 && !args->has[FLAG_ALL] &&
        !(args->has[FLAG_FROM] && args->has[FLAG_TO]))
        return say_error(CTL_USAGE, "the prefix is empty; add --all to %s every key%s", verb,
                         args->has[FLAG_FROM] || args->has[FLAG_TO] ? " on that side of the bound"
                                                                    : "");
    return ctl_check_range(ctl);
}

void ctl_add_range(const struct ctl *ctl, struct call *call)
{
    if (has_bound(ctl, FLAG_FROM))
        call_query(call, "from", slice_of(ctl->args.text[FLAG_FROM]));
    if (has_bound(ctl, FLAG_TO))
        call_query(call, "to", slice_of(ctl->args.text[FLAG_TO]));
    if (ctl->args.has[FLAG_REVERSE])
        call_query_number(call, "reverse", 1, "");
    call->needs_ordered_scan =
        has_bound(ctl, FLAG_FROM) || has_bound(ctl, FLAG_TO) || ctl->args.has[FLAG_REVERSE];
}

int ctl_count_keys(struct ctl *ctl, struct dkv_slice prefix, uint64_t *count_out)
{
    struct call call = {0};
    int exit;

    call_path(&call, "/kv/?count=1", slice_of(""));
    call_query(&call, "prefix", prefix);
    ctl_add_range(ctl, &call);
    ctl_add_consistency(ctl, &call);
    exit = client_do(&ctl->client, &call);
    *count_out = field_u64(call.json, "count");
    call_fini(&call);
    return exit;
}

int ctl_send_json(struct ctl *ctl, struct call *call, json_t *body)
{
    char *text = body == NULL ? NULL : json_dumps(body, JSON_COMPACT);
    int exit;

    json_decref(body);
    if (text == NULL)
        return say_error(CTL_USAGE, "an operand is not UTF-8");
    call->body = slice_of(text);
    exit = client_do(&ctl->client, call);
    call->body = (struct dkv_slice){0};
    free(text);
    return exit;
}

json_t *ctl_max_writes(const struct ctl *ctl)
{
    if (!ctl->args.has[FLAG_MAX_WRITES])
        return NULL;
    return json_integer((json_int_t)ctl->args.number[FLAG_MAX_WRITES]);
}

void ctl_print_new(json_t *json)
{
    print_json(json);
    json_decref(json);
}
