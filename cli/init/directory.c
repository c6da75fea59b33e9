#include "cli/init/directory.h"

#include <openssl/rand.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "access/secret.h"
#include "base/address.h"
#include "base/error.h"
#include "base/mem.h"
#include "cli/ctl/target.h"
#include "cli/init/kubernetes.h"
#include "cli/init/render.h"
#include "setup/bundle.h"

struct directory *directory_new(const struct ctl *ctl)
{
    return directory_new_at(ctl->args.text[FLAG_DIR]);
}

struct directory *directory_new_at(const char *path)
{
    struct directory *d = xcalloc(1, sizeof(*d));

    (void)signal(SIGXFSZ, SIG_IGN);
    d->path = path_format("%s", path);
    for (size_t len = strlen(d->path.text); len > 1 && d->path.text[len - 1] == '/'; len--)
        d->path.text[len - 1] = '\0';
    d->lock = d->ca.lock = -1;
    d->files.err = &d->err;
    return d;
}

void directory_free(struct directory *d)
{
    file_set_abort(&d->files);
    ca_close(&d->ca);
    json_decref(d->topology);
    if (d->lock >= 0)
        close(d->lock);
    free(d);
}

struct path directory_path(const struct directory *d, const char *name)
{
    return path_format("%s/%s", d->path.text, name);
}

struct path directory_bundle_name(const struct directory *d, const char *node)
{
    if (topology_is_for(d->topology, "kubernetes"))
        return path_format("secrets.yaml");
    return path_format(
        topology_is_for(d->topology, "compose") ? "compose/%s/node.bundle" : "%s.bundle", node);
}

int directory_report(const struct directory *d, int status)
{
    if (status == DKV_OK)
        return CTL_OK;
    return say_error(status == DKV_ENOSPC ? CTL_LIMIT : CTL_FAILED, "%s", d->err.text);
}

char *directory_read(struct directory *d, const char *name)
{
    struct path path = directory_path(d, name);
    struct buf bytes = {0};
    char *text = NULL;

    if (d->files.status == DKV_OK)
        d->files.status = files_read(path.text, &bytes, &d->err);
    if (d->files.status == DKV_OK) {
        text = bundle_normalize(slice_of_buf(&bytes));
        if (text == NULL || text[0] == '\n')
            d->files.status =
                dkv_error_set(&d->err, DKV_ECORRUPT, "%s is empty, or is no text", path.text);
    }
    buf_fini(&bytes);
    return text != NULL ? text : xstrdup("");
}

void directory_stage(struct directory *d, const char *name, char *text, mode_t mode)
{
    if (text != NULL)
        file_set_stage(&d->files, directory_path(d, name).text, text, mode);
    else
        d->files.status = dkv_error_set(&d->err, DKV_ENOMEM, "cannot make %s", name);
    free(text);
}

void directory_stage_topology(struct directory *d)
{
    directory_stage(d, DIRECTORY_PLAN, json_dumps(d->topology, JSON_INDENT(2)), 0600);
}

/* Compose 1 refuses a `name` in compose.yml.  The last line for a variable counts. */
void directory_stage_project(struct directory *d)
{
    struct path path = directory_path(d, ".env");
    struct buf text = {0};

    if (!field_exists(d->topology, "project") || d->files.status != DKV_OK)
        return;
    if (path_exists(path.text))
        d->files.status = files_read(path.text, &text, &d->err);
    buf_addf(&text, "%sCOMPOSE_PROJECT_NAME=%s\n",
             text.len > 0 && text.data[text.len - 1] != '\n' ? "\n" : "",
             field_text(d->topology, "project"));
    directory_stage(d, ".env", buf_to_text(&text), 0600);
}

static int read_topology(struct directory *d)
{
    struct path path = directory_path(d, DIRECTORY_PLAN);
    char *text = directory_read(d, DIRECTORY_PLAN);
    json_error_t error;

    d->topology = json_loads(text, JSON_REJECT_DUPLICATES, &error);
    free(text);
    if (d->files.status == DKV_ENOENT)
        return say_error(CTL_FAILED,
                         "there is no %s; name the directory of \"dkvctl init\" with --dir, or see "
                         "docs/certificates.md if it is lost",
                         path.text);
    if (d->files.status != DKV_OK)
        return directory_report(d, d->files.status);
    if (d->topology == NULL)
        return say_error(CTL_FAILED, "%s:%d: %s", path.text, error.line, error.text);
    topology_upgrade(d->topology);
    if (topology_check(d->topology, &d->err) != DKV_OK)
        return say_error(CTL_FAILED, "%s: %s", path.text, d->err.text);
    return CTL_OK;
}

