#include "access/writers.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/list.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "base/table.h"

/* A bucket counts in millionths of a write, so it gains max_writes in each microsecond. */
#define ONE_WRITE UINT64_C(1000000)
#define WINDOW_US (ACCESS_RATE_WINDOW_S * UINT64_C(1000000))

enum { FLOOD_REFUSALS = 1000 };

struct counter {
    uint64_t total, current, previous; /* The last two are those of adjacent windows. */
};

struct entry {
    struct kv_table_link link;
    struct list by_age;
    uint64_t updated_us;
    uint64_t spent; /* what the bucket lacks to be full */
    struct counter writes, refused;
    uint32_t max_writes, key_len;
    char key[]; /* the kind, and then the name */
};

struct access_writers {
    pthread_mutex_t lock;
    struct kv_table table;
    struct list by_age; /* the most recent first */
};

static struct dkv_slice key_of(const struct kv_table_link *link)
{
    const struct entry *entry = container_of(link, const struct entry, link);

    return (struct dkv_slice){entry->key, entry->key_len};
}

struct access_writers *access_writers_new(const uint64_t hash_key[2])
{
    struct access_writers *writers = xcalloc(1, sizeof(*writers));

    (void)pthread_mutex_init(&writers->lock, NULL);
    kv_table_init(&writers->table, hash_key, key_of);
    list_init(&writers->by_age);
    return writers;
}

static void release(struct kv_table_link *link)
{
    struct entry *entry = container_of(link, struct entry, link);

    list_remove(&entry->by_age);
    free(entry);
}

void access_writers_free(struct access_writers **writers)
{
    if (*writers == NULL)
        return;
    kv_table_clear(&(*writers)->table, release);
    kv_table_fini(&(*writers)->table);
    (void)pthread_mutex_destroy(&(*writers)->lock);
    free(*writers);
    *writers = NULL;
}

static struct entry *find_or_add(struct access_writers *writers, uint64_t hash,
                                 struct dkv_slice key)
{
    struct kv_table_link *link = kv_table_find(&writers->table, hash, key);
    struct entry *entry;

    if (link != NULL) {
        entry = container_of(link, struct entry, link);
        list_remove(&entry->by_age);
    } else {
        entry = xcalloc(1, sizeof(*entry) + key.len);
        entry->key_len = (uint32_t)key.len;
        memcpy(entry->key, key.data, key.len);
        kv_table_add(&writers->table, hash, &entry->link);
    }
    list_push_front(&writers->by_age, &entry->by_age);
    return entry;
}

static void evict_oldest(struct access_writers *writers)
{
    struct entry *oldest = container_of(writers->by_age.prev, struct entry, by_age);

    kv_table_remove(&writers->table, &oldest->link);
    release(&oldest->link);
}

static void shift(struct counter *counter, uint64_t windows)
{
    if (windows == 0)
        return;
    counter->previous = windows == 1 ? counter->current : 0;
    counter->current = 0;
}

/* Threads read the clock before they take the lock, so the time may seem to fall. */
static void advance(struct entry *entry, uint64_t now_us)
{
    uint64_t windows, gained;

    now_us = max_u64(now_us, entry->updated_us);
    windows = now_us / WINDOW_US - entry->updated_us / WINDOW_US;
    shift(&entry->writes, windows);
    shift(&entry->refused, windows);
    gained =
        min_u64(now_us - entry->updated_us, UINT64_MAX / ACCESS_MAX_WRITES_MAX) * entry->max_writes;
    entry->spent -= min_u64(entry->spent, gained);
    entry->updated_us = now_us;
}

static uint64_t time_until_room(const struct entry *entry)
{
    uint64_t needed = entry->spent + ONE_WRITE, size = entry->max_writes * ONE_WRITE;

    if (entry->max_writes == 0 || needed <= size)
        return 0;
    return (needed - size + entry->max_writes - 1) / entry->max_writes;
}

