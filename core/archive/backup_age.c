/* Whether a backup file, or a timeline, has all writes of the archive. */
#include "archive/plan.h"

#include <inttypes.h>

#include "base/error.h"
#include "kv/files/backup_io.h"
#include "kv/machine/machine.h"

bool archive_is_write(const struct raft_entry *entry)
{
    unsigned op = kv_command_peek_op(entry->data, entry->len);

    return entry->type == RAFT_ENTRY_DATA && !kv_op_only_keeps_time(op);
}

/* The revisions of two clusters cannot be compared. */
static int check_cluster(struct archive_plan *p, const struct kv_backup_info *backup,
                         struct dkv_error *err)
{
    struct kv_backup_info base;
    struct dkv_slice body;
    int status = archive_get_part(&p->bucket, &p->done->name, &p->base, 0, &body, err);

    if (status == DKV_OK)
        status = archive__of_base(p, kv_backup_read_head(body, &base, err), err);
    if (status == DKV_OK && !kv_backup_same_cluster(&base, backup))
        return dkv_error_set(err, STATUS_EFOREIGN,
                             "the archive belongs to another cluster than the backup");
    return status;
}

static int report_older(const struct kv_backup_info *backup, struct dkv_error *err)
{
    return dkv_error_set(err, STATUS_EFOREIGN,
                         "the backup is of revision %" PRIu64 ", and the archive has later writes",
                         backup->revision);
}

int archive__check_backup(struct archive_plan *plan, const struct kv_backup_info *backup,
                          struct dkv_error *err)
{
    const struct archive_timeline *t = plan->timeline;
    const struct kv_state *base = &plan->base.state;

    if (kv_state_floor(base) > backup->revision)
        return report_older(backup, err);
    for (size_t i = t->segments_count; i > 0; i--) {
        const struct archive_name *name = &t->segments[i - 1].name;
        struct archive_segment segment;
        struct raft_entry entry;

        if (name->index <= base->index || base->base + name->index <= backup->revision)
            break;
        if (archive_get_segment(&plan->bucket, name, &segment, err) != DKV_OK)
            return err->status;
        while (archive_next_entry(&segment, &entry)) {
            if (base->base + entry.index > backup->revision && archive_is_write(&entry))
                return report_older(backup, err);
        }
    }
    return check_cluster(plan, backup, err);
}

static void close_plan(struct archive_plan *plan)
{
    archive_read_ahead(&plan->bucket, NULL, 0);
    archive_catalogue_fini(&plan->catalogue);
    buf_fini(&plan->bucket.object);
}

int archive_check_backup_is_newest(struct archive_store *store, const struct kv_backup_info *backup,
                                   struct dkv_error *err)
{
    struct archive_extraction goal = {.goal = ARCHIVE_LATEST};
    struct archive_plan plan = {.x = &goal, .bucket.store = store};
    int status = archive__make_plan(&plan, err);

    if (status == DKV_OK)
        status = archive__check_backup(&plan, backup, err);
    else if (status == DKV_ENOENT && archive_newest_with_content(&plan.catalogue) == NULL)
        status = DKV_OK;
    close_plan(&plan);
    return status;
}

static int check_child(struct archive_bucket *bucket, const struct archive_timeline *parent,
                       const struct archive_timeline *other, struct dkv_error *err)
{
    char id[ARCHIVE_ID_TEXT_SIZE];
    struct archive_base base;
    int status = archive_get_any_base(bucket, other, &base, err);

    if (status != DKV_OK)
        return archive_is_unreadable(status) ? DKV_OK : status;
    if (!archive_id_equal(&base.parent, &parent->id) ||
        base.parent_index < archive_timeline_end(parent))
        return DKV_OK;
    archive_id_format(&other->id, id);
    return dkv_error_set(err, STATUS_EFOREIGN, "the timeline %s continues it", id);
}

int archive_check_timeline_is_last(struct archive_store *store, const struct archive_id *timeline,
                                   struct dkv_error *err)
{
    struct archive_plan plan = {.bucket.store = store};
    int status = archive_catalogue_add(&plan.catalogue, &plan.bucket, NULL, "", 0, err);
    const struct archive_timeline *named = archive_find_timeline(&plan.catalogue, timeline);

    for (size_t i = 0; status == DKV_OK && named != NULL && i < plan.catalogue.timelines_count; i++)
        status = check_child(&plan.bucket, named, &plan.catalogue.timelines[i], err);
    close_plan(&plan);
    return status;
}
