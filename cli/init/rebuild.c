/* Rebuilds a lost directory from what its nodes have: their bundles, or the Secrets of Kubernetes.
 * That is all but the CA's index, the clients, and the CA's key unless a Secret has it. */
#include <string.h>

#include "base/mem.h"
#include "base/slice.h"
#include "base/text.h"
#include "cli/init/directory.h"
#include "cli/init/kubernetes.h"
#include "setup/bundle.h"
#include "setup/pem.h"

enum { INPUT_BYTES_MAX = 16 << 20 };

struct rebuild {
    struct directory *d;
    json_t *files;        /* their texts by their names in the directory */
    struct bundle newest; /* It decides what all nodes share. */
};

/* Reads a dkv.conf as render.c writes it.  The value of an absent key is empty. */
static struct path setting_of(const struct bundle *bundle, const char *section, const char *key)
{
    const char *begin = strstr(bundle->files[BUNDLE_CONF], path_format("\n[%s]\n", section).text);
    const char *end = begin != NULL ? strstr(begin + 1, "\n[") : NULL;
    struct path start = path_format("\n%s = ", key), value = {""};
    const char *at = begin != NULL ? strstr(begin, start.text) : NULL;
    size_t len = 0;

    if (at == NULL || (end != NULL && at > end))
        return value;
    for (at += strlen(start.text); *at != '\0' && *at != '\n' && len < PATH_MAX; at++) {
        if (*at == '\\' && at[1] != '\0')
            value.text[len++] = *++at;
        else if (*at != '"')
            value.text[len++] = *at;
    }
    return value;
}

static int port_of(const struct bundle *bundle, const char *section)
{
    struct path address = setting_of(bundle, section, "listen");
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

/* --- bundles --- */

static int add_node(struct rebuild *r, const struct bundle *bundle, const char *source)
{
    const char *pair = bundle->files[BUNDLE_CERTIFICATE];
    const char *key = strstr(pair, "-----BEGIN PRIVATE KEY");
    char *certificate;
    json_t *node;

    if (key == NULL)
        return say_error(CTL_FAILED, "%s has no private key", source);
    if (plan_find(r->d->plan, "nodes", bundle->node) != NULL)
        return say_error(CTL_USAGE, "%s is a second bundle of %s", source, bundle->node);
    node = json_pack("{s:s,s:s}", "name", bundle->node, "host", bundle->host);
    json_object_update_new(node, ports_of(bundle));
    read_aliases(node, pair);
    field_insert_named(json_object_get(r->d->plan, "nodes"), node);
    certificate = xstrndup(pair, (size_t)(key - pair));
    keep_file(r, path_format("ca/%s.pem", bundle->node).text, certificate);
    keep_file(r, path_format("ca/%s.key", bundle->node).text, key);
    free(certificate);
    return CTL_OK;
}

static int read_bundle(struct rebuild *r, struct dkv_slice bytes, const char *source)
{
    struct bundle bundle;
    int exit = bundle_decode(bytes, &bundle, &r->d->err) == DKV_OK
                   ? add_node(r, &bundle, source)
                   : say_error(CTL_FAILED, "%s %s", source, r->d->err.text);

    if (exit == CTL_OK && bundle.serial >= r->newest.serial) {
        bundle_fini(&r->newest);
        r->newest = bundle;
    } else {
        bundle_fini(&bundle);
    }
    return exit;
}

static json_t *archive_of(const struct bundle *bundle)
{
    json_t *archive =
        json_pack("{s:b}", "credentials", bundle->files[BUNDLE_ARCHIVE_CREDENTIALS] != NULL);

    for (int i = 0; i < PLAN_ARCHIVE_KEYS; i++) {
        struct path value = setting_of(bundle, "archive", plan_archive_keys[i]);

        if (value.text[0] != '\0')
            json_object_set_new(archive, plan_archive_keys[i], json_string(value.text));
    }
    return archive;
}

static int take_shared(struct rebuild *r, bool may_lack_nodes)
{
    const struct bundle *bundle = &r->newest;
    json_t *plan = r->d->plan;
    size_t count = 1;

    for (const char *at = bundle->hosts; *at != '\0'; at++)
        count += *at == ',';
    if (plan_node_count(plan) < count && !may_lack_nodes)
        return say_error(
            CTL_USAGE,
            "name the bundles of all %zu nodes, at %s; if one is permanently lost, add --force",
            count, bundle->hosts);
    /* As after a replacement, only a single node may still bootstrap. */
    if (count == 1 && strcmp(setting_of(bundle, "cluster", "bootstrap").text, "no") != 0)
        json_object_set_new(plan_find(plan, "nodes", bundle->node), "bootstrap", json_true());
    if (setting_of(bundle, "history", "undo").text[0] == '\0')
        json_object_set_new(plan, "legacy_settings", json_true());
    json_object_set_new(plan, "cluster", json_string(bundle->cluster));
    json_object_set_new(plan, "storage", json_string(setting_of(bundle, "storage", "plugin").text));
    json_object_set_new(plan, "ports", ports_of(bundle));
    json_object_set_new(plan, "serial", json_integer((json_int_t)bundle->serial));
    if (bundle->files[BUNDLE_ARCHIVE_KEY] != NULL)
        json_object_set_new(plan, "archive", archive_of(bundle));
    keep_file(r, "ca/ca.pem", bundle->files[BUNDLE_CA]);
    keep_file(r, "ca/crl.pem", bundle->files[BUNDLE_CRL]);
    keep_file(r, DIRECTORY_TOKEN, bundle->files[BUNDLE_TOKEN]);
    keep_file(r, DIRECTORY_ARCHIVE_KEY, bundle->files[BUNDLE_ARCHIVE_KEY]);
    keep_file(r, DIRECTORY_CREDENTIALS, bundle->files[BUNDLE_ARCHIVE_CREDENTIALS]);
    return CTL_OK;
}

/* --- Secrets --- */

static void keep_data(struct rebuild *r, const json_t *data, const char *key, const char *name)
{
    const char *encoded = field_text(data, key);
    struct buf text = {0};

    if (encoded[0] != '\0' && text_decode_base64(&text, encoded, strlen(encoded)))
        keep_file(r, name, text_of_buf(&text));
    buf_fini(&text);
}

static void keep_issued(struct rebuild *r, const json_t *data, const char *name, const char *suffix)
{
    struct path key = path_format("%s.%s", name, suffix);

    keep_data(r, data, key.text, path_format("ca/%s", key.text).text);
}

/* The names that follow from the release come last in a certificate, and are no aliases. */
static void split_off_release(json_t *plan, json_t *node)
{
    struct kubernetes_release release = kubernetes_release_of(plan);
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
            json_object_set_new(plan, "domain", json_string(release.domain));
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
        json_t *node = plan_parse_node(r->d->plan, name.text, &r->d->err);

        /* A pod's second file, and any other file, fails one of these. */
        if (node != NULL && plan_add_node(r->d->plan, node, &r->d->err) == DKV_OK) {
            keep_issued(r, data, name.text, "pem");
            keep_issued(r, data, name.text, "key");
            read_aliases(node, field_text(r->files, path_format("ca/%s.pem", name.text).text));
            split_off_release(r->d->plan, node);
        }
        json_decref(node);
    }
}

