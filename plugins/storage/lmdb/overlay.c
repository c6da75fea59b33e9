#include "overlay.h"

#include <stdalign.h>
#include <stdlib.h>
#include <string.h>

#include "common/siphash.h"
#include "order.h"

#define SLOTS_FIRST   ((size_t)256)
#define ENTRY_ALIGN   (alignof(struct entry))
#define SLOT_LIMIT(n) ((n) / 2 + (n) / 8) /* linear probing stays short up to here */

uint64_t key_hash(struct dkv_slice key, const uint64_t hash_key[2])
{
    return siphash13(key.data, key.len, hash_key);
}

struct generation *generation_new(uint64_t index)
{
    struct generation *generation = calloc(1, sizeof(*generation));

    if (generation == NULL)
        return NULL;
    atomic_init(&generation->refs, 1);
    generation->index = index;
    return generation;
}

struct generation *generation_ref(struct generation *generation)
{
    (void)atomic_fetch_add_explicit(&generation->refs, 1, memory_order_relaxed);
    return generation;
}

void generation_unref(struct generation *generation)
{
    if (generation == NULL ||
        atomic_fetch_sub_explicit(&generation->refs, 1, memory_order_acq_rel) != 1)
        return;
    base_unref(generation->base);
    chunks_free(generation->chunks);
    free(generation->slots);
    free(generation->grown);
    free(generation);
}

void generation_recycle(struct generation *generation, struct chunk_pool *pool)
{
    if (atomic_load_explicit(&generation->refs, memory_order_acquire) == 1)
        chunk_pool_collect(pool, &generation->chunks);
}

static size_t entry_size(const struct dkv_mutation *mutation)
{
    size_t value_len = mutation->kind == DKV_PUT ? mutation->value.len : 0;

    return (sizeof(struct entry) + mutation->key.len + value_len + ENTRY_ALIGN - 1) &
           ~(ENTRY_ALIGN - 1);
}

struct entry *entry_new(struct chunk **chunks, struct chunk_pool *pool,
                        const struct dkv_mutation *mutation)
{
    struct entry *entry = chunks_allocate(chunks, pool, entry_size(mutation));

    if (entry == NULL)
        return NULL;
    entry->value_len = mutation->kind == DKV_PUT ? (uint32_t)mutation->value.len : 0;
    entry->key_len = (uint16_t)mutation->key.len;
    entry->kind = (uint16_t)mutation->kind;
    memcpy(entry->bytes, mutation->key.data, mutation->key.len);
    if (entry->value_len != 0)
        memcpy(entry->bytes + entry->key_len, mutation->value.data, entry->value_len);
    return entry;
}

size_t generation_cost(const struct dkv_mutation *mutations, size_t count)
{
    size_t cost = 0;

    for (size_t i = 0; i < count; i++)
        cost += entry_size(&mutations[i]) + 2 * sizeof(struct slot);
    return cost;
}

static struct slot *slot_find(struct slot *slots, size_t capacity, uint64_t hash,
                              struct dkv_slice key)
{
    size_t at = (size_t)hash & (capacity - 1);

    for (; slots[at].entry != NULL; at = (at + 1) & (capacity - 1))
        if (slots[at].hash == hash && slots[at].entry->key_len == key.len &&
            memcmp(slots[at].entry->bytes, key.data, key.len) == 0)
            break;
    return &slots[at];
}

static void table_migrate(struct generation *generation, size_t count)
{
    size_t mask = generation->grown_capacity - 1;

    for (; count > 0 && generation->migrated < generation->capacity; count--) {
        const struct slot *old = &generation->slots[generation->migrated++];
        size_t at = (size_t)old->hash & mask;

        if (old->entry == NULL)
            continue;
        while (generation->grown[at].entry != NULL)
            at = (at + 1) & mask;
        generation->grown[at] = *old;
    }
}

/* Readers walk the old table meanwhile, so the new one is filled beside it; generation_publish()
 * is called under the gate, and only there the pointer is turned.  Rehashing begins when the table
 * is half full, and each mutation pays for enough slots to finish it by SLOT_LIMIT. */
static int table_reserve(struct generation *generation, size_t more)
{
    size_t capacity = generation->capacity != 0 ? generation->capacity : SLOTS_FIRST;
    size_t used = generation->used + more;

    while (used > capacity / 2)
        capacity *= 2;
    if (capacity >
        (generation->grown != NULL ? generation->grown_capacity : generation->capacity)) {
        free(generation->grown);
        generation->grown = calloc(capacity, sizeof(struct slot));
        if (generation->grown == NULL)
            return DKV_ENOMEM;
        generation->grown_capacity = capacity;
        generation->migrated = 0;
    }
    if (generation->grown != NULL)
        table_migrate(generation, used > SLOT_LIMIT(generation->capacity) ? SIZE_MAX : 8 * more);
    return DKV_OK;
}

