#include "cli/init/exposed.h"

#include <string.h>

#include "base/shell.h"
#include "cli/ctl/target.h"
#include "cli/init/remote.h"
#include "cli/term/escape.h"

static const char *const fields[LINEAGE_KINDS] = {
    [LINEAGE_TOKEN] = "token", [LINEAGE_KEY] = "key", [LINEAGE_CA] = "ca"};

static json_t *record_of(const struct directory *d, const char *node)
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

/* --- what an exposed secret has made --- */

struct review {
    const char *const *kept;
    const char *client;      /* whose certificate is exposed; NULL for a node's root token */
    struct fingerprint root; /* of the present root token, which no revoked machine has */
    json_t *holders;         /* all tokens, and all users with "user:" before their names */
    struct buf lines, flags; /* for those that are neither cleared nor confirmed */
};

static int fetch_holders(struct ctl *ctl, struct review *r, const char *list, const char *prefix)
{
    struct call call = {0};
    int exit;

    call_path(&call, "/access/", slice_of(list));
    exit = client_do(&ctl->client, &call);
    FOR_EACH_JSON (holder, json_object_get(call.json, list)) {
        json_object_set_new(holder, "name",
                            json_sprintf("%s%s", prefix, field_text(holder, "name")));
        json_array_append(r->holders, holder);
    }
    call_fini(&call);
    return exit;
}

static bool is_admin(const json_t *holder)
{
    static const char admin[] = "allow admin ";

    FOR_EACH_JSON (rule, json_object_get(holder, "rules")) {
        const char *text =
            json_is_string(rule) ? json_string_value(rule) : field_text(rule, "literal");

        if (strncmp(text, admin, strlen(admin)) == 0)
            return true;
    }
    FOR_EACH_JSON (role, json_object_get(holder, "roles")) {
        if (json_is_string(role) && strcmp(json_string_value(role), "root") == 0)
            return true;
    }
    return false;
}

/* The client's own token may be gone already, and then only a maker tells. */
static bool client_was_admin(const struct review *r)
{
    struct path user = path_format("user:%s", r->client);

    FOR_EACH_JSON (holder, r->holders) {
        if (field_is(holder, "maker", r->client) || field_is(holder, "maker", user.text))
            return true;
        if ((field_is(holder, "certificate", r->client) || field_is(holder, "name", user.text)) &&
            is_admin(holder))
            return true;
    }
    return false;
}

/* Users and the tokens of release 0.11 have no origin, so they may come from any secret.  So may
 * the token of another admin, because a revoked maker breaks the chain. */
static bool is_cleared(const struct review *r, const json_t *holder)
{
    const char *origin = field_text(holder, "origin");

    if (r->client != NULL)
        return field_is(holder, "certificate", r->client) ||
               (origin[0] != '\0' && field_is(holder, "maker", "root"));
    return origin[0] != '\0' && strncmp(r->root.text, origin, strlen(origin)) == 0;
}

static void review_one(struct review *r, const json_t *holder)
{
    const char *name = field_text(holder, "name");
    bool is_kept = false;

    if (is_cleared(r, holder) || remote_has_expired(holder))
        return;
    for (size_t i = 0; r->kept[i] != NULL; i++)
        is_kept |= strcmp(r->kept[i], name) == 0;
    buf_add_text(&r->flags, " --keep ");
    shell_add_word(&r->flags, slice_of(name));
    if (is_kept)
        return;
    buf_add_text(&r->lines, "  ");
    escape_line(&r->lines, slice_of(name));
    if (field_exists(holder, "maker")) {
        buf_add_text(&r->lines, ", made by ");
        escape_line(&r->lines, slice_of(field_text(holder, "maker")));
    }
    if (field_exists(holder, "created"))
        buf_addf(&r->lines, ", at %s", field_text(holder, "created"));
    buf_add_u8(&r->lines, '\n');
}

static int refuse_tokens(const struct directory *d, const char *name, struct review *r)
{
    const char *values[FLAG_COUNT] = {[FLAG_DIR] = d->path.text};
    char *repetition = target_command_with(values, "bundle revoke", WORDS(name));
    char *revocation = directory_command(d, "token revoke", WORDS("NAME"));

    say_error(
        CTL_CONDITION,
        "the revocation is not complete, because these may come from the %s of %s:\n%sRevoke each "
        "one that you do not know, or for a user take \"user delete\":\n  %s\nThen confirm the "
        "others, and leave out the revoked ones:\n  %s%s",
        r->client != NULL ? "certificate" : "root token on the machine", name,
        buf_to_text(&r->lines), revocation, repetition, buf_to_text(&r->flags));
    free(revocation);
    free(repetition);
    return CTL_CONDITION;
}

static int review_all(struct ctl *ctl, const struct directory *d, const char *name,
                      struct review *r)
{
    int exit = fetch_holders(ctl, r, "tokens", "");

    if (exit == CTL_OK)
        exit = fetch_holders(ctl, r, "users", "user:");
    if (exit != CTL_OK)
        return say_error(exit, "the tokens that %s may have made are not checked; repeat this",
                         name);
    if (r->client != NULL && !client_was_admin(r))
        return CTL_OK;
    FOR_EACH_JSON (holder, r->holders)
        review_one(r, holder);
    return r->lines.len > 0 ? refuse_tokens(d, name, r) : CTL_OK;
}

int exposed_check_tokens(struct ctl *ctl, struct directory *d, const char *name)
{
    json_t *record = record_of(d, name);
    struct review r = {.kept = ctl->args.kept, .client = record == NULL ? name : NULL};
    struct bundle secrets = {0};
    int exit;

    if (field_is_true(record, "reviewed"))
        return CTL_OK;
    exit = directory_read_secrets(d, NULL, &secrets);
    if (exit == CTL_OK)
        r.root = lineage_first(secrets.lineage, LINEAGE_CURRENT, LINEAGE_TOKEN);
    bundle_fini(&secrets);
    r.holders = json_array();
    if (exit == CTL_OK)
        exit = review_all(ctl, d, name, &r);
    json_decref(r.holders);
    buf_fini(&r.lines);
    buf_fini(&r.flags);
    if (exit != CTL_OK || record == NULL)
        return exit;
    json_object_set_new(record, "reviewed", json_true());
    return directory_publish(d);
}
