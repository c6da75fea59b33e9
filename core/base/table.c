#include "base/table.h"

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/siphash.h"

enum { BUCKETS_MIN = 256, SPARSE_RATIO = 8, CLEAR_STEP_BUCKETS = 4096 };

static struct kv_table_link **bucket_of(const struct kv_table *table, uint64_t hash)
{
    size_t at = hash & (table->capacity - 1);

    return &table->buckets[at < table->bucket_count ? at : at - table->capacity / 2];
}

static void link_member(struct kv_table *table, struct kv_table_link *link)
{
    struct kv_table_link **bucket = bucket_of(table, link->hash);

    link->next = *bucket;
    *bucket = link;
}

static void set_capacity(struct kv_table *table, size_t capacity)
{
    table->buckets =
        (struct kv_table_link **)xreallocarray((void *)table->buckets, capacity, sizeof(void *));
    table->capacity = capacity;
}

static void rehash_bucket(struct kv_table *table, size_t at)
{
    struct kv_table_link *link = table->buckets[at], *next;

    table->buckets[at] = NULL;
    for (; link != NULL; link = next) {
        next = link->next;
        link_member(table, link);
    }
}

static void add_bucket(struct kv_table *table)
{
    size_t at = table->bucket_count++;

    if (at == table->capacity)
        set_capacity(table, 2 * table->capacity);
    table->buckets[at] = NULL;
    rehash_bucket(table, at - table->capacity / 2);
}

static void remove_bucket(struct kv_table *table)
{
    rehash_bucket(table, --table->bucket_count);
    if (table->bucket_count == table->capacity / 2)
        set_capacity(table, table->bucket_count);
}

void kv_table_init(struct kv_table *table, const uint64_t hash_key[2],
                   struct dkv_slice (*key_of)(const struct kv_table_link *link))
{
    *table = (struct kv_table){.hash_key = {hash_key[0], hash_key[1]}, .key_of = key_of};
    table->buckets = (struct kv_table_link **)xcalloc(BUCKETS_MIN, sizeof(void *));
    table->bucket_count = table->capacity = BUCKETS_MIN;
}

void kv_table_fini(struct kv_table *table)
{
    free((void *)table->buckets);
    *table = (struct kv_table){0};
}

static bool is_sparse(const struct kv_table *table)
{
    return table->bucket_count > BUCKETS_MIN && table->count < table->bucket_count / SPARSE_RATIO;
}

void kv_table_clear(struct kv_table *table, void (*release)(struct kv_table_link *link))
{
    for (size_t i = 0; release != NULL && i < table->bucket_count; i++) {
        for (struct kv_table_link *link = table->buckets[i], *next; link != NULL; link = next) {
            next = link->next;
            release(link);
        }
    }
    if (table->count > 0)
        memset((void *)table->buckets, 0, table->bucket_count * sizeof(void *));
    if (is_sparse(table)) {
        table->bucket_count = table->capacity / 2;
        set_capacity(table, table->bucket_count);
    }
    table->count = 0;
}

bool kv_table_clear_step(struct kv_table *table, void (*release)(struct kv_table_link *link))
{
    for (size_t i = 0; i < CLEAR_STEP_BUCKETS && table->bucket_count > BUCKETS_MIN; i++) {
        struct kv_table_link **last = &table->buckets[table->bucket_count - 1], *link;

        while ((link = *last) != NULL) {
            *last = link->next;
            table->count--;
            release(link);
        }
        remove_bucket(table);
    }
    if (table->bucket_count > BUCKETS_MIN)
        return false;
    kv_table_clear(table, release);
    return true;
}

uint64_t kv_table_hash(const struct kv_table *table, struct dkv_slice key)
{
    return siphash13(key.data, key.len, table->hash_key);
}

struct kv_table_link *kv_table_find(const struct kv_table *table, uint64_t hash,
                                    struct dkv_slice key)
{
    for (struct kv_table_link *link = *bucket_of(table, hash); link != NULL; link = link->next) {
        struct dkv_slice other;

        if (link->hash != hash)
            continue;
        other = table->key_of(link);
        if (other.len == key.len && memcmp(other.data, key.data, key.len) == 0)
            return link;
    }
    return NULL;
}

void kv_table_add(struct kv_table *table, uint64_t hash, struct kv_table_link *link)
{
    if (table->count++ == table->bucket_count)
        add_bucket(table);
    link->hash = hash;
    link_member(table, link);
}

void kv_table_remove(struct kv_table *table, struct kv_table_link *link)
{
    struct kv_table_link **at = bucket_of(table, link->hash);

    while (*at != link) {
        dkv_assert(*at != NULL);
        at = &(*at)->next;
    }
    *at = link->next;
    table->count--;
    for (int i = 0; i < 2 * SPARSE_RATIO && is_sparse(table); i++)
        remove_bucket(table);
}
