/* Looks up the writes and lease operations that a run has collected. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "common/bisect.h"
#include "kv/txn_run.h"

void kv_effects_fini(struct kv_effects *effects)
{
    free(effects->writes);
    free(effects->order);
    free(effects->steps.at);
    free((void *)effects->lease_ops);
    kv_arena_fini(&effects->sums);
    *effects = (struct kv_effects){0};
}

struct kv_write *kv_effects_at(const struct kv_effects *effects, size_t position)
{
    dkv_assert(position < effects->write_count);
    return &effects->writes[effects->order[position]];
}

/* Only indexes move, 20 KB at most, which takes about as long as the search for the position. */
struct kv_write *kv_effects_insert(struct kv_effects *effects, size_t position)
{
    size_t count = effects->write_count++;

    _Static_assert(KV_CHANGE_KEYS_MAX <= UINT16_MAX, "an index has 16 bits");
    dkv_assert(position <= count && count < KV_CHANGE_KEYS_MAX);
    if (count == effects->write_cap) {
        effects->write_cap = count == 0 ? 8 : 2 * count;
        effects->writes =
            xreallocarray(effects->writes, effects->write_cap, sizeof(*effects->writes));
        effects->order = xreallocarray(effects->order, effects->write_cap, sizeof(*effects->order));
    }
    memmove(effects->order + position + 1, effects->order + position,
            (count - position) * sizeof(*effects->order));
    effects->order[position] = (uint16_t)count;
    return &effects->writes[count];
}

void kv_effects_add_step(struct kv_effects *effects, struct kv_write *write)
{
    write->last_step = effects->steps.count;
    ARRAY_PUSH(&effects->steps, (uint16_t)(write - effects->writes));
}

const struct kv_write *kv_effects_of_step(const struct kv_effects *effects, size_t step)
{
    const struct kv_write *write;

    dkv_assert(step < effects->steps.count && effects->steps.at[step] < effects->write_count);
    write = &effects->writes[effects->steps.at[step]];
    return write->last_step == step ? write : NULL;
}

size_t kv_effects_position(const struct kv_effects *effects, struct dkv_slice key)
{
    size_t low = 0, high = effects->write_count;

    /* The keys of a range come in ascending order. */
    if (high > 0 && kv_key_compare(kv_effects_at(effects, high - 1)->key, key) < 0)
        return high;
    BISECT(low, high, middle, kv_key_compare(kv_effects_at(effects, middle)->key, key) < 0);
    return low;
}

struct kv_write *kv_effects_find(const struct kv_effects *effects, struct dkv_slice key)
{
    size_t at = kv_effects_position(effects, key);

    return at < effects->write_count && kv_key_compare(kv_effects_at(effects, at)->key, key) == 0
               ? kv_effects_at(effects, at)
               : NULL;
}

bool kv_effects_have(const struct kv_effects *effects, enum kv_txn_op_kind kind, uint64_t lease)
{
    for (size_t i = 0; i < effects->lease_op_count; i++) {
        if (effects->lease_ops[i]->kind == kind && effects->lease_ops[i]->lease == lease)
            return true;
    }
    return false;
}
