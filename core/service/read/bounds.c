#include "service/read/bounds.h"

#include "service/read/reads.h"

void service_bounds_end_of_prefix(struct buf *end, struct dkv_slice prefix)
{
    buf_set(end, prefix);
    while (end->len > 0 && end->data[end->len - 1] == 0xff)
        end->len--;
    if (end->len > 0)
        end->data[end->len - 1]++;
}

struct kv_range service_bounds_narrow(struct service_bounds *bounds, struct dkv_slice prefix)
{
    struct buf *from = &bounds->from, *to = &bounds->to;

    if (from->len == 0 && to->len == 0)
        return (struct kv_range){.kind = KV_RANGE_PREFIX, .key = prefix};
    if (from->len == 0)
        buf_set(from, prefix);
    if (to->len == 0)
        service_bounds_end_of_prefix(to, prefix);
    return (struct kv_range){KV_RANGE_BETWEEN, reads_slice(from), reads_slice(to)};
}

void service_bounds_fini(struct service_bounds *bounds)
{
    buf_fini(&bounds->from);
    buf_fini(&bounds->to);
}
