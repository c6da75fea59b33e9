/* A node can judge only the delete of a whole prefix, so the size of a plan is estimated here. */
#include "cli/plan/undo.h"

enum {
    /* A change has this besides its old value and two copies of its key, with a writer's name. */
    CHANGE_OVERHEAD_BYTES = 104,
    /* A history without files holds this with the smallest history.max_size. */
    MEMORY_BYTES_MIN = 48 << 10
};

/* It is 0 if the history is only in memory, or if the node does not say.  It asks only once,
 * because a proxy may hide the route with a 5xx. */
static uint64_t read_disk_limit(struct ctl *ctl)
{
    struct call call = {.only = &ctl->client.endpoints[ctl->client.current]};
    uint64_t bytes;

    call_path(&call, "/node", slice_of(""));
    (void)client_try(&ctl->client, &call);
    bytes = field_u64(json_object_get(call.json, "history"), "disk_limit_bytes");
    call_fini(&call);
    return bytes;
}

static bool holds_whole_prefix(struct ctl *ctl, struct dkv_slice prefix)
{
    struct call call = {0};
    bool holds;

    call_path(&call, "/kv/?count=1&undo=1", slice_of(""));
    call_query(&call, "prefix", prefix);
    holds = client_try(&ctl->client, &call) == CTL_OK && field_is_true(call.json, "undoable");
    call_fini(&call);
    return holds;
}

bool undo_fits_history(struct ctl *ctl, const struct plan *plan)
{
    uint64_t disk_limit = read_disk_limit(ctl);
    /* Files are dropped whole, so up to a quarter of the limit is not available. */
    uint64_t capacity = disk_limit > 0 ? disk_limit / 3 * 2 : MEMORY_BYTES_MIN;
    uint64_t overhead = 2 * plan->key_bytes + plan_size(plan) * CHANGE_OVERHEAD_BYTES;

    if (overhead + plan->old_value_bytes <= capacity)
        return true;
    /* Only the node knows its limit of memory, and how well the values are compressed. */
    return (disk_limit == 0 || overhead <= capacity) && holds_whole_prefix(ctl, plan->prefix);
}

bool undo_is_compacted(struct ctl *ctl, uint64_t revision)
{
    struct call call = {0};
    bool is_compacted;

    call_path(&call, "/revision", slice_of(""));
    call_query_number(&call, "revision", revision, "");
    (void)ctl_read_past(ctl, &call);
    is_compacted = call_failed_with(&call, "compacted");
    call_fini(&call);
    return is_compacted;
}