/* The Secret NAME-tls gives the release its name. */
static void read_release(json_t *plan, const json_t *metadata)
{
    const char *name = field_text(metadata, "name"), *suffix = strrchr(name, '-');

    if (suffix != NULL)
        json_object_set_new(plan, "cluster", json_stringn(name, (size_t)(suffix - name)));
    if (field_exists(metadata, "namespace"))
        json_object_set(plan, "namespace", json_object_get(metadata, "namespace"));
}

/* The archive's Secret is not needed, because `kubectl apply` leaves it alone. */
static int read_secrets(struct rebuild *r, struct dkv_slice bytes, const char *source)
{
    char *text = bundle_normalize(bytes);
    json_t *list = json_loads(text != NULL ? text : "", 0, NULL);
    const json_t *items = json_object_get(list, "items");

    for (size_t i = 0; i < json_array_size(items); i++) {
        const json_t *metadata = json_object_get(json_array_get(items, i), "metadata");
        const char *suffix = strrchr(field_text(metadata, "name"), '-');
        json_t *data = json_object_get(json_array_get(items, i), "data");

        if (text_is(suffix, "-tls")) {
            read_release(r->d->plan, metadata);
            read_tls_secret(r, data);
        } else if (text_is(suffix, "-token")) {
            keep_data(r, data, "root", DIRECTORY_TOKEN);
        } else if (text_is(suffix, "-ca")) {
            keep_issued(r, data, "ca", "key");
        }
    }
    json_decref(list);
    free(text);
    if (field_exists(r->files, "ca/crl.pem") && field_exists(r->files, DIRECTORY_TOKEN))
        return CTL_OK;
    return say_error(CTL_FAILED,
                     "%s is not the output of \"kubectl get secret NAME-tls NAME-token -o json\"",
                     source);
}

