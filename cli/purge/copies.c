#include "cli/purge/copies.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cli/ctl/target.h"
#include "cli/status/survey.h"

enum { LISTING_US = 120 * 1000 * 1000 };

static int find_backups(struct ctl *ctl, const json_t *nodes, json_t *purge)
{
    const json_t *members = json_object_get(purge, "members");
    json_t *backups = json_array();
    int exit = CTL_OK;

    for (size_t i = 0; i < json_array_size(members); i++) {
        const char *name = field_text(json_array_get(members, i), "name");
        const json_t *node = field_find_named(nodes, name);

        if (node == NULL)
            exit = say_error(
                CTL_FAILED,
                "%s cannot be reached at its own address, so its backups are not listed", name);
        else if (ctl_list_backups(ctl, node, backups) != CTL_OK)
            exit = CTL_FAILED;
    }
    for (size_t i = json_array_size(backups); i > 0; i--) {
        const json_t *backup = json_array_get(backups, i - 1);

        if (field_u64(backup, "revision") >= field_u64(purge, "revision") &&
            !field_is_true(backup, "other_identity"))
            json_array_remove(backups, i - 1);
    }
    json_object_set_new(purge, "backups", backups);
    return exit;
}

static void add_listing(json_t *purge, const json_t *listing)
{
    json_object_set(purge, "archive", json_object_get(listing, "objects"));
    json_object_set(purge, "archive_keeps_versions", json_object_get(listing, "keeps_versions"));
}

static int find_objects(struct ctl *ctl, json_t *purge)
{
    struct call call = {.wait_us = LISTING_US};
    int exit;

    call_path(&call, "/purge/archive", slice_of(""));
    exit = client_try(&ctl->client, &call);
    if (exit == CTL_OK && field_u64(call.json, "revision") < field_u64(purge, "revision"))
        exit = say_error(CTL_FAILED, "the archive is not listed, because the node is behind");
    else if (exit == CTL_OK)
        add_listing(purge, call.json);
    else if (call_failed_with(&call, "no_archive"))
        exit = CTL_OK;
    else
        exit = say_error(CTL_FAILED, "the archive may hold old values, and cannot be listed: %s",
                         call.verdict.text);
    call_fini(&call);
    return exit;
}

/* The name of an object begins with its cluster's identity, of which a takeover keeps one half. */
static void mark_other_identities(const json_t *nodes, const json_t *folders)
{
    for (size_t i = 0; i < json_array_size(folders); i++) {
        json_t *folder = json_array_get(folders, i);
        bool is_own = false;

        FOR_EACH_JSON (node, nodes) {
            const char *identity = field_text(node, "identity");

            is_own = is_own ||
                     (identity[0] != '\0' &&
                      strncmp(field_text(folder, "first"), identity, strlen(identity) / 2) == 0);
        }
        json_object_set_new(folder, "other_identity", json_boolean(!is_own));
    }
}

int copies_find(struct ctl *ctl, json_t *purge)
{
    json_t *survey = survey_take(&ctl->client);
    const json_t *nodes = json_object_get(survey, "nodes");
    int exit = find_backups(ctl, nodes, purge);

    if (find_objects(ctl, purge) != CTL_OK)
        exit = CTL_FAILED;
    mark_other_identities(nodes, json_object_get(purge, "archive"));
    json_decref(survey);
    return exit;
}

static void print_and_reset(struct buf *line)
{
    print_line(slice_of_buf(line));
    buf_fini(line);
}

static void print_command(const struct ctl *ctl, const char *name, const char *const *words)
{
    char *command = target_command(ctl, name, words);

    printf("  %s\n", command);
    free(command);
}

/* Prints the heading before the first line, and returns whether there was one. */
static bool list_copies(const json_t *copies, bool has_other_identity, const char *heading)
{
    bool has_any = false;

    FOR_EACH_JSON (copy, copies) {
        struct buf line = {0};

        if (field_is_true(copy, "other_identity") != has_other_identity)
            continue;
        if (!has_any)
            printf("\n%s\n", heading);
        has_any = true;
        if (field_exists(copy, "file"))
            buf_addf(&line, "  %s: %s", field_text(copy, "node"), field_text(copy, "file"));
        else
            buf_addf(&line, "  %s", field_text(copy, "first"));
        print_and_reset(&line);
        if (field_u64(copy, "count") <= 1)
            continue;
        buf_addf(&line, "    to %s (%" PRIu64 " objects)", field_text(copy, "last"),
                 field_u64(copy, "count"));
        print_and_reset(&line);
    }
    return has_any;
}

/* Another identity may be this cluster's before a recovery, or that of a cluster that runs. */
static void print_other_identities(const json_t *purge)
{
    if (list_copies(json_object_get(purge, "backups"), true,
                    "These backups are of another cluster with the same names, or of release 0.3:"))
        puts("Those from this one's past may hold old values. If the cluster shares backup.dir, "
             "keep "
             "them,\nand give each cluster a directory of its own.");
    if (list_copies(json_object_get(purge, "archive"), true,
                    "These objects below archive.url are of another cluster:"))
        puts("Keep them if that cluster still uses the archive. If this one was recovered from it, "
             "they may\nhold old values, and a recovery may need them until archive.url has a new "
             "prefix.");
}

static void print_backups(const struct ctl *ctl, const json_t *backups)
{
    if (!list_copies(backups, false, "These backups may still hold old values:"))
        return;
    puts("Save a new one, and then delete them:");
    print_command(ctl, "snapshot save", WORDS("FILE"));
}

static void print_objects(const struct ctl *ctl, const json_t *folders)
{
    if (!list_copies(folders, false, "These objects below archive.url may still hold old values:"))
        return;
    puts("A recovery may need them. To replace them, give archive.url a new prefix, and restart\n"
         "the nodes one by one. When this succeeds, delete the old objects:");
    print_command(ctl, "archive flush", NULL);
}

/* Old versions are in no listing, so this matters most when no object is left to name. */
static void print_versions(const json_t *keeps)
{
    if (json_is_true(keeps))
        puts("\nThe archive's bucket keeps old versions, so its deleted objects may still hold old "
             "values.");
    else if (json_is_null(keeps))
        puts("\nThe node cannot tell whether the archive's bucket keeps old versions. If it does, "
             "its deleted\nobjects may still hold old values.");
    else
        return;
    puts("Delete the noncurrent versions of this cluster's objects, or let a lifecycle rule expire "
         "them;\nsee \"Versioned buckets\" in archive.md.");
}

bool copies_are_left(const json_t *purge)
{
    return json_array_size(json_object_get(purge, "backups")) > 0 ||
           json_array_size(json_object_get(purge, "archive")) > 0;
}

void copies_print(const struct ctl *ctl, const json_t *purge)
{
    print_backups(ctl, json_object_get(purge, "backups"));
    print_objects(ctl, json_object_get(purge, "archive"));
    print_other_identities(purge);
    print_versions(json_object_get(purge, "archive_keeps_versions"));
    puts("\nAlso replace older backups that you keep elsewhere, and erase the data of former "
         "members.\nA purge does not reach a Redis that a member has used before; erase "
         "that member's keys.");
}
