/* `dkvctl bundle sync`, and the part of a rebuild that concerns secrets. */
#include "cli/init/sync.h"

#include <libgen.h>
#include <string.h>

#include "archive/store/key_file.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "base/slice.h"
#include "cli/files/stream.h"
#include "cli/init/kubernetes.h"

/* --- what the nodes have --- */

/* A key that the edit has removed stays, because the directory may get its last copy here. */
static bool apply_edit(struct bundle *bundle, enum lineage_kind kind, const char *text)
{
    struct bundle before = {0};
    bool is_applied;

    bundle_set_file(&before, BUNDLE_ARCHIVE_KEY, bundle->files[BUNDLE_ARCHIVE_KEY]);
    is_applied = secrets_apply_edit(bundle, kind, text);
    (void)secrets_add_keys(bundle, before.files[BUNDLE_ARCHIVE_KEY]);
    bundle_fini(&before);
    return is_applied;
}

/* Returns whether the key file was there. */
static bool apply_edits_beside(struct bundle *bundle, const char *operand)
{
    struct path name = path_format("%s", operand), copy = name;
    const char *parent = dirname(copy.text);
    bool has_keys = false;

    if (!text_is(basename(name.text), BUNDLE_RECORD))
        return false;
    for (unsigned kind = 0; kind < SECRET_KINDS; kind++) {
        enum bundle_file file = secret_kinds[kind].file;
        char *text = bundle_read_text(path_format("%s/%s", parent, bundle_file_names[file]).text);

        if (bundle->files[file] != NULL && apply_edit(bundle, kind, text))
            has_keys |= kind == LINEAGE_KEY;
        free(text);
    }
    return has_keys;
}

static int apply_edits(struct bundle *bundle, const char *operand, const char *appended_keys)
{
    struct dkv_error err = {0};
    struct envelope_keys keys;

    secrets_record(bundle);
    if (appended_keys[0] != '\0') {
        if (key_file_parse(appended_keys, &keys, &err) != DKV_OK)
            return say_error(CTL_FAILED, "%s: only archive.key may follow the bundle",
                             input_name(operand));
        (void)apply_edit(bundle, LINEAGE_KEY, appended_keys);
    } else if (!apply_edits_beside(bundle, operand) && bundle->files[BUNDLE_ARCHIVE_KEY] != NULL) {
        say_warning("%s lacks any key that was added to the node's archive.key by hand; if there "
                    "is one, append that file, and run \"dkvctl bundle sync\"",
                    input_name(operand));
    }
    return CTL_OK;
}

int sync_decode_bundle(struct dkv_slice bytes, const char *operand, struct bundle *bundle_out)
{
    char *normal = bundle_normalize(bytes);
    const char *text = normal != NULL ? normal : "";
    size_t len = bundle_measure(text);
    struct dkv_error err = {0};
    int exit = bundle_decode((struct dkv_slice){text, len}, bundle_out, &err) == DKV_OK
                   ? apply_edits(bundle_out, operand, text + len)
                   : say_error(CTL_FAILED, "%s %s", input_name(operand), err.text);

    free(normal);
    return exit;
}

static const json_t *find_secret(const json_t *items, const char *suffix)
{
    FOR_EACH_JSON (item, items) {
        if (text_is(strrchr(field_text(json_object_get(item, "metadata"), "name"), '-'), suffix))
            return item;
    }
    return NULL;
}

static char *decode_data(const json_t *items, const char *suffix, const char *key)
{
    return kubernetes_decode(
        slice_of(field_text(json_object_get(find_secret(items, suffix), "data"), key)));
}

void sync_decode_secrets(const json_t *items, struct bundle *bundle_out)
{
    const char *name = field_text(json_object_get(find_secret(items, "-tls"), "metadata"), "name");

    *bundle_out = (struct bundle){
        .cluster = xstrndup(name, name[0] != '\0' ? strlen(name) - strlen("-tls") : 0),
        .lineage = decode_data(items, "-token", "root" LINEAGE_SUFFIX)};
    bundle_out->files[BUNDLE_CA] = decode_data(items, "-tls", "ca.pem");
    bundle_out->files[BUNDLE_TOKEN] = decode_data(items, "-token", "root");
    bundle_out->files[BUNDLE_ARCHIVE_KEY] = decode_data(items, "-archive", "key");
    bundle_out->files[BUNDLE_ARCHIVE_CREDENTIALS] = decode_data(items, "-archive", "credentials");
    secrets_record(bundle_out);
}