int generation_stage(struct generation *generation, struct chunk_pool *pool,
                     const uint64_t hash_key[2], uint64_t first_sequence,
                     const struct dkv_mutation *mutations, size_t count)
{
    const struct entry *previous = generation->newest;

    for (size_t i = 0; i < count; i++) {
        const struct dkv_mutation *mutation = &mutations[i];
        struct entry *entry = entry_new(&generation->chunks, pool, mutation);

        if (entry == NULL)
            return DKV_ENOMEM;
        entry->previous = previous;
        entry->hash = key_hash(mutation->key, hash_key);
        if (generation->slots != NULL)
            __builtin_prefetch(&generation->slots[entry->hash & (generation->capacity - 1)]);
        entry->sequence = first_sequence + i;
        previous = entry;
    }
    if (count != 0 && table_reserve(generation, count) != DKV_OK)
        return DKV_ENOMEM;
    generation->staged = previous;
    generation->staged_count = count;
    generation->staged_bytes = generation_cost(mutations, count);
    generation->staged_runs = runs_extend(generation, pool);
    return DKV_OK;
}

static size_t entry_cost(const struct entry *entry)
{
    struct dkv_mutation mutation = {
        .kind = entry->kind, .key = entry_key(entry), .value = entry_value(entry)};

    return generation_cost(&mutation, 1);
}

/* The staged entries hang together backwards; the first one that reaches a key here is therefore
 * its newest, and an older one of the same batch must not undo it. */
static void slot_turn(struct generation *generation, const struct entry *entry)
{
    struct slot *slot =
        slot_find(generation->slots, generation->capacity, entry->hash, entry_key(entry));

    if (slot->entry == NULL) {
        generation->used++;
    } else if (slot->entry->sequence > entry->sequence) {
        return;
    } else if (slot->entry->kind == DKV_PUT) {
        generation->live_bytes -= entry_cost(slot->entry);
    }
    if (entry->kind == DKV_PUT)
        generation->live_bytes += entry_cost(entry);
    slot->hash = entry->hash;
    slot->entry = entry;
    if (generation->grown != NULL && (size_t)(slot - generation->slots) < generation->migrated)
        *slot_find(generation->grown, generation->grown_capacity, entry->hash, entry_key(entry)) =
            *slot;
}

void generation_publish(struct generation *generation, uint64_t index)
{
    if (generation->grown != NULL && generation->migrated == generation->capacity) {
        free(generation->slots);
        generation->slots = generation->grown;
        generation->capacity = generation->grown_capacity;
        generation->grown = NULL;
    }
    for (const struct entry *entry = generation->staged; generation->staged_count != 0;
         entry = entry->previous, generation->staged_count--) {
        slot_turn(generation, entry);
        generation->count++;
    }
    generation->newest = generation->staged;
    generation->runs = generation->staged_runs;
    generation->bytes += generation->staged_bytes;
    generation->index = index;
}

static size_t newest_collect(const struct generation *from, const struct generation *newer,
                             struct dkv_mutation *to)
{
    size_t count = 0;

    for (size_t i = 0; i < from->capacity; i++) {
        const struct entry *entry = from->slots[i].entry;

        if (entry != NULL && generation_find(newer, entry->hash, entry_key(entry)) == NULL)
            to[count++] = (struct dkv_mutation){
                .kind = entry->kind, .key = entry_key(entry), .value = entry_value(entry)};
    }
    return count;
}

struct generation *generation_join(const struct generation *older, const struct generation *newer,
                                   const uint64_t hash_key[2], uint64_t first_sequence)
{
    struct dkv_mutation *all = malloc((older->used + newer->used + 1) * sizeof(*all));
    struct generation *joined = generation_new(newer->index);
    size_t count;

    if (all == NULL || joined == NULL)
        goto fail;
    count = newest_collect(newer, NULL, all);
    count += newest_collect(older, newer, all + count);
    if (generation_stage(joined, NULL, hash_key, first_sequence, all, count) != DKV_OK)
        goto fail;
    generation_publish(joined, newer->index);
    free(all);
    return joined;

fail:
    free(all);
    generation_unref(joined);
    return NULL;
}

const struct entry *generation_find(const struct generation *generation, uint64_t hash,
                                    struct dkv_slice key)
{
    if (generation == NULL || generation->used == 0)
        return NULL;
    return slot_find(generation->slots, generation->capacity, hash, key)->entry;
}
