/* `dkvctl bundle rotate-token` and `rotate-archive-key`.  They contact nobody, so they work at any
 * step of a CA's rotation, and while nodes are down. */
#include "archive/store/key_file.h"
#include "cli/init/exposed.h"

static int replace_secret(struct directory *d, struct bundle *secrets, enum lineage_kind kind)
{
    char *fresh = kind == LINEAGE_KEY ? directory_make_archive_key() : directory_make_token();
    struct envelope_keys keys;
    struct buf text = {0};

    if (fresh == NULL)
        return say_error(CTL_FAILED, "the system gives no random numbers");
    buf_addf(&text, "%s%s", fresh, kind == LINEAGE_KEY ? secrets->files[BUNDLE_ARCHIVE_KEY] : "");
    bundle_set_file(secrets, secret_kinds[kind].file, buf_to_text(&text));
    buf_fini(&text);
    free(fresh);
    if (kind == LINEAGE_KEY &&
        key_file_parse(secrets->files[BUNDLE_ARCHIVE_KEY], &keys, &d->err) != DKV_OK)
        return say_error(CTL_LIMIT,
                         "%s is full; remove keys that no object needs, as docs/archive.md says",
                         directory_path(d, DIRECTORY_ARCHIVE_KEY).text);
    secrets_record(secrets);
    return CTL_OK;
}

/* All that a revoked node has goes at once, so a node that takes the new token has the new key. */
int directory_rotate(struct directory *d, enum lineage_kind wanted, bool is_new_out[SECRET_KINDS])
{
    struct bundle secrets;
    int exit = directory_read_secrets(d, NULL, &secrets);

    for (unsigned kind = 0; kind < SECRET_KINDS && exit == CTL_OK; kind++) {
        is_new_out[kind] = kind == wanted || exposed_has(d, &secrets, kind);
        if (is_new_out[kind])
            exit = replace_secret(d, &secrets, kind);
    }
    if (exit == CTL_OK)
        exit = directory_publish_with(d, &secrets);
    if (exit == CTL_OK)
        exit = directory_check_retired(d, &secrets);
    bundle_fini(&secrets);
    return exit;
}

void directory_print_rotated(const struct directory *d, const bool is_new[SECRET_KINDS])
{
    for (unsigned kind = 0; kind < SECRET_KINDS; kind++) {
        if (is_new[kind])
            printf("Made a new %s in %s. %s\n", secret_kinds[kind].name,
                   path_for_shell(directory_path(d, directory_secret_names[kind]).text).text,
                   kind == LINEAGE_KEY ? "The old keys stay for older objects."
                                       : "The old one is valid until a node has it.");
    }
    printf("Back up %s again%s.\n", path_for_shell(d->path.text).text,
           is_new[LINEAGE_KEY] ? ", because an older copy cannot recover the archive" : "");
}

static int rotate(const struct ctl *ctl, struct directory *d, enum lineage_kind kind)
{
    bool is_new[SECRET_KINDS];
    int exit = directory_rotate(d, kind, is_new);

    if (exit == CTL_OK && ctl->output == OUTPUT_JSON) {
        print_json(d->topology);
    } else if (exit == CTL_OK) {
        directory_print_rotated(d, is_new);
        puts("Install the files; no node restarts:");
        directory_print_install(d, NULL, true);
    }
    return exit;
}

static int rotate_token(struct ctl *ctl, struct directory *d)
{
    return rotate(ctl, d, LINEAGE_TOKEN);
}

static int rotate_archive_key(struct ctl *ctl, struct directory *d)
{
    if (field_exists(d->topology, "archive"))
        return rotate(ctl, d, LINEAGE_KEY);
    if (topology_is_for(d->topology, "kubernetes"))
        return say_error(CTL_FAILED, "%s has no archive key; fetch that of the release: %s",
                         d->path.text, directory_sync_command(d).text);
    return say_error(CTL_FAILED,
                     "%s has no archive; \"dkvctl bundle renew --archive URL\" adds one",
                     d->path.text);
}

int run_bundle_rotate_token(struct ctl *ctl)
{
    return directory_run_keyless(ctl, rotate_token);
}

int run_bundle_rotate_archive_key(struct ctl *ctl)
{
    return directory_run_keyless(ctl, rotate_archive_key);
}