static bool may_follow(const struct bundle *next, const struct bundle *now)
{
    return secrets_compare_cas(next, now) >= KIN_SUCCESSOR;
}

/* A serial depends on a clock, and an outdated directory may have issued the highest. */
static bool is_newer(const struct bundle *one, const struct bundle *other)
{
    if (may_follow(one, other) != may_follow(other, one))
        return may_follow(one, other);
    return one->serial >= other->serial;
}

static void absorb(struct bundle *newest, struct bundle *older)
{
    /* The merge retires the CAs that its result lacks. */
    bundle_set_file(older, BUNDLE_CA, newest->files[BUNDLE_CA]);
    (void)secrets_merge(older, newest);
    for (unsigned kind = 0; kind < SECRET_KINDS; kind++) {
        enum bundle_file file = secret_kinds[kind].file;

        if (older->files[file] != NULL)
            bundle_set_file(newest, file, older->files[file]);
    }
    secrets_record(newest);
    lineage_inherit(&newest->lineage, older->lineage);
    newest->serial = max_u64(newest->serial, older->serial);
}

int sync_combine(struct bundle *newest, struct bundle *bundle)
{
    struct bundle older = *bundle;
    int exit = CTL_OK;

    if (newest->cluster == NULL || is_newer(bundle, newest)) {
        older = *newest;
        *newest = *bundle;
    }
    *bundle = (struct bundle){0};
    if (older.cluster != NULL && secrets_compare_cas(newest, &older) == KIN_NONE)
        exit = say_error(CTL_FAILED, "the files are not of one cluster: %s has another CA than %s",
                         newest->node, older.node);
    else if (older.cluster != NULL)
        absorb(newest, &older);
    bundle_fini(&older);
    return exit;
}

json_t *sync_describe_archive(const struct bundle *bundle)
{
    json_t *archive;

    if (bundle->files[BUNDLE_ARCHIVE_KEY] == NULL ||
        (bundle->files[BUNDLE_CONF] != NULL &&
         bundle_setting(bundle, "archive", "url").text[0] == '\0'))
        return NULL;
    archive = json_pack("{s:b}", "credentials", bundle->files[BUNDLE_ARCHIVE_CREDENTIALS] != NULL);
    for (int i = 0; i < TOPOLOGY_ARCHIVE_KEYS; i++) {
        struct path value = bundle_setting(bundle, "archive", topology_archive_keys[i]);

        if (value.text[0] != '\0')
            json_object_set_new(archive, topology_archive_keys[i], json_string(value.text));
    }
    return archive;
}

/* --- the command --- */

/* A kubectl that has failed prints nothing, so an empty input must not pass for no Secrets. */
static int read_secrets(struct dkv_slice bytes, const char *operand, struct bundle *found)
{
    json_t *items = kubernetes_parse_items(bytes);

    bundle_fini(found);
    sync_decode_secrets(items, found);
    json_decref(items);
    if (found->files[BUNDLE_CA] != NULL && found->files[BUNDLE_TOKEN] != NULL)
        return CTL_OK;
    return say_error(CTL_FAILED,
                     "%s lacks the Secrets NAME-tls and NAME-token in JSON; if the release has "
                     "none yet, apply secrets.yaml directly",
                     input_name(operand));
}

