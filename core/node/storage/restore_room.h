/* Whether this node has room for a restore: on its disks, in its storage's limit, and in memory.
 *
 * A storage builds the new content beside the old. Its capabilities and statistics, which decorators
 * pass on, tell where it keeps it. The sizes are estimates, and nothing is reserved. */
#ifndef NODE_STORAGE_RESTORE_ROOM_H
#define NODE_STORAGE_RESTORE_ROOM_H

#include "dkv/storage.h"
#include "kv/files/footprint.h"

struct restore_room {
    struct dkv_store *store;
    const char *data_dir;
    const char *storage_dir;      /* where a durable storage has its files */
    struct history_disk *history; /* Its files go if their disk lacks space; may be NULL. */
    uint64_t history_bytes;       /* These count as free. */
};

/* As check_room of replica/backup/host.h. It blocks, on any thread. */
int restore_room_check(const struct restore_room *room, const struct kv_footprint *content,
                       uint64_t unwritten_bytes, struct dkv_error *err);

#endif
