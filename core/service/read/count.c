/* The number of keys in a range, and the revision of the newest.
 *
 * Some storages know both for a prefix in the present.  Otherwise they come from read_count.h. */
#include "service/keys.h"

#include "service/auth/rights.h"
#include "service/read/reads.h"

static struct service_count *count_of(const struct service_op *op)
{
    return op->compound;
}

/* --- whether a delete could be undone --- */

static bool on_record(struct service_range *range, struct dkv_slice key,
                      const struct kv_record *record)
{
    enum { KEYS_PER_CHECK = 128 };
    struct service_count *count = container_of(range, struct service_count, range);

    count->leased += record->lease != 0;
    count->size.key_bytes += key.len;
    /* The history names the writer in each change. */
    count->size.value_bytes += record->value.len + service_caller_name(count->op).len;
    if (++count->size.keys % KEYS_PER_CHECK != 0)
        return true;
    /* Gigabytes take longer than the request timeout. */
    (void)service__park(count->op);
    return history_can_hold(service_history(count->op->service), &count->size);
}

static void on_undo_checked(struct service_op *op, int status)
{
    struct service_count *count = count_of(op);

    count->is_undoable =
        !count->range.has_more && history_can_hold(service_history(op->service), &count->size);
    count->done(op, status == DKV_OK ? service__reauthorize(op) : status);
}

static void check_undo(struct service_count *count)
{
    const struct service_range range = {
        .keys = count->range.keys, .stays_compressed = true, .item = on_record};

    dkv_assert((count->op->rights & ACCESS_READ) != 0);
    service_range_fini(&count->range);
    count->range = range;
    service_read_range(count->op, &count->range, on_undo_checked);
}

/* --- the end of a count --- */

static void on_done(struct service_op *op, int status)
{
    struct service_count *count = count_of(op);

    service_unpin(op);
    if (status == DKV_OK && count->revision == 0)
        status = service__reauthorize(op);
    if (status == DKV_OK) {
        service__note_shown(op, count->newest);
        if (count->revision == 0)
            count->revision = op->revision;
    }
    if (status == DKV_OK && count->checks_undo)
        check_undo(count);
    else
        count->done(op, status);
}

/* --- by a range --- */

static bool on_item(struct service_range *range, struct dkv_slice key,
                    const struct kv_record *record)
{
    struct service_count *count = container_of(range, struct service_count, range);

    (void)key;
    count->count++;
    count->newest = max_u64(count->newest, record->revision);
    return true;
}

/* --- by blocks --- */

/* A client that named no revision gets its count even if the history fails it. */
static void on_blocks_counted(struct service_op *op, int status)
{
    struct service_count *count = count_of(op);
    bool is_lost =
        status == SERVICE_ECOMPACTED || status == SERVICE_EREPLACED || status == HISTORY_EFETCHING;

    if (is_lost && count->revision == 0) {
        service_read_range(op, &count->range, on_done);
        return;
    }
    count->count = count->blocks.count;
    count->newest = count->blocks.newest;
    on_done(op, status);
}

static void count_blocks(struct service_op *op, int status)
{
    if (status == DKV_OK)
        service_read_count(op, &count_of(op)->blocks, on_blocks_counted);
    else
        on_done(op, status);
}

/* --- by the storage's summary --- */

static void on_summary(struct service_op *op, int status)
{
    if (status == SERVICE_EUNORDERED)
        count_blocks(op, DKV_OK);
    else
        on_done(op, status);
}

static void end_summary(struct service_count *count, int status)
{
    count->count = count->summary.op.count;
    count->newest = count->summary.op.revision;
    reads_finish_list(count->op, status);
}

static void on_summary_done(struct kv_summary *summary, int status)
{
    struct service_count *count = container_of(summary, struct service_count, summary);

    if (reads_end(count->op))
        end_summary(count, status);
}

static void count_now(struct service_op *op)
{
    struct service_count *count = count_of(op);
    int status;

    if (count->range.keys.kind != KV_RANGE_PREFIX) {
        reads_finish_list(op, DKV_ENOTSUP);
        return;
    }
    if (!reads_may_begin(op))
        return;
    count->summary.done = on_summary_done;
    count->summary.deadline_ms = reads_deadline_ms(op);
    status = kv_reader_summary(op->service->backend->reader, &count->summary,
                               reads_slice(&count->prefix));
    if (status == DKV_PENDING)
        reads_wait(op);
    else
        end_summary(count, status);
}

static void count_later(struct service_op *op)
{
    service__defer(op, count_now);
}

void service_count(struct service_op *op, struct service_count *count,
                   enum service_consistency consistency, service_done_fn *done)
{
    dkv_assert((op->rights & ACCESS_LIST) != 0);
    dkv_assert(count->prefix.len <= KV_KEY_BYTES_MAX && count->op == NULL);
    op->compound = count;
    op->seen_keys = service_bounds_narrow(&count->bounds, reads_slice(&count->prefix));
    op->is_list = true;
    count->op = op;
    count->done = done;
    count->range =
        (struct service_range){.keys = op->seen_keys, .keys_only = true, .item = on_item};
    count->blocks = (struct service_range_count){
        .keys = count->range.keys, .revision = count->revision, .needs_newest = true};
    if (count->revision != 0) {
        service_await_revision(op, count->revision, consistency, count_blocks);
        return;
    }
    service__begin(op, on_summary);
    service__when_readable(op, consistency, count_later);
}

void service_count_fini(struct service_count *count)
{
    buf_fini(&count->prefix);
    service_bounds_fini(&count->bounds);
    service_range_count_fini(&count->blocks);
    service_range_fini(&count->range);
}