/* --- the directory --- */

static json_t *default_port(int flag)
{
    return json_loads(flags[flag].fallback, JSON_DECODE_ANY, NULL);
}

static int read_operands(struct rebuild *r, const struct args *args)
{
    int exit = CTL_OK;

    r->d->plan = json_pack("{s:i,s:s,s:s,s:i,s:s,s:{s:o,s:o,s:o},s:[],s:[],s:i}", "version",
                           PLAN_VERSION, "cluster", "dkv", "target", args->text[FLAG_TARGET],
                           "days", 0, "storage", flags[FLAG_STORAGE].fallback, "ports", "http",
                           default_port(FLAG_HTTP_PORT), "etcd", default_port(FLAG_ETCD_PORT),
                           "peer", default_port(FLAG_PEER_PORT), "nodes", "clients", "serial", 0);
    for (size_t i = 0; i < args->count && exit == CTL_OK; i++) {
        const char *source = input_name(args->operands[i]);
        struct buf bytes = {0};

        exit = input_read_all(args->operands[i], INPUT_BYTES_MAX, &bytes);
        if (exit == CTL_OK && plan_is_for(r->d->plan, "kubernetes"))
            exit = read_secrets(r, slice_of_buf(&bytes), source);
        else if (exit == CTL_OK)
            exit = read_bundle(r, slice_of_buf(&bytes), source);
        buf_fini(&bytes);
    }
    if (exit == CTL_OK && r->newest.hosts != NULL)
        exit = take_shared(r, args->has[FLAG_UNCHECKED]);
    return exit == CTL_OK ? directory_report(r->d, plan_check(r->d->plan, &r->d->err)) : exit;
}

static int check_issuer(const struct rebuild *r, const char *name)
{
    pem_certificates *cas = pem_read_certificates(field_text(r->files, "ca/ca.pem"));
    pem_certificates *chain =
        pem_read_certificates(field_text(r->files, path_format("ca/%s.pem", name).text));
    bool is_signed = false;

    for (int i = 0; i < sk_X509_num(cas) && sk_X509_num(chain) > 0 && !is_signed; i++)
        is_signed =
            X509_verify(sk_X509_value(chain, 0), X509_get0_pubkey(sk_X509_value(cas, i))) == 1;
    pem_free_certificates(chain);
    pem_free_certificates(cas);
    return is_signed
               ? CTL_OK
               : say_error(CTL_FAILED, "the files are not of one cluster: %s has another CA", name);
}

/* The file may have more, as ca.pem does once a rotation has begun. */
static bool has_text(const struct directory *d, const char *name, const char *text)
{
    struct buf found = {0};
    bool is_there = files_read(directory_path(d, name).text, &found, NULL) == DKV_OK &&
                    strstr(text_of_buf(&found), text) != NULL;

    buf_fini(&found);
    return is_there;
}

/* It overwrites nothing.  The plan comes last, because it records that the rest is there. */
static int write_missing(struct rebuild *r)
{
    struct directory *d = r->d;

    if (path_exists(directory_path(d, DIRECTORY_PLAN).text)) {
        if (has_text(d, "ca/ca.pem", field_text(r->files, "ca/ca.pem")))
            return CTL_OK;
        return say_error(
            CTL_FAILED,
            "%s has a cluster without the CA of these files; name no files, or a new --dir",
            d->path.text);
    }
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
    directory_stage_plan(d);
    if (file_set_commit(&d->files) == DKV_OK)
        say("Rebuilt %s from the files of the nodes.", d->path.text);
    return directory_report(d, d->files.status);
}

int directory_rebuild(const struct ctl *ctl)
{
    struct directory *d = directory_new(ctl);
    struct rebuild r = {.d = d, .files = json_object()};
    int exit = read_operands(&r, &ctl->args);

    for (size_t i = 0; i < plan_node_count(d->plan) && exit == CTL_OK; i++)
        exit = check_issuer(&r, field_text(plan_node(d->plan, i), "name"));
    if (exit == CTL_OK)
        exit = directory_report(d, file_set_mkdir(&d->files, d->path.text, 0700));
    if (exit == CTL_OK)
        exit = directory_report(d, files_lock(d->path.text, &d->lock, &d->err));
    if (exit == CTL_OK)
        exit = write_missing(&r);
    bundle_fini(&r.newest);
    json_decref(r.files);
    directory_free(d);
    return exit;
}
