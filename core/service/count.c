/* The number of keys with a prefix, and the revision of the newest.
 *
 * Some storages know both.  The others are scanned, one page in each turn.  A page also ends after
 * about 1 MiB of values that the storage had to fetch, because a longer scan fails beside writes. */
#include "service/keys.h"

#include "service/reads.h"

enum { PAGE_KEYS = 1000, PAGE_BYTES = 1 << 20 };

static void finish(struct service_count *count, int status)
{
    if (status == DKV_OK)
        service__note_shown(count->op, count->newest);
    reads_finish_list(count->op, status);
}

/* --- by scans --- */

static int on_item(struct kv_list *scan, struct dkv_slice key, const struct kv_record *record)
{
    struct service_count *count = container_of(scan, struct service_count, scan);

    count->page++;
    if (record->revision > count->newest)
        count->newest = record->revision;
    count->fetched += count->op->is_held ? record->value.len : 0;
    count->is_page_full = count->page == PAGE_KEYS || count->fetched >= PAGE_BYTES;
    if (!count->is_page_full)
        return 0;
    buf_reset(&count->last);
    buf_add(&count->last, key.data, key.len);
    return 1;
}

static void scan_page(struct service_op *op);

static void end_page(struct service_count *count, int status)
{
    count->count += count->page;
    if (status == DKV_OK && count->is_page_full)
        service__defer(count->op, scan_page);
    else
        finish(count, status);
}

static void on_page_done(struct kv_list *scan, int status)
{
    struct service_count *count = container_of(scan, struct service_count, scan);

    if (reads_end(count->op))
        end_page(count, status);
}

static void scan_page(struct service_op *op)
{
    struct service_count *count = op->query;
    int status;

    count->page = count->fetched = 0;
    count->is_page_full = false;
    count->scan.item = on_item;
    count->scan.done = on_page_done;
    if (reads_list(op, &count->scan, &count->prefix, &count->last, PAGE_KEYS, &status))
        end_page(count, status);
}

/* --- by the storage's summary --- */

static void end_summary(struct service_count *count, int status)
{
    count->count = count->summary.op.count;
    count->newest = count->summary.op.revision;
    finish(count, status);
}

static void on_summary_done(struct kv_summary *summary, int status)
{
    struct service_count *count = container_of(summary, struct service_count, summary);

    if (reads_end(count->op))
        end_summary(count, status);
}

static void count_now(struct service_op *op)
{
    struct service_count *count = op->query;
    int status;

    if (!reads_may_begin(op))
        return;
    count->summary.done = on_summary_done;
    count->summary.deadline_ms = reads_deadline_ms(op);
    status = kv_reader_summary(op->service->backend->reader, &count->summary,
                               (struct dkv_slice){count->prefix.data, count->prefix.len});
    if (status == DKV_ENOTSUP)
        scan_page(op);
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
    service__begin(op, done);
    op->query = count;
    op->seen_keys = (struct dkv_slice){count->prefix.data, count->prefix.len};
    op->is_list = true;
    count->op = op;
    service__when_readable(op, consistency, count_later);
}

void service_count_fini(struct service_count *count)
{
    buf_fini(&count->prefix);
    buf_fini(&count->last);
}
