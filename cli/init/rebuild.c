/* Rebuilds a lost directory from what its nodes have: their bundles, or the Secrets of Kubernetes.
 * That is all but the CA's index, the clients, and the CA's key unless a Secret has it. */
#include <string.h>

#include "base/mem.h"
#include "base/slice.h"
#include "cli/files/stream.h"
#include "cli/init/kubernetes.h"
#include "cli/init/render.h"
#include "cli/init/sync.h"
#include "setup/pem.h"

struct rebuild {
    struct directory *d;
    json_t *files;        /* their texts by their names in the directory */
    struct bundle newest; /* It decides what all nodes share. */
};

static int port_of(const struct bundle *bundle, const char *section)
{
    struct path address = bundle_setting(bundle, section, "listen");
    const char *colon = strrchr(address.text, ':');

    return (uint16_t)strtoul(colon != NULL ? colon + 1 : address.text, NULL, 10);
}

static json_t *ports_of(const struct bundle *bundle)
{
    return json_pack("{s:i,s:i,s:i}", "http", port_of(bundle, "http"), "etcd",
                     port_of(bundle, "etcd"), "peer", port_of(bundle, "peer"));
}

static void keep_file(struct rebuild *r, const char *name, const char *text)
{
    if (text != NULL)
        json_object_set_new(r->files, name, json_string_nocheck(text));
}

/* A certificate names the node and loopback, then its host, and then the aliases. */
static void read_aliases(json_t *node, const char *pem)
{
    enum { HOSTS_BEFORE_ALIASES = 5 };
    pem_certificates *chain = pem_read_certificates(pem);
    char *hosts = x509_names(sk_X509_value(chain, 0), false), *rest = hosts;

    for (int i = 0; i < HOSTS_BEFORE_ALIASES; i++)
        (void)strsep(&rest, ",");
    if (rest != NULL)
        json_object_set_new(node, "aliases", json_string(rest));
    free(hosts);
    pem_free_certificates(chain);
}

/* The longest chain has all cross-signed CAs, which a renewal must keep. */
static void keep_cross_signatures(struct rebuild *r)
{
    int longest = 1;

    for (size_t i = 0; i < topology_node_count(r->d->topology); i++) {
        const char *name = field_text(topology_node(r->d->topology, i), "name");
        const char *text = field_text(r->files, path_format("ca/%s.pem", name).text);
        pem_certificates *chain = pem_read_certificates(text);

        if (sk_X509_num(chain) > longest) {
            longest = sk_X509_num(chain);
            keep_file(r, "ca/ca.cross", text);
        }
        pem_free_certificates(chain);
    }
}

/* --- bundles --- */

static int add_node(struct rebuild *r, const struct bundle *bundle, const char *source)
{
    const char *pair = bundle->files[BUNDLE_CERTIFICATE];
    const char *key = strstr(pair, "-----BEGIN PRIVATE KEY");
    char *certificate;
    json_t *node;

    if (key == NULL)
        return say_error(CTL_FAILED, "%s has no private key", source);
    if (topology_find(r->d->topology, "nodes", bundle->node) != NULL)
        return say_error(CTL_USAGE, "%s is a second bundle of %s", source, bundle->node);
    node = json_pack("{s:s,s:s}", "name", bundle->node, "host", bundle->host);
    json_object_update_new(node, ports_of(bundle));
    read_aliases(node, pair);
    field_insert_named(json_object_get(r->d->topology, "nodes"), node);
    certificate = xstrndup(pair, (size_t)(key - pair));
    keep_file(r, path_format("ca/%s.pem", bundle->node).text, certificate);
    keep_file(r, path_format("ca/%s.key", bundle->node).text, key);
    free(certificate);
    return CTL_OK;
}

static int read_bundle(struct rebuild *r, struct dkv_slice bytes, const char *operand)
{
    struct bundle bundle;
    int exit = sync_decode_bundle(bytes, operand, &bundle);

    if (exit == CTL_OK)
        exit = add_node(r, &bundle, input_name(operand));
    if (exit == CTL_OK)
        exit = sync_combine(&r->newest, &bundle);
    bundle_fini(&bundle);
    return exit;
}

