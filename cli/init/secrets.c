#include "cli/init/secrets.h"

#include <string.h>

#include "archive/store/key_file.h"
#include "base/mem.h"
#include "base/slice.h"
#include "cli/init/kubernetes.h"

/* A node that has missed more renewals still has the retired secrets to go by. */
enum { ISSUED_MAX = 32 };

const char *const directory_secret_names[SECRET_KINDS] = {
    [LINEAGE_TOKEN] = DIRECTORY_TOKEN,
    [LINEAGE_KEY] = DIRECTORY_ARCHIVE_KEY,
    [LINEAGE_CREDENTIALS] = DIRECTORY_CREDENTIALS,
};

/* --- what was generated --- */

/* Reads secrets.yaml as publish.c writes it. */
static char *decode_data(const char *yaml, const char *key)
{
    struct path start = path_format("\n  %s: ", key);
    const char *at = strstr(yaml, start.text);

    if (at == NULL)
        return NULL;
    at += strlen(start.text);
    return kubernetes_decode((struct dkv_slice){at, strcspn(at, "\n")});
}

static bool decode_secrets(const char *yaml, struct bundle *bundle)
{
    bundle->files[BUNDLE_CA] = decode_data(yaml, "ca.pem");
    bundle->files[BUNDLE_TOKEN] = decode_data(yaml, "root");
    bundle->files[BUNDLE_ARCHIVE_KEY] = decode_data(yaml, "key");
    bundle->files[BUNDLE_ARCHIVE_CREDENTIALS] = decode_data(yaml, "credentials");
    bundle->lineage = decode_data(yaml, "root" LINEAGE_SUFFIX);
    return bundle->files[BUNDLE_TOKEN] != NULL;
}

bool directory_read_published(const struct directory *d, const char *node,
                              struct bundle *bundle_out)
{
    char *text = bundle_read_text(directory_path(d, directory_bundle_name(d, node).text).text);
    bool is_whole = false;

    *bundle_out = (struct bundle){0};
    if (text != NULL && topology_is_for(d->topology, "kubernetes"))
        is_whole = decode_secrets(text, bundle_out);
    else if (text != NULL)
        is_whole = bundle_decode(slice_of(text), bundle_out, &(struct dkv_error){0}) == DKV_OK;
    free(text);
    return is_whole;
}

/* --- the directory's own files --- */

/* In a directory of 0.5, the last bundles tell which secrets the operator has replaced since. */
static char *read_lineage(struct directory *d)
{
    char *lineage = NULL;

    if (path_exists(directory_path(d, DIRECTORY_LINEAGE).text))
        return directory_read(d, DIRECTORY_LINEAGE);
    for (size_t i = 0; i < topology_node_count(d->topology) && lineage == NULL; i++) {
        struct bundle last;

        if (directory_read_published(d, field_text(topology_node(d->topology, i), "name"), &last)) {
            secrets_record(&last);
            lineage = last.lineage;
            last.lineage = NULL;
        }
        bundle_fini(&last);
    }
    lineage_remove_issued(&lineage);
    return lineage;
}

static char *read_secret(struct directory *d, const struct bundle *fallback, enum lineage_kind kind)
{
    const char *text = fallback != NULL ? fallback->files[secret_kinds[kind].file] : NULL;

    if (text != NULL && !path_exists(directory_path(d, directory_secret_names[kind]).text))
        return xstrdup(text);
    return directory_read(d, directory_secret_names[kind]);
}

int directory_read_secrets(struct directory *d, const struct bundle *fallback,
                           struct bundle *secrets_out)
{
    const json_t *archive = json_object_get(d->topology, "archive");
    char **files = secrets_out->files;
    struct envelope_keys keys;

    *secrets_out = (struct bundle){.cluster = xstrdup(field_text(d->topology, "cluster")),
                                   .lineage = read_lineage(d)};
    files[BUNDLE_CA] = directory_read(d, "ca/ca.pem");
    files[BUNDLE_TOKEN] = directory_read(d, DIRECTORY_TOKEN);
    if (archive != NULL)
        files[BUNDLE_ARCHIVE_KEY] = read_secret(d, fallback, LINEAGE_KEY);
    if (field_is_true(archive, "credentials"))
        files[BUNDLE_ARCHIVE_CREDENTIALS] = read_secret(d, fallback, LINEAGE_CREDENTIALS);
    if (d->files.status != DKV_OK)
        return directory_report(d, d->files.status);
    if (archive != NULL && key_file_parse(files[BUNDLE_ARCHIVE_KEY], &keys, &d->err) != DKV_OK)
        return say_error(CTL_FAILED, "%s: %s", directory_path(d, DIRECTORY_ARCHIVE_KEY).text,
                         d->err.text);
    secrets_record(secrets_out);
    return CTL_OK;
}

/* The lineage comes last, or a crash would leave a retired secret in use. */
void directory_stage_secrets(struct directory *d, const struct bundle *secrets)
{
    for (unsigned kind = 0; kind < SECRET_KINDS; kind++) {
        const char *name = directory_secret_names[kind];
        const char *text = secrets->files[secret_kinds[kind].file];
        char *found = bundle_read_text(directory_path(d, name).text);

        if (text != NULL && !text_is(found, text))
            directory_stage(d, name, xstrdup(text), 0600);
        free(found);
    }
    directory_stage(d, DIRECTORY_LINEAGE, xstrdup(secrets->lineage), 0600);
}

int directory_check_retired(const struct directory *d, const struct bundle *secrets)
{
    for (unsigned kind = 0; kind < SECRET_KINDS; kind++) {
        if (lineage_has(secrets->lineage, LINEAGE_RETIRED, kind,
                        lineage_first(secrets->lineage, LINEAGE_CURRENT, kind)))
            return say_error(CTL_FAILED, "%s has a retired %s; %s",
                             directory_path(d, directory_secret_names[kind]).text,
                             secret_kinds[kind].name, secret_kinds[kind].remedy);
    }
    return CTL_OK;
}

void directory_add_issued(const struct directory *d, const char *node, char **lineage)
{
    char *serials = ca_list_serials(&d->ca, CA_VALID, node);
    size_t left = 0;

    for (const char *at = serials; *at != '\0'; at++)
        left += *at == '\n';
    for (char *rest = serials; left > 0; left--) {
        const char *serial = strsep(&rest, "\n");

        if (left <= ISSUED_MAX)
            lineage_add(lineage, LINEAGE_ISSUED, LINEAGE_CERTIFICATE, fingerprint_of_text(serial));
    }
    free(serials);
}
