/* snapshot to-etcd. */
#include <inttypes.h>
#include <string.h>

#include "cli/commands/commands.h"
#include "cli/etcd/load.h"
#include "cli/files/stream.h"
#include "cli/term/escape.h"

static void warn_of_names(const char *what, const json_t *names)
{
    struct buf list = {0};

    for (size_t i = 0; i < json_array_size(names); i++) {
        buf_add_text(&list, "\n  ");
        escape_line(&list, slice_of(json_string_value(json_array_get(names, i))));
    }
    if (list.len > 0)
        say_warning("%s:%s", what, buf_to_text(&list));
    buf_fini(&list);
}

static void warn_of_losses(const struct load_result *result)
{
    if (result->expired_keys > 0)
        say_warning("leases have ended meanwhile, and taken %" PRIu64 " key%s with them",
                    result->expired_keys, human_plural(result->expired_keys));
    warn_of_names("these users need a new password (etcdctl user passwd NAME)",
                  result->auth.need_password);
    warn_of_names("etcd has no tokens, so these are not copied", result->auth.tokens);
    if (result->auth.must_enable)
        say_warning(
            "etcd lets everyone in until you set the passwords and run \"etcdctl auth enable\"");
}

static void show(const struct ctl *ctl, const struct load_result *result)
{
    if (ctl->output == OUTPUT_JSON)
        ctl_print_new(json_pack(
            "{sI sI sI sb sI sI sO}", "keys", (json_int_t)result->keys, "leases",
            (json_int_t)result->leases, "revision", (json_int_t)result->revision, "revisions_rise",
            load_revisions_rise(result), "users", (json_int_t)result->auth.users, "roles",
            (json_int_t)result->auth.roles, "need_password", result->auth.need_password));
    else if (ctl->output == OUTPUT_RAW)
        printf("%" PRId64 "\n", result->revision);
    else
        say("Wrote %" PRIu64 " key%s and %" PRIu64 " lease%s; etcd is at revision %" PRId64 ".\n"
            "Keys have new revisions and versions, and no history. Leases begin their TTL again.",
            result->keys, human_plural(result->keys), result->leases, human_plural(result->leases),
            result->revision);
    if (ctl->output == OUTPUT_TABLE && result->auth.users + result->auth.roles > 0)
        say("Wrote %" PRIu64 " user%s and %" PRIu64 " role%s.", result->auth.users,
            human_plural(result->auth.users), result->auth.roles, human_plural(result->auth.roles));
    warn_of_losses(result);
}

int run_snapshot_to_etcd(struct ctl *ctl)
{
    const char *path = ctl->args.operands[0];
    struct gateway gateway = {0};
    struct load_result result = {0};
    FILE *file;
    int exit;

    if (strstr(path, "://") != NULL)
        return say_error(CTL_USAGE, "the backup's file comes first, and then etcd's URL");
    file = input_open(path);
    if (file == NULL)
        return CTL_FAILED;
    exit = gateway_open(&gateway, &ctl->args, ctl->args.operands[1]);
    if (exit == CTL_OK)
        exit = load_etcd(&gateway, file, path, &result);
    if (exit == CTL_OK)
        show(ctl, &result);
    json_decref(result.auth.need_password);
    json_decref(result.auth.tokens);
    gateway_close(&gateway);
    input_close(file);
    return exit;
}
