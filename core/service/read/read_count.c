/* Counts a range from left to right, in parts.
 *
 * A part is a run of blocks that have their counts, or else it is scanned.  Even an old read scans
 * the newest revision, so that later counts gain from it.  Then the part's growth since the wanted
 * revision is subtracted.  So it does not matter that each part shows another moment. */
#include "service/read/read_count.h"

#include <stdlib.h>

#include "base/mem.h"
#include "history/counts/counts.h"
#include "service/read/bounds.h"
#include "service/read/history_jobs.h"

enum { LOOKUP_WORK = 32 * BUDGET_KEY, KEYS_PER_PROGRESS = 128 };

struct count_state {
    struct service_op *op;
    struct service_range_count *count;
    service_done_fn *done;
    uint64_t epoch;
    bool excludes_deletes;
    /* The keys that are left. */
    struct buf first, end;
    struct history_part part;
    struct service_range scan;
    struct history_growth growth;
};

static struct count_state *state_of(const struct service_op *op)
{
    return container_of(op->query, struct count_state, scan);
}

static void set_key(struct buf *to, struct dkv_slice key)
{
    buf_reset(to);
    (void)buf_reserve(to, key.len);
    buf_add(to, key.data, key.len);
}

static void note_progress(const struct count_state *s)
{
    if (s->count->on_progress != NULL)
        s->count->on_progress(s->op);
}

static void begin_part(struct service_op *op, int status);

static void end_part(struct service_op *op, int status)
{
    struct count_state *s = state_of(op);
    struct service_range_count *count = s->count;

    /* The blocks may stem from a content that has been found damaged since. */
    if (status == DKV_OK)
        status = kv_reader_verdict(op->service->backend->reader);
    if (status != DKV_OK) {
        s->done(op, status);
        return;
    }
    /* One of the keys that were deleted since may have been the newest. */
    if (count->needs_newest && s->growth.sum != 0) {
        dkv_assert(!s->excludes_deletes);
        s->excludes_deletes = true;
        service_defer(op, begin_part);
        return;
    }
    count->count += (uint64_t)((int64_t)s->part.count.keys - s->growth.sum);
    count->newest = max_u64(count->newest, s->part.count.newest);
    if (kv_key_compare(reads_slice(&s->part.end), reads_slice(&s->end)) == 0) {
        s->done(op, DKV_OK);
        return;
    }
    set_key(&s->first, reads_slice(&s->part.end));
    note_progress(s);
    service_defer(op, begin_part);
}

/* --- the growth of a part --- */

static void step_growth(struct service_op *op);

static void end_step(struct count_state *s, int status)
{
    if (status != DKV_OK || s->growth.after == s->growth.through) {
        service__finish(s->op, status);
        return;
    }
    note_progress(s);
    reads_begin_past(s->op, s->growth.after);
    service__defer(s->op, step_growth);
}

static int read_files(struct history_job *job)
{
    struct count_state *s = job->ctx;
    int status = history_growth_step(job->history, job->reader, &s->growth);

    /* A compaction may have replaced a file, and the window may have what a damaged one had. */
    if (status == HISTORY_EFETCHING)
        status = history_growth_step(job->history, job->reader, &s->growth);
    return status;
}

static void on_files_read(struct history_job *job, int status)
{
    end_step(job->ctx, status);
}

static void step_growth(struct service_op *op)
{
    struct count_state *s = state_of(op);
    int status;

    if (!reads_have_client(op) || !reads_prepare_past(op, step_growth))
        return;
    status = history_growth_step(service_history(op->service), NULL, &s->growth);
    service_spend(op->service, s->growth.work);
    if (status == HISTORY_ECOMPACTED)
        history_job_submit(history_job_new(op, s), read_files, on_files_read);
    else
        end_step(s, status);
}

static void find_growth(struct count_state *s)
{
    s->growth = (struct history_growth){.keys = {reads_slice(&s->first), reads_slice(&s->part.end)},
                                        .after = s->count->revision,
                                        .through = s->part.count.since,
                                        .epoch = s->epoch};
    if (s->growth.after >= s->growth.through) {
        end_part(s->op, DKV_OK);
        return;
    }
    service__begin(s->op, end_part);
    reads_begin_past(s->op, s->growth.after);
    step_growth(s->op);
}

