#include "node/storage/restore_room.h"

#include <string.h>

#include "base/error.h"
#include "common/space.h"
#include "os/disk_space.h"
#include "os/free_memory.h"
#include "history/disk/disk.h"

enum {
    MIB = 1 << 20,
    MEMORY_OVERHEAD = 64 /* what each record takes besides its key and value */
};

struct storage_sizes {
    uint64_t used, limit, file;
    bool is_server;
};

static void note_size(void *ctx, const char *name, uint64_t value)
{
    struct storage_sizes *sizes = ctx;

    if (strcmp(name, "size_bytes") == 0 || strcmp(name, "server_used_bytes") == 0)
        sizes->used = value;
    else if (strcmp(name, "limit_bytes") == 0 || strcmp(name, "server_limit_bytes") == 0)
        sizes->limit = value;
    else if (strcmp(name, "file_bytes") == 0)
        sizes->file = value;
    sizes->is_server = sizes->is_server || strcmp(name, "server_used_bytes") == 0;
}

static uint64_t excess(uint64_t bytes, uint64_t over)
{
    return bytes > over ? bytes - over : 0;
}

static unsigned long long mib(uint64_t bytes)
{
    return (bytes + MIB - 1) / MIB;
}

static uint64_t size_with(const struct kv_footprint *content, uint64_t overhead)
{
    return content->key_bytes + content->value_bytes + content->records * overhead;
}

static int check_disk(const char *path, uint64_t bytes, uint64_t reclaimable, struct dkv_error *err)
{
    uint64_t needed = excess(bytes + bytes / 16 + MIB, reclaimable);
    uint64_t available = disk_space_of(path).available_bytes;

    if (needed <= available)
        return DKV_OK;
    return dkv_error_set(err, DKV_ENOSPC,
                         "no space for the restore: free %llu MiB on the disk of %s",
                         mib(needed - available), path);
}

static int make_room(const struct restore_room *room, const char *path, uint64_t bytes,
                     struct dkv_error *err)
{
    uint64_t reclaimable = disk_is_shared(path, room->data_dir) ? room->history_bytes : 0;
    int status = check_disk(path, bytes, reclaimable, err);

    if (status != DKV_OK || room->history == NULL || reclaimable == 0)
        return status;
    if (check_disk(path, bytes, 0, &(struct dkv_error){0}) != DKV_OK)
        history_disk_maintain(room->history, true);
    return check_disk(path, bytes, 0, err);
}

/* The limit is for one content, so the old one does not count. */
static int check_limit(uint64_t limit, uint64_t needed, struct dkv_error *err)
{
    if (limit == 0 || needed <= limit)
        return DKV_OK;
    return dkv_error_set(err, BACKUP_ELIMITS,
                         "its storage is limited to %llu bytes, and the backup needs at least %llu "
                         "MiB; raise that limit (lmdb: map_size)",
                         (unsigned long long)limit, mib(needed));
}

static int check_durable(const struct restore_room *room, const struct storage_sizes *sizes,
                         const struct kv_footprint *content, uint64_t file_bytes,
                         struct dkv_error *err)
{
    uint64_t packed = content->leaf_bytes + content->overflow_bytes;
    /* Leaves may be half empty. With keys in no order, each commit also copies most of them, and the
     * old pages are free only two commits later. */
    uint64_t leaves = content->leaf_bytes * (content->is_unordered ? 5 : 2);
    uint64_t growth = excess(leaves + content->overflow_bytes, excess(sizes->file, sizes->used));
    int status = check_limit(sizes->limit, packed, err);

    if (status != DKV_OK)
        return status;
    if (disk_is_shared(room->data_dir, room->storage_dir))
        return make_room(room, room->data_dir, file_bytes + growth, err);
    status = make_room(room, room->storage_dir, growth, err);
    return status == DKV_OK ? make_room(room, room->data_dir, file_bytes, err) : status;
}

static int check_server(const struct storage_sizes *sizes, const struct kv_footprint *content,
                        struct dkv_error *err)
{
    uint64_t needed = kv_footprint_in_server(content);

    if (sizes->limit == 0 || sizes->used + needed <= sizes->limit)
        return DKV_OK;
    return dkv_error_set(
        err, BACKUP_ELIMITS,
        "its storage is limited to %llu bytes, and needs about %llu MiB for the old and the new "
        "data; raise that limit (redis: maxmemory), or delete keys",
        (unsigned long long)sizes->limit, mib(sizes->used + needed));
}

static int check_memory(const struct storage_sizes *sizes, const struct kv_footprint *content,
                        struct dkv_error *err)
{
    uint64_t needed = size_with(content, MEMORY_OVERHEAD) / 8 * 9,
             available = free_memory_bytes("");

    if (needed <= available)
        return check_limit(sizes->limit, size_with(content, 0), err);
    return dkv_error_set(err, BACKUP_ELIMITS,
                         "its storage needs about %llu MiB of memory beside the old data, and %llu "
                         "MiB are free; give dkvd more memory",
                         mib(needed), (unsigned long long)(available / MIB));
}

int restore_room_check(const struct restore_room *room, const struct kv_footprint *content,
                       uint64_t unwritten_bytes, struct dkv_error *err)
{
    const struct live_data live = kv_footprint_live_data(content);
    uint64_t file_bytes =
        unwritten_bytes + space_estimate(SPACE_MAKE_SNAPSHOT, &live, 0).data_dir_bytes;
    struct storage_sizes sizes = {0};
    int status;

    if (room->store->ops->stats != NULL)
        room->store->ops->stats(room->store, note_size, &sizes);
    if (!sizes.is_server && (room->store->caps & DKV_CAP_DURABLE) != 0)
        return check_durable(room, &sizes, content, file_bytes, err);
    status =
        sizes.is_server ? check_server(&sizes, content, err) : check_memory(&sizes, content, err);
    return status == DKV_OK ? make_room(room, room->data_dir, file_bytes, err) : status;
}