/* Operators replace this file, and every node would refuse a bundle with a wrong one. */
static int check_token(struct directory *d)
{
    char *line = directory_read(d, DIRECTORY_TOKEN);
    int exit = directory_report(d, d->files.status);

    if (exit == CTL_OK && !access_secret_is((struct dkv_slice){line, strlen(line) - 1}))
        exit = say_error(CTL_FAILED, "%s holds no token; \"dkvd --make-token\" prints one",
                         directory_path(d, DIRECTORY_TOKEN).text);
    free(line);
    return exit;
}

int directory_open(struct directory *d)
{
    int exit = CTL_OK;

    if (path_exists(d->path.text))
        exit = directory_report(d, files_lock(d->path.text, &d->lock, &d->err));
    if (exit == CTL_OK)
        exit = read_topology(d);
    if (exit == CTL_OK)
        exit = check_token(d);
    if (exit == CTL_OK)
        exit = directory_report(d, ca_open_keyless(&d->ca, directory_path(d, "ca").text, &d->err));
    return exit;
}

/* An exported DKVCTL_CLUSTER guards the directories of other clusters too. */
static int run_as_target(struct ctl *ctl, struct directory *d, directory_change_fn *change)
{
    const char *name = field_text(d->topology, "cluster");
    const char *expected = ctl->args.text[FLAG_EXPECTED_CLUSTER];
    char *path = realpath(d->path.text, NULL);
    int exit;

    ctl->directory.path = path != NULL ? path : d->path.text;
    ctl->directory.cluster = name;
    if (expected != NULL && strcmp(expected, name) != 0) {
        exit = say_error(CTL_USAGE,
                         "%s belongs to the cluster %s, but this command is for the cluster %s",
                         ctl->directory.path, name, expected);
    } else {
        exit = target_check_directory(ctl);
    }
    if (exit == CTL_OK) {
        target_show(ctl);
        exit = change(ctl, d);
    }
    ctl->directory.path = ctl->directory.cluster = NULL;
    free(path);
    return exit;
}

static int run(struct ctl *ctl, directory_change_fn *change, bool needs_key)
{
    struct directory *d = directory_new(ctl);
    int exit = directory_open(d);

    if (exit == CTL_OK && needs_key && d->ca.roots[0].key == NULL)
        exit = say_error(CTL_FAILED,
                         "cannot read the CA's key from %s; put it back, or make a new CA with "
                         "\"%s\"",
                         directory_path(d, "ca/ca.key").text,
                         directory_bundle_command(d, "bundle rotate-ca").text);
    if (exit == CTL_OK)
        exit = run_as_target(ctl, d, change);
    directory_free(d);
    return exit;
}

int directory_run(struct ctl *ctl, directory_change_fn *change)
{
    return run(ctl, change, true);
}

int directory_run_keyless(struct ctl *ctl, directory_change_fn *change)
{
    return run(ctl, change, false);
}

char *directory_make_token(void)
{
    char secret[ACCESS_SECRET_LEN + 1];

    return access_secret_make(secret) ? bundle_normalize(slice_of(secret)) : NULL;
}

char *directory_make_archive_key(void)
{
    enum { ARCHIVE_KEY_BYTES = 32 };
    uint8_t key[ARCHIVE_KEY_BYTES];
    struct buf text = {0};

    if (RAND_priv_bytes(key, sizeof(key)) != 1)
        return NULL;
    for (size_t i = 0; i < sizeof(key); i++)
        buf_addf(&text, "%02x", key[i]);
    buf_add_u8(&text, '\n');
    return buf_to_text(&text);
}