/* --- the keys of a part --- */

static bool on_key(struct service_range *scan, struct dkv_slice key, const struct kv_record *record)
{
    struct count_state *s = container_of(scan, struct count_state, scan);

    if (s->part.count.keys % KEYS_PER_PROGRESS == 0)
        note_progress(s);
    return history_part_add(&s->part, reads_slice(&scan->after), key, record->revision);
}

static void on_scanned(struct service_op *op, int status)
{
    struct count_state *s = state_of(op);

    if (status != DKV_OK) {
        s->done(op, status);
        return;
    }
    history_part_keep(service_history(op->service), &s->part);
    find_growth(s);
}

/* It begins in the turn of the lookup, or concurrent counts would all scan the same keys. */
static void scan_part(struct count_state *s)
{
    struct service_range *scan = &s->scan;

    scan->keys =
        (struct kv_range){KV_RANGE_BETWEEN, reads_slice(&s->first), reads_slice(&s->part.end)};
    scan->revision = s->part.revision;
    scan->expected = s->part.expected + 1;
    scan->keys_only = true;
    scan->item = on_key;
    buf_reset(&scan->after);
    service__begin(s->op, on_scanned);
    reads_range_now(s->op, scan);
}

static void begin_part(struct service_op *op, int status)
{
    struct count_state *s = state_of(op);
    const struct service_range_count *count = s->count;
    /* The history can correct a count, but cannot tell which key was the newest. */
    const struct blocks_query query = {.keys = {reads_slice(&s->first), reads_slice(&s->end)},
                                       .needs_newest = count->needs_newest,
                                       .excludes_deletes = s->excludes_deletes,
                                       .revision_max =
                                           count->needs_newest ? count->revision : UINT64_MAX};
    /* At revision 0 nothing was written yet, and to a scan it would mean the present. */
    bool is_empty = count->revision == 0 ||
                    (s->end.len > 0 && kv_key_compare(query.keys.first, query.keys.end) >= 0);

    service_spend(op->service, LOOKUP_WORK);
    if (status == DKV_OK)
        status = history_part_find(service_history(op->service), s->epoch, &query, &s->part);
    /* An older content may have replaced the one that had the revision. */
    if (status == DKV_OK && s->part.revision < count->revision)
        status = SERVICE_EREPLACED;
    if (status != DKV_OK || is_empty)
        s->done(op, status);
    else if (s->part.is_counted)
        find_growth(s);
    else
        scan_part(s);
}

/* --- the operation --- */

/* The revision is chosen in the turn of the first lookup, when no block is newer than it. */
static void begin_first_part(struct service_op *op, int status)
{
    struct service_range_count *count = state_of(op)->count;

    if (count->revision == 0) {
        service_pin(op);
        count->revision = op->past.pin.revision;
    }
    begin_part(op, status);
}

void service_read_count(struct service_op *op, struct service_range_count *count,
                        service_done_fn *done)
{
    struct count_state *s = count->state != NULL ? count->state : xcalloc(1, sizeof(*s));
    struct history_status window;

    dkv_assert(count->keys.kind != KV_RANGE_KEY);
    window = history_get_status(service_history(op->service));
    count->state = s;
    count->count = count->newest = 0;
    s->op = op;
    s->count = count;
    s->done = done;
    s->epoch = window.epoch;
    s->excludes_deletes = false;
    set_key(&s->first, count->keys.key);
    set_key(&s->end, count->keys.end);
    if (count->keys.kind == KV_RANGE_PREFIX)
        service_bounds_end_of_prefix(&s->end, count->keys.key);
    op->query = &s->scan;
    op->is_list = true;
    service_defer(op, begin_first_part);
}

void service_range_count_fini(struct service_range_count *count)
{
    struct count_state *s = count->state;

    if (s == NULL)
        return;
    buf_fini(&s->first);
    buf_fini(&s->end);
    history_part_fini(&s->part);
    service_range_fini(&s->scan);
    free(s);
    count->state = NULL;
}
