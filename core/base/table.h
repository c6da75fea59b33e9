/* An intrusive hash table with chaining, keyed by bytes that its members hold.  Clients choose the
 * keys, so the hash is keyed too.  It grows and shrinks bucket by bucket (linear hashing), so no
 * call rehashes all members. */
#ifndef BASE_TABLE_H
#define BASE_TABLE_H

#include <stdbool.h>
#include <stdint.h>

#include "dkv/types.h"

struct kv_table_link {
    struct kv_table_link *next;
    uint64_t hash;
};

struct kv_table {
    struct kv_table_link **buckets;
    size_t bucket_count, count;
    size_t capacity; /* the least power of two that is not below bucket_count */
    uint64_t hash_key[2];
    struct dkv_slice (*key_of)(const struct kv_table_link *link);
};

void kv_table_init(struct kv_table *table, const uint64_t hash_key[2],
                   struct dkv_slice (*key_of)(const struct kv_table_link *link));
void kv_table_fini(struct kv_table *table);
/* Empties it.  release() gets each member, and may be NULL. */
void kv_table_clear(struct kv_table *table, void (*release)(struct kv_table_link *link));
/* Removes and releases some thousand members.  True when it is empty. */
bool kv_table_clear_step(struct kv_table *table, void (*release)(struct kv_table_link *link));

uint64_t kv_table_hash(const struct kv_table *table, struct dkv_slice key);
/* NULL if there is none. */
struct kv_table_link *kv_table_find(const struct kv_table *table, uint64_t hash,
                                    struct dkv_slice key);
/* The key is not in the table. */
void kv_table_add(struct kv_table *table, uint64_t hash, struct kv_table_link *link);
void kv_table_remove(struct kv_table *table, struct kv_table_link *link);

#endif
