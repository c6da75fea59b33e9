/* The number of keys that a range has at one revision, and the revision of the newest.
 *
 * Some storages know both for a prefix in the present.  Otherwise they come from read_count.h. */
#include "service/keys.h"

#include <string.h>

#include "service/auth/rights.h"
#include "service/read/history_jobs.h"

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

static void end_count(struct service_op *op, int status);

static void on_undo_checked(struct service_op *op, int status)
{
    struct service_count *count = count_of(op);

    count->is_undoable =
        !count->range.has_more && history_can_hold(service_history(op->service), &count->size);
    end_count(op, status);
}

static void check_undo(struct service_count *count)
{
    dkv_assert((count->op->rights & ACCESS_READ) != 0);
    service_range_fini(&count->range);
    count->range = (struct service_range){.keys = count->blocks.keys,
                                          .revision = count->revision,
                                          .stays_compressed = true,
                                          .item = on_record};
    count->size = (struct history_delete_size){0};
    count->leased = 0;
    service_read_range(count->op, &count->range, on_undo_checked);
}

/* --- the end of a count --- */

static void count_blocks(struct service_op *op, int status);

/* Whether a newer revision can take the place of the one that was chosen. */
static bool is_revision_lost(const struct service_op *op, int status)
{
    if (status == SERVICE_EREPLACED)
        return history_get_status(service_history(op->service)).is_open;
    return status == SERVICE_ECOMPACTED || status == HISTORY_EFETCHING;
}

/* A count that begins again gets further, because the blocks that it has scanned stay. */
static void end_count(struct service_op *op, int status)
{
    struct service_count *count = count_of(op);

    service_unpin(op);
    if (count->is_present && is_revision_lost(op, status)) {
        if (!service_op_is_overdue(op)) {
            count->revision = 0;
            count_blocks(op, DKV_OK);
            return;
        }
        status = DKV_ENOMEM;
    }
    if (status == DKV_OK && count->is_present)
        status = service__reauthorize(op);
    if (status == DKV_OK)
        service__note_shown(op, count->newest);
    count->done(op, status);
}

static void on_counted(struct service_op *op, int status)
{
    if (status == DKV_OK && count_of(op)->checks_undo)
        check_undo(count_of(op));
    else
        end_count(op, status);
}

/* --- by blocks --- */

static void on_blocks_counted(struct service_op *op, int status)
{
    struct service_count *count = count_of(op);

    count->revision = count->blocks.revision;
    count->count = count->blocks.count;
    count->newest = count->blocks.newest;
    on_counted(op, status);
}

static void count_blocks(struct service_op *op, int status)
{
    struct service_count *count = count_of(op);

    count->blocks.revision = count->revision;
    if (status == DKV_OK)
        service_read_count(op, &count->blocks, on_blocks_counted);
    else
        end_count(op, status);
}

/* --- by the storage's summary --- */

/* The storage does not say which revision it has shown, so the history must rule out later ones. */
static bool is_unchanged_since_pin(struct service_count *count)
{
    const struct service_op *op = count->op;
    uint8_t last[KV_KEY_BYTES_MAX];
    const struct history_keys keys = {.first = reads_slice(&count->prefix),
                                      .last = {last, sizeof(last)}};
    struct history_past *past = NULL;
    struct kv_change change;
    bool is_unchanged;

    memset(last, UINT8_MAX, sizeof(last));
    if (count->prefix.len > 0)
        memcpy(last, count->prefix.data, count->prefix.len);
    is_unchanged = history_past_open(service_history(op->service), op->past.pin.revision,
                                     op->past.epoch, &keys, &past) == DKV_OK &&
                   !history_past_next(past, &change);
    history_past_close(&past);
    return is_unchanged;
}

static void on_summary(struct service_op *op, int status)
{
    struct service_count *count = count_of(op);

    if (status == SERVICE_EUNORDERED || (status == DKV_OK && !is_unchanged_since_pin(count))) {
        count_blocks(op, DKV_OK);
        return;
    }
    count->revision = op->past.pin.revision;
    count->count = count->summary.op.count;
    count->newest = count->summary.op.revision;
    on_counted(op, status);
}

static void on_summary_done(struct kv_summary *summary, int status)
{
    struct service_count *count = container_of(summary, struct service_count, summary);

    if (reads_end(count->op))
        reads_finish_list(count->op, status);
}

static void count_now(struct service_op *op)
{
    struct service_count *count = count_of(op);
    int status;

    if (count->blocks.keys.kind != KV_RANGE_PREFIX) {
        reads_finish_list(op, DKV_ENOTSUP);
        return;
    }
    if (!reads_may_begin(op))
        return;
    service_pin(op);
    status = history_prepare(service_history(op->service), op->past.pin.revision, &op->past.epoch);
    if (status != DKV_OK) {
        service__finish(op, status);
        return;
    }
    count->summary.done = on_summary_done;
    count->summary.deadline_ms = reads_deadline_ms(op);
    status = kv_reader_summary(op->service->backend->reader, &count->summary,
                               reads_slice(&count->prefix));
    if (status == DKV_PENDING)
        reads_wait(op);
    else
        reads_finish_list(op, status);
}

static void count_later(struct service_op *op, int status)
{
    if (status != DKV_OK) {
        count_of(op)->done(op, status);
        return;
    }
    service__begin(op, on_summary);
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
    count->is_present = count->revision == 0;
    count->blocks = (struct service_range_count){.keys = op->seen_keys, .needs_newest = true};
    service_await_keys(op, &(struct service_scope){.keys = op->seen_keys}, count->revision,
                       consistency, count->is_present ? count_later : count_blocks);
}

void service_count_fini(struct service_count *count)
{
    buf_fini(&count->prefix);
    service_bounds_fini(&count->bounds);
    service_range_count_fini(&count->blocks);
    service_range_fini(&count->range);
}
