/* `dkvctl bundle rotate-ca`: each call checks the present step on the cluster, and takes the next.
 * A step is recorded before its files are written, and each call first writes those of the recorded
 * step, so the command can be killed anywhere. */
#include <string.h>

#include "base/assert.h"
#include "base/clock.h"
#include "cli/certs/cross.h"
#include "cli/ctl/target.h"
#include "cli/init/rotation.h"

enum { POLL_US = 500000, SETTLE_US = 3000000, REPETITION_S = 86400 };

/* etcd's Go client reads its certificate for each connection, but its CAs only once. So a client's
 * new certificate does not show that it trusts the new CA. */
static void warn_of_restarts(const struct directory *d)
{
    const json_t *clients = json_object_get(d->topology, "clients");
    struct buf names = {0};

    for (size_t i = 0; i < json_array_size(clients); i++)
        buf_addf(&names, "%s, ", field_text(json_array_get(clients, i), "name"));
    say_warning("the old CA has no key or has expired, so it cannot sign the new one. Step 3 locks "
                "out programs that have not read the present %s, and most read it only at their "
                "start, as etcd's Go client does. Give it to these, and restart them: %sbrowsers, "
                "and all clients with a token or a password",
                directory_path(d, "ca/ca.pem").text, buf_to_text(&names));
    buf_fini(&names);
}

static void print_step(const struct ctl *ctl, const struct directory *d)
{
    struct path path = path_for_shell(d->path.text);
    enum topology_rotation step = topology_rotation(d->topology);

    if ((step == ROTATION_CLIENTS || step == ROTATION_NODES) && !cross_reaches_oldest(&d->ca))
        warn_of_restarts(d);
    if (ctl->output == OUTPUT_JSON) {
        print_json(d->topology);
        return;
    }
    switch (step) {
    case ROTATION_NONE:
        printf("The rotation is complete, and the new CA lasts until %s. Back up %s.\n"
               "Clients trust the old CA too until they read %s/ca/ca.pem again.\n",
               x509_last_day(d->ca.roots[0].certificate).text, path.text, path.text);
        return;
    case ROTATION_TRUST:
        puts("Step 1 of 4: let the nodes trust the new CA beside the old one:");
        break;
    case ROTATION_CLIENTS:
        printf(
            "Step 2 of 4: give each client all its files from %s/clients, and let it reconnect.\n"
            "Browsers, and clients with a token or a password, need %s/ca/ca.pem.\n",
            path.text, path.text);
        break;
    case ROTATION_NODES:
        puts("Step 3 of 4: give the nodes their certificates of the new CA:");
        break;
    case ROTATION_RETIRE:
        puts("Step 4 of 4: remove the old CA from the nodes:");
        break;
    }
    if (step != ROTATION_CLIENTS)
        directory_print_install(d, NULL, true);
    printf("Then run \"%s\" again.\n", directory_bundle_command(d, "bundle rotate-ca").text);
}

static bool lacks_new_ca(const struct directory *d)
{
    return topology_is_old_ca(d->topology, x509_key_id(d->ca.roots[0].certificate).text);
}

static int write_files(struct directory *d)
{
    struct ca_order order = directory_ca_order(d);
    int status = DKV_OK;

    if (lacks_new_ca(d))
        status = ca_add_root(&d->ca, &order, &d->err);
    if (status == DKV_OK)
        status = cross_sign_newest(&d->ca, &d->err);
    if (status == DKV_OK && topology_rotation(d->topology) == ROTATION_RETIRE)
        status = ca_drop_old_roots(&d->ca, &d->err);
    return status == DKV_OK ? directory_publish(d) : directory_report(d, status);
}

static int take_step(const struct ctl *ctl, struct directory *d, enum topology_rotation step)
{
    int exit;

    json_object_set_new(d->topology, "rotation", json_integer(step));
    if (step == ROTATION_NONE) {
        json_object_del(d->topology, "old_cas");
        json_object_set_new(d->topology, "rotated", json_integer(clock_wall_s()));
    }
    directory_stage_topology(d);
    exit = directory_report(d, file_set_commit(&d->files));
    if (exit == CTL_OK && step != ROTATION_NONE)
        exit = write_files(d);
    if (exit == CTL_OK)
        print_step(ctl, d);
    return exit;
}

static int begin(struct ctl *ctl, struct directory *d)
{
    bool has_key = d->ca.roots[0].key != NULL;
    uint64_t since_s = (uint64_t)clock_wall_s() - field_u64(d->topology, "rotated");
    json_t *old_cas;
    int exit;

    /* One call too many must not cost a second rotation. */
    if (has_key && since_s < REPETITION_S && !ctl->args.has[FLAG_UNCHECKED])
        return say_error(CTL_CONDITION,
                         "the rotation is complete; to begin another within a day, add --force");
    if (!has_key)
        say_warning("%s lacks the key of its CA, so the rotation begins without it", d->path.text);
    exit = target_confirm(ctl,
                          "This makes a new CA for %s. All nodes and clients will need new files.",
                          field_text(d->topology, "cluster"));
    if (exit != CTL_OK)
        return exit;
    old_cas = json_object();
    json_object_update(old_cas, json_object_get(d->topology, "old_cas"));
    for (size_t i = 0; i < d->ca.root_count; i++)
        json_object_set_new(old_cas, x509_key_id(d->ca.roots[i].certificate).text, json_true());
    json_object_set_new(d->topology, "old_cas", old_cas);
    return take_step(ctl, d, ROTATION_TRUST);
}