static uint64_t charge(struct entry *entry, uint32_t count, enum access_charge how)
{
    bool may_refuse = how == ACCESS_CHARGE_OR_REFUSE || how == ACCESS_CHARGE_IF_ROOM;
    uint64_t wait_us = may_refuse ? time_until_room(entry) : 0;
    struct counter *counter = wait_us == 0 ? &entry->writes : &entry->refused;

    if (wait_us > 0 && how == ACCESS_CHARGE_IF_ROOM)
        return wait_us;
    counter->total += count;
    counter->current += count;
    if (wait_us == 0 && how != ACCESS_COUNT_ONLY && entry->max_writes != 0)
        entry->spent += count * ONE_WRITE;
    return wait_us;
}

struct access_verdict access_writers_charge(struct access_writers *writers,
                                            const struct access_client *client, uint32_t count,
                                            enum access_charge how, uint64_t now_us)
{
    char bytes[1 + ACCESS_USER_NAME_MAX];
    const struct dkv_slice key = {bytes, 1 + strnlen(client->name, ACCESS_USER_NAME_MAX)};
    struct entry *entry;
    struct access_verdict verdict;
    uint64_t hash;

    dkv_assert(count > 0 && client->max_writes <= ACCESS_MAX_WRITES_MAX);
    bytes[0] = (char)client->kind;
    memcpy(bytes + 1, client->name, key.len - 1);
    hash = kv_table_hash(&writers->table, key);
    (void)pthread_mutex_lock(&writers->lock);
    entry = find_or_add(writers, hash, key);
    advance(entry, now_us);
    /* What was spent under a high limit would block the client for long under a low one. */
    if (entry->max_writes != client->max_writes)
        entry->spent = 0;
    entry->max_writes = client->max_writes;
    verdict.wait_us = charge(entry, count, how);
    verdict.is_flood = entry->refused.previous + entry->refused.current > FLOOD_REFUSALS;
    if (writers->table.count > ACCESS_WRITERS_MAX)
        evict_oldest(writers);
    (void)pthread_mutex_unlock(&writers->lock);
    return verdict;
}

/* The previous window counts by the part of it that a sliding window would still cover. */
static double rate_of(const struct counter *counter, uint64_t now_us)
{
    double covered = 1 - (double)(now_us % WINDOW_US) / WINDOW_US;

    return ((double)counter->previous * covered + (double)counter->current) / ACCESS_RATE_WINDOW_S;
}

static struct access_writer describe(const struct entry *entry)
{
    struct access_writer writer = {.kind = (enum access_client_kind)entry->key[0],
                                   .writes = entry->writes.total,
                                   .refused = entry->refused.total,
                                   .writes_per_s = rate_of(&entry->writes, entry->updated_us),
                                   .refused_per_s = rate_of(&entry->refused, entry->updated_us)};

    memcpy(writer.name, entry->key + 1, entry->key_len - 1);
    return writer;
}

static bool is_busier(const struct access_writer *one, const struct access_writer *other)
{
    double lead =
        (one->writes_per_s + one->refused_per_s) - (other->writes_per_s + other->refused_per_s);

    return lead > 0 || (lead >= 0 && one->writes > other->writes);
}

size_t access_writers_top(struct access_writers *writers, uint64_t now_us, size_t max,
                          struct access_writer *top_out)
{
    size_t count = 0;

    (void)pthread_mutex_lock(&writers->lock);
    FOR_EACH (entry, entry, &writers->by_age, by_age) {
        struct access_writer writer;
        size_t at = count;

        advance(entry, now_us);
        writer = describe(entry);
        while (at > 0 && is_busier(&writer, &top_out[at - 1]))
            at--;
        if (at == max)
            continue;
        count += count < max;
        memmove(&top_out[at + 1], &top_out[at], (count - 1 - at) * sizeof(writer));
        top_out[at] = writer;
    }
    (void)pthread_mutex_unlock(&writers->lock);
    return count;
}
