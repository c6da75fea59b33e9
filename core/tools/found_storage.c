/* What a stopped node's storage has, if its plugin can read it without opening it. */
#include "tools/check_recovery.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "node/migration/backend.h"
#include "plugin/loader.h"

/* It leaves the folder NULL if the plugin cannot read that. */
static void locate(struct found_data *found)
{
    struct kv_salvage *storage = &found->storage;
    struct plugin plugin = {0};
    struct backend_list *list;

    if (found->is_located)
        return;
    found->is_located = true;
    list = xmalloc(sizeof(*list));
    storage_file_read(found->inspection.fs, list);
    for (const struct backend *b = list->at; b < list->at + list->count; b++) {
        found->is_in_memory |= b->has_data && !b->is_durable && b->location[0] == '\0';
        if (b->has_data && backend_has_folder(b) &&
            plugin_load(plugin_folder(), b->plugin, DKV_PLUGIN_STORAGE, &plugin,
                        &(struct dkv_error){0}) == DKV_OK &&
            plugin.storage.salvage != NULL) {
            storage->plugin = plugin.storage;
            storage->folder = backend_folder(found->data_dir, b, found->storage_folder);
        }
    }
    free(list);
    storage->home.directory = found->who.dir.incarnation;
    memcpy(storage->home.cluster_id, found->who.dir.cluster_id, sizeof(storage->home.cluster_id));
}

static struct wal_applied read_applied(const struct found_data *found, raft_index needed)
{
    struct kv_salvage storage = {.plugin = found->storage.plugin,
                                 .folder = found->storage.folder,
                                 .home = found->storage.home,
                                 .log_from = needed};
    struct snapshot_file file;

    if (storage.folder != NULL && kv_salvage_choose(&storage) == DKV_OK && storage.index >= needed)
        return (struct wal_applied){storage.index, storage.term};
    file = snapshot__find_from(found->inspection.fs, needed);
    return (struct wal_applied){file.index, file.term};
}

bool found_storage_find_applied(void *ctx, raft_index needed, struct wal_applied *applied_out)
{
    struct found_data *found = ctx;

    locate(found);
    *applied_out = found->applied.index >= needed ? found->applied : read_applied(found, needed);
    if (applied_out->index >= needed)
        found->applied = *applied_out;
    else if (found->storage.folder == NULL && !found->is_in_memory && found->unverified_index == 0)
        found->unverified_index = needed;
    return applied_out->index >= needed;
}

bool found_storage_peek(struct found_data *found, raft_index *index_out)
{
    locate(found);
    return found->storage.folder != NULL && kv_salvage_peek(&found->storage, index_out);
}

int found_storage_read(struct found_data *found, struct dkv_error *err)
{
    const struct wal_recovery *log = &found->log;
    struct kv_salvage *storage = &found->storage;
    raft_index snapshot = found->snapshots.newest.index;
    bool is_in_doubt;
    int status;

    locate(found);
    is_in_doubt = found->has_failed_check || found->is_in_memory;
    storage->log_from =
        log->hard.cut_index != 0 ? UINT64_MAX : max_u64(log->base_index, log->last_hole);
    status = storage->folder == NULL ? DKV_OK : kv_salvage_choose(storage);
    if (status != DKV_OK)
        return dkv_error_set(err, status, "read %s: %s", storage->folder, status_text(status));
    if ((is_in_doubt || storage->folder != NULL) && storage->index == 0 &&
        found->members_count == 1 && snapshot < log->base_index &&
        snapshot__find_behind(found->inspection.fs, log).index == 0)
        return dkv_error_set(err, DKV_ECORRUPT,
                             "no snapshot is intact, and the storage was found corrupted or empty; "
                             "put either back, and start the node, which checks them again");
    /* A start rebuilds the storage by itself, if a snapshot and the log lead as far. */
    found->needs_salvage = storage->folder != NULL &&
                           (!storage->is_intact || storage->index < log->base_index) &&
                           (snapshot < log->base_index || storage->index > log->last_index ||
                            (snapshot < log->last_hole && snapshot < storage->index &&
                             log->first_hole <= storage->index));
    return DKV_OK;
}

static raft_index salvage_index(const struct found_data *found)
{
    return max_u64(found->storage.index, found->log.base_index);
}

static int read_tail(void *ctx, int (*visit)(void *visit_ctx, const struct raft_entry *entry),
                     void *visit_ctx)
{
    const struct found_data *found = ctx;

    return wal_inspect_entries(&found->inspection, salvage_index(found), visit, visit_ctx);
}

int found_storage_report(struct found_data *found, struct buf *report, struct dkv_error *err)
{
    const struct kv_snapshot_info info = {.index = salvage_index(found)};

    return kv_salvage_report(&found->storage, &info, &(struct kv_salvage_log){read_tail, found},
                             report, err);
}

int found_storage_save(const struct found_data *found, const char *path,
                       struct snapshot_file *file_out, struct dkv_error *err)
{
    const struct wal_recovery *log = &found->log;
    struct kv_snapshot_info info = {.index = salvage_index(found)};
    struct raft_entry members = {.data = log->base_data, .len = log->base_data_len};

    info.term = max_u64(found->storage.term, wal_recovery_term(log, info.index));
    for (uint32_t i = 0; i < log->configs_count && log->configs[i].index <= info.index; i++)
        members = log->configs[i];
    if (members.len > 0 && members.len <= sizeof(info.members)) {
        memcpy(info.members, members.data, members.len);
        info.members_len = members.len;
    }
    *file_out = (struct snapshot_file){info.index, info.term};
    return kv_salvage_save(&found->storage, found->inspection.fs, path, &info, err);
}