int directory_set_namespace(struct directory *d, const struct args *args)
{
    const char *space = args->text[FLAG_NAMESPACE], *domain = args->text[FLAG_CLUSTER_DOMAIN];

    if (space == NULL && domain == NULL)
        return topology_check_release(d->topology, &d->err);
    if (!topology_is_for(d->topology, "kubernetes"))
        return dkv_error_set(&d->err, DKV_EINVAL,
                             "--namespace and --cluster-domain are for --target kubernetes");
    if (space != NULL)
        json_object_set_new(d->topology, "namespace", json_string_nocheck(space));
    if (!field_exists(d->topology, "namespace"))
        return dkv_error_set(&d->err, DKV_EINVAL, "--cluster-domain needs --namespace");
    if (domain != NULL)
        json_object_set_new(d->topology, "domain", json_string_nocheck(domain));
    if (field_text(d->topology, "domain")[0] == '\0')
        json_object_set_new(d->topology, "domain", json_string(KUBERNETES_DOMAIN));
    return topology_check_release(d->topology, &d->err);
}

struct ca_order directory_ca_order(const struct directory *d)
{
    int days = 2 * (int)field_u64(d->topology, "days");

    return (struct ca_order){.cluster = field_text(d->topology, "cluster"),
                             .days = days > CA_DEFAULT_DAYS ? days : CA_DEFAULT_DAYS};
}

static int issue(struct directory *d, const json_t *holder, bool renews)
{
    struct ca_order order = {.name = field_text(holder, "name"),
                             .role = X509_ROLE_CLIENT,
                             .cluster = field_text(d->topology, "cluster"),
                             .days = (int)field_u64(d->topology, "days")};
    enum topology_rotation step = topology_rotation(d->topology);
    struct buf hosts = {0};
    int status = DKV_OK;

    if (topology_find(d->topology, "nodes", order.name) == holder) {
        struct kubernetes_release release = kubernetes_release_of(d->topology);

        buf_addf(&hosts, "%s,%s", field_text(holder, "host"), field_text(holder, "aliases"));
        if (topology_is_for(d->topology, "kubernetes"))
            kubernetes_add_hosts(&hosts, &release, order.name);
        order.role = X509_ROLE_NODE;
        order.hosts = buf_to_text(&hosts);
    }
    order.prefers_old_root =
        step == ROTATION_TRUST || (step == ROTATION_CLIENTS && order.role == X509_ROLE_NODE);
    if (renews || !ca_is_current(&d->ca, &order, 0)) {
        if (order.prefers_old_root && ca_choose_root(&d->ca, &order) == &d->ca.roots[0])
            say_warning("the old CA cannot sign, so only those who trust the new one accept %s",
                        order.name);
        status = ca_issue(&d->ca, &order, &d->err);
    }
    buf_fini(&hosts);
    return directory_report(d, status);
}

int directory_issue(struct directory *d, const json_t *holder)
{
    return issue(d, holder, true);
}

int directory_issue_all(struct directory *d, bool renews)
{
    const json_t *clients = json_object_get(d->topology, "clients");
    int exit = CTL_OK;

    for (size_t i = 0; i < topology_node_count(d->topology) && exit == CTL_OK; i++)
        exit = issue(d, topology_node(d->topology, i), renews);
    for (size_t i = 0; i < json_array_size(clients) && exit == CTL_OK; i++)
        exit = issue(d, json_array_get(clients, i), renews);
    return exit;
}

void directory_warn_of_hosts(const struct directory *d)
{
    const char *local = NULL, *remote = NULL, *shared = NULL;

    for (size_t i = 0; i < topology_node_count(d->topology); i++) {
        const char *host = field_text(topology_node(d->topology, i), "host");

        if (address_is_local_text(host)) {
            local = host;
            continue;
        }
        remote = host;
        if (topology_shares_host(d->topology, topology_node(d->topology, i)))
            shared = host;
    }
    if (local != NULL && remote != NULL)
        say_warning("%s is loopback, which %s reaches only if it is the same machine", local,
                    remote);
    if (shared != NULL)
        say_warning("several nodes are on %s; they fail together, and each needs a --root", shared);
}

/* A line from a terminal may be pasted in the directory of another cluster.  A script gets the path
 * that it gave, because it may run dkvctl in a container, which has other absolute paths. */
static struct path shell_path_in(const char *folder, const char *name)
{
    char *real = term_is_terminal(stdout) ? realpath(folder[0] != '\0' ? folder : ".", NULL) : NULL;
    const char *base = real != NULL ? real : folder;
    struct path path = path_format("%s%s%s", base, base[0] != '\0' ? "/" : "", name);

