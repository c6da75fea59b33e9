#include "cli/init/exposed.h"

#include "cli/ctl/target.h"

static const char *const fields[LINEAGE_KINDS] = {
    [LINEAGE_TOKEN] = "token", [LINEAGE_KEY] = "key", [LINEAGE_CA] = "ca"};

static const json_t *record_of(const struct directory *d, const char *node)
{
    return json_object_get(json_object_get(d->topology, "exposed"), node);
}

static void add_current(json_t *record, const struct bundle *secrets, enum lineage_kind kind)
{
    struct fingerprint id = lineage_first(secrets->lineage, LINEAGE_CURRENT, kind);

    if (id.text[0] != '\0')
        json_object_set_new(record, fields[kind], json_string(id.text));
}

int exposed_record(struct directory *d, const char *node)
{
    struct bundle secrets;
    int exit = directory_read_secrets(d, NULL, &secrets);
    json_t *record = json_object();

    add_current(record, &secrets, LINEAGE_TOKEN);
    add_current(record, &secrets, LINEAGE_KEY);
    /* Each pod mounts the keys of all nodes, and only a new CA ends those. */
    if (topology_is_for(d->topology, "kubernetes"))
        add_current(record, &secrets, LINEAGE_CA);
    if (!json_is_object(json_object_get(d->topology, "exposed")))
        json_object_set_new(d->topology, "exposed", json_object());
    json_object_set_new(json_object_get(d->topology, "exposed"), node, record);
    bundle_fini(&secrets);
    return exit;
}

bool exposed_is_recorded(const struct directory *d, const char *node)
{
    return record_of(d, node) != NULL;
}

static bool has_current(const json_t *record, const struct bundle *secrets, enum lineage_kind kind)
{
    struct lineage_entry entry;

    for (const char *at = secrets->lineage; lineage_next(&at, &entry);) {
        if (entry.state == LINEAGE_CURRENT && entry.kind == kind && fields[kind] != NULL &&
            field_is(record, fields[kind], entry.id.text))
            return true;
    }
    return false;
}

bool exposed_has(const struct directory *d, const struct bundle *secrets, enum lineage_kind kind)
{
    json_t *all = json_object_get(d->topology, "exposed");

    for (void *at = json_object_iter(all); at != NULL; at = json_object_iter_next(all, at)) {
        if (has_current(json_object_iter_value(at), secrets, kind))
            return true;
    }
    return false;
}

static int refuse(const struct directory *d, const char *name, const char *secret,
                  const char *remedy)
{
    const char *values[FLAG_COUNT] = {[FLAG_DIR] = d->path.text};
    char *repetition = target_command_with(values, "bundle revoke", WORDS(name));

    (void)fflush(stdout);
    say_error(CTL_CONDITION,
              "the revocation is not complete, because the machine of %s still has %s. Run this, "
              "and take the steps that it prints:\n  %s\nThen complete the revocation:\n  %s",
              name, secret, directory_bundle_command(d, remedy).text, repetition);
    free(repetition);
    return CTL_CONDITION;
}

static int check_record(const struct directory *d, const char *name, const struct bundle *secrets)
{
    const json_t *record = record_of(d, name);

    if (has_current(record, secrets, LINEAGE_TOKEN))
        return refuse(d, name, "the root token", "bundle rotate-token");
    if (has_current(record, secrets, LINEAGE_KEY))
        return refuse(d, name, "the archive's key", "bundle rotate-archive-key");
    /* The nodes trust the old CA until the last step is complete. */
    if (has_current(record, secrets, LINEAGE_CA) ||
        (field_exists(record, fields[LINEAGE_CA]) &&
         topology_rotation(d->topology) == ROTATION_RETIRE))
        return refuse(d, name, "the keys of all pods", "bundle rotate-ca");
    return CTL_OK;
}

int exposed_check(struct directory *d, const char *name)
{
    struct bundle secrets = {0};
    int exit = exposed_is_recorded(d, name) ? directory_read_secrets(d, NULL, &secrets) : CTL_OK;

    if (exit == CTL_OK)
        exit = check_record(d, name, &secrets);
    bundle_fini(&secrets);
    return exit;
}
