/* members and leader. */
#include <inttypes.h>

#include "cli/commands/commands.h"
#include "cli/ctl/target.h"

static void print_members(const struct ctl *ctl, const json_t *answer)
{
    static const char *const titles[] = {"NODE", "ROLE", "STATE",   ">LAG",
                                         "PEER", "HTTP", "VERSION", NULL};
    const json_t *members = json_object_get(answer, "members");
    json_t *sorted;
    struct grid grid;

    if (ctl->output == OUTPUT_JSON) {
        print_json(answer);
        return;
    }
    if (json_array_size(members) == 0)
        return;
    sorted = json_array();
    for (size_t i = 0; i < json_array_size(members); i++)
        field_insert_named(sorted, json_incref(json_array_get(members, i)));
    grid_init(&grid, titles, ctl->output == OUTPUT_RAW);
    for (size_t i = 0; i < json_array_size(members); i++) {
        const json_t *member = json_array_get(sorted, i);

        grid_add_text(&grid, field_text(member, "name"));
        grid_add_text(&grid, field_text(member, "role"));
        grid_add_text(&grid, field_text(member, "state"));
        grid_color(&grid, field_is(member, "state", "ok") ? COLOR_GREEN : COLOR_YELLOW);
        grid_add(&grid, "%" PRIu64, field_u64(member, "lag"));
        grid_add_text(&grid, field_text(member, "peer"));
        grid_add_text(&grid, field_text(member, "http"));
        grid_add_text(&grid, field_text(member, "version"));
    }
    grid_finish(&grid);
    json_decref(sorted);
}

static void print_leader(const struct ctl *ctl, const json_t *answer)
{
    if (ctl->output == OUTPUT_JSON)
        ctl_print_new(json_pack("{s:O?}", "leader", json_object_get(answer, "leader")));
    else
        print_line(slice_of(field_text(answer, "leader")));
}

static int show(struct ctl *ctl, const char *path,
                void (*print)(const struct ctl *, const json_t *))
{
    struct call call = {0};
    int exit;

    call_path(&call, path, slice_of(""));
    exit = client_do(&ctl->client, &call);
    if (exit == CTL_OK)
        print(ctl, call.json);
    call_fini(&call);
    return exit;
}

int run_members_list(struct ctl *ctl)
{
    return show(ctl, "/cluster/members", print_members);
}

int run_leader(struct ctl *ctl)
{
    return show(ctl, "/cluster", print_leader);
}

/* Sends the call and frees it.  It takes the body, which is json_null() if there is none. */
/* These requests are never repeated, and on slow disks the node needs many syncs for them. */
static void allow_for_slow_disks(const struct ctl *ctl, struct call *call)
{
    if (!ctl->args.has[FLAG_TIMEOUT])
        call->wait_us = 2 * ctl->args.number[FLAG_TIMEOUT];
}

static int change(struct ctl *ctl, struct call *call, json_t *body)
{
    int exit;

    if (ctl->args.has[FLAG_FORCE])
        call_query(call, "force", slice_of("yes"));
    allow_for_slow_disks(ctl, call);
    client_keep_cluster(&ctl->client);
    exit = json_is_null(body) ? client_do(&ctl->client, call) : ctl_send_json(ctl, call, body);
    if (exit == CTL_OK) {
        target_show(ctl);
        print_members(ctl, call->json);
    } else if (exit == CTL_NOT_FOUND || exit == CTL_UNKNOWN ||
               call_failed_with(call, "not_possible")) {
        say("\"dkvctl members\" shows the members, and who asks to join.");
    }
    call_fini(call);
    return exit;
}

static const char *risk_of(const struct ctl *ctl)
{
    return ctl->args.has[FLAG_FORCE] ? " With --force, the cluster stops if no quorum remains."
                                     : "";
}

int run_members_add(struct ctl *ctl)
{
    struct call call = {.method = "POST", .repeat = REPEAT_NEVER};

    call_path(&call, "/cluster/members", slice_of(""));
    return change(ctl, &call,
                  json_pack("{s:s,s:s*,s:s*}", "name", ctl->args.operands[0], "peer",
                            ctl->args.text[FLAG_PEER], "role",
                            ctl->args.has[FLAG_LEARNER] ? "learner" : NULL));
}

/* A node that is removed exits, and its answer may be lost. */
static void avoid_member(struct ctl *ctl, const char *name)
{
    struct call call = {0};

    call_path(&call, "/node", slice_of(""));
    if (ctl->client.count > 1 && client_try(&ctl->client, &call) == CTL_OK &&
        field_is(call.json, "name", name))
        client_rotate(&ctl->client);
    call_fini(&call);
}

int run_members_remove(struct ctl *ctl)
{
    struct call call = {.method = "DELETE", .repeat = REPEAT_NEVER};
    const char *name = ctl->args.operands[0];
    int exit = ctl_check_name(ctl, "name");

    if (exit == CTL_OK)
        exit = target_confirm(ctl,
                              "This removes %s from the cluster. It exits, and can only join again "
                              "without its data.%s",
                              name, risk_of(ctl));
    if (exit != CTL_OK)
        return exit;
    avoid_member(ctl, name);
    call_path(&call, "/cluster/members/", slice_of(name));
    return change(ctl, &call, json_null());
}

static int change_role(struct ctl *ctl, const char *action)
{
    struct call call = {.method = "POST", .repeat = REPEAT_NEVER};
    int exit = ctl_check_name(ctl, "name");

    if (exit != CTL_OK)
        return exit;
    call_path(&call, "/cluster/members/", ctl_operand(ctl, 0));
    buf_add_text(&call.target, action);
    return change(ctl, &call, json_null());
}

int run_members_promote(struct ctl *ctl)
{
    return change_role(ctl, "/promote");
}

int run_members_demote(struct ctl *ctl)
{
    return change_role(ctl, "/demote");
}

int run_members_replace(struct ctl *ctl)
{
    struct call call = {.method = "POST", .repeat = REPEAT_NEVER};
    const char *old = ctl->args.operands[0], *new = ctl->args.operands[1];
    int exit =
        target_confirm(ctl,
                       "This removes %s from the cluster, and gives its place to the node that "
                       "asks to join as %s.%s",
                       old, new != NULL ? new : old, risk_of(ctl));

    if (exit != CTL_OK)
        return exit;
    avoid_member(ctl, old);
    call_path(&call, "/cluster/replace", slice_of(""));
    return change(ctl, &call, json_pack("{s:s,s:s*}", "old", old, "new", new));
}

int run_leader_transfer(struct ctl *ctl)
{
    struct call call = {.method = "POST", .repeat = REPEAT_NEVER};
    const char *name = ctl->args.operands[0];
    int exit;

    call_path(&call, "/cluster/leader", slice_of(""));
    allow_for_slow_disks(ctl, &call);
    client_keep_cluster(&ctl->client);
    exit = name == NULL ? client_do(&ctl->client, &call)
                        : ctl_send_json(ctl, &call, json_pack("{s:s}", "name", name));
    if (exit == CTL_OK) {
        target_show(ctl);
        print_leader(ctl, call.json);
    }
    call_fini(&call);
    return exit;
}
