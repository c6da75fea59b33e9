#include "cli/init/render.h"

#include <inttypes.h>
#include <string.h>
#include <strings.h>

#include "base/address.h"
#include "setup/bundle.h"

/* Once the first nodes have changed, all bundles have the same peers. If all those are empty, only
 * the archive is left, so they may bootstrap from it. */
static bool recovers_with_all_nodes(const json_t *topology)
{
    for (size_t i = 0; i < topology_node_count(topology); i++) {
        if (field_is_true(topology_node(topology, i), "bootstrap"))
            return false;
    }
    return field_exists(topology, "archive") && !field_is_true(topology, "legacy_settings");
}

/* The first nodes keep their line when others are added, because it determines the cluster id. */
static void add_cluster(struct buf *to, const json_t *topology, const json_t *node)
{
    bool bootstraps = field_is_true(node, "bootstrap");
    const char *separator = "";

    buf_addf(to, "\n[cluster]\nname = %s\npeers = ", field_text(topology, "cluster"));
    for (size_t i = 0; i < topology_node_count(topology); i++) {
        const json_t *peer = topology_node(topology, i);

        if (bootstraps && !field_is_true(peer, "bootstrap"))
            continue;
        buf_addf(to, "%s%s=", separator, field_text(peer, "name"));
        topology_add_address(to, peer, "peer");
        separator = ", ";
    }
    buf_add_u8(to, '\n');
    if (!bootstraps && !recovers_with_all_nodes(topology))
        buf_add_text(to, "bootstrap = no\n");
    else if (!field_is_true(topology, "legacy_settings"))
        buf_add_text(to, "bootstrap = all\n");
}

/* A port alone also works behind NAT, and where /etc/hosts maps the machine's name to loopback. */
static void add_listener(struct buf *to, const json_t *node, const char *section)
{
    if (field_u64(node, section) == 0)
        return;
    buf_addf(to, "\n[%s]\nlisten = ", section);
    if (address_is_local_text(field_text(node, "host")))
        topology_add_address(to, node, section);
    else
        buf_addf(to, "%" PRIu64, field_u64(node, section));
    buf_add_u8(to, '\n');
}

static void add_file(struct buf *to, const char *key, enum bundle_file file)
{
    buf_addf(to, "%s = " BUNDLE_CONF_DIR "/%s\n", key, bundle_file_names[file]);
}

static void add_archive(struct buf *to, const json_t *archive)
{
    buf_add_text(to, "\n[archive]\n");
    for (int i = 0; i < TOPOLOGY_ARCHIVE_KEYS; i++) {
        if (!field_exists(archive, topology_archive_keys[i]))
            continue;
        buf_addf(to, "%s = ", topology_archive_keys[i]);
        bundle_add_conf_value(to, field_text(archive, topology_archive_keys[i]));
        buf_add_u8(to, '\n');
    }
    buf_add_text(to, "restore = if-present\n");
    add_file(to, "key_file", BUNDLE_ARCHIVE_KEY);
    if (field_is_true(archive, "credentials"))
        add_file(to, "credentials_file", BUNDLE_ARCHIVE_CREDENTIALS);
}

char *render_dkv_conf(const json_t *topology, const json_t *node)
{
    struct buf text = {0};

    buf_addf(&text,
             "# Written by \"dkvctl init\"; see dkv.conf(5). Put your own settings into\n"
             "# conf.d/*.conf beside this file, so that later bundles can update it.\n"
             "\n[node]\nname = %s\ndata_dir = " BUNDLE_DATA_DIR "\n",
             field_text(node, "name"));
    if (field_exists(topology, "project"))
        buf_addf(&text, RENDER_PROJECT_KEY " = %s\n", field_text(topology, "project"));
    add_cluster(&text, topology, node);
    add_listener(&text, node, "peer");
    add_listener(&text, node, "http");
    add_listener(&text, node, "etcd");
    buf_add_text(&text, "\n[access]\nmode = token\n");
    add_file(&text, "token_file", BUNDLE_TOKEN);
    buf_add_text(&text, "\n[transport]\nplugin = tls\n\n[transport \"tls\"]\n");
    add_file(&text, "cert", BUNDLE_CERTIFICATE);
    add_file(&text, "key", BUNDLE_CERTIFICATE);
    add_file(&text, "ca", BUNDLE_CA);
    add_file(&text, "crl", BUNDLE_CRL);
    buf_add_text(&text, "client_certs = optional\n");
    buf_addf(&text, "\n[storage]\nplugin = %s\n", field_text(topology, "storage"));
    if (!field_is_true(topology, "legacy_settings"))
        buf_add_text(&text, "\n[history]\nundo = 24h\n");
    buf_add_text(&text, "\n[backup]\ninterval = 6h\n");
    if (field_exists(topology, "archive"))
        add_archive(&text, json_object_get(topology, "archive"));
    return buf_to_text(&text);
}