/* Nodes take some seconds to load their files, and to connect to each other with them. */
static void await_nodes(const struct directory *d, struct remote *remote, uint64_t wait_us,
                        struct buf *findings)
{
    uint64_t until_us = clock_now_us() + wait_us;

    for (;;) {
        buf_reset(findings);
        remote_survey(remote);
        rotation_check_nodes(d, remote->nodes, findings);
        if (remote->members == NULL)
            buf_add_text(findings, "no leader has listed the members\n");
        if (findings->len == 0 || clock_now_us() + POLL_US >= until_us)
            return;
        clock_sleep_us(POLL_US);
    }
}

/* A directory that was rebuilt or restored lacks clients. */
static void adopt_client(struct directory *d, const char *name)
{
    if (topology_check_name(name, NULL) == DKV_OK &&
        topology_find(d->topology, "clients", name) == NULL)
        field_insert_named(json_object_get(d->topology, "clients"),
                           json_pack("{s:s}", "name", name));
}

static void check_clients(struct directory *d, const json_t *nodes, struct buf *findings)
{
    json_t *clients = rotation_find_old_clients(d, nodes);

    FOR_EACH_JSON (client, clients) {
        if (topology_rotation(d->topology) == ROTATION_TRUST)
            adopt_client(d, field_text(client, "name"));
        else
            buf_addf(findings, "client %s: it still uses the old CA, last at %s\n",
                     field_text(client, "name"), field_text(client, "last_seen"));
    }
    json_decref(clients);
}

static int confirm_unseen_clients(struct ctl *ctl, const struct directory *d, const json_t *nodes)
{
    const json_t *clients = json_object_get(d->topology, "clients");

    for (size_t i = 0; i < json_array_size(clients); i++) {
        const char *name = field_text(json_array_get(clients, i), "name");

        if (!rotation_has_seen_client(nodes, name))
            say_warning("the client %s has not connected, so its files are unknown", name);
    }
    if (cross_reaches_oldest(&d->ca))
        return target_confirm(
            ctl, "The next steps lock out all who still have a certificate of the old CA.");
    return target_confirm(
        ctl,
        "The next step locks out all who have not restarted with the present %s. The "
        "cluster cannot check that.",
        directory_path(d, "ca/ca.pem").text);
}

static int check_step(struct ctl *ctl, struct directory *d, struct remote *remote)
{
    enum topology_rotation step = topology_rotation(d->topology);
    bool is_forced = ctl->args.has[FLAG_UNCHECKED];
    struct buf findings = {0};
    int exit = CTL_OK;

    await_nodes(d, remote, is_forced ? 0 : ctl->args.number[FLAG_TIMEOUT], &findings);
    if (step != ROTATION_RETIRE)
        check_clients(d, remote->nodes, &findings);
    /* When one process of a client has switched, the nodes need a moment to notice that another
     * is still connected with the old certificate. */
    if (step == ROTATION_CLIENTS && findings.len == 0) {
        clock_sleep_us(SETTLE_US);
        await_nodes(d, remote, 0, &findings);
        check_clients(d, remote->nodes, &findings);
    }
    for (char *rest = buf_to_text(&findings); *rest != '\0';)
        say_warning("%s", strsep(&rest, "\n"));
    if (findings.len > 0 && is_forced) {
        exit = target_confirm(ctl, "Going on can lock these out.");
    } else if (findings.len > 0) {
        exit = say_error(CTL_CONDITION, "step %d is not complete", (int)step);
        print_step(ctl, d);
    } else if (step == ROTATION_CLIENTS) {
        exit = confirm_unseen_clients(ctl, d, remote->nodes);
    }
    buf_fini(&findings);
    return exit;
}

static int advance(struct ctl *ctl, struct directory *d)
{
    enum topology_rotation step = topology_rotation(d->topology);
    struct remote remote;
    int exit = write_files(d);

    dkv_assert(step != ROTATION_NONE);
    if (exit != CTL_OK)
        return exit;
    exit = remote_open(&remote, ctl, d, NULL);
    if (exit == CTL_OK)
        exit = check_step(ctl, d, &remote);
    remote_close(&remote);
    return exit == CTL_OK ? take_step(ctl, d, step == ROTATION_RETIRE ? ROTATION_NONE : step + 1)
                          : exit;
}

/* Only the CA that a rotation replaces may have expired. */
static bool contradicts_clock(const struct directory *d)
{
    const X509 *newest = d->ca.roots[0].certificate;
    bool is_new = topology_rotation(d->topology) != ROTATION_NONE && !lacks_new_ca(d);

    return is_new ? !x509_is_valid_now(newest) : !x509_has_begun(newest);
}

static int rotate(struct ctl *ctl, struct directory *d)
{
    if (contradicts_clock(d)) {
        if (ctl->args.has[FLAG_UNCHECKED])
            return begin(ctl, d);
        return say_error(CTL_FAILED,
                         "the newest CA is not valid by the clock of this machine. Correct the "
                         "clock; if it was wrong when that CA was made, --force makes another");
    }
    if (lacks_new_ca(d))
        return take_step(ctl, d, ROTATION_TRUST);
    if (topology_rotation(d->topology) == ROTATION_NONE || d->ca.roots[0].key == NULL)
        return begin(ctl, d);
    return advance(ctl, d);
}

int run_bundle_rotate_ca(struct ctl *ctl)
{
    int exit = ctl->args.count > 0 ? directory_rebuild(ctl) : CTL_OK;

    return exit == CTL_OK ? directory_run_keyless(ctl, rotate) : exit;
}