static int read_operand(const struct directory *d, const char *operand, struct bundle *found)
{
    struct bundle bundle = {0};
    struct buf bytes = {0};
    int exit = input_read_all(operand, DIRECTORY_INPUT_BYTES_MAX, &bytes);

    if (exit == CTL_OK && topology_is_for(d->topology, "kubernetes")) {
        exit = read_secrets(slice_of_buf(&bytes), operand, found);
    } else if (exit == CTL_OK) {
        exit = sync_decode_bundle(slice_of_buf(&bytes), operand, &bundle);
        if (exit == CTL_OK)
            exit = sync_combine(found, &bundle);
    }
    bundle_fini(&bundle);
    buf_fini(&bytes);
    return exit;
}

static void tell_merge(const struct secrets_merge *merge)
{
    for (unsigned kind = 0; kind < SECRET_KINDS; kind++) {
        if (merge->is_outdated[kind])
            say("Took the newer %s from the nodes.", secret_kinds[kind].name);
        else if (merge->is_unproven[kind])
            say_warning("the directory has never had the nodes' %s, and will replace it; make sure "
                        "that its own is new",
                        secret_kinds[kind].name);
    }
    if (merge->lacked_keys)
        say("Took the missing archive keys from the nodes.");
}

/* The cluster may have got its archive, or the credentials, after the directory's backup. */
static void adopt_archive(json_t *topology, struct bundle *secrets, const struct bundle *found)
{
    const char *credentials = found->files[BUNDLE_ARCHIVE_CREDENTIALS];

    if (!field_exists(topology, "archive"))
        json_object_set_new(topology, "archive", sync_describe_archive(found));
    else if (lineage_first(secrets->lineage, LINEAGE_CURRENT, LINEAGE_CREDENTIALS).text[0] != '\0')
        return;
    if (credentials == NULL)
        return;
    json_object_set_new(json_object_get(topology, "archive"), "credentials", json_true());
    bundle_set_file(secrets, BUNDLE_ARCHIVE_CREDENTIALS, credentials);
}

static int merge_into(struct directory *d, struct bundle *secrets, const struct bundle *found)
{
    struct secrets_merge merge;

    if (found->node != NULL)
        directory_add_issued(d, found->node, &secrets->lineage);
    if (!may_follow(secrets, found))
        return say_error(CTL_FAILED,
                         "%s has a cluster without the CA of these files, so they may be another "
                         "cluster's. Only if it is from before a rotation, "
                         "give them to \"dkvctl bundle rotate-ca\" with a new --dir",
                         d->path.text);
    adopt_archive(d->topology, secrets, found);
    merge = secrets_merge(secrets, found);
    lineage_remove_issued(&secrets->lineage);
    if (found->serial > field_u64(d->topology, "serial"))
        json_object_set_new(d->topology, "serial", json_integer((json_int_t)found->serial));
    tell_merge(&merge);
    return CTL_OK;
}

int sync_directory(struct directory *d, const struct bundle *found)
{
    struct bundle secrets;
    int exit = directory_read_secrets(d, found, &secrets);

    if (exit == CTL_OK)
        exit = merge_into(d, &secrets, found);
    if (exit == CTL_OK) {
        directory_stage_secrets(d, &secrets);
        directory_stage_topology(d);
        exit = directory_report(d, file_set_commit(&d->files));
    }
    bundle_fini(&secrets);
    return exit;
}

static int sync_operands(struct ctl *ctl, struct directory *d)
{
    struct bundle found = {0};
    int exit = CTL_OK;

    if (topology_is_for(d->topology, "kubernetes") && ctl->args.count > 1)
        return say_error(CTL_USAGE, "name one file that has all Secrets of the release");
    for (size_t i = 0; i < ctl->args.count && exit == CTL_OK; i++)
        exit = read_operand(d, ctl->args.operands[i], &found);
    if (exit == CTL_OK)
        exit = sync_directory(d, &found);
    if (exit == CTL_OK)
        exit = directory_publish(d);
    if (exit == CTL_OK && ctl->output == OUTPUT_JSON)
        print_json(d->topology);
    else if (exit == CTL_OK)
        printf("%s has all secrets of these files.\n", path_for_shell(d->path.text).text);
    bundle_fini(&found);
    return exit;
}

int run_bundle_sync(struct ctl *ctl)
{
    return directory_run_keyless(ctl, sync_operands);
}