    free(real);
    return path_for_shell(path.text);
}

static struct path shell_path(const struct directory *d, const char *name)
{
    return shell_path_in(d->path.text, name);
}

static void print_machine(const struct directory *d, const json_t *node)
{
    const char *name = field_text(node, "name"), *host = field_text(node, "host");
    struct path bundle = shell_path(d, path_format("%s.bundle", name).text);

    if (address_is_local_text(host))
        printf("  dkvd --setup %s --root %s\n", bundle.text, shell_path_in("", name).text);
    else if (topology_shares_host(d->topology, node))
        printf("  ssh %s dkvd --setup - --root %s < %s\n", host, name, bundle.text);
    else
        printf("  ssh root@%s dkvd --setup - < %s\n", host, bundle.text);
}

struct path directory_bundle_command(const struct directory *d, const char *name)
{
    const char *values[FLAG_COUNT] = {[FLAG_DIR] = d->path.text};
    char *line = target_command_with(values, name, NULL);
    struct path command = path_format("%s", line);

    free(line);
    return command;
}

struct path directory_sync_command(const struct directory *d)
{
    const char *name = field_text(d->topology, "cluster");

    return path_format(
        "kubectl%s get secret %s-tls %s-token %s-archive --ignore-not-found -o json | %s -",
        kubernetes_namespace_flag(d->topology).text, name, name, name,
        directory_bundle_command(d, "bundle sync").text);
}

void directory_print_install(const struct directory *d, const char *node, bool is_running)
{
    bool is_compose = topology_is_for(d->topology, "compose");

    if (topology_is_for(d->topology, "kubernetes")) {
        /* No --setup keeps an outdated directory, or that of another cluster, from the pods. */
        if (is_running)
            printf("  %s &&\n", directory_sync_command(d).text);
        printf("  kubectl %s -f %s\n", is_running ? "apply" : "create --save-config",
               shell_path(d, "secrets.yaml").text);
        return;
    }
    if (is_compose && !is_running) {
        printf("  docker compose -f %s up -d\n", shell_path(d, "compose.yml").text);
        return;
    }
    for (size_t i = 0; i < topology_node_count(d->topology); i++) {
        const char *name = field_text(topology_node(d->topology, i), "name");

        if (node != NULL && strcmp(name, node) != 0)
            continue;
        if (is_compose)
            printf("  docker compose -f %s exec -T %s " RENDER_COMPOSE_SETUP "\n",
                   shell_path(d, "compose.yml").text, name);
        else
            print_machine(d, topology_node(d->topology, i));
    }
}

/* It repeats the file's endpoints, or DKVCTL_ENDPOINTS could select a cluster of the same name. */
static char *admin_command(const struct directory *d, const char *name, const char *const *words)
{
    const struct path path = directory_path(d, DIRECTORY_ADMIN);
    const char *values[FLAG_COUNT] = {
        [FLAG_CONFIG] = path.text, [FLAG_EXPECTED_CLUSTER] = field_text(d->topology, "cluster")};
    struct config config = {0};
    char *command;

    if (config_load(&config, path.text))
        values[FLAG_ENDPOINTS] = config.values[FLAG_ENDPOINTS];
    command = target_command_with(values, name, words);
    config_fini(&config);
    return command;
}

char *directory_command(const struct directory *d, const char *name, const char *const *words)
{
    const char *cluster = field_text(d->topology, "cluster");
    const char *values[FLAG_COUNT] = {0};
    struct buf line = {0};
    char *command;

    if (!topology_is_for(d->topology, "kubernetes"))
        return admin_command(d, name, words);
    /* The pod selects the cluster, and its dkvctl may be too old for --cluster. */
    command = target_command_with(values, name, words);
    buf_addf(&line, "kubectl%s exec -it %s-0 -- %s", kubernetes_namespace_flag(d->topology).text,
             cluster, command);
    free(command);
    return buf_to_text(&line);
}

void directory_print_command(const struct directory *d, const char *name, const char *const *words)
{
    char *command = directory_command(d, name, words);

    printf("  %s\n", command);
    free(command);
}
