#include "cli/init/recoverable.h"

#include <libgen.h>

#include "archive/store/fingerprints.h"
#include "archive/store/key_file.h"
#include "base/slice.h"
#include "base/text.h"
#include "cli/init/secrets.h"
#include "setup/pem.h"

/* Bundles are replaced by renames, so no lock is needed, and a running command delays no status. */
static struct directory *open_if_present(const char *path)
{
    struct directory *d = directory_new_at(path);
    char *text = bundle_read_text(directory_path(d, DIRECTORY_PLAN).text);

    d->topology = json_loads(text != NULL ? text : "", 0, NULL);
    free(text);
    topology_upgrade(d->topology);
    if (topology_check(d->topology, &d->err) == DKV_OK)
        return d;
    directory_free(d);
    return NULL;
}

static struct directory *open_beside_config(const struct ctl *ctl)
{
    const char *config = ctl->args.config.path;
    struct path path = path_format("%s", config != NULL ? config : "");

    return config != NULL ? open_if_present(dirname(path.text)) : NULL;
}

static struct archive_fingerprints fingerprints_of(const struct bundle *bundle)
{
    const char *credentials = bundle->files[BUNDLE_ARCHIVE_CREDENTIALS];
    struct envelope_keys keys = {0};

    if (bundle->files[BUNDLE_ARCHIVE_KEY] != NULL &&
        key_file_parse(bundle->files[BUNDLE_ARCHIVE_KEY], &keys, &(struct dkv_error){0}) != DKV_OK)
        keys.count = 0;
    return archive_fingerprints_of(bundle_setting(bundle, "archive", "url").text,
                                   bundle_setting(bundle, "archive", "endpoint").text,
                                   credentials != NULL ? credentials : "", &keys);
}

static bool has_keys(const struct archive_fingerprints *own, const json_t *needed)
{
    for (size_t i = 0; i < json_array_size(needed); i++) {
        size_t at = 0;

        while (at < own->keys_count &&
               !text_is(json_string_value(json_array_get(needed, i)), own->keys[at]))
            at++;
        if (at == own->keys_count)
            return false;
    }
    return true;
}

static bool lists(const json_t *trust, const char *list, const char *field, const char *value)
{
    const json_t *all = json_object_get(trust, list);

    for (size_t i = 0; i < json_array_size(all); i++) {
        if (field_is(json_array_get(all, i), field, value))
            return true;
    }
    return false;
}

static bool has_retired_ca(const struct bundle *bundle, const json_t *trust)
{
    pem_certificates *cas = pem_read_certificates(bundle->files[BUNDLE_CA]);
    int count = sk_X509_num(cas);
    bool is_retired = count > 0 && field_exists(trust, "cas") &&
                      !lists(trust, "cas", "key", x509_key_id(sk_X509_value(cas, count - 1)).text);

    pem_free_certificates(cas);
    return is_retired;
}

static bool has_invalid_certificate(const struct bundle *bundle, const json_t *trust)
{
    pem_certificates *chain = pem_read_certificates(bundle->files[BUNDLE_CERTIFICATE]);
    bool is_invalid = false;

    if (sk_X509_num(chain) > 0) {
        char *serial = x509_serial(sk_X509_value(chain, 0));

        is_invalid =
            !x509_lasts(sk_X509_value(chain, 0), 0) || lists(trust, "revoked", "serial", serial);
        free(serial);
    }
    pem_free_certificates(chain);
    return is_invalid;
}

static bool lacks_keys_of_directory(const struct directory *d, const struct bundle *bundle)
{
    char *text = bundle_read_text(directory_path(d, DIRECTORY_ARCHIVE_KEY).text);
    struct bundle copy = {0};
    bool lacks_keys;

    bundle_set_file(&copy, BUNDLE_ARCHIVE_KEY, bundle->files[BUNDLE_ARCHIVE_KEY]);
    lacks_keys = secrets_add_keys(&copy, text);
    bundle_fini(&copy);
    free(text);
    return lacks_keys;
}

/* `used` has the fingerprints of the archive's writer, and `trust` the leader's certificates.  NULL if
 * nothing is wrong. */
/* Its `text` is NULL if there is none.  The command and the `rest` follow it in a warning. */
struct obstacle {
    const char *text, *command, *rest;
};

