/* Looks up the writes and lease operations that a run has collected. */
#include <stdlib.h>

#include "kv/txn_run.h"

void kv_effects_fini(struct kv_effects *effects)
{
    free(effects->writes);
    free((void *)effects->lease_ops);
    *effects = (struct kv_effects){0};
}

size_t kv_effects_position(const struct kv_effects *effects, struct dkv_slice key)
{
    size_t low = 0, high = effects->write_count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (kv_key_compare(effects->writes[middle].key, key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct kv_write *kv_effects_find(const struct kv_effects *effects, struct dkv_slice key)
{
    size_t at = kv_effects_position(effects, key);

    return at < effects->write_count && kv_key_compare(effects->writes[at].key, key) == 0
               ? &effects->writes[at]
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
