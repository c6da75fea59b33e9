/* Compacted segments that wait to become spares. Their blocks are allocated and were written, so a
 * log that is compacted regularly neither asks the file system for space nor fills it with zeros.
 *
 * This is only their list, which the Raft thread owns. It touches no file, so nothing here fails. */

#include "base/assert.h"
#include "wal/internal.h"

uint64_t wal__pool_bytes(const struct wal__pool *pool)
{
    uint64_t bytes = 0;

    for (uint32_t i = 0; i < pool->count; i++)
        bytes += pool->files[i].bytes;
    return bytes;
}

/* When the log is full, one file lets it go on, and the others are space for everything else. */
bool wal__pool_has_room(const struct wal *w, const struct wal__pool *pool, uint64_t bytes)
{
    if (pool->count == 0)
        return true;
    bytes += wal__pool_bytes(pool);
    for (uint32_t i = 0; i < w->segments_count; i++)
        bytes += w->segments[i].super.file_bytes;
    return pool->count < WAL__RECYCLED_MAX && !w->is_full && bytes <= w->config.kept_bytes_max;
}

void wal_set_kept_bytes_max(struct wal *wal, uint64_t bytes)
{
    wal->config.kept_bytes_max = bytes;
}

void wal__pool_add(struct wal__pool *pool, struct wal__recycled file)
{
    dkv_assert(pool->count < WAL__RECYCLED_MAX && file.id != 0);
    pool->files[pool->count++] = file;
}

bool wal__pool_has(const struct wal__pool *pool, uint64_t id)
{
    for (uint32_t i = 0; i < pool->count; i++) {
        if (pool->files[i].id == id)
            return true;
    }
    return false;
}

struct wal__recycled wal__pool_take(struct wal__pool *pool, uint64_t bytes)
{
    struct wal__recycled file;
    uint32_t i = 0;

    dkv_assert(pool->count > 0);
    while (i + 1 < pool->count && pool->files[i].bytes != bytes)
        i++;
    file = pool->files[i];
    pool->files[i] = pool->files[--pool->count];
    return file;
}
