#include "base/slowlog.h"

#include <pthread.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/clock.h"

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct slow_entry rings[SLOW_KINDS][SLOWLOG_PER_KIND];
static uint64_t added[SLOW_KINDS], last_id;

void slowlog_set_path(struct slow_request *request, const uint8_t *path, size_t len)
{
    size_t used = 0;

    for (size_t i = 0; i < len; i++) {
        bool is_plain = path[i] > ' ' && path[i] < 0x7f;

        if (used + (is_plain ? 1 : 3) >= sizeof(request->path))
            break;
        if (is_plain)
            request->path[used++] = (char)path[i];
        else
            used += (size_t)snprintf(request->path + used, 4, "%%%02X", path[i]);
    }
    request->path[used] = '\0';
}

void slowlog_add(const struct slow_entry *entry)
{
    int64_t now_s = clock_wall_s();
    struct slow_entry *slot;

    dkv_assert(entry->kind < SLOW_KINDS);
    pthread_mutex_lock(&lock);
    slot = &rings[entry->kind][added[entry->kind]++ % SLOWLOG_PER_KIND];
    *slot = *entry;
    slot->id = ++last_id;
    slot->time_s = now_s;
    pthread_mutex_unlock(&lock);
}

static int newest_first(const void *a, const void *b)
{
    const struct slow_entry *one = a, *other = b;

    return (one->id < other->id) - (one->id > other->id);
}

size_t slowlog_read(struct slow_entry entries_out[SLOWLOG_MAX])
{
    size_t count = 0;

    pthread_mutex_lock(&lock);
    for (int kind = 0; kind < SLOW_KINDS; kind++) {
        for (uint64_t i = 0; i < added[kind] && i < SLOWLOG_PER_KIND; i++)
            entries_out[count++] = rings[kind][i];
    }
    pthread_mutex_unlock(&lock);
    qsort(entries_out, count, sizeof(entries_out[0]), newest_first);
    return count;
}
