/* All leases that are not inline, and their keys, in memory, so that the machine never reads them
 * from the storage while it applies entries.  It mirrors the stored records and the entries that
 * were carried out since.  Home thread. */
#ifndef KV_MACHINE_LEASE_TABLE_H
#define KV_MACHINE_LEASE_TABLE_H

#include "base/list.h"
#include "kv/lease.h"
#include "base/table.h"

struct kv_lease_entry {
    struct kv_table_link link;
    struct kv_lease lease;
    struct list keys; /* of kv_lease_member, in an order that differs between nodes */
    uint64_t bytes;
    bool is_inline; /* Only a salvage has such entries. */
    uint32_t key_count;
    uint32_t changes; /* this and the next two are those of its record */
    uint64_t create_revision, revision;
    uint8_t owner[];
};

/* A key that is attached to a lease. */
struct kv_lease_member {
    struct kv_table_link link;
    struct list in_lease;
    struct kv_lease_entry *entry;
    struct kv_digest digest; /* of the attachment's record */
    uint32_t size, key_len;
    uint8_t key[];
};

struct kv_lease_table {
    struct kv_table leases, members;
    struct kv_table lock_names; /* that have candidates (kv/lease.h) among the members */
};

static inline struct dkv_slice kv_lease_member_key(const struct kv_lease_member *member)
{
    return (struct dkv_slice){member->key, member->key_len};
}

static inline struct kv_lease_member *kv_lease_member_at(struct list *node)
{
    return container_of(node, struct kv_lease_member, in_lease);
}

void kv_lease_table_init(struct kv_lease_table *table, const uint64_t hash_key[2]);
void kv_lease_table_fini(struct kv_lease_table *table);
/* True when it is empty.  Until then only this and kv_lease_table_fini may be called. */
bool kv_lease_table_clear_step(struct kv_lease_table *table);

/* Both give NULL if there is none. */
struct kv_lease_entry *kv_lease_table_find(const struct kv_lease_table *table, uint64_t id);
struct kv_lease_member *kv_lease_table_find_key(const struct kv_lease_table *table,
                                                struct dkv_slice key);

bool kv_lease_table_has_candidates(const struct kv_lease_table *table, struct dkv_slice name);

/* Copies the lease, which is new, without its inline key.  The caller fills in what describes the record. */
struct kv_lease_entry *kv_lease_table_add(struct kv_lease_table *table,
                                          const struct kv_lease *lease);
/* Frees the entry, which has no keys. */
void kv_lease_table_remove(struct kv_lease_table *table, struct kv_lease_entry *entry);

/* Copies the key, which has no lease.  The caller fills in the digest. */
struct kv_lease_member *kv_lease_table_attach(struct kv_lease_table *table,
                                              struct kv_lease_entry *entry, struct dkv_slice key,
                                              uint32_t size);
/* Frees the member. */
void kv_lease_table_detach(struct kv_lease_table *table, struct kv_lease_member *member);

#endif