char *render_node_ctl_conf(const json_t *topology, const json_t *node)
{
    struct buf text = {0};

    buf_add_text(&text, "endpoints = https://");
    topology_add_address(&text, node, "http");
    for (size_t i = 0; i < topology_node_count(topology); i++) {
        if (topology_node(topology, i) == node)
            continue;
        buf_add_text(&text, ",https://");
        topology_add_address(&text, topology_node(topology, i), "http");
    }
    buf_addf(&text, "\ncacert = %s\ntoken_file = %s\n", bundle_file_names[BUNDLE_CA],
             bundle_file_names[BUNDLE_TOKEN]);
    return buf_to_text(&text);
}

static void add_endpoints_line(struct buf *to, const json_t *topology)
{
    buf_add_text(to, "endpoints = ");
    topology_add_endpoints(to, topology, "https://", "http");
    buf_add_u8(to, '\n');
}

char *render_admin_conf(const json_t *topology, const char *previous)
{
    static const char fresh[] =
        "# For \"dkvctl --config\". Paths are relative to this file, and \"dkvctl bundle\"\n"
        "# rewrites the endpoints.\n"
        "endpoints =\ncacert = ca/ca.pem\ntoken_file = root.token\n";
    struct buf text = {0};

    for (const char *line = previous != NULL ? previous : fresh; *line != '\0';) {
        size_t len = strcspn(line, "\n");

        if (strncmp(line + strspn(line, " \t"), "endpoints", strlen("endpoints")) == 0)
            add_endpoints_line(&text, topology);
        else
            buf_addf(&text, "%.*s\n", (int)len, line);
        line += len + (line[len] == '\n');
    }
    return buf_to_text(&text);
}

static bool is_generated_for_client(const char *line)
{
    static const char *const keys[] = {"endpoints", "cacert", "cert", "key"};
    const char *key = line + strspn(line, " \t");
    size_t len = strcspn(key, " \t=\n");

    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
        if (len == strlen(keys[i]) && strncasecmp(key, keys[i], len) == 0)
            return true;
    }
    return false;
}

char *render_client_ctl_conf(const json_t *topology, const char *previous)
{
    struct buf text = {0};

    add_endpoints_line(&text, topology);
    buf_add_text(&text, "cacert = ca.pem\ncert = client.pem\nkey = client.key\n");
    for (const char *line = previous != NULL ? previous : ""; *line != '\0';) {
        size_t len = strcspn(line, "\n");

        if (len > 0 && !is_generated_for_client(line))
            buf_addf(&text, "%.*s\n", (int)len, line);
        line += len + (line[len] == '\n');
    }
    return buf_to_text(&text);
}

static void add_service(struct buf *to, const json_t *node)
{
    const char *name = field_text(node, "name");
    uint64_t http = field_u64(node, "http"), etcd = field_u64(node, "etcd");

    buf_addf(to,
             "  \"%s\":\n"
             "    <<: *dkv\n"
             "    environment: {DKV_HTTP_LISTEN: \"%" PRIu64 "\", TMPDIR: " BUNDLE_DATA_DIR "}\n"
             "    volumes: [\"data-%s:" BUNDLE_DATA_DIR "\", \"./compose/%s:/bundle:ro\"]\n"
             "    ports: [\"127.0.0.1:%" PRIu64 ":%" PRIu64 "\"",
             name, http, name, name, http, http);
    if (etcd != 0)
        buf_addf(to, ", \"127.0.0.1:%" PRIu64 ":%" PRIu64 "\"", etcd, etcd);
    buf_add_text(to, "]\n");
}

char *render_compose(const json_t *topology)
{
    struct path prefix = field_exists(topology, "project")
                             ? path_format("%s", field_text(topology, "project"))
                             : path_format("dkv-%s", field_text(topology, "cluster"));
    struct buf text = {0};

    buf_add_text(
        &text, "# \"dkvctl bundle\" rewrites this file. Put your own settings into a second one.\n"
               "x-dkv: &dkv\n"
               "  image: \"${DKV_IMAGE:-dkv:latest}\"\n"
               "  restart: unless-stopped\n"
               "  read_only: true\n"
               "  cap_drop: [ALL]\n"
               "  security_opt: [\"no-new-privileges:true\"]\n"
               "  stop_grace_period: 30s\n"
               "  # Each start reinstalls the bundle, so the node's key is in no volume.\n"
               "  tmpfs: [\"" BUNDLE_CONF_DIR ":uid=10001,gid=10001\"]\n"
               "  entrypoint: [sh, -ec]\n"
               "  command: [\"" RENDER_COMPOSE_SETUP " --any-host --keep-data; exec dkvd\"]\n"
               "\nservices:\n");
    for (size_t i = 0; i < topology_node_count(topology); i++)
        add_service(&text, topology_node(topology, i));
    buf_add_text(&text, "\n# With these names, a renamed directory keeps its data.\nvolumes:\n");
    for (size_t i = 0; i < topology_node_count(topology); i++) {
        const char *name = field_text(topology_node(topology, i), "name");

        buf_addf(&text, "  data-%s: {name: %s-%s}\n", name, prefix.text, name);
    }
    return buf_to_text(&text);
}
