/* Lists the archive's objects that may hold purged values: those that begin before the PURGE, and
 * all of other timelines, whose indexes say nothing here. */
#include "replica/purge/state.h"

#include <stdio.h>
#include <string.h>

#include "archive/format.h"
#include "base/error.h"
#include "replica/identity/api.h"
#include "replica/identity/identity.h"

_Static_assert((int)PURGE_NAME_MAX >= (int)ARCHIVE_NAME_MAX, "the names fit");

static bool may_hold_old_values(const struct purge_listing *l, const char *text)
{
    struct archive_name name;

    if (!archive_name_parse(text, &name) || name.kind == ARCHIVE_CLAIM)
        return false;
    return memcmp(name.timeline.bytes, l->timeline, sizeof(l->timeline)) != 0 ||
           (name.kind == ARCHIVE_SEGMENT ? name.first : name.index) < l->index;
}

/* Stores mostly list in order, so the search begins at the end. NULL: there are too many. */
static struct purge_objects *folder_of(struct purge_listing *l, const char *name)
{
    size_t len = (size_t)(strrchr(name, '/') - name) + 1;
    size_t count = l->folders.len / sizeof(struct purge_objects);
    struct purge_objects *all = (void *)l->folders.data;

    for (size_t i = count; i > 0; i--) {
        if (strncmp(all[i - 1].first, name, len) == 0)
            return &all[i - 1];
    }
    if (count == PURGE_FOLDERS_MAX)
        return NULL;
    buf_add(&l->folders, &(struct purge_objects){.count = 0}, sizeof(*all));
    all = (void *)l->folders.data;
    return &all[count];
}

static void note_object(void *ctx, const char *name, uint64_t bytes)
{
    struct purge_listing *l = ctx;
    struct purge_objects *folder = may_hold_old_values(l, name) ? folder_of(l, name) : NULL;

    l->is_empty = l->is_empty && !archive_name_parse(name, &(struct archive_name){0});
    if (folder == NULL)
        return;
    if (folder->count++ == 0 || strcmp(name, folder->first) < 0)
        (void)snprintf(folder->first, sizeof(folder->first), "%s", name);
    if (strcmp(name, folder->last) > 0)
        (void)snprintf(folder->last, sizeof(folder->last), "%s", name);
    folder->bytes += bytes;
}

static enum purge_versions find_versions(struct archive_store *store)
{
    struct dkv_error ignored;
    bool keeps;

    if (store->ops->keeps_versions == NULL ||
        store->ops->keeps_versions(store, &keeps, &ignored) != DKV_OK)
        return PURGE_VERSIONS_UNKNOWN;
    return keeps ? PURGE_VERSIONS_KEPT : PURGE_VERSIONS_NONE;
}

static void list_objects(struct replica_job *job)
{
    struct purge_listing *l = container_of(job, struct purge_listing, run.job);
    struct archive_store *store = job->replica->config.archive.store;

    l->run.err = (struct dkv_error){0};
    l->is_empty = true;
    l->run.status = store->ops->list(store, "", "", note_object, l, &l->run.err);
    if (l->folders.len == PURGE_FOLDERS_MAX * sizeof(struct purge_objects))
        l->run.status =
            dkv_error_set(&l->run.err, DKV_ETOOBIG, "it has too many old base backups to list");
    l->versions = l->run.status == DKV_OK ? find_versions(store) : PURGE_VERSIONS_UNKNOWN;
}

static void on_listed(struct replica_job *job)
{
    struct purge_listing *l = container_of(job, struct purge_listing, run.job);

    if (l->run.status == DKV_OK && l->is_empty && job->replica->config.archive.has_seen_data)
        l->run.status = dkv_error_set(&l->run.err, DKV_EUNAVAIL,
                                      "it had this cluster's data, and is empty now; mount its "
                                      "volume, or if its objects are deleted, run: dkvctl archive "
                                      "takeover");
    FOR_EACH (request_purge, request, &l->served, head.link) {
        buf_set(&request->data, (struct dkv_slice){l->folders.data, l->folders.len});
        request->versions = l->versions;
    }
    buf_fini(&l->folders);
    purge__answer_all(job->replica, &l->served, l->run.status == DKV_OK ? DKV_OK : DKV_EUNAVAIL,
                      l->run.err.text);
}

void purge__list_archive(struct replica *r)
{
    struct purge_listing *l = &r->purge->listing;

    if (list_is_empty(&l->waiting) || l->run.job.is_busy)
        return;
    if (r->config.archive.store == NULL) {
        purge__answer_all(r, &l->waiting, DKV_EINVAL, "");
    } else if (r->state.purged == 0) {
        purge__answer_all(r, &l->waiting, r->lacks_content ? SERVICE_EREBUILDING : DKV_OK, "");
    } else {
        /* After a restore the index of the PURGE is lost, and that of the restore stands in. */
        l->index = max_u64(r->state.purged, r->state.version_5_since) - r->state.base;
        cluster_origin_timeline(identity__origin(r), replica_identity(r), l->timeline);
        list_splice(&l->served, &l->waiting);
        replica__submit(r, ENV_QUEUE_ARCHIVE, &l->run.job, list_objects, on_listed);
    }
}
