/* `dkvctl bundle add`, `replace`, `move`, `renew` and `revoke`. */
#include <string.h>
#include <unistd.h>

#include "cli/ctl/target.h"
#include "cli/init/exposed.h"
#include "cli/init/revocation.h"
#include "setup/bundle.h"

typedef void print_next_fn(const struct directory *d, const char *name);

static int finish(const struct ctl *ctl, struct directory *d, print_next_fn *print_next,
                  const char *name)
{
    int exit = directory_publish(d);

    if (exit == CTL_OK)
        directory_warn_of_hosts(d);
    if (exit == CTL_OK && ctl->output == OUTPUT_JSON)
        print_json(d->topology);
    else if (exit == CTL_OK)
        print_next(d, name);
    return exit;
}

/* The pods of the StatefulSet join by themselves. */
static void print_admission(const struct directory *d, const char *command, const char *name)
{
    if (topology_is_for(d->topology, "kubernetes"))
        return;
    printf("Once %s runs, let it in:\n", name);
    directory_print_command(d, command, WORDS(name));
}

static void print_added(const struct directory *d, const char *name)
{
    printf("Made the files of %s. Install them:\n", name);
    directory_print_install(d, name, topology_is_for(d->topology, "kubernetes"));
    print_admission(d, "members add", name);
}

/* The old certificate would also pass as current if an alias was only removed. */
static int update_aliases(struct directory *d, json_t *known, json_t *node)
{
    if (!field_exists(node, "aliases") || field_is(known, "aliases", field_text(node, "aliases"))) {
        say_warning("%s is a node already, and stays as it is", field_text(node, "name"));
        return CTL_OK;
    }
    json_object_update(known, node);
    return directory_issue(d, known);
}

static int add(struct ctl *ctl, struct directory *d)
{
    json_t *node = topology_parse_node(d->topology, ctl->args.operands[0], &d->err);
    const char *name = field_text(node, "name");
    json_t *known = topology_find(d->topology, "nodes", name);
    int exit = CTL_OK;

    if (node == NULL || (known == NULL && topology_add_node(d->topology, node, &d->err) != DKV_OK))
        exit = say_error(CTL_USAGE, "%s", d->err.text);
    else if (known != NULL && !field_is(known, "host", field_text(node, "host")))
        exit = say_error(CTL_FAILED,
                         "there is a node %s at %s; \"dkvctl bundle replace\" gives its name to "
                         "an empty machine, and \"dkvctl bundle move\" keeps its data",
                         name, field_text(known, "host"));
    else if (known != NULL)
        exit = update_aliases(d, known, node);
    if (exit == CTL_OK)
        exit = finish(ctl, d, print_added, name);
    json_decref(node);
    return exit;
}

static int check_removable(const struct directory *d, const char *name)
{
    if (topology_find(d->topology, "nodes", name) == NULL)
        return say_error(CTL_NOT_FOUND, "%s has no node %s", d->path.text, name);
    if (topology_node_count(d->topology) == 1)
        return say_error(CTL_FAILED,
                         "%s is the only node; if it is lost, set it up with its bundle again, and "
                         "restore a backup",
                         name);
    return CTL_OK;
}

static void print_refused(const struct ctl *ctl, const char *name)
{
    if (ctl->output != OUTPUT_JSON)
        printf("Revoked the certificates of %s. The cluster refuses them.\n", name);
}

static int check_quorum(const struct ctl *ctl, const struct remote *remote, const char *name)
{
    return ctl->args.has[FLAG_FORCE] ? CTL_OK : revocation_check_quorum(remote, name);
}

static void print_replaced(const struct directory *d, const char *name, bool needs_setup)
{
    printf("Made new files for %s. Install the files on all nodes%s:\n", name,
           needs_setup ? ", which carries the revocation too" : "");
    if (topology_is_for(d->topology, "compose"))
        directory_print_install(d, name, false);
    directory_print_install(d, NULL, true);
    print_admission(d, "members replace", name);
}

/* The old machine has the root token.  The files come first, so that they can carry the revocation
 * if the cluster does not take it. */
