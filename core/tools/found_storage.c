/* What a stopped node's storage has, if its plugin can read it without opening it. */
#include "tools/check_recovery.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "node/migration/backend.h"
#include "plugin/loader.h"

int found_storage_read(struct fs *fs, const char *data_dir, struct found_data *found,
                       struct dkv_error *err)
{
    const struct wal_recovery *log = &found->log;
    struct backend_list *list = xmalloc(sizeof(*list));
    struct kv_salvage *storage = &found->storage;
    raft_index snapshot = found->snapshots.newest.index;
    struct plugin plugin = {0};
    bool is_in_doubt = found->has_failed_check;
    int status;

    storage_file_read(fs, list);
    for (const struct backend *b = list->at; b < list->at + list->count; b++) {
        is_in_doubt |= b->has_data && !b->is_durable && b->location[0] == '\0';
        if (b->has_data && backend_has_folder(b) &&
            plugin_load(plugin_folder(), b->plugin, DKV_PLUGIN_STORAGE, &plugin,
                        &(struct dkv_error){0}) == DKV_OK &&
            plugin.storage.salvage != NULL) {
            storage->plugin = plugin.storage;
            storage->folder = backend_folder(data_dir, b, found->storage_folder);
        }
    }
    free(list);
    storage->home.directory = found->who.dir.incarnation;
    memcpy(storage->home.cluster_id, found->who.dir.cluster_id, sizeof(storage->home.cluster_id));
    storage->log_from =
        log->hard.cut_index != 0 ? UINT64_MAX : max_u64(log->base_index, log->last_hole);
    status = storage->folder == NULL ? DKV_OK : kv_salvage_choose(storage);
    if (status != DKV_OK)
        return dkv_error_set(err, status, "read %s: %s", storage->folder, status_text(status));
    if ((is_in_doubt || storage->folder != NULL) && storage->index == 0 &&
        found->members_count == 1 && snapshot < log->base_index &&
        snapshot__find_behind(fs, log).index == 0)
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

int found_storage_save(struct fs *fs, const struct found_data *found, const char *path,
                       struct snapshot_file *file_out, struct buf *report, struct dkv_error *err)
{
    const struct wal_recovery *log = &found->log;
    struct kv_snapshot_info info = {.index = max_u64(found->storage.index, log->base_index)};
    struct raft_entry members = {.data = log->base_data, .len = log->base_data_len};

    info.term = max_u64(found->storage.term, wal_recovery_term(log, info.index));
    for (uint32_t i = 0; i < log->configs_count && log->configs[i].index <= info.index; i++)
        members = log->configs[i];
    if (members.len > 0 && members.len <= sizeof(info.members)) {
        memcpy(info.members, members.data, members.len);
        info.members_len = members.len;
    }
    *file_out = (struct snapshot_file){info.index, info.term};
    return kv_salvage_save(&found->storage, fs, path, &info, report, err);
}