static int take_shared(struct rebuild *r, bool may_lack_nodes)
{
    const struct bundle *bundle = &r->newest;
    struct path project = bundle_setting(bundle, "node", RENDER_PROJECT_KEY);
    json_t *topology = r->d->topology;
    size_t count = 1;

    for (const char *at = bundle->hosts; *at != '\0'; at++)
        count += *at == ',';
    if (topology_node_count(topology) < count && !may_lack_nodes)
        return say_error(
            CTL_USAGE,
            "name the bundles of all %zu nodes, at %s; if one is permanently lost, add --force",
            count, bundle->hosts);
    /* As after a replacement, only a single node may still bootstrap. */
    if (count == 1 && strcmp(bundle_setting(bundle, "cluster", "bootstrap").text, "no") != 0)
        json_object_set_new(topology_find(topology, "nodes", bundle->node), "bootstrap",
                            json_true());
    if (bundle_setting(bundle, "history", "undo").text[0] == '\0')
        json_object_set_new(topology, "legacy_settings", json_true());
    if (project.text[0] != '\0')
        json_object_set_new(topology, "project", json_string(project.text));
    json_object_set_new(topology, "cluster", json_string(bundle->cluster));
    json_object_set_new(topology, "storage",
                        json_string(bundle_setting(bundle, "storage", "plugin").text));
    json_object_set_new(topology, "ports", ports_of(bundle));
    json_object_set_new(topology, "serial", json_integer((json_int_t)bundle->serial));
    keep_file(r, "ca/ca.pem", bundle->files[BUNDLE_CA]);
    keep_file(r, "ca/crl.pem", bundle->files[BUNDLE_CRL]);
    return CTL_OK;
}

/* --- Secrets --- */

static void keep_issued(struct rebuild *r, const json_t *data, const char *name, const char *suffix)
{
    struct path key = path_format("%s.%s", name, suffix);
    char *text = kubernetes_decode(slice_of(field_text(data, key.text)));

    keep_file(r, path_format("ca/%s", key.text).text, text);
    free(text);
}

/* The names that follow from the release come last in a certificate, and are no aliases. */
static void split_off_release(json_t *topology, json_t *node)
{
    struct kubernetes_release release = kubernetes_release_of(topology);
    struct path prefix =
        path_format(",%s.%s.svc.", field_text(node, "host"), release.namespace_name);
    struct buf names = {0}, implied = {0};
    const char *domain;

    buf_addf(&names, ",%s", field_text(node, "aliases"));
    domain = strstr(buf_to_text(&names), prefix.text);
    release.domain = domain != NULL ? domain + strlen(prefix.text) : "";
    kubernetes_add_hosts(&implied, &release, field_text(node, "name"));
    if (names.len >= implied.len &&
        memcmp(names.data + names.len - implied.len, implied.data, implied.len) == 0) {
        if (domain != NULL)
            json_object_set_new(topology, "domain", json_string(release.domain));
        names.len -= implied.len;
        json_object_del(node, "aliases");
        if (names.len > 0)
            json_object_set_new(node, "aliases", json_string(buf_to_text(&names) + 1));
    }
    buf_fini(&names);
    buf_fini(&implied);
}

static void read_tls_secret(struct rebuild *r, json_t *data)
{
    keep_issued(r, data, "ca", "pem");
    keep_issued(r, data, "crl", "pem");
    for (void *at = json_object_iter(data); at != NULL; at = json_object_iter_next(data, at)) {
        const char *key = json_object_iter_key(at);
        struct path name = path_format("%.*s", (int)strcspn(key, ".=["), key);
        json_t *node = topology_parse_node(r->d->topology, name.text, &r->d->err);

        /* A pod's second file, and any other file, fails one of these. */
        if (node != NULL && topology_add_node(r->d->topology, node, &r->d->err) == DKV_OK) {
            keep_issued(r, data, name.text, "pem");
            keep_issued(r, data, name.text, "key");
            read_aliases(node, field_text(r->files, path_format("ca/%s.pem", name.text).text));
            split_off_release(r->d->topology, node);
        }
        json_decref(node);
    }
}

/* The Secret NAME-tls gives the release its name. */
static void read_release(json_t *topology, const json_t *metadata)
{
    const char *name = field_text(metadata, "name"), *suffix = strrchr(name, '-');

    if (suffix != NULL)
        json_object_set_new(topology, "cluster", json_stringn(name, (size_t)(suffix - name)));
    if (field_exists(metadata, "namespace"))
        json_object_set(topology, "namespace", json_object_get(metadata, "namespace"));
}

static int read_secrets(struct rebuild *r, struct dkv_slice bytes, const char *source)
{
    json_t *items = kubernetes_parse_items(bytes);

    for (size_t i = 0; i < json_array_size(items); i++) {
        const json_t *metadata = json_object_get(json_array_get(items, i), "metadata");
        const char *suffix = strrchr(field_text(metadata, "name"), '-');
        json_t *data = json_object_get(json_array_get(items, i), "data");

        if (text_is(suffix, "-tls")) {
            read_release(r->d->topology, metadata);
            read_tls_secret(r, data);
        } else if (text_is(suffix, "-ca")) {
            keep_issued(r, data, "ca", "key");
        }
    }
    bundle_fini(&r->newest);
    sync_decode_secrets(items, &r->newest);
    json_decref(items);
    if (!field_exists(r->files, "ca/crl.pem") || r->newest.files[BUNDLE_TOKEN] == NULL)
        return say_error(
            CTL_FAILED,
            "%s is not the output of \"kubectl get secret NAME-tls NAME-token -o json\"", source);
    if (r->newest.files[BUNDLE_ARCHIVE_KEY] == NULL)
        say("%s has no archive key. If the release has one, fetch it afterwards: %s", source,
            directory_sync_command(r->d).text);
    return CTL_OK;
}

