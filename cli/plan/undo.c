/* A node can judge only the delete of a whole prefix, so the size of a plan is estimated here. */
#include "cli/plan/undo.h"

#include <stdlib.h>

#include "base/mem.h"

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

/* Marks each span after whose end, and before the next span, a key has changed.  False if the
 * history cannot tell. */
static bool find_used_gaps(struct ctl *ctl, struct dkv_slice prefix,
                           const struct revisions *written, bool *is_used_out)
{
    const struct revision_span *spans = written->spans.at;
    uint32_t at = written->spans.count - 1;
    struct call call = {0};
    struct buf after = {0};
    bool is_known;

    do {
        call_path(&call, "/history/?keys=1&limit=1000", slice_of(""));
        call_query(&call, "prefix", prefix);
        call_query_number(&call, "since", spans[0].last, "");
        call_query_number(&call, "revision", spans[written->spans.count - 1].first - 1, "");
        if (after.len > 0)
            call_query(&call, "after", slice_of_buf(&after));
        is_known = ctl_read_past(ctl, &call) == CTL_OK &&
                   field_u64(call.json, "oldest_revision") <= spans[0].last;
        FOR_EACH_JSON (change, json_object_get(call.json, "changes")) {
            while (at > 0 && field_u64(change, "revision") < spans[at].first)
                at--;
            is_used_out[at] |= field_u64(change, "revision") > spans[at].last;
        }
    } while (is_known && field_bytes(call.json, "next", &after));
    call_fini(&call);
    buf_fini(&after);
    return is_known;
}

void undo_fill_gaps(struct ctl *ctl, struct dkv_slice prefix, struct revisions *written)
{
    struct revision_span *spans = written->spans.at;
    bool *is_used = xcalloc(written->spans.count, sizeof(*is_used));
    uint32_t last = 0;

    if (written->spans.count > 1 && find_used_gaps(ctl, prefix, written, is_used)) {
        for (uint32_t i = 1; i < written->spans.count; i++) {
            if (is_used[i - 1])
                spans[++last] = spans[i];
            else
                spans[last].last = spans[i].last;
        }
        written->spans.count = last + 1;
    }
    free(is_used);
}
