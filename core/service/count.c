/* The number of keys with a prefix, and the revision of the newest.
 *
 * Some storages know both for the present.  Otherwise the keys are read as a range. */
#include "service/keys.h"

#include "service/reads.h"

static struct service_count *count_of(const struct service_op *op)
{
    return container_of(op->query, struct service_count, range);
}

static void on_done(struct service_op *op, int status)
{
    struct service_count *count = count_of(op);

    service_unpin(op);
    if (status == DKV_OK) {
        service__note_shown(op, count->newest);
        if (count->revision == 0)
            count->revision = op->revision;
    }
    count->done(op, status);
}

/* --- by a range --- */

static bool on_item(struct service_range *range, struct dkv_slice key,
                    const struct kv_record *record)
{
    struct service_count *count = container_of(range, struct service_count, range);

    (void)key;
    count->count++;
    if (record->revision > count->newest)
        count->newest = record->revision;
    return true;
}

static void count_range(struct service_op *op)
{
    reads_range(op, &count_of(op)->range);
}

/* --- by the storage's summary --- */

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

    if (!reads_may_begin(op))
        return;
    count->summary.done = on_summary_done;
    count->summary.deadline_ms = reads_deadline_ms(op);
    status = kv_reader_summary(op->service->backend->reader, &count->summary,
                               reads_slice(&count->prefix));
    if (status == DKV_ENOTSUP)
        count_range(op);
    else if (status == DKV_PENDING)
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
    service__begin(op, on_done);
    op->query = &count->range;
    op->seen_keys = reads_slice(&count->prefix);
    op->is_list = true;
    count->op = op;
    count->done = done;
    count->range = (struct service_range){.keys = {.kind = KV_RANGE_PREFIX, .key = op->seen_keys},
                                          .revision = count->revision,
                                          .keys_only = true,
                                          .item = on_item};
    if (count->revision == 0)
        service__when_readable(op, consistency, count_later);
    else
        service__when_at(op, count->revision, consistency, count_range);
}

void service_count_fini(struct service_count *count)
{
    buf_fini(&count->prefix);
    service_range_fini(&count->range);
}
