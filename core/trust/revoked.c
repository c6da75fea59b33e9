#include "trust/revoked.h"

#include "base/assert.h"
#include "base/mem.h"
#include "common/bisect.h"

enum { GROWTH = 64 };

static size_t lower_bound(const struct revoked *set, const struct dkv_certificate_id *id)
{
    size_t low = 0, high = set->count;

    BISECT(low, high, middle, memcmp(&set->ids[middle], id, sizeof(*id)) < 0);
    return low;
}

bool revoked_has(const struct revoked *set, const struct dkv_certificate_id *id)
{
    size_t at = lower_bound(set, id);

    return at < set->count && memcmp(&set->ids[at], id, sizeof(*id)) == 0;
}

bool revoked_add(struct revoked *set, const struct dkv_certificate_id *id)
{
    size_t at = lower_bound(set, id);

    dkv_assert(set->count <= REVOKED_MAX);
    if (revoked_has(set, id))
        return true;
    if (set->count == REVOKED_MAX)
        return false;
    if (set->count % GROWTH == 0)
        set->ids = xreallocarray(set->ids, set->count + GROWTH, sizeof(*id));
    memmove(&set->ids[at + 1], &set->ids[at], (set->count - at) * sizeof(*id));
    set->ids[at] = *id;
    set->count++;
    return true;
}

size_t revoked_count_missing(const struct revoked *set, const struct revoked *others)
{
    size_t missing = 0;

    for (size_t i = 0; i < others->count; i++)
        missing += !revoked_has(set, &others->ids[i]);
    return missing;
}
