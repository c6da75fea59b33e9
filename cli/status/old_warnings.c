/* Nodes before 0.6 list no warnings, so these are derived from GET /node.  Add no rule here. */
#include <stdarg.h>

#include "base/human.h"
#include "cli/fields.h"
#include "cli/status/report.h"

enum { FULL_PERCENT = 80 };

struct listing {
    const json_t *node;
    const char *name;
    json_t *warnings;
};

static void DKV_PRINTF(3, 4) add(struct listing *l, const char *kind, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    json_array_append_new(l->warnings,
                          json_pack("{ss ss so sb}", "member", l->name, "kind", kind, "text",
                                    json_vsprintf(format, arguments), "stale", false));
    va_end(arguments);
}

static void check_space(struct listing *l)
{
    const json_t *disk = json_object_get(l->node, "disk");
    double size = field_number(disk, "size_bytes"), left = field_number(disk, "available_bytes");
    double used = field_number(l->node, "storage_bytes");
    double limit = field_number(l->node, "storage_limit_bytes");

    if (size > 0 && (size - left) * 100 > size * FULL_PERCENT)
        add(l, "disk_almost_full", "The disk of %s is %.0f%% full; %s are left.", l->name,
            (size - left) * 100 / size, human_size(left).text);
    if (limit > 0 && used * 100 > limit * FULL_PERCENT)
        add(l, "storage_almost_full", "The storage of %s has %s of at most %s.", l->name,
            human_size(used).text, human_size(limit).text);
    if (field_exists(l->node, "storage_full"))
        add(l, "storage_full", "%s refuses new values: %s", l->name,
            field_text(l->node, "storage_full"));
}

/* A node of 0.4 sends only a date. */
static void check_certificates(struct listing *l)
{
    const json_t *texts = json_object_get(l->node, "certificate_warnings");

    for (size_t i = 0; i < json_array_size(texts); i++) {
        const char *text = json_string_value(json_array_get(texts, i));

        if (text != NULL)
            add(l, "certificate_expiring", "%s", text);
    }
    if (json_array_size(texts) == 0 && field_is_true(l->node, "certificate_expires_soon"))
        add(l, "certificate_expiring", "The certificate of %s, or its CA, expires at %s; renew it.",
            l->name, field_text(l->node, "certificate_expires"));
}

static void check_data(struct listing *l)
{
    if (field_exists(l->node, "conflict"))
        add(l, "two_clusters", "There are two clusters: %s",
            field_text(json_object_get(l->node, "conflict"), "detail"));
    if (field_exists(l->node, "purge_pending"))
        add(l, "purge_pending", "%s has not finished the purge: %s", l->name,
            field_text(l->node, "purge_pending"));
    if (field_is(l->node, "digest_check", "differs") ||
        field_is(l->node, "digest_check", "undecided"))
        add(l, "digest_differs", "The digest of %s differs from that of another node.", l->name);
}

static void check_backup(struct listing *l)
{
    const json_t *backup = json_object_get(l->node, "backup");
    const char *error = field_text(backup, "error");

    if (field_is_true(backup, "dir_missing"))
        add(l, "backup_dir_missing", "%s cannot save backups: %s", l->name, error);
    else if (field_is(backup, "result", "failed"))
        add(l, "backup_failing", "The last backup on %s has failed: %s", l->name, error);
}

static void check_archive(struct listing *l)
{
    const json_t *archive = json_object_get(l->node, "archive");

    if (field_exists(archive, "error"))
        add(l, "archive_failing", "The archive is failing: %s", field_text(archive, "error"));
    else if (field_is_true(archive, "behind"))
        add(l, "archive_behind",
            "The archive is over a minute late, so the loss of all nodes would lose more writes.");
    if (field_exists(archive, "next_step"))
        add(l, "archive_unrecoverable",
            "A recovery from the archive would not give this cluster. %s",
            field_text(archive, "next_step"));
}

json_t *report_derive_old_warnings(const json_t *node)
{
    struct listing l = {node, field_text(node, "name"), json_array()};

    check_space(&l);
    check_certificates(&l);
    check_data(&l);
    check_backup(&l);
    check_archive(&l);
    return l.warnings;
}
