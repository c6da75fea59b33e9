/* Writes all that follows from a cluster's topology, certificates and secrets.  Every command writes all
 * of it, so a command that was interrupted can be repeated. */
#include <string.h>
#include <time.h>

#include "base/mem.h"
#include "base/text.h"
#include "cli/init/render.h"
#include "cli/init/secrets.h"

static char *read_issued(struct directory *d, const char *name, const char *suffix)
{
    return directory_read(d, path_format("ca/%s.%s", name, suffix).text);
}

static char *read_pair(struct directory *d, const char *name)
{
    char *certificate = read_issued(d, name, "pem"), *key = read_issued(d, name, "key");
    struct buf text = {0};

    buf_addf(&text, "%s%s", certificate, key);
    free(certificate);
    free(key);
    return buf_to_text(&text);
}

static char *list_hosts(const json_t *topology)
{
    struct buf text = {0};

    for (size_t i = 0; i < topology_node_count(topology); i++)
        buf_addf(&text, "%s%s", i == 0 ? "" : ",", field_text(topology_node(topology, i), "host"));
    return buf_to_text(&text);
}

static char *make_bundle(struct directory *d, const json_t *node, const struct bundle *secrets)
{
    struct bundle bundle = {.cluster = xstrdup(field_text(d->topology, "cluster")),
                            .node = xstrdup(field_text(node, "name")),
                            .host = xstrdup(field_text(node, "host")),
                            .hosts = list_hosts(d->topology),
                            .serial = field_u64(d->topology, "serial"),
                            .lineage = xstrdup(secrets->lineage)};
    char *text;

    bundle.files[BUNDLE_CONF] = render_dkv_conf(d->topology, node);
    bundle.files[BUNDLE_CTL_CONF] = render_node_ctl_conf(d->topology, node);
    bundle.files[BUNDLE_CA] = read_issued(d, "ca", "pem");
    bundle.files[BUNDLE_CRL] = read_issued(d, "crl", "pem");
    bundle.files[BUNDLE_CERTIFICATE] = read_pair(d, bundle.node);
    for (unsigned kind = 0; kind < SECRET_KINDS; kind++)
        bundle_set_file(&bundle, secret_kinds[kind].file, secrets->files[secret_kinds[kind].file]);
    directory_add_issued(d, bundle.node, &bundle.lineage);
    text = bundle_encode(&bundle);
    bundle_fini(&bundle);
    return text;
}

static void stage_machines(struct directory *d, const struct bundle *secrets)
{
    for (size_t i = 0; i < topology_node_count(d->topology); i++) {
        const json_t *node = topology_node(d->topology, i);

        directory_stage(d, directory_bundle_name(d, field_text(node, "name")).text,
                        make_bundle(d, node, secrets), 0600);
    }
}

static void stage_directory(struct directory *d, const char *name, mode_t mode)
{
    file_set_mkdir(&d->files, directory_path(d, name).text, mode);
}

/* The container's user must read the bundle, so only the directory above the mount is private. */
static void stage_compose(struct directory *d, const struct bundle *secrets)
{
    stage_directory(d, "compose", 0700);
    for (size_t i = 0; i < topology_node_count(d->topology); i++) {
        const json_t *node = topology_node(d->topology, i);
        struct path mount = path_format("compose/%s", field_text(node, "name"));

        stage_directory(d, mount.text, 0755);
        directory_stage(d, directory_bundle_name(d, field_text(node, "name")).text,
                        make_bundle(d, node, secrets), 0644);
    }
    directory_stage(d, "compose.yml", render_compose(d->topology), 0644);
}

static void begin_secret(const json_t *topology, struct buf *to, const char *suffix)
{
    const char *name = field_text(topology, "cluster");

    buf_addf(to, "---\napiVersion: v1\nkind: Secret\nmetadata:\n  name: %s-%s\n", name, suffix);
    if (field_exists(topology, "namespace"))
        buf_addf(to, "  namespace: \"%s\"\n", field_text(topology, "namespace"));
    buf_addf(to, "  labels: {app.kubernetes.io/name: \"%s\"}\ndata:\n", name);
}

/* Takes the text. */
static void add_data(struct buf *to, const char *key, char *text)
{
    buf_addf(to, "  %s: ", key);
    text_add_base64(to, text, strlen(text));
    buf_add_u8(to, '\n');
    free(text);
}

static void add_issued(struct directory *d, struct buf *to, const char *name, const char *suffix)
{
    add_data(to, path_format("%s.%s", name, suffix).text, read_issued(d, name, suffix));
}

static bool has_retired_any(const struct bundle *secrets)
{
    for (unsigned kind = 0; kind < LINEAGE_KINDS; kind++) {
        if (lineage_has_retired(secrets->lineage, kind))
            return true;
    }
    return false;
}

