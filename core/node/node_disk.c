/* Measures the disks that a snapshot needs, for the replica. */
#include <limits.h>
#include <stdio.h>

#include "base/minmax.h"
#include "datadir/removal.h"
#include "node/node_private.h"
#include "os/disk_space.h"
#include "replica/snapshot/folder.h"

static uint64_t bytes_of(const char *data_dir, const char *name)
{
    char path[PATH_MAX];

    (void)snprintf(path, sizeof(path), "%s/%s", data_dir, name);
    return removal_tree_bytes(path);
}

void node__measure_disk(void *ctx, struct replica_disk *disk_out)
{
    const struct node *n = ctx;
    const char *data_dir = n->settings->node.data_dir, *storage_dir = node__storage_dir(n);
    uint64_t unfinished =
        bytes_of(data_dir, SNAPSHOT_SAVE_TMP) + bytes_of(data_dir, SNAPSHOT_RECV_TMP);
    uint64_t writable;
    char folder[PATH_MAX];

    (void)snprintf(folder, sizeof(folder), "%s/" SNAPSHOT_DIR, data_dir);
    writable = disk_writable_bytes(folder);
    *disk_out = (struct replica_disk){
        .available_bytes = writable == UINT64_MAX ? UINT64_MAX : writable + unfinished,
        .snapshot_bytes = max_u64(removal_tree_bytes(folder), unfinished) - unfinished,
        .may_compress = disk_may_compress(folder),
        .has_storage = disk_is_shared(folder, storage_dir),
        .storage_available_bytes = disk_writable_bytes(storage_dir),
        .storage_disk_bytes = disk_space_of(storage_dir).total_bytes,
        .has_pages = bytes_of(storage_dir, "data.mdb") != 0 && !disk_may_compress(storage_dir),
        .set_aside_bytes = bytes_of(storage_dir, "damaged.mdb")};
}