static struct obstacle find_obstacle(const struct directory *d, const struct bundle *bundle,
                                     const json_t *used, const json_t *trust)
{
    struct archive_fingerprints own = fingerprints_of(bundle);
    bool has_settings = bundle->files[BUNDLE_CONF] != NULL;

    if (has_retired_ca(bundle, trust))
        return (struct obstacle){
            .text = "it has a retired CA. Rebuild the directory, as docs/certificates.md says"};
    if (has_settings &&
        (own.keys_count == 0 || (used != NULL && !field_is(used, "location", own.location))))
        return (struct obstacle){"it lacks the archive's URL or endpoint. Run", "bundle renew",
                                 " with --archive"};
    if (field_exists(d->topology, "archive") && lacks_keys_of_directory(d, bundle))
        return (struct obstacle){"it lacks a key of " DIRECTORY_ARCHIVE_KEY ". Run", "bundle renew",
                                 ""};
    if (has_invalid_certificate(bundle, trust))
        return (struct obstacle){"its certificate has expired or was revoked. Run", "bundle renew",
                                 ""};
    if (used == NULL)
        return (struct obstacle){.text = "the leader has not told which keys it has"};
    if (!has_keys(&own, json_object_get(used, "keys")))
        return (struct obstacle){"it lacks a key that the nodes have. Run", "bundle sync", ""};
    if ((has_settings || own.credentials[0] != '\0') && field_exists(used, "credentials") &&
        !field_is(used, "credentials", own.credentials))
        return (struct obstacle){"the nodes have other credentials. Install it, or give theirs to",
                                 "bundle renew", " with --archive-credentials"};
    return (struct obstacle){0};
}

static const json_t *find_leader(const json_t *report)
{
    return field_find_named(json_object_get(report, "members"), field_text(report, "leader"));
}

static bool warn_of_node(const struct directory *d, const char *node, const json_t *trust,
                         json_t *report)
{
    const json_t *used = json_object_get(json_object_get(report, "archive"), "fingerprints");
    struct obstacle obstacle = {"it is missing or corrupted. Run", "bundle renew", ""};
    struct path text, step = {0};
    struct bundle bundle;

    if (directory_read_published(d, node, &bundle))
        obstacle = find_obstacle(d, &bundle, used, trust);
    bundle_fini(&bundle);
    /* The node that has answered may be as outdated as the directory. */
    if (obstacle.text == NULL && find_leader(report) != NULL &&
        !field_exists(find_leader(report), "endpoint"))
        obstacle = (struct obstacle){
            "the leader has not told which keys it has. If it refuses the token, run",
            "bundle sync", " with its files"};
    if (obstacle.text == NULL)
        return false;
    if (obstacle.command != NULL)
        step = path_format(" \"%s\"%s", directory_bundle_command(d, obstacle.command).text,
                           obstacle.rest);
    text = directory_path(d, directory_bundle_name(d, node).text);
    text = path_format("%s may not recover the archive: %s%s.", path_for_shell(text.text).text,
                       obstacle.text, step.text);
    text_make_utf8(text.text);
    json_array_append_new(json_object_get(report, "warnings"), json_string(text.text));
    return true;
}

static void warn_of_first_bundle(struct ctl *ctl, const struct directory *d, json_t *report)
{
    const json_t *leader = find_leader(report);
    struct endpoint endpoint;
    struct call call = {.only = &endpoint};

    call_path(&call, "/certificates", slice_of(""));
    if (field_exists(leader, "endpoint") &&
        endpoint_parse(slice_of(field_text(leader, "endpoint")), true, &endpoint) == NULL)
        (void)client_try(&ctl->client, &call);
    for (size_t i = 0; i < topology_node_count(d->topology); i++) {
        if (warn_of_node(d, field_text(topology_node(d->topology, i), "name"), call.json, report))
            break;
    }
    call_fini(&call);
}

void recoverable_add_warning(struct ctl *ctl, json_t *report)
{
    struct directory *d;

    if (!field_exists(report, "archive"))
        return;
    d = open_beside_config(ctl);
    if (d == NULL)
        d = open_if_present(".");
    if (d == NULL)
        return;
    if (field_is(report, "cluster", field_text(d->topology, "cluster")))
        warn_of_first_bundle(ctl, d, report);
    directory_free(d);
}

void recoverable_explain_denial(const struct ctl *ctl)
{
    struct directory *d = open_beside_config(ctl);

    if (d == NULL)
        return;
    if (ctl->args.config.values[FLAG_TOKEN_FILE] != NULL)
        say_warning(
            "if the root token of %s is new, install its files. Otherwise that directory "
            "is outdated, and may not recover an archive; see \"dkvctl bundle sync --help\"",
            d->path.text);
    directory_free(d);
}