/* The names are those that the Helm chart mounts. */
static void stage_kubernetes(struct directory *d, const struct bundle *secrets)
{
    struct buf text = {0};

    begin_secret(d->topology, &text, "tls");
    add_issued(d, &text, "ca", "pem");
    add_issued(d, &text, "crl", "pem");
    for (size_t i = 0; i < topology_node_count(d->topology); i++) {
        add_issued(d, &text, field_text(topology_node(d->topology, i), "name"), "pem");
        add_issued(d, &text, field_text(topology_node(d->topology, i), "name"), "key");
    }
    begin_secret(d->topology, &text, "token");
    add_data(&text, "root", xstrdup(secrets->files[BUNDLE_TOKEN]));
    if (has_retired_any(secrets))
        add_data(&text, "root" LINEAGE_SUFFIX, xstrdup(secrets->lineage));
    if (secrets->files[BUNDLE_ARCHIVE_KEY] != NULL) {
        begin_secret(d->topology, &text, "archive");
        add_data(&text, "key", xstrdup(secrets->files[BUNDLE_ARCHIVE_KEY]));
        if (secrets->files[BUNDLE_ARCHIVE_CREDENTIALS] != NULL)
            add_data(&text, "credentials", xstrdup(secrets->files[BUNDLE_ARCHIVE_CREDENTIALS]));
    }
    directory_stage(d, "secrets.yaml", buf_to_text(&text), 0600);
}

static void stage_client_file(struct directory *d, const char *client, const char *name, char *text)
{
    directory_stage(d, path_format("clients/%s/%s", client, name).text, text, 0600);
}

static void stage_client(struct directory *d, const char *name)
{
    struct path conf = directory_path(d, path_format("clients/%s/dkvctl.conf", name).text);
    char *previous = bundle_read_text(conf.text);

    stage_directory(d, path_format("clients/%s", name).text, 0700);
    stage_client_file(d, name, "ca.pem", read_issued(d, "ca", "pem"));
    stage_client_file(d, name, "client.pem", read_issued(d, name, "pem"));
    stage_client_file(d, name, "client.key", read_issued(d, name, "key"));
    stage_client_file(d, name, "dkvctl.conf", render_client_ctl_conf(d->topology, previous));
    free(previous);
}

static void stage_admin_conf(struct directory *d)
{
    char *previous = NULL;

    if (path_exists(directory_path(d, DIRECTORY_ADMIN).text))
        previous = directory_read(d, DIRECTORY_ADMIN);
    directory_stage(d, DIRECTORY_ADMIN, render_admin_conf(d->topology, previous), 0600);
    free(previous);
}

/* With the time as its floor, the serial also rises in a directory that came back from a backup. */
static void raise_serial(json_t *topology)
{
    uint64_t next = field_u64(topology, "serial") + 1, now = (uint64_t)time(NULL);

    json_object_set_new(topology, "serial", json_integer((json_int_t)(next > now ? next : now)));
}

int directory_publish_with(struct directory *d, const struct bundle *secrets)
{
    const json_t *clients = json_object_get(d->topology, "clients");
    int exit = directory_issue_all(d, false);

    if (exit != CTL_OK)
        return exit;
    if (!x509_lasts(d->ca.roots[0].certificate, (int)field_u64(d->topology, "days")) ||
        !x509_lasts(d->ca.roots[0].certificate, DIRECTORY_CA_WARNING_DAYS))
        say_warning("the CA expires on %s, and all certificates with it; \"%s\" makes a new one",
                    x509_last_day(d->ca.roots[0].certificate).text,
                    directory_bundle_command(d, "bundle rotate-ca").text);
    raise_serial(d->topology);
    directory_stage_secrets(d, secrets);
    if (topology_is_for(d->topology, "kubernetes"))
        stage_kubernetes(d, secrets);
    else if (topology_is_for(d->topology, "compose"))
        stage_compose(d, secrets);
    else
        stage_machines(d, secrets);
    for (size_t i = 0; i < json_array_size(clients); i++)
        stage_client(d, field_text(json_array_get(clients, i), "name"));
    stage_admin_conf(d);
    /* The topology comes last, because it records that the command is done. */
    directory_stage_topology(d);
    return directory_report(d, file_set_commit(&d->files));
}

int directory_publish(struct directory *d)
{
    struct bundle secrets;
    int exit = directory_read_secrets(d, NULL, &secrets);

    if (exit == CTL_OK)
        exit = directory_check_retired(d, &secrets);
    if (exit == CTL_OK)
        exit = directory_publish_with(d, &secrets);
    bundle_fini(&secrets);
    return exit;
}