static int replace_in(struct ctl *ctl, struct directory *d, struct remote *remote, const char *name)
{
    bool is_new[SECRET_KINDS];
    int exit = check_quorum(ctl, remote, name);

    if (exit == CTL_OK)
        exit = revocation_record(d, remote, name);
    if (exit == CTL_OK)
        exit = directory_rotate(d, LINEAGE_TOKEN, is_new);
    if (exit != CTL_OK)
        return exit;
    directory_warn_of_hosts(d);
    exit = revocation_deliver(d, remote, name);
    if (exit == CTL_OK)
        print_refused(ctl, name);
    if (ctl->output == OUTPUT_JSON) {
        print_json(d->topology);
    } else {
        directory_print_rotated(d, is_new);
        print_replaced(d, name, exit == CTL_UNREACHABLE);
    }
    /* A replacement goes on with --setup in any case, and a script must not stop before it. */
    return exit == CTL_UNREACHABLE ? CTL_OK : exit;
}

static int replace_node(struct ctl *ctl, struct directory *d, const char *name, json_t *moved)
{
    struct remote remote;
    int exit = check_removable(d, name);

    if (exit != CTL_OK)
        return exit;
    if (moved != NULL) {
        topology_remove(d->topology, "nodes", name);
        if (topology_add_node(d->topology, moved, &d->err) != DKV_OK)
            return say_error(CTL_USAGE, "%s", d->err.text);
    }
    topology_end_bootstrap(d->topology);
    exit = remote_open(&remote, ctl, d, name);
    if (exit == CTL_OK) {
        remote_survey(&remote);
        exit = replace_in(ctl, d, &remote, name);
    }
    remote_close(&remote);
    return exit;
}

static int replace(struct ctl *ctl, struct directory *d)
{
    const char *operand = ctl->args.operands[0];
    json_t *moved;
    int exit;

    if (strchr(operand, '=') == NULL)
        return replace_node(ctl, d, operand, NULL);
    moved = topology_parse_node(d->topology, operand, &d->err);
    if (moved == NULL)
        return say_error(CTL_USAGE, "%s", d->err.text);
    exit = replace_node(ctl, d, field_text(moved, "name"), moved);
    json_decref(moved);
    return exit;
}

static void print_moved(const struct directory *d, const char *name)
{
    struct buf address = {0};

    printf("Made the files for the new address of %s. Stop %s. If it moves to another machine:\n"
           "  1. Disable dkvd on the old machine, and stop it on the new one.\n"
           "  2. Replace " BUNDLE_CONF_DIR " and " BUNDLE_DATA_DIR
           " on the new one with those of %s. Keep their owners.\n"
           "Then install the files on all nodes:\n",
           name, name, name);
    directory_print_install(d, NULL, true);
    /* One of two nodes cannot commit the new address, and a reload leaves cluster.peers as it was. */
    if (topology_node_count(d->topology) == 2)
        printf("Restart the other node too; until then there is no leader.\n");
    printf("Once %s runs, record its address:\n", name);
    topology_add_address(&address, topology_find(d->topology, "nodes", name), "peer");
    directory_print_command(d, "members add", WORDS(name, "--peer", buf_to_text(&address)));
    buf_fini(&address);
    if (json_array_size(json_object_get(d->topology, "clients")) > 0)
        printf("Give the clients the new address.\n");
}

static int move_node(struct ctl *ctl, struct directory *d, json_t *moved)
{
    const char *name = field_text(moved, "name");
    json_t *known = topology_find(d->topology, "nodes", name);

    if (known == NULL)
        return say_error(CTL_NOT_FOUND, "%s has no node %s", d->path.text, name);
    if (field_is(known, "host", field_text(moved, "host")))
        say_warning("the directory already has %s at %s", name, field_text(known, "host"));
    /* With other addresses, empty nodes would bootstrap a second cluster beside the first. */
    if (topology_node_count(d->topology) > 1)
        topology_end_bootstrap(d->topology);
    if (field_exists(known, "aliases") && !field_exists(moved, "aliases"))
        json_object_set(moved, "aliases", json_object_get(known, "aliases"));
    if (field_is_true(known, "bootstrap"))
        json_object_set_new(moved, "bootstrap", json_true());
    topology_remove(d->topology, "nodes", name);
    if (topology_add_node(d->topology, moved, &d->err) != DKV_OK)
        return say_error(CTL_USAGE, "%s", d->err.text);
    return finish(ctl, d, print_moved, name);
}

