/* snapshot to-etcd. */
#include <inttypes.h>
#include <string.h>

#include "cli/commands/commands.h"
#include "cli/etcd/load.h"

static bool do_revisions_rise(const struct load_result *result)
{
    return (uint64_t)result->first_revision >= result->backup.revision;
}

static void warn_of_losses(const struct load_result *result)
{
    if (result->expired_keys > 0)
        say_warning("leases have ended meanwhile, and taken %" PRIu64 " key%s with them",
                    result->expired_keys, human_plural(result->expired_keys));
    if (result->backup.has_tokens)
        say_warning("tokens, users and roles are not copied; create them with etcdctl");
    if (!do_revisions_rise(result))
        say_warning(
            "revisions have fallen: etcd began at %" PRId64 ", and the backup is at %" PRIu64
            ". If clients keep revisions or fencing tokens, as Kubernetes does, begin again "
            "with \"etcdutl snapshot restore --bump-revision\" (docs/back-to-etcd.md)",
            result->first_revision, result->backup.revision);
}

static void show(const struct ctl *ctl, const struct load_result *result)
{
    if (ctl->output == OUTPUT_JSON)
        ctl_print_new(json_pack(
            "{sI sI sI sb}", "keys", (json_int_t)result->keys, "leases", (json_int_t)result->leases,
            "revision", (json_int_t)result->revision, "revisions_rise", do_revisions_rise(result)));
    else if (ctl->output == OUTPUT_RAW)
        printf("%" PRId64 "\n", result->revision);
    else
        say("Wrote %" PRIu64 " key%s and %" PRIu64 " lease%s; etcd is at revision %" PRId64 ".\n"
            "Keys have new revisions and versions, and no history. Leases begin their TTL again.",
            result->keys, human_plural(result->keys), result->leases, human_plural(result->leases),
            result->revision);
    warn_of_losses(result);
}

int run_snapshot_to_etcd(struct ctl *ctl)
{
    const char *path = ctl->args.operands[0];
    struct gateway gateway = {0};
    struct load_result result;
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
    gateway_close(&gateway);
    input_close(file);
    return exit;
}