/* --- the directory --- */

static json_t *default_port(int flag)
{
    return json_loads(flags[flag].fallback, JSON_DECODE_ANY, NULL);
}

static void take_secrets(struct rebuild *r)
{
    json_object_set_new(r->d->topology, "archive", sync_describe_archive(&r->newest));
    for (unsigned kind = 0; kind < SECRET_KINDS; kind++)
        keep_file(r, directory_secret_names[kind], r->newest.files[secret_kinds[kind].file]);
    lineage_remove_issued(&r->newest.lineage);
    keep_file(r, DIRECTORY_LINEAGE, r->newest.lineage);
}

static int read_operands(struct rebuild *r, const struct args *args)
{
    int exit = CTL_OK;

    r->d->topology =
        json_pack("{s:i,s:s,s:s,s:i,s:s,s:{s:o,s:o,s:o},s:[],s:[],s:i}", "version",
                  TOPOLOGY_VERSION, "cluster", "dkv", "target", args->text[FLAG_TARGET], "days", 0,
                  "storage", flags[FLAG_STORAGE].fallback, "ports", "http",
                  default_port(FLAG_HTTP_PORT), "etcd", default_port(FLAG_ETCD_PORT), "peer",
                  default_port(FLAG_PEER_PORT), "nodes", "clients", "serial", 0);
    for (size_t i = 0; i < args->count && exit == CTL_OK; i++) {
        const char *source = input_name(args->operands[i]);
        struct buf bytes = {0};

        exit = input_read_all(args->operands[i], DIRECTORY_INPUT_BYTES_MAX, &bytes);
        if (exit == CTL_OK && topology_is_for(r->d->topology, "kubernetes"))
            exit = read_secrets(r, slice_of_buf(&bytes), source);
        else if (exit == CTL_OK)
            exit = read_bundle(r, slice_of_buf(&bytes), args->operands[i]);
        buf_fini(&bytes);
    }
    if (exit == CTL_OK && r->newest.hosts != NULL)
        exit = take_shared(r, args->has[FLAG_UNCHECKED]);
    take_secrets(r);
    return exit == CTL_OK ? directory_report(r->d, topology_check(r->d->topology, &r->d->err))
                          : exit;
}

/* The file may have more, as ca.pem does once a rotation has begun. */
static bool has_text(const struct directory *d, const char *name, const char *text)
{
    struct buf found = {0};
    bool is_there = files_read(directory_path(d, name).text, &found, NULL) == DKV_OK &&
                    strstr(buf_to_text(&found), text) != NULL;

    buf_fini(&found);
    return is_there;
}

/* It overwrites nothing.  The topology comes last, because it records that the rest is there. */
static int write_missing(struct rebuild *r)
{
    struct directory *d = r->d;

    keep_cross_signatures(r);
    keep_file(r, "ca/ca.index", "");
    keep_file(r, ".gitignore", DIRECTORY_GITIGNORE);
    file_set_mkdir(&d->files, directory_path(d, "ca").text, 0700);
    for (void *at = json_object_iter(r->files); at != NULL;
         at = json_object_iter_next(r->files, at)) {
        const char *name = json_object_iter_key(at), *text = field_text(r->files, name);

        if (!path_exists(directory_path(d, name).text))
            directory_stage(d, name, xstrdup(text), 0600);
        else if (!has_text(d, name, text))
            return say_error(CTL_FAILED, "%s is in the way; name a new --dir",
                             directory_path(d, name).text);
    }
    directory_stage_project(d);
    directory_stage_topology(d);
    if (file_set_commit(&d->files) == DKV_OK)
        say("Rebuilt %s from the files of the nodes.", d->path.text);
    return directory_report(d, d->files.status);
}

static int create(struct rebuild *r)
{
    struct directory *d = r->d;
    int exit = directory_report(d, file_set_mkdir(&d->files, d->path.text, 0700));

    if (exit == CTL_OK)
        exit = directory_report(d, files_lock(d->path.text, &d->lock, &d->err));
    return exit == CTL_OK ? write_missing(r) : exit;
}

static int update(const struct rebuild *r)
{
    struct directory *d = directory_new_at(r->d->path.text);
    int exit = directory_open(d);

    if (exit == CTL_OK)
        exit = sync_directory(d, &r->newest);
    directory_free(d);
    return exit;
}

int directory_rebuild(const struct ctl *ctl)
{
    struct directory *d = directory_new(ctl);
    struct rebuild r = {.d = d, .files = json_object()};
    int exit = read_operands(&r, &ctl->args);

    if (exit == CTL_OK)
        exit = path_exists(directory_path(d, DIRECTORY_PLAN).text) ? update(&r) : create(&r);
    bundle_fini(&r.newest);
    json_decref(r.files);
    directory_free(d);
    return exit;
}