static int move(struct ctl *ctl, struct directory *d)
{
    json_t *moved;
    int exit;

    if (!topology_is_for(d->topology, "machines"))
        return say_error(CTL_USAGE, "containers are reached by their names, and need no move");
    moved = topology_parse_node(d->topology, ctl->args.operands[0], &d->err);
    if (moved == NULL)
        return say_error(CTL_USAGE, "%s", d->err.text);
    exit = move_node(ctl, d, moved);
    json_decref(moved);
    return exit;
}

static void print_renewal(const struct directory *d, const char *cluster, bool needs_restart)
{
    struct ca_holder first;

    ca_find(&d->ca, field_text(topology_node(d->topology, 0), "name"), &first);
    printf("Renewed the certificates of %s until %s. Install them%s:\n", cluster,
           x509_last_day(first.pair.certificate).text, needs_restart ? "" : "; no node restarts");
    ca_holder_fini(&first);
    directory_print_install(d, NULL, true);
    if (needs_restart)
        printf("Then restart the nodes one at a time; until then the new settings of the archive "
               "are not used.\n");
    if (json_array_size(json_object_get(d->topology, "clients")) > 0)
        printf("Give the clients their new files from %s.\n",
               path_for_shell(directory_path(d, "clients").text).text);
}

static void print_renewed(const struct directory *d, const char *cluster)
{
    print_renewal(d, cluster, false);
}

static void print_renewed_for_restart(const struct directory *d, const char *cluster)
{
    print_renewal(d, cluster, true);
}

/* Nodes read changed credentials again, but the first ones come with a setting.  On Kubernetes the
 * settings are the chart's. */
static bool sets_archive(const struct directory *d, const struct args *args)
{
    bool had_credentials = field_is_true(json_object_get(d->topology, "archive"), "credentials");

    return !topology_is_for(d->topology, "kubernetes") &&
           (args->has[FLAG_ARCHIVE] || args->has[FLAG_ARCHIVE_ENDPOINT] ||
            args->has[FLAG_ARCHIVE_REGION] ||
            (args->has[FLAG_ARCHIVE_CREDENTIALS] && !had_credentials));
}

static int check_renewable(const struct directory *d)
{
    const X509 *root = d->ca.roots[0].certificate;
    struct ca_holder first;
    bool can_extend;

    if (topology_rotation(d->topology) != ROTATION_NONE)
        return say_error(CTL_CONDITION,
                         "the CA is being rotated, which renews all certificates; "
                         "go on with \"%s\"",
                         directory_bundle_command(d, "bundle rotate-ca").text);
    ca_find(&d->ca, field_text(topology_node(d->topology, 0), "name"), &first);
    can_extend =
        first.pair.certificate == NULL || x509_expires_before(first.pair.certificate, root);
    ca_holder_fini(&first);
    if (can_extend || x509_lasts(root, DIRECTORY_CA_WARNING_DAYS))
        return CTL_OK;
    return say_error(CTL_CONDITION,
                     "a renewal gains no time, because the CA is valid only until %s; run \"dkvctl "
                     "bundle rotate-ca\"",
                     x509_last_day(root).text);
}

static int renew(struct ctl *ctl, struct directory *d)
{
    bool needs_restart = sets_archive(d, &ctl->args);
    int exit = check_renewable(d);

    if (exit != CTL_OK)
        return exit;
    if (directory_set_namespace(d, &ctl->args) != DKV_OK)
        return say_error(CTL_USAGE, "%s", d->err.text);
    if (ctl->args.has[FLAG_DAYS])
        json_object_set_new(d->topology, "days",
                            json_integer((json_int_t)ctl->args.number[FLAG_DAYS]));
    exit = directory_set_archive(d, &ctl->args);
    if (exit == CTL_OK)
        exit = directory_issue_all(d, true);
    if (exit == CTL_OK)
        exit = directory_report(d, ca_renew_list(&d->ca, &d->err));
    if (exit == CTL_OK)
        exit = finish(ctl, d, needs_restart ? print_renewed_for_restart : print_renewed,
                      field_text(d->topology, "cluster"));
    if (exit == CTL_OK && needs_restart && ctl->output == OUTPUT_JSON)
        say_warning("a node uses new settings of the archive only after a restart");
    return exit;
}

