#include "kv/machine/lease_table.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"

struct lock_name {
    struct kv_table_link link;
    uint32_t candidates, len;
    uint8_t bytes[];
};

static struct dkv_slice name_of(const struct kv_table_link *link)
{
    const struct lock_name *name = (const struct lock_name *)link;

    return (struct dkv_slice){name->bytes, name->len};
}

static struct dkv_slice id_of(const struct kv_table_link *link)
{
    const struct kv_lease_entry *entry = (const struct kv_lease_entry *)link;

    return (struct dkv_slice){&entry->lease.id, sizeof(entry->lease.id)};
}

static struct dkv_slice key_of(const struct kv_table_link *link)
{
    return kv_lease_member_key((const struct kv_lease_member *)link);
}

static void release(struct kv_table_link *link)
{
    free(link);
}

void kv_lease_table_init(struct kv_lease_table *table, const uint64_t hash_key[2])
{
    kv_table_init(&table->leases, hash_key, id_of);
    kv_table_init(&table->members, hash_key, key_of);
    kv_table_init(&table->lock_names, hash_key, name_of);
}

bool kv_lease_table_clear_step(struct kv_lease_table *table)
{
    return kv_table_clear_step(&table->lock_names, release) &&
           kv_table_clear_step(&table->members, release) &&
           kv_table_clear_step(&table->leases, release);
}

void kv_lease_table_fini(struct kv_lease_table *table)
{
    kv_table_clear(&table->leases, release);
    kv_table_clear(&table->members, release);
    kv_table_clear(&table->lock_names, release);
    kv_table_fini(&table->lock_names);
    kv_table_fini(&table->leases);
    kv_table_fini(&table->members);
}

struct kv_lease_entry *kv_lease_table_find(const struct kv_lease_table *table, uint64_t id)
{
    const struct dkv_slice key = {&id, sizeof(id)};

    return (struct kv_lease_entry *)kv_table_find(&table->leases,
                                                  kv_table_hash(&table->leases, key), key);
}

struct kv_lease_member *kv_lease_table_find_key(const struct kv_lease_table *table,
                                                struct dkv_slice key)
{
    return (struct kv_lease_member *)kv_table_find(&table->members,
                                                   kv_table_hash(&table->members, key), key);
}

static struct lock_name *find_name(const struct kv_lease_table *table, struct dkv_slice name)
{
    return (struct lock_name *)kv_table_find(&table->lock_names,
                                             kv_table_hash(&table->lock_names, name), name);
}

bool kv_lease_table_has_candidates(const struct kv_lease_table *table, struct dkv_slice name)
{
    return find_name(table, name) != NULL;
}

static void add_candidate(struct kv_lease_table *table, struct dkv_slice name)
{
    struct lock_name *found = find_name(table, name);

    if (found == NULL) {
        found = xmalloc(sizeof(*found) + name.len);
        *found = (struct lock_name){.len = (uint32_t)name.len};
        memcpy(found->bytes, name.data, name.len);
        kv_table_add(&table->lock_names, kv_table_hash(&table->lock_names, name), &found->link);
    }
    found->candidates++;
}

static void remove_candidate(struct kv_lease_table *table, struct dkv_slice name)
{
    struct lock_name *found = find_name(table, name);

    dkv_assert(found != NULL && found->candidates > 0);
    if (--found->candidates > 0)
        return;
    kv_table_remove(&table->lock_names, &found->link);
    free(found);
}

struct kv_lease_entry *kv_lease_table_add(struct kv_lease_table *table,
                                          const struct kv_lease *lease)
{
    struct kv_lease_entry *entry = xmalloc(sizeof(*entry) + lease->owner.len);

    *entry = (struct kv_lease_entry){.lease = *lease};
    list_init(&entry->keys);
    if (lease->owner.len > 0)
        memcpy(entry->owner, lease->owner.data, lease->owner.len);
    entry->lease.owner.data = entry->owner;
    entry->lease.key = (struct dkv_slice){NULL, 0};
    kv_table_add(&table->leases, kv_table_hash(&table->leases, id_of(&entry->link)), &entry->link);
    return entry;
}

void kv_lease_table_remove(struct kv_lease_table *table, struct kv_lease_entry *entry)
{
    dkv_assert(entry->key_count == 0 && entry->bytes == 0 && list_is_empty(&entry->keys));
    kv_table_remove(&table->leases, &entry->link);
    free(entry);
}

struct kv_lease_member *kv_lease_table_attach(struct kv_lease_table *table,
                                              struct kv_lease_entry *entry, struct dkv_slice key,
                                              uint32_t size)
{
    struct kv_lease_member *member = xmalloc(sizeof(*member) + key.len);

    dkv_assert(key.len > 0 && key.len <= KV_KEY_BYTES_MAX);
    *member = (struct kv_lease_member){.entry = entry, .size = size, .key_len = (uint32_t)key.len};
    memcpy(member->key, key.data, key.len);
    list_push(&entry->keys, &member->in_lease);
    entry->key_count++;
    entry->bytes += size;
    kv_table_add(&table->members, kv_table_hash(&table->members, key), &member->link);
    if (kv_lock_strip_lease(&key, entry->lease.id))
        add_candidate(table, key);
    return member;
}

void kv_lease_table_detach(struct kv_lease_table *table, struct kv_lease_member *member)
{
    struct dkv_slice name = kv_lease_member_key(member);

    dkv_assert(member->entry->key_count > 0 && member->entry->bytes >= member->size);
    if (kv_lock_strip_lease(&name, member->entry->lease.id))
        remove_candidate(table, name);
    member->entry->key_count--;
    member->entry->bytes -= member->size;
    list_remove(&member->in_lease);
    kv_table_remove(&table->members, &member->link);
    free(member);
}