static void print_revoked(const struct directory *d, const struct remote *remote, const char *name,
                          bool needs_setup)
{
    if (needs_setup) {
        puts("Repeat this command, or carry the revocation to the nodes in their files:");
        directory_print_install(d, NULL, true);
    }
    if (field_find_named(remote->members, name) != NULL) {
        printf("%s is still a member. Remove it:\n", name);
        directory_print_command(d, "members remove", WORDS(name));
    }
}

/* A full disk here must not keep a leaked key valid there. */
static void revoke_without_files(const struct directory *d, struct remote *remote, const char *name)
{
    if (revocation_deliver(d, remote, name) == CTL_OK)
        say("The cluster refuses the certificates of %s, but the files in %s are not up to date.",
            name, d->path.text);
}

/* The nodes confirm the revocation with the directory's token, so they have no older one. */
static int revoke_in(struct ctl *ctl, struct directory *d, struct remote *remote, const char *name,
                     bool is_exposed)
{
    int exit = revocation_record(d, remote, name), remaining;

    if (exit == CTL_OK && is_exposed)
        exit = exposed_record(d, name);
    if (exit == CTL_OK)
        exit = directory_publish(d);
    if (exit != CTL_OK) {
        revoke_without_files(d, remote, name);
        return exit;
    }
    (void)unlink(path_format("%s/%s.bundle", d->path.text, name).text);
    directory_warn_of_hosts(d);
    exit = revocation_deliver(d, remote, name);
    if (exit == CTL_OK)
        print_refused(ctl, name);
    if (ctl->output == OUTPUT_JSON)
        print_json(d->topology);
    else
        print_revoked(d, remote, name, exit == CTL_UNREACHABLE);
    remaining = exposed_check(d, name);
    if (exit == CTL_OK && remaining == CTL_OK)
        return exposed_check_tokens(ctl, d, name);
    return exit == CTL_OK ? remaining : exit;
}

/* The topology no longer has the name when the command is repeated. */
static int revoke_known(struct ctl *ctl, struct directory *d, struct remote *remote,
                        const char *name)
{
    bool is_node = topology_find(d->topology, "nodes", name) != NULL;
    int exit;

    remote_survey(remote);
    if (!is_node &&
        (topology_check_name(name, NULL) != DKV_OK || !revocation_has_target(d, remote, name)))
        return say_error(CTL_NOT_FOUND, "%s has no node or client %s", d->path.text, name);
    exit = target_confirm(ctl, "This revokes all certificates of %s.", name);
    if (exit == CTL_OK)
        exit = check_quorum(ctl, remote, name);
    if (exit != CTL_OK)
        return exit;
    topology_remove(d->topology, is_node ? "nodes" : "clients", name);
    if (is_node)
        topology_end_bootstrap(d->topology);
    /* An older dkvctl, or a newer copy of the directory, has left no record of the node. */
    return revoke_in(ctl, d, remote, name,
                     is_node ||
                         (!exposed_is_recorded(d, name) && revocation_was_node(d, remote, name)));
}

static int revoke_name(struct ctl *ctl, struct directory *d)
{
    const char *name = ctl->args.operands[0];
    int exit =
        topology_find(d->topology, "nodes", name) != NULL ? check_removable(d, name) : CTL_OK;
    struct remote remote;

    if (exit != CTL_OK)
        return exit;
    exit = remote_open(&remote, ctl, d, name);
    if (exit == CTL_OK)
        exit = revoke_known(ctl, d, &remote, name);
    remote_close(&remote);
    return exit;
}

int run_bundle_add(struct ctl *ctl)
{
    return directory_run(ctl, add);
}

int run_bundle_replace(struct ctl *ctl)
{
    return directory_run(ctl, replace);
}

int run_bundle_move(struct ctl *ctl)
{
    return directory_run(ctl, move);
}

int run_bundle_renew(struct ctl *ctl)
{
    return directory_run(ctl, renew);
}

int run_bundle_revoke(struct ctl *ctl)
{
    return directory_run_keyless(ctl, revoke_name);
}
